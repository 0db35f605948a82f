//! Borrowed arguments of every shape, and wherever a method has arguments.

use std::{
    borrow::Cow,
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use distributed_actor::{CallError, Context, MemoryStore, Node, distributed_actor};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::here_and_there;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Point(u8, u8);

struct Printer {
    lead: &'static str,
}

#[distributed_actor]
impl Printer {
    #[distributed]
    async fn plain(&self, path: &Path, point: &Point, maybe: Option<&Point>, bytes: Option<&[u8]>) -> String {
        tokio::task::yield_now().await;
        format!("{}{} {point:?} {maybe:?} {bytes:?}", self.lead, path.display())
    }

    #[allow(clippy::needless_pass_by_value, reason = "these shapes are the subject")]
    #[distributed]
    async fn nested<'a>(
        &'a self,
        words: &'a [&'a str],
        rows: Option<&[&[&str]]>,
        pairs: Vec<(u8, &str)>,
        map: &BTreeMap<&str, [&Point; 1]>,
        text: Cow<'_, str>,
    ) -> String {
        tokio::task::yield_now().await;
        format!("{}{words:?} {rows:?} {pairs:?} {map:?} {text}", self.lead)
    }

    #[distributed]
    fn generic<N, P>(
        &self,
        (text, name): (impl AsRef<str>, N),
        path: &P,
        numbers: impl IntoIterator<Item = u8>,
        names: impl IntoIterator<Item = impl Into<String>>,
    ) -> String
    where
        N: Into<String>,
        P: AsRef<Path> + ?Sized,
    {
        let sum = numbers.into_iter().sum::<u8>();
        let names = names.into_iter().map(Into::into).collect::<String>();
        format!("{}{} {} {} {sum} {names}", self.lead, text.as_ref(), name.into(), path.as_ref().display())
    }

    #[distributed]
    fn lead(&self) -> Option<&'static str> {
        Some(self.lead).filter(|lead| !lead.is_empty())
    }
}

#[tokio::test(start_paused = true)]
async fn each_shape_arrives_as_it_was_passed() {
    let (_nodes, printers) = here_and_there(Printer { lead: "> " }).await;
    for printer in printers {
        let plain = printer.plain(Path::new("/a"), &Point(1, 2), Some(&Point(3, 4)), Some(&[5]));
        assert_eq!(plain.await.unwrap(), "> /a Point(1, 2) Some(Point(3, 4)) Some([5])");
        let map = [("key", [&Point(1, 2)])].into();
        let nested = printer.nested(&["a", "b"], Some(&[&["c"], &[]]), vec![(1, "d")], &map, "e".into());
        assert_eq!(nested.await.unwrap(), r#"> ["a", "b"] Some([["c"], []]) [(1, "d")] {"key": [Point(1, 2)]} e"#);
        let generic = printer.generic((String::from("a"), 'b'), "/c", 1..4, ["d", "e"]);
        assert_eq!(generic.await.unwrap(), "> a b /c 6 de");
        assert_eq!(printer.lead().await, Ok(Some("> ".to_owned())));
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_outlives_what_its_arguments_borrow_and_can_be_spawned() {
    let (_nodes, printers) = here_and_there(Printer { lead: "" }).await;
    for printer in printers {
        let task = tokio::spawn(async move {
            let call = {
                let path = PathBuf::from("/a");
                let point = Point(1, 2);
                printer.plain(&path, &point, None, None)
            };
            call.await
        });
        assert_eq!(task.await.unwrap().unwrap(), "/a Point(1, 2) None None");
    }
}

mod before {
    pub struct Greeter;

    #[distributed_actor::distributed_actor(name = "greeter")]
    impl Greeter {
        #[allow(clippy::unused_self, reason = "it is a method")]
        #[distributed]
        pub fn hello(&self, mut names: Vec<String>) -> Result<String, String> {
            names.pop().ok_or("nobody before".into())
        }
    }
}

mod after {
    pub struct Greeter;

    #[distributed_actor::distributed_actor(name = "greeter")]
    impl Greeter {
        #[allow(clippy::unused_self, reason = "it is a method")]
        #[distributed]
        pub fn hello(&self, names: &[&str]) -> Result<String, &'static str> {
            names.last().map(ToString::to_string).ok_or("nobody after")
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_changes_between_owned_and_borrowed_types_in_a_rolling_upgrade() {
    let ([server, client], [old, _]) = here_and_there(before::Greeter).await;
    let new = server.spawn(after::Greeter);
    server.register("new", &new).unwrap();
    let old_as_new = client.resolve::<after::Greeter>(old.id()).unwrap();
    assert_eq!(old_as_new.hello(&["Ada"]).await.unwrap(), "Ada");
    assert_eq!(old_as_new.hello(&[]).await, Err(CallError::Actor("nobody before".into())));
    let new_as_old = client.resolve::<before::Greeter>(new.id()).unwrap();
    assert_eq!(new_as_old.hello(vec!["Ada".into()]).await.unwrap(), "Ada");
    assert_eq!(new_as_old.hello(vec![]).await, Err(CallError::Actor("nobody after".into())));
}

struct Set<T>(Vec<T>);

#[distributed_actor]
impl<T: Clone + PartialEq + Send + Serialize + DeserializeOwned + 'static> Set<T> {
    #[distributed]
    fn replace(&mut self, old: &T, new: &[T]) -> Result<Vec<T>, &'static str> {
        let position = self.0.iter().position(|item| item == old).ok_or("absent")?;
        self.0.splice(position..=position, new.iter().cloned());
        Ok(self.0.clone())
    }
}

#[tokio::test(start_paused = true)]
async fn a_generic_actor_borrows_its_parameter() {
    let (_nodes, [here, there]) = here_and_there(Set(vec![1_u8])).await;
    assert_eq!(here.replace(&1, &[2, 3]).await, Ok(vec![2, 3]));
    assert_eq!(there.replace(&1, &[]).await, Err(CallError::Actor("absent".into())));
}

#[derive(Default, Serialize, Deserialize)]
struct Postbox(Vec<String>);

#[distributed_actor]
impl Postbox {
    #[distributed]
    fn put(&mut self, #[ctx] ctx: &Context<Self>, text: &str, forward_to: Option<&str>) -> Vec<String> {
        if let Some(key) = forward_to {
            ctx.post(ctx.entity::<Self>(key).put(text, None)).then(Self::reply_forwarded(key));
        }
        self.0.push(text.into());
        self.0.clone()
    }

    #[on_reply]
    fn forwarded(&mut self, key: &str, texts: Vec<String>) {
        self.0.extend(texts.into_iter().map(|text| format!("{key} has {text}")));
    }
}

#[distributed_actor(extend)]
impl Postbox {
    #[distributed]
    fn texts(&self) -> Vec<String> {
        self.0.clone()
    }
}

#[tokio::test(start_paused = true)]
async fn a_post_and_its_reply_method_take_borrowed_arguments() {
    let node = Node::builder().entities::<Postbox>("Postbox", MemoryStore::new()).start().await.unwrap();
    let first = node.entity::<Postbox>("first");
    let mut texts = first.texts().live().await.unwrap();
    first.put("hello", Some("second")).await.unwrap();
    while texts.next().await.unwrap().unwrap() != ["hello", "second has hello"] {}
}
