//! Turns the lines of an import into commands, sends each to the owner of its customer, and counts the outcomes.

pub(crate) mod relay;
pub(crate) mod tally;
mod events;
pub(crate) mod tag_lines;
pub(crate) mod consents;
pub(crate) mod aliases;
pub(crate) mod responses;
pub(crate) mod purchases;
pub(crate) mod order_owners;
pub(crate) mod source_lines;
pub(crate) mod subjects;

use crate::lines::{Line, LineFormat};
use aliases::ALIAS_LINES;
use consents::ConsentLines;
use engine::profile::undated;
use engine::turn::Command;
use node_api::import::{ContactLine, RejectedLine};
use node_api::import_history::ImportCounts;
use node_api::limits::{FieldError, elide_middle};
use node_api::strict;
use node_runtime::call_error::Applied;
use node_tables::cell_values::is_corrupt_customer_id;
use node_tables::fields::RowKind;
use node_tables::row::{Reject, lost_digits_message};
use node_web::error::Problem;
use node_web::{Core, request};
use playbook::base::customer_id::CustomerId;
use playbook::sources::UnknownSubjects;
use playbook::{Playbook, Timestamp};
use purchases::PURCHASE_LINES;
use relay::{ImportFormat, PartialResult};
use responses::RESPONSE_LINES;
use serde::de::DeserializeOwned;
use source_lines::Admission;
use tag_lines::{TagLines, tag_command};
use tally::ImportTally;

/// Applies the rows of an import and counts their outcomes.
pub(crate) trait RowTally {
    /// Removes the body's header from these lines, if they begin with it.
    fn take_header(&mut self, _lines: &mut Vec<Line>) -> Result<(), Problem> {
        Ok(())
    }
    /// Marks the rows as history, if they are events.
    fn treat_as_history(&mut self) {}
    /// Sends lines to their customers.
    async fn apply(&mut self, core: &Core, lines: Vec<Line>) -> Result<(), Problem>;
    /// Sets whether the lines that are sent next may have been applied before.
    fn set_earlier_attempt(&mut self, applied: Applied);
    /// Counts a row that can't be read.
    fn reject(&mut self, core: &Core, reject: Reject);
    /// Stores the description of the body's detected format, and the options that do not apply to it.
    fn set_detected_format(&mut self, description: Option<String>, ignored: Vec<String>);
    /// Stores the result of a dry run of purchases.
    fn set_unknown_customers(&mut self, _count: u64) {}
    /// The outcomes so far.
    fn counts(&self) -> ImportCounts;
    /// Whether a call has failed, so that some rows have no outcome.
    fn has_failures(&self) -> bool;
    /// The format with which another node parses relayed lines.
    fn format(&self) -> ImportFormat;
    /// Merges another node's encoded result. Returns `None` if it can't be decoded.
    fn merge(&mut self, partial: &[u8]) -> Option<()>;
}

/// Applies lines relayed by another node, and returns the encoded [`PartialResult`].
pub(crate) async fn apply_relayed(core: &Core, format: ImportFormat, lines: Vec<Line>) -> Option<Vec<u8>> {
    async fn apply<F: ImportLines>(
        core: &Core,
        format: F,
        source: Option<UnknownSubjects>,
        lines: Vec<Line>,
    ) -> Option<Vec<u8>> {
        let mut tally = ImportTally::with_source(format, source);
        tally.apply(core, lines).await.ok()?;
        Some(PartialResult::encode(tally.response, tally.failed_count, tally.first_failure))
    }
    let (format, source) = match format {
        ImportFormat::Source { rows, rejects_unknown: true } => (*rows, Some(UnknownSubjects::Reject)),
        ImportFormat::Source { rows, rejects_unknown: false } => (*rows, Some(UnknownSubjects::Create)),
        format => (format, None),
    };
    let active = core.node.playbook();
    match format {
        ImportFormat::Source { .. } => None,
        ImportFormat::Tags { header } => {
            apply(core, TagLines::for_relay(active, header).ok()?, source, lines).await
        }
        ImportFormat::Aliases => apply(core, ALIAS_LINES, source, lines).await,
        ImportFormat::Responses => apply(core, RESPONSE_LINES, source, lines).await,
        ImportFormat::Purchases => apply(core, PURCHASE_LINES, source, lines).await,
        ImportFormat::Contacts => apply(core, CONTACT_LINES, source, lines).await,
        ImportFormat::Consents { now, mapping, marker } => {
            apply(core, ConsentLines::new(now, marker, active, mapping).ok()?, source, lines).await
        }
        ImportFormat::Events => events::apply_relayed(core, None, lines).await,
        ImportFormat::History(history) => events::apply_relayed(core, Some(history), lines).await,
    }
}

