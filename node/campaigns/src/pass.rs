//! One part of a run's scan: reads a page, evaluates its customers at this node's share of the rate, and commits their counts.
//!
//! A page that a pause, a hold or a failure interrupts is read again. Its customers then return their earlier outcome, so nobody is
//! contacted or counted twice. Calls of a run wait behind all others.

use super::asking::{AskOutcome, Asker, Recall};
use super::audience::{BELOW_CUTOFF, Finding, Member, Selector, check_question};
use super::budget::unread_sums;
use super::ranking;
use super::rejects;
use super::rounds::{self, registry, run_of};
use super::run::{BUSY_MS, CampaignRun, RunCounts, RunEnd, RunFailure, RunState, RunStep};
use actors::serving::rate_limiter::RateLimiter;
use engine::command::campaign::{CHANNEL_BUSY, OVER_BUDGET};
use engine::decision::holds;
use futures_util::future::LocalBoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use learning::active::PlaybookState;
use node_api::campaign::CampaignReject;
use node_delivery::gateway::Gateway;
use node_runtime::jobs::{JobContext, JobResult};
use node_runtime::store::secret_key::{self, SecretKey};
use node_web::Core;
use node_web::masks::TagAccess;
use node_web::masks::runs::private_tags;
use node_web::scan::{PartPage, ScanCounters, ScanKind, ScanPart};
use playbook::base::timestamp::DAY_MS;
use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The scans of campaign runs.
pub const KIND: ScanKind = ScanKind {
    name: "campaign",
    is_read_only: false,
    run: start_part,
    on_end: Some(|core, scan| Box::pin(rounds::finish_pass(core, scan))),
};

/// Customers that a node evaluates at once: enough to share the store's commits, few beside its other callers.
const IN_FLIGHT_MAX: usize = 64;
/// The least and the most customers to evaluate in a page, which is to last about [`PAGE_S`] seconds.
const PAGE_MEMBERS: (f64, f64) = (10.0, 200.0);
const PAGE_S: f64 = 2.0;
/// Rows of a page at most.
const PAGE_ROWS_MAX: usize = 1_000;
/// Nobody is evaluated between two pages. So much of that is made up for: more at once would delay other decisions.
const CATCH_UP: Duration = Duration::from_millis(100);
/// The first and the longest pause before a customer is tried again.
const RETRY_AFTER: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));
/// How often a pause checks whether the run may still go on.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// How often a run checks whether its busy channel has room again.
const BUSY_CHECK_EVERY: Duration = Duration::from_millis(20);
/// How long a customer with a full outbox is tried again, which delays the others of its part.
const OUTBOX_PATIENCE: Duration = Duration::from_secs(5);
/// How long it takes other nodes to return the units of a budget that they have leased and don't use: a few, and many.
const LEASES_RETURN: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(12));
/// Up to this budget nodes lease no spare units.
const SMALL_BUDGET: u64 = 500;
/// Customers remember a request for two days. Beyond one, nobody counts on it.
const REMEMBERED_MS: i64 = DAY_MS;
/// Rows behind a checkpoint that may have been evaluated: a page, or a batch of an earlier release.
const ROWS_IN_DOUBT: u64 = 4_000;
/// Among a part's sums: up to which of its rows the decision log is read first.
const RECHECK_UNTIL: &str = "recheck_until";
/// If none of so many customers can be decided for, the fault is not theirs.
const HOPELESS: usize = 10;

/// A closure in [`KIND`] would be compiled in the crate that joins the features, which the release profile does not optimise.
fn start_part<'a>(core: &'a Core, part: &'a mut ScanPart) -> LocalBoxFuture<'a, JobResult> {
    Box::pin(run_part(core, part))
}

