//! Recognizes a misspelt name, so that its value is not ignored.

/// An unknown field that must not be ignored.
#[derive(Debug)]
pub struct Suspect<'a> {
    /// The name of the unknown field.
    pub name: &'a str,
    /// The absent field whose name it resembles. `None` if the object has none of its own fields.
    pub meant: Option<&'a str>,
}

impl<'a> Suspect<'a> {
    /// Looks at the `unknown` fields of an object, which lacks the fields `absent`, and `has_own` ones or not.
    #[must_use]
    pub fn find(unknown: &[&'a str], absent: &[&'a str], has_own: bool) -> Option<Self> {
        let misspelt = unknown.iter().find_map(|name| {
            let (_, meant) = absent.iter().filter_map(|known| Some((misspelling(name, known)?, *known))).min()?;
            Some(Self { name, meant: Some(meant) })
        });
        if misspelt.is_some() || has_own || absent.is_empty() {
            return misspelt;
        }
        Some(Self { name: unknown.first()?, meant: None })
    }

    /// Returns the error. `path` leads to the object, and `member` is the word for its fields.
    #[must_use]
    pub fn describe(&self, path: &str, member: &str, absent: &[&str]) -> String {
        let name = self.name;
        match self.meant {
            Some(meant) if misspelling(name, meant) == Some(0) => {
                format!("`{path}{name:.64}`: the {member} is spelled `{meant}`")
            }
            Some(meant) => format!("`{path}{name:.64}`: there is no such {member}; did you mean `{meant}`?"),
            None => format!("`{path}{name:.64}`: there is no such {member}; expected one of `{}`", absent.join("`, `")),
        }
    }
}

/// Returns the number of edits that turn `name` into `known`, if there are so few that it looks like a misspelling.
///
/// Letter case does not count. Names that differ only in their separators, as `dryRun` and `dry_run` do, need no edit.
#[must_use]
pub fn misspelling(name: &str, known: &str) -> Option<usize> {
    if letters(name).eq(letters(known)) {
        return Some(0);
    }
    let name = name.as_bytes();
    let known = known.as_bytes();
    // A short name must keep its first letter: `GAME` and `COIN` are no misspellings of `NAME` and `JOIN`.
    let keeps_first = name.first().zip(known.first()).is_some_and(|(one, other)| is_same(*one, *other));
    if known.len() <= 4 && !keeps_first {
        return None;
    }
    let edits_max = if known.len() < 8 { 1 } else { 2 };
    (1..=edits_max).find(|edits| is_within(name, known, *edits))
}

fn letters(name: &str) -> impl Iterator<Item = char> {
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase)
}

fn is_same(one: u8, other: u8) -> bool {
    one.eq_ignore_ascii_case(&other) || matches!((one, other), (b'-', b'_') | (b'_', b'-'))
}

/// Returns `true` if at most `edits` letters have to be added, removed, replaced or swapped to turn one name into the
/// other.
fn is_within(one: &[u8], other: &[u8], edits: usize) -> bool {
    let same = one.iter().zip(other).take_while(|(one, other)| is_same(**one, **other)).count();
    let one = one.split_at(same).1;
    let other = other.split_at(same).1;
    if one.is_empty() && other.is_empty() {
        return true;
    }
    let Some(edits) = edits.checked_sub(1) else { return false };
    let skipping = |here, there| one.get(here..).zip(other.get(there..)).is_some_and(|(a, b)| is_within(a, b, edits));
    let is_swap = matches!((one, other), ([a, b, ..], [c, d, ..]) if is_same(*a, *d) && is_same(*b, *c));
    skipping(1, 0) || skipping(0, 1) || skipping(1, 1) || is_swap && skipping(2, 2)
}

#[cfg(test)]
mod tests {
    use super::misspelling;

    #[test]
    fn a_name_is_misspelt_if_few_edits_repair_it() {
        for (name, known, edits) in [
            ("dryRun", "dry_run", Some(0)),
            ("max-results-per-page", "maxResultsPerPage", Some(0)),
            ("limt", "limit", Some(1)),
            ("Onwer", "owner", Some(1)),
            ("SECRT_FIL", "SECRET_FILE", Some(2)),
            ("lmt", "limit", None),
            ("GAME", "NAME", None),
            ("y", "x", None),
            ("", "id", None),
        ] {
            assert_eq!(misspelling(name, known), edits, "{name}");
        }
    }
}
