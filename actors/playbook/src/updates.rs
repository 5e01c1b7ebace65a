//! Event types: their data fields, their updates, and the aggregations that derive tags from them.

use super::{Formula, Playbook, Rule, TagKind, TagNumber, Timestamp};
use crate::base::value::Name;
use crate::contact_rules::CalendarUnit;
use crate::rules::expr::Expr;
use std::collections::BTreeMap;

/// How a tag aggregates events.
#[derive(Clone, Debug, PartialEq)]
pub enum Derived {
    /// Sum, count or extreme over the last `window_ms`.
    Window { window_ms: i64, fold: WindowFold },
    /// The mean over the last `window_ms`.
    Mean { window_ms: i64 },
    /// An exponentially decaying sum.
    Ewma { half_life_ms: i64 },
    /// A distinct count, over the last `window_ms` or all time.
    Distinct {
        /// `None` counts over all time.
        window_ms: Option<i64>,
    },
    /// Totals by billing month.
    Months(MonthSelector),
    /// The total of the current period, in the customer's zone.
    PerPeriod(CalendarUnit),
    /// The highest threshold that an amount has crossed in the current period.
    Crosses {
        /// In ascending order.
        thresholds: Box<[f64]>,
        /// The period, in the customer's zone.
        per: CalendarUnit,
    },
    /// How many events over the last `window_ms` fell within `within_ms` of one of another kind.
    Near {
        window_ms: i64,
        /// The maximum time between the two events, in either order.
        within_ms: i64,
    },
    /// A number that events both set and accumulate into. Its changes are replayed in order.
    Ledger,
    /// The customer's stay in a geofence. Depending on the tag's type, the value is the geofence's id, the start time, the minutes or a
    /// flag.
    Dwell {
        /// The minimum duration of a stay.
        stay_ms: i64,
        /// Restricts the tag to geofences of this group.
        group: Option<Name>,
    },
    /// The total of this many complete days before today, in the customer's zone.
    Days(u8),
    /// A statistic of the latest events within `window_ms`.
    Usual { window_ms: i64, statistic: Statistic },
}

impl Derived {
    /// Whether it depends on the customer's zone or billing day.
    pub fn reads_calendar(&self) -> bool {
        use Derived::{Crosses, Days, Months, PerPeriod, Usual};
        matches!(
            self,
            Months(_) | PerPeriod(_) | Crosses { .. } | Days(_) | Usual { statistic: Statistic::Gap, .. }
        )
    }
}

/// What is usual for a customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statistic {
    Median,
    /// The most frequent value.
    Most,
    /// The median number of days from one day with events to the next.
    Gap,
}

/// The aggregation of the events in a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WindowFold {
    Sum,
    Min,
    Max,
}

/// Which billing months a tag shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MonthSelector {
    /// The month this many months ago. 0 is the current month to date.
    Back(u8),
    /// The mean of this many complete months.
    MeanOf(u8),
}

#[derive(Debug)]
pub struct EventType {
    /// The declared data fields.
    pub data: BTreeMap<Name, DataField>,
    /// In file order.
    pub updates: Vec<Update>,
    /// The formula tags that such an event may read without a journey or a target, as sorted positions in [`Playbook::computed`].
    pub formulas: Vec<usize>,
    /// The derived tags that those read.
    pub formula_inputs: Vec<TagNumber>,
}

/// A declared field of an event's data. Every declared field must be there, unless optional.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataField {
    /// Any type but `Enum`.
    pub kind: TagKind,
    /// May be left out (declared as `number?`).
    pub optional: bool,
}

/// A change that an event makes, with an optional condition.
#[derive(Clone, Debug)]
pub struct Update {
    pub when: Option<Rule>,
    pub change: EventChange,
    /// The `since` of its tag. Only a fill applies it to earlier events.
    pub since: Option<Timestamp>,
}

impl Playbook {
    /// How events accumulate into a plain number tag, if they use one operation and nothing else changes it.
    pub fn sole_fold_op(&self, tag: TagNumber) -> Option<FoldOp> {
        let changes = self.events.values().flat_map(|event| &event.updates).map(|update| &update.change);
        let mut ops =
            changes.filter(|change| change.tag_and_formulas().0 == Some(tag)).map(|change| match change {
                EventChange::Fold(_, op, _) => Some(*op),
                _ => None,
            });
        let first = ops.next().flatten()?;
        ops.all(|other| other == Some(first)).then_some(first)
    }
}

