//! What rules and templates may name of an offer, a contact and a plan.

use crate::Formula;
use crate::offer::Offer;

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

/// The kind of contacts that no decision chose: messages of journeys.
pub const MESSAGE: &str = "message";
/// The kind of contacts that another tool made and reported.
pub const EXTERNAL: &str = "external";

/// Fields of `c.*` that say something of the offer at hand. All others are the same for every offer of a decision.
pub const OF_THE_OFFER: [&str; 6] = ["purpose", "owner", "offer", "family", "group", "kind"];

/// Fields stored with a contact. A rule that reads others must be evaluated when the contact is reserved.
pub const REMEMBERED: [&str; 10] =
    ["channel", "direction", "purpose", "line", "provider", "owner", "offer", "family", "group", "kind"];

/// Fields of a plan that a template may name.
pub const PLAN_WORDS: [&str; 5] = ["volume", "unit", "price", "currency", "valid_to"];

/// The placeholder for the target of an offer that events accept.
pub const TARGET: &str = "target";

/// The placeholder for an offer's `price`.
pub const PRICE: &str = "price";
/// The placeholders for the page on which a customer unsubscribes or changes preferences.
pub const LINK_WORDS: [&str; 2] = ["unsubscribe_url", "preferences_url"];

/// What a formula may read of its offer's plan: fields of `c.*`.
pub const OF_THE_PLAN: [&str; 2] = ["volume", "price"];

/// Whether a formula of the offer reads the offer's plan, so that it differs from the same formula elsewhere.
pub fn reads_the_plan(formula: &Formula, offer: &Offer) -> bool {
    let has_plan = offer.extras.as_ref().is_some_and(|extras| extras.price_plan.is_some());
    has_plan && formula.reads_context().iter().any(|path| OF_THE_PLAN.contains(&&**path))
}
