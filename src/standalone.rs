pub use actor_node::standalone::{spawn, spawn_with};
