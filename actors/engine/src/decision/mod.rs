//! The next best action: the best offer and 12 runners-up for a customer in a channel, with reasons.
//!
//! A pure function of customer, playbook, request and environment. For how the result is recorded, see `crate::sending::decide`.
//!
//! * The uplift model, trained on randomised trials: `objectives/incremental.rs`,
//!   `actors/training/src/uplift.rs`, `node/analytics/src/learner/trials.rs`.
//! * The central policy: send now or wait: `objectives/central.rs`,
//!   `node/analytics/src/learner/histories.rs`.
//! * Vector sums only prune, so a decision is the same on every processor (ADR 10): `ranking/kernel/sums.rs`.
//! * Decisions are logged as deltas (ADR 40): `log/`, `storage/src/decision_chain.rs`.

pub mod context;
pub mod price_plan;
pub(crate) mod reserve;
pub(crate) mod item;
pub mod script;
pub(crate) mod reward_budget;
pub mod log;
pub mod fallback;
pub(crate) mod channels;
pub(crate) mod preferred_channels;

/// The filters before scoring.
pub mod stages {
    pub mod offer_checks;
    pub(crate) mod extras;
    pub(crate) mod relations;
    pub mod place;
    pub(crate) mod trigger;
    pub(crate) mod fit;
    pub(crate) mod replacement;
    pub(crate) mod purchasable;
    pub(crate) mod sellable;
}

/// Scoring, ranking and exploration.
pub mod ranking {
    pub(crate) mod arbitration;
    pub(crate) mod exploration;
    pub mod propensity;
    pub mod full_scan;
    pub mod kernel;
    pub(crate) mod presented;
}

/// Whether and when to send the best offer.
pub mod objectives {
    pub mod central;
    pub mod incremental;
    pub mod trial;
    pub mod best_hour;
}

/// Arms, and the reference by which groups are compared.
pub(crate) mod experiments {
    pub(crate) mod open_experiment;
    pub(crate) mod experiment_holdouts;
    pub(crate) mod reference;
}

/// Why an offer was chosen or withheld.
pub mod reasons {
    pub mod reason;
    pub(crate) mod causes;
    pub mod main_reason;
    pub(crate) mod withheld;
    pub mod explanation;
    pub(crate) mod talking_points;
}

use crate::decision::context::DecisionContext;
use crate::decision::item::ItemWriter;
use crate::decision::objectives::best_hour;
use crate::decision::objectives::central::{self, SendPolicyChoice};
use crate::decision::objectives::incremental::{SteeredChoice, choose_and_steer};
use crate::decision::ranking::arbitration::{self, Lead, RankedList, ScoredOffer};
use crate::decision::ranking::exploration::{CandidatePool, ExplorationSampler, is_new};
use crate::decision::ranking::kernel::Kernel;
use crate::decision::ranking::presented;
use crate::decision::reasons::withheld::WithheldCounts;
use crate::decision::reserve::reserve;
use crate::decision::stages::trigger;
pub use crate::effects::decision::{Basis, CapUse, Decision, Item, Lineage, ReasonText, Treatment, Withheld};
use crate::effects::{TakenUnit, Trial};
use crate::inputs::{AddressCheck, UnitsLeft};
use crate::policy::holds;
use crate::policy::quiet_hours::Delay;
use crate::rendering::localiser::Localiser;
pub use crate::state::offers::plans::PlanTerms;
use crate::state::offers::recommendations::RecommendationKey;
use crate::state::policy::contact_history::ContactSummary;
use crate::state::{Contact, Customer, Override, PresentedOffer, TopRecommendation};
use learning::PriorTable;
use playbook::affinity::Term;
pub use playbook::arms::Arm;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::hold::Holds;
use playbook::base::limits::{DECISION_TTL_MS, ITEMS_MAX};
use playbook::base::sort::SharedSort;
use playbook::contact_rules::OnQuiet;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp, arms};

pub use crate::state::revision::Revision;
use std::sync::Arc;

