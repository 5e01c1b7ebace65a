//! Simulates a playbook on stored customers before it is published.
//!
//! Counts customers one at a time, then reports likely problems. A pure function of customers, playbook and time.

use crate::decision::context::DecisionContext;
use crate::decision::ranking::arbitration::own_value;
use crate::decision::ranking::kernel::Kernel;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::stages::replacement::OwnedPlans;
use crate::decision::stages::{extras, relations};
use crate::decision::{DecisionEnv, decide};
use crate::effects::{Basis, Decision};
use crate::forecast::calendar::{CalendarOverlap, CalendarOverlaps};
use crate::forecast::coverage::{Coverage, CoverageReport, best_item};
use crate::forecast::offer_screen::{OfferScreen, simulated_env};
use crate::forecast::reach::outbound_request;
use crate::profile::context::DecisionInputs;
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::sort::SharedSort;
use playbook::index::bits::Bits;
use playbook::lawful::is_service;
use playbook::layers::Layer;
use playbook::offer::{Offer, OfferKind};
use playbook::use_cases::RolloutStage;
use playbook::{Formula, Name, Playbook, Rule, TagNumber, Timestamp};
use std::collections::{BTreeSet, HashMap};

/// The fewest customers for which it is significant that a rule matches all or none of them.
const SIGNIFICANT_CUSTOMERS_MIN: u64 = 100;

/// Accumulates the results of simulating a playbook.
pub struct Preflight {
    active: PlaybookState,
    revision: Revision,
    channels: Vec<Name>,
    counts: Vec<OfferCount>,
    /// The offers whose rules the last counted customer passed.
    eligible_offers: Bits,
    /// The tags that offers read, and for which no counted customer has a value.
    empty_tags: BTreeSet<TagNumber>,
    /// The offers with `replaces` that are an upgrade for none of the counted customers.
    no_upgrades: Bits,
    /// The customers whose present plan is not in the playbook.
    unknown_plans: u64,
    calendar_overlaps: CalendarOverlaps,
    coverage: Coverage,
    limits: PreflightLimits,
    /// The time at which the last customer was counted.
    now: Timestamp,
    customers: u64,
    decisions: u64,
    empty_decisions: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OfferCount {
    /// Customers who pass the offer's rules, relations and usage fit, regardless of consent.
    pub eligible: u64,
    /// Customers for whom each rule holds: eligible, applicable, suitable.
    pub rule_matches: [u64; 3],
    /// Decisions that list the offer.
    pub shown: u64,
    /// Decisions in which the offer has the highest priority.
    pub first: u64,
    /// Customers for whom the offer's value or price plan is not finite, so that decisions drop it.
    pub not_finite: u64,
    /// Customers who would get the offer now on some outbound channel, at full rollout.
    pub would_get: u64,
    /// Customers who get the offer at the current rollout stage.
    pub gets_now: u64,
}

/// Optional thresholds that fail a preflight, in addition to the built-in checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PreflightLimits {
    /// The minimum reach of each offer that can be sent as a message.
    pub reach_min: Option<u64>,
    /// The maximum number of offers that have eligible customers but are never shown.
    pub starved_max: Option<u64>,
}

/// Whether all customers were evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    All,
    /// Only a sample, so an offer that matches none of them may still match others.
    Sample,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Report {
    /// The number of customers evaluated.
    pub customers: u64,
    /// The number of decisions: one inbound decision per customer and channel.
    pub decisions: u64,
    /// Decisions without any offer.
    pub empty_decisions: u64,
    /// Every offer, by id.
    pub offers: Vec<(Name, OfferCount)>,
    /// The customers that exclusive calendar entries take from other marketing.
    pub calendar_overlaps: Vec<CalendarOverlap>,
    pub coverage: CoverageReport,
    /// Most severe first.
    pub findings: Vec<Finding>,
}

