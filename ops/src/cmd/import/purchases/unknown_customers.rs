//! Counts the customers of a file that the node does not know, which shows a file with the wrong ids.

use crate::client::Client;
use crate::output::{format_count, print_status};
use node_api::import::ImportAnswer;
use node_tables::row::Row;
use std::collections::HashSet;

/// The ids of one request.
const REQUEST_BYTES: usize = 256 << 10;

pub struct UnknownCustomers {
    client: Client,
    seen: HashSet<u64>,
    /// Lines that have only a customer, which no release would import.
    unsent: String,
    /// `None` without a node that can tell.
    unknown_count: Option<u64>,
}

impl UnknownCustomers {
    pub fn new(client: &Client) -> Self {
        let client = client.clone().without_retries();
        UnknownCustomers { client, seen: HashSet::new(), unsent: String::new(), unknown_count: Some(0) }
    }

    pub fn count(&mut self, row: &Row) {
        if let (Some(_), Row::Ready(row)) = (self.unknown_count, row)
            && self.seen.insert(row.customer.hash64())
        {
            self.unsent += &format!("{}\n", serde_json::json!({"customer": row.customer.as_str()}));
            if self.unsent.len() >= REQUEST_BYTES {
                self.send();
            }
        }
    }

    pub fn print(mut self) {
        self.send();
        if let Some(count) = self.unknown_count {
            let advice =
                if count > 0 { ". The import creates them, so check the format of their ids" } else { "" };
            print_status(&format_args!(
                "unknown customers: {} of {}{advice}",
                format_count(count),
                format_count(self.seen.len() as u64)
            ));
        }
    }

    fn send(&mut self) {
        let lines = std::mem::take(&mut self.unsent);
        if !lines.is_empty() {
            let response = self
                .client
                .post_lines::<ImportAnswer>("/v1/imports/purchases?dry_run=true", lines.as_bytes());
            let response = response
                .ok()
                .map(|response| response.into_inner())
                .filter(|response| response.rejected_count == 0);
            self.unknown_count =
                self.unknown_count.zip(response).map(|(count, response)| count + response.unknown_customers);
        }
    }
}
