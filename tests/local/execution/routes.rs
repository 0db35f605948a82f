//! The routes that need only the core.

use distributed_actor::{ActorRef, Dispatcher, Node, NodeBuilder, SpawnOptions};

use super::{
    probe::{Probe, Script},
    way::Route,
};

pub(super) const ROUTES: [Route; 8] = [
    Route::Local,
    Route::Remote,
    Route::Protocol,
    Route::LocalMethod,
    Route::Dispatcher,
    Route::BlockingDispatcher,
    Route::Pool,
    Route::Reserved,
];

pub(super) fn builder(_: Route) -> NodeBuilder {
    Node::builder()
}

pub(super) fn spawn(node: &Node, route: Route) -> ActorRef<Probe> {
    let on = |dispatcher| node.spawn_with(Probe::default(), SpawnOptions::new().dispatcher(&dispatcher));
    match route {
        Route::Dispatcher => on(Dispatcher::new()),
        Route::BlockingDispatcher => on(Dispatcher::blocking().unwrap()),
        Route::Pool => node.spawn_pool(1, Probe::default),
        Route::Reserved => {
            let (probe, reserved) = node.reserve::<Probe>();
            probe.whole(Script::default()).send().unwrap();
            reserved.spawn(Probe::default());
            probe
        }
        _ => node.spawn(Probe::default()),
    }
}