/// Records a failure with the run, where `campaign show` finds it.
async fn run_part(core: &Core, part: &mut ScanPart) -> JobResult {
    let name = run_of(part.scan()).to_owned();
    let outcome = async { Worker::new(core, part, &name).await?.work(part).await }.await;
    if let Err(error) = &outcome {
        let (why, now) = (error.to_string(), (core.clock)());
        let record = |run: &mut CampaignRun| {
            let since = run.trouble.as_ref().map_or(now, |trouble| trouble.since);
            run.trouble = Some(RunFailure { why: why.clone(), since });
            Ok(())
        };
        // The part is resumed, whether or not this was recorded.
        drop(registry(core).change(&name, record).await);
    }
    outcome
}

struct Worker<'a> {
    core: &'a Core,
    job: JobContext,
    /// As it was last read.
    run: RefCell<Arc<CampaignRun>>,
    asker: Asker,
}

impl<'a> Worker<'a> {
    async fn new(core: &'a Core, part: &ScanPart, name: &str) -> JobResult<Self> {
        let key = SecretKey::new(secret_key::CAMPAIGNS).get(&*core.store).await?.into();
        let asker = Asker { router: Arc::clone(&core.router), store: Arc::clone(&core.store), key };
        let run = RefCell::new(Arc::new(registry(core).peek(name).await?));
        Ok(Worker { core, job: part.job().clone(), run, asker })
    }

    async fn work(&self, part: &mut ScanPart) -> JobResult {
        let (limiter, began) = (RateLimiter::new(CATCH_UP), Instant::now());
        // The first slot stays empty, or all nodes would begin with a customer at the same moment.
        let _first = limiter.reserve(Duration::ZERO, self.rate(part.node_share()));
        if let Some(unread) = &self.run().unread {
            part.restrict_to(unread);
        }
        let mut density = 1.0;
        loop {
            let step = self.step().await?;
            let run = self.run();
            if run.scan_id().is_none_or(|id| id != part.scan().id) {
                return Ok(());
            }
            match step {
                RunStep::Over => return self.count_interrupted_page(part).await,
                RunStep::End(_) => {
                    drop(self.run.replace(Arc::new(rounds::end_if_due(self.core, &run.run).await?)));
                }
                RunStep::Wait(_) => self.job.idle().await,
                RunStep::Ask => {
                    let (share, page_began) = (part.node_share(), Instant::now());
                    let wanted = (self.rate(share) * PAGE_S).clamp(PAGE_MEMBERS.0, PAGE_MEMBERS.1);
                    let rows = ((wanted / density) as usize).min(PAGE_ROWS_MAX);
                    let Some(page) = self.read(part, rows).await? else { return Ok(()) };
                    let members: Vec<&Member> = page.items.iter().filter_map(member).collect();
                    density = (members.len() as f64 + 1.0) / (page.scanned as f64 + 1.0);
                    let (recall, mut sums) = self.recall(part);
                    let delay = || limiter.reserve(began.elapsed(), self.rate(share));
                    if let Some(outcomes) = self.ask_all(&members, recall, &delay).await? {
                        sums.insert(BUSY_MS.into(), (page_began.elapsed().as_millis() as f64 * share) as u64);
                        self.commit(part, page, &outcomes, sums).await?;
                    }
                }
            }
        }
    }