/// A decision's time, random seed and other external inputs.
#[derive(Clone, Debug)]
pub struct DecisionEnv {
    pub now: Timestamp,
    /// Seeds all random choices.
    pub decision_id: String,
    /// When learning started, which positions the decision on the exploration schedule.
    pub learning_since: Timestamp,
    /// Global caps that are nearly or fully exhausted. All others have enough units.
    pub units_left: Vec<UnitsLeft>,
    /// The offers' priors, updated with the outcome counts.
    pub priors: Arc<PriorTable>,
    pub holds: Arc<Holds>,
    /// The result of checking the customer's address on the request's channel; `None` if it was not looked up.
    pub address: Option<AddressCheck>,
    pub revision: Revision,
    /// Set only in a forecast, to treat every use case as fully rolled out.
    pub assumes_full_rollout: bool,
}

/// A decision and its changes to the customer.
#[derive(Debug)]
pub struct DecisionEffects {
    pub decision: Decision,
    /// The contacts to reserve.
    pub contacts: Vec<Contact>,
    /// The units of global caps that those contacts consume.
    pub taken_units: Vec<TakenUnit>,
    /// The new top recommendation; `None`: unchanged.
    pub top_recommendation: Option<TopRecommendation>,
    /// The hold that delays or drops the delivery, if any.
    pub delay: Option<Delay>,
    /// A summary of the customer's contact history, if the history is too long to log.
    pub contact_summary: Option<ContactSummary>,
    /// The randomised trial that presented or withheld an offer, under the incremental objective.
    pub trial: Option<Trial>,
    /// What the customer's affinities and the history add to the log-odds of the first item.
    pub logit_shift: f64,
}

/// The result of screening and arbitration: the best [`ITEMS_MAX`] offers, even if fewer were requested.
#[derive(Debug)]
pub struct Selection {
    /// The designated first offer, if it may be shown. It is not in `list`.
    pub lead: Option<ScoredOffer>,
    /// Best first.
    pub list: RankedList,
    /// The reasons why other offers were withheld.
    pub withheld: WithheldCounts,
    /// For a control group: the playbook index of the offer that the customer would have received.
    pub counterfactual: Option<usize>,
    pub pool: CandidatePool,
}

/// A ranking algorithm. All implementations give the same result and differ only in cost.
pub trait Ranker {
    /// Does the work that all rankings for `cx` share. The other methods must get the `cx` that was last prepared.
    fn prepare(&mut self, cx: &DecisionContext<'_>);

    /// Ranks all offers.
    fn rank(&mut self, cx: &DecisionContext<'_>, lead: Option<Lead<'_>>) -> Selection;

    /// The best offer, if a context weight with `first` applies to it.
    fn best_first(&mut self, cx: &DecisionContext<'_>) -> Option<usize> {
        let best = self.rank(cx, None).list.first()?.ix;
        cx.comes_first(&cx.inputs.playbook.offers[best]).then_some(best)
    }

    /// Calls `visit` with what each of an offer's written affinities adds to its log-odds.
    fn affinities<'a>(&self, cx: &'a DecisionContext<'_>, offer_ix: usize, visit: impl FnMut(Term<'a>, f64));
}

/// Makes a decision. The same inputs always produce the same bytes, on every node and in every version (invariant I11).
pub fn decide(
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    env: &DecisionEnv,
) -> DecisionEffects {
    decide_with(&mut Kernel::for_current_thread(), customer, playbook, request, env)
}

