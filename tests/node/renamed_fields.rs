//! Two versions of a struct whose fields differ, and what the server's log says of them.

use actor_testkit::{CapturedLog, Network, in_own_process};
use distributed_actor::{ActorRef, Outcome, distributed_actor};
use serde::{Deserialize, Serialize};

use crate::support::system;

macro_rules! version {
    ($version:ident, $option:ident, $($added:tt)*) => {
        mod $version {
            use super::*;

            #[derive(Debug, Default, Serialize, Deserialize)]
            pub(super) struct Order {
                item: String,
                $option: Option<u32>,
            }

            #[derive(Default, Serialize, Deserialize)]
            pub(super) struct Search {
                text: String,
                $($added)*
            }

            #[derive(Serialize, Deserialize)]
            #[serde(tag = "type")]
            pub(super) enum Command {
                Find(Search),
            }

            pub(super) struct Shop;

            #[distributed_actor(name = "Shop")]
            impl Shop {
                #[distributed]
                pub(super) fn order(&self, _orders: Vec<Order>) {}

                #[distributed]
                pub(super) fn latest(&self) -> Order {
                    Order::default()
                }

                #[distributed]
                pub(super) fn search(&self, _search: Search) {}

                #[distributed]
                pub(super) fn run(&self, _command: Command) {}
            }
        }
    };
}

version!(old, discount,);
version!(new, rebate, filters: Vec<String>);

#[tokio::test(start_paused = true)]
async fn a_renamed_option_is_refused_with_both_cures() {
    let [server, client] = Network::seeded(1).nodes().await;
    server.register("shop", &server.spawn(new::Shop)).unwrap();
    let shop: ActorRef<old::Shop> = client.service(server.address(), "shop").unwrap();
    for error in [system(shop.order(vec![old::Order::default()]).await), system(shop.latest().await)] {
        assert_eq!(error.outcome(), Outcome::NotExecuted);
        let words = ["`discount`", "`rebate`", "`#[serde(rename)]`", "keep that field"];
        assert!(words.iter().all(|word| error.to_string().contains(word)), "{error}");
    }
}

#[test]
fn the_log_of_the_server_names_the_field_that_old_clients_lack() {
    in_own_process(|| {
        let log = CapturedLog::start();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let [server, client] = Network::seeded(1).nodes().await;
            server.register("shop", &server.spawn(new::Shop)).unwrap();
            let shop: ActorRef<old::Shop> = client.service(server.address(), "shop").unwrap();
            for _ in 0..3 {
                shop.search(old::Search::default()).await.unwrap_err();
                shop.run(old::Command::Find(old::Search::default())).await.unwrap_err();
            }
        });
        assert_eq!(log.lines(&["WARN", "Shop::search", "Search.filters"]).len(), 1);
        assert_eq!(log.lines(&["WARN", "Shop::run", "`filters`"]).len(), 1);
    });
}
