//! The table of actors, and the names, references and watches that refer to them.

pub(crate) mod held;
pub(crate) mod kept;
pub(crate) mod lent;
pub(crate) mod references;
pub(crate) mod table;
pub(crate) mod watch;
pub(crate) mod watches;
