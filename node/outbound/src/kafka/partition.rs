//! Maps a customer to the partition that Kafka's Java client would choose for the same key.
//!
//! It is computed here so that a partition without a leader can be detected.

/// The partition of a key in a topic with `count` partitions.
pub fn partition_of(key: &[u8], count: usize) -> usize {
    // Treat zero partitions as one, to avoid dividing by zero.
    (murmur2(key) & 0x7fff_ffff) as usize % count.max(1)
}

/// MurmurHash2 by Austin Appleby, with Kafka's seed.
fn murmur2(bytes: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const M: u32 = 0x5bd1_e995;
    let mut hash = SEED ^ bytes.len() as u32;
    let (words, rest) = bytes.as_chunks::<4>();
    for word in words {
        let mixed = u32::from_le_bytes(*word).wrapping_mul(M);
        hash = hash.wrapping_mul(M) ^ (mixed ^ (mixed >> 24)).wrapping_mul(M);
    }
    if !rest.is_empty() {
        let last = rest.iter().rev().fold(0, |last, byte| last << 8 | u32::from(*byte));
        hash = (hash ^ last).wrapping_mul(M);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(M);
    hash ^ (hash >> 15)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_matches_the_java_client() {
        let check = |key: &str, expected: u32| assert_eq!(murmur2(key.as_bytes()), expected, "{key}");
        check("kafka", 0xd067_cf64);
        check("giberish123456789", 0x8f55_2b0c);
        check("1234", 0x9fc9_7b14);
        check("234", 0xe7c0_09ca);
        check("34", 0x8739_30da);
        check("4", 0x5a4b_5ca1);
        check("PreAmbleWillBeRemoved,ThePrePartThatIs", 0x7842_4f1c);
        check("", 0x106e_08d9);
    }

    #[test]
    fn every_key_has_a_partition() {
        for count in [0, 1, 3, 12] {
            let partitions = (0..200).map(|n| partition_of(format!("c{n}").as_bytes(), count));
            let highest = partitions.max().expect("some");
            assert_eq!(highest, count.max(1) - 1, "{count} partitions");
        }
    }
}
