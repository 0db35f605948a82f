//! Versions of a type, each with an actor that returns what it gets.

use std::net::{AddrParseError, IpAddr};

use actor_testkit::__private::check_compatible;
use distributed_actor::{ActorRef, Node, distributed_actor, system::BoxFuture};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Check;

pub(super) struct Version {
    pub(super) name: &'static str,
    pub(super) check: Check,
    /// Values with each variant, and with and without each option.
    pub(super) samples: fn() -> Value,
    pub(super) serve: fn(&Node),
    /// Sends values from a client to a server. Returns `false` if this version cannot make one, or if a call fails.
    pub(super) call: for<'a> fn(&'a Node, &'a Node, &'a [Value]) -> BoxFuture<'a, bool>,
    /// Fetches all samples of a server. Returns `false` if the call fails.
    pub(super) fetch: for<'a> fn(&'a Node, &'a Node) -> BoxFuture<'a, bool>,
}

#[derive(Serialize, Deserialize)]
#[serde(try_from = "String")]
struct Ip(String);

impl TryFrom<String> for Ip {
    type Error = AddrParseError;

    fn try_from(text: String) -> Result<Self, AddrParseError> {
        text.parse::<IpAddr>().map(|_| Self(text))
    }
}

macro_rules! versions {
    ($($name:ident: $ty:ident, $samples:tt, { $($items:item)* })*) => {
        $(pub(super) mod $name {
            use super::*;

            $(#[derive(Serialize, Deserialize)] $items)*

            struct Echo;

            #[distributed_actor(name = "Echo")]
            impl Echo {
                #[distributed]
                fn echo(&self, items: Vec<$ty>) -> Vec<$ty> {
                    items
                }

                #[distributed]
                fn samples(&self) -> Vec<$ty> {
                    serde_json::from_value(json!($samples)).unwrap()
                }
            }

            pub(in super::super) const VERSION: Version = Version {
                name: stringify!($name),
                check: check_compatible::<Echo>,
                samples: || json!($samples),
                serve: |node| node.register("echo", &node.spawn(Echo)).unwrap(),
                call: |client, server, values| Box::pin(async move {
                    let echo: ActorRef<Echo> = client.service(server.address(), "echo").unwrap();
                    let Ok(items) = serde_json::from_value(values.into()) else { return false };
                    echo.echo(items).await.is_ok()
                }),
                fetch: |client, server| Box::pin(async move {
                    let echo: ActorRef<Echo> = client.service(server.address(), "echo").unwrap();
                    echo.samples().await.is_ok()
                }),
            };
        })*

        pub(super) const ALL: &[Version] = &[$($name::VERSION),*];
    };
}

// A process finds a method's types by a hash that leaves defaults out. So versions that differ only in those have other names.
versions! {
    plain: Item, [{"id": 1, "name": "a"}], { struct Item { id: u32, name: String } }
    reordered: Item, [{"id": 1, "name": "a"}], { struct Item { name: String, id: u32 } }
    other_type_name: Article, [{"id": 1, "name": "a"}], { struct Article { id: u32, name: String } }
    with_list: Item, [{"id": 1, "name": "a", "tags": ["b"]}], { struct Item { id: u32, name: String, tags: Vec<String> } }
    with_default: TaggedItem, [{"id": 1, "name": "a", "tags": ["b"]}], {
        #[serde(deny_unknown_fields)]
        struct TaggedItem { id: u32, name: String, #[serde(default)] tags: Vec<String> }
    }
    with_option: Item, [{"id": 1, "name": "a", "note": "b"}, {"id": 1, "name": "a"}], {
        struct Item { id: u32, name: String, note: Option<String> }
    }
    option_renamed: Item, [{"id": 1, "name": "a", "remark": "b"}, {"id": 1, "name": "a"}], {
        struct Item { id: u32, name: String, remark: Option<String> }
    }
    option_with_rename: Item, [{"id": 1, "name": "a", "note": "b"}, {"id": 1, "name": "a"}], {
        struct Item { id: u32, name: String, #[serde(rename = "note")] remark: Option<String> }
    }
    option_with_alias: Item, [{"id": 1, "name": "a", "note": "b"}, {"id": 1, "name": "a"}], {
        struct Item { id: u32, name: String, #[serde(alias = "note")] remark: Option<String> }
    }
    optional_name: Item, [{"id": 1, "name": "a"}, {"id": 1}], { struct Item { id: u32, name: Option<String> } }
    wider: Item, [{"id": 1, "name": "a"}], { struct Item { id: u64, name: String } }
    id_as_text: Item, [{"id": "1", "name": "a"}], { struct Item { id: String, name: String } }

    // Their first fields refuse the first made-up value, or all of them.
    with_ip: Host, [{"ip": "::1"}], { struct Host { ip: Ip } }
    list_after_ip: Host, [{"ip": "::1", "tags": []}], { struct Host { ip: Ip, tags: Vec<u8> } }
    default_after_ip: TaggedHost, [{"ip": "::1", "tags": []}], {
        struct TaggedHost { ip: Ip, #[serde(default)] tags: Vec<u8> }
    }
    with_json: Event, [{"data": 1}], { struct Event { data: Value } }
    list_after_json: Event, [{"data": 1, "labels": []}], { struct Event { data: Value, labels: Vec<u8> } }
    default_before_json: Event, [{"data": 1, "labels": []}], { struct Event { #[serde(default)] labels: Vec<u8>, data: Value } }

    states: State, ["Open", {"Paid": 1}, {"Sent": {"day": 2}}], { enum State { Open, Paid(u32), Sent { day: u8 } } }
    states_reordered: State, ["Open", {"Paid": 1}, {"Sent": {"day": 2}}], { enum State { Sent { day: u8 }, Open, Paid(u32) } }
    more_states: State, ["Open", "Lost", {"Paid": 1}, {"Sent": {"day": 2}}], {
        enum State { Open, Paid(u32), Sent { day: u8 }, Lost }
    }
    state_renamed: State, ["New", {"Paid": 1}, {"Sent": {"day": 2}}], { enum State { New, Paid(u32), Sent { day: u8 } } }
    state_with_alias: State, ["New", {"Paid": 1}, {"Sent": {"day": 2}}], {
        enum State { #[serde(alias = "Open")] New, Paid(u32), Sent { day: u8 } }
    }
    longer_variant: State, ["Open", {"Paid": [1]}, {"Sent": {"day": 2}}], {
        enum State { Open, Paid(u32, #[serde(default)] u32), Sent { day: u8 } }
    }
    variant_with_field: State, ["Open", {"Paid": 1}, {"Sent": {"day": 2, "month": 3}}], {
        enum State { Open, Paid(u32), Sent { day: u8, month: u8 } }
    }
    variant_with_option: State, ["Open", {"Paid": 1}, {"Sent": {"day": 2, "month": 3}}, {"Sent": {"day": 2}}], {
        enum State { Open, Paid(u32), Sent { day: u8, month: Option<u8> } }
    }
}
