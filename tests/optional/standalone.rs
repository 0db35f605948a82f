//! The memory of standalone actors.

use actor_testkit::{Baseline, Heap, alone_in_virtual_time, in_own_process};
use distributed_actor::{distributed_actor, standalone};

struct Idle;

#[distributed_actor]
impl Idle {
    #[local]
    fn ping(&self) {}
}

#[test]
fn standalone_actors_take_little_memory_and_give_it_back() {
    const ACTORS: usize = 1000;
    in_own_process(|| {
        alone_in_virtual_time(async {
            let baseline = Baseline::take();
            let before = Heap::now();
            let actors: Vec<_> = (0..ACTORS).map(|_| standalone::spawn(Idle)).collect();
            for actor in &actors {
                actor.ping().await.unwrap();
            }
            let each = (Heap::now().bytes - before.bytes) / ACTORS;
            assert!(each < 1000, "{each} bytes for each actor");
            drop(actors);
            // The memory of some ended states is kept for the next ones.
            baseline.regained(400_000).await.unwrap();
            let baseline = Baseline::take();
            for _ in 0..20 {
                standalone::spawn(Idle).ping().await.unwrap();
                baseline.regained(4096).await.unwrap();
            }
        });
    });
}