/// Decides with the given ranker.
pub fn decide_with(
    ranker: &mut impl Ranker,
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    env: &DecisionEnv,
) -> DecisionEffects {
    let cx = DecisionContext::new(customer, playbook, request, env);
    let key = recommendation_key(&cx);
    let leading = LeadingOffer::new(&cx, &key, ranker);

    let mut selection = ranker.rank(&cx, leading.lead);
    let SteeredChoice { choice, is_silent, trial } =
        choose_and_steer(&cx, &leading, &mut selection, env, ranker);
    let counterfactual = selection.counterfactual.filter(|ix| cx.is_counterfactual(&playbook.offers[*ix]));
    let pinned = selection.lead.and(leading.pinned);

    let first = choice.list.first().map(|listed| &playbook.offers[listed.scored.ix]);
    let deferred_until = first.and_then(|first| best_hour::deferred_until(&cx, first));
    let mut items = Vec::new();
    if deferred_until.is_none() {
        let writer = ItemWriter { cx: &cx, ranker, localiser: Localiser::new(&cx.inputs, cx.revision) };
        items.reserve_exact(choice.list.len());
        for (position, listed) in choice.list.iter().enumerate() {
            // A repeated top recommendation keeps the terms and the price with which it was presented.
            let (presented, repeated) = match leading.displaced {
                Some((displaced, scored)) if position > 0 && scored.ix == listed.scored.ix => {
                    (Some(displaced), Some(&displaced.original))
                }
                _ if position == 0 => (leading.presented, choice.lineage.as_ref().and(leading.repeated)),
                _ => (None, None),
            };
            let terms = repeated.and_then(|repeated| repeated.plan.as_ref());

            let mut item =
                writer.render(listed, position, terms, presented::price_in_texts(presented, env.revision));
            presented::present_again(presented, &writer.localiser, &cx.inputs, &mut item);
            items.push(item);
        }
    }

    let mut withheld = selection.withheld;
    if selection.lead.is_some()
        && let Some(Lead::Presented(scored)) = leading.lead
    {
        LeadingOffer::record_presented(&cx, scored, &mut withheld);
    }
    if let Some((_, scored)) = leading.displaced
        && selection.list.iter().any(|listed| listed.ix == scored.ix)
    {
        LeadingOffer::record_presented(&cx, scored, &mut withheld);
    }
    let (mut withheld, mut next_free_at) = withheld.finish(&cx);
    if let Some(until) = deferred_until {
        let offers = choice.list.len();
        withheld.push(Withheld {
            code: best_hour::CODE.into(),
            offers,
            cap: None,
            next_free_at: Some(until),
        });
        next_free_at = Some(until);
    }

    let applied_holds =
        if withheld.iter().any(|withheld| [holds::CODE, holds::OFFER_STOPPED].contains(&&*withheld.code)) {
            cx.holds_to_log()
        } else {
            Vec::new()
        };

    let lead_expiries =
        [leading.current.map(|recommendation| recommendation.expires_at), pinned.map(|pin| pin.expires_at)];
    let contact_summary = log::contact_summary(&cx, choice.lineage.as_ref());
    let mut decision = Decision {
        decision_id: env.decision_id.clone(),
        at: env.now,
        expires_at: lead_expiries
            .into_iter()
            .flatten()
            .fold(decision_expiry(&cx, &choice, &items), Timestamp::min),
        playbook: Name::clone(&playbook.id),
        channel: Name::clone(&request.channel),
        direction: request.direction,
        arm: choice.arm,
        basis: cx.inputs.basis,
        items,
        withheld,
        next_free_at,
        lineage: choice.lineage,
        counterfactual: counterfactual.map(|ix| Name::clone(&playbook.offers[ix].id)),
        line: request.line.clone(),
        experiment: cx.assignment.map(|assignment| Treatment::from_assignment(&assignment)),
        overlapping: cx.overlapping.iter().map(|(test, _)| Treatment::from_assignment(test)).collect(),
        pinned: pinned.cloned(),
        holds: applied_holds,
    };

    let (contacts, taken_units) = reserve(&cx, &choice.list, &mut decision);
    let recommended_until =
        first.and_then(|first| presented_until(&cx, first, &decision)).unwrap_or(decision.expires_at);
    let top_recommendation = choice
        .sets_top_recommendation
        .then(|| new_top_recommendation(&key, &decision, recommended_until))
        .flatten();

    let may_defer = decision.items.is_empty() && request.delivery.uses_outbox() && !is_silent;
    // A campaign run counts a customer who is excluded for another reason as withheld, so it must neither defer nor charge that request.
    let is_excluded_from_run = request.run.as_ref().is_some_and(|params| params.parts_charged == 0)
        && decision.withheld.iter().all(|withheld| &*withheld.code != "quiet_hours");
    let quiet_hours =
        || cx.quiet_delay().filter(|hold| !is_excluded_from_run || hold.on_hit != OnQuiet::Defer);
    let delay = match deferred_until {
        Some(until) => Some(Delay::for_best_hour(until, env.now)),
        None => may_defer.then(|| Delay::for_blocklist(&decision).or_else(quiet_hours)).flatten(),
    };

    let trial = if deferred_until.is_none() { trial } else { None };
    let logit_shift = choice.list.first().map_or(0.0, |first| logit_shift(&cx, ranker, first.scored.ix));
    DecisionEffects {
        decision,
        contacts,
        taken_units,
        top_recommendation,
        delay,
        contact_summary,
        trial,
        logit_shift,
    }
}

