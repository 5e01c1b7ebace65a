//! The next best action: the best offer and 12 runners-up for a customer in a channel, with reasons.
//!
//! A pure function of customer, playbook, request and moment. For how the result is recorded, see `crate::command::decide`.

mod answer;
pub(crate) mod context;
pub mod offer_checks;
pub mod reason;
mod extras;
mod relations;
pub mod place;
mod trigger;
mod fit;
pub mod price_plan;
pub(crate) mod contact_policy;
pub mod totals;
pub(crate) mod open_experiment;
mod experiment_holdouts;
pub mod protection;
pub mod clearance;
pub mod holds;
pub mod blocklists;
pub mod holdout;
pub(crate) mod reference;
mod off_limits;
pub(crate) mod presented;
pub mod segment;
pub mod windows;
pub mod propensity;
pub(crate) mod arbitration;
mod exploration;
pub mod central;
pub mod incremental;
pub mod trial;
pub mod best_hour;
mod withheld;
pub mod full_scan;
pub mod kernel;
pub(crate) mod reserve;
pub(crate) mod item;
pub(crate) mod voice;
pub(crate) mod wording;
pub(crate) mod filters;
pub(crate) mod renderer;
pub mod script;
pub(crate) mod targets;
pub mod explanation;
mod why;
pub mod log;
mod revision;
pub mod examples;
pub mod fallback;
pub mod obstacle;
pub mod reach;
pub mod calendar;
pub mod preflight;
pub mod coverage;
pub mod impact;
pub mod backtest;
pub mod comparison;

use crate::customer::Customer;
use crate::customer::contact_history::{Contact, ContactSummary};
use crate::customer::overrides::Override;
pub use crate::customer::plans::PlanTerms;
pub use answer::{Basis, CapUse, Decision, Item, Lineage, ReasonText, Treatment, Withheld};
use learning::PriorTable;
pub use playbook::arms::Arm;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::hold::Holds;
use playbook::base::limits::{CONTACT_LIVES_MS, DECISION_STANDS_MS, ITEMS_MAX};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::contact_rules::OnQuiet;
use playbook::offer::Offer;
use playbook::{Playbook, TagNumber};

use crate::customer::recommendations::{PresentedOffer, RecommendationKey, TopRecommendation};
use crate::decision::item::ItemWriter;
use crate::decision::offer_checks::Case;
use crate::decision::reserve::reserve;
use arbitration::{Lead, RankedList, ScoredOffer};
use central::Steering;
use exploration::Draw;
use incremental::{Steered, choose_and_steer};
use kernel::Kernel;
use playbook::arms;
pub use revision::Revision;
use std::sync::Arc;
use totals::{TakenUnit, UnitsLeft};
use voice::Voice;
use withheld::Withholding;

/// A decision's time, random seed and other external inputs.
#[derive(Clone, Debug)]
pub struct Moment {
    pub now: Timestamp,
    /// Seeds all random choices.
    pub decision_id: String,
    /// When learning began: places the decision on the exploration schedule.
    pub learning_since: Timestamp,
    /// Totals that have little or nothing left; of all others there is enough.
    pub left: Vec<UnitsLeft>,
    /// The offers' priors, as far as evidence has moved them.
    pub priors: Arc<PriorTable>,
    pub holds: Arc<Holds>,
    /// What is known of the customer's address on the request's channel; `None`: it was not looked up.
    pub address: Option<blocklists::AddressCheck>,
    pub revision: Revision,
}

/// A decision and its changes to the customer.
#[derive(Debug)]
pub struct DecisionEffects {
    pub decision: Decision,
    /// Slots to take.
    pub contacts: Vec<Contact>,
    /// Units of totals that the slots take.
    pub taken: Vec<TakenUnit>,
    /// The new top recommendation; `None`: unchanged.
    pub standing: Option<TopRecommendation>,
    /// The quiet time that holds back what was to be delivered.
    pub rest: Option<QuietHold>,
    /// What it found in the customer's contacts, where they are too many for the log.
    pub found: Option<ContactSummary>,
    /// The offer that chance presented or withheld, under the incremental objective.
    pub randomised: Option<trial::Trial>,
}

