//! Reads what operators provide: keys, certificates, tokens and exports, as editors and shells save them.
//!
//! Transports, stores and the gateway share this code. Nothing is dropped in silence, and no error quotes the input.

mod encoding;
#[cfg(feature = "pem")]
mod key;
#[cfg(feature = "pem")]
mod kind;
#[cfg(feature = "pem")]
pub mod pem;
mod spelling;
mod text;

pub use self::{
    encoding::{decode, decode_lossy},
    spelling::{Suspect, misspelling},
    text::{is_key_material, shown_path, stray_characters, trim, unquote, without_secrets},
};
