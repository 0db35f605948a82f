//! Limits the number of simultaneous handshakes, and gives each address a fair share.

use std::{
    cmp::Reverse,
    collections::{HashMap, VecDeque},
    sync::{Arc, Mutex},
};

use actor_wire::lock;
use tokio::sync::watch;

/// Handshakes in progress, and connections that wait for their turn, by remote address.
///
/// When all turns are taken, a connection from an address with fewer turns takes the oldest turn of the address with
/// the most. So slow clients, however many connections they open, hold up only other clients from the same address.
pub(crate) struct HandshakeQueue {
    at_once_max: usize,
    state: Mutex<TurnQueue>,
}

#[derive(Default)]
struct TurnQueue {
    /// The number of the next connection. Smaller numbers are older.
    next: u64,
    /// Number of connections that have a turn, over all addresses.
    having: usize,
    /// Number of connections that wait for one.
    waiting: usize,
    addresses: HashMap<String, Visitors>,
}

/// The connections of one address, oldest first.
#[derive(Default)]
struct Visitors {
    having: VecDeque<(u64, watch::Sender<TurnStage>)>,
    waiting: VecDeque<(u64, watch::Sender<TurnStage>)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum TurnStage {
    Waits,
    Has,
    Lost,
}

/// One connection's turn. It ends when this is dropped.
pub(crate) struct HandshakeTurn {
    turns: Arc<HandshakeQueue>,
    remote: String,
    number: u64,
    stage: watch::Receiver<TurnStage>,
}

impl HandshakeQueue {
    pub(crate) fn new(at_once_max: usize) -> Arc<Self> {
        Arc::new(Self { at_once_max, state: Mutex::default() })
    }

    /// Queues a connection from `remote`. A *turn* is the right to perform a handshake: `HandshakeTurn::comes` waits
    /// for it.
    pub(crate) fn queue(self: &Arc<Self>, remote: &str) -> HandshakeTurn {
        let mut state = lock(&self.state);
        let number = state.next;
        state.next += 1;
        let (sender, stage) = watch::channel(TurnStage::Waits);
        let visitors = state.addresses.entry(remote.to_owned()).or_default();
        visitors.waiting.push_back((number, sender));
        let here = visitors.having.len();
        state.waiting += 1;
        // Taking a turn from an address that has just one more would only swap their numbers.
        if state.having < self.at_once_max || state.take_from_address_above(here + 1) {
            state.give(remote);
        }
        HandshakeTurn { turns: self.clone(), remote: remote.to_owned(), number, stage }
    }

    /// Gives up a connection that has not finished its handshake, to make room for one from `remote`.
    ///
    /// This is the oldest connection of the address with the most of them, unless `remote` itself has as many. The
    /// returned future waits until its task has dropped the turn.
    pub(crate) fn displace(&self, remote: &str) -> Option<impl Future<Output = ()> + use<>> {
        let mut state = lock(&self.state);
        let here = state.addresses.get(remote).map_or(0, Visitors::len);
        let larger = state.addresses.values_mut().filter(|visitors| visitors.len() > here);
        let visitors = larger.max_by_key(|visitors| (visitors.len(), visitors.oldest().map(Reverse)))?;
        let had_turn = !visitors.having.is_empty();
        let (_, stage) = visitors.having.pop_front().or_else(|| visitors.waiting.pop_front())?;
        stage.send_replace(TurnStage::Lost);
        if had_turn {
            state.having -= 1;
            state.give_to_next();
        } else {
            state.waiting -= 1;
        }
        Some(async move { stage.closed().await })
    }
}

impl Visitors {
    fn len(&self) -> usize {
        self.having.len() + self.waiting.len()
    }

    /// Returns the number of the oldest connection.
    fn oldest(&self) -> Option<u64> {
        self.having.front().or(self.waiting.front()).map(|(number, _)| *number)
    }
}

impl TurnQueue {
    /// Ends the oldest turn of the address with the most turns, if it has more than `turns`. Returns `true` if a turn
    /// was ended.
    fn take_from_address_above(&mut self, turns: usize) -> bool {
        // If two addresses have equally many, the one with the older turn loses it. The choice must not depend on the
        // order of a table.
        let having = self.addresses.values_mut().filter(|visitors| visitors.having.len() > turns);
        let most = having.max_by_key(|visitors| {
            (visitors.having.len(), visitors.having.front().map(|(number, _)| Reverse(*number)))
        });
        let Some((_, stage)) = most.and_then(|visitors| visitors.having.pop_front()) else { return false };
        stage.send_replace(TurnStage::Lost);
        self.having -= 1;
        true
    }

    /// Gives a turn to the connection from `remote` that has waited longest.
    fn give(&mut self, remote: &str) {
        let Some(visitors) = self.addresses.get_mut(remote) else { return };
        let Some((number, stage)) = visitors.waiting.pop_front() else { return };
        stage.send_replace(TurnStage::Has);
        visitors.having.push_back((number, stage));
        self.waiting -= 1;
        self.having += 1;
    }

    /// Gives a turn to the waiting address that has the fewest.
    fn give_to_next(&mut self) {
        if self.waiting == 0 {
            return;
        }
        let waiting = self.addresses.iter().filter_map(|(remote, visitors)| {
            let (number, _) = visitors.waiting.front()?;
            Some(((visitors.having.len(), *number), remote))
        });
        if let Some((_, remote)) = waiting.min() {
            let remote = remote.clone();
            self.give(&remote);
        }
    }
}

impl HandshakeTurn {
    /// Waits until the turn has come. If dropped early, it can be called again.
    pub(crate) async fn comes(&mut self) {
        // This cannot fail: the sender exists until the turn is dropped, or is reported as lost.
        let _ = self.stage.wait_for(|stage| *stage != TurnStage::Waits).await;
    }