/// A likely problem with the playbook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub severity: FindingSeverity,
    /// `unreachable`, `audience_below_min`, `no_decision`, `wide_rule`, `never_shown`, `not_finite`, `needs_moment`,
    /// `no_customers`, `no_data`, `unknown_plan`, `reach_below_min`, `too_many_starved`.
    pub code: &'static str,
    pub offer: Option<Name>,
    /// A description of the problem and how to fix it.
    pub text: String,
}

playbook::string_enum! {
    /// The severity of a finding.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum FindingSeverity {
        /// The playbook should not become active.
        Fail = "fail",
        /// The playbook works, but perhaps not as intended.
        Warn = "warn",
        /// A preflight cannot determine whether this is a problem.
        Note = "note",
    }
}

impl Report {
    /// Whether no finding should block activation.
    pub fn passed(&self) -> bool {
        self.findings.iter().all(|finding| finding.severity != FindingSeverity::Fail)
    }
}

impl Preflight {
    /// Looks for disparities by this tag, if any, in place of the tags that models may not use.
    #[must_use]
    pub fn comparing_by(mut self, tag: Option<TagNumber>) -> Self {
        tag.into_iter().for_each(|tag| self.coverage.compare_by(tag));
        self
    }

    /// Ranks with the learned models of `active`, as decisions will. Its sending pauses are ignored, since they pass.
    pub fn new(active: PlaybookState, revision: Revision) -> Self {
        let channels = channels(&active.playbook);
        let counts = vec![OfferCount::default(); active.playbook.offers.len()];
        let calendar_overlaps = CalendarOverlaps::new(&active.playbook);
        let mut empty_tags = BTreeSet::new();
        for offer in &active.playbook.offers {
            empty_tags
                .extend(Layer::ALL.iter().filter_map(|layer| layer.rule(offer)).flat_map(Rule::reads_tags));
            empty_tags.extend(sizing_tags(offer));
        }
        let mut no_upgrades = Bits::empty(counts.len());
        for (ix, _) in (0..).zip(&active.playbook.offers).filter(|(_, offer)| offer.replaces_family()) {
            no_upgrades.insert(ix);
        }
        Preflight {
            empty_tags,
            active: PlaybookState { holds: std::sync::Arc::default(), ..active.clone() },
            no_upgrades,
            unknown_plans: 0,
            coverage: Coverage::new(active, &channels, revision),
            revision,
            channels,
            counts,
            eligible_offers: Bits::default(),
            calendar_overlaps,
            limits: PreflightLimits::default(),
            now: Timestamp::MIN,
            customers: 0,
            decisions: 0,
            empty_decisions: 0,
        }
    }

    #[must_use]
    pub fn with_limits(self, limits: PreflightLimits) -> Self {
        Preflight { limits, ..self }
    }

    pub fn playbook(&self) -> &Playbook {
        &self.active.playbook
    }

