//! Evaluates one customer for a run, under a request id that is unique to the round.
//!
//! The id makes the decision idempotent. A customer remembers it for two days; after a longer interruption the decision log is checked
//! first. Ordering, rate limiting and retries are in [`super::pass`].

use super::audience::Member;
use super::run::{CampaignRun, RunCounts};
use engine::decision::Decision;
use engine::decision::reasons::main_reason::{deferral_reason, main_reason};
use engine::effects::logged_decision::LoggedDecision;
use engine::turn::{Command, Reply};
use node_api::campaign::CampaignReject;
use node_outbound::signature::hmac_sha256;
use node_runtime::call_error::CallError;
use node_runtime::routing::Router;
use node_web::customer_rows::storage_key;
use playbook::Timestamp;
use playbook::base::decision_request::DecisionRequest;
use playbook::protocols::Alphabet;
use playbook::text_message::{count_parts, is_named_sms};
use std::sync::Arc;
use storage::{Page, Store, StoreError};

/// The page size when searching a customer's decision log.
const LOG_ROWS: usize = 20;

/// Whether a customer's record of recent request ids still covers this round.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Deduplication {
    Reliable,
    Expired,
}

/// The result of evaluating one customer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EvaluationOutcome {
    /// A message with this many parts was queued.
    Queued(u64),
    /// The customer is in the run's journey.
    Entered,
    /// The decision is postponed. Holds the reason code and the number of parts charged.
    Deferred(String, u64),
    /// No message is sent, for this reason.
    Withheld(String),
    /// The customer's turn rejected the request.
    Refused(CampaignReject),
    /// The evaluation failed permanently.
    Failed(CampaignReject),
}

/// Sends a run's decision requests to customers.
pub struct Evaluator {
    pub router: Arc<Router>,
    /// Used to read the decision log.
    pub store: Arc<dyn Store>,
    /// The secret from which message ids are derived.
    pub key: Arc<[u8]>,
}

impl Evaluator {
    /// Makes a single attempt.
    ///
    /// # Errors
    /// Only transient errors, which are worth a retry.
    pub async fn evaluate(
        &self,
        run: &CampaignRun,
        member: &Member,
        dedup: Deduplication,
    ) -> Result<EvaluationOutcome, CallError> {
        let customer = &member.ids[0];
        // Deterministic, so that after a restore a gateway recognises a message that it has already sent.
        let key_input = format!("{}\n{}\n{}", run.run, run.round, customer.as_str());
        let contact_key = hmac_sha256(&self.key, &[key_input.as_bytes()]).as_ref().first_chunk().copied();
        let request = DecisionRequest {
            request_id: Some(run.request_id(customer.as_str())),
            contact_key: contact_key.map(u64::from_be_bytes),
            ..run.request(member)
        };
        if dedup == Deduplication::Expired
            && run.spec.journey.is_none()
            && let Some(logged) = self
                .find_logged_decision(member, &request, run.round_at)
                .await
                .map_err(|error| to_call_error(&error))?
        {
            return Ok(EvaluationOutcome::from_logged(&logged));
        }
        let rejected = |code: &str, detail: String| CampaignReject {
            customer: customer.as_str().to_owned(),
            code: code.to_owned(),
            detail,
        };
        let command = match run.journey_entry() {
            Some(entry) => Command::EnterJourney(Box::new(entry)),
            None => Command::Decide(Box::new(request)),
        };
        let response = match self.router.call_scanned(customer, command).await {
            Err(error) if error.needs_operator() => {
                return Ok(EvaluationOutcome::Failed(rejected(error.code(), error.to_string())));
            }
            response => response?,
        };
        Ok(match response.reply {
            Reply::RunDecision { decision, parts } => {
                EvaluationOutcome::from_decision(&decision, Some(parts))
            }
            Reply::JourneyEntered { refusal_code } => {
                refusal_code.map_or(EvaluationOutcome::Entered, EvaluationOutcome::Withheld)
            }
            Reply::DecidedBefore { decision_id } => {
                let mut earlier = None;
                for id in std::iter::once(&response.customer).chain(&member.ids) {
                    let row = self
                        .store
                        .decision(&storage_key(id), &decision_id)
                        .await
                        .map_err(|error| to_call_error(&error))?;
                    earlier = earlier.or_else(|| LoggedDecision::decode(&row?.body).ok());
                }
                // Its row may have been purged by age.
                let unknown = || EvaluationOutcome::Withheld("decided_before".to_owned());
                earlier.map_or_else(unknown, |logged| EvaluationOutcome::from_logged(&logged))
            }
            // Erased since its page was read, so its id must not be stored among the rejects.
            Reply::Refused(refusal) if refusal.code == "unknown_customer" => {
                EvaluationOutcome::Withheld(refusal.code.to_owned())
            }
            Reply::Refused(refusal) => EvaluationOutcome::Refused(rejected(refusal.code, refusal.detail)),
            _ => EvaluationOutcome::Failed(rejected(
                "internal",
                "the customer's turn returned no decision".to_owned(),
            )),
        })
    }

