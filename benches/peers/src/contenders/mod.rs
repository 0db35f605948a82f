//! One file for each contender. How each one is set up is said in `docs/benchmarks.md`.

#[cfg(feature = "peers")]
mod actix;
mod channel;
mod distributed_actor;
#[cfg(feature = "peers")]
mod kameo;
mod multiplexer;
mod mutex;
#[cfg(feature = "transports")]
mod over;
#[cfg(feature = "transports")]
mod quinn;
#[cfg(feature = "peers")]
mod ractor;
#[cfg(feature = "peers")]
mod ractor_cluster;
mod raw;
#[cfg(feature = "rpc")]
mod tarpc;
#[cfg(feature = "rpc")]
pub(crate) mod tonic;
#[cfg(feature = "peers")]
mod xtra;

#[cfg(feature = "processes")]
use crate::processes;
#[cfg(feature = "actors")]
use crate::savina::{self, peers};
#[cfg(feature = "rpc")]
use crate::waiting::Volo;
use crate::{
    backend,
    contender::{Contender, Kind, OURS},
    waiting,
};

/// Returns all contenders.
pub(crate) fn all() -> Vec<Contender> {
    let ours = Contender::new(Kind::Ours, OURS)
        .actor::<distributed_actor::Near>()
        .backend::<backend::Ours>()
        .remote::<distributed_actor::Far>()
        .waiting::<waiting::Ours>();
    #[cfg(feature = "transports")]
    let ours = ours.over::<over::Over>();
    #[cfg(feature = "actors")]
    let ours = ours.savina(savina::measure_ours);
    #[cfg(feature = "processes")]
    let ours = ours.processes(processes::ours);
    let channel = Contender::new(Kind::Floor, "tokio mpsc").actor::<channel::Channel>().backend::<backend::Channel>();
    #[cfg(feature = "processes")]
    let channel = channel.processes(processes::channels);
    #[cfg_attr(
        not(any(
            feature = "actors",
            feature = "processes",
            feature = "rpc",
            feature = "streams",
            feature = "transports"
        )),
        expect(unused_mut)
    )]
    let mut all = vec![
        ours,
        Contender::new(Kind::Floor, "tokio mutex").service::<mutex::Mutex>(),
        channel,
        Contender::new(Kind::Floor, "raw TCP").remote::<raw::Raw>().in_flight_max(1),
        Contender::new(Kind::Floor, "multiplexer").remote::<multiplexer::Multiplexer>(),
    ];
    #[cfg(feature = "transports")]
    all.extend([
        Contender::new(Kind::Floor, "quinn, a stream for each call").over_alone::<quinn::Streams>("quic"),
        Contender::new(Kind::Floor, "quinn, multiplexer").over_alone::<quinn::Multiplexer>("quic"),
    ]);
    #[cfg(feature = "actors")]
    all.extend(frameworks());
    #[cfg(feature = "processes")]
    all.push(Contender::new(Kind::Peer, "Erlang").processes(processes::erlang));
    #[cfg(feature = "rpc")]
    all.extend([
        Contender::new(Kind::Peer, "tarpc").remote::<tarpc::Far>().waiting::<waiting::Tarpc>(),
        Contender::new(Kind::Peer, "tonic").remote::<tonic::Far>().waiting::<waiting::Tonic>(),
        Contender::new(Kind::Peer, "volo-thrift, multiplexed").remote::<Volo<true>>().waiting::<Volo<true>>(),
        Contender::new(Kind::Peer, "volo-thrift, pooled").remote::<Volo<false>>().waiting::<Volo<false>>(),
    ]);
    #[cfg(feature = "peers")]
    all.push(Contender::new(Kind::Peer, "ractor_cluster").remote::<ractor_cluster::Far>());
    #[cfg(feature = "streams")]
    crate::streams::enter(&mut all);
    all
}

/// The actor frameworks. Without the feature `peers` they run only the Savina suite and the rows with a backend.
#[cfg(feature = "actors")]
fn frameworks() -> [Contender; 4] {
    let xtra = Contender::new(Kind::Peer, "xtra")
        .backend::<backend::Xtra>()
        .savina(savina::measure_peer::<peers::Xtra>)
        .savina_without(peers::NEED_MESSAGE_ORDER);
    let ractor =
        Contender::new(Kind::Peer, "ractor").backend::<backend::Ractor>().savina(savina::measure_peer::<peers::Ractor>);
    let kameo =
        Contender::new(Kind::Peer, "kameo").backend::<backend::Kameo>().savina(savina::measure_peer::<peers::Kameo>);
    let actix =
        Contender::new(Kind::Peer, "actix").backend::<backend::Actix>().savina(savina::measure_peer::<peers::Actix>);
    #[cfg(feature = "peers")]
    let xtra = xtra.actor::<xtra::Near>();
    #[cfg(feature = "peers")]
    let ractor = ractor.actor::<ractor::Near>();
    #[cfg(feature = "peers")]
    let kameo = kameo.actor::<kameo::Near>().remote::<kameo::Far>().in_flight_max(kameo::IN_FLIGHT_MAX);
    #[cfg(feature = "peers")]
    let actix = actix.actor::<actix::Near>();
    [xtra, ractor, kameo, actix]
}
