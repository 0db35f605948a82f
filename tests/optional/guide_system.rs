//! Supervisors work on the system of `docs/writing-an-actor-system.md`.

#![allow(dead_code, reason = "the guide's `main` runs in the tests of the testkit")]

use distributed_actor::supervision::{Child, Strategy, Supervisor};

include!("../../actor-testkit/tests/testkit/guide_system/program.rs");

// The testkit plants bugs at these places of the program. Here they do nothing.

fn plant_in_request(request: Request, _: &RemoteCall) -> Request {
    request
}

fn plant_in_cancel(_: &mut Option<CancelToken>) {}

fn plant_in_result<T>(_: &T) {}

fn plant_in_network(_: &RemoteCall) -> impl Future<Output = Result<(), SystemError>> + use<> {
    ready(Ok(()))
}

struct Clerk {
    count: u64,
    /// The count of each state that has stopped in order.
    stops: Arc<Mutex<Vec<u64>>>,
}

#[distributed_actor(system = Station)]
impl Clerk {
    #[on_stop]
    fn leave(&mut self) {
        self.stops.lock().unwrap().push(self.count);
    }

    #[distributed]
    fn add(&mut self, more: u64) -> u64 {
        self.count += more;
        self.count
    }

    #[distributed]
    fn crash(&self) {
        panic!("a secret");
    }
}

#[tokio::test(start_paused = true)]
async fn a_supervisor_restarts_its_child_and_stops_it_in_a_shutdown() {
    let hub = Arc::default();
    let near = Station::join(&hub);
    let far = Station::join(&hub);
    let stops = Arc::new(Mutex::new(Vec::new()));
    let of_child = stops.clone();
    let child = Child::new("clerk", move || Clerk { count: 0, stops: of_child.clone() });
    let tree = Supervisor::builder(Strategy::OneForOne).child(child).start(&near).await.unwrap();
    let clerk: ActorRef<Clerk> = tree.child("clerk").unwrap();
    let remote = ActorRef::<Clerk>::resolve(&far, *clerk.id()).unwrap();

    assert_eq!(remote.add(5).await, Ok(5));
    assert!(matches!(remote.crash().await, Err(CallError::System(SystemError::Panicked { message: None, .. }))));
    assert_eq!(remote.add(1).await, Ok(1));
    near.shutdown().await;
    assert_eq!(*stops.lock().unwrap(), [1]);
}
