//! The reports about one product, and the rules by which one ends another. See docs/reference/holdings.md.

use crate::state::profile::purchases::{DAYS_MAX, Days};
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// The reports that are kept of a product: one for each day that models read, and room for those that decide its ownership.
pub const REPORTS_MAX: usize = DAYS_MAX + 8;

playbook::string_enum! {
    /// Stored by position. Since `ClusterVersion::V4`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum ReportKind {
        /// An acceptance of our own offer.
        Sale = "sale",
        Import = "import",
        /// An event's `own`.
        Event = "event",
        /// A TMF637 product that is in use.
        Inventory = "tmf637",
        /// Converted from an earlier release.
        Unknown = "unknown",
        /// Continues the ownership of one of two merged customers beyond an end that the other had.
        Merge = "merge",
        /// An event's `disown`.
        Disown = "disown",
        /// The end of the last TMF637 product that was in use.
        InventoryEnd = "tmf637_end",
        /// An imported end that an earlier release stored without its row.
        UnknownEnd = "unknown_end",
        /// An imported row that becomes an `Import` at its start, and has no effect until then. Since `ClusterVersion::V5`.
        Upcoming = "upcoming",
        /// A tag with `owns` has begun to name the product. The tag makes the owner, and this only dates it. Since `ClusterVersion::V7`.
        Tag = "tag",
    }
}

/// The start of a holding, or an end. It is identified by its time and kind. Since `ClusterVersion::V4`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Report {
    /// [`Timestamp::MIN`] if it is not known.
    pub at: Timestamp,
    pub kind: ReportKind,
    /// The end that its source gave. Other reports may end it sooner.
    pub end: Option<Timestamp>,
    /// The tenant's calendar day, since 1970.
    pub(super) day: i32,
    /// Whether `at` stands for that whole day.
    pub(super) is_date: bool,
    /// A complete row of a plan without an end: its file would have had one. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_running: bool,
}

/// A period of ownership. Since `ClusterVersion::V4`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holding {
    pub product: Name,
    pub start: Option<Timestamp>,
    pub end: Option<Timestamp>,
    pub source: ReportKind,
    /// The calendar days of `start` and `end`, since 1970.
    pub days: [Option<i32>; 2],
}

/// Sorted by time and kind. Since `ClusterVersion::V4`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ProductReports(pub SmallVec<Report, 2>);

impl Serialize for ProductReports {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(&self.0)
    }
}

impl ReportKind {
    pub fn is_end(self) -> bool {
        matches!(self, ReportKind::Disown | ReportKind::InventoryEnd | ReportKind::UnknownEnd)
    }

    /// Whether it begins a holding.
    pub fn is_start(self) -> bool {
        !self.is_end() && !matches!(self, ReportKind::Upcoming | ReportKind::Tag)
    }

    pub fn is_row(self) -> bool {
        matches!(self, ReportKind::Import | ReportKind::Upcoming)
    }
}

impl Report {
    pub(crate) fn new(kind: ReportKind, at: Timestamp, end: Option<Timestamp>, playbook: &Playbook) -> Self {
        let tenant = &playbook.tenant;
        let mut zones = tenant.import_zone.iter().chain([&tenant.zone]);
        let bare_date = zones.find_map(|zone| at.as_date(zone)).filter(|_| kind != ReportKind::Sale);
        let date = bare_date.unwrap_or_else(|| at.local_date(&tenant.zone));

        Report {
            at,
            kind,
            end: end.filter(|end| *end != Timestamp::MAX),
            day: (date - jiff::civil::date(1970, 1, 1)).get_days(),
            is_date: bare_date.is_some(),
            is_running: false,
        }
    }

    pub(super) fn in_utc(kind: ReportKind, at: Timestamp) -> Self {
        Report { at, kind, end: None, day: at.utc_day(), is_date: false, is_running: false }
    }

    pub(crate) fn day(&self) -> i32 {
        self.day
    }

    /// The day that it names, if it has no time.
    pub(crate) fn bare_date(&self) -> Option<jiff::civil::Date> {
        self.is_date
            .then(|| Timestamp::from_ms(i64::from(self.day) * DAY_MS).local_date(&jiff::tz::TimeZone::UTC))
    }

    /// Whether it is dated from the sale on. A bare date on the sale's day is.
    pub(crate) fn follows(&self, sale: &Report) -> bool {
        self.at >= sale.at || self.is_date && self.day == sale.day
    }

    /// Whether it is a purchase that made no owner.
    pub(super) fn is_instant(&self) -> bool {
        self.end == Some(self.at)
    }

