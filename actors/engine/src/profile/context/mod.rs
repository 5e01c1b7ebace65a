//! The inputs of a decision's rules: the customer's tags (if usable), the request context and the current offer.

pub(crate) mod quote;
pub(crate) mod terms;

use crate::effects::Basis;
use crate::inputs::Turn;
use crate::state::policy::contact_history::{EXTERNAL, MESSAGE, is_journey_subject};
use crate::state::{Contact, ContactEntry, Customer, Revision};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::origin::Origin;
use playbook::fields::{ORIGIN_CAMPAIGN, ORIGIN_JOURNEY};
use playbook::offer::Offer;
use playbook::rules::PastResponse;
use playbook::{Playbook, Rule, RuleInputs, Scalar, TagNumber, TagValue, Timestamp, Vocabulary};

/// The data available to a decision's rules.
#[derive(Clone, Copy)]
pub struct DecisionInputs<'a> {
    pub customer: &'a Customer,
    /// Declares the tags.
    pub playbook: &'a Playbook,
    pub request: &'a DecisionRequest,
    /// Without consent to profiling every tag is missing.
    pub basis: Basis,
    pub now: Timestamp,
    /// The offer being evaluated, if the rule belongs to one.
    pub offer: Option<&'a Offer>,
    pub terms: KnownTerms,
}

/// Which of an offer's [terms](playbook::fields::is_offer_term) an expression reads. Any other is a field of the request's context.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KnownTerms {
    /// Before `Revision::R7`.
    Nothing,
    /// The formula of the target reads neither the target nor the reward.
    BeforeTarget,
    BeforeReward,
    All,
}

impl KnownTerms {
    pub fn for_revision(revision: Revision) -> Self {
        if revision >= Revision::R7 { KnownTerms::All } else { KnownTerms::Nothing }
    }
}

impl Customer {
    pub(crate) fn decision_rule_inputs<'a>(
        &'a self,
        request: &'a DecisionRequest,
        turn: Turn<'a>,
    ) -> DecisionInputs<'a> {
        let playbook = &turn.active.playbook;
        let terms = KnownTerms::for_revision(Revision::for_version(turn.version));
        DecisionInputs { terms, ..DecisionInputs::new(self, playbook, request, Basis::Full, turn.now) }
    }
}

impl<'a> DecisionInputs<'a> {
    /// Inputs without an offer, under the current revision.
    pub fn new(
        customer: &'a Customer,
        playbook: &'a Playbook,
        request: &'a DecisionRequest,
        basis: Basis,
        now: Timestamp,
    ) -> Self {
        DecisionInputs { customer, playbook, request, basis, now, offer: None, terms: KnownTerms::All }
    }

    /// The inputs of an offer's rules and texts, for which a notice needs no consent to profiling. Scoring and learning always do.
    #[must_use]
    pub fn for_rules_and_texts(self) -> Self {
        if self.request.is_notice() { DecisionInputs { basis: Basis::Full, ..self } } else { self }
    }

    #[must_use]
    pub fn with_offer<'b>(self, offer: &'b Offer) -> DecisionInputs<'b>
    where
        'a: 'b,
    {
        DecisionInputs { offer: Some(offer), ..self }
    }
}

impl DecisionInputs<'_> {
    /// A tag's value for a placeholder or the choice of language, in a text of this purpose, if that is known.
    pub(crate) fn text_tag(&self, number: TagNumber, purpose: Option<&str>) -> Option<&TagValue> {
        if self.basis == Basis::Full {
            return self.tag(number);
        }

        let tag = self.playbook.tags.get(&number)?;
        let purposes = tag.purposes();
        let is_permitted = purposes.is_empty() || purposes.iter().any(|listed| purpose == Some(&**listed));
        if tag.personalises && is_permitted { self.customer.declared_tag(tag, self.now) } else { None }
    }

    /// Whether a placeholder has no value for lack of consent to profiling.
    pub(crate) fn hides_placeholder(&self, name: &str) -> bool {
        self.basis == Basis::ContextOnly && self.playbook.is_profiling_placeholder(name)
    }

    /// A tag's value for the learned models. Rechecks that the tag is learnable, since that may have changed after training.
    pub(crate) fn training_tag(&self, tag: TagNumber) -> Option<&TagValue> {
        let tag =
            self.playbook.tags.get(&tag).filter(|tag| self.basis == Basis::Full && tag.is_learnable())?;
        self.customer.declared_tag(tag, self.now)
    }
}

