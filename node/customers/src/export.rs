//! Streams all data about a customer as one JSON document.
//!
//! Only one page of rows is in memory at a time. If the store fails midway, the connection is aborted and the output is invalid JSON, so a
//! partial export can't be mistaken for a complete one.

use crate::history::contact_response;
use crate::identity::ids_of;
use actix_web::{HttpResponse, web};
use bytes::Bytes;
use engine::effects::logged_decision::LoggedDecision;
use engine::turn::export::ExportPayload;
use engine::turn::{Command, Reply};
use futures_util::stream;
use node_api::consent::ConsentAnswer;
use node_api::customer::CustomerAnswer;
use node_api::decision::DecisionAnswer;
use node_api::fact::{FactFilter, fact_lines};
use node_api::history::{ExportHead, ExportedDecision};
use node_api::plan::LedgerEntryAnswer;
use node_api::time::Time;
use node_api::value;
use node_delivery::content::read_decisions;
use node_runtime::peer::frame::state_as_json;
use node_runtime::routing::Priority;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::customer_rows::{CustomerRows, RowPage, first_page, storage_key};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply;
use node_web::reply::ReplyOrigin;
use playbook::base::customer_id::CustomerId;
use serde::Serialize;
use storage::{FactOffset, Page};

/// The number of turns whose facts are read per request.
const TURNS_PER_READ: usize = 100;

/// `GET /v1/customers/{id}/export`
pub async fn export(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
) -> Result<HttpResponse, Problem> {
    let response = core.router.call(&customer, Command::Export, Priority::Care).await?;
    let origin = ReplyOrigin::from(&response);
    let export = match response.reply {
        Reply::Export(export) => export,
        other => return Err(reply::into_problem(other)),
    };
    let view = &export.view;
    let mask = TagMask::new(caller, core.node.playbook().map(|active| active.playbook));
    // The raw state holds all tags by number, including private ones, so it can't be masked.
    let state = if mask.hides_any() {
        serde_json::Value::Null
    } else {
        state_to_json(&export.state).map_err(|error| serialization_error(&error))?
    };
    let ids = ids_of(&customer, view);
    let mut adapters = serde_json::Map::new();
    let hooks = core.routes.features().iter().filter_map(|feature| feature.export);
    for (name, export) in hooks.filter(|_| !mask.hides_any()) {
        adapters.insert(name.to_owned(), export(&core, &ids).await?);
    }
    let head = ExportHead {
        customer: view.customer.as_str().to_owned(),
        exported_at: Time((core.clock)()),
        view: mask.apply(CustomerAnswer::from_view(view, origin.revision())),
        consent_history: view.consent_history.iter().map(ConsentAnswer::from_record).collect(),
        state,
        adapters,
    };
    let export_stream = ExportStream {
        rows: CustomerRows::from_view(view),
        customer: view.customer.clone(),
        pending_fact_ids: if mask.hides_any() { Vec::new() } else { ids },
        core,
        mask,
        next: NextSection::Head(json(&head)?),
    };
    let body = stream::try_unfold(export_stream, ExportStream::next_chunk);
    Ok(reply::with_origin(origin, HttpResponse::Ok().content_type("application/json").streaming(body)))
}

/// The state of a streaming export.
struct ExportStream {
    rows: CustomerRows,
    customer: CustomerId,
    /// The ids whose facts remain to be written, processed from the end.
    pending_fact_ids: Vec<CustomerId>,
    core: web::Data<Core>,
    mask: TagMask,
    next: NextSection,
}

/// The section of the document that is written next.
enum NextSection {
    Head(String),
    Contacts(Page),
    Decisions { page: Page, has_rows: bool },
    Plans,
    Facts { before: Option<FactOffset>, is_first: bool },
    Done,
}