    pub(crate) fn is_upcoming(&self) -> bool {
        self.kind == ReportKind::Upcoming
    }

    /// A row keeps its key when it starts.
    pub(super) fn key(&self) -> (Timestamp, ReportKind) {
        (self.at, if self.is_upcoming() { ReportKind::Import } else { self.kind })
    }
}

impl ProductReports {
    pub fn is_owned(&self, now: Timestamp) -> bool {
        self.covering(now).next().is_some()
    }

    /// Latest first. A start can lie ahead only by the skew of clocks, so it counts at once.
    pub fn covering(&self, now: Timestamp) -> impl Iterator<Item = &Report> {
        self.starts().rev().filter(move |report| {
            let is_ahead = |end: Timestamp| end > now.max(report.at);
            report.end.is_none_or(is_ahead) && self.end_of(report, now).is_none_or(is_ahead)
        })
    }

    /// Holdings with the same end are folded into the first.
    pub fn list(&self, product: &Name, playbook: &Playbook, now: Timestamp) -> Vec<Holding> {
        let mut holdings: Vec<Holding> = Vec::new();
        for report in self
            .0
            .iter()
            .filter(|report| (report.kind.is_start() || report.is_upcoming()) && !report.is_instant())
        {
            let end = self.end_of(report, now).map(|end| end.max(report.at));
            if holdings.iter().all(|earlier| earlier.end != end) {
                let start = Some(report.at).filter(|at| *at != Timestamp::MIN);
                let days = [start, end].map(|at| Some(Report::new(report.kind, at?, None, playbook).day));
                holdings.push(Holding {
                    product: Name::clone(product),
                    start,
                    end,
                    source: report.kind,
                    days,
                });
            }
        }
        holdings
    }

    /// The latest [`DAYS_MAX`] distinct days, ascending.
    pub fn purchase_days(&self) -> Days {
        self.purchase_days_where(&|_| true)
    }

    pub fn purchase_days_where(&self, is_counted: &dyn Fn(&Report) -> bool) -> Days {
        let mut days: Days = self
            .0
            .iter()
            .filter(|report| self.is_purchase(report) && is_counted(report))
            .map(|report| report.day)
            .collect();
        days.sort_unstable();
        days.dedup();
        days.drain(..days.len().saturating_sub(DAYS_MAX));
        days
    }

    /// The latest start or end that has passed.
    pub fn changed_at(&self, now: Timestamp) -> Timestamp {
        let time = |report: &Report| report.end.filter(|end| *end <= now).unwrap_or(report.at);
        self.0.iter().filter(|report| !report.is_upcoming()).map(time).max().unwrap_or(now)
    }

    pub fn next_start(&self) -> Option<Timestamp> {
        self.of_kind(ReportKind::Upcoming).next().map(|row| row.at)
    }

    /// The end of the holding that `report` begins.
    pub fn end_of(&self, report: &Report, now: Timestamp) -> Option<Timestamp> {
        let own_end = report.end.or_else(|| self.end_from_sale(report));
        let enders = self.0.iter().filter(|other| self.ends(other, report));
        // Only a row can announce an end. Any other lies ahead by the skew of clocks.
        enders.map(|other| other.end.unwrap_or(other.at.min(now))).chain(own_end).min()
    }

    pub fn record(&mut self, report: Report, now: Timestamp) {
        // A wrong clock has dated these, and they count as older.
        let is_misdated = |report: &Report| report.at.is_future_dated(now) && !report.is_upcoming();
        while let Some(ix) = self.0.iter().rposition(is_misdated) {
            let ahead = self.0.remove(ix);
            let at = report.at.min(now).plus_ms(-1);
            let end = ahead.end.map(|end| at.plus_ms(end.since_ms(ahead.at)));
            self.insert(Report { end, ..Report::in_utc(ahead.kind, at) });
        }

        // Of simultaneous events, the later arrival wins.
        for other in self.0.iter_mut().filter(|other| other.at == report.at) {
            let is_ended = match report.kind {
                ReportKind::Disown => !other.kind.is_end() && !other.kind.is_row(),
                ReportKind::InventoryEnd => other.kind == ReportKind::Inventory,
                _ => false,
            };
            if is_ended {
                other.end = Some(report.at);
            }
        }

        self.insert(report);
        while self.0.len() > REPORTS_MAX {
            self.evict_one(now);
        }
    }

