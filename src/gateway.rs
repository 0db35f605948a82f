pub use actor_gateway::{
    Client, ErrorStatus, Gateway, GatewayError, GatewayHandle, GrpcContract, GrpcEvent, GrpcMetadata, GrpcResponse,
    GrpcService, GrpcStatus,
};
