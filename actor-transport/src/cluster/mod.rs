//! The cluster as one node sees it.
//!
//! A [`Membership`] finds out who the members are. This module holds what it reports, and what the node provides to it.

mod attempts;
mod board;
mod discovery;
mod event;
mod handle;
mod member;
mod membership;
mod missing;
mod news;
mod placement;
mod view;
mod watched;

#[cfg(feature = "entities")]
pub(crate) use self::member::short_id;
pub(crate) use self::{
    attempts::{Finding, Joiner},
    board::Board,
    discovery::Contained,
    news::MembershipQueue,
};
pub use self::{
    discovery::Discovery,
    event::{ClusterEvent, ClusterEvents},
    handle::{Cluster, WaitError},
    member::{Labels, Member, MemberState},
    membership::{DefaultMembership, Host, Membership},
    news::News,
    placement::{ByKey, Placement, RandomMember, WithLabel},
    view::{ClusterView, Named},
    watched::Watched,
};
