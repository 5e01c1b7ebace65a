//! Imports of tags, aliases, external contacts, responses, purchases, consents and events, as JSON Lines or tables.
//!
//! For the sending hold during a consent import, see [`super::import_hold`].

mod body;
mod aliases;
mod responses;
mod purchases;
pub(crate) mod corrections;
pub(crate) mod drift;
mod tag_lines;
pub(crate) mod source_lines;

use crate::batches;
use crate::events::{EventTally, REJECTED_LISTED_MAX};
use crate::import_history;
use crate::import_relay::{ImportFormat, PartialResult};
use crate::lines;
use crate::lines::{Line, LineFormat};
use actix_web::{HttpRequest, web};
use aliases::ALIAS_LINES;
use body::{apply_body, parse_mapping};
use engine::offers::response_window::REPEATED;
use engine::profile::undated;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use node_api::consent::ConsentWord;
use node_api::event::EventsAnswer;
use node_api::import::{ConsentLine, ContactLine, ImportAnswer, ImportQuery, RejectedLine};
use node_api::import_history::ImportCounts;
use node_api::limits::{FieldError, elide_middle};
use node_api::normalisation::UnderstoodWord;
use node_api::strict;
use node_delivery::gateway::holds::HoldRegistry;
use node_runtime::call_error::{Applied, CallError};
use node_runtime::random;
use node_tables::cell_values::{bare_id, is_corrupt_customer_id};
use node_tables::consent_line::{is_opt_out, normalize};
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::row::{Reject, lost_digits_message};
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::{Core, request};
use playbook::base::consent::ConsentState;
use playbook::base::customer_id::CustomerId;
use playbook::sources::UnknownSubjects;
use playbook::{Timestamp, Vocabulary};
use purchases::PURCHASE_LINES;
use responses::RESPONSE_LINES;
use serde::de::DeserializeOwned;
use source_lines::Admission;
use tag_lines::TagLines;

/// `POST /v1/imports/tags`
///
/// # Errors
/// 400 `unclear_table` for an ambiguous table, or the call error if no line reached its customer.
pub async fn tags(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally = ImportTally::new(TagLines::new(core.node.playbook()));
    import_rows(&request, &core, payload, &query, RowKind::Tags, &mut tally).await?;
    tally.into_response()
}

/// `POST /v1/imports/aliases`
pub async fn aliases(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally = ImportTally::new(ALIAS_LINES);
    import_rows(&request, &core, payload, &query, RowKind::Aliases, &mut tally).await?;
    tally.into_response()
}

/// `POST /v1/imports/contacts`
pub async fn contacts(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally = ImportTally::new(CONTACT_LINES);
    import_rows(&request, &core, payload, &query, RowKind::Contacts, &mut tally).await?;
    tally.into_response()
}

/// `POST /v1/imports/responses`
pub async fn responses(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally = ImportTally::new(RESPONSE_LINES);
    import_rows(&request, &core, payload, &query, RowKind::Responses, &mut tally).await?;
    tally.into_response()
}

/// `POST /v1/imports/purchases`
pub async fn purchases(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let mut tally = ImportTally::new(PURCHASE_LINES);
    import_rows(&request, &core, payload, &query, RowKind::Purchases, &mut tally).await?;
    tally.into_response()
}

/// `POST /v1/imports/events`: like a stream to `POST /v1/events`, but also accepts tables.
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

/// `POST /v1/imports/consents`: applied once the whole body has arrived. During a long import, messages that need consent are held.
pub async fn consents(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ImportQuery>,
    payload: web::Payload,
) -> ApiResult<ImportAnswer> {
    let marker = Some(undated::marker(random::nonce()));
    let mut tally = ImportTally::new(ConsentLines::new(
        (core.clock)(),
        marker,
        core.node.playbook(),
        query.mapping.clone(),
    )?);
    let hold = import_rows(&request, &core, payload, &query, RowKind::Consents, &mut tally).await?;
    if let Some(hold) = hold {
        match tally.first_failure {
            None => drop(core.state::<HoldRegistry>().release(&hold, &core.node).await?),
            Some(_) => tally.response.hold = Some(hold),
        }
    }
    tally.into_response()
}

