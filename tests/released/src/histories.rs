//! Forms of one stored type, with the usual changes and slips. The tests draw histories from them.

use std::pin::Pin;

use distributed_actor::{Node, SystemError, entities::Entities};

use crate::store::Store;

type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// One program.
pub struct Form {
    pub name: &'static str,
    /// The facts that it stores, each with the name that it writes.
    pub facts: &'static [(&'static str, &'static str)],
    start: fn(Store) -> Boxed<Result<Host, SystemError>>,
}

pub struct Host {
    pub node: Node,
    exchange: fn(Node, String) -> Boxed<String>,
}

impl Form {
    pub async fn start(&self, store: Store) -> Result<Host, SystemError> {
        (self.start)(store).await
    }
}

impl Host {
    /// Takes a line `key fact value`, and sets that fact. Returns all facts from before that, as `fact=value` with spaces
    /// between them. The entity is unloaded afterwards, so that any node can take it.
    pub async fn exchange(&self, line: String) -> String {
        (self.exchange)(self.node.clone(), line).await
    }
}

/// Declares the forms. Each has its fields, then its facts with their stored names and places, and then its options.
macro_rules! forms {
    ($($form:ident $fields:tt [$($fact:ident $name:literal $($path:ident).+),*] $(.$option:ident $arguments:tt)*;)*) => {
        $(pub mod $form {
            use distributed_actor::{Context, distributed_actor};
            use serde::{Deserialize, Serialize};

            #[derive(Default, Serialize, Deserialize)]
            #[serde(default)]
            pub struct Wallet $fields

            #[distributed_actor(name = "Wallet")]
            impl Wallet {
                #[distributed]
                pub(super) fn exchange(&mut self, #[ctx] ctx: &Context<Self>, fact: String, value: u64) -> String {
                    let before = [$(format!("{}={}", stringify!($fact), self.$($path).+)),*].join(" ");
                    $(if fact == stringify!($fact) {
                        self.$($path).+ = value;
                    })*
                    ctx.stop();
                    before
                }
            }
        })*

        pub const FORMS: &[Form] = &[$(Form {
            name: stringify!($form),
            facts: &[$((stringify!($fact), $name)),*],
            start: |store| Box::pin(async move {
                let wallets = Entities::<$form::Wallet>::new(store)$(.$option $arguments)*;
                let node = Node::builder().entities::<$form::Wallet>("Wallet", wallets).start().await?;
                let exchange = |node: Node, line: String| -> Boxed<String> {
                    Box::pin(async move {
                        let [key, fact, value] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
                        let wallet = node.entity::<$form::Wallet>(key);
                        let before = wallet.exchange(fact.into(), value.parse().unwrap()).await;
                        before.unwrap_or_else(|error| format!("error: {error}"))
                    })
                };
                Ok(Host { node, exchange })
            }),
        }),*];
    };
}

/// The nested structs and the old types of the forms.
pub mod parts {
    use serde::{Deserialize, Serialize};

    #[derive(Default, Serialize, Deserialize)]
    #[serde(default)]
    pub struct Card {
        pub number: u64,
    }

    #[derive(Default, Serialize, Deserialize)]
    #[serde(default)]
    pub struct RenamedCard {
        pub digits: u64,
    }

    #[derive(Default, Serialize, Deserialize)]
    #[serde(default)]
    pub struct CardWithVisits {
        pub number: u64,
        pub visits: u64,
    }

    #[derive(Default, Deserialize)]
    #[serde(default)]
    pub struct Old {
        pub cents: u64,
        pub visits: u64,
    }

    #[derive(Default, Deserialize)]
    #[serde(default)]
    pub struct Misspelt {
        pub cents: u64,
        pub vists: u64,
    }
}

forms! {
    plain { cents: u64 } [money "cents" cents];
    visited { cents: u64, visits: u64 } [money "cents" cents, count "visits" visits];
    limited { cents: u64, limit: u64 } [money "cents" cents, bound "limit" limit];
    both { cents: u64, visits: u64, limit: u64 } [money "cents" cents, count "visits" visits, bound "limit" limit];
    kept_name { #[serde(rename = "cents")] balance: u64, visits: u64 } [money "cents" balance, count "visits" visits];
    read_alias { #[serde(alias = "balance")] cents: u64 } [money "cents" cents];
    renamed { balance: u64 } [money "balance" balance];
    aliased { #[serde(alias = "cents")] balance: u64 } [money "balance" balance];
    hits { cents: u64, hits: u64 } [money "cents" cents, count "hits" hits];
    carded { cents: u64, visits: u64, card: super::parts::Card }
        [money "cents" cents, count "visits" visits, code "number" card.number];
    recarded { cents: u64, visits: u64, card: super::parts::RenamedCard }
        [money "cents" cents, count "visits" visits, code "digits" card.digits];
    moved { cents: u64, card: super::parts::CardWithVisits }
        [money "cents" cents, count "card.visits" card.visits, code "number" card.number];
    removing { cents: u64, limit: u64 } [money "cents" cents, bound "limit" limit].remove_field("visits");
    migrating { pub(super) total: u64, pub(super) calls: u64 } [money "total" total, count "calls" calls]
        .version(2).migrate(1, |old: parts::Old| migrating::Wallet { total: old.cents, calls: old.visits });
    misspelling { pub(super) total: u64, pub(super) calls: u64 } [money "total" total, count "calls" calls]
        .version(2).migrate(1, |old: parts::Misspelt| misspelling::Wallet { total: old.cents, calls: old.vists });
    forgetting { pub(super) cents: u64, pub(super) visits: u64 } [money "cents" cents, count "visits" visits]
        .migrate(1, |old: parts::Old| forgetting::Wallet { cents: old.cents * 100, visits: old.visits });
}
