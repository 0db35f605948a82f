//! Entities see the user of a connection, and keep the keys of each user apart.

use std::{collections::HashMap, time::Duration};

use actor_wire::split_mix;
use distributed_actor::{
    ActorRef, CallError, Context, MemoryStore, Node, SystemError, distributed_actor, entities::Entities,
};
use serde::{Deserialize, Serialize};
use tokio::{io::duplex, time::sleep};

use crate::tab::Tab;

const KEYS_MAX: usize = 5;

#[derive(Default, Serialize, Deserialize)]
struct Account(u32);

#[distributed_actor]
impl Account {
    /// Returns the user, and how many calls have run. Refuses Ben.
    #[distributed]
    fn order(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(String, u32), String> {
        let user = ctx.metadata("user").unwrap_or_default();
        if user == "ben" {
            return Err("not your account".into());
        }
        self.0 += 1;
        Ok((user.into(), self.0))
    }

    #[distributed]
    async fn order_slowly(&mut self) -> u32 {
        sleep(Duration::from_secs(1)).await;
        self.0 += 1;
        self.0
    }

    #[distributed]
    fn present(&self, #[ctx] ctx: &Context<Self>) -> Vec<String> {
        ctx.present()
    }
}

async fn server() -> Node {
    let accounts = Entities::new(MemoryStore::new())
        .open_to_guests()
        .guest_methods(["order", "order_slowly", "present"])
        .keys_max(KEYS_MAX);
    Node::builder().entities::<Account>("Account", accounts).start().await.unwrap()
}

/// Connects a client as a guest, with a user or without one.
async fn log_in(server: &Node, client: &Node, user: Option<&str>) -> Result<(), SystemError> {
    let (near, far) = duplex(4096);
    let mut accept = server.accept(far).as_guest();
    if let Some(user) = user {
        accept = accept.user(user);
    }
    tokio::join!(accept, client.connect_over(near)).1.map(drop)
}

async fn account_of(server: &Node, user: Option<&str>) -> (Node, ActorRef<Account>) {
    let client = Node::builder().start().await.unwrap();
    log_in(server, &client, user).await.unwrap();
    let account = client.entity("anna");
    (client, account)
}

async fn order(account: &ActorRef<Account>, key: usize) -> Result<(String, u32), CallError<String>> {
    account.order().exactly_once().key(key).await
}

fn is_full<T>(result: &Result<T, CallError<String>>) -> bool {
    matches!(result, Err(CallError::System(SystemError::Overloaded { what })) if what.contains("keys_max"))
}

#[tokio::test(start_paused = true)]
async fn a_user_neither_reads_the_result_for_the_key_of_another_nor_fills_its_limit() {
    let server = server().await;
    let (_anna, annas) = account_of(&server, Some("anna")).await;
    let (_ben, bens) = account_of(&server, Some("ben")).await;
    let (_carl, carls) = account_of(&server, Some("carl")).await;
    let (_stranger, strangers) = account_of(&server, None).await;
    let refused = order(&strangers, 0).await;
    assert!(
        matches!(&refused, Err(CallError::System(SystemError::BadArguments { why, .. })) if why.contains("needs a user"))
    );
    assert_eq!(order(&annas, 0).await, Ok(("anna".into(), 1)));
    let as_anna = bens.order().metadata("user", "anna").exactly_once().key(0).await;
    assert_eq!(as_anna, Err(CallError::Actor("not your account".into())));
    for key in 0..KEYS_MAX {
        assert_eq!(order(&bens, key).await, Err(CallError::Actor("not your account".into())));
        assert_eq!(order(&carls, key).await.unwrap().0, "carl");
    }
    assert!(is_full(&order(&bens, KEYS_MAX).await) && is_full(&order(&carls, KEYS_MAX).await));
    assert_eq!(order(&annas, 1).await, Ok(("anna".into(), 7)));
    assert_eq!(order(&server.entity("anna"), 0).await, Ok((String::new(), 8)));
    let (_named, named) = account_of(&server, Some("guests")).await;
    assert_eq!(order(&named, 0).await, Ok(("guests".into(), 9)));

    // Her other devices have her keys.
    let (_phone, on_phone) = account_of(&server, Some("anna")).await;
    assert_eq!(order(&on_phone, 0).await, Ok(("anna".into(), 1)));
}

struct Door;

#[distributed_actor]
impl Door {
    #[distributed]
    fn knock(&self) {}
}

#[tokio::test(start_paused = true)]
async fn a_call_whose_reply_was_lost_is_repeated_only_as_its_own_user() {
    for next in ["anna", "bert"] {
        let server = server().await;
        server.register("door", &server.spawn(Door)).unwrap();
        let client = Node::builder().start().await.unwrap();
        let tab = Tab::new(&server, "anna");
        let door: ActorRef<Door> = client.service(tab.dial.clone(), "door").unwrap();
        door.knock().await.unwrap();
        let account: ActorRef<Account> = client.entity("anna");
        let log_in = async {
            sleep(Duration::from_millis(100)).await;
            tab.jar().user = Some(next);
            tab.cut();
        };
        let (result, ()) = tokio::join!(account.order_slowly().exactly_once(), log_in);
        match result {
            Ok(count) => assert_eq!((next, count), ("anna", 1)),
            Err(error) => assert!(next == "bert" && error.to_string().contains("another user"), "{error}"),
        }
        tab.jar().user = Some("anna");
        assert_eq!(order(&account, 0).await, Ok(("anna".into(), 2)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_waits_for_a_given_connection_runs_only_as_its_own_user() {
    for next in ["anna", "bert"] {
        let server = server().await;
        let (client, account) = account_of(&server, Some("anna")).await;
        assert_eq!(order(&account, 0).await, Ok(("anna".into(), 1)));
        server.dismiss_user("anna");
        sleep(Duration::from_secs(1)).await;
        let come_back = async {
            sleep(Duration::from_secs(2)).await;
            if let Err(error) = log_in(&server, &client, Some(next)).await {
                assert!(next == "bert" && error.to_string().contains("another user"), "{error}");
                sleep(Duration::from_secs(1)).await;
                log_in(&server, &client, Some("anna")).await.unwrap();
            }
        };
        assert_eq!(tokio::join!(order(&account, 1), come_back).0, Ok(("anna".into(), 2)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_guest_can_list_only_its_own_user_as_present() {
    let server = server().await;
    let (_anna, annas) = account_of(&server, Some("anna")).await;
    let _false = annas.present().metadata("user", "ben").live().await.unwrap();
    let _own = annas.present().metadata("user", "anna").live().await.unwrap();
    let here = server.entity::<Account>("anna");
    sleep(Duration::from_secs(1)).await;
    assert_eq!(here.present().await.unwrap(), ["anna"]);
    server.dismiss_user("anna");
    sleep(Duration::from_mins(1)).await;
    assert!(here.present().await.unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn users_who_log_in_and_out_at_random_get_only_the_results_of_their_own_keys() {
    const USERS: [&str; 3] = ["anna", "cleo", "dora"];
    for seed in actor_testkit::seeds(5) {
        let server = server().await;
        let mut tabs = Vec::new();
        for user in USERS {
            tabs.push((account_of(&server, Some(user)).await, Some(user)));
        }
        let mut results = HashMap::new();
        for step in 0..80 {
            let random = split_mix(seed.wrapping_mul(1000).wrapping_add(step)) as usize;
            let ((client, account), user) = &mut tabs[random % 3];
            let Some(name) = *user else {
                *user = Some(USERS[(random >> 8) % 3]);
                client.shutdown().await;
                (*client, *account) = account_of(&server, *user).await;
                continue;
            };
            if (random >> 16).is_multiple_of(4) {
                server.dismiss_user(name);
                for (_, user) in tabs.iter_mut().filter(|(_, user)| *user == Some(name)) {
                    *user = None;
                }
                sleep(Duration::from_secs(1)).await;
                continue;
            }
            let key = (random >> 24) % (KEYS_MAX + 2);
            let result = order(account, key).await;
            let keys = results.keys().filter(|(owner, _)| *owner == name).count();
            if keys == KEYS_MAX && !results.contains_key(&(name, key)) {
                assert!(is_full(&result), "seed {seed}, step {step}: {result:?}");
            } else {
                let next = u32::try_from(results.len()).unwrap() + 1;
                let count = *results.entry((name, key)).or_insert(next);
                assert_eq!(result, Ok((name.into(), count)), "seed {seed}, step {step}");
            }
        }
    }
}