/// The same sum as [`Customer::affinity_log_odds`], from the features that the decision has already computed.
fn logit_shift(cx: &DecisionContext<'_>, ranker: &impl Ranker, offer_ix: usize) -> f64 {
    let mut shift = 0.0;
    ranker.affinities(cx, offer_ix, |_, contribution| shift += contribution);
    if let Some(history) = cx.history() {
        shift += history.model.logit(offer_ix, history.features);
    }
    shift
}

/// Builds the list, before a randomised trial or a model withholds anything.
fn explore_or_choose(
    cx: &DecisionContext<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
    env: &DecisionEnv,
    ranker: &mut impl Ranker,
) -> Choice {
    let counterfactual =
        selection.counterfactual.filter(|ix| cx.is_counterfactual(&cx.inputs.playbook.offers[*ix]));
    explore_beyond_best(cx, leading, selection, counterfactual, env, ranker)
        .unwrap_or_else(|| choose(cx, leading, selection, counterfactual, env))
}

/// When a decision expires: with its top recommendation's validity, inbound response window or plan, whichever ends first. A
/// decision for later display is shown whole, so all its items count.
fn decision_expiry(cx: &DecisionContext<'_>, choice: &Choice, items: &[Item]) -> Timestamp {
    let inputs = &cx.inputs;
    let count = if inputs.request.delivery == Delivery::Prefetch { ITEMS_MAX } else { 1 };
    let listed = choice.list.iter().take(count).map(|listed| &inputs.playbook.offers[listed.scored.ix]);
    let is_inbound = inputs.request.direction == Direction::Inbound;
    let response_deadline = |offer: &Offer| {
        let within_ms = offer.response_window_ms(&inputs.request.channel).filter(|_| is_inbound)?;
        Some(inputs.now.plus_ms(within_ms))
    };
    let offers_end = listed.flat_map(|offer| [ends_at(cx, offer), response_deadline(offer)]).flatten();
    let plans_end = items.iter().take(count).filter_map(|item| Some(item.plan.as_ref()?.accept_until));
    offers_end.chain(plans_end).fold(inputs.now.plus_ms(DECISION_TTL_MS), Timestamp::min)
}

/// The end of an outbound offer's response window, if the playbook sets one.
fn presented_until(cx: &DecisionContext<'_>, offer: &Offer, decision: &Decision) -> Option<Timestamp> {
    let presented = decision.items.first().filter(|_| decision.direction == Direction::Outbound)?;
    let response_deadline = decision.at.plus_ms(offer.response_window_ms(&decision.channel)?);
    let plan_ends = presented.plan.as_ref().map(|plan| plan.accept_until);
    let pin_ends = decision.pinned.as_ref().map(|pin| pin.expires_at);
    let ends = [ends_at(cx, offer), plan_ends, pin_ends].into_iter().flatten();
    Some(ends.fold(response_deadline, Timestamp::min))
}

/// When the offer's validity or its trigger expires. A presented offer outlives its trigger.
pub(crate) fn ends_at(cx: &DecisionContext<'_>, offer: &Offer) -> Option<Timestamp> {
    let trigger_expiry = trigger::ends_at(offer, &cx.inputs);
    let trigger_expiry =
        trigger_expiry.filter(|_| !cx.inputs.customer.recommendations.has_presented(&offer.id));
    offer.valid.to().into_iter().chain(trigger_expiry).min()
}

pub(crate) struct ListedOffer {
    pub scored: ScoredOffer,
    pub shown_probability: f64,
}

pub(crate) struct Choice {
    list: Vec<ListedOffer>,
    arm: Arm,
    lineage: Option<Lineage>,
    sets_top_recommendation: bool,
}

