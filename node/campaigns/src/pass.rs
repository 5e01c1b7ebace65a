//! Processes one part (token range) of a run's scan: reads a page, evaluates its customers at this node's share of the rate, and commits
//! their counts.
//!
//! A page that a pause, a hold or a failure interrupts is read again. Its customers then return their earlier outcome, so nobody is
//! contacted or counted twice. A run's calls have the lowest priority.

use super::audience::{BELOW_CUTOFF, Member, Selection, Selector, validate_spec};
use super::budget::encode_unread_ranges;
use super::evaluation::{Deduplication, EvaluationOutcome, Evaluator};
use super::ranking;
use super::rejects;
use super::rounds::{self, registry, run_of};
use super::run::{BUSY_MS, CampaignRun, RunCounts, RunEnd, RunFailure, RunState, RunStep};
use actors::serving::backlog::Urgency;
use engine::sending::campaign::OVER_BUDGET;
use engine::state::sending::not_sent_code::NotSentCode;
use engine::state::sending::parking::{Lane, ProbeGroup};
use futures_util::future::LocalBoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use learning::active::PlaybookState;
use node_api::campaign::CampaignReject;
use node_delivery::gateway::Gateway;
use node_runtime::call_error::CallError;
use node_runtime::jobs::JobResult;
use node_runtime::store::secret_key::{self, SecretKey};
use node_web::Core;
use node_web::masks::TagAccess;
use node_web::masks::runs::private_tags;
use node_web::scan::writing::{NoOutcome, WritingScan};
use node_web::scan::{PartGroup, PartPage, ScanCounters, ScanKind, ScanPart, lists};
use playbook::base::timestamp::DAY_MS;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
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

/// The minimum and maximum customers to evaluate per page. A page should take about [`PAGE_SECONDS`] seconds.
const PAGE_MEMBERS: (f64, f64) = (10.0, 200.0);
const PAGE_SECONDS: f64 = 2.0;
pub(crate) const PAGE_ROWS_MAX: usize = 1_000;
/// How often a pause checks whether the run may still go on.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often a run checks whether its busy channel has room again.
const BUSY_CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// How long a customer with a full outbox is retried. This delays the rest of its part.
const OUTBOX_TIMEOUT: Duration = Duration::from_secs(5);
/// How long other nodes take to return unused leased budget, for small and for large budgets.
const LEASE_RETURN_DELAY: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(12));
/// Up to this budget nodes lease no spare units.
const SMALL_BUDGET: u64 = 500;
/// Customers remember a request id for two days, but a run relies on that for only one.
const DEDUP_WINDOW_MS: i64 = DAY_MS;
/// Rows after a checkpoint that may already have been evaluated: a page, or a batch of an earlier release.
const RECHECK_ROWS: u64 = 4_000;
/// The name of the scan counter that holds the row count up to which the decision log is checked first.
const RECHECK_UNTIL: &str = "recheck_until";
/// If a page has at least this many evaluations and all fail, the cause is systemic.
const SYSTEMIC_FAILURE_MIN: usize = 10;

/// A named function, because a closure in [`KIND`] would be compiled in the crate that assembles the features, which the release profile
/// does not optimise.
fn start_part<'a>(core: &'a Core, part: &'a mut ScanPart) -> LocalBoxFuture<'a, JobResult> {
    Box::pin(run_part(core, part))
}

/// Runs one part of the scan. A failure is stored in the run, so that `campaign show` can display it.
async fn run_part(core: &Core, part: &mut ScanPart) -> JobResult {
    let name = run_of(part.scan()).to_owned();
    let outcome = async {
        let worker = Worker::new(core, part, &name).await?;
        part.write_all(&worker).await
    }
    .await;
    if let Err(error) = &outcome {
        let message = error.to_string();
        let now = (core.clock)();
        let record = |run: &mut CampaignRun| {
            let since = run.failure.as_ref().map_or(now, |failure| failure.since);
            run.failure = Some(RunFailure { message: message.clone(), since });
            Ok(())
        };
        // The part is resumed, whether or not this was recorded.
        drop(registry(core).update(&name, record).await);
    }
    outcome
}

