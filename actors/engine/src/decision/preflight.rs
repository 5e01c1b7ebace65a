//! Simulates a playbook on stored customers before it is published.
//!
//! Counts customers one at a time, then reports likely problems. A pure function of customers, playbook and time.

use crate::customer::Customer;
use crate::decision::arbitration::value_from_inputs;
use crate::decision::calendar::{CalendarOverlap, CalendarOverlaps};
use crate::decision::context::DecisionInputs;
use crate::decision::coverage::{Coverage, CoverageReport};
use crate::decision::protection::is_service;
use crate::decision::reach::{OfferReach, Outlook, moment, request_for, sending_channels};
use crate::decision::reason::ExclusionReason;
use crate::decision::{Basis, DecisionEnv, Revision, decide, extras, relations};
use learning::active::Active;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::layers::Layer;
use playbook::offer::{Offer, OfferKind};
use playbook::use_cases::RolloutStage;
use playbook::{Playbook, Rule};
use std::collections::BTreeSet;

/// That a rule holds for everybody, or for nobody, says something only when there are this many.
const MANY: u64 = 100;
const LAYERS: [Layer; 3] = [Layer::Eligible, Layer::Applicable, Layer::Suitable];

/// Counts what a playbook would do.
pub struct Preflight {
    active: Active,
    channels: Vec<Name>,
    counts: Vec<OfferCount>,
    /// Places of the offers that the rules let the last customer have.
    fitting: Vec<usize>,
    meetings: CalendarOverlaps,
    coverage: Coverage,
    limits: PreflightLimits,
    /// When it was last looked.
    now: Timestamp,
    customers: u64,
    decisions: u64,
    empty_decisions: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OfferCount {
    /// Customers whom its rules, relations and fit let through, whatever was consented to.
    pub audience: u64,
    /// Customers for whom each rule holds: eligible, applicable, suitable.
    pub holds: [u64; 3],
    /// Decisions that list it.
    pub shown: u64,
    /// Decisions in which it has the highest priority.
    pub first: u64,
    /// Customers for whom its value or its plan is no number, so that decisions drop it.
    pub not_finite: u64,
    /// Customers who would get it now by some channel that sends, if its use case had reached everybody.
    pub would_get: u64,
    /// Customers who get it now.
    pub gets_now: u64,
}

/// What keeps a playbook from passing, beside what always does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PreflightLimits {
    /// Each offer that messages can carry would reach so many customers.
    pub reach_min: Option<u64>,
    /// So many offers at most that nobody is shown though they fit.
    pub starved_max: Option<u64>,
}

/// How far customers were looked at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    All,
    /// Some of them: what fits none of these may fit others.
    Some,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Report {
    /// Customers looked at.
    pub customers: u64,
    /// Decisions taken: one for each customer and channel, as if the customer came to us.
    pub decisions: u64,
    /// Decisions without any offer.
    pub empty_decisions: u64,
    /// Every offer, by id.
    pub offers: Vec<(Name, OfferCount)>,
    /// What exclusive entries of the calendar take from others, by people.
    pub meetings: Vec<CalendarOverlap>,
    /// Who is left out.
    pub coverage: CoverageReport,
    /// What looks wrong, the gravest first.
    pub findings: Vec<Finding>,
}

/// Something that looks wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub severity: Gravity,
    /// `unreachable`, `audience_below_min`, `no_decision`, `wide_rule`, `never_shown`, `not_finite`, `needs_moment`,
    /// `no_customers`, `reach_below_min`, `too_many_starved`.
    pub code: &'static str,
    /// The offer it is about.
    pub offer: Option<Name>,
    /// What was found and what to do.
    pub text: String,
}

playbook::word_enum! {
    /// How grave a finding is.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Gravity {
        /// The playbook should not become active.
        Fail = "fail",
        /// It works, perhaps not as meant.
        Warn = "warn",
        /// Cannot be judged from here.
        Note = "note",
    }
}

impl Report {
    /// Whether nothing was found that should keep the playbook from becoming active.
    pub fn passed(&self) -> bool {
        self.findings.iter().all(|finding| finding.severity != Gravity::Fail)
    }
}

impl Preflight {
    /// Nothing counted yet. Only the coverage goes by what `active` has learned: whether a playbook passes depends on the playbook.
    pub fn new(active: Active) -> Self {
        let channels = channels(&active.playbook);
        let counts = vec![OfferCount::default(); active.playbook.offers.len()];
        let meetings = CalendarOverlaps::new(&active.playbook);
        Preflight {
            active: Active::new(std::sync::Arc::clone(&active.playbook), active.learning_since),
            coverage: Coverage::new(active, &channels),
            channels,
            counts,
            fitting: Vec::new(),
            meetings,
            limits: PreflightLimits::default(),
            now: Timestamp::MIN,
            customers: 0,
            decisions: 0,
            empty_decisions: 0,
        }
    }

