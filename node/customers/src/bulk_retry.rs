//! Resends abandoned messages in bulk, as a scan that waits for their channels.

use actix_web::web;
use engine::inputs::Turn;
use engine::state::Customer;
use engine::state::sending::not_sent_code::NotSentCode;
use engine::state::sending::outbox::UnsentMessage;
use engine::turn::{Command, Reply};
use node_api::job::ScanAnswer;
use node_api::unsent::{RESENT, RetryBody};
use node_runtime::jobs::JobResult;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::writing::{NoOutcome, WritingScan, count_outcomes, outcome_of_error};
use node_web::scan::{self, PartPage, ScanCounters, ScanKind, ScanPart};
use node_web::{Core, path_parameter};
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use serde::Deserialize;
use serde_json::json;
use std::time::Duration;

path_parameter!(RetryPath, "id", "the retry's id");

pub(crate) const KIND: ScanKind = ScanKind {
    name: "retry",
    is_read_only: false,
    run: |core, part| Box::pin(run_part(core, part)),
    on_end: None,
};

const PAGE_ROWS: usize = 1_000;

/// `POST /v1/unsent/retries`
pub async fn start(core: web::Data<Core>, body: Body<RetryBody>) -> ApiResult<ScanAnswer> {
    let mut body = body.read(&core).await?;
    body.filter.check()?;
    core.node.require_playbook()?;

    body.filter.reason.get_or_insert_with(|| NotSentCode::Expired.as_str().to_owned());
    Ok(reply::json(&scan::start_count(&core, KIND.name, json!(body)).await?.to_response()))
}

/// `GET /v1/unsent/retries/{id}`
pub async fn show(core: web::Data<Core>, RetryPath(id): RetryPath) -> ApiResult<ScanAnswer> {
    Ok(reply::json(&scan::require(&core, &KIND, &id).await?.to_response()))
}

async fn run_part(core: &Core, part: &mut ScanPart) -> JobResult {
    let body = RetryBody::deserialize(&part.scan().params)?;
    part.write_all(&Retry { core, body }).await
}

struct Retry<'a> {
    core: &'a Core,
    body: RetryBody,
}

struct Selected {
    customer: CustomerId,
    message: UnsentMessage,
    skip_code: Option<&'static str>,
}

impl WritingScan for Retry<'_> {
    type Item = Selected;
    type Outcome = String;

    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Selected>>> {
        let active = self.core.node.require_playbook()?;
        let now = (self.core.clock)();
        let started_at_ms = part.scan().started_at_ms;
        let filter = self.body.filter.clone();

        let select = move |mut customer: Customer| {
            let is_selected =
                |message: &&UnsentMessage| message.at.ms() <= started_at_ms && filter.selects(message);
            let messages = Vec::from_iter(customer.outbox.unsent().iter().filter(is_selected).cloned());
            if messages.is_empty() {
                return None;
            }

            customer.refresh_tags(&active.playbook, now);
            let turn = Turn::new(&active, now, ClusterVersion::active());
            Some(Vec::from_iter(messages.into_iter().map(|message| Selected {
                customer: customer.customer_id().clone(),
                skip_code: customer.plan_revival(&message, turn).err(),
                message,
            })))
        };
        Ok(part.read(PAGE_ROWS, select).await?.map(|PartPage { items, scanned, tokens, end }| PartPage {
            items: items.into_iter().flatten().collect(),
            scanned,
            tokens,
            end,
        }))
    }

    async fn attempt(&self, selected: &Selected, _: Duration) -> Result<String, NoOutcome> {
        if self.body.dry_run || selected.skip_code.is_some() {
            return Ok(selected.skip_code.unwrap_or(RESENT).to_owned());
        }

        let command = Command::Revive(Box::new(selected.message.clone()));
        match self.core.router.call_scanned(&selected.customer, command).await.map(|response| response.reply)
        {
            Ok(Reply::Revived { refusal_code }) => Ok(refusal_code.unwrap_or_else(|| RESENT.to_owned())),
            Ok(other) => Ok(reply::into_problem(other).code().to_owned()),
            Err(error) => outcome_of_error(error),
        }
    }

    async fn count(&self, _: &PartPage<Selected>, outcomes: Vec<String>) -> JobResult<ScanCounters> {
        Ok(count_outcomes(outcomes))
    }
}
