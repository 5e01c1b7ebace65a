//! A simple, slow reference model of caps, independent of the implementation.
//!
//! It keeps all contacts and receipts and recounts on every query. Calendar windows are compared by the name of the day, week,
//! month or quarter, not by their bounds. The functions below restate its playbook, `caps_model.yaml`.

use jiff::tz::TimeZone;
use playbook::Timestamp;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use std::collections::{BTreeMap, BTreeSet};

/// What may be wrong with a model on purpose, to show that the comparison sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    None,
    KeepsSlotsOfTheFailed,
    KnowsUtcOnly,
    ForgetsTheLine,
    CountsWhatWasShownEverywhere,
    CapsRegulatoryNotices,
    TrustsTheTimeOfReading,
    ReadsInputsOfToday,
    ForgetsTheProvider,
    OneContactTooMany,
}

/// The part of a contact that caps look at.
#[derive(Clone, Debug)]
pub struct Sent {
    pub offer: String,
    pub channel: String,
    pub line: Option<String>,
    pub direction: Direction,
    pub reserved_at: Timestamp,
    pub expires_at: Timestamp,
    /// The customer was prepaid when the slot was taken.
    pub prepaid: bool,
    pub receipts: Vec<(ResponseKind, Timestamp)>,
}

/// A contact that is asked about.
#[derive(Clone, Copy, Debug)]
pub struct CapQuery<'a> {
    pub now: Timestamp,
    pub life_ms: i64,
    pub line: Option<&'a str>,
}

#[derive(Clone, Copy)]
pub enum Span {
    Day,
    Week,
    Month,
    Quarter,
    Rolling(i64),
}

pub struct ModelCap {
    pub id: &'static str,
    pub about: fn(&Sent) -> bool,
    pub by_line: bool,
    pub limit: u32,
    pub window: Span,
    pub shown: bool,
}

fn purpose(sent: &Sent) -> &'static str {
    match sent.offer.as_str() {
        "help" => "service",
        "notice" => "regulatory",
        _ => "marketing",
    }
}

fn marketing(sent: &Sent) -> bool {
    purpose(sent) == "marketing"
}

pub const CAPS: [ModelCap; 11] = [
    ModelCap { id: "month3", about: marketing, by_line: false, limit: 3, window: Span::Month, shown: false },
    ModelCap {
        id: "sms-day",
        about: |sent| sent.channel == "sms",
        by_line: false,
        limit: 2,
        window: Span::Day,
        shown: false,
    },
    ModelCap {
        id: "email-week",
        about: |sent| sent.channel == "email" && marketing(sent),
        by_line: false,
        limit: 2,
        window: Span::Week,
        shown: false,
    },
    ModelCap {
        id: "plan-quarter",
        about: |sent| sent.offer.starts_with("plan-"),
        by_line: false,
        limit: 5,
        window: Span::Quarter,
        shown: true,
    },
    ModelCap {
        id: "chat-roll",
        about: |sent| sent.channel == "chat" || sent.channel == "miniapp",
        by_line: false,
        limit: 2,
        window: Span::Rolling(7 * DAY_MS),
        shown: false,
    },
    ModelCap {
        id: "help-roll",
        about: |sent| purpose(sent) == "service",
        by_line: false,
        limit: 1,
        window: Span::Rolling(36 * HOUR_MS),
        shown: false,
    },
    ModelCap {
        id: "line-roll",
        about: marketing,
        by_line: true,
        limit: 1,
        window: Span::Rolling(3 * DAY_MS),
        shown: false,
    },
    ModelCap { id: "line-month", about: |_| true, by_line: true, limit: 4, window: Span::Month, shown: true },
    ModelCap {
        id: "app-day",
        about: |sent| sent.channel == "app",
        by_line: false,
        limit: 4,
        window: Span::Day,
        shown: true,
    },
    ModelCap {
        id: "prepaid-roll",
        about: |sent| sent.prepaid && marketing(sent),
        by_line: false,
        limit: 1,
        window: Span::Rolling(10 * DAY_MS),
        shown: false,
    },
    ModelCap {
        id: "cafe-quarter",
        about: |sent| sent.offer == "coupon",
        by_line: false,
        limit: 1,
        window: Span::Quarter,
        shown: false,
    },
];

