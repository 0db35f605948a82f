//! Tasks, timers and clocks. They are tokio's, except in a web page, where the browser's event loop takes its place.
//!
//! The crates that a page uses take these items from here, and only `sync` and `io` from tokio itself.
//!
//! That includes `Instant`. A page has no threads, and no method runs on its caller there. To keep a page small, its
//! node calls only the hooks of the extensions for actors and services. `IN_PAGE` marks the other code that a page
//! leaves out.

#[cfg_attr(target_family = "wasm", path = "page/mod.rs")]
#[cfg_attr(not(target_family = "wasm"), path = "native.rs")]
mod of_target;

pub use self::of_target::*;

/// `true` in a web page. A page has to be small, and the compiler leaves out the code under `if !IN_PAGE`.
pub const IN_PAGE: bool = cfg!(target_family = "wasm");
