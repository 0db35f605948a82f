//! Servers that still run, but that a reference should no longer use.

use distributed_actor::{ActorRef, Servers};
use tokio::time::sleep;
use tracing::Level;

use super::{
    ADDRESSES, Clerk, Fleet, SECOND,
    behind::{behind, keep_busy},
    work,
};
use crate::{log::Log, switch::CLUSTER_IP};

async fn behind_cluster_ip(servers: usize) -> (Fleet, [ActorRef<Clerk>; 1]) {
    let fleet = Fleet::of(servers).await;
    fleet.switch.wiring().pods = ADDRESSES[..servers].into();
    let clerks = [behind(&fleet.seeded_client().await, CLUSTER_IP)];
    keep_busy(&clerks, 20 * SECOND).await;
    assert_eq!(fleet.switch.connections(), servers);
    (fleet, clerks)
}

#[tokio::test(start_paused = true)]
async fn a_server_in_maintenance_loses_its_calls_and_its_connection_until_it_is_back() {
    let (log, _guard) = Log::begin(Level::WARN);
    let (fleet, clerks) = behind_cluster_ip(3).await;
    keep_busy(&clerks, 600 * SECOND).await;
    fleet.assert_even(3);

    fleet.switch.wiring().pods.pop();
    keep_busy(&clerks, 40 * SECOND).await;
    fleet.assert_even(3);
    keep_busy(&clerks, 22 * SECOND).await;
    fleet.take_counts();
    keep_busy(&clerks, 20 * SECOND).await;
    assert_eq!((fleet.take_counts()[2], fleet.switch.connections()), (0, 2));

    fleet.switch.wiring().pods.push(ADDRESSES[2]);
    keep_busy(&clerks, 30 * SECOND).await;
    fleet.take_counts();
    keep_busy(&clerks, 20 * SECOND).await;
    fleet.assert_even(3);
    assert_eq!(log.text(), "");
}

#[tokio::test(start_paused = true)]
async fn a_server_in_maintenance_stays_while_no_other_is_ready() {
    let (fleet, clerks) = behind_cluster_ip(2).await;
    let _outage = fleet.server(0).not_ready("its database is down");
    fleet.switch.wiring().pods.pop();
    keep_busy(&clerks, 100 * SECOND).await;
    fleet.take_counts();
    work(&clerks[0], 10).await;
    assert_eq!(fleet.take_counts(), [0, 10, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_stream_outlasts_the_maintenance_of_its_server() {
    let (fleet, clerks) = behind_cluster_ip(1).await;
    let mut numbers = clerks[0].subscribe().await.unwrap();
    fleet.start(1).await;
    fleet.switch.wiring().pods = vec![ADDRESSES[1]];
    let reading = async {
        for number in 0..120 {
            assert_eq!(numbers.next().await, Some(Ok(number)));
        }
    };
    tokio::join!(reading, keep_busy(&clerks, 120 * SECOND));
    assert_eq!(fleet.switch.connections(), 2);
    drop(numbers);
    sleep(30 * SECOND).await;
    assert_eq!(fleet.switch.connections(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_connection_is_closed_once_no_reference_uses_it() {
    let (log, _guard) = Log::begin(Level::WARN);
    let (fleet, [clerk]) = behind_cluster_ip(3).await;
    let client = clerk.system().clone();
    let servers = Servers::new(ADDRESSES[..2].to_vec()).unwrap();
    let listed: ActorRef<Clerk> = client.replicas(&servers, "clerk").unwrap();
    work(&listed, 10).await;
    drop(clerk);
    sleep(30 * SECOND).await;
    assert_eq!(fleet.switch.connections(), 2);

    fleet.take_counts();
    for _ in 0..100 {
        listed.work(200).send().unwrap();
    }
    sleep(SECOND).await;
    servers.set([ADDRESSES[0]]).unwrap();
    sleep(60 * SECOND).await;
    assert_eq!((fleet.take_runs(), fleet.switch.connections(), log.text()), (100, 1, String::new()));
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_the_program_has_asked_for_stays() {
    let (fleet, [clerk]) = behind_cluster_ip(3).await;
    let client = clerk.system().clone();
    let listed: ActorRef<Clerk> = client.replicas(ADDRESSES[..2].to_vec(), "clerk").unwrap();
    work(&listed, 10).await;
    client.connect(ADDRESSES[0]).await.unwrap();
    drop((clerk, listed));
    sleep(60 * SECOND).await;
    assert_eq!(fleet.switch.connections(), 1);
}
