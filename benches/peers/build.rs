//! What tonic's users have generated: the clients and the servers of services.

#[cfg(any(feature = "rpc", feature = "streams", feature = "gateway", feature = "overload", feature = "compression"))]
fn main() {
    use tonic_build::manual::{Builder, Method, Service};

    println!("cargo::rerun-if-changed=build.rs");
    let method = |name: &str, route: &str, input: &str, output: &str| {
        Method::builder()
            .name(name)
            .route_name(route)
            .input_type(input)
            .output_type(output)
            .codec_path("tonic_prost::ProstCodec")
    };
    let mut services = Vec::new();
    if cfg!(feature = "rpc") {
        let body = "crate::contenders::tonic::Body";
        let echo = method("echo", "Echo", body, body).build();
        services.push(Service::builder().package("peers").name("Echo").method(echo).build());
        let body = "crate::waiting::tonic::Body";
        let order = "crate::waiting::tonic::Order";
        let desk = Service::builder()
            .package("peers")
            .name("Desk")
            .method(method("echo", "Echo", body, body).build())
            .method(method("store", "Store", order, order).build());
        services.push(desk.build());
    }
    if cfg!(feature = "streams") {
        let number = "crate::streams::tonic::Number";
        let block = "crate::streams::tonic::Block";
        let source = Service::builder()
            .package("peers")
            .name("Source")
            .method(method("numbers", "Numbers", number, number).server_streaming().build())
            .method(method("blocks", "Blocks", number, block).server_streaming().build())
            .method(method("silent", "Silent", number, number).server_streaming().build())
            .method(method("call", "Call", number, number).build());
        services.push(source.build());
    }
    if cfg!(feature = "gateway") {
        let hello = method("hello", "Hello", "crate::HelloRequest", "crate::HelloResponse").build();
        services.push(Service::builder().package("greeter").name("Greeter").method(hello).build());
    }
    if cfg!(feature = "overload") {
        let number = "crate::tonic::Number";
        let compute = method("compute", "Compute", number, number).build();
        services.push(Service::builder().package("peers").name("Computer").method(compute).build());
    }
    if cfg!(feature = "compression") {
        let store = method("store", "Store", "crate::tonic::Records", "crate::tonic::Stored").build();
        services.push(Service::builder().package("peers").name("Sink").method(store).build());
    }
    Builder::new().compile(&services);
}

#[cfg(not(any(
    feature = "rpc",
    feature = "streams",
    feature = "gateway",
    feature = "overload",
    feature = "compression"
)))]
fn main() {}
