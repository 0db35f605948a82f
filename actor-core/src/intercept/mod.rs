//! Code around a call: the interceptors that users write, and the rules by which they run.
//!
//! | file | job |
//! |---|---|
//! | `interceptor.rs` | the trait, and lists of interceptors |
//! | `intercepted.rs`, `ended.rs`, `rejection.rs` | what an interceptor gets, and what it returns |
//! | `run.rs` | runs the interceptors of a call within each other |
//! | `state.rs` | what they share with each other, and with the node |
//! | `record.rs` | what has become of a call so far, and whether it may be sent again |
//! | `interception.rs` | the node's view: it polls the interceptors, and makes the attempts that they ask for |
//!
//! The innermost `run` sends nothing itself. It asks the node for an *attempt*, and the node reports how that has ended.
//! The caller's result comes from these reports, and never from the value that an interceptor returns. So no interceptor can
//! misreport a call.

pub(crate) mod ended;
pub(crate) mod intercepted;
pub(crate) mod interception;
pub(crate) mod interceptor;
pub(crate) mod record;
pub(crate) mod rejection;
mod run;
mod state;
