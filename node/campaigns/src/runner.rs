//! Carries runs out: each node looks which are its own, and takes one batch of customers after the other.
//!
//! What is done counts when the run's note says so. A node that dies, or a run that is paused, leaves a batch that is asked again: nobody
//! is contacted twice by that, and nobody counts twice. Calls of a run wait behind all others.

use super::asking::{AskOutcome, Asker, is_held};
use super::batch::{Batch, check_question, read_batch};
use super::registry::LIST;
use super::registry::{RunError, RunRegistry};
use super::rejects::{self, RejectedCustomer};
use super::run::{CampaignRun, RunFailure, RunState, RunStep};
use actors::Timestamp;
use actors::learning::active::Active;
use actors::serving::options::Clock;
use actors::serving::rate_limiter::RateLimiter;
use futures_util::StreamExt;
use futures_util::stream;
use node_runtime::jobs::{Job, JobContext, JobResult, StopPhase};
use node_runtime::routing::Router;
use node_runtime::store::secret_key::{self, SecretKey};
use node_web::Core;
use std::sync::Arc;
use std::time::Duration;
use storage::Store;
use tokio::time::{Instant, sleep};
use tracing::info;

/// How often a node looks which runs are its own, and a run whether somebody has paused it.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Customers asked at once: enough for some thousand a second, few beside a node's other callers.
const IN_HAND_MAX: usize = 16;
/// Customers of a batch at most: so many are asked again after a kill.
const MEMBERS_MAX: usize = 200;
/// And at least, however slowly they are asked.
const MEMBERS_MIN: usize = 10;
/// A batch lasts about so many seconds.
const BATCH_S: usize = 2;
/// Between two batches nobody is asked. So much of that is made up for: more at once would hold up decisions that somebody waits for.
const CATCH_UP: Duration = Duration::from_millis(100);
/// The longest text message has so many parts: near the end of a budget few are asked at once, so that it is kept.
const PARTS_MAX: u64 = 10;
/// So many customers of whom none can be decided say that something else is wrong than they.
const HOPELESS: usize = 10;

/// Starts the job that has one instance for each open run.
pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::continuous("rejects_upgrade"), async |core, _| {
        Ok(rejects::ensure_upgraded(core).await?)
    });
    core.per_key(
        Job::periodic("campaigns", LOOK_EVERY)
            .watching(LIST)
            .retry_after(LOOK_EVERY * 4)
            .stops(StopPhase::BeforeHandover),
        async |core| {
            let open = RunRegistry::new(Arc::clone(&core.store)).open().await?;
            Ok(open.into_iter().map(|run| (job_key(&run), run)).collect())
        },
        async |core, job, run: &String| {
            let (router, store) = (Arc::clone(&core.router), Arc::clone(&core.store));
            let key: Arc<[u8]> = SecretKey::new(secret_key::CAMPAIGNS).get(&*store).await?.into();
            CampaignRunner { core, router, store, clock: Arc::clone(&core.clock), key }
                .carry_out(run, job)
                .await
        },
    );
}

/// What a node needs to carry runs out.
struct CampaignRunner<'a> {
    /// Stores the rejects.
    core: &'a Core,
    /// Takes questions to customers, and knows which shards are this node's.
    pub router: Arc<Router>,
    /// Has the customers, and the runs.
    pub store: Arc<dyn Store>,
    /// Tells the time.
    pub clock: Clock,
    /// The store's key for the ids of messages.
    pub key: Arc<[u8]>,
}