/// Everything that ever happened to one customer.
pub struct Model {
    pub zone: TimeZone,
    pub flaw: Defect,
    pub contacts: Vec<Sent>,
    /// The customer is prepaid now.
    pub prepaid: bool,
}

impl Model {
    /// Whether a cap speaks of a contact.
    pub fn counts(&self, cap: &ModelCap, sent: &Sent) -> bool {
        let mut sent = sent.clone();
        if self.flaw == Defect::ReadsInputsOfToday {
            sent.prepaid = self.prepaid;
        }
        if self.flaw == Defect::ForgetsTheProvider && sent.channel == "miniapp" {
            sent.channel = "other".into();
        }
        let capped = purpose(&sent) != "regulatory" || self.flaw == Defect::CapsRegulatoryNotices;
        let direction = sent.direction == Direction::Outbound
            || cap.shown
            || self.flaw == Defect::CountsWhatWasShownEverywhere;
        capped && direction && (cap.about)(&sent)
    }

    /// Used and limit, for a contact sent within the asked time.
    pub fn used(&self, cap: &ModelCap, query: CapQuery<'_>) -> u32 {
        let all: Vec<&Sent> =
            self.contacts.iter().filter(|sent| self.holds(sent) && self.counts(cap, sent)).collect();
        if !cap.by_line || self.flaw == Defect::ForgetsTheLine {
            return self.used_among(&all, cap, query);
        }
        let mut lines: BTreeSet<Option<&str>> = all.iter().map(|sent| sent.line.as_deref()).collect();
        lines.insert(None);
        if query.line.is_some() {
            lines = BTreeSet::from([query.line]);
        }
        let on_line = |line: Option<&str>| {
            let some: Vec<&Sent> = all
                .iter()
                .copied()
                .filter(|sent| sent.line.is_none() || sent.line.as_deref() == line)
                .collect();
            self.used_among(&some, cap, query)
        };
        lines.into_iter().map(on_line).max().unwrap_or(0)
    }

    /// When the cap has room again, assuming no further receipts; `None` if it has room now.
    pub fn next_free(&self, cap: &ModelCap, query: CapQuery<'_>) -> Option<Timestamp> {
        let full = |now: Timestamp| self.used(cap, CapQuery { now, ..query }) >= self.limit(cap);
        if !full(query.now) {
            return None;
        }
        match cap.window {
            // Contacts only ever leave a rolling window while time goes on: halve the way to the answer.
            Span::Rolling(length_ms) => {
                let mut taken = query.now.ms();
                let mut free = query.now.ms() + length_ms + 60 * DAY_MS;
                while free - taken > 1 {
                    let middle = taken + (free - taken) / 2;
                    if full(Timestamp::from_ms(middle)) {
                        taken = middle;
                    } else {
                        free = middle;
                    }
                }
                Some(Timestamp::from_ms(free))
            }
            // Day by day, at the first moment of each.
            _ => {
                let mut day = self.zone().to_datetime(query.now.to_jiff()).date();
                loop {
                    day = day.tomorrow().ok()?;
                    let first = Timestamp::from(day.to_zoned_datetime(self.zone()).ok()?.timestamp());
                    if !full(first) {
                        return Some(first);
                    }
                }
            }
        }
    }

    /// The most contacts that any window of the cap holds, or may come to hold, on any line.
    pub fn fullest(&self, cap: &ModelCap) -> usize {
        let all: Vec<&Sent> =
            self.contacts.iter().filter(|sent| self.holds(sent) && self.counts(cap, sent)).collect();
        let lines: BTreeSet<Option<&str>> = if cap.by_line {
            all.iter().map(|sent| sent.line.as_deref()).collect()
        } else {
            BTreeSet::from([None])
        };
        let of_line = |line: Option<&str>| {
            let mine = |sent: &&&Sent| !cap.by_line || sent.line.is_none() || sent.line.as_deref() == line;
            self.fullest_of(&all.iter().filter(mine).copied().collect::<Vec<_>>(), cap.window)
        };
        lines.into_iter().map(of_line).max().unwrap_or(0)
    }

    pub fn limit(&self, cap: &ModelCap) -> u32 {
        cap.limit + u32::from(self.flaw == Defect::OneContactTooMany)
    }

