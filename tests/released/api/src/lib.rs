//! Uses every public item of each release. An error here means that a program of a user no longer builds.
//!
//! Written by `.ci/python/pin_api.py`.

#![allow(warnings, clippy::all, reason = "it is generated, and never runs")]

fn is<T: ?Sized>(_: &T) {}

fn pointee<'a, T>(_: *const T) -> &'a T {
    loop {}
}

mod by_hand_v0_1_3 {
    include!("by_hand/v0_1_3.in");
}

mod by_hand_v0_1_4 {
    include!("by_hand/v0_1_4.in");
}

mod by_hand_v0_1_5 {
    include!("by_hand/v0_1_5.in");
}

mod by_hand_v0_1_6 {
    include!("by_hand/v0_1_6.in");
}

mod v0_1_0_actor_cluster {
    include!("v0_1_0/actor_cluster.in");
}

mod v0_1_0_actor_console {
    include!("v0_1_0/actor_console.in");
}

mod v0_1_0_actor_core {
    include!("v0_1_0/actor_core.in");
}

mod v0_1_0_actor_entity {
    include!("v0_1_0/actor_entity.in");
}

mod v0_1_0_actor_gateway {
    include!("v0_1_0/actor_gateway.in");
}

mod v0_1_0_actor_macros {
    include!("v0_1_0/actor_macros.in");
}

mod v0_1_0_actor_process {
    include!("v0_1_0/actor_process.in");
}

mod v0_1_0_actor_supervision {
    include!("v0_1_0/actor_supervision.in");
}

mod v0_1_0_actor_testkit {
    include!("v0_1_0/actor_testkit.in");
}

mod v0_1_0_actor_transport {
    include!("v0_1_0/actor_transport.in");
}

mod v0_1_0_distributed_actor {
    include!("v0_1_0/distributed_actor.in");
}

mod v0_1_0_transport_memory {
    include!("v0_1_0/transport_memory.in");
}

mod v0_1_0_transport_nats {
    include!("v0_1_0/transport_nats.in");
}

mod v0_1_0_transport_quic {
    include!("v0_1_0/transport_quic.in");
}

mod v0_1_0_transport_security {
    include!("v0_1_0/transport_security.in");
}

mod v0_1_0_transport_tcp {
    include!("v0_1_0/transport_tcp.in");
}

mod v0_1_0_transport_tls {
    include!("v0_1_0/transport_tls.in");
}

mod v0_1_0_transport_unix {
    include!("v0_1_0/transport_unix.in");
}

mod v0_1_0_transport_websocket {
    include!("v0_1_0/transport_websocket.in");
}

mod v0_1_1_actor_cluster {
    include!("v0_1_1/actor_cluster.in");
}

mod v0_1_1_actor_console {
    include!("v0_1_1/actor_console.in");
}

mod v0_1_1_actor_core {
    include!("v0_1_1/actor_core.in");
}

mod v0_1_1_actor_entity {
    include!("v0_1_1/actor_entity.in");
}

mod v0_1_1_actor_gateway {
    include!("v0_1_1/actor_gateway.in");
}

mod v0_1_1_actor_session {
    include!("v0_1_1/actor_session.in");
}

mod v0_1_1_actor_testkit {
    include!("v0_1_1/actor_testkit.in");
}

mod v0_1_1_actor_transport {
    include!("v0_1_1/actor_transport.in");
}

mod v0_1_1_actor_wire {
    include!("v0_1_1/actor_wire.in");
}

mod v0_1_1_distributed_actor {
    include!("v0_1_1/distributed_actor.in");
}

mod v0_1_1_transport_nats {
    include!("v0_1_1/transport_nats.in");
}

mod v0_1_1_transport_security {
    include!("v0_1_1/transport_security.in");
}

mod v0_1_2_actor_core {
    include!("v0_1_2/actor_core.in");
}

mod v0_1_2_actor_entity {
    include!("v0_1_2/actor_entity.in");
}

mod v0_1_2_actor_gateway {
    include!("v0_1_2/actor_gateway.in");
}

mod v0_1_2_actor_session {
    include!("v0_1_2/actor_session.in");
}

mod v0_1_2_actor_testkit {
    include!("v0_1_2/actor_testkit.in");
}

mod v0_1_2_actor_transport {
    include!("v0_1_2/actor_transport.in");
}

mod v0_1_2_distributed_actor {
    include!("v0_1_2/distributed_actor.in");
}

mod v0_1_3_actor_core {
    include!("v0_1_3/actor_core.in");
}

mod v0_1_3_actor_entity {
    include!("v0_1_3/actor_entity.in");
}

mod v0_1_3_actor_gateway {
    include!("v0_1_3/actor_gateway.in");
}

mod v0_1_3_actor_session {
    include!("v0_1_3/actor_session.in");
}

mod v0_1_3_actor_supervision {
    include!("v0_1_3/actor_supervision.in");
}

mod v0_1_3_actor_testkit {
    include!("v0_1_3/actor_testkit.in");
}

mod v0_1_3_actor_transport {
    include!("v0_1_3/actor_transport.in");
}

mod v0_1_3_distributed_actor {
    include!("v0_1_3/distributed_actor.in");
}

mod v0_1_4_actor_core {
    include!("v0_1_4/actor_core.in");
}

mod v0_1_4_actor_entity {
    include!("v0_1_4/actor_entity.in");
}

mod v0_1_4_actor_transport {
    include!("v0_1_4/actor_transport.in");
}

mod v0_1_4_actor_wire {
    include!("v0_1_4/actor_wire.in");
}

mod v0_1_4_distributed_actor {
    include!("v0_1_4/distributed_actor.in");
}

mod v0_1_4_transport_websocket {
    include!("v0_1_4/transport_websocket.in");
}

mod v0_1_5_actor_core {
    include!("v0_1_5/actor_core.in");
}

mod v0_1_5_actor_supervision {
    include!("v0_1_5/actor_supervision.in");
}

mod v0_1_5_actor_testkit {
    include!("v0_1_5/actor_testkit.in");
}

mod v0_1_5_actor_transport {
    include!("v0_1_5/actor_transport.in");
}

mod v0_1_5_distributed_actor {
    include!("v0_1_5/distributed_actor.in");
}

mod v0_1_5_transport_websocket {
    include!("v0_1_5/transport_websocket.in");
}

mod v0_1_6_actor_core {
    include!("v0_1_6/actor_core.in");
}

mod v0_1_6_actor_supervision {
    include!("v0_1_6/actor_supervision.in");
}

mod v0_1_6_actor_transport {
    include!("v0_1_6/actor_transport.in");
}

mod v0_1_6_actor_wire {
    include!("v0_1_6/actor_wire.in");
}

mod v0_1_6_distributed_actor {
    include!("v0_1_6/distributed_actor.in");
}