impl ExportStream {
    async fn next_chunk(mut self) -> Result<Option<(Bytes, ExportStream)>, Problem> {
        let (text, next) = match std::mem::replace(&mut self.next, NextSection::Done) {
            NextSection::Done => return Ok(None),
            NextSection::Head(head) => {
                let unclosed_head = head.strip_suffix('}').unwrap_or(&head);
                (format!("{unclosed_head},\"contacts\":["), NextSection::Contacts(first_page()))
            }
            NextSection::Contacts(page) => {
                let row_page = self.rows.contacts(&*self.core.store, &page).await?;
                let rows = row_page.rows.iter().map(|row| json(&contact_response(&self.core, row)?));
                let text = join_rows(page.after.is_some(), &rows.collect::<Result<Vec<_>, Problem>>()?);
                match next_page(&row_page, &page) {
                    Some(page) => (text, NextSection::Contacts(page)),
                    None => (
                        text + "],\"decisions\":[",
                        NextSection::Decisions { page: first_page(), has_rows: false },
                    ),
                }
            }
            NextSection::Decisions { page, has_rows } => {
                let row_page = self.rows.decisions(&*self.core.store, &page).await?;
                let logged = read_decisions(&self.core, &row_page.rows).await?;
                let rows = logged
                    .iter()
                    .map(|decision| json(&exported_decision(&self.customer, &self.mask, decision)));
                let text = join_rows(has_rows, &rows.collect::<Result<Vec<_>, Problem>>()?);
                match next_page(&row_page, &page) {
                    Some(page) => {
                        (text, NextSection::Decisions { page, has_rows: has_rows || !logged.is_empty() })
                    }
                    None => (text + "],\"plans\":[", NextSection::Plans),
                }
            }
            NextSection::Plans => {
                let entries = self.rows.ledger(&*self.core.store).await?;
                let entries = entries.iter().map(|(id, entry)| json(&LedgerEntryAnswer::new(id, entry)));
                let text = entries.collect::<Result<Vec<_>, Problem>>()?.join(",") + "],\"facts\":[";
                (text, NextSection::Facts { before: None, is_first: true })
            }
            NextSection::Facts { before, is_first } => self.next_facts(before, is_first).await?,
        };
        self.next = next;
        Ok(Some((Bytes::from(text), self)))
    }

    /// The next facts, or the end of the document.
    async fn next_facts(
        &mut self,
        mut before: Option<FactOffset>,
        is_first: bool,
    ) -> Result<(String, NextSection), Problem> {
        while let Some(id) = self.pending_fact_ids.last() {
            let turns = self.core.store.customer_facts(&storage_key(id), before, TURNS_PER_READ).await?;
            let mut facts = Vec::new();
            for turn in &turns {
                for fact in fact_lines(turn, None, &FactFilter::from_names(&[]), usize::MAX)?.iter().rev() {
                    facts.push(json(fact)?);
                }
            }
            before = turns.last().map(|last| last.offset);
            if !facts.is_empty() {
                let text = format!("{}{}", if is_first { "" } else { "," }, facts.join(","));
                return Ok((text, NextSection::Facts { before, is_first: false }));
            }
            if before.is_none() {
                self.pending_fact_ids.pop();
            }
        }
        Ok(("]}".to_owned(), NextSection::Done))
    }
}

/// The query for the next page, if there is one.
fn next_page<R>(row_page: &RowPage<R>, page: &Page) -> Option<Page> {
    row_page.next.as_ref().map(|next| Page { after: Some(next.clone()), ..page.clone() })
}

/// Joins rows with commas, with a leading comma if earlier pages had rows.
fn join_rows(has_rows: bool, rows: &[String]) -> String {
    let separator = if has_rows && !rows.is_empty() { "," } else { "" };
    format!("{separator}{}", rows.join(","))
}

/// The raw customer state as JSON.
fn state_to_json(state: &ExportPayload) -> serde_json::Result<serde_json::Value> {
    serde_json::from_str(&state_as_json(state)?)
}

fn exported_decision(customer: &CustomerId, mask: &TagMask, logged: &LoggedDecision) -> ExportedDecision {
    ExportedDecision {
        decision: mask.mask_decision(DecisionAnswer::new(customer, &logged.decision)),
        placement: logged.request.placement.clone(),
        context: value::to_json(&logged.request.context),
        request_id: logged.request.request_id.clone(),
    }
}

fn json(value: &impl Serialize) -> Result<String, Problem> {
    serde_json::to_string(value).map_err(|error| serialization_error(&error))
}

fn serialization_error(error: &serde_json::Error) -> Problem {
    Problem::internal("internal", error.to_string())
}
