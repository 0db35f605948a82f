pub use actor_transport::standalone::{spawn, spawn_with};
