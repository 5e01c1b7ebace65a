//! The inputs of a decision's rules: the customer's tags (if usable), the request context and the current offer.

use crate::customer::Customer;
use crate::customer::contact_history::{Contact, ContactEntry, EXTERNAL};
use crate::decision::Basis;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::timestamp::Timestamp;
use playbook::offer::Offer;
use playbook::rules::PastResponse;
use playbook::{Facts, Playbook, Rule, Scalar, TagNumber, TagValue, Vocabulary};

/// What the rules of a decision may read.
#[derive(Clone, Copy)]
pub struct CaseFacts<'a> {
    pub customer: &'a Customer,
    /// Declares the tags.
    pub playbook: &'a Playbook,
    pub request: &'a DecisionRequest,
    /// Without consent to profiling every tag is missing.
    pub basis: Basis,
    pub now: Timestamp,
    /// The offer at hand, if the rule is about one.
    pub offer: Option<&'a Offer>,
}

impl<'a> CaseFacts<'a> {
    /// The same facts with an offer at hand.
    #[must_use]
    pub fn with<'b>(self, offer: &'b Offer) -> CaseFacts<'b>
    where
        'a: 'b,
    {
        CaseFacts { offer: Some(offer), ..self }
    }
}

impl Facts for CaseFacts<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        match self.basis {
            Basis::Full => self.customer.fresh_tag(tag, self.playbook, self.now),
            Basis::ContextOnly => None,
        }
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let (text, word) = (|text| Some(Scalar::Text(text)), |word| Some(Scalar::Word(word)));
        match path {
            "channel" => word(&self.request.channel),
            "placement" => self.request.placement.as_deref().and_then(text),
            "direction" => word(self.request.direction.word()),
            "purpose" => self
                .offer
                .map(|offer| &offer.purpose)
                .or(self.request.purpose.as_ref())
                .and_then(|it| word(it)),
            "line" => self.request.line.as_deref().and_then(text),
            "provider" => {
                word(self.playbook.provider(&self.request.channel).unwrap_or(&self.request.channel))
            }
            "owner" => self.offer.and_then(|offer| word(&offer.owner)),
            "offer" => self.offer.and_then(|offer| word(&offer.id)),
            "family" => self.offer.and_then(|offer| word(&offer.family)),
            "group" => self.offer.and_then(|offer| word(&offer.group)),
            "kind" => self.offer.and_then(|offer| word(offer.kind.word())),
            _ => self.request.context.at(path).and_then(Scalar::of),
        }
    }

    fn owns(&self, product: &str) -> bool {
        self.customer.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        (self.basis == Basis::Full).then(|| self.customer.refusals.has_response(past, self.now))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}

/// What a rule may read of a contact made before: what it was, not whom it went to. Another tool may have named a channel or a
/// purpose that the playbook does not have: which it was is not known then.
pub struct ContactFacts<'a> {
    contact: &'a Contact,
    words: &'a Vocabulary,
    reserved_at: Timestamp,
}

impl<'a> ContactFacts<'a> {
    /// The facts of a contact, in the words of a playbook.
    pub fn of(contact: &'a Contact, words: &'a Vocabulary) -> Self {
        ContactFacts::of_entry(&ContactEntry::from_contact(contact), words)
    }

    /// The same of one that may be packed.
    pub fn of_entry(one: &ContactEntry<'a>, words: &'a Vocabulary) -> Self {
        ContactFacts { contact: one.subject, words, reserved_at: one.progress.reserved_at }
    }

    /// Whether a protective rule is about the contact, or may be.
    pub fn may_be_meant_by(&self, rule: &Rule) -> bool {
        rule.holds(self).unwrap_or_else(|| self.is_unclear())
    }

    /// Whether the contact's channel or purpose is not known.
    pub fn is_unclear(&self) -> bool {
        self.lacks_channel() || self.lacks_purpose()
    }

    /// A field of the contact, by its name.
    pub fn field(&self, path: &str) -> Option<Scalar<'a>> {
        let (text, word) = (|text| Some(Scalar::Text(text)), |word| Some(Scalar::Word(word)));
        let contact = self.contact;
        match path {
            "channel" | "provider" if self.lacks_channel() => None,
            "purpose" if self.lacks_purpose() => None,
            "channel" => word(&contact.channel),
            "direction" => word(contact.direction.word()),
            "purpose" => word(&contact.purpose),
            "line" => contact.line.as_deref().and_then(text),
            "provider" => word(contact.provider()),
            "owner" => word(&contact.owner),
            "offer" => word(&contact.offer),
            "family" => word(&contact.family),
            "group" => word(&contact.group),
            "kind" => word(&contact.kind),
            _ => None,
        }
    }

    fn lacks_channel(&self) -> bool {
        *self.contact.kind == *EXTERNAL && self.words.channels.lacks(&self.contact.channel)
    }

    fn lacks_purpose(&self) -> bool {
        *self.contact.kind == *EXTERNAL && self.words.purposes.lacks(&self.contact.purpose)
    }
}

impl Facts for ContactFacts<'_> {
    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        self.field(path)
    }

    fn now(&self) -> Timestamp {
        self.reserved_at
    }
}
