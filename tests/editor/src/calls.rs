//! The calls that the editor is asked about. The comment after each is the type that it has to show.

use distributed_actor::{ActorRef, Node};
use library::{Greeter, Sink, Stored, Worker, WorkerRef};

use crate::{generic, others, shop};

pub async fn one_impl(actor: ActorRef<others::Counter>) {
    let _reply = actor.reset().await; // Result<(), CallError>
    let _reply = actor.add(1).await; // Result<u8, CallError>
    let _reply = actor.save().await; // Result<usize, CallError<Error>>
    let _reply = actor.parse("1").await; // Result<u8, CallError<TextError>>
    let _reply = actor.echo(1u32).await; // Result<u32, CallError>
    let _reply = actor.share().await; // Result<Option<u8>, CallError>
}

pub async fn several_impls(actor: ActorRef<shop::Shop>) {
    let _reply = actor.sell(1).await; // Result<u32, CallError>
    let _reply = actor.audit().await; // Result<u64, CallError>
    let _reply = actor.order("tea").await; // Result<u16, CallError<String>>
    let _reply = actor.title().await; // Result<String, CallError>
    let _reply = actor.greet("Ann").await; // Result<char, CallError>
}

pub async fn protocol(actor: ActorRef<dyn Greeter>) {
    let _reply = actor.greet("Ann").await; // Result<char, CallError>
    let _reply = actor.title().await; // Result<String, CallError>
}

pub async fn generic_protocol(actor: ActorRef<dyn Sink<u8>>) {
    let _reply = actor.put(1u8).await; // Result<bool, CallError>
}

pub async fn any_reference(actor: impl WorkerRef) {
    let _reply = actor.work(1).await; // Result<u16, CallError<String>>
    let _reply = actor.store(true).await; // Result<Option<bool>, CallError>
}

pub async fn named_list<T: Stored>(actor: ActorRef<dyn Worker>, value: T) {
    let _reply = actor.store(value).await; // Result<Option<T>, CallError>
}

pub async fn protocols_alone(actor: ActorRef<others::Bare>) {
    let _reply = actor.title().await; // Result<String, CallError>
    let _reply = actor.put(1u8).await; // Result<bool, CallError>
}

pub async fn other_module(actor: ActorRef<others::Shop>) {
    let _reply = actor.repair().await; // Result<f32, CallError>
    let _reply = actor.polish().await; // Result<f64, CallError>
}

pub async fn other_crate(actor: ActorRef<library::Shop>) {
    let _reply = actor.lend().await; // Result<i8, CallError>
    let _reply = actor.renew().await; // Result<i16, CallError>
}

pub async fn from_a_macro(actor: ActorRef<others::north::Shop>) {
    let _reply = actor.heat().await; // Result<i32, CallError>
    let _reply = actor.shovel().await; // Result<i32, CallError>
}

pub async fn from_the_same_macro(actor: ActorRef<others::south::Shop>) {
    let _reply = actor.cool().await; // Result<i64, CallError>
}

pub async fn generic_actor(actor: ActorRef<generic::Cache<u16>>) {
    let _reply = actor.load().await; // Result<u16, CallError<Error>>
    let _reply = actor.read().await; // Result<u16, CallError>
    let _reply = actor.title().await; // Result<String, CallError>
    let _reply = actor.put(1u8).await; // Result<bool, CallError>
}

pub async fn instance(actor: ActorRef<generic::Gauge<u8>>) {
    let _reply = actor.level().await; // Result<u8, CallError>
    let _reply = actor.title().await; // Result<String, CallError>
}

pub async fn other_instance(actor: ActorRef<generic::Gauge<char>>) {
    let _reply = actor.grade().await; // Result<char, CallError>
}

pub async fn generic_system(actor: ActorRef<generic::Ring<Node, 3>>) {
    let _reply = actor.size().await; // Result<usize, CallError<String>>
    let _reply = actor.put(1u8).await; // Result<bool, CallError>
    let _reply = actor.title().await; // Result<String, CallError>
}

pub async fn other_constants(actor: ActorRef<generic::Switch<true, 'x'>>) {
    let _reply = actor.title().await; // Result<String, CallError>
}

pub async fn associated_type_in_last_field(actor: ActorRef<generic::Latest<std::ops::Range<u8>>>) {
    let _reply = actor.title().await; // Result<String, CallError>
}

pub async fn constructed(node: Node) {
    let Ok(actor) = node.spawn_on(node.id(), others::Counter::spawn_create()).await else { return };
    let _reply = actor.add(1).await; // Result<u8, CallError>
}

pub async fn spawned(node: Node) {
    let actor = node.spawn(shop::Shop { stock: 1 });
    let _reply = actor.sell(1).await; // Result<u32, CallError>
    let actor = node.spawn(others::Bare);
    let _reply = actor.title().await; // Result<String, CallError>
    let actor: ActorRef<dyn Sink<char>> = actor.into();
    let _reply = actor.put('a').await; // Result<bool, CallError>
}
