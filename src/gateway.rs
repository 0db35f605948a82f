pub use actor_gateway::{
    Admission, Client, Denied, ErrorStatus, Gateway, GatewayError, GatewayHandle, GatewayService, GrpcContract,
    GrpcEvent, GrpcMetadata, GrpcResponse, GrpcService, GrpcStatus,
};
