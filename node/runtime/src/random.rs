//! Random numbers.

use aws_lc_rs::rand::{SecureRandom, SystemRandom};
use std::hash::{BuildHasher, RandomState};

/// Cryptographically secure bytes.
pub fn random<const N: usize>() -> Result<[u8; N], String> {
    let mut bytes = [0; N];
    let result = SystemRandom::new().fill(&mut bytes);
    result.map(|()| bytes).map_err(|_| "the operating system's random number generator failed".to_owned())
}

/// A number that only has to differ from others, and may be predictable.
pub fn nonce() -> u64 {
    RandomState::new().hash_one(())
}