impl RuleInputs for DecisionInputs<'_> {
    fn arithmetic(&self) -> Arithmetic {
        self.customer.arithmetic
    }

    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        match self.basis {
            Basis::Full => self.customer.fresh_tag(tag, self.playbook, self.now),
            Basis::ContextOnly => None,
        }
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let term = self.offer.and_then(|offer| terms::offer_term(self, offer, path));
        term.map(Scalar::Number).or_else(|| request_field(self.request, self.offer, self.playbook, path))
    }

    fn owns(&self, product: &str) -> bool {
        self.customer.owns(product, self.playbook, self.now())
    }

    fn has_bought(&self, product: &str) -> bool {
        self.basis == Basis::Full && self.customer.latest_purchases().get(product).is_some()
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        (self.basis == Basis::Full).then(|| self.customer.refusals.has_response(past, self.now))
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        Some(self.customer.zone(self.playbook, self.now))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}

/// A field of `c.*` in a decision, by its name.
pub fn request_field<'a>(
    request: &'a DecisionRequest,
    offer: Option<&'a Offer>,
    playbook: &'a Playbook,
    path: &str,
) -> Option<Scalar<'a>> {
    let text = |text| Some(Scalar::Text(text));
    let identifier = |name| Some(Scalar::Name(name));
    match path {
        "channel" => identifier(&request.channel),
        "placement" => request.placement.as_deref().and_then(text),
        "direction" => identifier(request.direction.as_str()),
        "purpose" => offer
            .map(|offer| &offer.purpose)
            .or(request.purpose.as_ref())
            .and_then(|purpose| identifier(purpose)),
        "line" => request.line.as_deref().and_then(text),
        "provider" => identifier(playbook.provider(&request.channel).unwrap_or(&request.channel)),
        "owner" | "offer" | "family" | "group" | "kind" => offer?.field(path).and_then(identifier),
        _ => request.context.at(path).and_then(Scalar::from_value),
    }
}

/// The journey or the campaign run of an origin, by its path.
pub fn origin_field<'a>(origin: &'a Origin, path: &str) -> Option<&'a str> {
    if path == ORIGIN_JOURNEY {
        origin.step().map(|(journey, _)| &**journey)
    } else {
        origin.run().map(|round| &*round.run)
    }
}

/// The data that a rule may read about an earlier contact: its attributes, but not its recipient. If an external tool reported a channel or
/// purpose that the playbook does not declare, that field is unknown.
pub struct ContactInputs<'a> {
    contact: &'a Contact,
    vocabulary: &'a Vocabulary,
    reserved_at: Timestamp,
}

impl<'a> ContactInputs<'a> {
    pub fn new(contact: &'a Contact, vocabulary: &'a Vocabulary) -> Self {
        ContactInputs::from_entry(&ContactEntry::from_contact(contact), vocabulary)
    }

    /// Like `new`, for a history entry, which may be packed.
    pub fn from_entry(entry: &ContactEntry<'a>, vocabulary: &'a Vocabulary) -> Self {
        ContactInputs { contact: entry.subject, vocabulary, reserved_at: entry.progress.reserved_at }
    }

    /// Whether a protective rule matches the contact, or might if its unknown fields were known.
    pub fn may_match(&self, rule: &Rule) -> bool {
        rule.holds(self).unwrap_or_else(|| self.has_unknown_fields())
    }

    /// Whether the contact's channel or purpose is not known.
    pub fn has_unknown_fields(&self) -> bool {
        self.lacks_channel() || self.lacks_purpose()
    }

    /// A field of the contact, by its name.
    pub fn field(&self, path: &str) -> Option<Scalar<'a>> {
        let text = |text| Some(Scalar::Text(text));
        let identifier = |name| Some(Scalar::Name(name));
        let contact = self.contact;
        match path {
            "channel" | "provider" if self.lacks_channel() => None,
            "purpose" if self.lacks_purpose() => None,
            "channel" => identifier(&contact.channel),
            "direction" => identifier(contact.direction.as_str()),
            "purpose" => identifier(&contact.purpose),
            "line" => contact.line.as_deref().and_then(text),
            "provider" => identifier(contact.provider()),
            "owner" => identifier(&contact.owner),
            "offer" => identifier(&contact.offer),
            "family" => identifier(&contact.family),
            "group" => identifier(&contact.group),
            "kind" => identifier(&contact.kind),
            // A message names its journey even if it was resent, or stored without an origin.
            ORIGIN_JOURNEY if *contact.kind == *MESSAGE && is_journey_subject(&contact.offer) => {
                identifier(&contact.offer)
            }
            ORIGIN_JOURNEY | ORIGIN_CAMPAIGN => identifier(
                contact.origin.as_ref().and_then(|origin| origin_field(origin, path)).unwrap_or_default(),
            ),
            _ => None,
        }
    }

    fn lacks_channel(&self) -> bool {
        *self.contact.kind == *EXTERNAL && self.vocabulary.channels.is_unknown(&self.contact.channel)
    }

    fn lacks_purpose(&self) -> bool {
        *self.contact.kind == *EXTERNAL && self.vocabulary.purposes.is_unknown(&self.contact.purpose)
    }
}

impl RuleInputs for ContactInputs<'_> {
    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        self.field(path)
    }

    fn now(&self) -> Timestamp {
        self.reserved_at
    }
}
