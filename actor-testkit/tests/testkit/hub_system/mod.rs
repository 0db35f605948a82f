//! A released user program: a system with the optional abilities, whose stations share a hub in memory. It passes the
//! contract, which explains the bugs that are planted in it.
//!
//! The system has no timer, and its encoder does not know the method. So it also shows what the runtime does for it.

use std::{cell::Cell, panic::catch_unwind};

use actor_testkit::{
    conformance::Case,
    contract::{calling, case, deadlines, explained, failing, in_virtual_time, lifecycle, resolving},
};
use distributed_actor::IncomingCall;
use tokio::time::sleep;

include!("program.rs");

/// One program of actors has the same results on a node and on this system.
mod on_stations {
    use super::Station as System;

    async fn pair() -> (System, System) {
        let hub = std::sync::Arc::default();
        (System::join(&hub), System::join(&hub))
    }

    include!("actors.rs");
}

mod on_nodes {
    use distributed_actor::{Node as System, transport::MemoryTransport};

    async fn pair() -> (System, System) {
        let memory = MemoryTransport::default();
        let start = |address| System::builder().trust(|_| true).transport(memory.clone()).listen(address).start();
        let near = start("mem://near").await.unwrap();
        let far = start("mem://far").await.unwrap();
        far.connect(near.address()).await.unwrap();
        (near, far)
    }

    include!("actors.rs");
}

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    None,
    SendsOnlyTheTimeout,
    NeverCancels,
    EncodesUnguarded,
    HoldsForEachReference,
    /// Not a bug of the system: nothing arrives.
    SilentNetwork,
    /// Not a bug either: nothing arrives, and the system has a timer of its own, which it sets late.
    OwnTimer,
}

thread_local!(static BUG: Cell<Bug> = const { Cell::new(Bug::None) });

thread_local!(static LAST_HEADER: Cell<Option<CallHeader>> = const { Cell::new(None) });

fn plant_in_request(request: Request, call: &RemoteCall, station: &Station, method: &MethodInfo) -> Request {
    LAST_HEADER.set(Some(request.header.clone()));
    match BUG.get() {
        Bug::SendsOnlyTheTimeout => {
            Request { header: RemoteCall::new(call.timeout).header_with_types(station, method), ..request }
        }
        _ => request,
    }
}

fn plant_in_cancel(cancel: &mut Option<CancelToken>) {
    cancel.take_if(|_| BUG.get() == Bug::NeverCancels);
}

fn plant_in_hold(station: &Station, id: &ActorId) {
    if BUG.get() == Bug::HoldsForEachReference {
        station.reference_encoded(id);
    }
}

fn plant_in_result<T>(value: &T)
where
    Postcard: Codec<T>,
{
    if BUG.get() == Bug::EncodesUnguarded {
        let _ = Postcard::encode(value, &mut EncodeBuffer::new());
    }
}

async fn plant_in_network(call: &RemoteCall) -> Result<(), SystemError> {
    match BUG.get() {
        Bug::SilentNetwork => std::future::pending().await,
        Bug::OwnTimer => {
            sleep(call.timeout + Duration::from_millis(1)).await;
            Err(call.deadline_passed(Outcome::NotExecuted))
        }
        _ => Ok(()),
    }
}

#[test]
fn the_program_runs() {
    main().unwrap();
}

#[test]
fn each_failure_of_the_contract_states_the_duty() {
    fn failure(bug: Bug, name: &str, case: fn() -> Case<'static>) -> String {
        BUG.set(bug);
        *catch_unwind(|| explained(name, case(), in_virtual_time)).expect_err(name).downcast().unwrap()
    }
    macro_rules! explains {
        ($($bug:ident, $theme:ident::$case:ident, $cure:literal;)*) => {$(
            let text = failure(Bug::$bug, stringify!($case), || case($theme::$case::<Stations>));
            assert!(text.lines().next().unwrap().contains($cure), "{text}");
        )*};
    }
    explains! {
        SendsOnlyTheTimeout, calling::the_trace_travels_with_a_call, "must send `call.header_with_types(..)`";
        SendsOnlyTheTimeout, calling::the_chain_of_calls_travels_with_a_call, "must send `call.header_with_types(..)`";
        SendsOnlyTheTimeout, failing::a_cycle_of_calls_is_answered, "must send `call.header_with_types(..)`";
        NeverCancels, deadlines::a_dropped_remote_call_is_cancelled, "must cancel the `CancelToken`";
        EncodesUnguarded, failing::a_result_that_panics_when_it_is_written_is_answered, "`encode_result`";
        HoldsForEachReference, lifecycle::a_resolved_reference_keeps_nothing_alive, "`ActorSystem::hold`";
        HoldsForEachReference, lifecycle::an_actor_ends_when_its_last_local_reference_goes, "`ActorSystem::hold`";
        HoldsForEachReference, resolving::elsewhere_the_first_call_says_that_an_actor_has_ended, "`ActorSystem::hold`";
        SilentNetwork, calling::a_one_way_call_arrives, "`ActorSystem::remote_call_void` must return";
    }
}