    /// Waits until another connection has taken the turn. If dropped early, it can be called again.
    pub(crate) async fn is_lost(&mut self) {
        let _ = self.stage.wait_for(|stage| *stage == TurnStage::Lost).await;
    }
}

impl Drop for HandshakeTurn {
    fn drop(&mut self) {
        let mut guard = lock(&self.turns.state);
        let state = &mut *guard;
        let Some(visitors) = state.addresses.get_mut(&self.remote) else { return };
        let having = visitors.having.len();
        let waiting = visitors.waiting.len();
        visitors.having.retain(|(number, _)| *number != self.number);
        visitors.waiting.retain(|(number, _)| *number != self.number);
        let had = having > visitors.having.len();
        if had {
            state.having -= 1;
        }
        state.waiting -= waiting - visitors.waiting.len();
        if visitors.having.is_empty() && visitors.waiting.is_empty() {
            state.addresses.remove(&self.remote);
        }
        if had {
            state.give_to_next();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stage(turn: &HandshakeTurn) -> TurnStage {
        *turn.stage.borrow()
    }

    #[test]
    fn turns_are_limited_and_go_on_in_order() {
        let turns = HandshakeQueue::new(2);
        let [first, second, third, fourth] = [(); 4].map(|()| turns.queue("a"));
        assert_eq!(
            [&first, &second, &third, &fourth].map(stage),
            [TurnStage::Has, TurnStage::Has, TurnStage::Waits, TurnStage::Waits]
        );
        drop(second);
        assert_eq!([&third, &fourth].map(stage), [TurnStage::Has, TurnStage::Waits]);
        drop(fourth);
        drop((first, third));
        let state = lock(&turns.state);
        assert_eq!((state.addresses.len(), state.having, state.waiting), (0, 0, 0));
    }

    #[test]
    fn the_address_with_the_most_turns_loses_its_oldest_turn_to_an_address_with_fewer() {
        let turns = HandshakeQueue::new(3);
        let many = [(); 5].map(|()| turns.queue("many"));
        let one = turns.queue("one");
        assert_eq!(stage(&one), TurnStage::Has);
        let stages = [TurnStage::Lost, TurnStage::Has, TurnStage::Has, TurnStage::Waits, TurnStage::Waits];
        assert_eq!(many.each_ref().map(stage), stages);
        // The addresses have two turns and one. Taking another turn would only swap these numbers.
        let second = turns.queue("one");
        assert_eq!(stage(&second), TurnStage::Waits);
        let other = turns.queue("other");
        assert_eq!(stage(&other), TurnStage::Has);
        assert_eq!(stage(&many[1]), TurnStage::Lost);
        // A lost turn is not given back.
        let [lost, _, third, ..] = many;
        drop(lost);
        assert_eq!((stage(&second), lock(&turns.state).having), (TurnStage::Waits, 3));
        drop(third);
        assert_eq!(lock(&turns.state).having, 3);
    }

    #[test]
    fn a_turn_that_ends_goes_to_the_address_that_has_the_fewest() {
        let turns = HandshakeQueue::new(2);
        let a = turns.queue("a");
        let b = turns.queue("b");
        let more_of_a = turns.queue("a");
        let c = turns.queue("c");
        assert_eq!([&more_of_a, &c].map(stage), [TurnStage::Waits, TurnStage::Waits]);
        drop(b);
        assert_eq!([&more_of_a, &c].map(stage), [TurnStage::Waits, TurnStage::Has]);
        drop((a, c));
        assert_eq!(stage(&more_of_a), TurnStage::Has);
    }

    #[tokio::test]
    async fn room_is_made_by_the_address_with_the_most_handshakes() {
        let turns = HandshakeQueue::new(2);
        let one = turns.queue("one");
        let [first, second, third] = [(); 3].map(|()| turns.queue("many"));
        assert!(turns.displace("many").is_none(), "no address has more");
        let displaced = turns.displace("new").unwrap();
        assert_eq!(
            [&one, &first, &second, &third].map(stage),
            [TurnStage::Has, TurnStage::Lost, TurnStage::Has, TurnStage::Waits]
        );
        drop(first);
        displaced.await;
        drop(turns.displace("new").unwrap());
        assert_eq!([&one, &second, &third].map(stage), [TurnStage::Has, TurnStage::Lost, TurnStage::Has]);
        drop((one, second, third));
        let state = lock(&turns.state);
        assert_eq!((state.addresses.len(), state.having, state.waiting), (0, 0, 0));
    }

    #[tokio::test]
    async fn a_waiting_connection_is_notified_when_it_gets_or_loses_its_turn() {
        let turns = HandshakeQueue::new(1);
        let first = turns.queue("a");
        let mut second = turns.queue("a");
        let waiting = async {
            second.comes().await;
            second
        };
        let (mut second, ()) = tokio::join!(waiting, async { drop(first) });
        assert_eq!(stage(&second), TurnStage::Has);
        // An address never loses its only turn. If it has two, it can lose one.
        let other = turns.queue("b");
        assert_eq!(stage(&other), TurnStage::Waits);
        let wide = HandshakeQueue::new(2);
        let [mut old, _new] = [(); 2].map(|()| wide.queue("a"));
        let _other = wide.queue("b");
        old.is_lost().await;
        second.comes().await;
    }
}
