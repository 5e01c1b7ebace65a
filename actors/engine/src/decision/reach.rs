//! Estimates an outbound request's reach: who is eligible, who would get an offer at full rollout, who gets one now, and why the
//! rest are excluded.
//!
//! Shared by campaigns and preflights. It records no decision and takes no slot. For audience membership, see [`super::segment`].

use crate::customer::Customer;
use crate::decision::arbitration::value;
use crate::decision::contact_policy::{is_capped, protective_rule_applies};
use crate::decision::context::DecisionInputs;
use crate::decision::holdout::MarketingAction;
use crate::decision::main_reason::main_reason;
use crate::decision::offer_checks::Case;
use crate::decision::preflight::rules_let_through;
use crate::decision::protection::is_service;
use crate::decision::reason::ExclusionReason;
use crate::decision::withheld::Withholding;
use crate::decision::{Basis, DecisionEnv, Revision, decide, presented};
use crate::links::parts_sent;
use learning::active::Active;
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::channels::{Channel, PREFERRED};
use playbook::contact_rules::Cap;
use playbook::offer::Offer;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How many customers a request reaches. Each excluded customer counts under one reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// Customers looked at.
    pub customers: u64,
    /// Whom the rules let have an offer, whatever was consented to.
    pub could_get: u64,
    /// Who would get one now, if its use case had reached everybody.
    pub would_get: u64,
    /// Who gets one now.
    pub gets_now: u64,
    /// The others, by the reason of the offer that came furthest.
    pub out: BTreeMap<String, u64>,
    /// Messages that are paid for, for those who get one now.
    pub parts: u64,
}

/// What a customer may expect of an offer, or of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OfferReach {
    /// Rules let one through.
    pub could_get: bool,
    /// Nothing speaks against it but that its use case has not come that far.
    pub would_get: bool,
    /// Nothing does.
    pub gets_now: bool,
}

impl Reach {
    /// Counts a customer, brought up to `now`. `question` is as a campaign would ask it.
    pub fn count(
        &mut self,
        customer: &Customer,
        question: &DecisionRequest,
        active: &Active,
        now: Timestamp,
    ) {
        self.customers += 1;
        let playbook = &*active.playbook;
        let channels = match *question.channel == *PREFERRED {
            true => customer.preferred_channels(playbook),
            false => vec![Name::clone(&question.channel)],
        };
        let moment = moment(active, now);
        let mut chances = OfferReach::default();
        let mut why_not = None;
        for channel in channels.into_iter().filter(|channel| playbook.adapter(channel).is_some()) {
            let asked = DecisionRequest { channel, request_id: None, ..question.clone() };
            let outlook = Outlook::new(customer, playbook, &asked, &moment);
            let mut withheld = Withholding::default();
            for (ix, offer) in
                playbook.offers.iter().enumerate().filter(|(_, offer)| outlook.is_asked_for(offer))
            {
                let (chance, reason) = outlook.of(ix, offer);
                chances.add(chance);
                if let Some(reason) = reason {
                    withheld.note(&outlook.case, offer, reason, 1);
                }
            }
            if chances.gets_now {
                let decided = decide(customer, playbook, &asked, &moment).decision;
                let message = decided.items.first();
                let link_chars = question.run.as_ref().map_or(0, |terms| terms.link_chars);
                let parts = message
                    .map(|item| parts_sent(&asked.channel, &item.content, &item.offer, link_chars, active));
                self.parts += u64::from(parts.unwrap_or(0));
                break;
            }
            let basis = outlook.case.facts.basis;
            why_not.get_or_insert_with(|| main_reason(&withheld.finish(&outlook.case).0, basis).to_owned());
        }
        self.could_get += u64::from(chances.could_get);
        self.would_get += u64::from(chances.would_get);
        self.gets_now += u64::from(chances.gets_now);
        if !chances.gets_now {
            let no_channel = || ExclusionReason::Channel.code().1.to_owned();
            *self.out.entry(why_not.unwrap_or_else(no_channel)).or_default() += 1;
        }
    }
}

impl Reach {
    pub fn add(&mut self, other: &Reach) {
        self.customers += other.customers;
        self.could_get += other.could_get;
        self.would_get += other.would_get;
        self.gets_now += other.gets_now;
        self.parts += other.parts;
        for (code, count) in &other.out {
            *self.out.entry(code.clone()).or_default() += count;
        }
    }
}

impl OfferReach {
    /// Those of several offers together.
    pub fn add(&mut self, other: OfferReach) {
        self.could_get |= other.could_get;
        self.would_get |= other.would_get;
        self.gets_now |= other.gets_now;
    }
}

/// Evaluates offers one at a time for a customer and a request.
pub(crate) struct Outlook<'a> {
    pub case: Case<'a>,
    moment: &'a DecisionEnv,
    /// As if every use case had reached everybody; made when an offer asks for it.
    rolled_out: OnceCell<Case<'a>>,
    /// The presented offer that leads, regardless of why it was chosen.
    told: Option<usize>,
}

