//! Enums whose variants have aliases.

use actor_core::distributed_actor;
use actor_gateway::Gateway;
use actor_transport::Node;
use serde::{Deserialize, Serialize};

use super::wire::{bytes, number, reflect, unary, varint};

#[derive(Debug, Serialize, Deserialize)]
enum Color {
    #[serde(alias = "Crimson", alias = "Scarlet")]
    Red,
    Green,
    #[serde(alias = "Azure")]
    Blue,
}

/// It refuses no position, so its aliases look like variants.
#[derive(Debug, Serialize, Deserialize)]
enum Payment {
    #[serde(alias = "Coins")]
    Cash,
    #[serde(alias = "Account")]
    Iban(String),
    Voucher(u32),
    #[serde(other)]
    Unknown,
}

struct Till;

#[distributed_actor(crate = actor_core, system = Node)]
impl Till {
    #[distributed]
    fn paint(&self, color: Color) -> (String, Color) {
        (format!("{color:?}"), color)
    }

    #[distributed]
    fn pay(&self, payments: Vec<Payment>) -> (String, Vec<Payment>) {
        (format!("{payments:?}"), payments)
    }
}

#[tokio::test]
async fn a_variant_is_read_under_each_of_its_names_and_written_under_its_own() {
    let node = Node::builder().start().await.unwrap();
    node.register("till", &node.spawn(Till)).unwrap();
    let address = Gateway::new(&node).serve("127.0.0.1:0").await.unwrap().address();
    for (sent, own) in [
        ("Red", "Red"),
        ("Crimson", "Red"),
        ("Scarlet", "Red"),
        ("Green", "Green"),
        ("Azure", "Blue"),
        ("Blue", "Blue"),
    ] {
        let answer = unary(address, "till.Till/Paint", &[varint(number("color"), number(sent).into())]).await;
        assert_eq!(answer.unwrap(), bytes(1, [bytes(1, own), varint(2, number(own).into())].concat()), "{sent}");
    }
    let (empty, iban) = (|name| bytes(number(name), ""), |name| bytes(number(name), "DE02"));
    for (sent, shown, own) in [
        (empty("Cash"), "[Cash]", empty("Cash")),
        (empty("Coins"), "[Cash]", empty("Cash")),
        (iban("Account"), r#"[Iban("DE02")]"#, iban("Iban")),
        (iban("Iban"), r#"[Iban("DE02")]"#, iban("Iban")),
        (varint(number("Voucher"), 7), "[Voucher(7)]", varint(number("Voucher"), 7)),
        (empty("Shells"), "[Unknown]", empty("Unknown")),
    ] {
        let answer = unary(address, "till.Till/Pay", &[bytes(number("payments"), sent)]).await;
        assert_eq!(answer.unwrap(), bytes(1, [bytes(1, shown), bytes(2, own)].concat()), "{shown}");
    }
    let payment = reflect(address).await.1.get_message_by_name("till.Payment").unwrap();
    let names: Vec<_> = payment.descriptor_proto().field.iter().map(|field| field.name()).collect();
    assert_eq!(names, ["Cash", "Iban", "Voucher", "Unknown"]);
}
