//! Writes the text of an interface. Each named type stands once, after the methods.

use std::collections::{BTreeMap, HashMap};

use super::{
    InterfaceText, KEYWORDS, NEVER, NOTES, SIMPLE,
    tokens::{name, quoted},
};
use crate::{
    assumptions::type_names,
    codec::schema::{
        notes::Note,
        shape::{HasDefault, Member, Schema, Shape},
    },
};

const INDENT: &str = "    ";
const UNCHECKED: &str = " // has a part without a known structure, which is not checked";
/// serde does not tell an array from a tuple of equal types. A pair is more often a tuple.
const ARRAY_LENGTH_MIN: usize = 3;
/// The crates of this project whose enums may be in a user's types.
const OWN_CRATES: [&str; 5] = ["actor_wire", "actor_core", "actor_node", "actor_entity", "actor_supervision"];

pub(super) fn print(interface: &InterfaceText) -> String {
    let mut printer = Printer::default();
    let mut items = Vec::new();
    if let Some(state) = &interface.state {
        items.push(printer.value(&format!("entity {}:", quoted(&state.kind)), &state.schema));
    }
    for (id, method) in &interface.methods {
        let mut item = format!("method {}\n", quoted(id));
        for (parameter, schema) in method.parameters() {
            item.push_str(&printer.value(&format!("{INDENT}takes {}:", name(parameter)), schema));
        }
        item.push_str(&printer.value(&format!("{INDENT}returns"), method.value()));
        if !matches!(method.error().shape(0), Shape::Opaque(name) if **name == *NEVER) {
            item.push_str(&printer.value(&format!("{INDENT}error"), method.error()));
        }
        items.push(item);
    }
    items.extend(printer.definitions.into_values());
    items.join("\n")
}

#[derive(Default)]
struct Printer {
    /// The label of each named type, by its whole structure. Two types may have one name.
    labels: HashMap<String, String>,
    definitions: BTreeMap<String, String>,
    /// `true` if the line that is being written has a part of unknown structure.
    is_unchecked: bool,
}

impl Printer {
    /// Returns the line for a whole value.
    fn value(&mut self, start: &str, schema: &Schema) -> String {
        let revealed = schema.with_variants_named().map(|mut revealed| {
            revealed.notes.iter_mut().for_each(|notes| notes.retain(|(_, note)| !matches!(note, Note::Variant(..))));
            revealed
        });
        let schema = revealed.as_ref().unwrap_or(schema);
        self.line(|printer| format!("{start} {}", printer.type_at(schema, 0)))
    }

    /// Returns the line that `write` makes, with its comment.
    fn line(&mut self, write: impl FnOnce(&mut Self) -> String) -> String {
        let outer = std::mem::take(&mut self.is_unchecked);
        let line = write(self);
        let comment = if self.is_unchecked { UNCHECKED } else { "" };
        self.is_unchecked = outer;
        format!("{line}{comment}\n")
    }

    /// Returns the label of a type that needs one, or else the type itself.
    fn type_at(&mut self, schema: &Schema, node: u32) -> String {
        match name_of(schema.shape(node)) {
            Some(name) if is_own_enum(schema, node) => format!("opaque {}", quoted(name)),
            Some(name) => self.label(schema, node, name),
            None => self.unnamed(schema, node),
        }
    }

    fn unnamed(&mut self, schema: &Schema, node: u32) -> String {
        let shape = schema.shape(node);
        let parts: Vec<_> = match shape {
            Shape::Struct(_, fields) => fields.iter().map(|field| self.member(schema, node, field)).collect(),
            _ => shape.parts().map(|part| self.type_at(schema, part)).collect(),
        };
        let is_array = parts.len() >= ARRAY_LENGTH_MIN && parts.iter().all(|part| *part == parts[0]);
        if is_array && matches!(shape, Shape::Tuple(_)) {
            return format!("[{}; {}]{}", parts[0], parts.len(), self.notes(schema, node));
        }
        let parts = parts.join(", ");
        let text = match shape {
            Shape::Opaque(name) => {
                self.is_unchecked = true;
                format!("opaque {}", quoted(name))
            }
            Shape::Option(_) => format!("Option<{parts}>"),
            Shape::List(_) => format!("List<{parts}>"),
            Shape::Map(..) => format!("Map<{parts}>"),
            Shape::Follows(_) => format!("Stream<{parts}>"),
            Shape::Tuple(_) => format!("({parts})"),
            Shape::Struct(..) => format!("{{ {parts} }}"),
            _ => SIMPLE.iter().find(|(_, simple)| simple == shape).map_or("unit", |(word, _)| word).into(),
        };
        text + self.notes(schema, node).as_str()
    }