/// Current quiet hours, and how a contact is handled during them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuietHold {
    pub on_hit: OnQuiet,
    /// When the quiet time ends.
    pub until: Timestamp,
    /// How long a deferred contact may wait altogether.
    pub expire_ms: i64,
}

impl QuietHold {
    /// For a decision that withheld offers because a blocklist could not be relied on.
    pub(crate) fn for_blocklist(decision: &Decision) -> Option<Self> {
        let after_ms = decision.withheld.iter().find_map(|one| blocklists::retry_after_ms(&one.code))?;
        let hold = QuietHold {
            on_hit: OnQuiet::Defer,
            until: decision.at.plus_ms(after_ms),
            expire_ms: CONTACT_LIVES_MS,
        };
        decision.items.is_empty().then_some(hold)
    }

    /// For a better hour; once it has come, the contact may take as long as any.
    fn for_best_hour(until: Timestamp, now: Timestamp) -> Self {
        QuietHold { on_hit: OnQuiet::Defer, until, expire_ms: until.since_ms(now) + CONTACT_LIVES_MS }
    }
}

/// What the stages and arbitration leave of all offers: the best [`ITEMS_MAX`], however few are asked for.
#[derive(Debug)]
pub struct Selection {
    /// The offer that was to lead, if it may be shown; not in `list`.
    pub lead: Option<ScoredOffer>,
    /// Best first.
    pub list: RankedList,
    /// Why others were held back.
    pub withheld: Withholding,
    /// For a control group: the place in the playbook of the offer the customer would have got.
    pub ghost: Option<usize>,
    /// Offers that may be shown and are worth something, the leading one included.
    pub may_be_shown: usize,
    /// The index of one of them, sampled uniformly; `None`: not needed.
    pub any: Option<usize>,
}

/// A ranking algorithm. All implementations give the same result and differ only in cost.
pub trait Ranker {
    /// Takes all offers through the stages and arbitration.
    fn select(&mut self, case: &Case<'_>, lead: Option<Lead<'_>>) -> Selection;