impl CampaignRunner<'_> {
    fn book(&self) -> RunRegistry {
        RunRegistry::new(Arc::clone(&self.store))
    }

    /// One run, until it is over.
    async fn carry_out(&self, run: &str, job: &JobContext) -> JobResult {
        let limiter = RateLimiter::new(CATCH_UP);
        let began = Instant::now();
        loop {
            match self.take_step(run, &limiter, began).await {
                Ok(Progress::Moved) => {}
                Ok(Progress::Waits(known)) => {
                    let waits = |active: Active| match known.next_step((self.clock)(), &active.playbook) {
                        RunStep::Ask => is_held(&known, &self.router),
                        step => matches!(step, RunStep::Wait(_)),
                    };
                    job.idle().await;
                    while !job.record_may_have_changed() && self.router.node().playbook().is_some_and(waits) {
                        job.idle().await;
                    }
                }
                Ok(Progress::Over) => {
                    info!(run, "a campaign run is over");
                    return Ok(());
                }
                Err(why) => {
                    let since = (self.clock)();
                    let note = |known: &mut CampaignRun| {
                        let since = known.trouble.as_ref().map_or(since, |trouble| trouble.since);
                        known.trouble = Some(RunFailure { why: why.clone(), since });
                        Ok(())
                    };
                    // The job is restarted, whether or not this was noted.
                    drop(self.book().change(run, note).await);
                    return Err(why.into());
                }
            }
        }
    }

    async fn take_step(&self, run: &str, limiter: &RateLimiter, began: Instant) -> Result<Progress, String> {
        let book = self.book();
        let told = |error: RunError| error.to_string();
        let known = Arc::new(book.get(run).await.map_err(told)?);
        let active = self.router.node().require_playbook().map_err(|error| error.to_string())?;
        let now = (self.clock)();
        match known.next_step(now, &active.playbook) {
            RunStep::Over => {
                // Also after a crash between its last step and the list.
                book.change(run, |_| Ok(())).await.map_err(told)?;
                return Ok(Progress::Over);
            }
            RunStep::Wait(_) => return Ok(Progress::Waits(known)),
            RunStep::End(why) => {
                let end = |known: &mut CampaignRun| {
                    known.end(why);
                    Ok(())
                };
                book.change(run, end).await.map_err(told)?;
                return Ok(Progress::Moved);
            }
            RunStep::Ask if is_held(&known, &self.router) => return Ok(Progress::Waits(known)),
            RunStep::Ask => {}
        }
        let segment = check_question(&known.question, &active)?;
        let batch = read_batch(&self.store, &known, segment.as_ref(), &active, members_max(&known), now);
        let batch = batch.await.map_err(|error| error.to_string())?;
        let outcomes = tokio::select! {
            outcomes = self.ask_all(&known, &batch, rate(&known, &active), limiter, began) => outcomes,
            () = self.until_changed(&known) => return Ok(Progress::Moved),
        };
        if let Some(why) = common_failure(&outcomes) {
            return Err(format!(
                "nobody of {} customers could be decided for: {}",
                outcomes.len(),
                why.detail
            ));
        }
        self.note_done(&known, batch, &outcomes, &active).await.map_err(told)?;
        Ok(Progress::Moved)
    }

    /// Asks everybody at the run's pace; the outcomes in their order.
    async fn ask_all(
        &self,
        run: &CampaignRun,
        batch: &Batch,
        rate: f64,
        limiter: &RateLimiter,
        began: Instant,
    ) -> Vec<AskOutcome> {
        let asker = Asker {
            router: Arc::clone(&self.router),
            store: Arc::clone(&self.store),
            key: Arc::clone(&self.key),
        };
        let (asker, now) = (&asker, (self.clock)());
        let paced = stream::iter(&batch.members).then(|member| async move {
            sleep(limiter.reserve(began.elapsed(), rate)).await;
            member
        });
        paced.map(|member| asker.ask(run, member, now)).buffered(IN_HAND_MAX).collect().await
    }

    /// Waits until somebody has paused, ended, changed or held the run.
    async fn until_changed(&self, run: &CampaignRun) {
        loop {
            sleep(LOOK_EVERY).await;
            let known = self.book().get(&run.run).await;
            if is_held(run, &self.router)
                || known.is_ok_and(|known| known.state != RunState::Running || known.pace != run.pace)
            {
                return;
            }
        }
    }

    async fn note_done(
        &self,
        run: &CampaignRun,
        batch: Batch,
        outcomes: &[AskOutcome],
        active: &Active,
    ) -> Result<(), RunError> {
        let mut counts = batch.counts;
        outcomes.iter().for_each(|outcome| outcome.count(&mut counts));
        let rejected: Vec<RejectedCustomer> =
            outcomes.iter().filter_map(AskOutcome::rejected).cloned().collect();
        rejects::add(self.core, &run.run, &rejected).await?;
        let now: Timestamp = (self.clock)();
        let count = |known: &mut CampaignRun| {
            known.count(run.batches, &counts, batch.next.clone(), now, &active.playbook);
            Ok(())
        };
        self.book().change(&run.run, count).await.map(drop)
    }
}

