//! The dependants of playbook items, and the breakages that another version would cause.

use crate::enums::EnumStr;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// A section whose items are used by others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum UsedSection {
    /// Offers.
    Offers,
    /// Audiences.
    Audiences,
    /// Journeys.
    Journeys,
    /// Channels.
    Channels,
    /// Tags.
    Tags,
    /// Event types.
    Events,
    /// Orders.
    Orders,
    /// Shared texts.
    Texts,
    /// Layouts.
    Layouts,
    /// Outcomes.
    Outcomes,
    /// Partners.
    Partners,
    /// Price plans.
    PricePlans,
    /// Use cases.
    UseCases,
    /// Voucher pools.
    Vouchers,
    /// Geofences.
    Fences,
    /// Calendar entries.
    Calendar,
}

/// Selects the items whose uses are listed.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UsesQuery {
    /// Default: offers.
    pub section: Option<UsedSection>,
    /// Only this item; default: all.
    pub id: Option<String>,
}

/// The items of a section that are in use.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct UsesAnswer {
    /// Sorted by id.
    pub uses: Vec<ItemUses>,
}

/// The dependants of one item.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ItemUses {
    /// The item's id.
    pub id: Name,
    /// The number of dependants.
    pub count: u64,
    /// The first 100 dependants, starting with campaigns and journeys.
    pub used_by: Vec<ItemUser>,
}

/// A dependant of an item.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ItemUser {
    /// `campaign`, the singular of a section such as `pause` or `calendar_entry`, or a section without ids such as `quiet_hours`.
    pub kind: EnumStr,
    /// Its id.
    pub id: Name,
    /// Its title, or else its id.
    pub title: Name,
}

/// The breakages that activating a version would cause.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BreaksAnswer {
    /// Problems that the active playbook does not cause.
    pub breaks: Vec<Breakage>,
}

/// The code of a [`Breakage`] that restarts the counts of an experiment.
pub const NEW_PHASE: &str = "new_phase";
/// The code for an offer that gains a value in the active KPI, and so can be made.
pub const OFFER_STARTS: &str = "offer_starts";
/// The code of an edit that invalidates part of what a model has learned.
pub const DISTURBS_MODEL: &str = "disturbs_model";

/// The code of a version that leaves many customers without any offer.
pub const NO_OFFERS_LEFT: &str = "no_offers_left";
/// The code of an indicator that would look complete and be wrong.
pub const INDICATOR_INCOMPLETE: &str = "indicator_incomplete";
/// The code of a price that changes by a quarter or more.
pub const LARGE_PRICE_CHANGE: &str = "large_price_change";

/// A problem that a version causes for an item of the playbook, a campaign or a model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Breakage {
    /// `campaign`, `setting`, or the singular of a section, such as `tag`, `journey` or `blocklist`.
    pub kind: EnumStr,
    /// Its id.
    pub id: Name,
    /// Its title, or else its id.
    pub title: Name,
    /// `cannot_send`, `offer_unavailable`, `cap_collision`, `values_hidden`, `values_revived`, `still_used`, `price_increase`,
    /// `offer_stops`, `offer_starts`, `no_offers_left`, `large_price_change`, `new_phase`,
    /// `disturbs_model`, `changed_default`, `new_destination`, `first_round`, `indicator_incomplete` or `indicator_missing`.
    pub code: EnumStr,
    /// The problem, with advice.
    pub text: String,
    /// Whether customers would lose a protection, such as an opt-out or a refusal, or all their offers. Omitted if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub loses_protection: bool,
    /// How many items of this kind have this code, if the list omits some.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<usize>,
}

impl UsesAnswer {
    /// Looks up an item's uses. Returns `None` if it is unused.
    pub fn get(&self, id: &str) -> Option<&ItemUses> {
        self.uses.get(self.uses.binary_search_by(|item| (*item.id).cmp(id)).ok()?)
    }
}

impl ItemUser {
    /// The title defaults to the id.
    pub fn new(kind: &'static str, id: &str, title: Option<&str>) -> Self {
        ItemUser { kind: kind.into(), id: id.into(), title: title.unwrap_or(id).into() }
    }

    /// Creates a breakage for this campaign or journey.
    pub fn breakage(self, code: &'static str, text: String) -> Breakage {
        Breakage {
            kind: self.kind,
            id: self.id,
            title: self.title,
            code: code.into(),
            text,
            loses_protection: false,
            total: None,
        }
    }
}

/// The first `count` breakages. If there are more, each has the total of its kind and code.
pub fn first_breakages(all: impl IntoIterator<Item = Breakage>, count: usize) -> Vec<Breakage> {
    let mut all = all.into_iter();
    let mut first = Vec::from_iter(all.by_ref().take(count));
    let mut totals = BTreeMap::<_, usize>::new();
    for omitted in all {
        *totals.entry((omitted.kind, omitted.code)).or_default() += 1;
    }

    let cause = |breakage: &Breakage| (breakage.kind.clone(), breakage.code.clone());
    for listed in &first {
        totals.entry(cause(listed)).and_modify(|total| *total += 1);
    }
    first.iter_mut().for_each(|listed| listed.total = totals.get(&cause(listed)).copied());
    first
}

impl fmt::Display for Breakage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.kind, self.id, self.text)
    }
}
