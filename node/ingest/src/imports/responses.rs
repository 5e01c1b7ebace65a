//! The lines of an import of responses: results of contacts, and the history of another tool.

use super::{BadLine, ImportLines, parse_customer_id, read_object};
use crate::import_relay::ImportFormat;
use crate::lines::{Line, LineFormat};
use engine::turn::Command;
use node_api::import::RejectedLine;
use node_api::response_import::ResponseLine;
use node_api::strict;
use playbook::base::customer_id::CustomerId;

#[derive(Clone)]
pub(super) struct ResponseLines;

impl ImportLines for ResponseLines {
    fn format(&self) -> ImportFormat {
        ImportFormat::Responses
    }
}

impl LineFormat for ResponseLines {
    type Parsed = Command;
    type Rejected = RejectedLine;

    fn parse(&self, line: Line) -> Result<(CustomerId, Command), RejectedLine> {
        let index = line.index;
        read_object(line).and_then(validate).map_err(|invalid| invalid.into_rejected(index))
    }

    fn parse_without_diagnostics(&self, line: &Line) -> Option<(CustomerId, Command)> {
        validate(strict::object_without_diagnostics(line.text.as_ref().ok()?)?).ok()
    }
}

fn validate(line: ResponseLine) -> Result<(CustomerId, Command), BadLine> {
    let customer = parse_customer_id(&line.customer)?;
    match line.into_command() {
        Ok(command) => Ok((customer, command)),
        Err(error) => Err(BadLine::invalid_field(customer.as_str(), error)),
    }
}
