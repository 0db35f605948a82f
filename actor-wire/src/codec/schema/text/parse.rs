//! Reads the text of an interface. All its types become the nodes of one schema, from which each value takes its own.

use std::collections::HashMap;

use super::{
    InterfaceText, NEVER, NOTES, SIMPLE, StoredState,
    tokens::{Token, Tokens},
};
use crate::codec::schema::{
    MethodSchema,
    notes::Note,
    shape::{HasDefault, Member, Schema, Shape},
};

pub(super) fn parse(text: &str) -> Result<InterfaceText, String> {
    let mut parser = Parser::default();
    for (number, line) in (1..).zip(text.lines()) {
        parser.line(line).map_err(|why| format!("line {number}: {why}"))?;
    }
    parser.finish()
}

#[derive(Default)]
struct Parser {
    /// `None` for a named type whose definition has not come yet.
    nodes: Vec<Option<Shape>>,
    notes: Vec<(u32, Note)>,
    /// The nodes of the named types, by their names and by what follows their `#`.
    labels: HashMap<(String, String), u32>,
    methods: Vec<MethodNodes>,
    state: Option<(String, u32)>,
    /// The struct or enum that indented lines belong to. Otherwise they belong to the last method.
    open_type: Option<u32>,
}

struct MethodNodes {
    id: String,
    parameters: Vec<(String, u32)>,
    value: Option<u32>,
    error: Option<u32>,
}

impl Parser {
    fn line(&mut self, line: &str) -> Result<(), String> {
        let mut tokens = Tokens::of(line)?;
        if tokens.is_empty() {
            return Ok(());
        }
        match (line.starts_with(char::is_whitespace), self.open_type) {
            (false, _) => self.item(&mut tokens)?,
            (true, Some(whole)) => self.line_of_type(whole, &mut tokens)?,
            (true, None) => self.line_of_method(&mut tokens)?,
        }
        if tokens.is_empty() { Ok(()) } else { Err("expected the end of the line".into()) }
    }

    fn item(&mut self, tokens: &mut Tokens) -> Result<(), String> {
        self.open_type = None;
        let keyword = tokens.name()?;
        let name = tokens.name()?;
        match &*keyword {
            "method" => self.methods.push(MethodNodes { id: name, parameters: Vec::new(), value: None, error: None }),
            "entity" => self.state = Some((name, self.type_after_colon(tokens)?)),
            _ => self.definition(&keyword, name, tokens)?,
        }
        Ok(())
    }

    fn definition(&mut self, keyword: &str, name: String, tokens: &mut Tokens) -> Result<(), String> {
        let node = self.label(name.clone(), tokens)?;
        self.take_notes(node, tokens)?;
        let shape = match keyword {
            "struct" => Shape::Struct(name.into(), Vec::new()),
            "enum" => Shape::Enum(name.into(), Vec::new()),
            "newtype" => Shape::Newtype(name.into(), self.type_after_colon(tokens)?),
            _ => return Err(format!("`{keyword}` begins no item")),
        };
        self.open_type = Some(node);
        match self.nodes[node as usize].replace(shape) {
            Some(_) => Err("the type is defined twice".into()),
            None => Ok(()),
        }
    }

    fn line_of_type(&mut self, whole: u32, tokens: &mut Tokens) -> Result<(), String> {
        let member = self.member(tokens)?;
        match &mut self.nodes[whole as usize] {
            Some(Shape::Struct(_, fields)) => fields.push(member),
            Some(Shape::Enum(_, variants)) => variants.push(Member { default: HasDefault::Unknown, ..member }),
            _ => return Err("only a struct or an enum has members".into()),
        }
        Ok(())
    }

    fn line_of_method(&mut self, tokens: &mut Tokens) -> Result<(), String> {
        let mut method = self.methods.pop().ok_or("expected an item, which is not indented")?;
        match &*tokens.name()? {
            "takes" => method.parameters.push((tokens.name()?, self.type_after_colon(tokens)?)),
            "returns" => method.value = Some(self.take_type(tokens)?),
            "error" => method.error = Some(self.take_type(tokens)?),
            _ => return Err("expected `takes`, `returns` or `error`".into()),
        }
        self.methods.push(method);
        Ok(())
    }

    fn member(&mut self, tokens: &mut Tokens) -> Result<Member, String> {
        let mut names = vec![tokens.name()?.into()];
        while tokens.take('|') {
            names.push(tokens.name()?.into());
        }
        let node = if tokens.take(':') { self.take_type(tokens)? } else { self.add(Some(Shape::Unit)) };
        let word = if tokens.take('=') { Some(tokens.name()?) } else { None };
        let default = match word.as_deref() {
            None => HasDefault::No,
            Some("default") => HasDefault::Yes,
            Some("unknown") => HasDefault::Unknown,
            Some(_) => return Err("expected `default` or `unknown`".into()),
        };
        Ok(Member { names, node, default })
    }

    fn type_after_colon(&mut self, tokens: &mut Tokens) -> Result<u32, String> {
        tokens.expect(':')?;
        self.take_type(tokens)
    }

