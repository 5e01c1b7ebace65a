//! Rules that protect customers from too many contacts: caps, suppression, quiet hours, the calendar.

use crate::TagNumber;
use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use crate::rules::Rule;

#[derive(Debug)]
pub struct Cap {
    pub id: Name,
    /// Which contacts count.
    pub matches: Rule,
    /// Over what they are counted together.
    pub subject: CapSubject,
    pub limit: u32,
    pub window: CapWindow,
    pub counts: CountedContacts,
    /// The last slot is reserved for offers of at least this priority.
    pub reserve: Option<f64>,
}

/// Over what a cap counts contacts together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CapSubject {
    /// All contacts of a customer, over all lines.
    Customer,
    /// The contacts of each line apart. A contact that names no line may have gone to any, and counts for each.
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
    /// From the first contact on, for ever. Only for totals.
    Life,
}

crate::word_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum CalendarUnit {
        /// Midnight to midnight.
        Day = "day",
        /// Monday to Monday.
        Week = "week",
        /// First to first.
        Month = "month",
        /// January, April, July, October.
        Quarter = "quarter",
    }
}

/// Which contacts a cap counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CountedContacts {
    /// Contacts we began (outbound), from their reservation on.
    Reserved,
    /// Those and offers shown when the customer came to us.
    Shown,
    /// Acceptances, in whichever channel. Only for a total over all customers.
    Accepted,
}

/// What a response suppresses.
#[derive(Debug)]
pub struct Suppress {
    /// Which response: rejected, ignored, clicked or accepted.
    pub on: crate::base::response::ResponseKind,
    /// Counts only responses from this originator; `None`: from any.
    pub by: Option<crate::base::response::ResponseBy>,
    /// After how many of them.
    pub count: u32,
    /// Within this time; `None`: ever.
    pub within_ms: Option<i64>,
    pub scope: SuppressScope,
    /// In which channels; empty: all.
    pub channels: Vec<Name>,
    /// For how long; `None`: for ever.
    pub for_ms: Option<i64>,
}

impl Suppress {
    /// Whether the rule counts responses from this originator.
    #[inline]
    pub fn counts_responses_by(&self, by: crate::base::response::ResponseBy) -> bool {
        self.by.is_none_or(|one| one == by)
    }
}

crate::word_enum! {
    /// How far a suppression reaches.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
    pub enum SuppressScope {
        Offer = "offer",
        Family = "family",
        Group = "group",
        /// All offers of its owner.
        Partner = "partner",
        /// Every offer.
        All = "all",
    }
}

/// When contacts of a kind wait.
#[derive(Debug)]
pub struct QuietHours {
    /// Which contacts.
    pub matches: Rule,
    /// Local times of day, minutes after midnight, start included, end excluded; an end before its start reaches
    /// into the next day.
    pub local: Vec<(u16, u16)>,
    /// On which weekdays they begin, Monday = 0; empty: every day.
    pub days: Vec<u8>,
    /// Local dates that are quiet all day.
    pub holidays: Vec<jiff::civil::Date>,
    /// What becomes of a contact.
    pub on_hit: OnQuiet,
    /// How long a deferred contact may wait altogether.
    pub expire_ms: i64,
}

/// What becomes of a contact in quiet hours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum OnQuiet {
    /// It is decided again later.
    Defer,
    /// It is dropped.
    Drop,
    /// It goes by another channel.
    SwitchChannel,
}

/// Minimum spacing between our contacts and those of external campaigns.
#[derive(Debug)]
pub struct OffLimits {
    /// Contacts that open an off-limits window; asked of each contact alone.
    pub matches: Rule,
    /// How long our own marketing leaves the customer alone after one.
    pub for_ms: i64,
    /// How long a contact of ours keeps the customer engaged.
    pub engaged_for_ms: i64,
}

/// A campaign's time.
#[derive(Debug)]
pub struct CalendarEntry {
    /// The campaign's id; offers name it in `campaign`.
    pub id: Name,
    /// Whom it is for; `None`: everybody.
    pub segment: Option<Rule>,
    /// Inclusive.
    pub from: Timestamp,
    /// Exclusive.
    pub to: Timestamp,
    /// Marketing offers of no or another campaign wait meanwhile.
    pub exclusive: bool,
}
