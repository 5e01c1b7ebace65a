//! Everything known of a customer, as one document that is written while it is read.
//!
//! A page of rows is in memory at a time, however long the past is. When the store fails in the middle, the
//! connection breaks off: what came is no JSON, and nobody takes a part for the whole.

use crate::history::contact_answer;
use crate::identity::ids_of;
use actix_web::{HttpResponse, web};
use bytes::Bytes;
use engine::command::export::ExportPayload;
use engine::command::{Command, Reply};
use engine::decision::log::LoggedDecision;
use futures_util::stream;
use node_api::consent::ConsentAnswer;
use node_api::customer::CustomerAnswer;
use node_api::decision::DecisionAnswer;
use node_api::fact::{WantedFacts, lines_of};
use node_api::history::{ExportHead, ExportedDecision};
use node_api::plan::LedgerEntryAnswer;
use node_api::time::Time;
use node_api::value;
use node_delivery::content::read_decisions;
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
use storage::{FactPlace, Page};

/// Turns whose facts are read at once.
const TURNS_AT_ONCE: usize = 100;

/// `GET /v1/customers/{id}/export`
pub async fn export(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
) -> Result<HttpResponse, Problem> {
    let answer = core.router.call(&customer, Command::Export, Priority::Care).await?;
    let origin = ReplyOrigin::from(&answer);
    let export = match answer.reply {
        Reply::Export(export) => export,
        other => return Err(reply::into_problem(other)),
    };
    let view = &export.view;
    let mask = TagMask::new(caller, core.node.playbook().map(|active| active.playbook));
    // Kept by numbers, private tags among the others.
    let state = match mask.hides_any() {
        true => serde_json::Value::Null,
        false => kept_state(&export.state).map_err(|error| unwritable(&error))?,
    };
    let (ids, mut adapters) = (ids_of(&customer, view), serde_json::Map::new());
    let hooks = core.routes.features().iter().filter_map(|feature| feature.export);
    for (name, export) in hooks.filter(|_| !mask.hides_any()) {
        adapters.insert(name.to_owned(), export(&core, &ids).await?);
    }
    let head = ExportHead {
        customer: view.customer.as_str().to_owned(),
        exported_at: Time((core.clock)()),
        view: mask.apply(CustomerAnswer::of(view, origin.revision())),
        consent_history: view.consent_history.iter().map(ConsentAnswer::of).collect(),
        state,
        adapters,
    };
    let export_stream = ExportStream {
        rows: CustomerRows::from_view(view),
        customer: view.customer.clone(),
        with_facts: if mask.hides_any() { Vec::new() } else { ids },
        core,
        mask,
        next: NextPart::Head(json(&head)?),
    };
    let body = stream::try_unfold(export_stream, ExportStream::next_chunk);
    Ok(reply::with_origin(origin, HttpResponse::Ok().content_type("application/json").streaming(body)))
}

/// An export while it is written.
struct ExportStream {
    rows: CustomerRows,
    customer: CustomerId,
    /// The ids whose facts are still to be written, from the last.
    with_facts: Vec<CustomerId>,
    core: web::Data<Core>,
    mask: TagMask,
    next: NextPart,
}

/// The part that is written next.
enum NextPart {
    Head(String),
    Contacts(Page),
    Decisions { page: Page, has_rows: bool },
    Plans,
    Facts { before: Option<FactPlace>, is_first: bool },
    Nothing,
}