impl Choice {
    fn apply_send_choice(&mut self, send_choice: SendPolicyChoice, withheld: &mut WithheldCounts) {
        match send_choice {
            SendPolicyChoice::Send(probability) => {
                self.list.iter_mut().for_each(|listed| listed.shown_probability *= probability);
            }
            SendPolicyChoice::Silent(reason, _) => {
                withheld.record_indefinite(reason, self.list.len());
                self.list.clear();
                self.lineage = None;
            }
        }
    }
}

/// Builds the list for a decision that explores beyond the best offers. Returns `None` for any other decision.
fn explore_beyond_best(
    cx: &DecisionContext<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
    counterfactual: Option<usize>,
    env: &DecisionEnv,
    ranker: &mut impl Ranker,
) -> Option<Choice> {
    let is_unconstrained =
        selection.lead.is_none() && leading.current.is_none() && !starts_with_first(cx, &selection.list);
    if !is_unconstrained || cx.holdout.is_some() || counterfactual.is_some() {
        return None;
    }
    let best = &selection.list;
    let sampler = ExplorationSampler::new(cx, best, &selection.pool, explore_share(cx, env));
    let sampled_ix = sampler.sample_uniform(&env.decision_id, &selection.pool)?;
    if best.iter().any(|candidate| candidate.ix == sampled_ix) {
        return None;
    }
    let mut reselected = ranker.rank(cx, Some(Lead::Chosen(&cx.inputs.playbook.offers[sampled_ix].id)));
    if central::applies(cx) {
        reselected
            .list
            .shared_sort_by_key(|candidate| best.first().is_none_or(|first| first.ix != candidate.ix));
    }
    let first = ListedOffer {
        scored: reselected.lead?,
        shown_probability: sampler.unlisted_probability(is_new(cx, sampled_ix)),
    };
    let others = reselected.list.iter().zip(1..).map(|(scored, shown_at)| {
        let position = best.iter().position(|candidate| candidate.ix == scored.ix);
        let shown_probability = match position {
            Some(position) if position == shown_at || position + 1 == shown_at => {
                sampler.shown_probability(position, shown_at)
            }
            _ => sampler.unlisted_probability(is_new(cx, scored.ix)),
        };
        ListedOffer { scored: *scored, shown_probability }
    });
    let list = std::iter::once(first).chain(others).take(cx.inputs.request.limit).collect();
    Some(Choice {
        list,
        arm: Arm::Test,
        lineage: None,
        sets_top_recommendation: cx.inputs.request.offer_filter.is_none(),
    })
}

/// The final list, led by the current top recommendation, an explored offer or the best one. `lead` and `best` do not depend on
/// the number of items requested, so neither does exploration.
fn choose(
    cx: &DecisionContext<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
    counterfactual: Option<usize>,
    env: &DecisionEnv,
) -> Choice {
    let lead = selection.lead;
    let best = &selection.list[..];
    let limit = cx.inputs.request.limit;
    // A customer who is held out of some offers counts as a control if one of them would have ranked first.
    let is_control = cx.holdout.is_some() || counterfactual.is_some();
    let listed = |scored: &ScoredOffer| ListedOffer { scored: *scored, shown_probability: 1.0 };
    let led_by = |first: ListedOffer| {
        let mut list = Vec::from_iter(std::iter::once(first).chain(best.iter().map(listed)).take(limit));
        // A displaced offer takes the last place of a short list.
        if let Some((_, displaced)) = leading.displaced
            && let Some(cut_off) =
                best.iter().skip(list.len().saturating_sub(1)).find(|scored| scored.ix == displaced.ix)
            && let [_, .., last] = &mut list[..]
            && starts_with_first(cx, best)
        {
            *last = listed(cut_off);
        }
        list
    };
    if let (Some(repeated), Some(lead)) = (leading.repeated, lead) {
        let list = led_by(ListedOffer { scored: lead, shown_probability: repeated.shown_probability });
        let arm = if is_control { Arm::Control } else { repeated.arm };
        return Choice {
            list,
            arm,
            lineage: Some(lineage(cx, repeated, leading.presented)),
            sets_top_recommendation: false,
        };
    }
    // A top recommendation that this channel may not show stays current in the others. A request restricted to some offers does not set a
    // new one either.
    let sets_top_recommendation = leading.current.is_none() && cx.inputs.request.offer_filter.is_none();
    if let Some(lead) = lead {
        // A pin, a context weight with `first` or a marketer's own list always leads.
        let list = led_by(listed(&lead));
        let arm = if is_control { Arm::Control } else { Arm::Optimised };
        return Choice { list, arm, lineage: None, sets_top_recommendation };
    }
    let pool_size = best.len();
    let share = if is_control || starts_with_first(cx, best) { 0.0 } else { explore_share(cx, env) };
    let sampler = ExplorationSampler::new(cx, best, &selection.pool, share);
    let exploration_seed = exploration_seed(leading, cx.inputs.request, env);
    let explored = sampler.sample_position(
        &exploration_seed,
        sampler.sample_uniform(&exploration_seed, &selection.pool),
        best,
    );
    let mut order: Vec<usize> = (0..pool_size).collect();
    if let Some(position) = explored {
        order[..=position].rotate_right(1);
    }
    let to_listed = |(shown_at, position): (usize, usize)| ListedOffer {
        scored: best[position],
        shown_probability: sampler.shown_probability(position, shown_at),
    };
    let list = order.into_iter().enumerate().take(limit).map(to_listed).collect();
    let arm = match (is_control, explored) {
        (true, _) => Arm::Control,
        (false, Some(_)) => Arm::Test,
        (false, None) => Arm::Optimised,
    };
    Choice { list, arm, lineage: None, sets_top_recommendation }
}

