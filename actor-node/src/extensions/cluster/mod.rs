//! The cluster as one node sees it.
//!
//! A [`Membership`] finds out who the members are. This module holds what it reports, and what the node provides to it.

pub(crate) mod attempts;
pub(crate) mod board;
pub(crate) mod discovery;
pub(crate) mod event;
pub(crate) mod handle;
pub(crate) mod join;
pub(crate) mod member;
pub(crate) mod member_log;
pub(crate) mod membership;
pub(crate) mod missing;
pub(crate) mod news;
pub(crate) mod placement;
pub(crate) mod state;
pub(crate) mod view;
pub(crate) mod watched;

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
