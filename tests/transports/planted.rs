//! The conformance suite finds bugs that are planted in a transport, and explains them.

use std::{
    collections::{HashMap, VecDeque},
    future::{pending, poll_fn},
    io, mem,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker, ready},
    thread,
    time::Duration,
};

use actor_testkit::{
    TransportUnderTest,
    conformance::{Test, Verdicts, cases},
};
use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use distributed_actor::transport::{
    Address, Connection, Listener, Receiver, Sender, Transport, TransportError, message_connection,
};
use futures::{StreamExt, channel::mpsc};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Bug {
    None,
    SendLosesWaker,
    SendKeepsFirstWaker,
    SendSpins,
    SendIsReadyEarly,
    SendHoldsBack,
    SendSkipsFlush,
    SendReorders,
    SendRepeats,
    SendRefusesEmpty,
    SendNeverFails,
    SendHasNoLimit,
    ReceiveLosesWaker,
    ReceiveOverwrites,
    ReceiveFlipsBit,
    ReceiveEndsEarly,
    CloseDoesNothing,
    CloseHangs,
    DropDoesNothing,
    EndsDisagree,
    AcceptHangs,
    AcceptLosesWaker,
    AcceptAwaitsAfterwards,
    ListenerStays,
    ConnectLeaksTask,
}

type Backlog = mpsc::UnboundedSender<Box<dyn Connection>>;

/// Channels of messages, with one bug.
#[derive(Clone)]
struct Buggy {
    bug: Bug,
    patience: Option<Duration>,
    listeners: Arc<Mutex<HashMap<String, Backlog>>>,
}

impl TransportUnderTest for Buggy {
    fn transport(&self, _: &str) -> Arc<dyn Transport> {
        Arc::new(self.clone())
    }

    fn address(&self, node: &str) -> String {
        format!("buggy://{node}")
    }

    fn patience(&self) -> Duration {
        self.patience.unwrap_or_else(|| actor_testkit::conformance::Plain::new(self.clone()).patience())
    }
}

#[async_trait]
impl Transport for Buggy {
    fn scheme(&self) -> &str {
        "buggy"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let mut listeners = self.listeners.lock().unwrap();
        if listeners.get(address.rest()).is_some_and(|backlog| !backlog.is_closed()) {
            return Err(io::Error::from(io::ErrorKind::AddrInUse).into());
        }
        let (backlog, incoming) = mpsc::unbounded();
        listeners.insert(address.rest().into(), backlog);
        Ok(Box::new(Accepting { bug: self.bug, address: address.clone(), incoming: Some(incoming) }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let room = if self.bug == Bug::SendHasNoLimit { 1 << 20 } else { 4 };
        let (to_server, from_client) = mpsc::channel(room);
        let (to_client, from_server) = mpsc::channel(room);
        let end = |stream: mpsc::Receiver<Bytes>, sink, is_dialer| {
            let connection = message_connection(stream.map(Ok), sink, "peer").into();
            Box::new(End { bug: self.bug, is_dialer, connection })
        };
        let backlog = self.listeners.lock().unwrap().get(address.rest()).cloned();
        let accepted = backlog.and_then(|backlog| backlog.unbounded_send(end(from_client, to_client, false)).ok());
        accepted.ok_or(io::Error::from(io::ErrorKind::ConnectionRefused))?;
        if self.bug == Bug::ConnectLeaksTask {
            tokio::spawn(pending::<()>());
        }
        Ok(end(from_server, to_server, true))
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

struct Accepting {
    bug: Bug,
    address: Address,
    incoming: Option<mpsc::UnboundedReceiver<Box<dyn Connection>>>,
}

#[async_trait]
impl Listener for Accepting {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        let bug = self.bug;
        let incoming = self.incoming.as_mut().unwrap();
        if bug == Bug::AcceptHangs {
            return pending().await;
        }
        let next = poll_fn(|cx| incoming.poll_next_unpin(&mut context(cx, bug == Bug::AcceptLosesWaker)));
        let connection = next.await.unwrap();
        if bug == Bug::AcceptAwaitsAfterwards {
            tokio::task::yield_now().await;
        }
        Ok(connection)
    }
}

impl Drop for Accepting {
    fn drop(&mut self) {
        mem::forget(self.incoming.take_if(|_| self.bug == Bug::ListenerStays));
    }
}

fn context<'a>(cx: &Context<'a>, loses_waker: bool) -> Context<'a> {
    Context::from_waker(if loses_waker { Waker::noop() } else { cx.waker() })
}

struct End {
    bug: Bug,
    is_dialer: bool,
    connection: Box<dyn Connection>,
}

impl Connection for End {
    fn remote(&self) -> String {
        self.connection.remote()
    }

    fn keeps_integrity(&self) -> bool {
        self.bug == Bug::EndsDisagree && self.is_dialer
    }