/// Whether a context weight with `first` applies to the head of the list.
fn starts_with_first(cx: &DecisionContext<'_>, list: &[ScoredOffer]) -> bool {
    list.first().is_some_and(|best| cx.comes_first(&cx.inputs.playbook.offers[best.ix]))
}

/// The exploration seed, normally the decision's id. While the current top recommendation can't be shown here, the seed derives
/// from it, so that its substitute is stable too, yet independent of how it was sampled itself. A message sent at once appears
/// nowhere else and may be resampled.
fn exploration_seed(leading: &LeadingOffer<'_>, request: &DecisionRequest, env: &DecisionEnv) -> String {
    match leading.current.filter(|_| request.delivery != Delivery::OutboxNow) {
        Some(current) => format!("{}/instead", current.decision_id),
        None => env.decision_id.clone(),
    }
}

/// The share of decisions that explore: the schedule's, or that of the customer's arm.
fn explore_share(cx: &DecisionContext<'_>, env: &DecisionEnv) -> f64 {
    if cx.inputs.request.skips_exploration {
        return 0.0;
    }

    let arm_share = cx.assignment.and_then(|assignment| assignment.arm.explore);
    let explore = cx.inputs.playbook.explore;
    arm_share.unwrap_or_else(|| arms::explore_share(explore, env.learning_since, env.now))
}

/// The offer that should rank first in a decision, and its source.
pub(crate) struct LeadingOffer<'a> {
    /// The current top recommendation, from this or another channel.
    pub current: Option<&'a TopRecommendation>,
    /// The current top recommendation, if this channel may show it.
    pub repeated: Option<&'a TopRecommendation>,
    /// The override that puts an offer first, if it may be shown.
    pub pinned: Option<&'a Override>,
    /// The presented offer, if that is the one repeated.
    pub presented: Option<&'a PresentedOffer>,
    /// See [`presented::find_displaced`].
    pub displaced: Option<(&'a PresentedOffer, ScoredOffer)>,
    /// The offer to put first.
    pub lead: Option<Lead<'a>>,
}

