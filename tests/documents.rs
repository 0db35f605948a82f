//! Runs the manual's programs that need only the core, as doc tests. `optional/documents.rs` has the others.

#![cfg(doctest)]

include!("support/pages.rs");

pages! {
    readme: "../README.md";
    access: "../docs/access.md";
    actors: "../docs/actors.md";
    calls: "../docs/calls.md";
    connections: "../docs/connections.md";
    load: "../docs/load.md";
    the_macro: "../docs/macro.md";
    protocols: "../docs/protocols.md";
    start: "../docs/start.md";
    streams: "../docs/streams.md";
    writing_a_transport: "../docs/writing-a-transport.md";
    upgrades: "../docs/upgrades.md";
    writing_an_actor_system: "../docs/writing-an-actor-system.md";
    testkit: "../actor-testkit/README.md";
}

/// Examples of items in crates that the facade depends on. They cannot run there.
#[doc = include_str!("../actor-core/src/examples/group.md")]
#[doc = include_str!("../actor-core/src/examples/dispatcher.md")]
#[doc = include_str!("../actor-core/src/examples/tasks.md")]
#[doc = include_str!("../actor-macros/src/generic_callers.md")]
#[doc = include_str!("../actor-macros/src/hooks.md")]
#[doc = include_str!("../actor-macros/src/reentrant.md")]
#[doc = include_str!("../actor-core/src/examples/reference.md")]
#[doc = include_str!("../actor-core/src/examples/when_local.md")]
#[doc = include_str!("../actor-core/src/examples/downgrade.md")]
#[doc = include_str!("../actor-core/src/examples/is_alive.md")]
#[doc = include_str!("../actor-core/src/examples/stop.md")]
#[doc = include_str!("../actor-core/src/examples/terminated.md")]
#[doc = include_str!("../actor-core/src/examples/timeout.md")]
#[doc = include_str!("../actor-core/src/examples/cast.md")]
#[doc = include_str!("../actor-core/src/examples/send.md")]
#[doc = include_str!("../actor-wire/src/examples/call_error.md")]
#[doc = include_str!("../actor-wire/src/examples/with_causes.md")]
#[doc = include_str!("../actor-wire/src/examples/outcome.md")]
#[doc = include_str!("../actor-core/src/examples/context.md")]
#[doc = include_str!("../actor-core/src/examples/child.md")]
#[doc = include_str!("../actor-core/src/examples/fail.md")]
#[doc = include_str!("../actor-core/src/examples/after.md")]
#[doc = include_str!("../actor-core/src/examples/every.md")]
#[doc = include_str!("../actor-core/src/examples/attach.md")]
#[doc = include_str!("../actor-core/src/examples/pipe.md")]
#[doc = include_str!("../actor-core/src/examples/call_every.md")]
#[doc = include_str!("../actor-core/src/examples/kill.md")]
#[doc = include_str!("../actor-node/src/examples/spawn_pool.md")]
#[doc = include_str!("../actor-node/src/examples/spawn_cloned.md")]
#[doc = include_str!("../actor-node/src/examples/reserve.md")]
#[doc = include_str!("../actor-core/src/examples/monitor.md")]
#[doc = include_str!("../actor-core/src/examples/link.md")]
#[doc = include_str!("../actor-core/src/examples/options.md")]
#[doc = include_str!("../actor-node/src/examples/node.md")]
#[doc = include_str!("../actor-node/src/examples/spawn.md")]
#[doc = include_str!("../actor-node/src/examples/retain.md")]
#[doc = include_str!("../actor-node/src/examples/resolve.md")]
#[doc = include_str!("../actor-node/src/examples/connect.md")]
#[doc = include_str!("../actor-node/src/examples/connect_over.md")]
#[doc = include_str!("../actor-node/src/examples/dial.md")]
#[doc = include_str!("../actor-node/src/examples/replicas.md")]
#[doc = include_str!("../actor-node/src/examples/service.md")]
#[doc = include_str!("../actor-node/src/examples/snapshot.md")]
#[doc = include_str!("../actor-node/src/examples/builder.md")]
#[doc = include_str!("../actor-node/src/examples/limits.md")]
#[doc = include_str!("../actor-wire/src/examples/id.md")]
#[doc = include_str!("../actor-wire/src/examples/how_terminated.md")]
#[doc = include_str!("../actor-wire/src/examples/exit_reason.md")]
#[doc = include_str!("../actor-wire/src/examples/system_error.md")]
#[doc = include_str!("../actor-wire/src/examples/network_error.md")]
#[doc = include_str!("../actor-core/src/examples/caller.md")]
#[doc = include_str!("../actor-core/src/examples/deadline.md")]
#[doc = include_str!("../actor-core/src/examples/stop_itself.md")]
#[doc = include_str!("../actor-core/src/examples/watch.md")]
#[doc = include_str!("../actor-wire/src/examples/dead_letter.md")]
#[doc = include_str!("../actor-core/src/examples/overflow.md")]
#[doc = include_str!("../actor-core/src/examples/timer.md")]
#[doc = include_str!("../actor-core/src/examples/delegated.md")]
#[doc = include_str!("../actor-core/src/examples/metadata.md")]
#[doc = include_str!("../actor-core/src/examples/user.md")]
#[doc = include_str!("../actor-core/src/examples/interceptor.md")]
#[doc = include_str!("../actor-core/src/examples/with_interceptor.md")]
#[doc = include_str!("../actor-core/src/examples/transform.md")]
#[doc = include_str!("../actor-node/src/examples/register.md")]
#[doc = include_str!("../actor-node/src/examples/spawn_with.md")]
#[doc = include_str!("../actor-core/src/examples/call_timeout.md")]
#[doc = include_str!("../actor-core/src/examples/resume_after_panic.md")]
#[doc = include_str!("../actor-node/src/examples/standalone.md")]
#[doc = include_str!("../actor-node/src/examples/standalone_with.md")]
#[doc = include_str!("../actor-node/src/examples/try_spawn.md")]
#[doc = include_str!("../actor-node/src/examples/shutdown.md")]
#[doc = include_str!("../actor-node/src/examples/spawn_on.md")]
#[doc = include_str!("../actor-transport/src/examples/address.md")]
#[doc = include_str!("../actor-core/src/examples/child_with.md")]
#[doc = include_str!("../actor-core/src/examples/concurrency.md")]
#[doc = include_str!("../actor-core/src/examples/never_blocks.md")]
#[doc = include_str!("../actor-core/src/examples/blocking.md")]
#[doc = include_str!("../actor-node/src/examples/spawn_pool_with.md")]
struct Items;