    fn split(self: Box<Self>) -> (Box<dyn Receiver>, Box<dyn Sender>) {
        let bug = self.bug;
        let (receiver, sender) = self.connection.split();
        let sender = BuggySender { bug, sender: Some(sender), first_waker: None, buffer: VecDeque::new() };
        (Box::new(BuggyReceiver { bug, receiver, received: 0 }), Box::new(sender))
    }
}

struct BuggyReceiver {
    bug: Bug,
    receiver: Box<dyn Receiver>,
    received: usize,
}

impl Receiver for BuggyReceiver {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        let read = ready!(self.receiver.poll_receive(&mut context(cx, self.bug == Bug::ReceiveLosesWaker), into))?;
        self.received += read;
        match self.bug {
            Bug::ReceiveOverwrites => *into = into.split_off(into.len() - read),
            Bug::ReceiveFlipsBit if self.received > 100_000 => *into.last_mut().unwrap() ^= 1,
            Bug::ReceiveEndsEarly if self.received > 100_000 => {
                into.truncate(into.len() - read);
                return Poll::Ready(Ok(0));
            }
            _ => {}
        }
        Poll::Ready(Ok(read))
    }
}

struct BuggySender {
    bug: Bug,
    sender: Option<Box<dyn Sender>>,
    first_waker: Option<Waker>,
    buffer: VecDeque<Bytes>,
}

impl Sender for BuggySender {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        let mut waker = cx.waker();
        match self.bug {
            Bug::SendLosesWaker => waker = Waker::noop(),
            Bug::SendKeepsFirstWaker => waker = self.first_waker.get_or_insert_with(|| waker.clone()),
            Bug::SendSpins if batch.len() > 1 => {
                waker.wake_by_ref();
                return Poll::Pending;
            }
            Bug::SendHoldsBack if batch.len() > 1 => drop(batch.pop_back()),
            Bug::SendSkipsFlush if batch.is_empty() => return Poll::Ready(Ok(())),
            Bug::SendSkipsFlush => self.buffer.append(batch),
            Bug::SendReorders => batch.make_contiguous().reverse(),
            Bug::SendRepeats if batch.len() > 1 => batch.extend(batch.back().cloned()),
            Bug::SendRefusesEmpty if batch.iter().any(Bytes::is_empty) => {
                return Poll::Ready(Err(io::Error::from(io::ErrorKind::WriteZero).into()));
            }
            _ => {}
        }
        let batch = if self.bug == Bug::SendSkipsFlush { &mut self.buffer } else { batch };
        match (self.bug, self.sender.as_mut().unwrap().poll_send(&mut Context::from_waker(waker), batch)) {
            (Bug::SendIsReadyEarly, Poll::Pending) => Poll::Ready(Ok(())),
            (Bug::SendNeverFails, Poll::Ready(Err(_))) => {
                batch.clear();
                Poll::Ready(Ok(()))
            }
            (_, polled) => polled,
        }
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        match self.bug {
            Bug::CloseDoesNothing => Poll::Ready(Ok(())),
            Bug::CloseHangs => Poll::Pending,
            _ => self.sender.as_mut().unwrap().poll_close(cx),
        }
    }
}

impl Drop for BuggySender {
    fn drop(&mut self) {
        mem::forget(self.sender.take_if(|_| self.bug == Bug::DropDoesNothing));
    }
}

const BRIEF: Option<Duration> = Some(Duration::from_millis(200));

/// Runs a test as `conformance!` does. Returns the text of its failure.
fn failure(bug: Bug, patience: Option<Duration>, name: &str, test: Test) -> Option<String> {
    let subjects = || Box::new(Buggy { bug, patience, listeners: Arc::default() }) as _;
    let run = || Verdicts::new(cases::streams::ALL).test(&subjects, name, test);
    catch_unwind(AssertUnwindSafe(run)).err().map(|panic| *panic.downcast().unwrap())
}

