//! What becomes of the calls and messages that wait for a stored actor which has moved to another node.

use std::any::Any;

use actor_wire::{FOR_EVER, drop_safely, lock, now_or_never, system_error};

use crate::{
    ActorSystem, DeadLetter, MethodInfo, RemoteCall, SystemError,
    cell::{ActorCell, Envelope, parts::CallParts},
    system::{encoding::record_with, report},
};

/// Forwards a one-way message. A call fails with `moved`, and its caller sends it again.
pub(super) fn pass_on<S: ActorSystem>(cell: &ActorCell<S>, mail: Envelope<S>, moved: &SystemError) {
    let Envelope::Job(mut job) = mail else { return cell.refuse(mail, moved.clone()) };
    let reply_to = job.head.call.as_ref().and_then(|call| call.answer.as_ref());
    let is_one_way = reply_to.is_none_or(|to| to.is_one_way());
    if let Some(method) = job.head.method
        && is_one_way
        && let Some(args) = job.work.take_arguments()
    {
        return forward(cell, method, args, job.head.call.take());
    }
    // Give the arguments back to a local caller, which needs them to send the call again.
    if let Some(unsent) = job.head.call.as_ref().and_then(|call| call.unsent.as_ref()) {
        *lock(&unsent.0) = job.work.take_arguments();
    }
    cell.refuse(job.into(), moved.clone());
}

/// Encodes a one-way message, and sends it through the system to the actor's new node.
fn forward<S: ActorSystem>(
    cell: &ActorCell<S>,
    method: &'static MethodInfo,
    mut args: Box<dyn Any + Send>,
    parts: Option<Box<CallParts>>,
) {
    let CallParts { answer, mut header, .. } = parts.map(|parts| *parts).unwrap_or_default();
    if header.deadline.is_none() {
        header.timeout = FOR_EVER;
    }
    let system = cell.system.clone();
    let id = cell.id.clone();
    let entry = cell.entry(method);
    let mut forwarding = Box::pin(async move {
        let sent = match entry.and_then(|entry| Some((entry.types, entry.record?))) {
            Some((types, record)) => {
                let call = RemoteCall::of(header, Some(types));
                let recorded = record_with(&system, &id, method, &mut |encoder| record(&mut *args, encoder));
                match recorded {
                    Ok(encoder) => system.remote_call_void(&id, method, encoder, call).await,
                    Err(error) => Err(error),
                }
            }
            None => Err(SystemError::UnknownMethod { method: method.name().into() }.into()),
        };
        drop_safely(args);
        match (sent, answer) {
            (Ok(()), Some(answer)) => answer.forwarded(),
            (Ok(()), None) => {}
            (Err(error), Some(answer)) => answer.fail(system_error(&error)),
            (Err(error), None) => {
                report(&system, DeadLetter::new(id.to_string(), method.name(), system_error(&error)));
            }
        }
    });
    // The first poll sends the message, so that messages keep their order.
    if now_or_never(forwarding.as_mut()).is_none() {
        cell.run_task(forwarding);
    }
}