struct Worker<'a> {
    core: &'a Core,
    group: Rc<PartGroup>,
    /// The group's count of changes when the run was read.
    seen_changes: Cell<u64>,
    /// The run as last read from the store.
    run: RefCell<Arc<CampaignRun>>,
    evaluator: Evaluator,
    page: RefCell<PageState>,
}

/// What a worker keeps from reading a page until it is counted.
struct PageState {
    started_at: Instant,
    node_share: f64,
    /// Members per scanned customer.
    density: f64,
    dedup: Deduplication,
    counters: ScanCounters,
    /// A customer's owner has found the gateway down, which interrupts the page.
    has_met_outage: bool,
}

impl WritingScan for Worker<'_> {
    type Item = Selection;
    /// `None` for a customer who needs no turn.
    type Outcome = Option<EvaluationOutcome>;

    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Selection>>> {
        if self.page.borrow().has_met_outage {
            self.group.idle().await;
        }

        loop {
            let step = self.step().await?;
            let run = self.run();
            if run.scan_id().is_none_or(|id| id != part.scan().id) {
                return Ok(None);
            }
            match step {
                RunStep::Over => return self.count_interrupted_page(part).await.map(|()| None),
                RunStep::End(_) => {
                    drop(self.run.replace(Arc::new(rounds::end_if_due(self.core, &run.run).await?)));
                }
                RunStep::Wait(_) => self.group.idle().await,
                RunStep::Evaluate => return self.begin_page(part).await,
            }
        }
    }

    /// Waits for channel capacity and then for the rate limiter. The node that owns the customer also enforces the backlog limit, but only
    /// by discarding a turn. The local backlog is a close approximation, and is free to check.
    async fn pace(&self, selection: &Selection) -> JobResult<bool> {
        if member(selection).is_none() {
            return Ok(true);
        }

        let backlog = &self.core.state::<Gateway>().sink.backlog;
        let spec = &self.run().spec;
        let lane = Lane::of_purpose(&spec.purpose);
        let group = ProbeGroup::Run(self.run().run.as_str().into());
        while spec.journey.is_none()
            && backlog.find_room(&spec.channel, lane, &group, Urgency::Backlog, (self.core.clock)()).is_err()
        {
            if !self.pause(BUSY_CHECK_INTERVAL).await? {
                return Ok(false);
            }
        }
        let rate = || self.rate(self.page.borrow().node_share);
        self.group.pace(rate, async |delay| self.pause(delay).await).await
    }

    async fn attempt(&self, selection: &Selection, waited: Duration) -> Result<Self::Outcome, NoOutcome> {
        use NotSentCode::{Held, NoAdapter, NoLinksUrl, Other, OutboxFull};

        let Some(member) = member(selection) else { return Ok(None) };
        let run = self.run();
        let dedup = self.page.borrow().dedup;
        let outcome = self.evaluator.evaluate(&run, member, dedup).await.inspect_err(|error| {
            self.page.borrow_mut().has_met_outage |= *error == CallError::GATEWAY_DOWN;
        })?;
        let EvaluationOutcome::Refused(refusal) = &outcome else { return Ok(Some(outcome)) };

        match NotSentCode::from(refusal.code.as_str()) {
            Other(OVER_BUDGET) if member.is_marginal => {
                Ok(Some(EvaluationOutcome::Withheld(BELOW_CUTOFF.into())))
            }
            Other(OVER_BUDGET) if waited >= self.lease_return_delay(&run) => {
                self.end_by_budget(&run).await.map_err(NoOutcome::Failure)?;
                Err(NoOutcome::Later)
            }
            Other(OVER_BUDGET) | Held => Err(NoOutcome::Later),
            OutboxFull if waited < OUTBOX_TIMEOUT => Err(NoOutcome::Later),
            NoLinksUrl | NoAdapter | Other("unknown_channel" | "unknown_journey") => {
                Err(NoOutcome::Failure(refusal.detail.clone().into()))
            }
            _ => Ok(Some(outcome)),
        }
    }

    /// Sleeps, but returns false as soon as the run may not go on.
    async fn pause(&self, delay: Duration) -> JobResult<bool> {
        let until = Instant::now() + delay;
        while self.step().await? == RunStep::Evaluate && !self.page.borrow().has_met_outage {
            let remaining = until.saturating_duration_since(Instant::now());
            if remaining.is_zero() {
                return Ok(true);
            }
            sleep(remaining.min(CHECK_INTERVAL)).await;
        }
        Ok(false)
    }

    async fn count(
        &self,
        page: &PartPage<Selection>,
        outcomes: Vec<Self::Outcome>,
    ) -> JobResult<ScanCounters> {
        let outcomes = Vec::from_iter(outcomes.into_iter().flatten());
        let run = self.run();
        if let Some(failure) = common_failure(&outcomes) {
            return Err(format!(
                "the decision failed for all {} customers: {}",
                outcomes.len(),
                failure.detail
            )
            .into());
        }
        let rejected: Vec<CampaignReject> =
            outcomes.iter().filter_map(EvaluationOutcome::rejected).cloned().collect();
        rejects::add(self.core, &run.run, &rejected).await?;

        let mut counters = self.page.borrow().counters.clone();
        let PageState { started_at, node_share, .. } = *self.page.borrow();
        counters.insert(
            BUSY_MS.into(),
            (started_at.elapsed().as_millis() as f64 * self.part_share(node_share)) as u64,
        );
        let mut counts = RunCounts { scanned: page.scanned as u64, ..RunCounts::default() };
        outcomes.iter().for_each(|outcome| outcome.add_to(&mut counts));
        for selection in &page.items {
            match selection {
                Selection::NoConsent => counts.without_consent += 1,
                Selection::Skipped(code) => EvaluationOutcome::Withheld(code.clone()).add_to(&mut counts),
                Selection::Ranked(forecast) => {
                    ranking::record(&mut counters, forecast.priority.clone().unwrap_or(0.0), forecast.parts);
                }
                Selection::Member(_) => {}
            }
        }
        if run.pass.is_some_and(|pass| !pass.is_ranking) {
            counters.extend(counts.into_counters());
        } else {
            counters.retain(|name, _| ![BUSY_MS, RECHECK_UNTIL].contains(&name.as_str()));
        }

        if run.failure.is_some() {
            let clear = |run: &mut CampaignRun| {
                run.failure = None;
                Ok(())
            };
            self.run.replace(Arc::new(registry(self.core).update(&run.run, clear).await?));
        }
        Ok(counters)
    }
}