#[test]
fn each_planted_bug_fails_a_test_that_names_the_method_and_its_duty() {
    macro_rules! bugs {
        ($($bug:ident, $test:ident, $did:literal;)*) => {
            [$((Bug::$bug, stringify!($test), cases::streams::$test as Test, $did)),*]
        };
    }
    let bugs = bugs! {
        SendLosesWaker, a_piece_of_megabytes_arrives_whole, "`Sender::poll_send` returned `Pending`, and did not wake";
        SendLosesWaker, bytes_arrive_in_order_both_ways_at_once, "`Sender::poll_send` returned `Pending`, and did not wake";
        SendKeepsFirstWaker, data_added_while_a_send_is_blocked_is_sent_after_it, "`Sender::poll_send` returned `Pending`";
        SendSpins, thousands_of_small_pieces_arrive_as_one_stream, "`Sender::poll_send` made no progress for 0.2 s";
        SendIsReadyEarly, a_piece_of_megabytes_arrives_whole, "`Sender::poll_send` returned `Ready`, but left 1 pieces";
        SendHoldsBack, pieces_of_nothing_are_passed_over, "`Sender::poll_send` took 2 bytes, but the peer's `poll_receive` returned only 1";
        SendSkipsFlush, a_piece_of_megabytes_arrives_whole, "`Sender::poll_send` took 5242880 bytes, but the peer's";
        SendReorders, thousands_of_small_pieces_arrive_as_one_stream, "`Receiver::poll_receive` returned other bytes";
        SendRepeats, pieces_of_nothing_are_passed_over, "`Receiver::poll_receive` returned 1 bytes more than were sent";
        SendRefusesEmpty, pieces_of_nothing_are_passed_over, "`Sender::poll_send` failed with \"write zero\"";
        SendNeverFails, an_end_that_is_dropped_is_noticed_by_a_writer, "`Sender::poll_send` did not fail within 0.5 s";
        SendHasNoLimit, a_receiver_that_does_not_read_holds_its_sender_up, "although the peer read none";
        ReceiveLosesWaker, bytes_arrive_in_order_both_ways_at_once, "`Receiver::poll_receive` returned `Pending`, and did not wake";
        ReceiveLosesWaker, a_receiver_that_waits_is_woken_by_the_end, "`Receiver::poll_receive` returned `Pending`, and did not wake";
        ReceiveOverwrites, a_piece_of_megabytes_arrives_whole, "`Receiver::poll_receive` returned 65536, but `into` went from 65536 to 65536";
        ReceiveFlipsBit, a_piece_of_megabytes_arrives_whole, "from byte 131071 of 5242880 on";
        ReceiveEndsEarly, a_piece_of_megabytes_arrives_whole, "`Receiver::poll_receive` returned 0 after 65536 of the 5242880 bytes";
        CloseHangs, a_receiver_that_waits_is_woken_by_the_end, "`Sender::poll_close` did not return within 0.2 s";
        DropDoesNothing, an_end_that_is_dropped_is_noticed_by_a_reader, "were dropped, but the peer's `poll_receive` did not report the end";
        EndsDisagree, both_ends_say_alike_what_the_connection_proves, "`Connection::keeps_integrity` returned different values";
        AcceptLosesWaker, a_piece_of_megabytes_arrives_whole, "`Listener::accept` returned `Pending`, and did not wake";
        AcceptAwaitsAfterwards, an_accept_that_is_dropped_loses_no_connection, "`Listener::accept` did not return the connection";
        ListenerStays, connecting_to_an_address_without_a_listener_fails, "The `Listener` was dropped, but `Transport::connect`";
        ListenerStays, an_address_can_be_reused_after_its_listener_was_dropped, "`Transport::listen` failed at buggy://server";
        ConnectLeaksTask, an_address_can_be_listened_on_and_connected_to, "1 tasks were left 0.5 s after";
    };
    thread::scope(|scope| {
        for (bug, name, test, did) in bugs {
            scope.spawn(move || {
                let failure = failure(bug, BRIEF, name, test).unwrap_or_else(|| panic!("{bug:?} passes {name}"));
                let (first, duty) = failure.split_once('\n').unwrap_or_default();
                assert!(first.contains(did) && duty.contains("must"), "{bug:?} fails {name} with: {failure}");
            });
        }
    });
}

#[test]
fn without_a_bug_the_transport_passes() {
    let subjects = || Box::new(Buggy { bug: Bug::None, patience: None, listeners: Arc::default() }) as _;
    assert_eq!(Verdicts::new(cases::streams::ALL).first_failure(&subjects), None);
}

#[test]
fn a_close_that_does_nothing_is_explained_after_two_seconds() {
    let name = "an_end_is_seen_behind_all_that_was_sent";
    assert_eq!(
        failure(Bug::CloseDoesNothing, None, name, cases::streams::an_end_is_seen_behind_all_that_was_sent).unwrap(),
        "`Sender::poll_close` returned, but the peer's `poll_receive` did not report the end within 2 s.\n\
         After a close, the peer must read all that was sent, and then 0 bytes."
    );
}

#[test]
fn a_test_with_nodes_that_hangs_is_explained_by_the_failure_of_the_transport() {
    // Under nextest the suite gives no such explanation, so this test starts itself again without it.
    if std::env::var_os("NEXTEST").is_some() {
        let mut again = std::process::Command::new(std::env::current_exe().unwrap());
        let output = again.args([thread::current().name().unwrap(), "--exact"]).env_remove("NEXTEST").output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        return assert!(printed.contains("test result: ok. 1 passed"), "{printed}");
    }
    let test = cases::calls::a_call_returns_what_the_method_returns;
    // A lost waker would not do: the client may connect before the server's first `accept`, and then none is needed.
    let failure = failure(Bug::AcceptHangs, BRIEF, "a call", test).unwrap();
    assert!(failure.starts_with("`Listener::accept` did not return within"), "{failure}");
    assert!(failure.contains("`streams::an_address_can_be_listened_on_and_connected_to`"), "{failure}");
}
