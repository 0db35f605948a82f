//! Reads what operators provide: keys, certificates, tokens and exports, as editors and shells save them.
//!
//! Transports, stores and the gateway share this code. Nothing is dropped in silence, and no error quotes the input.

#[cfg(feature = "pem")]
mod item;
#[cfg(feature = "pem")]
mod key;
#[cfg(feature = "pem")]
pub mod pem;
#[cfg(feature = "pem")]
mod scan;
mod text;

pub use self::text::{decode, is_key_material, shown_path, stray_characters, trim, unquote, without_secrets};
