//! Frequency caps: how many contacts count, and when the next one becomes possible.
//!
//! Invariant I4: no cap is ever exceeded. An unsent contact counts in every window in which it could be sent. For example, one reserved
//! just before the end of a month counts in both months until its send time is known.

use crate::effects::CapUse;
use crate::policy::windows::{calendar_window, next_calendar_windows};
use crate::profile::context::ContactInputs;
use crate::state::{Contact, ContactEntry, Customer};
use jiff::tz::TimeZone;
use playbook::base::decision_request::Direction;
use playbook::contact_rules::{Cap, CapSubject, CapWindow, CountedContacts};
use playbook::{Name, Timestamp, Vocabulary};

/// The interval in which a contact reserved now may be sent.
#[derive(Clone, Copy, Debug)]
pub struct SendingSpan {
    /// The current time.
    pub from: Timestamp,
    /// The end of the interval, exclusive.
    pub until: Timestamp,
}

/// The slot that a new contact needs under the caps.
#[derive(Clone, Copy, Debug)]
pub struct RequestedSlot<'a> {
    /// When the contact may be sent.
    pub sending: SendingSpan,
    /// The target line; `None` for any line.
    pub line: Option<&'a Name>,
    pub zone: &'a TimeZone,
    pub vocabulary: &'a Vocabulary,
}

/// A contact that counts in a cap.
#[derive(Clone, Copy)]
struct TakenSlot<'a> {
    /// First and last moment at which it was, or may yet be, sent.
    span: (Timestamp, Timestamp),
    /// The target line; `None` for any line.
    line: Option<&'a Name>,
}

/// A cap's usage for the requested slot.
///
/// `claimant` is the contact that wants the slot, if it exists. It does not count against itself, and once it is reserved, neither do
/// unsent contacts that were reserved after it.
pub fn cap_use(
    cap: &Cap,
    customer: &Customer,
    slot: RequestedSlot<'_>,
    claimant: Option<&Contact>,
) -> CapUse {
    let history = &customer.contacts;
    let id = Name::clone(&cap.id);
    if let Some(summary) = history.findings() {
        let usage = summary.caps.iter().find(|usage| usage.cap == cap.id);
        let (used, next_free_at) = usage.map_or((0, None), |usage| (usage.used, usage.next_free_at));
        return CapUse { id, used, limit: cap.limit, next_free_at };
    }

    let taken_slots = match claimant {
        Some(claimant) if history.get(&claimant.id).is_some() => {
            collect_taken_slots(cap, customer, slot, |other| {
                !other.has_id(&claimant.id) && (other.progress.sent_at.is_some() || other.is_before(claimant))
            })
        }
        _ => collect_taken_slots(cap, customer, slot, |_| true),
    };
    let used = peak_usage(cap, &taken_slots, slot);
    let next_free_at = if used >= cap.limit { next_free(cap, &taken_slots, slot) } else { None };
    CapUse { id, used, limit: cap.limit, next_free_at }
}

/// The slots of the contacts that count against a cap and satisfy `include`.
fn collect_taken_slots<'a>(
    cap: &'a Cap,
    customer: &'a Customer,
    slot: RequestedSlot<'a>,
    include: impl Fn(&ContactEntry<'a>) -> bool,
) -> Vec<TakenSlot<'a>> {
    let history = &customer.contacts;
    let vocabulary = slot.vocabulary;
    let span = |entry: &ContactEntry<'a>| {
        let counted_at = customer.future_contacts.counted_at(entry.progress.reserved_at, slot.sending.from);
        counted_at.map_or_else(|| entry.progress.span(), |at| (at, at))
    };
    let to_slot = |entry: ContactEntry<'a>| {
        let occupies_slot = entry.progress.holds_slot() && include(&entry);
        occupies_slot.then(|| TakenSlot { span: span(&entry), line: entry.subject.line.as_ref() })
    };
    if cap.matches.reads_clock() {
        history.entries().filter(|entry| counts_against(cap, entry, vocabulary)).filter_map(to_slot).collect()
    } else {
        let matching = history.filter_by_subject(move |contact| {
            counts_against(cap, &ContactEntry::from_contact(contact), vocabulary)
        });
        matching.filter_map(to_slot).collect()
    }
}

/// Whether a contact counts in a cap. Where the cap's rule reads what a contact does not store, the result from the moment
/// of its reservation is used. Regulatory messages never count.
pub(crate) fn counts_against(cap: &Cap, entry: &ContactEntry<'_>, vocabulary: &Vocabulary) -> bool {
    let contact = entry.subject;
    if !is_capped(&contact.purpose)
        || (cap.counts == CountedContacts::Reserved && contact.direction == Direction::Inbound)
    {
        return false;
    }
    if is_evaluated_on_reservation(cap) {
        return contact.matched_caps.contains(&cap.id);
    }
    ContactInputs::from_entry(entry, vocabulary).may_match(&cap.matches)
}