    /// After the run's end: counts the customers behind the checkpoint who were evaluated, and records the others' tokens as unread.
    async fn count_interrupted_page(&self, part: &mut ScanPart) -> JobResult {
        let (run, active) = (self.run(), self.core.node.require_playbook()?);
        // The run must end even if its rule no longer compiles.
        let rule = check_question(&run.question, &active.playbook).unwrap_or_default();
        let examine = || {
            let selector = self.selector(active.clone(), rule.clone());
            move |customer| Some(selector.examine(customer))
        };
        let was_asked = |found: &Option<Finding>| Some(member(found.as_ref()?)?.was_asked);
        while let Some(ahead) = part.read(PAGE_ROWS_MAX, examine()).await?
            && let Some(last) = ahead.items.iter().rposition(|one| was_asked(one) == Some(true))
        {
            // A member who was not evaluated gets a page of its own.
            let rows = ahead.items[..=last].iter().take_while(|one| was_asked(one) != Some(false)).count();
            let Some(page) = part.read(rows, examine()).await? else { break };
            let (asked, missed): (Vec<&Member>, Vec<&Member>) =
                page.items.iter().flatten().filter_map(member).partition(|one| one.was_asked);
            let asks = stream::iter(asked).map(|member| self.asker.ask(&run, member, Recall::Reliable));
            let outcomes: Vec<AskOutcome> = asks.buffered(IN_FLIGHT_MAX).try_collect().await?;
            let mut counts = RunCounts {
                walked: (page.scanned - missed.len()) as u64,
                not_looked_at: page.items.iter().filter(|one| matches!(one, Some(Finding::Hidden))).count()
                    as u64,
                ..RunCounts::default()
            };
            outcomes.iter().for_each(|outcome| outcome.count(&mut counts));
            part.add_counters(&unread_sums(page.tokens.filter(|_| !missed.is_empty())));
            part.commit(page.end, &counts.into_sums()).await?;
        }
        part.add_counters(&unread_sums(part.unread()));
        Ok(())
    }

    async fn read(&self, part: &ScanPart, rows: usize) -> JobResult<Option<PartPage<Finding>>> {
        let active = self.core.node.require_playbook()?;
        let rule = check_question(&self.run().question, &active.playbook)?;
        self.record_private_tags(private_tags(rule.as_deref(), &active.playbook)).await?;
        let selector = self.selector(active, rule);
        part.read(rows, move |customer| selector.examine(customer)).await
    }

    /// Its audience may come to read a private tag while it runs. That is stored before anybody is counted by it.
    async fn record_private_tags(&self, tags: Vec<TagAccess>) -> JobResult {
        let run = self.run();
        if tags.iter().any(|tag| run.private_tags.as_ref().is_none_or(|known| !known.contains(tag))) {
            let add = |run: &mut CampaignRun| {
                let known = run.private_tags.get_or_insert_default();
                known.retain(|tag| !tags.contains(tag));
                known.extend_from_slice(&tags);
                Ok(())
            };
            self.run.replace(Arc::new(registry(self.core).change(&run.run, add).await?));
        }
        Ok(())
    }

    fn selector(&self, active: PlaybookState, rule: Option<Arc<playbook::Rule>>) -> Selector {
        let (links, now) = (Arc::clone(&self.core.state::<Gateway>().links), (self.core.clock)());
        Selector {
            run: self.run(),
            rule,
            active: PlaybookState { holds: Arc::default(), ..active },
            links,
            now,
        }
    }

    /// Whether the next page's customers may have forgotten an evaluation, and the sums that keep this in mind for the pages after it.
    fn recall(&self, part: &ScanPart) -> (Recall, ScanCounters) {
        let sum = |name: &str| part.counters().get(name).copied().unwrap_or(0);
        let (walked, recheck_until) = (sum("walked"), sum(RECHECK_UNTIL));
        let moved_at_ms = if walked == 0 { self.run().moved_at.ms() } else { part.committed_at_ms() };
        if (self.core.clock)().ms() - moved_at_ms >= REMEMBERED_MS {
            let more = (walked + ROWS_IN_DOUBT).saturating_sub(recheck_until);
            return (Recall::Expired, [(RECHECK_UNTIL.to_owned(), more)].into());
        }
        (if walked < recheck_until { Recall::Expired } else { Recall::Reliable }, ScanCounters::new())
    }

