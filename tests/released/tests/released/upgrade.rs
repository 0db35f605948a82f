//! A cluster with entities goes from the last release to today's code, and back.

use crate::{
    program::{Build, Program},
    servers::Server,
};

const HOSTS: usize = 3;

struct Cluster {
    store: String,
    /// The oldest first, each with its address.
    hosts: Vec<(Program, String)>,
    loads: Vec<Program>,
}

impl Cluster {
    fn start(&self, build: Build, role: &[&str]) -> Program {
        let contacts = self.hosts.iter().map(|(_, address)| address.as_str());
        build.start(&role.iter().copied().chain(contacts).collect::<Vec<_>>())
    }

    async fn add_host(&mut self, build: Build) {
        let mut host = self.start(build, &["member", &self.store]);
        let address = host.read_line().await;
        self.hosts.push((host, address));
        self.serves().await;
    }

    /// Waits until each load sees all members, and all its entities have answered since.
    async fn serves(&mut self) {
        let members = self.hosts.len() + self.loads.len();
        for load in &mut self.loads {
            load.write_line(members).await;
        }
        for load in &mut self.loads {
            load.read_line().await;
        }
    }
}

async fn upgrade_and_roll_back(store: Server) {
    let mut cluster = Cluster { store: store.address.clone(), hosts: Vec::new(), loads: Vec::new() };
    for _ in 0..HOSTS {
        cluster.add_host(Build::Released).await;
    }
    for (build, name) in [(Build::Released, "old"), (Build::Today, "new")] {
        let mut load = cluster.start(build, &["load", name]);
        load.read_line().await;
        cluster.loads.push(load);
    }
    cluster.serves().await;
    for build in [[Build::Today; HOSTS], [Build::Released; HOSTS]].concat() {
        cluster.hosts.remove(0).0.finish().await;
        cluster.serves().await;
        cluster.add_host(build).await;
    }
    for program in cluster.loads.into_iter().chain(cluster.hosts.into_iter().map(|(host, _)| host)) {
        program.finish().await;
    }
}

#[tokio::test]
#[ignore = "needs the released program and a PostgreSQL server: see .ci/servers"]
async fn no_call_is_lost_while_members_on_postgres_are_replaced_one_by_one() {
    upgrade_and_roll_back(Server::postgres().await).await;
}

#[tokio::test]
#[ignore = "needs the released program and an etcd server: see .ci/servers"]
async fn no_call_is_lost_while_members_on_etcd_are_replaced_one_by_one() {
    upgrade_and_roll_back(Server::etcd().await).await;
}

/// Follows the upgrade step for generic entities and those with only the methods of protocols: all their hosts stop first.
async fn upgrade_with_a_stop(store: Server) {
    let mut cluster = Cluster { store: store.address.clone(), hosts: Vec::new(), loads: Vec::new() };
    let mut contacts = Vec::new();
    for (build, name) in [(Build::Released, "old"), (Build::Today, "new")] {
        let role = ["visit-kinds", name].into_iter().chain(contacts.iter().map(String::as_str));
        let mut visitor = build.start(&role.collect::<Vec<_>>());
        contacts.push(visitor.read_line().await);
        cluster.loads.push(visitor);
    }
    // The second hosts of today find what the first ones have made of the rows.
    for build in [Build::Released, Build::Today, Build::Today] {
        for _ in 0..2 {
            let mut host = cluster.start(build, &["host-kinds", &store.address, &contacts[0], &contacts[1]]);
            let address = host.read_line().await;
            cluster.hosts.push((host, address));
        }
        cluster.serves().await;
        for (host, _) in cluster.hosts.drain(..) {
            host.finish().await;
        }
    }
    for visitor in cluster.loads {
        visitor.finish().await;
    }
}

#[tokio::test]
#[ignore = "needs the released program and a PostgreSQL server: see .ci/servers"]
async fn entities_with_a_former_kind_are_whole_on_postgres_after_all_their_hosts_are_replaced() {
    upgrade_with_a_stop(Server::postgres().await).await;
}

#[tokio::test]
#[ignore = "needs the released program and an etcd server: see .ci/servers"]
async fn entities_with_a_former_kind_are_whole_on_etcd_after_all_their_hosts_are_replaced() {
    upgrade_with_a_stop(Server::etcd().await).await;
}