impl Update {
    /// Whether its effect is the same whenever the event arrives.
    pub fn reads_only_event(&self) -> bool {
        let reads_more =
            |node: &Expr| node.direct_tag().is_some() || node.reads_clock() || matches!(node, Expr::Owns(_));
        let formulas = self.change.tag_and_formulas().1.into_iter().flatten().map(Formula::expr);
        self.when.iter().all(|when| when.predicates().is_empty())
            && !formulas.chain(self.when.iter().filter_map(Rule::rest)).any(|expr| expr.any_node(reads_more))
    }

    /// The tags that the update reads or changes. May contain duplicates.
    pub fn tags(&self) -> impl Iterator<Item = TagNumber> {
        let (changed, formulas) = self.change.tag_and_formulas();
        let read = formulas.into_iter().flatten().flat_map(Formula::reads_tags);
        self.when.iter().flat_map(Rule::reads_tags).chain(changed).chain(read)
    }
}

impl EventChange {
    /// The tag that the change writes or removes.
    pub fn changed_tag(&self) -> Option<TagNumber> {
        self.tag_and_formulas().0
    }

    /// The tag that the change writes a value to; `None` for removals and product changes.
    #[inline]
    pub fn target_tag(&self) -> Option<TagNumber> {
        match self {
            EventChange::Unset(_) => None,
            _ => self.tag_and_formulas().0,
        }
    }

    /// The changed tag and the formulas that are read.
    fn tag_and_formulas(&self) -> (Option<TagNumber>, [Option<&Formula>; 2]) {
        match self {
            EventChange::Set(tag, formula)
            | EventChange::Fold(tag, _, formula)
            | EventChange::Amount(tag, formula)
            | EventChange::Most(tag, formula)
            | EventChange::Distinct(tag, formula) => (Some(*tag), [Some(formula), None]),
            EventChange::Crosses { tag, amount, percent_of } => {
                (Some(*tag), [Some(amount), percent_of.as_ref()])
            }
            EventChange::Near { tag, key } | EventChange::Cause { tag, key } => {
                (Some(*tag), [key.as_ref(), None])
            }
            EventChange::Location { tag, lat, lon } => (Some(*tag), [Some(lat), Some(lon)]),
            EventChange::Unset(tag) => (Some(*tag), [None, None]),
            EventChange::Own(formula) | EventChange::Disown(formula) => (None, [Some(formula), None]),
        }
    }
}

/// A change made by an event.
#[derive(Clone, Debug)]
pub enum EventChange {
    /// Sets the tag, unless it has a newer value (`set`, `last`).
    Set(TagNumber, Formula),
    /// Accumulates the value into the tag (`add`, `take`, `max`, `min`; `sum` and `count` without a window).
    Fold(TagNumber, FoldOp, Formula),
    /// Adds an amount to the tag's window, decaying sum, totals, median or gaps.
    Amount(TagNumber, Formula),
    /// Adds the value to the tag's distinct count (`distinct`).
    Distinct(TagNumber, Formula),
    /// The value counts towards the tag's most frequent one (`most`).
    Most(TagNumber, Formula),
    /// The value counts towards the tag's thresholds (`crosses`).
    Crosses {
        tag: TagNumber,
        amount: Formula,
        /// The base of which the thresholds are percentages; `None` if they are absolute.
        percent_of: Option<Formula>,
    },
    /// The event is counted if it is near a cause (`near`).
    Near {
        tag: TagNumber,
        /// A value that must equal the cause's key.
        key: Option<Formula>,
    },
    /// Records the event as a cause for `near` counts. The compiler generates this from other events' `near` updates.
    Cause {
        tag: TagNumber,
        /// A value that must equal the counted event's key.
        key: Option<Formula>,
    },
    /// Records the customer's location (`dwell`).
    Location {
        tag: TagNumber,
        /// Degrees north.
        lat: Formula,
        /// Degrees east.
        lon: Formula,
    },
    /// The tag is removed.
    Unset(TagNumber),
    /// The customer owns the named product.
    Own(Formula),
    /// The customer no longer owns the named product.
    Disown(Formula),
}

/// How a value is accumulated into a plain number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FoldOp {
    Add,
    Max,
    Min,
    /// Subtracts the value, saturating at zero.
    Take,
}