    /// Searches the decision log from `since` onwards for this request's decision.
    async fn find_logged_decision(
        &self,
        member: &Member,
        request: &DecisionRequest,
        since: Timestamp,
    ) -> Result<Option<LoggedDecision>, StoreError> {
        for id in &member.ids {
            let mut page = Page { from_ms: since.ms(), to_ms: i64::MAX, after: None, rows_max: LOG_ROWS };
            loop {
                let rows = self.store.decisions(&storage_key(id), page.clone()).await?;
                let logged = rows.iter().filter_map(|row| LoggedDecision::decode(&row.body).ok());
                let matching =
                    logged.into_iter().find(|decision| decision.request.request_id == request.request_id);
                if matching.is_some() {
                    return Ok(matching);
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

impl EvaluationOutcome {
    pub fn from_logged(logged: &LoggedDecision) -> Self {
        EvaluationOutcome::from_decision(
            &logged.decision,
            logged.request.run.as_ref().map(|params| params.parts_charged),
        )
    }

    /// Classifies a decision. `charged` is the number of message parts charged, which earlier releases did not log.
    fn from_decision(decision: &Decision, charged: Option<u32>) -> Self {
        if let Some(item) = decision.items.first() {
            let estimate_parts = || {
                if is_named_sms(&decision.channel) { count_parts(&item.content, Alphabet::Gsm) } else { 1 }
            };
            return EvaluationOutcome::Queued(charged.map_or_else(|| estimate_parts() as u64, u64::from));
        }

        match deferral_reason(decision, charged) {
            Some(code) => EvaluationOutcome::Deferred(code.to_owned(), charged.map_or(1, u64::from)),
            None => EvaluationOutcome::Withheld(main_reason(&decision.withheld, decision.basis).to_owned()),
        }
    }

    pub fn add_to(&self, counts: &mut RunCounts) {
        counts.evaluated += 1;
        let (count, reason) = match self {
            EvaluationOutcome::Queued(parts) => {
                counts.parts += parts;
                (&mut counts.delivered, None)
            }
            EvaluationOutcome::Entered => (&mut counts.entered, None),
            EvaluationOutcome::Deferred(code, parts) => {
                counts.parts += parts;
                (&mut counts.deferred, Some(code))
            }
            EvaluationOutcome::Withheld(code) => (&mut counts.withheld, Some(code)),
            EvaluationOutcome::Refused(rejected) => (&mut counts.refused, Some(&rejected.code)),
            EvaluationOutcome::Failed(rejected) => (&mut counts.failed, Some(&rejected.code)),
        };
        *count += 1;
        if let Some(code) = reason {
            *counts.reasons.entry(code.clone()).or_default() += 1;
        }
    }

    /// The entry for the run's list of rejects, if no decision was made.
    pub fn rejected(&self) -> Option<&CampaignReject> {
        match self {
            EvaluationOutcome::Refused(rejected) | EvaluationOutcome::Failed(rejected) => Some(rejected),
            _ => None,
        }
    }
}

fn to_call_error(error: &StoreError) -> CallError {
    actors::serving::error::TurnError::Unavailable(error.to_string()).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{RunSettings, RunSpec};
    use actors::serving::options::Clock;
    use node_runtime::routing::{Priority, test_node};
    use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
    use playbook::base::customer_id::CustomerId;
    use playbook::base::timestamp::DAY_MS;
    use std::sync::atomic::{AtomicI64, Ordering};
    use std::time::Duration;
    use storage::Memory;

    const PLAYBOOK: &str = "tags: [{id: age, type: int}]
offers: [{id: a, value: {clv: 1}, content: {sms: {text: Hello}}}]
channels: {sms: {kind: webhook, url: \"http://127.0.0.1:9/sms\"}}
";

    /// Request ids are deduplicated for only two days, so a run that resumes later must check the decision log.
    #[actix_web::test]
    async fn no_customer_is_evaluated_twice_after_a_long_pause() {
        let time = Arc::new(AtomicI64::new(1_800_000_000_000));
        let clock_time = Arc::clone(&time);
        let clock: Clock = Arc::new(move || Timestamp::from_ms(clock_time.load(Ordering::Relaxed)));
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let node = test_node::with_playbook(&store, &clock, PLAYBOOK);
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
            dating: Dating::Stated,
        };
        router
            .call(&ann, Command::PutConsents(vec![granted]), Priority::Event)
            .await
            .expect("consent recorded");
        let spec = RunSpec { channel: "sms".into(), purpose: "marketing".into(), ..RunSpec::default() };
        let run = CampaignRun::new("spring".into(), spec, RunSettings::default(), clock());
        let member = Member { ids: vec![ann.clone()], ..Member::default() };
        let evaluator = Evaluator { router, store: Arc::clone(&store), key: [1].into() };
        let first = evaluator.evaluate(&run, &member, Deduplication::Reliable).await.expect("an outcome");
        assert!(matches!(first, EvaluationOutcome::Queued(_)), "{first:?}");
        time.fetch_add(5 * DAY_MS, Ordering::Relaxed);
        assert_eq!(
            evaluator.evaluate(&run, &member, Deduplication::Expired).await.expect("an outcome"),
            first
        );
        let page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 10 };
        assert_eq!(store.decisions(&storage_key(&ann), page).await.expect("read").len(), 1, "one decision");
    }
}