    /// Calls `each` with every tag's contribution to the log-odds of an offer (by its place in the playbook) of the case just
    /// selected from.
    fn contributions(&self, case: &Case<'_>, offer_ix: usize, each: impl FnMut(TagNumber, f64));
}

/// Decides. The same customer, playbook, request and moment give the same bytes, everywhere and for ever (I11).
pub fn decide(
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    moment: &Moment,
) -> DecisionEffects {
    decide_by(&mut Kernel::in_this_thread(), customer, playbook, request, moment)
}

/// Decides with the given ranker.
pub fn decide_by(
    way: &mut impl Ranker,
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    moment: &Moment,
) -> DecisionEffects {
    let case = Case::new(customer, playbook, request, moment);
    let question = question(&case);
    let leading = LeadingOffer::of(&case, &question);
    let mut selection = way.select(&case, leading.lead);
    let Steered { choice, is_silent, trial } = choose_and_steer(&case, &leading, &mut selection, moment, way);
    let ghost = selection.ghost.filter(|ix| case.is_ghost(&playbook.offers[*ix]));
    let pinned = leading.pinned.filter(|_| selection.lead.is_some());
    // A repeated top recommendation keeps the terms it was presented with.
    let told = leading.repeated.filter(|_| choice.lineage.is_some()).and_then(|one| one.plan.as_ref());
    let teller = ItemWriter { case: &case, way, voice: Voice::of(&case.facts) };
    let item_at = |(place, listed)| {
        let mut item = teller.item(listed, place, told.filter(|_| place == 0));
        presented::present_again(leading.told.filter(|_| place == 0), &teller.voice, &case.facts, &mut item);
        item
    };
    let first = choice.list.first().map(|one| &playbook.offers[one.scored.ix]);
    let waits_until = first.and_then(|first| best_hour::waits_until(&case, first));
    let items: Vec<Item> = match waits_until {
        None => choice.list.iter().enumerate().map(item_at).collect(),
        Some(_) => Vec::new(),
    };
    let mut withheld = selection.withheld;
    if let Some(Lead::Presented(one)) = leading.lead.filter(|_| selection.lead.is_some()) {
        LeadingOffer::record_lead(&case, one, &mut withheld);
    }
    let (mut withheld, mut next_free_at) = withheld.finish(&case);
    if let Some(until) = waits_until {
        let offers = choice.list.len();
        withheld.push(Withheld {
            code: best_hour::CODE.into(),
            offers,
            cap: None,
            next_free_at: Some(until),
        });
        next_free_at = Some(until);
    }
    let held = match withheld.iter().any(|one| *one.code == *holds::CODE) {
        true => case.holds_to_log(),
        false => Vec::new(),
    };
    let first_to_end = [leading.standing.map(|it| it.expires_at), pinned.map(|it| it.expires_at)];
    let found = log::found_in_contacts(&case, choice.lineage.as_ref());
    let mut decision = Decision {
        decision_id: moment.decision_id.clone(),
        at: moment.now,
        expires_at: first_to_end
            .into_iter()
            .flatten()
            .fold(holds_until(&case, &choice, &items), Timestamp::min),
        playbook: Name::clone(&playbook.id),
        channel: Name::clone(&request.channel),
        direction: request.direction,
        arm: choice.arm,
        basis: case.facts.basis,
        items,
        withheld,
        next_free_at,
        lineage: choice.lineage,
        ghost: ghost.map(|ix| Name::clone(&playbook.offers[ix].id)),
        line: request.line.clone(),
        experiment: case.dealt.map(|dealt| Treatment::of(&dealt)),
        pinned: pinned.cloned(),
        held,
    };
    let (contacts, taken) = reserve(&case, &choice.list, &mut decision);
    let stands_until =
        first.and_then(|first| presented_until(&case, first, &decision)).unwrap_or(decision.expires_at);
    let standing = choice.new_standing.then(|| stand(&question, &decision, stands_until)).flatten();
    let waits = decision.items.is_empty() && request.delivery.leaves() && !is_silent;
    // A run counts a customer whom something else excludes as withheld, so it must neither defer nor charge that request.
    let is_excluded_from_run = request.run.as_ref().is_some_and(|terms| terms.parts_paid == 0)
        && decision.withheld.iter().all(|one| &*one.code != "quiet_hours");
    let quiet = || case.rest().filter(|rest| !is_excluded_from_run || rest.on_hit != OnQuiet::Defer);
    let rest = match waits_until {
        Some(until) => Some(QuietHold::for_best_hour(until, moment.now)),
        None => waits.then(|| QuietHold::for_blocklist(&decision).or_else(quiet)).flatten(),
    };
    let randomised = trial.filter(|_| waits_until.is_none());
    DecisionEffects { decision, contacts, taken, standing, rest, found, randomised }
}

/// The list before anything is withheld by chance or by a model.
fn explore_or_choose(
    case: &Case<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
    moment: &Moment,
    way: &mut impl Ranker,
) -> Choice {
    let ghost = selection.ghost.filter(|ix| case.is_ghost(&case.facts.playbook.offers[*ix]));
    try_any(case, leading, selection, ghost, moment, way)
        .unwrap_or_else(|| choose(case, leading, selection, ghost, moment))
}

/// When a decision expires: with its top recommendation's validity, inbound response window or plan, whichever ends first. A
/// decision for later display is shown whole, so all its items count.
fn holds_until(case: &Case<'_>, choice: &Choice, items: &[Item]) -> Timestamp {
    let facts = &case.facts;
    let count = if facts.request.delivery == Delivery::Later { ITEMS_MAX } else { 1 };
    let listed = choice.list.iter().take(count).map(|one| &facts.playbook.offers[one.scored.ix]);
    let shown = facts.request.direction == Direction::Inbound;
    let answered = |offer: &Offer| {
        let within_ms = offer.answer_within_ms(&facts.request.channel).filter(|_| shown)?;
        Some(facts.now.plus_ms(within_ms))
    };
    let offers_end = listed.flat_map(|offer| [ends_at(case, offer), answered(offer)]).flatten();
    let plans_end = items.iter().take(count).filter_map(|item| Some(item.plan.as_ref()?.accept_until));
    offers_end.chain(plans_end).fold(facts.now.plus_ms(DECISION_STANDS_MS), Timestamp::min)
}

/// The end of an outbound offer's response window, if the playbook sets one.
fn presented_until(case: &Case<'_>, offer: &Offer, decision: &Decision) -> Option<Timestamp> {
    let told = decision.items.first().filter(|_| decision.direction == Direction::Outbound)?;
    let answered = decision.at.plus_ms(offer.answer_within_ms(&decision.channel)?);
    let plan_ends = told.plan.as_ref().map(|plan| plan.accept_until);
    let pin_ends = decision.pinned.as_ref().map(|pin| pin.expires_at);
    let ends = [ends_at(case, offer), plan_ends, pin_ends].into_iter().flatten();
    Some(ends.fold(answered, Timestamp::min))
}

/// When the offer's validity or its trigger expires. A presented offer outlives its trigger.
pub(crate) fn ends_at(case: &Case<'_>, offer: &Offer) -> Option<Timestamp> {
    let of_trigger = trigger::ends_at(offer, &case.facts);
    let of_trigger = of_trigger.filter(|_| !case.facts.customer.recommendations.has_presented(&offer.id));
    offer.valid.to().into_iter().chain(of_trigger).min()
}

pub(crate) struct ListedOffer {
    pub scored: ScoredOffer,
    pub shown_probability: f64,
}

struct Choice {
    list: Vec<ListedOffer>,
    arm: Arm,
    lineage: Option<Lineage>,
    new_standing: bool,
}

impl Choice {
    fn follow(&mut self, steering: Steering, withheld: &mut Withholding) {
        match steering {
            Steering::Speaks(chance) => self.list.iter_mut().for_each(|one| one.shown_probability *= chance),
            Steering::Silent(reason, _) => {
                withheld.record_lasting(reason, self.list.len());
                self.list.clear();
                self.lineage = None;
            }
        }
    }
}

/// The list for a decision that explores beyond the best offers; `None`: this one does not.
fn try_any(
    case: &Case<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
    ghost: Option<usize>,
    moment: &Moment,
    way: &mut impl Ranker,
) -> Option<Choice> {
    let is_free = selection.lead.is_none() && leading.standing.is_none();
    if !is_free || case.holdout.is_some() || ghost.is_some() {
        return None;
    }
    let best = &selection.list;
    let draw = Draw::new(case, best, selection.may_be_shown, explore_share(case, moment));
    let any = draw.any(&moment.decision_id, selection)?;
    if best.iter().any(|one| one.ix == any) {
        return None;
    }
    let mut again = way.select(case, Some(Lead::Chosen(&case.facts.playbook.offers[any].id)));
    if central::is_asked(case) {
        again.list.shared_sort_by_key(|one| best.first().is_none_or(|first| first.ix != one.ix));
    }
    let first = ListedOffer { scored: again.lead?, shown_probability: draw.beyond() };
    let others = again.list.iter().zip(1..).map(|(scored, shown)| {
        let place = best.iter().position(|one| one.ix == scored.ix);
        let shown_probability = match place {
            Some(place) if place == shown || place + 1 == shown => draw.shown_probability(place, shown),
            _ => draw.beyond(),
        };
        ListedOffer { scored: *scored, shown_probability }
    });
    let list = std::iter::once(first).chain(others).take(case.facts.request.limit).collect();
    Some(Choice { list, arm: Arm::Test, lineage: None, new_standing: case.facts.request.about.is_none() })
}

/// The final list, led by the current top recommendation, an explored offer or the best one. `lead` and `best` do not depend on
/// the number of items requested, so neither does exploration.
fn choose(
    case: &Case<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
    ghost: Option<usize>,
    moment: &Moment,
) -> Choice {
    let (lead, best) = (selection.lead, &selection.list[..]);
    let asked = case.facts.request.limit;
    // Held out of some offers, a customer is a control where one of them would have been the top recommendation.
    let control = case.holdout.is_some() || ghost.is_some();
    let listed = |scored: &ScoredOffer| ListedOffer { scored: *scored, shown_probability: 1.0 };
    if let (Some(standing), Some(lead)) = (leading.repeated, lead) {
        let first = ListedOffer { scored: lead, shown_probability: standing.shown_probability };
        let list = std::iter::once(first).chain(best.iter().map(listed)).take(asked).collect();
        let arm = if control { Arm::Control } else { standing.arm };
        return Choice {
            list,
            arm,
            lineage: Some(lineage(case, standing, leading.told)),
            new_standing: false,
        };
    }
    // A top recommendation that this channel may not have still stands in the others.
    // Nor does the best of a few stand for the best of all.
    let new_standing = leading.standing.is_none() && case.facts.request.about.is_none();
    if let Some(lead) = lead {
        // A pin or a marketer's own list always leads.
        let list = std::iter::once(&lead).chain(best).take(asked).map(listed).collect();
        let arm = if control { Arm::Control } else { Arm::Optimised };
        return Choice { list, arm, lineage: None, new_standing };
    }
    let pool = best.len();
    let share = if control { 0.0 } else { explore_share(case, moment) };
    let draw = Draw::new(case, best, selection.may_be_shown, share);
    let exploration_seed = exploration_seed(leading, case.facts.request, moment);
    let explored = draw.place(&exploration_seed, draw.any(&exploration_seed, selection), best);
    let mut order: Vec<usize> = (0..pool).collect();
    if let Some(place) = explored {
        order[..=place].rotate_right(1);
    }
    let drawn = |(shown, place): (usize, usize)| ListedOffer {
        scored: best[place],
        shown_probability: draw.shown_probability(place, shown),
    };
    let list = order.into_iter().enumerate().take(asked).map(drawn).collect();
    let arm = match (control, explored) {
        (true, _) => Arm::Control,
        (false, Some(_)) => Arm::Test,
        (false, None) => Arm::Optimised,
    };
    Choice { list, arm, lineage: None, new_standing }
}

/// The exploration seed, normally the decision's id. While the current top recommendation can't be shown here, the seed derives
/// from it, so that its substitute is stable too, yet independent of how it was sampled itself. A message sent at once appears
/// nowhere else and may be resampled.
fn exploration_seed(leading: &LeadingOffer<'_>, request: &DecisionRequest, moment: &Moment) -> String {
    match leading.standing.filter(|_| request.delivery != Delivery::OutboxNow) {
        Some(standing) => format!("{}/instead", standing.decision_id),
        None => moment.decision_id.clone(),
    }
}

/// The share of decisions that explore: the schedule's, or that of the customer's arm.
fn explore_share(case: &Case<'_>, moment: &Moment) -> f64 {
    let of_arm = case.dealt.and_then(|dealt| dealt.arm.explore);
    let explore = case.facts.playbook.explore;
    of_arm.unwrap_or_else(|| arms::explore_share(explore, moment.learning_since, moment.now))
}

/// What is to lead a decision, and why.
pub(crate) struct LeadingOffer<'a> {
    /// The top recommendation that stands, here or in other channels.
    pub standing: Option<&'a TopRecommendation>,
    /// The same, if it may be shown here.
    pub repeated: Option<&'a TopRecommendation>,
    /// The override that puts an offer first, if it may be shown.
    pub pinned: Option<&'a Override>,
    /// The presented offer, if that is the one repeated.
    pub told: Option<&'a PresentedOffer>,
    /// The offer that is to lead.
    pub lead: Option<Lead<'a>>,
}

