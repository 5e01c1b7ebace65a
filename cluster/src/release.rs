//! Releases, and which of them can serve together.

use crate::state::Refusal;
use serde::{Deserialize, Serialize};

/// The number of `ClusterVersion::V4`, which this crate can't name. Since `ClusterVersion::V4`.
pub(crate) const V4: u16 = 4;

/// The release of a node, or the one that a cluster was last finalised at.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// The newest cluster version that it supports.
    pub version: u16,
    /// Such as `0.2.0`.
    pub name: String,
}

impl Release {
    /// The first release with a cluster version. Clusters that were founded earlier count as finalised at it.
    pub fn first() -> Release {
        Release { version: 1, name: "0.2.0".to_owned() }
    }

    /// The release assumed for a member that has not restarted since the upgrade to [`Release::first`].
    pub(crate) fn unreported() -> Release {
        Release { version: 1, name: "0.1.0".to_owned() }
    }

    /// Checks compatibility: a release supports its own cluster version and the previous one.
    pub fn check_compatible(&self, finalized: &Release) -> Result<(), Refusal> {
        let release = self.name.clone();
        let needed = finalized.name.clone();
        match self.version.checked_sub(finalized.version) {
            Some(0 | 1) => Ok(()),
            Some(_) => Err(Refusal::ReleaseTooNew { release, needed }),
            None => Err(Refusal::ReleaseTooOld { release, needed }),
        }
    }
}
