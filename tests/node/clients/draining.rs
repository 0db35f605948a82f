//! New calls move to the next server while the former one finishes a long call.

use std::{future::ready, io, time::Duration};

use bytes::Bytes;
use distributed_actor::{ActorRef, Dial, Node};
use tokio::{io::duplex, time::sleep};

use super::{
    closures::Port,
    ledger::{Ledger, MS, Numbers, SECOND, SERVERS, ledger_at},
};
use crate::switch::{BALANCER, HOST, Switch};

#[derive(Debug, Clone, Copy)]
enum Way {
    Listed,
    Host,
    Balancer,
    Closure,
}

fn service(switch: &Switch, client: &Node, way: Way) -> ActorRef<Ledger> {
    let switch = switch.clone();
    switch.wiring().host = SERVERS[..2].into();
    let service = match way {
        Way::Listed => client.service(&SERVERS[..2], "ledger"),
        Way::Host => client.service(HOST, "ledger"),
        Way::Balancer => client.service(BALANCER, "ledger"),
        Way::Closure => client.service(Dial::with(move || switch.clone().open(BALANCER)), "ledger"),
    };
    service.unwrap()
}

#[tokio::test(start_paused = true)]
async fn new_calls_move_once_the_earlier_ones_have_begun() {
    for way in [Way::Listed, Way::Host, Way::Balancer, Way::Closure] {
        for (is_own_call, successor_after) in [(true, Duration::ZERO), (true, SECOND), (false, Duration::ZERO)] {
            let switch = Switch::default();
            switch.wiring().latency = MS;
            let numbers = [Numbers::default(), Numbers::default()];
            let first = ledger_at(&switch, SERVERS[0], &numbers[0]).await;
            let ledger = service(&switch, &switch.client().await, way);
            let other = service(&switch, &switch.client().await, way);
            ledger.work(0, MS, Bytes::new()).await.unwrap();
            let long = if is_own_call { &ledger } else { &other }.work(1, 4 * SECOND, Bytes::new());
            let shutdown = async {
                sleep(100 * MS).await;
                first.shutdown().await;
            };
            let successor = async {
                sleep(100 * MS + successor_after).await;
                ledger_at(&switch, SERVERS[1], &numbers[1]).await
            };
            let later = async {
                sleep(200 * MS).await;
                ledger.work(2, MS, Bytes::new()).timeout(2 * SECOND).await
            };
            let (long, later, (), _second) = tokio::join!(long, later, shutdown, successor);
            assert_eq!((long, later), (Ok(()), Ok(())), "{way:?}, {is_own_call}, {successor_after:?}");
            assert_eq!(numbers.map(|numbers| numbers.lock().unwrap().clone()), [vec![0, 1], vec![2]]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_call_does_not_overtake_one_that_waits_in_the_former_mailbox() {
    for way in [Way::Host, Way::Closure] {
        let switch = Switch::default();
        let numbers = Numbers::default();
        let first = ledger_at(&switch, SERVERS[0], &numbers).await;
        let ledger = service(&switch, &switch.client().await, way);
        let shutdown = async {
            sleep(100 * MS).await;
            let second = ledger_at(&switch, SERVERS[1], &numbers).await;
            first.shutdown().await;
            second
        };
        let later = async {
            sleep(200 * MS).await;
            ledger.add(2, MS).timeout(3 * SECOND).await
        };
        let (running, waiting, later, _second) =
            tokio::join!(biased; ledger.work(0, 2 * SECOND, Bytes::new()), ledger.add(1, 4 * SECOND), later, shutdown);
        assert_eq!([running, waiting, later], [Ok(()), Ok(()), Ok(())], "{way:?}");
        assert_eq!(*numbers.lock().unwrap(), [0, 1, 2]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_call_on_a_line_finishes_if_either_end_has_a_silence_of_its_own() {
    for is_set_by_server in [true, false] {
        let switch = Switch::default();
        switch.wiring().latency = MS;
        let [near, far] = switch.line("tty").map(Port::new);
        let server = ledger_at(&switch, SERVERS[0], &Numbers::default()).await;
        let mut accept = server.accept(far);
        let mut line = Dial::with(move || ready(io::Result::Ok(near.clone())));
        if is_set_by_server {
            accept = accept.silence_max(Duration::MAX);
        } else {
            line = line.silence_max(Duration::MAX);
        }
        tokio::spawn(accept);
        let ledger: ActorRef<Ledger> = switch.client().await.service(line, "ledger").unwrap();
        let shutdown = async {
            sleep(100 * MS).await;
            server.shutdown().await;
        };
        let later = async {
            sleep(200 * MS).await;
            ledger.add(1, MS).timeout(2 * SECOND).await
        };
        let (last, later, ()) = tokio::join!(ledger.work(0, 4 * SECOND, Bytes::new()), later, shutdown);
        assert_eq!(last, Ok(()), "{is_set_by_server}");
        assert!(later.is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn new_calls_move_between_servers_that_are_given_their_connections_with_a_user() {
    let switch = Switch::default();
    let numbers = [Numbers::default(), Numbers::default()];
    let first = ledger_at(&switch, SERVERS[0], &numbers[0]).await;
    let second = ledger_at(&switch, SERVERS[1], &numbers[1]).await;
    let mut servers = vec![second.clone(), first.clone()];
    let line = Dial::with(move || {
        let (near, far) = duplex(4096);
        let accepting = servers.pop().map(|server| tokio::spawn(server.accept(far).user("anna")));
        ready(accepting.map(|_| near).ok_or("a third login"))
    });
    let ledger: ActorRef<Ledger> = switch.client().await.service(line, "ledger").unwrap();
    let shutdown = async {
        sleep(100 * MS).await;
        first.shutdown().await;
    };
    let later = async {
        sleep(200 * MS).await;
        ledger.work(1, MS, Bytes::new()).timeout(SECOND).await
    };
    let (long, later, ()) = tokio::join!(ledger.work(0, 4 * SECOND, Bytes::new()), later, shutdown);
    assert_eq!((long, later), (Ok(()), Ok(())));
    ledger.work(2, MS, Bytes::new()).await.unwrap();
    assert_eq!(numbers.map(|numbers| numbers.lock().unwrap().clone()), [vec![0], vec![1, 2]]);
}