    /// The same, with limits.
    #[must_use]
    pub fn within(self, limits: PreflightLimits) -> Self {
        Preflight { limits, ..self }
    }

    pub fn playbook(&self) -> &Playbook {
        &self.active.playbook
    }

    /// Counts whom the rules let through. To be called once for each customer, brought up to `now`.
    pub fn count_rules(&mut self, customer: &Customer, now: Timestamp) {
        self.customers += 1;
        self.now = now;
        let playbook = &self.active.playbook;
        let request = question(self.channels.first().cloned().unwrap_or_else(|| "app".into()));
        let facts =
            DecisionInputs { customer, playbook, request: &request, basis: Basis::Full, now, offer: None };
        self.fitting.clear();
        for (ix, (offer, count)) in playbook.offers.iter().zip(&mut self.counts).enumerate() {
            let facts = facts.with_offer(offer);
            let holds =
                LAYERS.map(|layer| layer.rule(offer).is_none_or(|rule| rule.holds(&facts) == Some(true)));
            for (count, holds) in count.holds.iter_mut().zip(holds) {
                *count += u64::from(holds);
            }
            if !holds.iter().all(|holds| *holds) {
                continue;
            }
            let fits = fits(offer, &facts);
            if fits.is_ok() {
                self.fitting.push(ix);
            }
            count.audience += u64::from(fits.is_ok());
            let is_no_number = match fits {
                Ok(()) => value_from_inputs(&facts, offer) == Err(ExclusionReason::NotFinite),
                Err(reason) => reason == ExclusionReason::PlanNotFinite,
            };
            count.not_finite += u64::from(is_no_number);
        }
        let is_usual = |ix: &usize| {
            let offer = &playbook.offers[*ix];
            offer.campaign().is_none() && !is_service(&offer.purpose) && offer.kind != OfferKind::Nothing
        };
        let gets_others = self.fitting.iter().any(is_usual);
        // Without consent to profiling, tags can't place a customer in a segment.
        let basis = match customer.consents.permits_profiling(&request.channel, &playbook.default_bases, now)
        {
            true => Basis::Full,
            false => Basis::ContextOnly,
        };
        self.meetings.count(&DecisionInputs { basis, ..facts }, gets_others);
    }

    /// Counts whom messages with each offer would reach. To be called after [`Preflight::count_rules`] of the same customer.
    pub fn count_reach(&mut self, customer: &Customer, now: Timestamp) {
        let (playbook, moment) = (&*self.active.playbook, moment(&self.active, now));
        let questions: Vec<DecisionRequest> = sending_channels(playbook).cloned().map(request_for).collect();
        let outlooks: Vec<Outlook<'_>> =
            questions.iter().map(|question| Outlook::new(customer, playbook, question, &moment)).collect();
        for ix in &self.fitting {
            let mut chances = OfferReach::default();
            outlooks.iter().for_each(|outlook| chances.add(outlook.of(*ix, &playbook.offers[*ix]).0));
            self.counts[*ix].would_get += u64::from(chances.would_get);
            self.counts[*ix].gets_now += u64::from(chances.gets_now);
        }
    }

    /// Counts whether the customer is underserved, and which offers the customer's groups get.
    pub fn count_coverage(&mut self, customer: &Customer, now: Timestamp) {
        self.coverage.count(customer, now);
    }

    /// Decides for the customer in every channel. Answers how many decisions that were.
    pub fn decide(&mut self, customer: &Customer, now: Timestamp) -> u64 {
        for channel in &self.channels {
            let moment = DecisionEnv {
                units_left: Vec::new(),
                now,
                decision_id: format!("preflight-{}", self.decisions),
                learning_since: self.active.learning_since,
                priors: std::sync::Arc::clone(&self.active.priors),
                holds: std::sync::Arc::default(),
                address: None,
                revision: Revision::active(),
            };
            let playbook = &self.active.playbook;
            let decision = decide(customer, playbook, &question(channel.clone()), &moment).decision;
            self.decisions += 1;
            self.empty_decisions += u64::from(decision.items.is_empty());
            let place = |id: &Name| playbook.offers.binary_search_by(|offer| offer.id.cmp(id)).ok();
            for item in &decision.items {
                if let Some(ix) = place(&item.offer) {
                    self.counts[ix].shown += 1;
                }
            }
            // An exploring decision puts another first; the best is the one with the highest priority.
            let best = decision.items.iter().max_by(|a, b| a.priority.total_cmp(&b.priority));
            if let Some(ix) = best.and_then(|best| place(&best.offer)) {
                self.counts[ix].first += 1;
            }
        }
        self.channels.len() as u64
    }

