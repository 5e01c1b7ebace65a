//! The fields of an offer, contact and price plan that rules and templates may reference.

use crate::base::timestamp::DAY_MS;
use crate::offer::Offer;
use crate::{Formula, RuleInputs, Scalar, Timestamp};

/// The built-in string fields of `c.*`, from the request, contact or offer. All others come from the request context.
pub const TEXT_FIELDS: [&str; 11] = [
    "purpose",
    "channel",
    "placement",
    "direction",
    "line",
    "provider",
    "owner",
    "offer",
    "family",
    "group",
    "kind",
];

/// The contact kind of journey messages, which no decision chose.
pub const MESSAGE: &str = "message";
/// The kind of contacts that another tool made and reported.
pub const EXTERNAL: &str = "external";

/// The fields of `c.*` that depend on the offer. All others are the same for every offer of a decision.
pub const OFFER_FIELDS: [&str; 6] = ["purpose", "owner", "offer", "family", "group", "kind"];

/// Fields stored with a contact. A rule that reads others must be evaluated when the contact is reserved.
pub const STORED_CONTACT_FIELDS: [&str; 10] =
    ["channel", "direction", "purpose", "line", "provider", "owner", "offer", "family", "group", "kind"];

/// The path of `c.journey` where it reads a contact's origin. No rule can spell it, so it is never a field of the request's context.
pub const ORIGIN_JOURNEY: &str = "@journey";
/// Like [`ORIGIN_JOURNEY`], for `c.campaign`: the campaign run.
pub const ORIGIN_CAMPAIGN: &str = "@campaign";
/// The names and paths of the fields that read a contact's origin. Caps and quiet hours have them.
pub const ORIGIN_FIELDS: [(&str, &str); 2] = [("journey", ORIGIN_JOURNEY), ("campaign", ORIGIN_CAMPAIGN)];

#[inline]
pub fn is_origin_path(path: &str) -> bool {
    matches!(path, ORIGIN_JOURNEY | ORIGIN_CAMPAIGN)
}

/// Fields of a plan that a template may name.
pub const PLAN_PLACEHOLDERS: [&str; 5] = ["volume", "unit", "price", "currency", "valid_to"];

/// The placeholder for the target of an offer that events accept.
pub const TARGET: &str = "target";
/// The placeholder for its reward.
pub const REWARD: &str = "reward";
/// The prefix of the placeholders and of the fields of `c.*` that read an offer's `specs`.
pub const SPEC_PREFIX: &str = "specs.";
pub const VOLUME: &str = "volume";
/// The field of `c.*` that has an offer's `lasts`, in days.
pub const LASTS: &str = "lasts";

/// The placeholder for an offer's `price`.
pub const PRICE: &str = "price";
/// The placeholder for the title of a catalogue's offer.
pub const TITLE: &str = "title";
/// The placeholder for `{`, which keeps the braces in a table's cells literal.
pub const BRACE: &str = "brace";
/// The placeholders for the page on which a customer unsubscribes or changes preferences.
pub const LINK_PLACEHOLDERS: [&str; 2] = ["unsubscribe_url", "preferences_url"];

/// The fields of `c.*` through which a formula reads its offer's price plan.
pub const PLAN_FIELDS: [&str; 2] = [VOLUME, PRICE];

/// Whether a formula of the offer reads the offer's plan, so that it differs from the same formula elsewhere.
pub fn reads_plan_fields(formula: &Formula, offer: &Offer) -> bool {
    offer.price_plan().is_some() && formula.reads_context().iter().any(|path| PLAN_FIELDS.contains(&&**path))
}

/// Whether a field of `c.*` is one of an offer's terms: a number that only the offer's own expressions and its orders read.
pub fn is_offer_term(path: &str) -> bool {
    [PRICE, VOLUME, LASTS, TARGET, REWARD].contains(&path) || path.starts_with(SPEC_PREFIX)
}

impl Offer {
    /// One of the [`OFFER_FIELDS`].
    pub fn field(&self, path: &str) -> Option<&str> {
        Some(match path {
            "purpose" => &self.purpose,
            "owner" => &self.owner,
            "offer" => &self.id,
            "family" => &self.family,
            "group" => &self.group,
            "kind" => self.kind.as_str(),
            _ => return None,
        })
    }

    /// The formulas of usage with which `fit` compares its volumes.
    pub fn usage_formulas(&self) -> impl Iterator<Item = &Formula> {
        self.extras.iter().flat_map(|extras| &extras.volume_fits).map(|fit| &fit.usage)
    }

    /// One of its [terms](is_offer_term) that is the same for all customers.
    pub fn fixed_term(&self, path: &str) -> Option<f64> {
        match path {
            PRICE => self.price,
            VOLUME => self.extras.as_ref()?.volume,
            LASTS => Some(self.lasts_ms() as f64 / DAY_MS as f64),
            _ => self.extras.as_ref()?.specs.get(path.strip_prefix(SPEC_PREFIX)?).copied(),
        }
    }
}

/// What a rule knows of an offer at a time, without a customer or a request.
pub struct OfferFields<'a>(pub &'a Offer, pub Timestamp);

impl RuleInputs for OfferFields<'_> {
    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        self.0.field(path).map(Scalar::Name)
    }

    fn now(&self) -> Timestamp {
        self.1
    }
}