/// Returns the errors of a call, a one-way message, and a call without a timeout, none of which gets an answer.
async fn unanswered(bug: Bug) -> [SystemError; 3] {
    BUG.set(bug);
    let hub = Arc::default();
    let greeter = spawn(&Station::join(&hub), Greeter);
    let remote = ActorRef::<Greeter>::resolve(&Station::join(&hub), *greeter.id()).unwrap();
    let hello = || remote.hello(String::new()).timeout(SECOND);
    let began = Instant::now();
    let (call, cast, default) = tokio::join!(hello(), hello().cast(), remote.hello(String::new()));
    assert!((10 * SECOND..10 * SECOND + Duration::from_millis(10)).contains(&began.elapsed()), "{:?}", began.elapsed());
    [call.unwrap_err().into(), cast.unwrap_err(), default.unwrap_err().into()]
}

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn the_runtime_ends_calls_that_the_system_does_not() {
    let expected =
        [1, 1, 10].map(|seconds| SystemError::Deadline { after: seconds * SECOND, outcome: Outcome::Unknown });
    assert_eq!(unanswered(Bug::SilentNetwork).await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_system_that_ends_calls_itself_keeps_its_own_error() {
    let own = |seconds: u32| SystemError::Deadline { after: seconds * SECOND, outcome: Outcome::NotExecuted };
    assert_eq!(unanswered(Bug::OwnTimer).await, [1, 1, 10].map(own));
}

#[test]
fn a_header_survives_its_encoding() {
    let mut call = RemoteCall::new(SECOND);
    call.trace = distributed_actor::TraceParent::new(7, 8, 1);
    let scope = distributed_actor::system::CallScope::of_post("post".into(), 9, None).unwrap();
    call.parent = Some(scope.and_metadata("tenant", "a").unwrap());
    let station = Station::join(&Arc::default());
    let method = <Greeter as distributed_actor::system::DistributedActor>::METHODS[0].info();
    let mut bytes = encode_result::<Postcard, _>("", &call.header_with_types(&station, method)).unwrap();
    let header: CallHeader = Postcard::decode(&mut bytes, &DecodeContext::new(station)).unwrap();
    let incoming = IncomingCall::from(header);
    assert_eq!((incoming.timeout, incoming.trace), (SECOND, call.trace));
    let parent = incoming.parent.unwrap();
    assert_eq!((parent.call(), parent.metadata_value("tenant")), (9, Some("a")));
}

#[tokio::test(start_paused = true)]
async fn a_header_carries_the_credential() {
    fn reread(context: &DecodeContext) -> CallHeader {
        let mut bytes = encode_result::<Postcard, CallHeader>("", &LAST_HEADER.take().unwrap()).unwrap();
        let header = Postcard::decode(&mut bytes, context).unwrap();
        assert!(bytes.is_empty());
        header
    }
    let hub = Arc::default();
    let greeter = spawn(&Station::join(&hub), Greeter);
    let plain = ActorRef::<Greeter>::resolve(&Station::join(&hub), *greeter.id()).unwrap();
    let context = DecodeContext::new(plain.system().clone());
    let trace = distributed_actor::TraceParent::new(7, 8, 1).unwrap();

    for secret in ["sesame", "", "sesame\ncredential open"] {
        let signed = ActorRef::with_credential(&plain, secret);
        signed.hello(String::new()).trace_parent(trace).await.unwrap();
        let header: CallHeader = reread(&context);
        assert_eq!(header.credential(), Some(secret));
        assert!(!format!("{header:?}").contains("sesame"));
        assert_eq!(IncomingCall::from(header).trace.unwrap().trace_id(), trace.trace_id());

        signed.hello(String::new()).send().unwrap();
        assert_eq!(reread(&context).credential(), Some(secret));
    }
}