    /// Takes a type with its notes, and returns its node.
    fn take_type(&mut self, tokens: &mut Tokens) -> Result<u32, String> {
        let shape = match tokens.next()? {
            Token::Sign('(') => Shape::Tuple(self.list(')', tokens, Self::take_type)?),
            Token::Sign('[') => self.array(tokens)?,
            Token::Sign('{') => Shape::Struct("".into(), self.list('}', tokens, Self::member)?),
            Token::Sign(sign) => return Err(format!("expected a type, found `{sign}`")),
            Token::Word(word) if word == "opaque" => Shape::Opaque(tokens.name()?.into()),
            Token::Word(word) if tokens.take('<') => match (&*word, &self.list('>', tokens, Self::take_type)?[..]) {
                ("Option", [inner]) => Shape::Option(*inner),
                ("List", [element]) => Shape::List(*element),
                ("Map", [key, value]) => Shape::Map(*key, *value),
                ("Stream", [item]) => Shape::Follows(*item),
                _ => return Err(format!("`{word}` does not take these types")),
            },
            Token::Word(word) => match SIMPLE.into_iter().find(|(known, _)| *known == word) {
                Some((_, simple)) => simple,
                None => return self.label(word, tokens),
            },
            Token::Quoted(name) => return self.label(name, tokens),
        };
        let node = self.add(Some(shape));
        self.take_notes(node, tokens)?;
        Ok(node)
    }

    /// Takes the rest of an array, after its first bracket.
    fn array(&mut self, tokens: &mut Tokens) -> Result<Shape, String> {
        let element = self.take_type(tokens)?;
        tokens.expect(';')?;
        let length: u16 = tokens.name()?.parse().map_err(|_| "expected the length of the array")?;
        tokens.expect(']')?;
        Ok(Shape::Tuple(vec![element; length.into()]))
    }

    /// Takes parts with commas between them, and the sign that ends them.
    fn list<T>(
        &mut self,
        end: char,
        tokens: &mut Tokens,
        part: fn(&mut Self, &mut Tokens) -> Result<T, String>,
    ) -> Result<Vec<T>, String> {
        let mut parts = Vec::new();
        while !tokens.take(end) {
            if !parts.is_empty() {
                tokens.expect(',')?;
            }
            parts.push(part(self, tokens)?);
        }
        Ok(parts)
    }

    /// Takes the word that may follow the name of a type, and returns the type's node.
    fn label(&mut self, name: String, tokens: &mut Tokens) -> Result<u32, String> {
        let suffix = if tokens.take('#') { tokens.name()? } else { String::new() };
        let label = (name, suffix);
        if let Some(node) = self.labels.get(&label) {
            return Ok(*node);
        }
        let node = self.add(None);
        self.labels.insert(label, node);
        Ok(node)
    }

    fn take_notes(&mut self, node: u32, tokens: &mut Tokens) -> Result<(), String> {
        while tokens.take('[') {
            let kind = tokens.name()?;
            let letter = NOTES.iter().find(|(known, _)| *known == kind).map_or("", |(_, letter)| letter);
            let mut words = vec![letter.to_owned()];
            while !tokens.take(']') {
                words.push(tokens.name()?);
            }
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            self.notes.push((node, Note::from_words(&words).ok_or_else(|| format!("`{kind}` is no such note"))?));
        }
        Ok(())
    }

    fn add(&mut self, shape: Option<Shape>) -> u32 {
        self.nodes.push(shape);
        self.nodes.len() as u32 - 1
    }

    fn finish(mut self) -> Result<InterfaceText, String> {
        let never = self.add(Some(Shape::Opaque(NEVER.into())));
        if let Some(((name, _), _)) = self.labels.iter().find(|(_, node)| self.nodes[**node as usize].is_none()) {
            return Err(format!("the type `{name}` is not defined"));
        }
        let nodes: Vec<_> = self.nodes.into_iter().flatten().collect();
        for (node, shape) in (0..).zip(&nodes).filter(|(_, shape)| matches!(shape, Shape::Struct(..))) {
            let unsure = shape.members().iter().filter(|field| field.default == HasDefault::Unknown);
            self.notes.extend(unsure.map(|field| (node, Note::Unsure(field.name().into()))));
        }
        let all = Schema { notes: Some(self.notes), ..Schema::of(nodes) };
        let state = self.state.map(|(kind, node)| StoredState { kind, schema: all.extract(node) });
        let mut interface = InterfaceText { state, ..InterfaceText::default() };
        for MethodNodes { id, parameters, value, error } in self.methods {
            let schema = MethodSchema {
                method: id.as_str().into(),
                parameters: parameters.into_iter().map(|(name, node)| (name.into(), all.extract(node))).collect(),
                value: all.extract(value.ok_or_else(|| format!("the method `{id}` lacks the line `returns`"))?),
                error: all.extract(error.unwrap_or(never)),
            };
            interface.methods.insert(id, schema);
        }
        Ok(interface)
    }
}