    /// Replaces the report with the same key, except that a row without an end keeps the known one, and a sale its first terms.
    pub fn insert(&mut self, report: Report) {
        match self.0.binary_search_by_key(&report.key(), Report::key) {
            Ok(ix) if report.kind == ReportKind::Import && report.end.is_none() => {
                self.0[ix].is_running |= report.is_running;
            }
            Ok(ix) if report.kind == ReportKind::Sale && !self.0[ix].is_instant() => {}
            Ok(ix) => self.0[ix] = report,
            Err(ix) => self.0.insert(ix, report),
        }
    }

    fn starts(&self) -> impl DoubleEndedIterator<Item = &Report> {
        self.0.iter().filter(|report| report.kind.is_start())
    }

    fn of_kind(&self, kind: ReportKind) -> impl DoubleEndedIterator<Item = &Report> {
        self.0.iter().filter(move |report| report.kind == kind)
    }

    fn is_purchase(&self, report: &Report) -> bool {
        if report.kind != ReportKind::Unknown {
            return report.kind.is_start() && report.kind != ReportKind::Merge;
        }

        // A file that is imported again has the same purchase, with its local day.
        let is_imported = self.of_kind(ReportKind::Import).any(|row| row.at.utc_day() == report.at.utc_day());
        report.at != Timestamp::MIN && !is_imported
    }

    /// Whether `other` ends the holding that `held` begins.
    fn ends(&self, other: &Report, held: &Report) -> bool {
        use ReportKind::{Disown, Import, Inventory, InventoryEnd, Merge, Sale, Unknown, UnknownEnd};
        let is_earlier = held.at < other.at;

        match (other.kind, held.kind) {
            (_, ReportKind::Upcoming) => false,
            (Disown, Import) => held.at <= other.at,
            // Once its row is imported again, it is known to end no other row.
            (UnknownEnd, Import) => is_earlier && self.of_kind(Import).all(|row| row.end != Some(other.at)),
            (Disown | UnknownEnd, _) | (InventoryEnd, Inventory | Unknown | Merge) => is_earlier,
            (InventoryEnd, Sale) => {
                self.of_kind(Inventory).any(|start| start.follows(held) && start.at <= other.at)
            }
            (Import, Import) => false,
            // A late row about an earlier sale says nothing about this one.
            (Import, Sale) => other
                .end
                .is_some_and(|end| self.sale_behind(other).map_or(held.at < end, |sale| sale.at >= held.at)),
            (Import, _) => other.end.is_some_and(|end| held.at < end),
            _ => false,
        }
    }

    /// The sale that a report of the operator's confirms.
    fn sale_behind(&self, report: &Report) -> Option<&Report> {
        let on_its_day = self.of_kind(ReportKind::Sale).find(|sale| report.is_date && sale.day == report.day);
        on_its_day.or_else(|| self.of_kind(ReportKind::Sale).rfind(|sale| report.follows(sale)))
    }

    /// A report without an end has that of its sale. If it is dated even later, it lasts as long as the sale did.
    fn end_from_sale(&self, report: &Report) -> Option<Timestamp> {
        if !matches!(report.kind, ReportKind::Import | ReportKind::Event | ReportKind::Inventory) {
            return None;
        }

        let sale = self.sale_behind(report).filter(|sale| !sale.is_instant())?;
        let end = sale.end?;
        Some(if report.at < end { end } else { report.at.plus_ms(end.since_ms(sale.at)) })
    }

    /// Removes the oldest report that decides neither ownership nor a day of purchase, or else the last upcoming one. What it has
    /// ended stays ended.
    fn evict_one(&mut self, now: Timestamp) {
        let first = self.covering(now).last();
        let longest =
            self.covering(now).max_by_key(|report| self.end_of(report, now).unwrap_or(Timestamp::MAX));
        let days = self.purchase_days();
        let is_needed = |report: &Report| {
            if report.kind.is_end() || report.kind == ReportKind::Tag {
                return self.of_kind(report.kind).next_back() == Some(report);
            }
            let last_of_day = self.0.iter().rfind(|other| other.day == report.day && self.is_purchase(other));
            [first, longest, last_of_day.filter(|last| days.contains(&last.day))].contains(&Some(report))
        };
        let needless = self.0.iter().position(|report| !report.is_upcoming() && !is_needed(report));
        let evicted_ix = needless.or_else(|| self.0.iter().rposition(Report::is_upcoming)).unwrap_or(0);

        let before = self.clone();
        self.0.remove(evicted_ix);
        for ix in 0..self.0.len() {
            let report = self.0[ix];
            let end = before.end_of(&report, now);
            if !report.kind.is_end() && end != self.end_of(&report, now) {
                self.0[ix].end = end.map(|end| end.max(report.at));
            }
        }
    }
}