impl<'a> LeadingOffer<'a> {
    /// In order of precedence: a pin, a presented offer, the current top recommendation, the head of a marketer's own list. All
    /// but a presented offer must pass the checks and have a positive value.
    pub(crate) fn of(case: &Case<'a>, question: &RecommendationKey<'_>) -> Self {
        let is_worth = |offer| arbitration::value(case, offer).is_ok_and(|value| value > 0.0);
        let may_be_shown = |id: &Name| {
            let offer = case.facts.playbook.offer(id);
            offer.is_some_and(|offer| case.screen(offer).is_ok() && is_worth(offer))
        };
        let pinned = case.pins.iter().copied().find(|pin| may_be_shown(&pin.offer));
        let told = presented::find_leading(case);
        if let Some((told, scored)) =
            told.filter(|(told, _)| pinned.is_none_or(|pin| pin.offer == told.original.offer))
        {
            let first = Some(&told.original);
            let lead = Some(Lead::Presented(scored));
            return LeadingOffer { standing: first, repeated: first, pinned, told: Some(told), lead };
        }
        let standing = standing_for(case, question);
        let standing = standing.filter(|one| pinned.is_none_or(|pin| pin.offer == one.offer));
        let repeated = standing.filter(|one| may_be_shown(&one.offer));
        let listed = || case.dealt?.arm.list.iter().find(|id| may_be_shown(id));
        let offer = pinned.map(|pin| &pin.offer).or(repeated.map(|one| &one.offer)).or_else(listed);
        LeadingOffer { standing, repeated, pinned, told: None, lead: offer.map(Lead::Chosen) }
    }

