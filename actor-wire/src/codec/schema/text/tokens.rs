//! The words, quoted names and signs of one line.

use std::{iter::Peekable, str::Chars};

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Token {
    Word(String),
    Quoted(String),
    Sign(char),
}

/// The tokens of a line that have not been taken yet.
pub(super) struct Tokens(Peekable<std::vec::IntoIter<Token>>);

impl Tokens {
    /// Splits a line, and drops its comment.
    pub(super) fn of(line: &str) -> Result<Self, String> {
        let mut letters = line.chars().peekable();
        let mut tokens = Vec::new();
        while let Some(letter) = letters.next() {
            match letter {
                '/' if letters.peek() == Some(&'/') => break,
                '"' => tokens.push(Token::Quoted(rest_of_quoted(&mut letters)?)),
                _ if letter.is_whitespace() => {}
                _ if is_of_word(letter) => {
                    let rest = std::iter::from_fn(|| letters.next_if(|letter| is_of_word(*letter)));
                    tokens.push(Token::Word(std::iter::once(letter).chain(rest).collect()));
                }
                sign => tokens.push(Token::Sign(sign)),
            }
        }
        Ok(Self(tokens.into_iter().peekable()))
    }

    pub(super) fn is_empty(&mut self) -> bool {
        self.0.peek().is_none()
    }

    pub(super) fn next(&mut self) -> Result<Token, String> {
        self.0.next().ok_or_else(|| "the line ends too early".into())
    }

    /// Takes a word, or a name in quotes.
    pub(super) fn name(&mut self) -> Result<String, String> {
        match self.next()? {
            Token::Word(name) | Token::Quoted(name) => Ok(name),
            Token::Sign(sign) => Err(format!("expected a name, found `{sign}`")),
        }
    }

    /// Takes this sign, if it comes next.
    pub(super) fn take(&mut self, sign: char) -> bool {
        self.0.next_if_eq(&Token::Sign(sign)).is_some()
    }

    pub(super) fn expect(&mut self, sign: char) -> Result<(), String> {
        if self.take(sign) { Ok(()) } else { Err(format!("expected `{sign}`")) }
    }
}

/// Returns a name as a word, or else in quotes.
pub(super) fn name(name: &str) -> String {
    if !name.is_empty() && name.chars().all(is_of_word) { name.into() } else { quoted(name) }
}

pub(super) fn quoted(name: &str) -> String {
    let escaped = name.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\r");
    format!("\"{escaped}\"")
}

fn is_of_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// Reads what [`quoted`] writes, after its first quote.
fn rest_of_quoted(letters: &mut Peekable<Chars<'_>>) -> Result<String, String> {
    let mut next = || letters.next().ok_or("a quote is not closed");
    let mut name = String::new();
    loop {
        name.push(match next()? {
            '"' => return Ok(name),
            '\\' => match next()? {
                'n' => '\n',
                'r' => '\r',
                letter => letter,
            },
            letter => letter,
        });
    }
}