impl ExportStream {
    async fn next_chunk(mut self) -> Result<Option<(Bytes, ExportStream)>, Problem> {
        let (text, next) = match std::mem::replace(&mut self.next, NextPart::Nothing) {
            NextPart::Nothing => return Ok(None),
            NextPart::Head(head) => {
                let open = head.strip_suffix('}').unwrap_or(&head);
                (format!("{open},\"contacts\":["), NextPart::Contacts(first_page()))
            }
            NextPart::Contacts(page) => {
                let found = self.rows.contacts(&*self.core.store, &page).await?;
                let rows = found.rows.iter().map(|row| json(&contact_answer(&self.core, row)?));
                let text = join_rows(page.after.is_some(), &rows.collect::<Result<Vec<_>, Problem>>()?);
                match next_page(&found, &page) {
                    Some(page) => (text, NextPart::Contacts(page)),
                    None => (
                        text + "],\"decisions\":[",
                        NextPart::Decisions { page: first_page(), has_rows: false },
                    ),
                }
            }
            NextPart::Decisions { page, has_rows } => {
                let found = self.rows.decisions(&*self.core.store, &page).await?;
                let logged = read_decisions(&self.core, &found.rows).await?;
                let rows = logged.iter().map(|one| json(&exported_decision(&self.customer, &self.mask, one)));
                let text = join_rows(has_rows, &rows.collect::<Result<Vec<_>, Problem>>()?);
                match next_page(&found, &page) {
                    Some(page) => {
                        (text, NextPart::Decisions { page, has_rows: has_rows || !logged.is_empty() })
                    }
                    None => (text + "],\"plans\":[", NextPart::Plans),
                }
            }
            NextPart::Plans => {
                let entries = self.rows.ledger(&*self.core.store).await?;
                let entries = entries.iter().map(|(id, entry)| json(&LedgerEntryAnswer::of(id, entry)));
                let text = entries.collect::<Result<Vec<_>, Problem>>()?.join(",") + "],\"facts\":[";
                (text, NextPart::Facts { before: None, is_first: true })
            }
            NextPart::Facts { before, is_first } => self.next_facts(before, is_first).await?,
        };
        self.next = next;
        Ok(Some((Bytes::from(text), self)))
    }

    /// The next facts, or the end of the document.
    async fn next_facts(
        &mut self,
        mut before: Option<FactPlace>,
        is_first: bool,
    ) -> Result<(String, NextPart), Problem> {
        while let Some(id) = self.with_facts.last() {
            let turns = self.core.store.facts_of(&storage_key(id), before, TURNS_AT_ONCE).await?;
            let mut facts = Vec::new();
            for turn in &turns {
                for fact in lines_of(turn, None, &WantedFacts::of(&[]), usize::MAX)?.iter().rev() {
                    facts.push(json(fact)?);
                }
            }
            before = turns.last().map(|last| last.place);
            if !facts.is_empty() {
                let text = format!("{}{}", if is_first { "" } else { "," }, facts.join(","));
                return Ok((text, NextPart::Facts { before, is_first: false }));
            }
            if before.is_none() {
                self.with_facts.pop();
            }
        }
        Ok(("]}".to_owned(), NextPart::Nothing))
    }
}

/// The page after a full one.
fn next_page<R>(found: &RowPage<R>, page: &Page) -> Option<Page> {
    found.next.as_ref().map(|next| Page { after: Some(next.clone()), ..page.clone() })
}

/// Rows of a list that goes on where an earlier page ended.
fn join_rows(has_rows: bool, rows: &[String]) -> String {
    let goes_on = if has_rows && !rows.is_empty() { "," } else { "" };
    format!("{goes_on}{}", rows.join(","))
}

/// What is kept beyond what the view shows, as JSON.
fn kept_state(state: &ExportPayload) -> serde_json::Result<serde_json::Value> {
    match state {
        ExportPayload::Local(state) => serde_json::to_value(state),
        ExportPayload::Serialized(text) => serde_json::from_str(text),
    }
}

fn exported_decision(customer: &CustomerId, mask: &TagMask, logged: &LoggedDecision) -> ExportedDecision {
    ExportedDecision {
        decision: mask.mask_decision(DecisionAnswer::of(customer, &logged.decision)),
        placement: logged.request.placement.clone(),
        context: value::to_json(&logged.request.context),
        request_id: logged.request.request_id.clone(),
    }
}

fn json(part: &impl Serialize) -> Result<String, Problem> {
    serde_json::to_string(part).map_err(|error| unwritable(&error))
}

fn unwritable(error: &serde_json::Error) -> Problem {
    Problem::internal("internal", error.to_string())
}