/// Whether the cap's rule must be evaluated when the contact is reserved.
pub fn is_evaluated_on_reservation(cap: &Cap) -> bool {
    let rule = &cap.matches;
    rule.reads_tags().next().is_some() || rule.reads_history() || rule.reads_request()
}

/// Regulatory messages are exempt from caps. Each cap's rule decides whether it covers service messages.
pub fn is_capped(purpose: &str) -> bool {
    purpose != "regulatory"
}

/// The highest contact count in any window and on any line that the requested contact could use.
fn peak_usage(cap: &Cap, taken_slots: &[TakenSlot<'_>], slot: RequestedSlot<'_>) -> u32 {
    match cap.subject {
        CapSubject::Customer | CapSubject::OfferTotal | CapSubject::Shared(_) => {
            usage_in_window(cap.window, taken_slots, slot)
        }
        CapSubject::Line => {
            let mut lines: Vec<Option<&Name>> = match slot.line {
                Some(line) => vec![Some(line)],
                None => taken_slots.iter().map(|taken| taken.line).chain([None]).collect(),
            };
            lines.sort_unstable();
            lines.dedup();
            let slots_on_line = |line: Option<&Name>| -> Vec<TakenSlot<'_>> {
                let is_on_line = |taken: &&TakenSlot<'_>| taken.line.is_none() || taken.line == line;
                taken_slots.iter().filter(is_on_line).copied().collect()
            };
            lines
                .into_iter()
                .map(|line| usage_in_window(cap.window, &slots_on_line(line), slot))
                .max()
                .unwrap_or(0)
        }
    }
}

fn usage_in_window(window: CapWindow, taken_slots: &[TakenSlot<'_>], slot: RequestedSlot<'_>) -> u32 {
    let sending = slot.sending;
    match window {
        CapWindow::Rolling { length_ms } => {
            let is_in_window = |taken: &&TakenSlot<'_>| taken.span.1.plus_ms(length_ms) > sending.from;
            taken_slots.iter().filter(is_in_window).count() as u32
        }
        CapWindow::Lifetime => taken_slots.len() as u32,
        CapWindow::Calendar(unit) => {
            let last = sending.until.plus_ms(-1).max(sending.from);
            let (mut from, mut to) = calendar_window(unit, sending.from, slot.zone);
            let mut peak = 0;
            loop {
                let inside = taken_slots.iter().filter(|taken| taken.span.0 < to && taken.span.1 >= from);
                peak = peak.max(inside.count());
                if to > last {
                    return peak as u32;
                }
                (from, to) = calendar_window(unit, to, slot.zone);
            }
        }
    }
}

/// A contact's 24-hour lifetime overlaps at most three calendar days, when the middle one has 23 hours.
const WINDOWS_PER_CONTACT_MAX: usize = 3;

/// When the cap next has room, absent further changes: when a window ends or a contact drops out of it.
fn next_free(cap: &Cap, taken_slots: &[TakenSlot<'_>], slot: RequestedSlot<'_>) -> Option<Timestamp> {
    let sending = slot.sending;
    let lifetime_ms = sending.until.since_ms(sending.from);
    let has_room = |at: &Timestamp| {
        let sending = SendingSpan { from: *at, until: at.plus_ms(lifetime_ms) };
        peak_usage(cap, taken_slots, RequestedSlot { sending, ..slot }) < cap.limit
    };
    if cap.limit == 0 {
        return None;
    }
    match cap.window {
        CapWindow::Rolling { length_ms } => {
            let expiries = taken_slots.iter().map(|taken| taken.span.1.plus_ms(length_ms));
            let mut moments: Vec<Timestamp> = expiries.filter(|at| *at > sending.from).collect();
            moments.sort_unstable();
            // Binary search is valid because contacts only ever drop out of the window.
            let first = moments.partition_point(|at| !has_room(at));
            moments.get(first).copied()
        }
        CapWindow::Lifetime => None,
        // Every full window contains a contact, so the number of contacts bounds the search.
        CapWindow::Calendar(unit) => {
            let windows_max = WINDOWS_PER_CONTACT_MAX * (taken_slots.len() + 1);
            next_calendar_windows(unit, sending.from, slot.zone).take(windows_max).find(has_room)
        }
    }
}
