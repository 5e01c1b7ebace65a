//! Evaluates one customer for a run, under the round's own request id.
//!
//! The id makes it one decision, however often it is requested. A customer remembers it for two days; after a longer standstill the
//! decision log is read first. Leaves out the order, the rate and retries ([`super::pass`]).

use super::audience::Member;
use super::run::{CampaignRun, RunCounts};
use engine::command::{Command, Reply};
use engine::decision::blocklists::retry_after_ms;
use engine::decision::log::LoggedDecision;
use engine::decision::main_reason::main_reason;
use engine::decision::{Decision, best_hour};
use node_api::campaign::CampaignReject;
use node_outbound::signature::hmac_sha256;
use node_runtime::call_error::CallError;
use node_runtime::routing::{Priority, Router};
use node_web::customer_rows::storage_key;
use playbook::Timestamp;
use playbook::base::decision_request::DecisionRequest;
use playbook::protocols::Alphabet;
use playbook::text_message::{count_parts, is_named_sms};
use std::sync::Arc;
use storage::{Page, Store, StoreError};

/// Decisions of a customer read at once.
const LOG_ROWS: usize = 20;

/// Whether customers can be relied on to know that the round has evaluated them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Recall {
    Reliable,
    Expired,
}

/// What became of a customer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AskOutcome {
    /// A message is on its way, in so many parts.
    Delivered(u64),
    /// The customer is in the run's journey.
    Entered,
    /// The customer decides again at a better hour, which this code names. So many parts are paid for.
    Deferred(String, u64),
    /// Nothing, for this reason.
    Nothing(String),
    /// The question is not for this customer.
    Refused(CampaignReject),
    /// Nothing can be decided for this customer.
    Failed(CampaignReject),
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
    /// One attempt.
    ///
    /// # Errors
    /// Those that another attempt may not meet.
    pub async fn ask(
        &self,
        run: &CampaignRun,
        member: &Member,
        recall: Recall,
    ) -> Result<AskOutcome, CallError> {
        let customer = &member.ids[0];
        // The same after a restore, so that a gateway recognises a message that it has sent before.
        let parts = format!("{}\n{}\n{}", run.run, run.round, customer.as_str());
        let contact_key = hmac_sha256(&self.key, &[parts.as_bytes()]).as_ref().first_chunk().copied();
        let question = DecisionRequest {
            request_id: Some(run.request_id(customer.as_str())),
            contact_key: contact_key.map(u64::from_be_bytes),
            ..run.request(member)
        };
        if recall == Recall::Expired
            && run.question.journey.is_none()
            && let Some(before) =
                self.decided_since(member, &question, run.round_at).await.map_err(|error| in_store(&error))?
        {
            return Ok(AskOutcome::of_logged(&before));
        }
        let rejected = |code: &str, detail: String| CampaignReject {
            customer: customer.as_str().to_owned(),
            code: code.to_owned(),
            detail,
        };
        let command = match run.entry() {
            Some(entry) => Command::EnterJourney(Box::new(entry)),
            None => Command::Decide(Box::new(question)),
        };
        let answer = match self.router.call(customer, command, Priority::Batch).await {
            Err(error) if error.needs_operator() => {
                return Ok(AskOutcome::Failed(rejected(error.code(), error.to_string())));
            }
            answer => answer?,
        };
        Ok(match answer.reply {
            Reply::RunDecision { decision, parts } => AskOutcome::of(&decision, Some(parts)),
            Reply::JourneyEntered { refusal_code } => {
                refusal_code.map_or(AskOutcome::Entered, AskOutcome::Nothing)
            }
            Reply::DecidedBefore { decision_id } => {
                let mut found = None;
                for id in std::iter::once(&answer.customer).chain(&member.ids) {
                    let row = self
                        .store
                        .decision(&storage_key(id), &decision_id)
                        .await
                        .map_err(|error| in_store(&error))?;
                    found = found.or_else(|| LoggedDecision::decode(&row?.body).ok());
                }
                // Its row may have been purged by age.
                let unknown = || AskOutcome::Nothing("decided_before".to_owned());
                found.map_or_else(unknown, |logged| AskOutcome::of_logged(&logged))
            }
            Reply::Refused(refusal) => AskOutcome::Refused(rejected(refusal.code, refusal.detail)),
            _ => AskOutcome::Failed(rejected(
                "internal",
                "the customer's turn returned no decision".to_owned(),
            )),
        })
    }

    /// What this question was answered since a moment, by the log.
    async fn decided_since(
        &self,
        member: &Member,
        question: &DecisionRequest,
        since: Timestamp,
    ) -> Result<Option<LoggedDecision>, StoreError> {
        for id in &member.ids {
            let mut page = Page { from_ms: since.ms(), to_ms: i64::MAX, after: None, rows_max: LOG_ROWS };
            loop {
                let rows = self.store.decisions(&storage_key(id), page.clone()).await?;
                let logged = rows.iter().filter_map(|row| LoggedDecision::decode(&row.body).ok());
                let same = logged.into_iter().find(|one| one.request.request_id == question.request_id);
                if same.is_some() {
                    return Ok(same);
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
    pub fn of_logged(logged: &LoggedDecision) -> Self {
        AskOutcome::of(&logged.decision, logged.request.run.as_ref().map(|terms| terms.parts_charged))
    }

    /// What a decision means for its customer. Earlier releases logged no `charged` parts.
    fn of(decision: &Decision, charged: Option<u32>) -> Self {
        let charged = charged.map(u64::from);
        if let Some(item) = decision.items.first() {
            let by_name = || {
                if is_named_sms(&decision.channel) { count_parts(&item.content, Alphabet::Gsm) } else { 1 }
            };
            return AskOutcome::Delivered(charged.unwrap_or_else(|| by_name() as u64));
        }
        let waits = |code: &&str| {
            *code == "quiet_hours" || *code == best_hour::CODE || retry_after_ms(code).is_some()
        };
        let later = decision.withheld.iter().map(|one| &*one.code).find(waits);
        match later.filter(|_| charged != Some(0)) {
            Some(code) => AskOutcome::Deferred(code.to_owned(), charged.unwrap_or(1)),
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
            AskOutcome::Entered => (&mut counts.entered, None),
            AskOutcome::Deferred(code, parts) => {
                counts.parts += parts;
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
    pub fn rejected(&self) -> Option<&CampaignReject> {
        match self {
            AskOutcome::Refused(rejected) | AskOutcome::Failed(rejected) => Some(rejected),
            _ => None,
        }
    }
}

fn in_store(error: &StoreError) -> CallError {
    actors::serving::error::TurnError::Unavailable(error.to_string()).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{RunPace, RunQuestion};
    use actors::serving::options::Clock;
    use node_runtime::routing::test_node;
    use playbook::base::consent::{ConsentRecord, ConsentState};
    use playbook::base::customer_id::CustomerId;
    use playbook::base::timestamp::DAY_MS;
    use std::sync::atomic::{AtomicI64, Ordering};
    use std::time::Duration;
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
        };
        router.call(&ann, Command::PutConsents(vec![granted]), Priority::Event).await.expect("noted");
        let question =
            RunQuestion { channel: "sms".into(), purpose: "marketing".into(), ..RunQuestion::default() };
        let run = CampaignRun::new("spring".into(), question, RunPace::default(), clock());
        let member = Member { ids: vec![ann.clone()], ..Member::default() };
        let asker = Asker { router, store: Arc::clone(&store), key: [1].into() };
        let first = asker.ask(&run, &member, Recall::Reliable).await.expect("an outcome");
        assert!(matches!(first, AskOutcome::Delivered(_)), "{first:?}");
        time.fetch_add(5 * DAY_MS, Ordering::Relaxed);
        assert_eq!(asker.ask(&run, &member, Recall::Expired).await.expect("an outcome"), first);
        let all = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 10 };
        assert_eq!(store.decisions(&storage_key(&ann), all).await.expect("read").len(), 1, "one decision");
    }
}
