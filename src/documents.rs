/// Runs the Rust blocks of each page as doc tests, if the features after `needs` are on. `.ci/documents` fails if a page
/// with a Rust block is missing here.
macro_rules! pages {
    ($($name:ident: $path:literal $(needs $($feature:literal)+)?;)*) => {$(
        #[cfg(all($($(feature = $feature),+)?))]
        #[doc = include_str!($path)]
        mod $name {}
    )*};
}

pages! {
    readme: "../README.md";
    actors: "../docs/actors.md";
    calls: "../docs/calls.md";
    clusters: "../docs/clusters.md" needs "cluster";
    deployment: "../docs/deployment.md" needs "cluster";
    entities: "../docs/entities.md" needs "postgres";
    gateway: "../docs/gateway.md" needs "cluster" "gateway";
    grpc: "../docs/grpc.md" needs "cluster" "gateway";
    observability: "../docs/observability.md" needs "console";
    processes: "../docs/processes.md" needs "process";
    protocols: "../docs/protocols.md";
    recipes: "../docs/recipes.md" needs "cluster";
    start: "../docs/start.md";
    stored_state: "../docs/stored-state.md" needs "entities";
    stores: "../docs/stores.md" needs "etcd";
    streams: "../docs/streams.md";
    supervision: "../docs/supervision.md" needs "supervision";
    testing: "../docs/testing.md" needs "entities";
    transports: "../docs/transports.md" needs "cluster" "development-ca" "nats" "quic" "tls";
    web: "../docs/web.md" needs "entities" "gateway";
    testkit: "../actor-testkit/README.md";
}

/// Examples of items in crates that this one depends on. They cannot run there.
#[cfg_attr(feature = "gateway", doc = include_str!("../actor-gateway/src/example.md"))]
#[cfg_attr(feature = "gateway", doc = include_str!("../actor-gateway/src/outgoing/service.md"))]
#[doc = include_str!("../actor-core/src/examples/group.md")]
#[doc = include_str!("../actor-core/src/examples/dispatcher.md")]
#[doc = include_str!("../actor-core/src/examples/tasks.md")]
#[doc = include_str!("../actor-macros/src/hooks.md")]
#[doc = include_str!("../actor-macros/src/reentrant.md")]
#[doc = include_str!("../actor-core/src/examples/reference.md")]
#[doc = include_str!("../actor-core/src/examples/when_local.md")]
#[doc = include_str!("../actor-core/src/examples/downgrade.md")]
#[doc = include_str!("../actor-core/src/examples/stop.md")]
#[doc = include_str!("../actor-core/src/examples/terminated.md")]
#[doc = include_str!("../actor-core/src/examples/timeout.md")]
#[doc = include_str!("../actor-core/src/examples/cast.md")]
#[doc = include_str!("../actor-core/src/examples/send.md")]
#[doc = include_str!("../actor-wire/src/examples/call_error.md")]
#[doc = include_str!("../actor-wire/src/examples/outcome.md")]
#[doc = include_str!("../actor-core/src/examples/context.md")]
#[doc = include_str!("../actor-core/src/examples/child.md")]
#[doc = include_str!("../actor-core/src/examples/fail.md")]
#[doc = include_str!("../actor-core/src/examples/after.md")]
#[doc = include_str!("../actor-core/src/examples/every.md")]
#[doc = include_str!("../actor-core/src/examples/monitor.md")]
#[doc = include_str!("../actor-core/src/examples/link.md")]
#[doc = include_str!("../actor-core/src/examples/options.md")]
#[doc = include_str!("../actor-transport/src/examples/node.md")]
#[doc = include_str!("../actor-transport/src/examples/spawn.md")]
#[doc = include_str!("../actor-transport/src/examples/retain.md")]
#[doc = include_str!("../actor-transport/src/examples/resolve.md")]
#[doc = include_str!("../actor-transport/src/examples/connect.md")]
#[doc = include_str!("../actor-transport/src/examples/snapshot.md")]
#[doc = include_str!("../actor-transport/src/examples/builder.md")]
#[doc = include_str!("../actor-transport/src/examples/limits.md")]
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
#[doc = include_str!("../actor-core/src/examples/remind.md")]
#[doc = include_str!("../actor-core/src/examples/transform.md")]
#[cfg_attr(feature = "entities", doc = include_str!("../actor-core/src/examples/exactly_once.md"))]
#[doc = include_str!("../actor-transport/src/examples/register.md")]
#[doc = include_str!("../actor-transport/src/examples/spawn_with.md")]
#[doc = include_str!("../actor-transport/src/examples/try_spawn.md")]
#[doc = include_str!("../actor-transport/src/examples/shutdown.md")]
#[doc = include_str!("../actor-transport/src/examples/spawn_on.md")]
#[cfg_attr(feature = "cluster", doc = include_str!("../actor-transport/src/examples/spawn_where.md"))]
#[cfg_attr(feature = "cluster", doc = include_str!("../actor-transport/src/examples/join.md"))]
#[cfg_attr(feature = "cluster", doc = include_str!("../actor-transport/src/examples/events.md"))]
#[doc = include_str!("../actor-transport/src/examples/address.md")]
#[cfg_attr(feature = "entities", doc = include_str!("../actor-transport/src/examples/entity.md"))]
#[cfg_attr(feature = "entities", doc = include_str!("../actor-transport/src/examples/entity_keys.md"))]
#[cfg_attr(feature = "entities", doc = include_str!("../actor-transport/src/examples/test_context.md"))]
#[cfg_attr(feature = "gateway", doc = include_str!("../actor-gateway/src/access.md"))]
struct Items;