    /// What leads is not held back, whatever the stages said of it.
    fn record_lead(case: &Case<'a>, one: ScoredOffer, withheld: &mut Withholding) {
        let offer = &case.facts.playbook.offers[one.ix];
        let worth = |()| match arbitration::value(case, offer)? {
            value if value > 0.0 => Ok(()),
            _ => Err(reason::ExclusionReason::NoValue),
        };
        if let Err(reason) = case.screen(offer).and_then(worth) {
            withheld.take_back(case, offer, reason);
        }
    }
}

/// The request attributes that a top recommendation must match to be repeated.
pub(crate) fn question<'a>(case: &Case<'a>) -> RecommendationKey<'a> {
    let facts = &case.facts;
    RecommendationKey {
        playbook: &facts.playbook.id,
        purpose: facts.request.purpose.as_ref(),
        context_fingerprint: arbitration::moment_mark(facts),
        now: facts.now,
    }
}

/// The current top recommendation for this request.
pub(crate) fn standing_for<'a>(
    case: &Case<'a>,
    question: &RecommendationKey<'_>,
) -> Option<&'a TopRecommendation> {
    case.facts.customer.recommendations.iter().find(|standing| standing.matches(question))
}

fn lineage(case: &Case<'_>, standing: &TopRecommendation, told: Option<&PresentedOffer>) -> Lineage {
    let last = told.and_then(PresentedOffer::last).map(|last| (Name::clone(&last.channel), last.at));
    Lineage {
        decision_id: standing.decision_id.clone(),
        at: standing.at,
        channel: Name::clone(&standing.channel),
        told: last.or_else(|| case.facts.customer.contacts.last_presented(&standing.offer)),
    }
}

fn stand(
    question: &RecommendationKey<'_>,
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
        requested_purpose: question.purpose.cloned(),
        context_fingerprint: question.context_fingerprint,
        arm: decision.arm,
        shown_probability: first.shown_probability,
        plan: first.plan.clone(),
    })
}
