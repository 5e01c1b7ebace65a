//! The cluster version, which determines the formats that this process may write.
//!
//! Code that writes anything that the previous release cannot read, or would lose, first asks [`ClusterVersion::is_active`]. Code
//! that reads never asks, because another node may have learned of the new version first. Neither does the engine: a turn is passed
//! its version, and a decision its revision.
//!
//! The version is global, like the binary that it describes, and only rises. `node_runtime::version` sets it, to this release's
//! or the previous one's.

use std::sync::atomic::{AtomicU16, Ordering};

/// Only tests change it.
static SUPPORTED: AtomicU16 = AtomicU16::new(ClusterVersion::LATEST.0);
/// 0 until the process has opened a store.
static ACTIVE: AtomicU16 = AtomicU16::new(0);

/// A set of formats. Each minor or major release adds one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterVersion(pub u16);

impl ClusterVersion {
    /// The formats of release 0.2.
    pub const V1: ClusterVersion = ClusterVersion(1);
    /// The formats of release 0.3.
    pub const V2: ClusterVersion = ClusterVersion(2);
    /// The formats of release 0.4.
    pub const V3: ClusterVersion = ClusterVersion(3);
    /// The formats of release 0.5.
    pub const V4: ClusterVersion = ClusterVersion(4);
    /// The formats of release 0.6.
    pub const V5: ClusterVersion = ClusterVersion(5);
    /// The formats of release 0.7.
    pub const V6: ClusterVersion = ClusterVersion(6);
    /// The formats of release 0.8.
    pub const V7: ClusterVersion = ClusterVersion(7);
    /// The formats of this release.
    pub const LATEST: ClusterVersion = ClusterVersion::V7;
    /// A made-up next release for the upgrade drill. It adds a column, and to playbooks a key, a value, a function and a filter.
    #[cfg(feature = "test-util")]
    pub const TEST: ClusterVersion = ClusterVersion(ClusterVersion::LATEST.0 + 1);

    /// Whether this version's formats may be written: all nodes can read them, and none can be rolled back.
    #[inline]
    pub fn is_active(self) -> bool {
        self <= ClusterVersion::active()
    }

    /// Whether this process can read this version's formats.
    pub fn is_supported(self) -> bool {
        self <= ClusterVersion::supported()
    }

    /// The newest version that may be written. A process without a store, such as `playbook check`, may use all that it supports.
    pub fn active() -> ClusterVersion {
        match ACTIVE.load(Ordering::Acquire) {
            0 => ClusterVersion::supported(),
            number => ClusterVersion(number),
        }
    }

    /// The newest version that this process can read.
    pub fn supported() -> ClusterVersion {
        ClusterVersion(SUPPORTED.load(Ordering::Acquire))
    }

    /// Permits this version's formats from now on.
    pub fn activate(self) {
        ACTIVE.fetch_max(self.0, Ordering::AcqRel);
    }

    /// Makes this process act as a release that supports [`ClusterVersion::TEST`].
    #[cfg(feature = "test-util")]
    pub fn support_test_release() {
        SUPPORTED.store(ClusterVersion::TEST.0, Ordering::Release);
    }
}

/// The names in a part of the playbook language, each with the version that introduced it.
pub type VersionedNames = [(&'static str, ClusterVersion)];

/// The version that introduced a name; `None` if this release does not know the name.
pub fn introduced_in(names: &VersionedNames, name: &str) -> Option<ClusterVersion> {
    names
        .iter()
        .find(|(candidate, since)| *candidate == name && since.is_supported())
        .map(|(_, since)| *since)
}