    /// Evaluates each customer after its `delay`. `None`: the run has stopped before all had an outcome.
    async fn ask_all(
        &self,
        members: &[&Member],
        recall: Recall,
        delay: &dyn Fn() -> Duration,
    ) -> JobResult<Option<Vec<AskOutcome>>> {
        let paced = stream::iter(members)
            .then(|member| async move { self.wait_to_ask(delay).await.map(|may_ask| (may_ask, *member)) });
        let allowed = paced.try_take_while(|(may_ask, _)| std::future::ready(Ok(*may_ask)));
        let asks = allowed.map_ok(|(_, member)| self.ask(member, recall)).try_buffered(IN_FLIGHT_MAX);
        let outcomes: Vec<Option<AskOutcome>> = asks.try_collect().await?;
        Ok(Some(outcomes.into_iter().flatten().collect::<Vec<_>>())
            .filter(|known| known.len() == members.len()))
    }

    /// Waits for the channel and then for the rate. The customer's owner enforces the channel's backlog, but only by discarding a turn;
    /// this node's backlog is much the same, and costs nothing to check.
    async fn wait_to_ask(&self, delay: &dyn Fn() -> Duration) -> JobResult<bool> {
        let backlog = &self.core.state::<Gateway>().sink.backlog;
        while !backlog.busy_for(&self.run().question.channel).is_zero() {
            if !self.pause(BUSY_CHECK_EVERY).await? {
                return Ok(false);
            }
        }
        self.pause(delay()).await
    }

    /// Evaluates a customer, again and again while what keeps it out will pass. `None`: the run has stopped meanwhile.
    async fn ask(&self, member: &Member, recall: Recall) -> JobResult<Option<AskOutcome>> {
        let (began, mut pause) = (Instant::now(), RETRY_AFTER.0);
        loop {
            let run = self.run();
            match self.asker.ask(&run, member, recall).await {
                Err(error) => {
                    tracing::debug!(run = run.run, %error, "retrying a customer of a campaign run");
                }
                Ok(AskOutcome::Refused(refusal)) => match refusal.code.as_str() {
                    OVER_BUDGET if member.is_marginal => {
                        return Ok(Some(AskOutcome::Nothing(BELOW_CUTOFF.into())));
                    }
                    OVER_BUDGET if began.elapsed() >= self.leases_return(&run) => {
                        self.end_by_budget(&run).await?;
                    }
                    OVER_BUDGET | holds::CODE => {}
                    // Without backoff, or the channel would run dry.
                    CHANNEL_BUSY => pause = RETRY_AFTER.0,
                    "outbox_full" if began.elapsed() < OUTBOX_PATIENCE => {}
                    "no_adapter" | "unknown_channel" | "unknown_journey" => {
                        return Err(refusal.detail.into());
                    }
                    _ => return Ok(Some(AskOutcome::Refused(refusal))),
                },
                Ok(outcome) => return Ok(Some(outcome)),
            }
            if !self.pause(pause).await? {
                return Ok(None);
            }
            pause = (pause * 2).min(RETRY_AFTER.1);
        }
    }

    fn leases_return(&self, run: &CampaignRun) -> Duration {
        let is_alone = self.core.node.ownership().decides_alone();
        match run.pace.budget {
            // For a moment the node still remembers that the former budget was used up.
            _ if is_alone && run.reopened_count > 0 => LEASES_RETURN.0,
            _ if is_alone => Duration::ZERO,
            Some(..=SMALL_BUDGET) => LEASES_RETURN.0,
            _ => LEASES_RETURN.1,
        }
    }

    /// Unless the budget was raised meanwhile.
    async fn end_by_budget(&self, refused: &CampaignRun) -> JobResult {
        if self.run().state != RunState::Ended {
            let end = |run: &mut CampaignRun| {
                if run.pace.budget == refused.pace.budget {
                    run.end(RunEnd::Budget);
                }
                Ok(())
            };
            self.run.replace(Arc::new(rounds::change(self.core, &refused.run, &end).await?));
        }
        Ok(())
    }

