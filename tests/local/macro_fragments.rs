//! Each fragment of a `macro_rules!` means the same under `#[distributed_actor]` as without it.

#![allow(clippy::nonminimal_bool, clippy::redundant_closure_call, reason = "the fragments need operators")]

use std::{fmt::Display, future::Future};

use actor_testkit::Network;
use distributed_actor::{ActorRef, CallError, distributed_actor, system::Callable};
use serde::{Deserialize, Serialize};

/// Tells a fragment from its tokens.
macro_rules! trees {
    ($one:tt) => {
        1
    };
    ($($several:tt)*) => {
        0
    };
}

macro_rules! same {
    ($value:expr) => {
        $value
    };
}

macro_rules! after_a_pause {
    ($value:expr) => {{
        tokio::task::yield_now().await;
        $value
    }};
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Width<const N: usize>(usize);

#[derive(Serialize, Deserialize)]
struct Point {
    x: i32,
}

macro_rules! expressions {
    ($sum:expr, $negative:literal, $closure:expr, $condition:expr, $block:block, $($item:item)*) => {
        struct Sums(i32);

        #[distributed_actor]
        impl Sums {
            const DOUBLE: i32 = $sum * 2;
            const SQUARE: i32 = $negative.pow(2);

            #[distributed(spawn)]
            fn create() -> Self {
                Self($sum * 2)
            }

            #[on_start]
            fn start(&mut self) {
                self.0 -= $sum * 100;
            }

            fn plain(&self) -> i32 {
                10 - $sum
            }

            #[distributed]
            fn values(&self) -> Vec<i32> {
                let nested = (same!($sum * 2), trees!($sum));
                vec![$sum * 2, self.0, self.plain(), Self::DOUBLE, Self::SQUARE, $negative.pow(2), $closure(4), nested.0, nested.1]
            }

            #[distributed]
            fn negated(&self) -> bool {
                !$condition
            }

            #[cfg_attr(test, distributed)]
            async fn conditional(&self) -> i32 {
                $sum * 2
            }

            #[distributed]
            fn with_inner_attribute(&self) -> i32 {
                #![allow(unused_variables)]
                let unused = 0;
                $sum * 2
            }

            #[distributed]
            fn block(&self) -> i32 $block

            #[distributed]
            fn sized(&self, bytes: [u8; $sum * 2], whole: [u8; $sum], _: [u8; same!($sum * 2)]) -> Width<{ $sum * 2 }> {
                Width(bytes.len() + whole.len())
            }

            $($item)*
        }

        #[distributed_actor]
        trait Doubling {
            fn provided(&self) -> i32 {
                $sum * 2
            }

            async fn provided_later(&self) -> i32 {
                $sum * 2
            }

            fn required(&self) -> i32;
        }

        #[distributed_actor]
        impl Doubling for Sums {
            fn required(&self) -> i32 {
                $sum * 2
            }
        }
    };
}

/// Its fragment reaches the actor within the fragments of another macro.
macro_rules! outer {
    ($sum:expr) => {
        expressions! {
            $sum, -3_i32, |n: i32| n + 1, true && Sums::DOUBLE < 0, { $sum * 2 },

            #[distributed]
            fn item(&self) -> i32 {
                $sum * 2
            }
        }
    };
}

outer!(1 + 2);

#[tokio::test(start_paused = true)]
async fn an_expression_stays_whole_in_each_body_constant_and_type() {
    let [server, client] = Network::seeded(1).nodes().await;
    let sums = client.spawn_on(server.id(), Sums::spawn_create()).await.unwrap();
    assert_eq!(sums.values().await, Ok(vec![6, -294, 7, 6, 9, 9, 5, 6, 1]));
    assert_eq!(sums.negated().await, Ok(true));
    let own = [sums.conditional().await, sums.with_inner_attribute().await, sums.block().await, sums.item().await];
    assert_eq!(own.map(Result::unwrap), [6; 4]);
    assert_eq!(sums.sized([0; 6], [0; 3], [0; 6]).await, Ok(Width::<6>(9)));
    let doubling = ActorRef::<dyn Doubling>::from(&sums);
    let of_protocol = [doubling.provided().await, doubling.provided_later().await, doubling.required().await];
    assert_eq!(of_protocol.map(Result::unwrap), [6; 3]);
}

#[test]
fn a_signature_has_only_the_parentheses_that_it_needs() {
    let sized = Sums::CALLED.iter().find(|method| method.name().ends_with("::sized")).unwrap();
    assert!(sized.signature().starts_with("([u8; (1 + 2)*2], [u8; 1 + 2], "), "{}", sized.signature());
}

macro_rules! others {
    (
        $name:ident, $let:stmt, $small:pat, $either:pat, $point:pat, $object:ty, $parameter:ty, $future:ty, $result:ty,
        $lifetime:lifetime, $visibility:vis, $ready:path, $wire:expr, $predicate:meta, $pause:path, $awaited:expr, $await:tt
    ) => {
        struct Others;

        #[distributed_actor]
        impl Others {
            const BYTE: u8 = {
                $let
                $name
            };

            fn is_ready(&self) -> bool {
                true
            }

            #[cfg($predicate)]
            #[distributed(when = $ready, name = $wire)]
            $visibility fn statement(&self) -> u8 {
                $let
                $name + Self::BYTE
            }

            #[distributed]
            fn pattern(&self, number: u8) -> u8 {
                match number {
                    small @ $small => small,
                    _ => 0,
                }
            }

            #[distributed]
            fn parameters(&self, &$either: &Result<i32, i32>, $point: Point) -> i32 {
                $name
            }

            #[local]
            fn object(&self, shown: &'static $object) -> String {
                shown.to_string()
            }

            #[distributed]
            fn borrowed<$lifetime, S>(&self, first: &$lifetime str, second: S) -> $result
            where
                $parameter: Into<String>,
            {
                Err(format!("{first}{}", second.into()))
            }

            #[distributed]
            async fn in_path(&self) -> u8 {
                $pause!(1)
            }

            #[distributed]
            async fn in_expression(&self) -> u8 {
                $awaited;
                2
            }

            #[distributed]
            async fn in_token(&self) -> u8 {
                tokio::task::yield_now().$await;
                3
            }
        }

        #[distributed_actor]
        trait Later {
            fn later(&self) -> $future;
        }

        #[distributed_actor]
        impl Later for Others {
            async fn later(&self) -> u8 {
                $pause!(4)
            }
        }
    };
}

others! {
    n, let n: u8 = 4, 1 | 2, Ok(n) | Err(n), Point { x: _ }, dyn Display + Sync, S, impl Future<Output = u8>,
    Result<u8, String>, 'a, , is_ready, "renamed", all(test, not(any())), after_a_pause, tokio::task::yield_now().await, await
}

#[tokio::test(start_paused = true)]
async fn statements_patterns_types_and_options_may_be_fragments() {
    let [node] = Network::seeded(2).nodes().await;
    let others = node.spawn(Others);
    assert_eq!(Others::CALLED[0].name(), "renamed");
    assert_eq!(others.statement().await, Ok(8));
    assert_eq!((others.pattern(2).await, others.pattern(3).await), (Ok(2), Ok(0)));
    assert_eq!(others.parameters(&Err(5), Point { x: 1 }).await, Ok(5));
    assert_eq!(others.object(&7).await, Ok("7".into()));
    assert_eq!(others.borrowed("a", "b").await, Err(CallError::Actor("ab".into())));
}

#[tokio::test(start_paused = true)]
async fn an_await_is_found_in_a_fragment() {
    let [node] = Network::seeded(3).nodes().await;
    let others = node.spawn(Others);
    let values = [others.in_path().await, others.in_expression().await, others.in_token().await, others.later().await];
    assert_eq!(values.map(Result::unwrap), [1, 2, 3, 4]);
}
