//! Rules that protect customers from too many contacts: caps, suppression, quiet hours, the calendar.

use crate::TagNumber;
use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use crate::rules::Rule;

#[derive(Debug)]
pub struct Cap {
    pub id: Name,
    /// Selects the contacts that count.
    pub matches: Rule,
    pub subject: CapSubject,
    pub limit: u32,
    pub window: CapWindow,
    pub counts: CountedContacts,
    /// The last slot is reserved for offers of at least this priority.
    pub reserve: Option<f64>,
}

/// The scope in which a cap counts contacts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CapSubject {
    /// All contacts of a customer, over all lines.
    Customer,
    /// Each line separately. A contact without a line may have gone to any, so it counts for all.
    Line,
    /// All contacts of all customers: a total, granted to shards in slices.
    OfferTotal,
    /// The contacts of all customers with the same value of a tag: an address, an account, a household. A total for each value.
    Shared(TagNumber),
}

/// The time over which a cap counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CapWindow {
    /// A calendar unit in the customer's zone.
    Calendar(CalendarUnit),
    /// A sliding window.
    Rolling { length_ms: i64 },
    /// A lifetime limit that never resets. Only for totals.
    Lifetime,
}

crate::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum CalendarUnit {
        /// Midnight to midnight.
        Day = "day",
        /// Monday to Monday.
        Week = "week",
        Month = "month",
        /// Starting in January, April, July and October.
        Quarter = "quarter",
    }
}

crate::string_enum! {
    /// Which contacts a cap counts.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum CountedContacts {
        /// Outbound contacts, from their reservation.
        Reserved = "reserved",
        /// Outbound contacts and inbound impressions.
        Shown = "shown",
        /// Acceptances, in whichever channel. Only for a total over all customers.
        Accepted = "accepted",
    }
}

/// A rule that suppresses offers after certain responses.
#[derive(Debug)]
pub struct SuppressionRule {
    /// The response to count: rejected, ignored, clicked or accepted. `Seen` is the playbook's `shown`, which counts first places.
    pub on: crate::base::response::ResponseKind,
    /// Counts only responses from this originator; `None`: from any.
    pub by: Option<crate::base::response::ResponseBy>,
    /// Counts only responses to the offers that match; `None`: to any.
    pub matches: Option<Rule>,
    /// The number of responses that triggers the suppression.
    pub count: u32,
    /// The window in which responses are counted; `None` for unlimited.
    pub within_ms: Option<i64>,
    pub scope: SuppressScope,
    /// The channels to suppress; empty for all.
    pub channels: Vec<Name>,
    /// `None` makes the suppression permanent.
    pub duration_ms: Option<i64>,
}

impl SuppressionRule {
    /// Whether the rule counts responses from this originator.
    #[inline]
    pub fn counts_responses_by(&self, by: crate::base::response::ResponseBy) -> bool {
        self.by.is_none_or(|required| required == by)
    }
}

crate::string_enum! {
    /// The offers that a suppression covers.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
    pub enum SuppressScope {
        Offer = "offer",
        Family = "family",
        Group = "group",
        /// All offers with the same owner.
        Partner = "partner",
        /// Every offer.
        All = "all",
    }
}

/// Times at which matching contacts must not be sent.
#[derive(Debug)]
pub struct QuietHours {
    pub matches: Rule,
    /// Half-open ranges in minutes after local midnight. A range that ends before its start continues into the next day.
    pub local: Vec<(u16, u16)>,
    /// The weekdays on which the ranges start, with Monday as 0; empty for every day.
    pub days: Vec<u8>,
    /// Local dates that are quiet all day.
    pub holidays: Vec<jiff::civil::Date>,
    pub on_hit: OnQuiet,
    /// How long a deferred contact may wait altogether.
    pub expire_ms: i64,
}

/// How to handle a contact during quiet hours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum OnQuiet {
    /// Decide again later.
    Defer,
    Drop,
    SwitchChannel,
}

/// Minimum spacing between our contacts and those of external campaigns.
#[derive(Debug)]
pub struct OffLimits {
    /// Selects the contacts that open an off-limits window. Evaluated on the contact alone.
    pub matches: Rule,
    /// How long such a contact suspends our own marketing.
    pub duration_ms: i64,
    /// How long a contact of ours keeps the customer engaged.
    pub engaged_for_ms: i64,
}

/// A campaign's period in the calendar.
#[derive(Debug)]
pub struct CalendarEntry {
    /// The campaign's id; offers name it in `campaign`.
    pub id: Name,
    /// The campaign's audience; `None` for all customers.
    pub segment: Option<Rule>,
    /// Inclusive.
    pub from: Timestamp,
    /// Exclusive.
    pub to: Timestamp,
    /// Whether marketing offers outside this campaign are withheld during the period.
    pub exclusive: bool,
}