    /// What was found, once so many customers were looked at.
    pub fn report(&self, extent: Extent) -> Report {
        let playbook = &self.active.playbook;
        let mut findings = Vec::new();
        let mut find = |severity, code, offer: Option<&Offer>, text: String| {
            findings.push(Finding { severity, code, offer: offer.map(|offer| Name::clone(&offer.id)), text });
        };
        if self.customers == 0 {
            find(Gravity::Warn, "no_customers", None, "there are no customers to evaluate".into());
        }
        if self.decisions > 0 && self.empty_decisions == self.decisions {
            // Of many, somebody should get something, even if they are not all.
            let severity = if self.customers >= MANY { Gravity::Fail } else { Gravity::Warn };
            let text = format!("none of {} customers would get any offer in any channel", self.customers);
            find(severity, "no_decision", None, text);
        }
        for (offer, count) in playbook.offers.iter().zip(&self.counts).filter(|_| self.customers > 0) {
            self.look_at(offer, count, extent, &mut find);
            let is_sent = sending_channels(playbook)
                .any(|channel| offer.channels.is_empty() || offer.channels.contains(channel));
            let reach_min = self.limits.reach_min.filter(|_| is_sent && offer.kind != OfferKind::Nothing);
            if let Some(reach_min) = reach_min.filter(|reach_min| count.would_get < *reach_min) {
                let text = format!(
                    "messages with it would reach {} customers, fewer than {reach_min}",
                    count.would_get
                );
                find(Gravity::Fail, "reach_below_min", Some(offer), text);
            }
        }
        let starved =
            findings.iter().filter(|one| one.code == "never_shown" && one.severity == Gravity::Warn);
        let starved = starved.count() as u64;
        if let Some(most) = self.limits.starved_max.filter(|most| starved > *most) {
            let text =
                format!("{starved} offers are never presented although customers qualify, more than {most}");
            findings.push(Finding { severity: Gravity::Fail, code: "too_many_starved", offer: None, text });
        }
        findings.shared_sort_by(|a, b| {
            let key = |finding: &Finding| (finding.severity, finding.code);
            key(a).cmp(&key(b)).then_with(|| a.offer.cmp(&b.offer))
        });
        let offers = playbook.offers.iter().zip(&self.counts);
        Report {
            customers: self.customers,
            decisions: self.decisions,
            empty_decisions: self.empty_decisions,
            offers: offers.map(|(offer, count)| (Name::clone(&offer.id), *count)).collect(),
            meetings: self.meetings.current(self.now).copied().collect(),
            coverage: self.coverage.report(),
            findings,
        }
    }

