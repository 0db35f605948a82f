//! A caller and a callee with different versions of one actor.

use distributed_actor::{IncomingCall, TraceParent};

use super::*;

macro_rules! version {
    ($module:ident, $number:ty) => {
        mod $module {
            use super::*;

            #[derive(Serialize, Deserialize)]
            pub(super) struct Reading {
                pub(super) value: $number,
            }

            pub(super) struct Meter(pub(super) $number);

            #[distributed_actor(system = Station, name = "meter")]
            impl Meter {
                #[distributed]
                pub(super) fn set(&mut self, value: $number) {
                    self.0 = value;
                }

                #[distributed]
                pub(super) fn take(&mut self) -> $number {
                    std::mem::take(&mut self.0)
                }

                #[distributed]
                pub(super) fn record(&mut self, reading: Reading) {
                    self.0 = reading.value;
                }

                #[distributed]
                pub(super) fn shown(&self) -> String {
                    self.0.to_string()
                }
            }
        }
    };
}

type Count = u32;

version!(unsigned, u32);
version!(signed, i32);
version!(aliased, Count);

#[tokio::test(start_paused = true)]
async fn another_type_of_an_argument_a_result_or_a_field_is_refused() {
    let pair = Pair::new().await;
    let callee = spawn(&pair.server, signed::Meter(7));
    let meter = pair.remote::<unsigned::Meter>(callee.id());
    for error in [failure(meter.set(181).await), failure(meter.take().await)] {
        let SystemError::SignatureMismatch { ours, theirs, .. } = &error else { panic!("{error:?}") };
        assert!(ours.contains("u32") && theirs.contains("i32"), "{error}");
    }
    let error = failure(meter.record(unsigned::Reading { value: 181 }).await);
    let SystemError::SignatureMismatch { theirs, .. } = &error else { panic!("{error:?}") };
    assert!(theirs.contains("a change inside a type"), "{error}");
    assert_eq!(meter.shown().await.unwrap(), "7");
}

#[tokio::test(start_paused = true)]
async fn a_message_with_another_type_does_not_run() {
    let pair = Pair::new().await;
    let callee = spawn(&pair.server, signed::Meter(7));
    let meter = pair.remote::<unsigned::Meter>(callee.id());
    meter.set(181).cast().await.unwrap();
    meter.set(181).send().unwrap();
    assert_eq!(meter.shown().await.unwrap(), "7");
}

#[tokio::test(start_paused = true)]
async fn equal_types_pass_under_an_alias() {
    let pair = Pair::new().await;
    let callee = spawn(&pair.server, aliased::Meter(7));
    let meter = pair.remote::<unsigned::Meter>(callee.id());
    meter.set(181).cast().await.unwrap();
    assert_eq!(meter.take().await, Ok(181));
    meter.record(unsigned::Reading { value: 182 }).await.unwrap();
    assert_eq!(meter.take().await, Ok(182));
}

#[tokio::test(start_paused = true)]
async fn the_trace_and_the_credential_travel_beside_the_types() {
    let client = Station::new();
    let mut peer = raw_peer(&client).await;
    let meter = ActorRef::<unsigned::Meter>::resolve(&client, ActorId::new(RAW_PEER, 0)).unwrap();
    let trace = TraceParent::new(7, 8, 1).unwrap();
    let server = Station::new();
    let equal = spawn(&server, unsigned::Meter(0));
    let other = spawn(&server, signed::Meter(0));

    for secret in ["sesame", "", "sesame\ntypes 0 x\ncredential open"] {
        for actor in [*equal.id(), *other.id()] {
            ActorRef::with_credential(&meter, secret).set(181).trace_parent(trace).send().unwrap();
            let Frame::Request(request) = Frame::read(&mut peer).await.unwrap() else { panic!("not a request") };
            assert_eq!(request.header.credential(), Some(secret));
            assert_eq!(IncomingCall::from(request.header.clone()).trace.unwrap().trace_id(), trace.trace_id());

            let (reply, response) = oneshot::channel();
            server.start(Request { actor, ..request }, Some(reply));
            match response.await.unwrap() {
                Ok(_) => assert_eq!(actor, *equal.id()),
                Err(SystemError::SignatureMismatch { .. }) => assert_eq!(actor, *other.id()),
                Err(error) => panic!("{error:?}"),
            }
        }
    }
}

struct Mirror;

#[distributed_actor(system = Station)]
impl Mirror {
    #[distributed(for T in [u32, i32])]
    fn show<T: ToString>(&self, value: T) -> String {
        value.to_string()
    }
}

#[tokio::test(start_paused = true)]
async fn the_instances_of_a_generic_method_are_told_apart() {
    let pair = Pair::new().await;
    let local = spawn(&pair.server, Mirror);
    let mirror = pair.remote::<Mirror>(local.id());
    assert_eq!(mirror.show(181u32).await.unwrap(), "181");
    assert_eq!(mirror.show(-91i32).await.unwrap(), "-91");
}