    /// Counts the offers whose rules the customer passes. Call once per customer, after refreshing them to `now`.
    pub fn count_rules(&mut self, customer: &Customer, now: Timestamp) {
        self.customers += 1;
        self.now = now;
        let playbook = &self.active.playbook;
        let request = inbound_request(self.channels.first().cloned().unwrap_or_else(|| "app".into()));
        let mut cx = DecisionContext::new(
            customer,
            playbook,
            &request,
            &simulated_env(&self.active, now, self.revision),
        );
        cx.inputs.basis = Basis::Full;
        let inputs = cx.inputs;
        self.empty_tags.retain(|tag| customer.fresh_tag(*tag, playbook, now).is_none());

        let index = &playbook.index;
        let unmet = Kernel::for_current_thread().unmet_rules(&cx);
        self.eligible_offers.fill(index.offer_count);
        for ix in index.rules.unindexed.iter() {
            let offer = &playbook.offers[ix as usize];
            let inputs = inputs.with_offer(offer);
            if unmet.iter().all(|unmet| !unmet.contains(ix))
                && let Err(reason) = check_extras(offer, &inputs)
            {
                self.eligible_offers.remove(ix);
                self.counts[ix as usize].not_finite += u64::from(reason == ExclusionReason::PlanNotFinite);
            }
        }
        for unmet in &unmet {
            self.eligible_offers.subtract(unmet);
        }

        for (ix, count) in (0..).zip(&mut self.counts) {
            count.eligible += u64::from(self.eligible_offers.contains(ix));
            for (matches, unmet) in count.rule_matches.iter_mut().zip(&unmet) {
                *matches += u64::from(!unmet.contains(ix));
            }
        }

        let mut results_by_formula = HashMap::new();
        for ix in self.eligible_offers.iter_common(&index.values.varying) {
            let offer = &playbook.offers[ix as usize];
            let result = results_by_formula
                .entry(index.values.formula_of[&ix])
                .or_insert_with(|| own_value(&inputs.with_offer(offer), offer));
            self.counts[ix as usize].not_finite += u64::from(*result == Err(ExclusionReason::NotFinite));
        }

        self.unknown_plans += u64::from(customer.unknown_plan_tag(playbook).is_some());
        let mut owned_by_family = HashMap::new();
        for ix in Vec::from_iter(self.eligible_offers.iter_common(&self.no_upgrades)) {
            let offer = &playbook.offers[ix as usize];
            let owned = owned_by_family
                .entry(&offer.family)
                .or_insert_with(|| OwnedPlans::in_family(&offer.family, &inputs));
            let added =
                own_value(&inputs.with_offer(offer), offer).and_then(|value| owned.added_value(offer, value));
            if added.is_ok_and(|added| added > 0.0) {
                self.no_upgrades.remove(ix);
            }
        }

        let is_business_as_usual = |ix: u32| {
            let offer = &playbook.offers[ix as usize];
            offer.campaign().is_none() && !is_service(&offer.purpose) && offer.kind != OfferKind::Nothing
        };
        let gets_other_marketing = self.eligible_offers.iter().any(is_business_as_usual);
        // Without consent to profiling, tags can't place a customer in a segment.
        let basis = customer.basis_at(&request.channel, playbook, now);
        self.calendar_overlaps.count(&DecisionInputs { basis, ..inputs }, gets_other_marketing);
    }

    /// Counts the customer towards each offer's outbound reach. Call after [`Preflight::count_rules`] for the same customer.
    pub fn count_reach(&mut self, customer: &Customer, now: Timestamp) {
        let playbook = &*self.active.playbook;
        let env = simulated_env(&self.active, now, self.revision);
        let requests = Vec::from_iter(sending_channels(playbook).cloned().map(outbound_request));
        let add_reached = |reached: &mut Bits, env: &DecisionEnv| {
            for request in &requests {
                reached.union_with(&OfferScreen::new(customer, playbook, request, env).passed);
            }
            reached.intersect(&self.eligible_offers);
        };

        let mut reached = Bits::empty(playbook.offers.len());
        add_reached(&mut reached, &env);
        reached.iter().for_each(|ix| self.counts[ix as usize].gets_now += 1);
        if playbook.use_cases.iter().any(|use_case| !use_case.is_rolled_out_to(customer.id())) {
            add_reached(&mut reached, &DecisionEnv { assumes_full_rollout: true, ..env });
        }
        reached.iter().for_each(|ix| self.counts[ix as usize].would_get += 1);
    }

    /// Counts whether the customer is underserved, and which offers the customer's groups get.
    pub fn count_coverage(&mut self, customer: &Customer, decisions: &[Decision], now: Timestamp) {
        self.coverage.count_decided(customer, decisions, now);
    }

    /// Decides for the customer in every channel, and counts the offers that are shown.
    pub fn decide(&mut self, customer: &Customer, now: Timestamp) -> Vec<Decision> {
        let mut decisions = Vec::new();
        for channel in &self.channels {
            let decision_id = format!("preflight-{}", self.decisions);
            let env = DecisionEnv { decision_id, ..simulated_env(&self.active, now, self.revision) };
            let playbook = &self.active.playbook;
            let decision = decide(customer, playbook, &inbound_request(channel.clone()), &env).decision;
            self.decisions += 1;
            self.empty_decisions += u64::from(decision.items.is_empty());
            for item in &decision.items {
                if let Some(ix) = playbook.offer_ix(&item.offer) {
                    self.counts[ix].shown += 1;
                }
            }
            if let Some(ix) = best_item(&decision).and_then(|best| playbook.offer_ix(&best.offer)) {
                self.counts[ix].first += 1;
            }
            decisions.push(decision);
        }
        decisions
    }