/// The key of a run's job, which places it on a node.
pub(crate) fn job_key(run: &str) -> String {
    format!("campaign:{run}")
}

/// How a run has come on.
enum Progress {
    Moved,
    Waits(Arc<CampaignRun>),
    Over,
}

/// Customers asked in a second: no more than their gateway takes, or messages would only wait.
fn rate(run: &CampaignRun, active: &Active) -> f64 {
    let of_gateway = active.playbook.adapter(&run.question.channel).and_then(|adapter| adapter.rate);
    f64::from(of_gateway.map_or(run.pace.per_second, |rate| rate.min(run.pace.per_second)).max(1))
}

/// How many customers the next batch may have.
fn members_max(run: &CampaignRun) -> usize {
    let lasting = (run.pace.per_second as usize).saturating_mul(BATCH_S).clamp(MEMBERS_MIN, MEMBERS_MAX);
    let left = run.pace.budget.map(|budget| budget.saturating_sub(run.counts.parts) / PARTS_MAX);
    left.map_or(lasting, |left| lasting.min(usize::try_from(left).unwrap_or(lasting))).max(1)
}

/// Why nobody could be decided for, if it was so for enough customers.
fn common_failure(outcomes: &[AskOutcome]) -> Option<&RejectedCustomer> {
    let failed = |outcome: &AskOutcome| matches!(outcome, AskOutcome::Failed(_));
    let is_hopeless = outcomes.len() >= HOPELESS && outcomes.iter().all(failed);
    outcomes.first().filter(|_| is_hopeless).and_then(AskOutcome::rejected)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{RunPace, RunQuestion};

    #[test]
    fn a_batch_is_short_at_a_slow_pace_and_near_the_end_of_a_budget() {
        let check = |per_second: u32, left: Option<u64>, expected: usize| {
            let question = RunQuestion {
                segment: None,
                channel: "sms".into(),
                purpose: "marketing".into(),
                about: None,
            };
            let pace = RunPace { per_second, budget: left, ..RunPace::default() };
            let run = CampaignRun::new("spring".into(), question, pace, Timestamp::from_ms(0));
            assert_eq!(members_max(&run), expected, "{per_second} a second, {left:?} left");
        };
        check(1, None, 10);
        check(50, None, 100);
        check(5_000, None, 200);
        check(5_000, Some(10_000), 200);
        check(5_000, Some(500), 50);
        check(5_000, Some(9), 1);
    }

    #[test]
    fn one_who_cannot_be_decided_for_is_named_and_only_many_mean_something_else() {
        let failed = |_| {
            let rejected =
                RejectedCustomer { customer: "a".into(), code: "corrupt".into(), detail: String::new() };
            AskOutcome::Failed(rejected)
        };
        let many: Vec<AskOutcome> = (0..HOPELESS).map(failed).collect();
        assert!(common_failure(&many).is_some() && common_failure(&many[1..]).is_none());
        let mixed = [&many[..], &[AskOutcome::Delivered(1)]].concat();
        assert!(common_failure(&mixed).is_none() && common_failure(&[]).is_none());
    }
}
