//! Imports of tags, of aliases, of contacts that other tools made, of consents and of events: lines or rows of a table.
//!
//! Leaves out what is held while consents are noted ([`super::import_hold`]).

mod aliases;
mod tag_lines;

use crate::batches;
use crate::batches::CommandQueue;
use crate::events::{EventTally, REJECTED_LISTED_MAX};
use crate::import_body::SniffedBody;
use crate::import_hold::{hold_marketing, narrow_hold};
use crate::import_relay::{ImportFormat, PartialResult, distribute};
use crate::import_rows::{ImportRows, RowBatch, unclear_table};
use crate::lines;
use crate::lines::{Line, LineFormat};
use actix_web::http::header::CONTENT_TYPE;
use actix_web::{HttpRequest, web};
use aliases::AliasLines;
use engine::command::{Command, Reply};
use futures_util::future::join;
use learning::active::PlaybookState;
use node_api::consent::ConsentWord;
use node_api::event::EventsAnswer;
use node_api::import::{ConsentLine, ContactLine, ImportAnswer, ImportQuery, RejectedLine};
use node_api::limits::shortened;
use node_api::strict;
use node_api::understood::UnderstoodWord;
use node_delivery::gateway::holds::HoldRegistry;
use node_runtime::call_error::CallError;
use node_tables::column_plan::TableSubject;
use node_tables::consent_line::{is_opt_out, normalize};
use node_tables::fields::{FieldKind, FieldList, RowKind};
use node_tables::mapping::Mapping;
use node_tables::row::{Reject, lost_digits};
use node_tables::words::{bare_id, was_taken_for_number};
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::{Core, request};
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::{Timestamp, Vocabulary};
use serde::de::DeserializeOwned;
use std::sync::Arc;
use tag_lines::TagLines;

/// `POST /v1/imports/tags`
///
/// # Errors
/// 400 `unclear_table` for a table that leaves two readings; the reason of the failed calls when not one line could be handed over.
pub async fn tags(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally = ImportTally::of(TagLines::new(core.node.playbook()));
    import_rows(&request, &core, payload, &query, RowKind::Tags, &mut tally).await?;
    tally.answer()
}

/// `POST /v1/imports/aliases`
pub async fn aliases(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally = ImportTally::of(AliasLines);
    import_rows(&request, &core, payload, &query, RowKind::Aliases, &mut tally).await?;
    tally.answer()
}

/// `POST /v1/imports/contacts`
pub async fn contacts(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally = ImportTally::of(ContactLines);
    import_rows(&request, &core, payload, &query, RowKind::Contacts, &mut tally).await?;
    tally.answer()
}

