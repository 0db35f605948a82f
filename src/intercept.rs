pub use actor_core::{Ended, Intercepted, Interceptor, Rejection};
