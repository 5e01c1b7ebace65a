//! Done rows with the same customer, product and start, such as two SIMs that were bought together.
//!
//! They are one holding, and the later row would set its end. The customer would then own neither if the later one has ended, so only
//! the rows that last longest are imported.

use playbook::Timestamp;
use std::collections::HashMap;
use std::{fmt, io};

/// A done row: the hash of its customer, product and start, and its end.
pub(crate) type HoldingRow = (u64, Timestamp);

#[derive(Clone, Debug, Default)]
pub(crate) struct TwinRows {
    /// The latest end of the purchases whose rows have different ones.
    longest: HashMap<u64, Timestamp>,
    shorter_count: usize,
}

impl TwinRows {
    /// Reads the table twice, unless no row ends. Meanwhile it keeps 16 bytes for each row that does.
    pub fn read<R: Iterator<Item = HoldingRow>>(rows: impl Fn() -> io::Result<R>) -> io::Result<TwinRows> {
        let mut ending = Vec::from_iter(rows()?.filter(|(_, end)| *end != Timestamp::MAX));
        if ending.is_empty() {
            return Ok(TwinRows::default());
        }
        ending.sort_unstable();

        let mut twins = TwinRows::default();
        for (purchase, end) in rows()? {
            let earliest = ending.get(ending.partition_point(|(other, _)| *other < purchase));
            if earliest.is_some_and(|(other, earliest_end)| *other == purchase && *earliest_end < end) {
                let longest = twins.longest.entry(purchase).or_insert(end);
                *longest = end.max(*longest);
            }
        }
        twins.shorter_count = ending.into_iter().filter(|row| twins.is_shorter(*row)).count();
        Ok(twins)
    }

    pub fn is_empty(&self) -> bool {
        self.longest.is_empty()
    }

    pub fn is_shorter(&self, (purchase, end): HoldingRow) -> bool {
        self.longest.get(&purchase).is_some_and(|longest| end < *longest)
    }
}

/// The part of a table's summary.
impl fmt::Display for TwinRows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.shorter_count {
            0 => Ok(()),
            count => write!(
                f,
                "; rows skipped for a longer one with the same customer, product and start: {count}"
            ),
        }
    }
}
