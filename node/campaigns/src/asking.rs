//! One customer of a run: asked under the run's own request id until something is known of them.
//!
//! The id makes it one decision, however often it is asked. A customer remembers it for two days; who is asked again later is looked up in
//! the log of decisions first. Leaves out in which order and how fast ([`super::runner`]).

use super::batch::BatchMember;
use super::rejects::RejectedCustomer;
use super::run::{CampaignRun, RunCounts};
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use actors::base::hold::HoldMarks;
use actors::base::question::DecisionRequest;
use actors::base::timestamp::DAY_MS;
use actors::command::{Command, Reply};
use actors::decision::Decision;
use actors::decision::best_hour;
use actors::decision::blocklists::retry_after_ms;
use actors::decision::log::LoggedDecision;
use actors::decision::obstacle::main_reason;
use actors::playbook::text_message::parts_paid;
use node_outbound::signature::hmac_sha256;
use node_runtime::call_error::CallError;
use node_runtime::routing::{Priority, Router};
use std::sync::Arc;
use std::time::Duration;
use storage::{CustomerKey, Page, Store, StoreError};
use tokio::time::sleep;

/// Customers remember requests for two days. Beyond one, nobody counts on it.
const REMEMBERED_MS: i64 = DAY_MS;
/// Between two calls for the same customer, while nothing answers. Grows with each.
const PAUSE: Duration = Duration::from_millis(100);
/// The longest of these pauses.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// Decisions of a customer read at once.
const LOG_ROWS: usize = 20;

/// What became of a customer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AskOutcome {
    /// A message is on its way, in so many parts.
    Delivered(u64),
    /// The customer decides again at a better hour, which this code names.
    Deferred(String),
    /// Nothing, for this reason.
    Nothing(String),
    /// The question is not for this customer.
    Refused(RejectedCustomer),
    /// Nothing can be decided for this customer.
    Failed(RejectedCustomer),
}

/// Asks customers.
pub struct Asker {
    /// Takes questions to them.
    pub router: Arc<Router>,
    /// Has their log of decisions.
    pub store: Arc<dyn Store>,
    /// The store's key for the ids of messages.
    pub key: Arc<[u8]>,
}

impl Asker {
    /// Asks one customer of a run, until the outcome is known. `now` says whether customers still know what was asked before the run's
    /// last step.
    pub async fn ask(&self, run: &CampaignRun, member: &BatchMember, now: Timestamp) -> AskOutcome {
        let customer = &member.ids[0];
        let request_id = run.request_id(customer.as_str());
        // The same after a restore, so that a gateway recognises a message that it has sent before.
        let parts = format!("{}\n{}\n{}", run.run, run.round, customer.as_str());
        let contact_key = hmac_sha256(&self.key, &[parts.as_bytes()]).as_ref().first_chunk().copied();
        let question = DecisionRequest {
            request_id: Some(request_id),
            contact_key: contact_key.map(u64::from_be_bytes),
            ..run.question.request()
        };
        let is_forgotten = now.since_ms(run.moved_at) >= REMEMBERED_MS;
        let mut pause = PAUSE;
        loop {
            if is_held(run, &self.router) {
                sleep(PAUSE).await;
                continue;
            }
            match self.try_once(run, member, &question, is_forgotten).await {
                Ok(outcome) => return outcome,
                Err(error) => {
                    tracing::debug!(run = run.run, %error, "a customer of a campaign run is asked again");
                    sleep(pause).await;
                    pause = (pause * 2).min(PAUSE_MAX);
                }
            }
        }
    }

    async fn try_once(
        &self,
        run: &CampaignRun,
        member: &BatchMember,
        question: &DecisionRequest,
        is_forgotten: bool,
    ) -> Result<AskOutcome, CallError> {
        if is_forgotten
            && let Some(before) =
                self.decided_since(member, question, run.moved_at).await.map_err(|error| in_store(&error))?
        {
            return Ok(AskOutcome::of(&before));
        }
        let customer = &member.ids[0];
        let rejected = |code: &str, detail: String| RejectedCustomer {
            customer: customer.as_str().to_owned(),
            code: code.to_owned(),
            detail,
        };
        let command = Command::Decide(Box::new(question.clone()));
        let answer = match self.router.call(customer, command, Priority::Batch).await {
            Err(error) if error.needs_operator() => {
                return Ok(AskOutcome::Failed(rejected(error.code(), error.to_string())));
            }
            answer => answer?,
        };
        Ok(match answer.reply {
            Reply::Decision(decision) => AskOutcome::of(&decision),
            Reply::DecidedBefore { decision_id } => {
                let mut found = None;
                for id in std::iter::once(&answer.customer).chain(&member.ids) {
                    let row = self
                        .store
                        .decision(&key(id), &decision_id)
                        .await
                        .map_err(|error| in_store(&error))?;
                    found = found.or_else(|| LoggedDecision::decode(&row?.body).ok());
                }
                // Its row may have been purged by age.
                let unknown = || AskOutcome::Nothing("decided_before".to_owned());
                found.map_or_else(unknown, |logged| AskOutcome::of(&logged.decision))
            }
            Reply::Refused(refusal) => AskOutcome::Refused(rejected(refusal.code, refusal.detail)),
            _ => AskOutcome::Failed(rejected("internal", "the customer's turn gave no decision".to_owned())),
        })
    }

