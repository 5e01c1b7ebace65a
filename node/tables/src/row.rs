//! A row of a file: ready to be used, or rejected with its line and a reason.

use crate::cell_values::is_corrupt_customer_id;
use crate::line_totals::LineTotals;
use playbook::base::customer_id::CustomerId;

/// The result of parsing one row.
#[derive(Debug)]
pub enum Row {
    Ready(ReadyRow),
    Rejected(Reject),
}

/// A parsed row, ready to import.
#[derive(Debug)]
pub struct ReadyRow {
    /// The line on which the row starts.
    pub line: u64,
    pub customer: CustomerId,
    /// One line of JSON, without the line terminator.
    pub json: Vec<u8>,
    /// The original text, or `None` if it equals `json`.
    pub raw: Option<String>,
}

/// Like a [`ReadyRow`], for a node that finds the id itself.
#[derive(Debug)]
pub struct ImportLine {
    pub line: u64,
    pub json: Vec<u8>,
    pub raw: Option<String>,
}

impl Row {
    /// For a file whose lines are numbered after those of others.
    #[must_use]
    pub fn with_line_offset(mut self, offset: u64) -> Row {
        let (Row::Ready(ReadyRow { line, .. }) | Row::Rejected(Reject { line, .. })) = &mut self;
        *line += offset;
        self
    }

    /// A row whose part another row has is skipped like one that fails `when`.
    pub(crate) fn with_total(self, totals: &LineTotals) -> Row {
        let Row::Ready(row) = self else { return self };
        match totals.apply(row.line, row.json) {
            Some(json) => Row::Ready(ReadyRow { json, ..row }),
            None => Row::Rejected(Reject::new(row.line, Reject::FILTERED, String::new())),
        }
    }

    pub(crate) fn into_line(self) -> Result<ImportLine, Reject> {
        match self {
            Row::Ready(ReadyRow { line, json, raw, .. }) => Ok(ImportLine { line, json, raw }),
            Row::Rejected(reject) => Err(reject),
        }
    }
}

/// A row that is not applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reject {
    /// The line on which the row starts.
    pub line: u64,
    /// The customer id, if it could be read.
    pub customer: Option<String>,
    /// A machine-readable error code.
    pub code: String,
    /// A human-readable description of the error.
    pub detail: String,
    /// The original text of the row.
    pub raw: String,
    /// Set if a cell could not be read.
    pub cell: Option<Box<BadCell>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadCell {
    /// The tag whose value was invalid.
    pub tag: Option<String>,
    /// The mapping's key that says how such a cell is written.
    pub key: Option<&'static str>,
}

impl Reject {
    /// The code of a row that a source's `when` skips. It is no error, but counts towards the file's trailer and checkpoint.
    pub const FILTERED: &str = "filtered";

    /// The outcome of a row that does not pass a source's `when`.
    pub fn from_filter(line: u64, passes: Result<bool, String>) -> Option<Reject> {
        match passes {
            Ok(true) => None,
            Ok(false) => Some(Reject::new(line, Reject::FILTERED, String::new())),
            Err(detail) => Some(Reject::new(line, "bad_value", detail)),
        }
    }

    /// Creates a rejection without a customer, original text or cell.
    pub fn new(line: u64, code: &str, detail: impl Into<String>) -> Self {
        let code = code.to_owned();
        let detail = detail.into();
        Reject { line, customer: None, code, detail, raw: String::new(), cell: None }
    }

    /// The tag whose value was invalid.
    pub fn tag(&self) -> Option<&str> {
        self.cell.as_ref()?.tag.as_deref()
    }
}

/// Builds a row, which is rejected if the customer id is invalid.
pub fn validated_row(line: u64, customer: Option<&str>, json: Vec<u8>) -> Row {
    let Some(id) = customer.and_then(CustomerId::new) else {
        let detail = "no customer id of 1 to 128 bytes without control characters";
        return Row::Rejected(Reject::new(line, "bad_customer", detail));
    };
    if is_corrupt_customer_id(id.as_str()) {
        Row::Rejected(Reject::new(line, "id_lost_digits", lost_digits_message(id.as_str())))
    } else {
        Row::Ready(ReadyRow { line, customer: id, json, raw: None })
    }
}

/// The error message for an id that a spreadsheet or program converted to a number.
pub fn lost_digits_message(id: &str) -> String {
    format!(
        "the id `{id}` was converted to a number and lost its original form; save its column as text, and \
         export it again"
    )
}