/// Parses a line of consents, or else of tags, as its import would at `now`. It needs no node.
pub fn read_profile_line(
    line: Line,
    kind: RowKind,
    playbook: &Playbook,
    now: Timestamp,
) -> Result<(CustomerId, Command), RejectedLine> {
    let index = line.index;
    if kind == RowKind::Consents {
        let lines = ConsentLines::new(now, Some(undated::marker(0)), None, None);
        return lines.expect("there is no mapping to reject").parse(line);
    }
    let command = read_object(line).and_then(|line| tag_command(line, |tag| Some(playbook.tag(tag)?.kind)));
    command.map_err(|invalid| invalid.into_rejected(index))
}

/// Each customer's lines, with their indexes in the body.
pub(crate) type ByCustomer<T> = Vec<(CustomerId, Vec<(u64, T)>)>;

/// A line format in which each line changes one customer.
pub(crate) trait ImportLines: LineFormat<Parsed: Change, Rejected = RejectedLine> + Clone {
    fn format(&self) -> ImportFormat;
    /// What a source may do with a change.
    fn admission(_change: &Self::Parsed) -> Admission {
        Admission::BySubject
    }
    /// See [`RowTally::take_header`].
    fn take_header(&mut self, _lines: &mut Vec<Line>) -> Result<(), Problem> {
        Ok(())
    }
}

/// The change that one import line describes.
pub(crate) trait Change: Sized {
    /// Applies each customer's changes in order, and counts their outcomes.
    async fn apply_all<F>(core: &Core, changes: ByCustomer<Self>, tally: &mut ImportTally<F>);
}

/// A format whose lines are each a JSON object `L`, which describes the change `C` by itself.
#[derive(Clone)]
pub(crate) struct ObjectLines<L, C> {
    format: ImportFormat,
    validate: fn(L) -> Result<(CustomerId, C), BadLine>,
}

pub(crate) const CONTACT_LINES: ObjectLines<ContactLine, Command> =
    ObjectLines { format: ImportFormat::Contacts, validate: contact_command };

impl<L: DeserializeOwned + Clone + 'static, C: Change + Clone + Send + 'static> ImportLines
    for ObjectLines<L, C>
{
    fn format(&self) -> ImportFormat {
        self.format.clone()
    }
}

impl<L: DeserializeOwned + 'static, C: Send + 'static> LineFormat for ObjectLines<L, C> {
    type Parsed = C;
    type Rejected = RejectedLine;

    fn parse(&self, line: Line) -> Result<(CustomerId, C), RejectedLine> {
        let index = line.index;
        read_object(line).and_then(self.validate).map_err(|invalid| invalid.into_rejected(index))
    }

    fn parse_without_diagnostics(&self, line: &Line) -> Option<(CustomerId, C)> {
        (self.validate)(strict::object_without_diagnostics(line.text.as_ref().ok()?)?).ok()
    }
}

/// A line that can't be used.
struct BadLine {
    customer: Option<String>,
    code: &'static str,
    detail: String,
}

impl BadLine {
    fn invalid_field(customer: &str, error: FieldError) -> Self {
        BadLine { customer: Some(customer.to_owned()), code: error.code, detail: error.detail }
    }

    fn into_rejected(self, index: u64) -> RejectedLine {
        let BadLine { customer, code, detail } = self;
        rejected_line(index, customer, code, detail)
    }
}

pub(super) fn rejected_line(
    index: u64,
    customer: Option<String>,
    code: &str,
    detail: String,
) -> RejectedLine {
    let customer = customer.map(elide_middle);
    let detail = elide_middle(detail);
    RejectedLine { index, customer, code: code.to_owned(), detail, retryable: false }
}

fn read_object<T: DeserializeOwned>(line: Line) -> Result<T, BadLine> {
    let invalid = |code, detail| BadLine { customer: None, code, detail };
    let text = line.text.map_err(|too_long| invalid("line_too_long", too_long.to_string()))?;
    strict::object(&text, "").map_err(|error| invalid(request::json_code(&error), error.detail))
}

fn contact_command(line: ContactLine) -> Result<(CustomerId, Command), BadLine> {
    let (id, report) = line.split();
    let customer = parse_customer_id(&id)?;
    match report.into_contact() {
        Ok(contact) => Ok((customer, Command::RecordExternalContact(Box::new(contact)))),
        Err(error) => Err(BadLine::invalid_field(&id, error)),
    }
}

fn parse_customer_id(id: &str) -> Result<CustomerId, BadLine> {
    let invalid = |code, detail| BadLine { customer: Some(id.to_owned()), code, detail };
    if is_corrupt_customer_id(id) {
        return Err(invalid("id_lost_digits", lost_digits_message(id)));
    }
    let detail = "customer must be 1 to 128 bytes without control characters";
    CustomerId::new(id).ok_or_else(|| invalid("bad_customer_id", detail.into()))
}
