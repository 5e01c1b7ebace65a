//! The process's limit of open files.
//!
//! Each thread of a node takes several descriptors, and each connection one. The default soft limit is 256 on macOS and 1,024 on Linux.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::warn;

/// The limits to try, in this order. macOS reports no hard limit, but may refuse more than the last.
const WANTED: [u64; 3] = [1 << 20, 65_536, 10_240];
/// With fewer, a node on a large machine may not even start.
const ENOUGH: u64 = 1_024;

/// Raises the soft limit as far as the hard limit allows, and warns if that is too little.
pub fn raise_limit() {
    let Rlimit { current: Some(mut limit), maximum } = getrlimit(Resource::Nofile) else { return };

    for wanted in WANTED {
        let allowed = wanted.min(maximum.unwrap_or(u64::MAX));
        if allowed > limit && setrlimit(Resource::Nofile, Rlimit { current: Some(allowed), maximum }).is_ok()
        {
            limit = allowed;
        }
    }

    if limit < ENOUGH {
        warn!(limit, "the hard limit of open files is too low; raise it with `ulimit -Hn` or LimitNOFILE");
    }
}
