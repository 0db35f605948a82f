//! Compares whole expansions with the files in `golden/`. `UPDATE_EXPECT=1 cargo test -p actor-macros` rewrites them.
//!
//! The three files show what the macro generates, and how a change affects that. The programs in the repository's
//! `tests/` check that the generated code works.

use expect_test::{ExpectFile, expect_file};

use super::tokens;
use crate::expand::distributed_actor;

/// Expands each item with its options. Impls are numbered by the name of their type, so no two tests may share one.
fn check(items: &[(&str, &str)], expected: ExpectFile) {
    let mut expansion = String::new();
    for (options, item) in items {
        expansion.push_str(&distributed_actor(tokens(options), tokens(item)).to_string());
    }
    expected.assert_eq(&prettyplease::unparse(&syn::parse_file(&expansion).unwrap()));
}

#[test]
fn an_actor_with_a_further_impl_expands_as_recorded() {
    let own_impl = r#"
        impl shop::Account {
            /// Opens an empty account.
            #[cfg(unix)]
            #[distributed(spawn)]
            pub fn open(owner: String) -> Self { panic!() }

            #[distributed(name = "account/withdraw", complete)]
            #[cfg(feature = "cash")]
            pub async fn withdraw(&mut self, #[ctx] ctx: &Context<Self>, cents: u64) -> Payout<u64> {
                Ok(cents)
            }

            #[deprecated = "ask for the balance"]
            #[distributed]
            pub(crate) async fn r#move(&self, (a, _): (ActorRef<Self>, u8), mut arg0: u8, _: [u8; Self::N]) {}

            fn reset(&mut self) {}
        }
    "#;
    let further_impl = "
        impl shop::Account {
            #[distributed]
            async fn find(&self, words: &[&str], by: impl Into<String>) -> Result<u64, &'static str> { panic!() }
        }
    ";
    check(&[("name = \"shop\", reentrant", own_impl), ("extend", further_impl)], expect_file!["golden/account.rs"]);
}

#[test]
fn a_generic_actor_with_hooks_expands_as_recorded() {
    let item = r#"
        impl<S: ActorSystem, T: Clone + Send + 'static, const N: usize> Cache<S, T, N> where Self: Sized {
            #[distributed]
            async fn get(&self, key: String) -> Result<T, Missing> { panic!() }

            #[cfg(feature = "more")]
            #[distributed(result)]
            fn peers(&mut self, of: ActorRef<Self>) -> Found<T> { panic!() }

            #[on_start]
            async fn warm_up(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), WarmUpError> { panic!() }

            #[on_stop]
            fn flush(&mut self, reason: &ExitReason) { panic!() }

            #[on_terminated]
            async fn peer_gone(&mut self, who: ActorId, #[ctx] ctx: &Context<Self>, how: Terminated) { panic!() }

            #[on_reminder]
            fn reminded(&mut self, name: &str) { panic!() }
        }
    "#;
    check(&[("system = S, crate = actors", item)], expect_file!["golden/cache.rs"]);
}

#[test]
fn a_protocol_and_impls_of_protocols_expand_as_recorded() {
    let protocol = "
        /// Keeps the time.
        pub trait Clock: Sync {
            #[cfg(unix)]
            async fn wake(&mut self, #[ctx] ctx: &Context<Self>, who: ActorRef<dyn Clock>) -> Result<(), Late>;

            async fn ring(&self) {
                println!();
            }
        }
    ";
    let implementation = "
        impl api::Clock for Sundial {
            fn wake(&mut self, #[ctx] ctx: &Context<Self>, who: ActorRef<dyn Clock>) -> Result<(), Late> {
                Err(Late)
            }
        }
    ";
    let second_protocol = "impl Light for Sundial {}";
    check(&[("", protocol), ("", implementation), ("", second_protocol)], expect_file!["golden/clock.rs"]);
}

#[test]
fn a_valid_method_is_generated_beside_an_invalid_one() {
    let item = "
        impl Faulty {
            #[distributed]
            fn borrowed(&self, name: &mut str) {}

            #[distributed]
            fn sound(&self) {}
        }
    ";
    let expansion = distributed_actor(tokens("nickname = \"greeter\""), tokens(item)).to_string();
    assert_eq!(expansion.matches("compile_error").count(), 2);
    assert!(expansion.contains("enum __sound"));
    assert!(!expansion.contains("enum __borrowed"));
}
