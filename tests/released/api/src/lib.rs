//! Uses every public item of the release. An error here means that a program of a user no longer builds.
//!
//! Written by `.ci/python/pin_api.py`.

#![allow(warnings, clippy::all, reason = "it is generated, and never runs")]

fn is<T: ?Sized>(_: &T) {}

fn pointee<'a, T>(_: *const T) -> &'a T {
    loop {}
}

mod of_actor_cluster {
    include!("actor_cluster.in");
}

mod of_actor_console {
    include!("actor_console.in");
}

mod of_actor_core {
    include!("actor_core.in");
}

mod of_actor_entity {
    include!("actor_entity.in");
}

mod of_actor_gateway {
    include!("actor_gateway.in");
}

mod of_actor_macros {
    include!("actor_macros.in");
}

mod of_actor_process {
    include!("actor_process.in");
}

mod of_actor_supervision {
    include!("actor_supervision.in");
}

mod of_actor_testkit {
    include!("actor_testkit.in");
}

mod of_actor_transport {
    include!("actor_transport.in");
}

mod of_distributed_actor {
    include!("distributed_actor.in");
}

mod of_transport_memory {
    include!("transport_memory.in");
}

mod of_transport_nats {
    include!("transport_nats.in");
}

mod of_transport_quic {
    include!("transport_quic.in");
}

mod of_transport_security {
    include!("transport_security.in");
}

mod of_transport_tcp {
    include!("transport_tcp.in");
}

mod of_transport_tls {
    include!("transport_tls.in");
}

mod of_transport_unix {
    include!("transport_unix.in");
}

mod of_transport_websocket {
    include!("transport_websocket.in");
}
