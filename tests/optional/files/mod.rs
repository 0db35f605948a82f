//! Keys, certificates, tokens and variables, as editors and shells save them.

mod causes;
mod certificates;
mod reader;
mod revocations;
pub(crate) mod saved;
mod tokens;
mod variables;
