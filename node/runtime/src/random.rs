//! Cryptographically secure random numbers.

use tokio_rustls::rustls::crypto::ring;

pub fn random<const N: usize>() -> Result<[u8; N], String> {
    let mut bytes = [0; N];
    let result = ring::default_provider().secure_random.fill(&mut bytes);
    result.map(|()| bytes).map_err(|_| "the operating system's random number generator failed".to_owned())
}