    fn look_at(
        &self,
        offer: &Offer,
        count: &OfferCount,
        extent: Extent,
        find: &mut impl FnMut(Gravity, &'static str, Option<&Offer>, String),
    ) {
        let audience_min = offer.extras.as_ref().map_or(0, |extras| extras.audience_min);
        // What is said of nobody, or of few, is certain only when all were asked, and there were many.
        let (grave, rests_on) = match extent {
            Extent::All if self.customers >= MANY => (Gravity::Fail, String::new()),
            Extent::All => (Gravity::Warn, format!(" (there are only {} customers yet)", self.customers)),
            Extent::Some => (Gravity::Warn, format!(" (of {} customers evaluated, not all)", self.customers)),
        };
        if count.audience == 0 {
            if rules_need_moment(offer) {
                let text = "no customer passes its rules, which depend on the request context; test it with \
                    a decision request";
                find(Gravity::Note, "needs_moment", Some(offer), text.into());
            } else {
                let text = self.why_unreachable(offer, count) + &rests_on;
                find(grave, "unreachable", Some(offer), text);
            }
        } else if count.audience < audience_min {
            let text = format!(
                "its rules match only {} customers, fewer than {audience_min}: widen them{rests_on}",
                count.audience
            );
            find(grave, "audience_below_min", Some(offer), text);
        }
        if count.not_finite > 0 {
            let text = format!(
                "for {} of {} customers its value or its plan is not a number, and it is not offered: a \
                 formula divides by zero or overflows",
                count.not_finite, self.customers
            );
            find(Gravity::Warn, "not_finite", Some(offer), text);
        }
        for (layer, holds) in LAYERS.iter().zip(count.holds) {
            let Some(rule) = layer.rule(offer) else { continue };
            if holds == self.customers && self.customers >= MANY {
                let text = format!(
                    "{} `{}` is true for every customer: is that intended?",
                    word(*layer),
                    rule.text()
                );
                find(Gravity::Warn, "wide_rule", Some(offer), text);
            }
        }
        if count.audience > count.not_finite && count.shown == 0 && self.decisions > 0 {
            let (severity, why) = match waits_for(offer, self.now) {
                Some(what) => (Gravity::Note, what),
                None => {
                    (Gravity::Warn, "other offers always outrank it, or nobody consented: check its priority")
                }
            };
            let text =
                format!("{} customers qualify for it but no decision presents it: {why}", count.audience);
            find(severity, "never_shown", Some(offer), text);
        }
    }

    /// The first rule that nobody passes, or that they exclude each other.
    fn why_unreachable(&self, offer: &Offer, count: &OfferCount) -> String {
        let dead = LAYERS.iter().zip(count.holds).find(|(_, holds)| *holds == 0);
        match dead.and_then(|(layer, _)| Some((layer, layer.rule(offer)?))) {
            Some((layer, rule)) => {
                format!("nobody can get it: {} `{}` is true for no customer", word(*layer), rule.text())
            }
            None => "nobody can get it: its rules, relations and fit together exclude every customer".into(),
        }
    }
}

/// Whether rules, relations and fit let the customer have the offer, whatever was consented to.
pub(crate) fn rules_let_through(offer: &Offer, facts: &DecisionInputs<'_>) -> bool {
    LAYERS.iter().all(|layer| layer.rule(offer).is_none_or(|rule| rule.holds(facts) == Some(true)))
        && fits(offer, facts).is_ok()
}

fn fits(offer: &Offer, facts: &DecisionInputs<'_>) -> Result<(), ExclusionReason> {
    offer.extras.as_deref().map_or(Ok(()), |extras| {
        relations::check(&extras.relations, facts)?;
        extras::check(Layer::Suitable, extras, facts)
    })
}

fn word(layer: Layer) -> &'static str {
    match layer {
        Layer::Eligible => "eligible",
        Layer::Applicable => "applicable",
        Layer::Suitable => "suitable",
    }
}

/// Why no decision of a preflight can show the offer, although customers could get it.
fn waits_for(offer: &Offer, now: Timestamp) -> Option<&'static str> {
    let extras = offer.extras.as_deref();
    if offer.kind == OfferKind::Nothing {
        Some("it is the option to send nothing")
    } else if extras.is_some_and(|it| it.journey_only) {
        Some("only journeys offer it, to customers at one of their steps")
    } else if extras.and_then(|it| it.use_case.as_ref()).is_some_and(|it| it.wave != RolloutStage::Scale) {
        Some("its use case is a draft or a pilot and includes few customers so far")
    } else if rules_need_moment(offer)
        || offer.campaign().is_some()
        || offer.valid.from().is_some_and(|from| now < from)
        || offer.valid.to().is_some_and(|to| now >= to)
        || extras.is_some_and(|it| it.place.is_some() || it.trigger.is_some() || !it.hours.is_empty())
    {
        Some("it depends on a place, trigger or time that does not apply now")
    } else {
        None
    }
}

/// Whether the offer's rules ask for what only a question at the right moment brings.
fn rules_need_moment(offer: &Offer) -> bool {
    let asks = |rule: &Rule| !rule.reads_context().is_empty();
    LAYERS.iter().any(|layer| layer.rule(offer).is_some_and(asks))
}

fn question(channel: Name) -> DecisionRequest {
    DecisionRequest::plain(channel, Direction::Inbound)
}

/// The channels of the playbook: the declared ones, else those that offers name, else one.
pub(super) fn channels(playbook: &Playbook) -> Vec<Name> {
    let named: BTreeSet<&Name> = match playbook.channels.is_empty() {
        true => playbook.offers.iter().flat_map(|offer| &*offer.channels).collect(),
        false => {
            let speaks = playbook.channels.iter().filter(|(_, channel)| !channel.orders_only);
            speaks.map(|(name, _)| name).collect()
        }
    };
    match named.is_empty() {
        true => vec!["app".into()],
        false => named.into_iter().cloned().collect(),
    }
}