    fn fullest_of(&self, all: &[&Sent], window: Span) -> usize {
        match window {
            Span::Rolling(length_ms) => {
                let spans: Vec<_> = all.iter().map(|sent| self.span(sent)).collect();
                // A window can be moved until it begins with the last moment of one of its contacts.
                let holds = |begin: &Timestamp| {
                    spans
                        .iter()
                        .filter(|(first, last)| last >= begin && *first < begin.plus_ms(length_ms))
                        .count()
                };
                spans.iter().map(|(_, last)| holds(last)).max().unwrap_or(0)
            }
            _ => {
                let mut names: BTreeMap<String, usize> = BTreeMap::new();
                for sent in all {
                    for name in self.names(self.span(sent), window) {
                        *names.entry(name).or_default() += 1;
                    }
                }
                names.into_values().max().unwrap_or(0)
            }
        }
    }

    fn used_among(&self, all: &[&Sent], cap: &ModelCap, query: CapQuery<'_>) -> u32 {
        let used = match cap.window {
            Span::Rolling(length_ms) => {
                all.iter().filter(|sent| self.span(sent).1.plus_ms(length_ms) > query.now).count()
            }
            window => {
                let asked = (query.now, query.now.plus_ms(query.life_ms - 1));
                let spans: Vec<BTreeSet<String>> =
                    all.iter().map(|sent| self.names(self.span(sent), window)).collect();
                let holding = |name: &String| spans.iter().filter(|names| names.contains(name)).count();
                self.names(asked, window).iter().map(holding).max().unwrap_or(0)
            }
        };
        used as u32
    }

    /// First and last moment at which it was, or may yet be, sent.
    fn span(&self, sent: &Sent) -> (Timestamp, Timestamp) {
        use ResponseKind::{Accepted, Clicked, Delivered, Ignored, Rejected, Seen};
        let receipt_time = |kinds: &[ResponseKind]| {
            let times = sent.receipts.iter().filter(|(kind, _)| kinds.contains(kind)).map(|(_, at)| *at);
            times.min().map(|at| at.max(sent.reserved_at))
        };
        let by_receipt = receipt_time(&[ResponseKind::Sent]);
        let by_reading = receipt_time(&[Delivered, Seen, Clicked, Accepted, Rejected, Ignored]);
        let last = sent.expires_at.plus_ms(-1);
        match (by_receipt, by_reading) {
            (Some(at), other) => (at.min(other.unwrap_or(at)), at.min(other.unwrap_or(at))),
            (None, Some(by)) if self.flaw == Defect::TrustsTheTimeOfReading => (by, by),
            (None, Some(by)) => (sent.reserved_at, by.min(last)),
            (None, None) => (sent.reserved_at, last),
        }
    }

    fn holds(&self, sent: &Sent) -> bool {
        use ResponseKind::{Accepted, Cancelled, Clicked, Delivered, Expired, Failed, Rejected, Seen};
        let has_receipt = |kinds: &[ResponseKind]| sent.receipts.iter().any(|(kind, _)| kinds.contains(kind));
        let arrived = has_receipt(&[Delivered, Seen, Clicked, Accepted, Rejected]);
        arrived || !has_receipt(&[Failed, Expired, Cancelled]) || self.flaw == Defect::KeepsSlotsOfTheFailed
    }

    /// The names of all days (weeks, ...) that a stretch of time touches. No day is shorter than the steps.
    fn names(&self, (first, last): (Timestamp, Timestamp), window: Span) -> BTreeSet<String> {
        let mut names = BTreeSet::from([self.name(last, window)]);
        let mut at = first;
        while at < last {
            names.insert(self.name(at, window));
            at = at.plus_ms(8 * HOUR_MS);
        }
        names
    }

    fn name(&self, at: Timestamp, window: Span) -> String {
        let date = self.zone().to_datetime(at.to_jiff()).date();
        match window {
            Span::Day => format!("{date}"),
            Span::Week => {
                let week = date.iso_week_date();
                format!("{}-W{}", week.year(), week.week())
            }
            Span::Month => format!("{}-{}", date.year(), date.month()),
            Span::Quarter => format!("{}-Q{}", date.year(), (date.month() + 2) / 3),
            Span::Rolling(_) => String::new(),
        }
    }

    fn zone(&self) -> TimeZone {
        match self.flaw {
            Defect::KnowsUtcOnly => TimeZone::UTC,
            _ => self.zone.clone(),
        }
    }
}