/// Applies the rows of an import and counts their outcomes.
pub(super) trait RowTally {
    /// Removes the body's header from these lines, if they begin with it.
    fn take_header(&mut self, _lines: &mut Vec<Line>) -> Result<(), Problem> {
        Ok(())
    }
    /// Sends lines to their customers.
    async fn apply(&mut self, core: &Core, lines: Vec<Line>) -> Result<(), Problem>;
    /// Sets whether the lines that are sent next may have been applied before.
    fn set_earlier_attempt(&mut self, applied: Applied);
    /// Counts a row that can't be read.
    fn reject(&mut self, core: &Core, reject: Reject);
    /// Stores the description of the body's detected format, and the options that do not apply to it.
    fn set_detected_format(&mut self, description: Option<String>, ignored: Vec<String>);
    /// The outcomes so far.
    fn counts(&self) -> ImportCounts;
    /// The format with which another node parses relayed lines.
    fn format(&self) -> ImportFormat;
    /// Merges another node's encoded result. Returns `None` if it can't be decoded.
    fn merge(&mut self, partial: &[u8]) -> Option<()>;
}

/// Applies lines relayed by another node, and returns the encoded [`PartialResult`].
pub(super) async fn apply_relayed(core: &Core, format: ImportFormat, lines: Vec<Line>) -> Option<Vec<u8>> {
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
        ImportFormat::Events => {
            let mut tally = EventTally::for_import();
            tally.apply(core, lines).await.ok()?;
            Some(PartialResult::encode(tally.response, tally.failed_count, tally.first_failure))
        }
    }
}

/// Like [`apply_body`], and adds the import to the list of recent ones, also if it fails half-way.
async fn import_rows(
    request: &HttpRequest,
    core: &Core,
    payload: web::Payload,
    query: &ImportQuery,
    kind: RowKind,
    tally: &mut impl RowTally,
) -> Result<Option<String>, Problem> {
    let started_at = (core.clock)();
    let result = apply_body(request, core, payload, query, kind, tally).await;
    import_history::record_request(core, request, query, started_at, tally.counts(), result.is_ok());
    result
}

/// Each customer's lines, with their indexes in the body.
type ByCustomer<T> = Vec<(CustomerId, Vec<(u64, T)>)>;

/// A line format in which each line changes one customer.
trait ImportLines: LineFormat<Parsed: Change, Rejected = RejectedLine> + Clone {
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
trait Change: Sized {
    /// Applies each customer's changes in order, and counts their outcomes.
    async fn apply_all<F>(core: &Core, changes: ByCustomer<Self>, tally: &mut ImportTally<F>);
}

impl Change for Command {
    /// Each line has its own turn. A failed line does not block later ones.
    async fn apply_all<F>(core: &Core, changes: ByCustomer<Self>, tally: &mut ImportTally<F>) {
        if let Some(active) = core.node.playbook() {
            let commands = changes.iter().flat_map(|(_, commands)| commands);
            commands
                .for_each(|(_, command)| tally.record_normalised_names(command, &active.playbook.vocabulary));
        }
        let label = |(index, command): (u64, Command)| {
            let consent = match &command {
                Command::PutConsents(records) => records.first().map(|record| record.state),
                _ => None,
            };
            ((index, consent), command)
        };
        let calls =
            changes.into_iter().map(|(customer, commands)| (customer, commands.into_iter().map(label)));
        let created = batches::run_commands(
            core,
            calls,
            tally.earlier_attempt,
            |customer, (index, consent), result| {
                if let Ok(reply) = &result {
                    tally.count_effect(reply, consent);
                }
                tally.add(index, customer, result);
            },
        )
        .await;
        tally.response.created += created;
    }
}

impl ImportLines for ConsentLines {
    fn format(&self) -> ImportFormat {
        ImportFormat::Consents { now: self.now, mapping: self.mapping_text.clone(), marker: self.marker }
    }

