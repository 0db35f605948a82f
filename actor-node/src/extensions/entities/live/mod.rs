//! Live values, and followers of logs.
//!
//! A node with subscribers watches the entity: the entity's node reports that something was committed, and learns who is
//! present (`watch.rs`, `serve.rs`, `feed.rs`). The subscribers' node then reads the entity with an ordinary call, once for all equal
//! subscriptions (`shared.rs`). So versions, permissions and commits work as for any call.
//!
//! A shared watch or read is in no subscriber's name. So each subscriber also passes the guards of the entity's node with a
//! call of its own. If those refuse what is shared, it watches and reads in its own name (`subscription.rs`).
//!
//! The entity can be unloaded while it has subscribers. A new subscription first waits for a *check*, in which the
//! entity's node asks the store whether another node has had the entity. So its first value is at least as new as any
//! that the subscriber has seen before.

mod audience;
pub(crate) mod feed;
mod follow;
mod serve;
pub(crate) mod shared;
pub(crate) mod subscriber;
pub(crate) mod subscription;
pub(crate) mod values;
pub(crate) mod watch;