impl<'a> LeadingOffer<'a> {
    /// In order of precedence: a pin, a context weight with `first`, a presented offer, the current top recommendation, the head of a
    /// marketer's own list. All but a presented offer must pass the checks and have a positive value. Prepares `ranker` for `cx`.
    pub(crate) fn new(
        cx: &DecisionContext<'a>,
        key: &RecommendationKey<'_>,
        ranker: &mut impl Ranker,
    ) -> Self {
        ranker.prepare(cx);
        let offers = &cx.inputs.playbook.offers;
        let may_be_shown = |id: &Name| {
            cx.inputs.playbook.offer_ix(id).is_some_and(|ix| arbitration::check_one(cx, ix).is_ok())
        };
        let pinned = cx.pins.iter().copied().find(|pin| may_be_shown(&pin.offer));
        let displaced = presented::find_displaced(cx);

        let mut best_first = None;
        let mut presented = None;
        if pinned.is_none() && !cx.first_scopes.is_empty() {
            best_first = ranker.best_first(cx).map(|ix| &offers[ix].id);
            presented = presented::find_all(cx).find(|(_, scored)| cx.comes_first(&offers[scored.ix]));
        }
        if presented.is_none() && best_first.is_none() {
            presented = presented::find_all(cx).next();
        }

        if let Some((presented, scored)) =
            presented.filter(|(presented, _)| pinned.is_none_or(|pin| pin.offer == presented.original.offer))
        {
            let first = Some(&presented.original);
            let lead = Some(Lead::Presented(scored));
            return LeadingOffer {
                current: first,
                repeated: first,
                pinned,
                presented: Some(presented),
                displaced,
                lead,
            };
        }
        let current = current_recommendation(cx, key);
        let current =
            current.filter(|recommendation| pinned.is_none_or(|pin| pin.offer == recommendation.offer));
        let may_repeat = |recommendation: &&TopRecommendation| {
            let offer = cx.inputs.playbook.offer(&recommendation.offer);
            let is_first =
                || recommendation.arm != Arm::Test && offer.is_some_and(|offer| cx.comes_first(offer));
            (best_first.is_none() || is_first()) && may_be_shown(&recommendation.offer)
        };
        let repeated = current.filter(may_repeat);
        let listed = || cx.assignment?.arm.list.iter().find(|id| may_be_shown(id));
        let offer = pinned
            .map(|pin| &pin.offer)
            .or(repeated.map(|recommendation| &recommendation.offer))
            .or(best_first)
            .or_else(listed);
        LeadingOffer { current, repeated, pinned, presented: None, displaced, lead: offer.map(Lead::Chosen) }
    }

    /// Removes a presented offer from the withheld counts, in case screening excluded it.
    fn record_presented(cx: &DecisionContext<'a>, scored: ScoredOffer, withheld: &mut WithheldCounts) {
        if let Err(reason) = arbitration::check_one(cx, scored.ix) {
            withheld.retract(cx, &cx.inputs.playbook.offers[scored.ix], reason);
        }
    }
}

/// The request attributes that a top recommendation must match to be repeated.
pub(crate) fn recommendation_key<'a>(cx: &DecisionContext<'a>) -> RecommendationKey<'a> {
    let inputs = &cx.inputs;
    RecommendationKey {
        playbook: &inputs.playbook.id,
        purpose: inputs.request.purpose.as_ref(),
        context_fingerprint: arbitration::context_fingerprint(inputs),
        now: inputs.now,
    }
}

/// The current top recommendation for this request.
pub(crate) fn current_recommendation<'a>(
    cx: &DecisionContext<'a>,
    key: &RecommendationKey<'_>,
) -> Option<&'a TopRecommendation> {
    cx.inputs.customer.recommendations.iter().find(|recommendation| recommendation.matches(key))
}

fn lineage(
    cx: &DecisionContext<'_>,
    recommendation: &TopRecommendation,
    presented: Option<&PresentedOffer>,
) -> Lineage {
    let last = presented.and_then(PresentedOffer::last).map(|last| (Name::clone(&last.channel), last.at));
    Lineage {
        decision_id: recommendation.decision_id.clone(),
        at: recommendation.at,
        channel: Name::clone(&recommendation.channel),
        last_presented: last.or_else(|| cx.inputs.customer.contacts.last_presented(&recommendation.offer)),
    }
}

fn new_top_recommendation(
    key: &RecommendationKey<'_>,
    decision: &Decision,
    until: Timestamp,
) -> Option<TopRecommendation> {
    let first = decision.items.first()?;
    Some(TopRecommendation {
        decision_id: decision.decision_id.clone(),
        offer: Name::clone(&first.offer),
        at: decision.at,
        expires_at: until,
        channel: Name::clone(&decision.channel),
        playbook: Name::clone(&decision.playbook),
        requested_purpose: key.purpose.cloned(),
        context_fingerprint: key.context_fingerprint,
        arm: decision.arm,
        shown_probability: first.shown_probability,
        plan: first.plan.clone(),
        price: None,
    })
}