    fn admission(change: &Command) -> Admission {
        source_lines::admit_consent(change)
    }
}

/// A format whose lines are each a JSON object `L`, which describes the change `C` by itself.
#[derive(Clone)]
struct ObjectLines<L, C> {
    format: ImportFormat,
    validate: fn(L) -> Result<(CustomerId, C), BadLine>,
}

const CONTACT_LINES: ObjectLines<ContactLine, Command> =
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

#[derive(Clone)]
struct ConsentLines {
    /// When the import began.
    now: Timestamp,
    /// The [marker](undated) of its undated opt-outs, so that a line that is applied twice is recorded once.
    marker: Option<Timestamp>,
    active: Option<PlaybookState>,
    mapping: Mapping,
    mapping_text: Option<String>,
}

impl ConsentLines {
    fn new(
        now: Timestamp,
        marker: Option<Timestamp>,
        active: Option<PlaybookState>,
        mapping_text: Option<String>,
    ) -> Result<Self, Problem> {
        let mut mapping = parse_mapping(mapping_text.as_deref())?;
        mapping.zone = mapping.zone.or_else(|| active.as_ref()?.playbook.tenant.import_zone.clone());
        Ok(ConsentLines { now, marker, active, mapping, mapping_text })
    }

    /// Repairs an opt-out that the strict parser rejects only because of its timestamps.
    fn repair_opt_out(&self, line: &Line) -> Option<ConsentLine> {
        let text = line.text.as_ref().ok()?;
        let mut fields: serde_json::Map<String, serde_json::Value> = serde_json::from_slice(text).ok()?;
        fields.get("state")?.as_str().filter(|state| is_opt_out(state))?;
        normalize(&mut fields, &self.mapping);
        serde_json::from_value(fields.into()).ok()
    }

    /// The correction for a time that was parsed as UTC but meant in the tenant's zone. It never moves the time into the future.
    fn zone_shift_ms(&self, at: Timestamp) -> i32 {
        let local =
            self.active.as_ref().map_or(at, |active| at.same_clock_time_in(&active.playbook.tenant.zone));
        i32::try_from(local.min(self.now.max(at)).since_ms(at)).unwrap_or_default()
    }
}

impl LineFormat for ConsentLines {
    type Parsed = Command;
    type Rejected = RejectedLine;

    fn parse(&self, line: Line) -> Result<(CustomerId, Command), RejectedLine> {
        let index = line.index;
        let parsed = read_object(Line { index, text: line.text.clone() })
            .or_else(|invalid| self.repair_opt_out(&line).ok_or(invalid));
        parsed.and_then(|line| consent_command(line, self)).map_err(|invalid| invalid.into_rejected(index))
    }

