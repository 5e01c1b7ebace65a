//! Counts the rows that an import would reject, so that the setup accepts no file that then loads nothing.

use super::questions::SetupError;
use node_tables::export::Role;
use node_tables::row::{Reject, Row};

#[derive(Default)]
pub(super) struct Rejects {
    ready_count: u64,
    rejected_count: u64,
    first: Option<Reject>,
}

impl Rejects {
    pub fn count(&mut self, row: &Row) {
        match row {
            Row::Ready(_) => self.ready_count += 1,
            Row::Rejected(reject) if reject.code == Reject::FILTERED => {}
            Row::Rejected(reject) => {
                self.rejected_count += 1;
                self.first.get_or_insert_with(|| reject.clone());
            }
        }
    }

    /// A warning, or an error if most rows are rejected.
    pub fn check(&self, role: Role) -> Result<Option<String>, SetupError> {
        let Some(first) = &self.first else { return Ok(None) };
        let problem = format!(
            "an import will reject {} of {} rows, the first in line {}: {}",
            self.rejected_count,
            self.rejected_count + self.ready_count,
            first.line,
            first.detail
        );
        if self.rejected_count > self.ready_count {
            return Err(SetupError::new(role, problem));
        }
        Ok(Some(format!("{}: {problem}", role.as_str())))
    }
}