/// `POST /v1/imports/events`: as `POST /v1/events` takes a stream of lines, and tables as well.
pub async fn events(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<EventsAnswer> {
    let mut tally = EventTally::for_import();
    import_rows(&request, &core, payload, &query, RowKind::Events, &mut tally).await?;
    tally.into_response()
}

/// `POST /v1/imports/consents`: applied when all of it is there. While a long one is noted, nothing leaves that needs a consent.
pub async fn consents(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally =
        ImportTally::of(ConsentLines::new((core.clock)(), core.node.playbook(), query.mapping.clone())?);
    let hold = import_rows(&request, &core, payload, &query, RowKind::Consents, &mut tally).await?;
    if let Some(hold) = hold {
        match tally.first_failure {
            None => drop(core.state::<HoldRegistry>().release(&hold, &core.node).await?),
            Some(_) => tally.answer.hold = Some(hold),
        }
    }
    tally.answer()
}

/// Takes the rows of an import, and counts what became of them.
pub(super) trait RowTally {
    /// Removes the body's header from these lines, if they begin with it.
    fn take_header(&mut self, _lines: &mut Vec<Line>) -> Result<(), Problem> {
        Ok(())
    }
    /// Sends lines to their customers.
    async fn apply(&mut self, core: &Core, lines: Vec<Line>) -> Result<(), Problem>;
    /// Counts a row that can't be read.
    fn reject(&mut self, core: &Core, reject: Reject);
    /// Keeps what was found out about the body.
    fn note_found(&mut self, found: Option<String>);
    /// How another node reads its lines.
    fn format(&self) -> ImportFormat;
    /// Adds what another node made of some lines. `None`: that can't be read.
    fn merge(&mut self, partial: &[u8]) -> Option<()>;
}

/// Applies lines that another node has passed on, and returns their [`PartialResult`].
pub(super) async fn apply_relayed(core: &Core, format: ImportFormat, lines: Vec<Line>) -> Option<Vec<u8>> {
    async fn apply<F: ImportLines>(core: &Core, format: F, lines: Vec<Line>) -> Option<Vec<u8>> {
        let mut tally = ImportTally::of(format);
        tally.apply(core, lines).await.ok()?;
        Some(PartialResult::encode(tally.answer, tally.failed_count, tally.first_failure))
    }
    let active = core.node.playbook();
    match format {
        ImportFormat::Tags { header } => apply(core, TagLines::relayed(active, header).ok()?, lines).await,
        ImportFormat::Aliases => apply(core, AliasLines, lines).await,
        ImportFormat::Contacts => apply(core, ContactLines, lines).await,
        ImportFormat::Consents { now, mapping } => {
            apply(core, ConsentLines::new(now, active, mapping).ok()?, lines).await
        }
        ImportFormat::Events => {
            let mut tally = EventTally::for_import();
            tally.apply(core, lines).await.ok()?;
            Some(PartialResult::encode(tally.response, tally.failed_count, tally.first_failure))
        }
    }
}

/// Reads a body as what it is, and has its rows applied. Gives what still holds sending.
async fn import_rows(
    request: &HttpRequest,
    core: &Core,
    payload: web::Payload,
    query: &ImportQuery,
    kind: RowKind,
    tally: &mut impl RowTally,
) -> Result<Option<String>, Problem> {
    let content_type =
        request.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let body = SniffedBody::read(payload, core, content_type.contains("json")).await?;
    if body.is_ndjson && kind != RowKind::Consents {
        let mut lines = body.lines(core);
        while let Some(batch) = lines.next_batch().await? {
            distribute(core, batch, tally).await?;
        }
        return Ok(None);
    }
    let mapping = mapping_of(query.mapping.as_deref())?;
    let subject = subject(kind, core, query, &mapping);
    let is_plain = !body.is_ndjson && !body.is_gzip;
    if is_plain && kind != RowKind::Consents && mapping.says_how_it_is_written() {
        let body = body.into_stream(core).await?;
        let (begun, rest) = (body.prefix, body.rest);
        let rows = ImportRows::from_stream(&begun, rest, &mapping, &subject).map_err(unclear_table)?;
        let (applied, ()) = join(apply_all(core, rows, tally), body.pump).await;
        return applied.map(|()| None);
    }
    let has_lines = body.is_ndjson;
    let body = Arc::new(body.buffer(core).await?);
    let is_long = kind == RowKind::Consents && body.is_large();
    let read = {
        let body = Arc::clone(&body);
        move || ImportRows::from_buffered(body, has_lines, &mapping, &subject).map_err(unclear_table)
    };
    let mut rows = core.blocking_pool.run(read.clone()).await??;
    let mut hold = None;
    if is_long {
        let marketing = hold_marketing(core, &body.content_hash).await?;
        narrow_hold(core, &marketing, rows).await?;
        rows = core.blocking_pool.run(read).await??;
        hold = Some(marketing);
    }
    apply_all(core, rows, tally).await?;
    Ok(hold)
}

fn mapping_of(text: Option<&str>) -> Result<Mapping, Problem> {
    let mapping = text.map_or_else(|| Ok(Mapping::default()), Mapping::parse);
    mapping.map_err(|what| Problem::bad_request("bad_query", format!("mapping: {what}")))
}

/// Applies rows of a table, or of another body that was kept.
async fn apply_all(core: &Core, mut rows: ImportRows, tally: &mut impl RowTally) -> Result<(), Problem> {
    tally.note_found(rows.detected_format.take());
    loop {
        let part: RowBatch;
        (part, rows) = rows.next_batch().await?;
        part.rejected.into_iter().for_each(|reject| tally.reject(core, reject));
        if part.lines.is_empty() && part.is_last {
            return Ok(());
        }
        distribute(core, part.lines, tally).await?;
    }
}

/// What rows of a table can have, and what they get that they don't say.
fn subject(kind: RowKind, core: &Core, query: &ImportQuery, mapping: &Mapping) -> TableSubject {
    let active = core.node.playbook();
    let free_fields = match (kind, &active) {
        (RowKind::Tags, Some(active)) => {
            let tags = active.playbook.tags.values();
            tags.map(|tag| (tag.id.to_string(), FieldKind::of_tag(tag.kind))).collect()
        }
        (RowKind::Events, Some(active)) => {
            let data = active.playbook.events.values().flat_map(|event| &event.data);
            FieldList::of_events(data.map(|(name, field)| (name.to_string(), FieldKind::of_tag(field.kind))))
        }
        _ => FieldList::default(),
    };
    let source = query.source.clone().or_else(|| mapping.source.clone());
    let at = query.as_of.as_ref().map_or_else(|| (core.clock)(), |at| at.0).to_string();
    let imported = || source.clone().unwrap_or_else(|| "import".to_owned());
    let defaults = match kind {
        RowKind::Tags => vec![("source", imported()), ("as_of", at)],
        RowKind::Consents => TableSubject::opt_out(imported(), at),
        RowKind::Events => vec![("specversion", "1.0".to_owned()), ("source", imported())],
        RowKind::Aliases => Vec::new(),
        _ => source.into_iter().map(|source| ("source", source)).collect(),
    };
    TableSubject { kind, free_fields, defaults }
}

/// The lines of each customer, with their places in the body.
type ByCustomer<T> = Vec<(CustomerId, Vec<(u64, T)>)>;

/// Lines of which each changes one customer.
trait ImportLines: LineFormat<Said: Change, Rejected = RejectedLine> + Clone {
    fn format(&self) -> ImportFormat;
    /// See [`RowTally::take_header`].
    fn take_header(&mut self, _lines: &mut Vec<Line>) -> Result<(), Problem> {
        Ok(())
    }
}

/// What such a line says.
trait Change: Sized {
    /// Applies each customer's changes in order, and counts their outcomes.
    async fn apply_all<F>(core: &Core, changes: ByCustomer<Self>, tally: &mut ImportTally<F>);
}

impl Change for Command {
    async fn apply_all<F>(core: &Core, changes: ByCustomer<Self>, tally: &mut ImportTally<F>) {
        if let Some(active) = core.node.playbook() {
            let commands = changes.iter().flat_map(|(_, commands)| commands);
            commands.for_each(|(_, command)| tally.note_words(command, &active.playbook.vocabulary));
        }
        let queues = changes.into_iter().map(|(customer, commands)| LineQueue {
            customer,
            waiting: commands.into_iter(),
            last_index: 0,
            results: Vec::new(),
        });
        let finished = |LineQueue { customer, results, .. }: LineQueue| {
            results.into_iter().for_each(|(index, result)| tally.add(index, &customer, result));
        };
        let created = batches::run_queues(core, queues.collect(), finished).await;
        tally.answer.created += created;
    }
}

impl ImportLines for ContactLines {
    fn format(&self) -> ImportFormat {
        ImportFormat::Contacts
    }
}

impl ImportLines for ConsentLines {
    fn format(&self) -> ImportFormat {
        ImportFormat::Consents { now: self.now, mapping: self.mapping_text.clone() }
    }
}

#[derive(Clone)]
struct ContactLines;

impl LineFormat for ContactLines {
    type Said = Command;
    type Rejected = RejectedLine;

    fn read(&self, line: Line) -> Result<(CustomerId, Command), RejectedLine> {
        let index = line.index;
        read_object(line).and_then(contact_command).map_err(|bad| bad.rejected(index))
    }

    fn read_if_right(&self, line: &Line) -> Option<(CustomerId, Command)> {
        contact_command(strict::object_if_right(line.text.as_ref().ok()?)?).ok()
    }
}

#[derive(Clone)]
struct ConsentLines {
    /// When the import began.
    now: Timestamp,
    active: Option<PlaybookState>,
    mapping: Mapping,
    mapping_text: Option<String>,
}

impl ConsentLines {
    fn new(
        now: Timestamp,
        active: Option<PlaybookState>,
        mapping_text: Option<String>,
    ) -> Result<Self, Problem> {
        Ok(ConsentLines { now, active, mapping: mapping_of(mapping_text.as_deref())?, mapping_text })
    }

    /// An opt-out that the strict reader refuses, if only its times were the reason.
    fn repaired(&self, line: &Line) -> Option<ConsentLine> {
        let text = line.text.as_ref().ok()?;
        let mut fields: serde_json::Map<String, serde_json::Value> = serde_json::from_slice(text).ok()?;
        fields.get("state")?.as_str().filter(|state| is_opt_out(state))?;
        normalize(&mut fields, &self.mapping);
        serde_json::from_value(fields.into()).ok()
    }

    /// How much later a time that was read as UTC is in the tenant's zone. Nothing that was said is later than now.
    fn zone_shift_ms(&self, at: Timestamp) -> i32 {
        let local =
            self.active.as_ref().map_or(at, |active| at.same_clock_time_in(&active.playbook.tenant.zone));
        i32::try_from(local.min(self.now.max(at)).since_ms(at)).unwrap_or_default()
    }
}

impl LineFormat for ConsentLines {
    type Said = Command;
    type Rejected = RejectedLine;

    fn read(&self, line: Line) -> Result<(CustomerId, Command), RejectedLine> {
        let index = line.index;
        let read = read_object(Line { index, text: line.text.clone() })
            .or_else(|bad| self.repaired(&line).ok_or(bad));
        read.and_then(|line| consent_command(line, self)).map_err(|bad| bad.rejected(index))
    }

    fn read_if_right(&self, line: &Line) -> Option<(CustomerId, Command)> {
        consent_command(
            strict::object_if_right(line.text.as_ref().ok()?).or_else(|| self.repaired(line))?,
            self,
        )
        .ok()
    }
}

/// A line that can't be used.
struct BadLine {
    customer: Option<String>,
    code: &'static str,
    detail: String,
}

impl BadLine {
    fn rejected(self, index: u64) -> RejectedLine {
        let BadLine { customer, code, detail } = self;
        rejected(index, customer, code, detail)
    }
}

fn rejected(index: u64, customer: Option<String>, code: &str, detail: String) -> RejectedLine {
    let (customer, detail) = (customer.map(shortened), shortened(detail));
    RejectedLine { index, customer, code: code.to_owned(), detail, retryable: false }
}

fn read_object<T: DeserializeOwned>(line: Line) -> Result<T, BadLine> {
    let bad = |code, detail| BadLine { customer: None, code, detail };
    let text = line.text.map_err(|too_long| bad("line_too_long", too_long.to_string()))?;
    strict::object(&text, "").map_err(|error| bad(request::json_code(&error), error.detail))
}

fn contact_command(line: ContactLine) -> Result<(CustomerId, Command), BadLine> {
    let (id, report) = line.split();
    let customer = customer_of(&id)?;
    match report.into_contact() {
        Ok(contact) => Ok((customer, Command::RecordExternalContact(Box::new(contact)))),
        Err(error) => Err(BadLine { customer: Some(id), code: error.code, detail: error.detail }),
    }
}

fn consent_command(line: ConsentLine, import: &ConsentLines) -> Result<(CustomerId, Command), BadLine> {
    let assumed = line.at.filter(|_| line.utc_assumed == Some(true));
    let zone_shift_ms = assumed.map_or(0, |at| import.zone_shift_ms(at.0));
    let (id, note) = line.split();
    let customer = customer_of(if note.state == ConsentWord::Granted { &id } else { bare_id(&id) })?;
    match note.into_record(import.now) {
        Ok(record) => Ok((customer, Command::PutConsents(vec![ConsentRecord { zone_shift_ms, ..record }]))),
        Err(error) => Err(BadLine { customer: Some(id), code: error.code, detail: error.detail }),
    }
}

fn customer_of(id: &str) -> Result<CustomerId, BadLine> {
    let bad = |code, detail| BadLine { customer: Some(id.to_owned()), code, detail };
    if was_taken_for_number(id) {
        return Err(bad("id_lost_digits", lost_digits(id)));
    }
    let detail = "customer must be 1 to 128 bytes without control characters";
    CustomerId::new(id).ok_or_else(|| bad("bad_customer_id", detail.into()))
}

/// A customer's lines, each a turn of its own: one that fails keeps no other from being tried.
struct LineQueue {
    customer: CustomerId,
    waiting: std::vec::IntoIter<(u64, Command)>,
    /// The line whose command was sent last.
    last_index: u64,
    results: Vec<(u64, Result<Reply, CallError>)>,
}

impl CommandQueue for LineQueue {
    fn customer(&self) -> &CustomerId {
        &self.customer
    }

    fn next(&mut self) -> Option<Command> {
        let (index, command) = self.waiting.next()?;
        self.last_index = index;
        Some(command)
    }

    fn record_reply(&mut self, answer: Result<Reply, CallError>) {
        self.results.push((self.last_index, answer));
    }
}

/// Examples of words that were understood differently: a tool spells a field in few ways.
const EXAMPLES_MAX: usize = 10;

/// Counts the outcomes of lines of one format.
struct ImportTally<F> {
    format: F,
    answer: ImportAnswer,
    failed_count: u64,
    first_failure: Option<CallError>,
}

impl<F: ImportLines> RowTally for ImportTally<F> {
    fn take_header(&mut self, lines: &mut Vec<Line>) -> Result<(), Problem> {
        self.format.take_header(lines)
    }

    async fn apply(&mut self, core: &Core, lines: Vec<Line>) -> Result<(), Problem> {
        let listed_max = REJECTED_LISTED_MAX.saturating_sub(self.answer.rejected.len());
        let read = lines::read_lines(core, self.format.clone(), lines, listed_max).await?;
        self.answer.rejected_count += read.unlisted_count;
        read.rejected.into_iter().for_each(|rejected| self.list(rejected));
        Change::apply_all(core, read.by_customer, self).await;
        Ok(())
    }

    fn reject(&mut self, core: &Core, reject: Reject) {
        reject.tag.iter().for_each(|tag| core.node.record_refused_values(tag, 1));
        self.list(rejected(reject.line - 1, reject.customer, &reject.code, reject.detail));
    }

    fn note_found(&mut self, found: Option<String>) {
        self.answer.found = found;
    }

    fn format(&self) -> ImportFormat {
        self.format.format()
    }

    fn merge(&mut self, partial: &[u8]) -> Option<()> {
        let more: ImportAnswer =
            PartialResult::decode(partial, &mut self.failed_count, &mut self.first_failure)?;
        self.answer.applied += more.applied;
        self.answer.unchanged += more.unchanged;
        self.answer.created += more.created;
        self.answer.unmatched += more.unmatched;
        self.answer.understood_count += more.understood_count;
        self.answer.rejected_count += more.rejected_count.saturating_sub(more.rejected.len() as u64);
        more.rejected.into_iter().for_each(|rejected| self.list(rejected));
        self.add_examples(more.understood);
        Some(())
    }
}

impl<F> ImportTally<F> {
    fn of(format: F) -> Self {
        ImportTally { format, answer: ImportAnswer::default(), failed_count: 0, first_failure: None }
    }

    fn note_words(&mut self, command: &Command, words: &Vocabulary) {
        let understood = match command {
            Command::RecordExternalContact(contact) => UnderstoodWord::in_contact(contact, words),
            Command::PutConsents(records) => UnderstoodWord::in_consents(records, words),
            _ => return,
        };
        self.answer.understood_count += u64::from(!understood.is_empty());
        self.add_examples(understood);
    }

    fn add_examples(&mut self, understood: Vec<UnderstoodWord>) {
        let examples = &mut self.answer.understood;
        let news: Vec<_> = understood.into_iter().filter(|word| !examples.contains(word)).collect();
        examples.extend(news);
        examples.truncate(EXAMPLES_MAX);
    }

    fn add(&mut self, index: u64, customer: &CustomerId, result: Result<Reply, CallError>) {
        let id = || Some(customer.as_str().to_string());
        self.answer.unmatched += u64::from(matches!(result, Ok(Reply::Consents { matched: false, .. })));
        match result {
            Ok(Reply::ContactRecorded { applied: true, .. }) => self.answer.applied += 1,
            Ok(Reply::ContactRecorded { applied: false, .. }) => self.answer.unchanged += 1,
            Ok(Reply::Tags(outcome)) if outcome.changed > 0 => self.answer.applied += 1,
            Ok(Reply::Consents { recorded, .. }) if recorded > 0 => self.answer.applied += 1,
            Ok(Reply::Tags(_) | Reply::Consents { .. }) => self.answer.unchanged += 1,
            Ok(Reply::Refused(refusal)) => self.list(rejected(index, id(), refusal.code, refusal.detail)),
            Ok(_) => self.list(rejected(index, id(), "internal", reply::unexpected_reply().to_string())),
            Err(error) => {
                let rejected = rejected(index, id(), error.code(), error.to_string());
                self.list(RejectedLine { retryable: !error.needs_operator(), ..rejected });
                self.failed_count += 1;
                self.first_failure.get_or_insert(error);
            }
        }
    }

    fn list(&mut self, rejected: RejectedLine) {
        self.answer.rejected_count += 1;
        if self.answer.rejected.len() < REJECTED_LISTED_MAX {
            self.answer.rejected.push(rejected);
        }
    }

    fn answer(mut self) -> ApiResult<ImportAnswer> {
        let total = self.answer.applied + self.answer.unchanged + self.answer.rejected_count;
        match self.first_failure {
            Some(error) if self.failed_count == total => Err(error.into()),
            _ => {
                self.answer.rejected.sort_by_key(|rejected| rejected.index);
                Ok(reply::json(&self.answer))
            }
        }
    }
}
