//! A row of a file: ready to be used, or rejected with its line and a reason.

use crate::words::was_taken_for_number;
use playbook::base::customer_id::CustomerId;

/// What became of reading one row.
#[derive(Debug)]
pub enum Row {
    /// It can be used.
    Ready(ReadyRow),
    /// It can't be read.
    Rejected(Reject),
}

/// A row that can be used.
#[derive(Debug)]
pub struct ReadyRow {
    /// Its first line in the file.
    pub line: u64,
    /// Whose it is.
    pub customer: CustomerId,
    /// One line of JSON, without its end.
    pub json: Vec<u8>,
    /// The row as it came; `None`: as its JSON.
    pub written: Option<String>,
}

/// A row that is not applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reject {
    /// Its first line in the file.
    pub line: u64,
    /// Whose it is, if that could be read.
    pub customer: Option<String>,
    /// One word, for programs.
    pub code: String,
    /// What is wrong, for people.
    pub detail: String,
    /// The row as it came.
    pub written: String,
    /// The tag that could not take a value.
    pub tag: Option<Box<str>>,
}

impl Reject {
    /// A row of which nothing is known but its line.
    pub fn new(line: u64, code: &str, detail: impl Into<String>) -> Self {
        let (code, detail) = (code.to_owned(), detail.into());
        Reject { line, customer: None, code, detail, written: String::new(), tag: None }
    }
}

/// Names the customer, or rejects the row.
pub fn ready(line: u64, customer: Option<&str>, json: Vec<u8>) -> Row {
    let Some(id) = customer.and_then(CustomerId::new) else {
        let detail = "no customer id of 1 to 128 bytes without control characters";
        return Row::Rejected(Reject::new(line, "bad_customer", detail));
    };
    match was_taken_for_number(id.as_str()) {
        true => Row::Rejected(Reject::new(line, "id_lost_digits", lost_digits(id.as_str()))),
        false => Row::Ready(ReadyRow { line, customer: id, json, written: None }),
    }
}

/// What to do about an id that a spreadsheet or a program took for a number.
pub fn lost_digits(id: &str) -> String {
    format!(
        "the id `{id}` was converted to a number and lost its original form; save its column as text, and \
         export it again"
    )
}
