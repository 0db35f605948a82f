//! The compressed form of a message, for seeded random messages.

use actor_wire::{
    EncodeBuffer,
    compression::{DecompressError, decompress, plain_length},
};
use distributed_actor::{Bytes, Compression};

use super::Random;

/// Returns the compressed form of a message that is one part.
fn compress(plain: &[u8]) -> Option<Bytes> {
    let mut message = EncodeBuffer::new();
    message.put_slice(plain);
    let whole = 0..plain.len();
    message.compress(Compression::Lz4, &[whole]);
    Some(message.compressed()?.payload.clone())
}

#[test]
fn any_pieces_and_parts_come_back_as_they_were() {
    let mut shrunk = 0;
    for seed in 0..200 {
        let mut random = Random(seed);
        let mut message = EncodeBuffer::new();
        for _ in 0..random.below(6) {
            let length_max = random.pick(&[10, 10, 100, 3000, 3000, 3000, 20_000, 150_000]);
            let length = random.below(length_max);
            message.put_bytes(random.data(length));
        }
        let mut ends: Vec<_> = (0..2 * random.below(4)).map(|_| random.below(message.len() + 1)).collect();
        ends.extend([0, message.len()]);
        ends.sort_unstable();
        let parts: Vec<_> = ends.chunks(2).map(|ends| ends[0]..ends[1]).collect();
        message.compress(Compression::Lz4, &parts);
        let Some(compressed) = message.compressed().cloned() else { continue };
        shrunk += 1;
        let plain = message.into_bytes();
        assert!(compressed.payload.len() < plain.len(), "seed {seed}");
        assert_eq!(plain_length(&compressed.payload), Some(plain.len() as u64), "seed {seed}");
        assert!(decompress(compressed.algorithm, &compressed.payload) == Ok(plain), "seed {seed}");
    }
    assert!(shrunk > 80, "{shrunk}");
}

#[test]
fn messages_at_the_border_of_a_block_come_back_as_they_were() {
    for length in [128 * 1024 - 1, 128 * 1024, 128 * 1024 + 1, 256 * 1024 + 20] {
        let plain = Random(1).log(length);
        assert!(decompress(Compression::Lz4, &compress(plain.as_bytes()).unwrap()).unwrap() == plain);
    }
}

#[test]
fn the_sample_finds_logs_and_patterns_and_passes_over_noise() {
    for seed in 0..100 {
        let mut random = Random(seed);
        let length = 1024 + random.below(8000);
        assert!(compress(&random.noise(length)).is_none(), "seed {seed}");
        assert!(compress(random.log(length).as_bytes()).is_some(), "seed {seed}");
        let period = 1 + random.below(length / 3);
        let pattern = random.noise(period).repeat(length / period);
        assert!(compress(&pattern).is_some(), "seed {seed}");
        let half_noise = [random.noise(length), random.log(length).into()].concat();
        assert!(compress(&half_noise).is_some(), "seed {seed}");
    }
}

#[test]
fn a_damaged_message_fails_or_has_the_length_that_it_claims() {
    let mut failures = 0;
    for seed in 0..500 {
        let mut random = Random(seed);
        let mut payload = compress(random.log(2000).as_bytes()).unwrap().to_vec();
        let cut = random.below(payload.len());
        assert!(decompress(Compression::Lz4, &payload[..cut]).is_err(), "seed {seed}");
        payload[cut] ^= 1 << random.below(8);
        let Some(claimed) = plain_length(&payload).filter(|claimed| *claimed < 1 << 20) else { continue };
        match decompress(Compression::Lz4, &payload) {
            Ok(plain) => assert_eq!(plain.len() as u64, claimed, "seed {seed}"),
            Err(_) => failures += 1,
        }
    }
    assert!(failures > 50, "{failures}");
}

#[test]
fn a_length_that_the_blocks_cannot_have_is_refused_before_it_is_allocated() {
    // No machine could allocate this much.
    let claimed = usize::MAX;
    let payload = [&[0xff; 9][..], &[1], &[1, 1, 7]].concat();
    assert_eq!(decompress(Compression::Lz4, &payload), Err(DecompressError::Shorter { claimed, length: 1 }));
    // One byte claims to be a block of 128 KiB.
    let payload = [&[0xff; 9][..], &[1], &[0x80, 0x80, 8, 1, 7]].concat();
    assert_eq!(decompress(Compression::Lz4, &payload), Err(DecompressError::Block { claimed: 128 * 1024 }));
    // Zeros shrink the most.
    let zeros = vec![0; 300_000];
    assert!(decompress(Compression::Lz4, &compress(&zeros).unwrap()).unwrap() == zeros);
}