impl<'a> Outlook<'a> {
    pub fn new(
        customer: &'a Customer,
        playbook: &'a Playbook,
        request: &'a DecisionRequest,
        moment: &'a DecisionEnv,
    ) -> Self {
        let case = Case::new(customer, playbook, request, moment);
        let told = presented::find_leading(&case).map(|(_, told)| told.ix);
        Outlook { case, moment, rolled_out: OnceCell::new(), told }
    }

    fn is_asked_for(&self, offer: &Offer) -> bool {
        let purpose = self.case.facts.request.purpose.as_ref();
        self.case.passes_choice(offer).is_ok() && purpose.is_none_or(|purpose| *purpose == offer.purpose)
    }

    /// What the customer may expect of the offer at this place, and what keeps it away now.
    pub fn of(&self, ix: usize, offer: &'a Offer) -> (OfferReach, Option<ExclusionReason>) {
        if self.told == Some(ix) {
            return (OfferReach { could_get: true, would_get: true, gets_now: true }, None);
        }
        let known = DecisionInputs { basis: Basis::Full, ..self.case.facts };
        let could_get = rules_let_through(offer, &known.with_offer(offer));
        let against = stands_against(&self.case, offer);
        let gets_now = could_get && against.is_none();
        let waits_for_rollout = || {
            let DecisionInputs { customer, playbook, request, .. } = self.case.facts;
            let later = || Case::new(customer, playbook, request, self.moment).rolled_out();
            against == Some(ExclusionReason::NotRolledOut)
                && stands_against(self.rolled_out.get_or_init(later), offer).is_none()
        };
        let would_get = gets_now || could_get && waits_for_rollout();
        (OfferReach { could_get, would_get, gets_now }, against)
    }
}

/// What keeps the offer from being sent now.
fn stands_against<'a>(case: &Case<'a>, offer: &'a Offer) -> Option<ExclusionReason> {
    let is_worth = |()| match value(case, offer)? {
        value if value > 0.0 => Ok(()),
        _ => Err(ExclusionReason::NoValue),
    };
    case.screen(offer).and_then(is_worth).err()
}

/// The question by which a preflight asks for the reach of each offer.
pub(crate) fn request_for(channel: Name) -> DecisionRequest {
    DecisionRequest {
        delivery: Delivery::Outbox,
        limit: 1,
        ..DecisionRequest::plain(channel, Direction::Outbound)
    }
}

/// Channels by which messages leave to customers.
pub(crate) fn sending_channels(playbook: &Playbook) -> impl Iterator<Item = &Name> {
    let sends = |(_, channel): &(&Name, &Channel)| channel.adapter.is_some() && !channel.orders_only;
    playbook.channels.iter().filter(sends).map(|(name, _)| name)
}

/// Whether some customers are held out of what the question is about, so that its effect can be measured. Service needs no such group.
pub fn has_control_group(question: &DecisionRequest, playbook: &Playbook, now: Timestamp) -> bool {
    let is_asked_for = |offer: &&Offer| {
        let chosen = question
            .about
            .as_ref()
            .is_none_or(|about| about.includes(&offer.id, offer.use_case().map(|it| &it.id)));
        chosen && question.purpose.as_ref().is_none_or(|purpose| *purpose == offer.purpose)
    };
    let mut sold =
        playbook.offers.iter().filter(is_asked_for).filter(|offer| !is_service(&offer.purpose)).peekable();
    let is_held_out = |offer: &Offer| {
        MarketingAction::from_offer(offer, playbook, now).holdouts().any(|holdout| holdout.buckets > 0)
    };
    sold.peek().is_none() || sold.any(is_held_out)
}

/// Whether a cap counts an offer that is sent by a channel, at least for some customers.
pub fn may_be_capped(cap: &Cap, offer: &Offer, channel: &Name, playbook: &Playbook, now: Timestamp) -> bool {
    let customer = &Customer::new(&CustomerId::new("anybody").expect("a valid id"));
    let request = &request_for(Name::clone(channel));
    let facts =
        DecisionInputs { customer, playbook, request, basis: Basis::ContextOnly, now, offer: Some(offer) };
    is_capped(&offer.purpose) && protective_rule_applies(&cap.matches, &facts)
}

/// The moment of a decision that nobody takes.
pub(crate) fn moment(active: &Active, now: Timestamp) -> DecisionEnv {
    DecisionEnv {
        units_left: Vec::new(),
        now,
        decision_id: "reach".to_owned(),
        learning_since: active.learning_since,
        priors: Arc::clone(&active.priors),
        holds: Arc::clone(&active.holds),
        address: None,
        revision: Revision::active(),
    }
}
