//! What the services have in common in all frameworks: each method has three types of its own.

/// Defines a module for each method, with its argument, its result, its error and its work.
macro_rules! types {
    ($($method:ident)*) => {$(
        pub(crate) mod $method {
            use serde::{Deserialize, Serialize};

            #[derive(Debug, Default, Serialize, Deserialize)]
            pub(crate) struct Order {
                id: u64,
                customer: String,
                items: Vec<u32>,
                note: Option<String>,
            }

            #[derive(Debug, Serialize, Deserialize)]
            pub(crate) struct Receipt {
                id: u64,
                total: u64,
            }

            #[derive(Debug, Serialize, Deserialize)]
            pub(crate) enum Refusal {
                Closed,
                Unknown(String),
            }

            pub(crate) fn serve(order: Order) -> Result<Receipt, Refusal> {
                match order.note {
                    None => Ok(Receipt { id: order.id, total: order.items.len() as u64 }),
                    Some(note) if note.is_empty() => Err(Refusal::Closed),
                    Some(_) => Err(Refusal::Unknown(order.customer)),
                }
            }
        }
    )*};
}

/// Defines a module for each service with the framework's macro `service!`, and a `main` that calls all methods.
macro_rules! services {
    ($($service:ident)*) => {
        $(mod $service {
            types!(a b c d e f g h);
            service!(a b c d e f g h);
        })*

        #[tokio::main]
        async fn main() -> Result<(), Box<dyn std::error::Error>> {
            let mut served = 0;
            $(served += Box::pin($service::call_all()).await?;)*
            println!("{served} calls");
            Ok(())
        }
    };
}
