//! The count of the heap, on which the other tests rely.

use actor_testkit::{Baseline, Heap, alone_in_virtual_time, in_own_process};

#[test]
fn heap_allocations_are_counted_and_leaks_are_found() {
    in_own_process(|| {
        alone_in_virtual_time(async {
            let before = Heap::now();
            let baseline = Baseline::take();
            let mut kept = vec![7_u8; 100_000];
            let now = Heap::now();
            assert!((100_000..110_000).contains(&(now.bytes - before.bytes)), "{before:?} {now:?}");
            assert!(now.pieces > before.pieces && now.allocations > before.allocations);
            kept.reserve_exact(300_000);
            assert!(Heap::now().bytes - before.bytes >= 400_000, "growing is counted");
            let left = baseline.check(100_000).unwrap_err();
            assert!(left.to_string().contains("bytes of heap"), "{left}");
            drop(kept);
            baseline.regained(10_000).await.unwrap();
            let elsewhere = std::thread::spawn(|| vec![1_u8; 50_000]).join().unwrap();
            assert!(Heap::now().bytes - before.bytes >= 50_000, "so are other threads");
            drop(elsewhere);
            baseline.regained(10_000).await.unwrap();
        })
    });
}