impl<'a> Worker<'a> {
    async fn new(core: &'a Core, part: &mut ScanPart, name: &str) -> JobResult<Self> {
        let key = SecretKey::new(secret_key::CAMPAIGNS).get(&*core.store).await?.into();
        let evaluator = Evaluator { router: Arc::clone(&core.router), store: Arc::clone(&core.store), key };
        let seen_changes = Cell::new(part.group().change_count());
        let run = RefCell::new(Arc::new(registry(core).peek(name).await?));
        if let Some(unread) = &run.borrow().unread {
            part.restrict_to(unread);
        }

        let started_at = Instant::now();
        let node_share = part.node_share();
        let page = RefCell::new(PageState {
            started_at,
            node_share,
            density: 1.0,
            dedup: Deduplication::Reliable,
            counters: ScanCounters::new(),
            has_met_outage: false,
        });
        Ok(Worker { core, group: Rc::clone(part.group()), seen_changes, run, evaluator, page })
    }

    /// Reads about as many members as the rate allows in [`PAGE_SECONDS`].
    async fn begin_page(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Selection>>> {
        let started_at = Instant::now();
        let node_share = part.node_share();
        let target_members =
            (self.rate(self.part_share(node_share)) * PAGE_SECONDS).clamp(PAGE_MEMBERS.0, PAGE_MEMBERS.1);
        let rows = ((target_members / self.page.borrow().density) as usize).min(PAGE_ROWS_MAX);
        let Some(page) = self.select(part, rows).await? else { return Ok(None) };

        let member_count = page.items.iter().filter_map(member).count();
        let density = (member_count as f64 + 1.0) / (page.scanned as f64 + 1.0);
        let (dedup, counters) = self.deduplication(part);
        self.page.replace(PageState {
            started_at,
            node_share,
            density,
            dedup,
            counters,
            has_met_outage: false,
        });
        Ok(Some(page))
    }

    /// After the run has ended, counts the customers past the checkpoint who were evaluated, and records the others' tokens as unread.
    async fn count_interrupted_page(&self, part: &mut ScanPart) -> JobResult {
        let run = self.run();
        let active = self.core.node.require_playbook()?;
        // The run must end even if its rule no longer compiles.
        let rule = validate_spec(&run.spec, &active.playbook).unwrap_or_default();
        part.restrict_to_lists(lists::required_by(rule.as_deref()));
        let examine = || {
            let selector = self.selector(active.clone(), rule.clone());
            move |customer| Some(selector.examine(customer))
        };
        let was_evaluated = |selection: &Option<Selection>| Some(member(selection.as_ref()?)?.was_evaluated);
        while let Some(ahead) = part.read(PAGE_ROWS_MAX, examine()).await?
            && let Some(last) =
                ahead.items.iter().rposition(|selection| was_evaluated(selection) == Some(true))
        {
            // A member who was not evaluated gets a page of its own.
            let rows = ahead.items[..=last]
                .iter()
                .take_while(|selection| was_evaluated(selection) != Some(false))
                .count();
            let Some(page) = part.read(rows, examine()).await? else { break };
            let (evaluated, missed): (Vec<&Member>, Vec<&Member>) =
                page.items.iter().flatten().filter_map(member).partition(|member| member.was_evaluated);
            let evaluations = stream::iter(evaluated)
                .map(|member| self.evaluator.evaluate(&run, member, Deduplication::Reliable));
            let outcomes: Vec<EvaluationOutcome> =
                evaluations.buffered(Self::CONCURRENCY).try_collect().await?;
            let mut counts = RunCounts {
                scanned: (page.scanned - missed.len()) as u64,
                without_consent: page
                    .items
                    .iter()
                    .filter(|selection| matches!(selection, Some(Selection::NoConsent)))
                    .count() as u64,
                ..RunCounts::default()
            };
            outcomes.iter().for_each(|outcome| outcome.add_to(&mut counts));
            part.add_counters(&encode_unread_ranges(page.tokens.filter(|_| !missed.is_empty())));
            part.commit(page.end, &counts.into_counters()).await?;
        }
        part.add_counters(&encode_unread_ranges(part.unread()));
        Ok(())
    }

    async fn select(&self, part: &mut ScanPart, rows: usize) -> JobResult<Option<PartPage<Selection>>> {
        let active = self.core.node.require_playbook()?;
        let rule = validate_spec(&self.run().spec, &active.playbook)?;
        crate::approval::check_content(&self.run(), &active.playbook)?;
        self.record_private_tags(private_tags(rule.as_deref(), &active.playbook)).await?;
        part.restrict_to_lists(lists::required_by(rule.as_deref()));
        let selector = self.selector(active, rule);
        part.read(rows, move |customer| selector.examine(customer)).await
    }

    /// The audience may start to read a private tag during the run. This is recorded before any customer is counted by that tag.
    async fn record_private_tags(&self, tags: Vec<TagAccess>) -> JobResult {
        let run = self.run();
        if tags.iter().any(|tag| run.private_tags.as_ref().is_none_or(|recorded| !recorded.contains(tag))) {
            let add = |run: &mut CampaignRun| {
                let recorded = run.private_tags.get_or_insert_default();
                recorded.retain(|tag| !tags.contains(tag));
                recorded.extend_from_slice(&tags);
                Ok(())
            };
            self.run.replace(Arc::new(registry(self.core).update(&run.run, add).await?));
        }
        Ok(())
    }

    fn selector(&self, active: PlaybookState, rule: Option<Arc<playbook::Rule>>) -> Selector {
        let now = (self.core.clock)();
        Selector { run: self.run(), rule, active: PlaybookState { holds: Arc::default(), ..active }, now }
    }

    /// Whether deduplication may have expired for the next page, and the scan counters that carry this over to later pages.
    fn deduplication(&self, part: &ScanPart) -> (Deduplication, ScanCounters) {
        let counter = |name: &str| part.counters().get(name).copied().unwrap_or(0);
        let scanned = counter("walked");
        let recheck_until = counter(RECHECK_UNTIL);
        let progressed_at_ms =
            if scanned == 0 { self.run().progressed_at.ms() } else { part.committed_at_ms() };
        if (self.core.clock)().ms() - progressed_at_ms >= DEDUP_WINDOW_MS {
            let more = (scanned + RECHECK_ROWS).saturating_sub(recheck_until);
            return (Deduplication::Expired, [(RECHECK_UNTIL.to_owned(), more)].into());
        }
        (
            if scanned < recheck_until { Deduplication::Expired } else { Deduplication::Reliable },
            ScanCounters::new(),
        )
    }

    fn lease_return_delay(&self, run: &CampaignRun) -> Duration {
        let is_single_node = self.core.node.ownership().is_standalone();
        match run.settings.budget {
            // The node briefly caches that the previous budget was exhausted.
            _ if is_single_node && run.reopened_count > 0 => LEASE_RETURN_DELAY.0,
            _ if is_single_node => Duration::ZERO,
            Some(..=SMALL_BUDGET) => LEASE_RETURN_DELAY.0,
            _ => LEASE_RETURN_DELAY.1,
        }
    }

    /// Ends the run because its budget is spent, unless the budget was changed meanwhile.
    async fn end_by_budget(&self, observed: &CampaignRun) -> JobResult {
        if self.run().state != RunState::Ended {
            let end = |run: &mut CampaignRun| {
                if run.settings.budget == observed.settings.budget {
                    run.end(RunEnd::Budget);
                }
                Ok(())
            };
            self.run.replace(Arc::new(rounds::update_run(self.core, &observed.run, &end).await?));
        }
        Ok(())
    }

    /// The run's next step. Reloads the run only after a change notification.
    async fn step(&self) -> JobResult<RunStep> {
        let changes = self.group.change_count();
        if self.seen_changes.replace(changes) != changes {
            let name = self.run().run.clone();
            self.run.replace(Arc::new(registry(self.core).peek(&name).await?));
        }
        Ok(rounds::step(self.core, &self.run()))
    }

    fn run(&self) -> Arc<CampaignRun> {
        Arc::clone(&self.run.borrow())
    }

    /// This part's share of the work that is going on in the cluster.
    fn part_share(&self, node_share: f64) -> f64 {
        node_share / self.group.running_count() as f64
    }

    /// A share of the run's customers per second.
    fn rate(&self, share: f64) -> f64 {
        let rate = self.core.node.playbook().map_or(1, |active| self.run().effective_rate(&active.playbook));
        f64::from(rate) * share
    }
}

fn member(selection: &Selection) -> Option<&Member> {
    match selection {
        Selection::Member(member) => Some(member),
        _ => None,
    }
}

/// The first failure, if all evaluations failed and there were enough to suggest a systemic cause.
fn common_failure(outcomes: &[EvaluationOutcome]) -> Option<&CampaignReject> {
    let failed = |outcome: &EvaluationOutcome| matches!(outcome, EvaluationOutcome::Failed(_));
    let is_systemic = outcomes.len() >= SYSTEMIC_FAILURE_MIN && outcomes.iter().all(failed);
    outcomes.first().filter(|_| is_systemic).and_then(EvaluationOutcome::rejected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_many_failures_count_as_systemic() {
        let failed = |_| {
            let rejected =
                CampaignReject { customer: "a".into(), code: "corrupt".into(), detail: String::new() };
            EvaluationOutcome::Failed(rejected)
        };
        let many: Vec<EvaluationOutcome> = (0..SYSTEMIC_FAILURE_MIN).map(failed).collect();
        assert!(common_failure(&many).is_some() && common_failure(&many[1..]).is_none());
        let mixed = [&many[..], &[EvaluationOutcome::Queued(1)]].concat();
        assert!(common_failure(&mixed).is_none() && common_failure(&[]).is_none());
    }
}
