//! Checks whether a file may replace a blocklist or an audience. A replacement removes every entry missing from the file, so a wrong or
//! misparsed file must be rejected as a whole.

use crate::fields::RowKind;

/// One invalid address is tolerated per this many rows. Registers contain a few, and rejecting the file would keep new opt-outs from
/// applying.
const ROWS_PER_INVALID_ADDRESS: u64 = 100;
/// A list of this size is not expected to halve from one file to the next.
const STABLE_SIZE_MIN: u64 = 20;

/// The outcomes of the rows of a list. Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ListCounts {
    /// Valid addresses, or ids of customers.
    pub accepted: u64,
    /// Ids that no customer has.
    pub unknown: u64,
    pub rejected: u64,
}

impl ListCounts {
    pub fn rows(&self) -> u64 {
        self.accepted + self.unknown + self.rejected
    }

    /// Checks that these rows may replace a list whose last file had `previous` entries.
    pub fn check_replacement(&self, kind: RowKind, previous: Option<u64>) -> Result<(), String> {
        let ListCounts { accepted, unknown, rejected } = *self;
        let rows = self.rows();
        let tolerated = if kind == RowKind::Addresses { rows.div_ceil(ROWS_PER_INVALID_ADDRESS) } else { 0 };
        if rows == 0 {
            return Err("the file has no rows".to_owned());
        }
        if rejected > tolerated || rejected * 2 >= rows {
            return Err(format!("{rejected} of {rows} rows are invalid"));
        }
        if unknown > accepted {
            return Err(format!("{unknown} of {rows} rows name no customer"));
        }
        match previous {
            Some(previous) if previous >= STABLE_SIZE_MIN && accepted * 2 < previous => {
                Err(format!("the file has {accepted} entries, and the previous one had {previous}"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use RowKind::{Addresses, Customers};

    #[test]
    fn suspicious_file_cannot_replace_a_list() {
        for (kind, [accepted, unknown, rejected], previous, may_replace) in [
            (Customers, [1, 0, 10], None, false),
            (Customers, [999, 0, 1], None, false),
            (Customers, [1, 10, 0], None, false),
            (Customers, [10, 1, 0], None, true),
            (Addresses, [0, 0, 0], None, false),
            (Addresses, [0, 0, 1], None, false),
            (Addresses, [990, 0, 10], None, true),
            (Addresses, [989, 0, 11], None, false),
            (Addresses, [499, 0, 0], Some(1_000), false),
            (Addresses, [500, 0, 0], Some(1_000), true),
        ] {
            let counts = ListCounts { accepted, unknown, rejected };
            assert_eq!(counts.check_replacement(kind, previous).is_ok(), may_replace, "{kind:?} {counts:?}");
        }
    }
}