    /// What this question was answered since a moment, by the log.
    async fn decided_since(
        &self,
        member: &BatchMember,
        question: &DecisionRequest,
        since: Timestamp,
    ) -> Result<Option<Arc<Decision>>, StoreError> {
        for id in &member.ids {
            let mut page = Page { from_ms: since.ms(), to_ms: i64::MAX, after: None, rows_max: LOG_ROWS };
            loop {
                let rows = self.store.decisions(&key(id), page.clone()).await?;
                let logged = rows.iter().filter_map(|row| LoggedDecision::decode(&row.body).ok());
                let same = logged.into_iter().find(|one| one.request.request_id == question.request_id);
                if let Some(same) = same {
                    return Ok(Some(same.decision));
                }
                match rows.last().filter(|_| rows.len() >= LOG_ROWS) {
                    Some(last) => page.after = Some((last.at_ms, last.decision_id.clone())),
                    None => break,
                }
            }
        }
        Ok(None)
    }
}

impl AskOutcome {
    /// What a decision means for its customer.
    #[must_use]
    pub fn of(decision: &Decision) -> Self {
        if let Some(item) = decision.items.first() {
            return AskOutcome::Delivered(parts_paid(&decision.channel, &item.content) as u64);
        }
        let waits = |code: &&str| {
            *code == "quiet_hours" || *code == best_hour::CODE || retry_after_ms(code).is_some()
        };
        let later = decision.withheld.iter().map(|one| &*one.code).find(waits);
        match later {
            Some(code) => AskOutcome::Deferred(code.to_owned()),
            None => AskOutcome::Nothing(main_reason(&decision.withheld, decision.basis).to_owned()),
        }
    }

    /// Adds it to what became of the others.
    pub fn count(&self, counts: &mut RunCounts) {
        counts.asked += 1;
        let (count, reason) = match self {
            AskOutcome::Delivered(parts) => {
                counts.parts += parts;
                (&mut counts.delivered, None)
            }
            AskOutcome::Deferred(code) => {
                counts.parts += 1;
                (&mut counts.deferred, Some(code))
            }
            AskOutcome::Nothing(code) => (&mut counts.nothing, Some(code)),
            AskOutcome::Refused(rejected) => (&mut counts.refused, Some(&rejected.code)),
            AskOutcome::Failed(rejected) => (&mut counts.failed, Some(&rejected.code)),
        };
        *count += 1;
        if let Some(code) = reason {
            *counts.reasons.entry(code.clone()).or_default() += 1;
        }
    }

    /// Who is named because nothing was decided.
    #[must_use]
    pub fn rejected(&self) -> Option<&RejectedCustomer> {
        match self {
            AskOutcome::Refused(rejected) | AskOutcome::Failed(rejected) => Some(rejected),
            _ => None,
        }
    }
}

/// Whether everything, or the run's channel, is on hold. The run waits then: a customer who was asked would get nothing, for good.
pub fn is_held(run: &CampaignRun, router: &Router) -> bool {
    router.node().holds().against(&HoldMarks::of_channel(&run.question.channel)).is_some()
}

fn in_store(error: &StoreError) -> CallError {
    actors::serving::error::TurnError::Unavailable(error.to_string()).into()
}

fn key(customer: &CustomerId) -> CustomerKey {
    CustomerKey { hash: customer.hash64(), id: customer.to_arc() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{RunPace, RunQuestion};
    use actors::Timestamp;
    use actors::base::consent::{ConsentRecord, ConsentState};
    use actors::serving::options::Clock;
    use node_runtime::routing::test_node;
    use std::sync::atomic::{AtomicI64, Ordering};
    use storage::Memory;

    const PLAYBOOK: &str = "tags: [{id: age, type: int}]
offers: [{id: a, value: {clv: 1}, content: {sms: {text: Hello}}}]
channels: {sms: {kind: webhook, url: \"http://127.0.0.1:9/sms\"}}
";

    /// A customer forgets a request after two days: who goes on after a longer standstill looks into the log.
    #[actix_web::test]
    async fn nobody_is_decided_twice_however_long_a_run_stood_still() {
        let time = Arc::new(AtomicI64::new(1_800_000_000_000));
        let read = Arc::clone(&time);
        let clock: Clock = Arc::new(move || Timestamp::from_ms(read.load(Ordering::Relaxed)));
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let node = test_node::serving(&store, &clock, PLAYBOOK);
        let router = test_node::router(&node, Duration::from_secs(5));
        let ann = CustomerId::new("ann").expect("an id");
        let granted = ConsentRecord {
            purpose: "marketing".into(),
            channel: "any".into(),
            state: ConsentState::Granted,
            basis: None,
            source: None,
            text_version: None,
            at: clock(),
            expires_at: None,
            zone_shift_ms: 0,
        };
        router.call(&ann, Command::PutConsents(vec![granted]), Priority::Event).await.expect("noted");
        let question =
            RunQuestion { segment: None, channel: "sms".into(), purpose: "marketing".into(), about: None };
        let run = CampaignRun::new("spring".into(), question, RunPace::default(), clock());
        let member = BatchMember { ids: vec![ann.clone()] };
        let asker = Asker { router, store: Arc::clone(&store), key: [1].into() };
        let first = asker.ask(&run, &member, clock()).await;
        assert!(matches!(first, AskOutcome::Delivered(_)), "{first:?}");
        time.fetch_add(5 * DAY_MS, Ordering::Relaxed);
        assert_eq!(asker.ask(&run, &member, clock()).await, first);
        let all = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 10 };
        assert_eq!(store.decisions(&key(&ann), all).await.expect("read").len(), 1, "one decision");
    }
}
