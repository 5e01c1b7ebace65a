//! Counts the events of each customer, in constant memory. Hash collisions can only raise a count.

use crate::cmd::import::opened_file::OpenedFile;
use crate::error::Failure;
use node_tables::row::Row;

/// They take 4 MB.
const COUNTERS: usize = 1 << 20;

pub(super) struct EventCounts(Vec<u32>);

impl Default for EventCounts {
    fn default() -> Self {
        EventCounts(vec![0; COUNTERS])
    }
}

impl EventCounts {
    /// Returns the count of the row's customer, or 0 if it has none.
    pub fn add(&mut self, row: &std::io::Result<Row>) -> u32 {
        let Ok(Row::Ready(row)) = row else { return 0 };
        let count = &mut self.0[row.customer.hash64() as usize % COUNTERS];
        *count += 1;
        *count
    }
}

pub(super) fn events_per_customer_max(file: &mut OpenedFile) -> Result<u64, Failure> {
    let mut counts = EventCounts::default();
    let (rows, bar) = file.rows()?;
    let count_max = rows.take_while(Result::is_ok).map(|row| counts.add(&row)).max();
    bar.finish_and_clear();
    Ok(count_max.unwrap_or_default().into())
}
