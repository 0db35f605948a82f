#[cfg(feature = "cluster")]
pub use actor_cluster::{
    Assigned, Claim, DnsName, Gossip, Key, LeastLoaded, Listing, Registry, Router, Singleton, Times,
};
pub use actor_node::cluster::{
    ByKey, Cluster, ClusterEvent, ClusterEvents, ClusterView, Discovery, Host, Labels, Member, MemberState, Membership,
    Named, News, Placement, RandomMember, WaitError, WithLabel,
};