    fn parse_without_diagnostics(&self, line: &Line) -> Option<(CustomerId, Command)> {
        consent_command(
            strict::object_without_diagnostics(line.text.as_ref().ok()?)
                .or_else(|| self.repair_opt_out(line))?,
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
    fn invalid_field(customer: &str, error: FieldError) -> Self {
        BadLine { customer: Some(customer.to_owned()), code: error.code, detail: error.detail }
    }

    fn into_rejected(self, index: u64) -> RejectedLine {
        let BadLine { customer, code, detail } = self;
        rejected_line(index, customer, code, detail)
    }
}

fn rejected_line(index: u64, customer: Option<String>, code: &str, detail: String) -> RejectedLine {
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

fn consent_command(line: ConsentLine, import: &ConsentLines) -> Result<(CustomerId, Command), BadLine> {
    let assumed_utc_at = line.at.filter(|_| line.utc_assumed == Some(true));
    let zone_shift_ms = assumed_utc_at.map_or(0, |at| import.zone_shift_ms(at.0));
    let (id, consent) = line.split();
    let customer = parse_customer_id(if consent.state == ConsentWord::Granted { &id } else { bare_id(&id) })?;
    let mut record = consent.into_record(import.now).map_err(|error| BadLine::invalid_field(&id, error))?;

    if undated::needs_marker(&record) {
        record.at = import.marker.unwrap_or(record.at);
    } else {
        record.zone_shift_ms = zone_shift_ms;
    }
    Ok((customer, Command::PutConsents(vec![record])))
}

fn parse_customer_id(id: &str) -> Result<CustomerId, BadLine> {
    let invalid = |code, detail| BadLine { customer: Some(id.to_owned()), code, detail };
    if is_corrupt_customer_id(id) {
        return Err(invalid("id_lost_digits", lost_digits_message(id)));
    }
    let detail = "customer must be 1 to 128 bytes without control characters";
    CustomerId::new(id).ok_or_else(|| invalid("bad_customer_id", detail.into()))
}

/// Maximum examples of normalised names. A tool uses only a few spellings per field.
const EXAMPLES_MAX: usize = 10;

/// Counts the outcomes of lines of one format.
struct ImportTally<F> {
    format: F,
    response: ImportAnswer,
    failed_count: u64,
    first_failure: Option<CallError>,
    earlier_attempt: Applied,
    /// The `unknown_subjects` of the source whose rows these are.
    source: Option<UnknownSubjects>,
}

impl<F: ImportLines> RowTally for ImportTally<F> {
    fn take_header(&mut self, lines: &mut Vec<Line>) -> Result<(), Problem> {
        self.format.take_header(lines)
    }

    async fn apply(&mut self, core: &Core, lines: Vec<Line>) -> Result<(), Problem> {
        let listed_max = self.listed_max().saturating_sub(self.response.rejected.len());
        let mut parsed = lines::parse_lines(core, self.format.clone(), lines, listed_max).await?;
        self.response.rejected_count += parsed.unlisted_count;
        if let Some(policy) = self.source {
            parsed
                .rejected
                .extend(Box::pin(source_lines::admit::<F>(core, policy, &mut parsed.by_customer)).await);
        }
        parsed.rejected.into_iter().for_each(|rejected| self.add_rejected(rejected));
        Change::apply_all(core, parsed.by_customer, self).await;
        Ok(())
    }

    fn set_earlier_attempt(&mut self, applied: Applied) {
        self.earlier_attempt = applied;
    }

    fn reject(&mut self, core: &Core, reject: Reject) {
        reject.tag().iter().for_each(|tag| core.node.record_refused_values(tag, 1));
        self.add_rejected(rejected_line(reject.line - 1, reject.customer, &reject.code, reject.detail));
    }

    fn set_detected_format(&mut self, description: Option<String>, ignored: Vec<String>) {
        self.response.found = description;
        self.response.ignored = ignored;
    }

    fn format(&self) -> ImportFormat {
        let rows = self.format.format();
        match self.source {
            Some(policy) => ImportFormat::Source {
                rows: Box::new(rows),
                rejects_unknown: policy == UnknownSubjects::Reject,
            },
            None => rows,
        }
    }

    fn counts(&self) -> ImportCounts {
        ImportCounts::from(&self.response)
    }

    fn merge(&mut self, partial: &[u8]) -> Option<()> {
        let other: ImportAnswer =
            PartialResult::decode(partial, &mut self.failed_count, &mut self.first_failure)?;
        self.response.applied += other.applied;
        self.response.unchanged += other.unchanged;
        self.response.created += other.created;
        self.response.unmatched += other.unmatched;
        self.response.older_than_stored += other.older_than_stored;
        self.response.granted += other.granted;
        self.response.withdrawn += other.withdrawn;
        self.response.opt_outs_undone += other.opt_outs_undone;
        self.response.understood_count += other.understood_count;
        self.response.rejected_count += other.rejected_count.saturating_sub(other.rejected.len() as u64);
        other.rejected.into_iter().for_each(|rejected| self.add_rejected(rejected));
        self.add_examples(other.understood);
        Some(())
    }
}

impl<F> ImportTally<F> {
    fn new(format: F) -> Self {
        ImportTally::with_source(format, None)
    }

    fn with_source(format: F, source: Option<UnknownSubjects>) -> Self {
        ImportTally {
            format,
            response: ImportAnswer::default(),
            failed_count: 0,
            first_failure: None,
            earlier_attempt: Applied::No,
            source,
        }
    }

    /// How many rejected lines the response lists. A source accounts for each.
    fn listed_max(&self) -> usize {
        if self.source.is_some() { usize::MAX } else { REJECTED_LISTED_MAX }
    }

    fn record_normalised_names(&mut self, command: &Command, vocabulary: &Vocabulary) {
        let normalised = match command {
            Command::RecordExternalContact(contact) => UnderstoodWord::in_contact(contact, vocabulary),
            Command::PutConsents(records) => UnderstoodWord::in_consents(records, vocabulary),
            _ => return,
        };
        self.response.understood_count += u64::from(!normalised.is_empty());
        self.add_examples(normalised);
    }

    fn add_examples(&mut self, normalised: Vec<UnderstoodWord>) {
        let examples = &mut self.response.understood;
        let new_examples: Vec<_> = normalised.into_iter().filter(|name| !examples.contains(name)).collect();
        examples.extend(new_examples);
        examples.truncate(EXAMPLES_MAX);
    }

    /// Counts the subsets of applied and unchanged lines.
    fn count_effect(&mut self, reply: &Reply, consent: Option<ConsentState>) {
        self.response.opt_outs_undone +=
            u64::from(matches!(reply, Reply::Consents { undoes_opt_out: true, .. }));
        match reply {
            Reply::Tags(outcome) => self.response.older_than_stored += u64::from(outcome.is_older),
            Reply::Consents { is_superseded: true, .. } => self.response.older_than_stored += 1,
            Reply::Consents { recorded: 1.., .. } => {
                self.response.granted += u64::from(consent == Some(ConsentState::Granted));
                self.response.withdrawn += u64::from(consent.is_some_and(ConsentState::is_opt_out));
            }
            _ => {}
        }
    }

    fn add(&mut self, index: u64, customer: &CustomerId, result: Result<Reply, CallError>) {
        let id = || Some(customer.as_str().to_string());
        self.response.unmatched += u64::from(matches!(result, Ok(Reply::Consents { matched: false, .. })));
        match result {
            Ok(Reply::ContactRecorded { applied: true, .. }) => self.response.applied += 1,
            Ok(Reply::ContactRecorded { applied: false, .. }) => self.response.unchanged += 1,
            Ok(Reply::Tags(outcome)) if outcome.changed > 0 => self.response.applied += 1,
            Ok(Reply::Consents { recorded, .. }) if recorded > 0 => self.response.applied += 1,
            Ok(Reply::Tags(_) | Reply::Consents { .. }) => self.response.unchanged += 1,
            Ok(Reply::Response(outcome)) => match outcome.code {
                None if outcome.applied => self.response.applied += 1,
                None | Some(REPEATED) => self.response.unchanged += 1,
                Some(code) => {
                    self.add_rejected(rejected_line(index, id(), code, outcome.detail.unwrap_or_default()));
                }
            },
            Ok(Reply::Refused(refusal)) => {
                self.add_rejected(rejected_line(index, id(), refusal.code, refusal.detail));
            }
            Ok(_) => self.add_rejected(rejected_line(
                index,
                id(),
                "internal",
                reply::unexpected_reply().to_string(),
            )),
            Err(error) => {
                let error = error.after(self.earlier_attempt);
                let rejected = rejected_line(index, id(), error.code(), error.to_string());
                self.add_rejected(RejectedLine { retryable: !error.needs_operator(), ..rejected });
                self.failed_count += 1;
                self.first_failure.get_or_insert(error);
            }
        }
    }

    fn add_rejected(&mut self, rejected: RejectedLine) {
        self.response.rejected_count += 1;
        if self.response.rejected.len() < self.listed_max() {
            self.response.rejected.push(rejected);
        }
    }

    fn into_response(mut self) -> ApiResult<ImportAnswer> {
        let total = self.response.applied + self.response.unchanged + self.response.rejected_count;
        match self.first_failure {
            Some(error) if self.failed_count == total => Err(error.into()),
            _ => {
                self.response.rejected.sort_by_key(|rejected| rejected.index);
                Ok(reply::json(&self.response))
            }
        }
    }
}