    /// The report for the customers counted so far.
    pub fn report(&self, extent: Extent) -> Report {
        let playbook = &self.active.playbook;
        let mut findings = Vec::new();
        let mut add_finding = |severity, code, offer: Option<&Offer>, text: String| {
            findings.push(Finding { severity, code, offer: offer.map(|offer| Name::clone(&offer.id)), text });
        };
        if self.customers == 0 {
            add_finding(
                FindingSeverity::Warn,
                "no_customers",
                None,
                "there are no customers to evaluate".into(),
            );
        }
        if self.unknown_plans > 0 {
            let text = format!(
                "{} of {} customers have a plan that is not in the playbook, and are offered no other: add it, with a `valid.to` if it is no longer sold",
                self.unknown_plans, self.customers
            );
            add_finding(FindingSeverity::Warn, "unknown_plan", None, text);
        }
        if self.decisions > 0 && self.empty_decisions == self.decisions {
            // With enough customers this is a failure, even if they are only a sample.
            let severity = if self.customers >= SIGNIFICANT_CUSTOMERS_MIN {
                FindingSeverity::Fail
            } else {
                FindingSeverity::Warn
            };
            let text = format!("none of {} customers would get any offer in any channel", self.customers);
            add_finding(severity, "no_decision", None, text);
        }
        for (offer, count) in playbook.offers.iter().zip(&self.counts).filter(|_| self.customers > 0) {
            self.check_offer(offer, count, extent, &mut add_finding);
            let is_sent = sending_channels(playbook)
                .any(|channel| offer.channels.is_empty() || offer.channels.contains(channel));
            let reach_min = self.limits.reach_min.filter(|_| is_sent && offer.kind != OfferKind::Nothing);
            if let Some(reach_min) = reach_min.filter(|reach_min| count.would_get < *reach_min) {
                let text = format!(
                    "messages with it would reach {} customers, fewer than {reach_min}",
                    count.would_get
                );
                add_finding(FindingSeverity::Fail, "reach_below_min", Some(offer), text);
            }
        }
        let starved = findings
            .iter()
            .filter(|finding| finding.code == "never_shown" && finding.severity == FindingSeverity::Warn);
        let starved = starved.count() as u64;
        if let Some(limit) = self.limits.starved_max.filter(|limit| starved > *limit) {
            let text =
                format!("{starved} offers are never presented although customers qualify, more than {limit}");
            findings.push(Finding {
                severity: FindingSeverity::Fail,
                code: "too_many_starved",
                offer: None,
                text,
            });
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
            calendar_overlaps: self.calendar_overlaps.current(self.now).copied().collect(),
            coverage: self.coverage.report(),
            findings,
        }
    }

