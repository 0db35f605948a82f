pub use actor_gateway::{Client, ErrorStatus, Gateway, GatewayError, GatewayHandle, GrpcService};