    /// Returns the label of a type, and writes its definition if it is new.
    fn label(&mut self, schema: &Schema, node: u32, type_name: &str) -> String {
        let part = schema.extract(node);
        let structure = format!("{:?} {:?}", part.nodes, part.notes);
        if let Some(label) = self.labels.get(&structure) {
            return label.clone();
        }
        let is_reserved = KEYWORDS.contains(&type_name) || SIMPLE.iter().any(|(word, _)| *word == type_name);
        let first = if is_reserved { quoted(type_name) } else { name(type_name) };
        // The instances of a generic type are told apart by their arguments, so that a new one renames no other.
        let arguments = type_names::words_of_arguments(schema.type_name(node).unwrap_or_default());
        let arguments = if schema.shape(node).is_via() { Vec::new() } else { arguments.split_whitespace().collect() };
        let with_number = |number: u32| {
            let mut words: Vec<_> = arguments.iter().map(|word| (*word).to_owned()).collect();
            if number > 1 {
                words.push(number.to_string());
            }
            let suffix = words.join("_");
            if suffix.is_empty() { first.clone() } else { format!("{first}#{}", name(&suffix)) }
        };
        let label = (1..).map(with_number).find(|label| !self.definitions.contains_key(label)).unwrap_or_default();
        // Both are taken before the parts are written, which may lead back to this type.
        self.labels.insert(structure, label.clone());
        self.definitions.insert(label.clone(), String::new());
        let definition = self.definition(schema, node, &label);
        self.definitions.insert(label.clone(), definition);
        label
    }

    fn definition(&mut self, schema: &Schema, node: u32, label: &str) -> String {
        let shape = schema.shape(node);
        let keyword = match shape {
            Shape::Enum(..) => "enum",
            Shape::Newtype(_, inner) => {
                return self.line(|printer| {
                    printer.is_unchecked = shape.is_via();
                    format!("newtype {label}{}: {}", printer.notes(schema, node), printer.type_at(schema, *inner))
                });
            }
            _ => "struct",
        };
        let mut definition = self.line(|printer| format!("{keyword} {label}{}", printer.notes(schema, node)));
        for member in shape.members() {
            definition.push_str(&self.line(|printer| format!("{INDENT}{}", printer.member(schema, node, member))));
        }
        definition
    }

    /// Returns a field or a variant of the type at the node `whole`.
    fn member(&mut self, schema: &Schema, whole: u32, member: &Member) -> String {
        let names: Vec<_> = member.names().map(name).collect();
        let names = names.join(" | ");
        let is_option = matches!(schema.shape(member.node), Shape::Option(_));
        let default = match (schema.shape(whole), member.default) {
            _ if !is_option && schema.has_note(whole, &Note::Unsure(member.name().into())) => " = unknown",
            (Shape::Enum(..), _) if *schema.shape(member.node) == Shape::Unit => return names,
            (Shape::Enum(..), _) | (_, HasDefault::No) => "",
            (_, HasDefault::Yes) => " = default",
            // Of the fields of a variant, only those without a default are noted.
            _ if schema.has_note(whole, &Note::Required(member.name().into())) => "",
            (Shape::Struct(name, _), _) if name.is_empty() => " = default",
            _ => " = unknown",
        };
        format!("{names}: {}{default}", self.type_at(schema, member.node))
    }

    fn notes(&mut self, schema: &Schema, node: u32) -> String {
        let mut text = String::new();
        for note in schema.notes_of(node).filter(|note| !matches!(note, Note::Required(_) | Note::Unsure(_))) {
            self.is_unchecked |= matches!(note, Note::Tagged(_));
            let words = note.to_words();
            let kind = NOTES.iter().find(|(_, letter)| **letter == *words[0]).map_or("", |(kind, _)| kind);
            let content: String = words[1..].iter().map(|word| format!(" {}", name(word))).collect();
            text.push_str(&format!(" [{kind}{content}]"));
        }
        text
    }
}

/// Returns `true` for an enum of this project that holds no type of the user's. Its variants are not recorded, because a new
/// release may add some.
fn is_own_enum(schema: &Schema, node: u32) -> bool {
    let name = schema.type_name(node).unwrap_or_default();
    matches!(schema.shape(node), Shape::Enum(..))
        && OWN_CRATES.iter().any(|own| type_names::is_of_crate(name, own))
        && !type_names::has_arguments(name)
}

fn name_of(shape: &Shape) -> Option<&str> {
    match shape {
        Shape::Struct(name, _) if name.is_empty() => None,
        Shape::Struct(name, _) | Shape::Enum(name, _) | Shape::Newtype(name, _) => Some(name),
        _ => None,
    }
}
