//! What 0.1.5 has added to stored entities: the results for the keys of a connection's user.

use distributed_actor::{CallError, Node, SystemError, entities::Entities};

use super::{Wallet, client, needs_user};
use crate::{
    PATIENCE,
    rooms::stored::CENTURY,
    store::{self, Store},
};

/// The keys of the entities, each with its `keys_max`. Their results lie in a plain record, in a ledger, and in entries.
const WALLETS: [(&str, usize); 3] = [("plain", 3), ("leased", 3), ("busy", 40)];
/// This user has as many keys as a wallet allows.
const FULL: Option<&str> = Some("anna");
/// These have one key each. A user named `guests` does not share the keys of the guests without a user.
const OTHERS: [Option<&str>; 3] = [Some("Zoë 名前"), Some("guests"), None];

/// A server, and the wallet that its guests call.
struct Scene {
    server: Node,
    wallet: &'static str,
    keys_max: usize,
}

/// The clock is a century ahead, so no result has ended in any test.
#[tokio::main(flavor = "current_thread")]
pub async fn write_ahead(address: &str) {
    tokio::time::pause();
    tokio::time::advance(CENTURY).await;
    tokio::time::resume();
    let store = store::open(address).await;
    for (wallet, keys_max) in WALLETS {
        let scene = Scene::begin(store.clone(), wallet, keys_max).await;
        if wallet == "leased" {
            scene.server.entity::<Wallet>(wallet).lease().await.unwrap();
        }
        scene.each_user_has_its_own_results_and_limit().await;
        // All fixtures have the same number of payments.
        if needs_user(&scene.pay(None, 0).await) {
            scene.server.entity::<Wallet>(wallet).pay().await.unwrap();
        }
        scene.server.shutdown().await;
    }
}

/// Checks that repeated calls do not run, and that results count for their own users, also after today's code has written the rows.
pub async fn read(store: Store) {
    for (wallet, keys_max) in WALLETS {
        for round in 1..=2 {
            let scene = Scene::begin(store.clone(), wallet, keys_max).await;
            // Only another user has a result for this key, so the call runs.
            let (_, number) = scene.pay(OTHERS[0], round).await.unwrap();
            assert_eq!(number, keys_max + OTHERS.len() + round, "{wallet}");
            scene.each_user_has_its_own_results_and_limit().await;
            scene.server.shutdown().await;
        }
    }
}

impl Scene {
    async fn begin(store: Store, wallet: &'static str, keys_max: usize) -> Self {
        let wallets = Entities::new(store).open_to_guests().guest_methods(["pay", "lease"]).keys_max(keys_max);
        let server =
            Node::builder().call_timeout(PATIENCE).entities::<Wallet>("Wallet", wallets).start().await.unwrap();
        Self { server, wallet, keys_max }
    }

    async fn each_user_has_its_own_results_and_limit(&self) {
        let calls = (0..self.keys_max).map(|key| (FULL, key)).chain(OTHERS.map(|user| (user, 0)));
        for ((user, key), number) in calls.zip(1..) {
            let payment = self.pay(user, key).await;
            if user.is_some() || !needs_user(&payment) {
                assert_eq!(payment, Ok((user.map(Into::into), number)), "{}", self.wallet);
            }
        }
        let refusal = self.pay(FULL, self.keys_max).await;
        let is_full = matches!(refusal, Err(CallError::System(SystemError::Overloaded { .. })));
        assert!(is_full, "{}: {refusal:?}", self.wallet);
    }

    /// Calls from a new guest, so only the user and the key can identify the result.
    async fn pay(&self, user: Option<&str>, key: usize) -> Result<(Option<String>, usize), CallError> {
        let guest = client().await;
        let (near, far) = tokio::io::duplex(4096);
        let mut accept = self.server.accept(far).as_guest();
        if let Some(user) = user {
            accept = accept.user(user);
        }
        tokio::try_join!(accept, guest.connect_over(near)).unwrap();
        let payment = guest.entity::<Wallet>(self.wallet).pay().exactly_once().key(key).await;
        guest.shutdown().await;
        payment
    }
}