    fn check_offer(
        &self,
        offer: &Offer,
        count: &OfferCount,
        extent: Extent,
        add_finding: &mut impl FnMut(FindingSeverity, &'static str, Option<&Offer>, String),
    ) {
        let audience_min = offer.extras.as_ref().map_or(0, |extras| extras.audience_min);
        // An empty or small audience is conclusive only if all customers were evaluated and there are enough of them.
        let (audience_severity, caveat) = match extent {
            Extent::All if self.customers >= SIGNIFICANT_CUSTOMERS_MIN => {
                (FindingSeverity::Fail, String::new())
            }
            Extent::All => {
                (FindingSeverity::Warn, format!(" (there are only {} customers yet)", self.customers))
            }
            Extent::Sample => {
                (FindingSeverity::Warn, format!(" (of {} customers evaluated, not all)", self.customers))
            }
        };
        if count.eligible == 0 {
            if rules_need_context(offer) {
                let text = "no customer passes its rules, which depend on the request context; test it with \
                    a decision request";
                add_finding(FindingSeverity::Note, "needs_moment", Some(offer), text.into());
            } else if let Some(tag) = self.awaited_tag(offer, count) {
                let text =
                    format!("nobody can get it yet: no customer has a value for t.{tag}; import or send it");
                add_finding(FindingSeverity::Warn, "no_data", Some(offer), text);
            } else {
                let text = self.unreachable_reason(offer, count) + &caveat;
                add_finding(audience_severity, "unreachable", Some(offer), text);
            }
        } else if count.eligible < audience_min {
            let text = format!(
                "its rules match only {} customers, fewer than {audience_min}: widen them{caveat}",
                count.eligible
            );
            add_finding(audience_severity, "audience_below_min", Some(offer), text);
        }
        if count.not_finite > 0 {
            let text = format!(
                "for {} of {} customers its value or its plan is not a number, and it is not offered: a \
                 formula divides by zero or overflows",
                count.not_finite, self.customers
            );
            add_finding(FindingSeverity::Warn, "not_finite", Some(offer), text);
        }
        for (layer, matched) in Layer::ALL.iter().zip(count.rule_matches) {
            let is_generated =
                offer.extras.as_ref().is_some_and(|extras| extras.generated_rules.contains(layer));
            let Some(rule) = layer.rule(offer).filter(|_| !is_generated) else { continue };
            if matched == self.customers && self.customers >= SIGNIFICANT_CUSTOMERS_MIN {
                let text = format!(
                    "{} `{}` is true for every customer: is that intended?",
                    layer_name(*layer),
                    rule.text()
                );
                add_finding(FindingSeverity::Warn, "wide_rule", Some(offer), text);
            }
        }
        if count.eligible > count.not_finite && count.shown == 0 && self.decisions > 0 {
            let ix = self.active.playbook.offer_ix(&offer.id);
            let is_no_upgrade = ix.is_some_and(|ix| self.no_upgrades.contains(ix as u32));
            let no_upgrade = is_no_upgrade.then_some("it is an upgrade for none of them");
            let (severity, reason) = match untestable_reason(offer, self.now).or(no_upgrade) {
                Some(reason) => (FindingSeverity::Note, reason),
                None => (
                    FindingSeverity::Warn,
                    "other offers always outrank it, or nobody consented: check its priority",
                ),
            };
            let text =
                format!("{} customers qualify for it but no decision presents it: {reason}", count.eligible);
            add_finding(severity, "never_shown", Some(offer), text);
        }
    }

    /// An empty tag that explains why nobody is eligible. A new tag is always empty, because it must be published before it is imported.
    fn awaited_tag(&self, offer: &Offer, count: &OfferCount) -> Option<&Name> {
        let is_empty = |tag: &TagNumber| self.empty_tags.contains(tag);
        let unmatched = Layer::ALL.iter().zip(count.rule_matches).filter(|(_, matched)| *matched == 0);
        let awaited_by_rules: Vec<TagNumber> = unmatched
            .map(|(layer, _)| layer.rule(offer)?.reads_tags().find(is_empty))
            .collect::<Option<_>>()?;
        let tag = awaited_by_rules.into_iter().chain(sizing_tags(offer)).find(is_empty)?;
        self.active.playbook.tags.get(&tag).map(|tag| &tag.id)
    }

    /// Names the first rule that no customer passes, or reports that the rules exclude everyone in combination.
    fn unreachable_reason(&self, offer: &Offer, count: &OfferCount) -> String {
        let unmatched = Layer::ALL.iter().zip(count.rule_matches).find(|(_, matched)| *matched == 0);
        match unmatched.and_then(|(layer, _)| Some((layer, layer.rule(offer)?))) {
            Some((layer, rule)) => {
                format!("nobody can get it: {} `{}` is true for no customer", layer_name(*layer), rule.text())
            }
            None => "nobody can get it: its rules, relations and fit together exclude every customer".into(),
        }
    }
}

/// Whether the customer passes the offer's rules, relations and usage fit, regardless of consent.
pub(crate) fn passes_offer_rules(offer: &Offer, inputs: &DecisionInputs<'_>) -> bool {
    Layer::ALL.iter().all(|layer| layer.rule(offer).is_none_or(|rule| rule.holds(inputs) == Some(true)))
        && check_extras(offer, inputs).is_ok()
}

fn check_extras(offer: &Offer, inputs: &DecisionInputs<'_>) -> Result<(), ExclusionReason> {
    offer.extras.as_deref().map_or(Ok(()), |extras| {
        relations::check(&extras.relations, inputs)?;
        extras::check(Layer::Suitable, extras, inputs)
    })
}

/// The tags that the offer's price plan and usage fit read.
fn sizing_tags(offer: &Offer) -> impl Iterator<Item = TagNumber> {
    let extras = offer.extras.as_deref();
    let plan = extras.and_then(|extras| extras.price_plan.as_deref());
    let plan_formulas = plan.into_iter().flat_map(|plan| [&plan.volume.formula, &plan.price.formula]);
    plan_formulas.chain(offer.usage_formulas()).flat_map(Formula::reads_tags)
}

fn layer_name(layer: Layer) -> &'static str {
    match layer {
        Layer::Eligible => "eligible",
        Layer::Applicable => "applicable",
        Layer::Suitable => "suitable",
    }
}

