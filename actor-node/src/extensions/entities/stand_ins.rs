//! Tells the other hosts that this member has lost a store, so that they run its entities until it has it again.
//!
//! The member keeps its place in the hash, and names the stand-in to nodes that look for an entity. So nodes that do not
//! know of stand-ins find the entity, too.

use std::{sync::Arc, time::Duration};

use actor_core::{NodeId, SystemError};
use actor_wire::{forms::StoreNews, now};
use tokio::time::sleep;

use super::{names::can_stand_in, table::Entities};
use crate::{
    extensions::cluster::state::board,
    node::{Inner, extension::Extension},
    operations::lookup::{LOOK_UP, Sought},
};

/// How often the news is repeated, and for how long it counts.
const REPEAT_PERIOD: Duration = Duration::from_secs(1);
const NEWS_TIME_MAX: Duration = Duration::from_secs(4);

/// Returns the other members that can run this node's entities of a kind.
pub(crate) fn stand_ins(inner: &Inner, kind: &str) -> Vec<NodeId> {
    board(inner).view().others().filter(|member| can_stand_in(member, kind)).map(|member| member.id()).collect()
}

/// Records whether this node reaches the store of a kind, and notifies the stand-ins. While it does not, that news is
/// repeated, because it expires.
pub(crate) fn set_has_store(inner: &Arc<Inner>, kind: &str, has_store: bool) {
    let moves = &Entities::of(inner).moves;
    if has_store {
        if moves.has_store_again(inner.id, kind) {
            tell_of_store(inner, kind, has_store);
        }
    } else if moves.has_lost_store(inner.id, kind, None) {
        let kind = kind.to_owned();
        inner.clone().run_until_closed(|inner| async move {
            while Entities::of(&inner).moves.lacks_store(inner.id, &kind) {
                tell_of_store(&inner, &kind, has_store);
                sleep(REPEAT_PERIOD).await;
            }
        });
    }
    rebalance(inner, kind);
}

/// Sends the news to each stand-in, as a look-up of a special name.
fn tell_of_store(inner: &Arc<Inner>, kind: &str, has_store: bool) {
    for link in stand_ins(inner, kind).into_iter().filter_map(|node| inner.link_by_id(node).ok()) {
        let news = StoreNews { kind, has_store }.to_name();
        inner.runtimes.run(Box::pin(async move {
            // News that is lost is repeated, or runs out.
            let _ = LOOK_UP.ask_within(&link, &Sought(news, None), REPEAT_PERIOD).await;
        }));
    }
}

/// Handles what a peer reports about its own store.
pub(crate) fn hear_of_store(inner: &Arc<Inner>, peer: NodeId, news: StoreNews<'_>) -> Result<(), SystemError> {
    let StoreNews { kind, has_store } = news;
    if !stand_ins(inner, kind).contains(&peer) {
        return Err(SystemError::UnknownNode { node: peer });
    }
    let moves = &Entities::of(inner).moves;
    if has_store {
        if moves.has_store_again(peer, kind) {
            rebalance(inner, kind);
        }
    } else if moves.has_lost_store(peer, kind, Some(now() + NEWS_TIME_MAX)) {
        rebalance(inner, kind);
        let kind = kind.to_owned();
        // The entities also have to move back if the news just expires.
        inner.clone().run_until_closed(|inner| async move {
            while Entities::of(&inner).moves.lacks_store(peer, &kind) {
                sleep(REPEAT_PERIOD).await;
            }
            Entities::of(&inner).moves.has_store_again(peer, &kind);
            rebalance(&inner, &kind);
        });
    }
    Ok(())
}

/// Has the host of a kind check which of its entities belong on another node now.
fn rebalance(inner: &Inner, kind: &str) {
    if let Some(host) = Entities::of(inner).host(kind) {
        host.rebalance();
    }
}