    async fn commit(
        &self,
        part: &mut ScanPart,
        page: PartPage<Finding>,
        outcomes: &[AskOutcome],
        mut sums: ScanCounters,
    ) -> JobResult {
        let run = self.run();
        if let Some(why) = common_failure(outcomes) {
            return Err(
                format!("the decision failed for all {} customers: {}", outcomes.len(), why.detail).into()
            );
        }
        let rejected: Vec<CampaignReject> =
            outcomes.iter().filter_map(AskOutcome::rejected).cloned().collect();
        rejects::add(self.core, &run.run, &rejected).await?;
        let mut counts = RunCounts { walked: page.scanned as u64, ..RunCounts::default() };
        outcomes.iter().for_each(|outcome| outcome.count(&mut counts));
        for finding in page.items {
            match finding {
                Finding::Hidden => counts.not_looked_at += 1,
                Finding::Skipped(code) => AskOutcome::Nothing(code).count(&mut counts),
                Finding::Ranked(forecast) => {
                    ranking::record(&mut sums, forecast.priority.unwrap_or(0.0), forecast.parts);
                }
                Finding::Member(_) => {}
            }
        }
        if run.pass.is_some_and(|pass| !pass.is_ranking) {
            sums.extend(counts.into_sums());
        } else {
            sums.retain(|name, _| ![BUSY_MS, RECHECK_UNTIL].contains(&name.as_str()));
        }
        part.commit(page.end, &sums).await?;
        if run.trouble.is_some() {
            let clear = |run: &mut CampaignRun| {
                run.trouble = None;
                Ok(())
            };
            self.run.replace(Arc::new(registry(self.core).change(&run.run, clear).await?));
        }
        Ok(())
    }

    /// Sleeps, but returns false as soon as the run may not go on.
    async fn pause(&self, delay: Duration) -> JobResult<bool> {
        let until = Instant::now() + delay;
        while self.step().await? == RunStep::Ask {
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Ok(true);
            }
            sleep(left.min(CHECK_EVERY)).await;
        }
        Ok(false)
    }

    /// Reads the run only if somebody has changed it.
    async fn step(&self) -> JobResult<RunStep> {
        if self.job.record_may_have_changed() {
            let name = self.run().run.clone();
            self.run.replace(Arc::new(registry(self.core).peek(&name).await?));
        }
        Ok(rounds::step(self.core, &self.run()))
    }

    fn run(&self) -> Arc<CampaignRun> {
        Arc::clone(&self.run.borrow())
    }

    /// This node's customers in a second. All nodes together evaluate no more than the gateway takes, or messages would only wait.
    fn rate(&self, node_share: f64) -> f64 {
        let run = self.run();
        let of_gateway =
            self.core.node.playbook().and_then(|active| active.playbook.adapter(&run.question.channel)?.rate);
        f64::from(of_gateway.map_or(run.pace.per_second, |rate| rate.min(run.pace.per_second)).max(1))
            * node_share
    }
}

fn member(finding: &Finding) -> Option<&Member> {
    match finding {
        Finding::Member(member) => Some(member),
        _ => None,
    }
}

/// Why nobody could be decided for, if it was so for enough customers.
fn common_failure(outcomes: &[AskOutcome]) -> Option<&CampaignReject> {
    let failed = |outcome: &AskOutcome| matches!(outcome, AskOutcome::Failed(_));
    let is_hopeless = outcomes.len() >= HOPELESS && outcomes.iter().all(failed);
    outcomes.first().filter(|_| is_hopeless).and_then(AskOutcome::rejected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_who_cannot_be_decided_for_is_named_and_only_many_mean_something_else() {
        let failed = |_| {
            let rejected =
                CampaignReject { customer: "a".into(), code: "corrupt".into(), detail: String::new() };
            AskOutcome::Failed(rejected)
        };
        let many: Vec<AskOutcome> = (0..HOPELESS).map(failed).collect();
        assert!(common_failure(&many).is_some() && common_failure(&many[1..]).is_none());
        let mixed = [&many[..], &[AskOutcome::Delivered(1)]].concat();
        assert!(common_failure(&mixed).is_none() && common_failure(&[]).is_none());
    }
}