/// The reason why a preflight cannot show the offer, although customers could get it.
fn untestable_reason(offer: &Offer, now: Timestamp) -> Option<&'static str> {
    let extras = offer.extras.as_deref();
    if offer.kind == OfferKind::Nothing {
        Some("it is the option to send nothing")
    } else if extras.is_some_and(|extras| extras.journey_only) {
        Some("only journeys offer it, to customers at one of their steps")
    } else if offer.is_campaign_only() {
        Some("only campaigns that name it send it")
    } else if offer.use_case().is_some_and(|use_case| use_case.stage != RolloutStage::Scale) {
        Some("its use case is a draft or a pilot and includes few customers so far")
    } else if rules_need_context(offer)
        || offer.campaign().is_some()
        || offer.valid.from().is_some_and(|from| now < from)
        || offer.valid.to().is_some_and(|to| now >= to)
        || extras.is_some_and(|extras| {
            extras.location.is_some() || extras.trigger.is_some() || !extras.hours.is_empty()
        })
    {
        Some("it depends on a place, trigger or time that does not apply now")
    } else {
        None
    }
}

/// Whether the offer's rules read request context, which a preflight does not supply.
fn rules_need_context(offer: &Offer) -> bool {
    let reads_context = |rule: &Rule| !rule.reads_context().is_empty();
    Layer::ALL.iter().any(|layer| layer.rule(offer).is_some_and(reads_context))
}

fn inbound_request(channel: Name) -> DecisionRequest {
    DecisionRequest::new(channel, Direction::Inbound)
}

/// The channels that send messages to customers.
fn sending_channels(playbook: &Playbook) -> impl Iterator<Item = &Name> {
    let sending =
        playbook.channels.iter().filter(|(_, channel)| channel.adapter.is_some() && !channel.orders_only);
    sending.map(|(name, _)| name)
}

/// The playbook's declared channels, or else those that its offers name, or else `app`.
pub(crate) fn channels(playbook: &Playbook) -> Vec<Name> {
    let named: BTreeSet<&Name> = if playbook.channels.is_empty() {
        playbook.offers.iter().flat_map(|offer| &*offer.channels).collect()
    } else {
        let customer_facing = playbook.channels.iter().filter(|(_, channel)| !channel.orders_only);
        customer_facing.map(|(name, _)| name).collect()
    };
    if named.is_empty() { vec!["app".into()] } else { named.into_iter().cloned().collect() }
}
