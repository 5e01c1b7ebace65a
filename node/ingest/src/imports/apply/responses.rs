//! The lines of an import of responses: results of contacts, and the history of another tool.

use super::{BadLine, ObjectLines, parse_customer_id};
use crate::imports::apply::relay::ImportFormat;
use engine::turn::Command;
use node_api::response_import::ResponseLine;
use playbook::base::customer_id::CustomerId;

pub(crate) const RESPONSE_LINES: ObjectLines<ResponseLine, Command> =
    ObjectLines { format: ImportFormat::Responses, validate };

fn validate(line: ResponseLine) -> Result<(CustomerId, Command), BadLine> {
    let customer = parse_customer_id(&line.customer)?;
    match line.into_command() {
        Ok(command) => Ok((customer, command)),
        Err(error) => Err(BadLine::invalid_field(customer.as_str(), error)),
    }
}
