//! Frequency caps: how many contacts count, and when the next one becomes possible.
//!
//! I4: no cap is ever exceeded. A contact that may yet be sent counts in every window that it may be sent in: one
//! reserved just before midnight at the end of a month counts in both months until it is known when it left.

use crate::customer::contact_history::{Contact, ContactEntry, ContactHistory};
use crate::decision::context::{CaseFacts, ContactFacts};
use crate::decision::totals::is_total;
use crate::decision::windows::{calendar_window, next_calendar_windows};
use crate::decision::{Basis, CapUse};
use jiff::tz::TimeZone;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::contact_rules::{Cap, CapSubject, CapWindow, CountedContacts};
use playbook::fields::REMEMBERED;
use playbook::{Rule, Vocabulary};

/// The stretch in which a contact that is reserved now may be sent.
#[derive(Clone, Copy, Debug)]
pub struct SendingSpan {
    /// Now.
    pub from: Timestamp,
    /// It must not be sent at or after this.
    pub until: Timestamp,
}

/// The slot that is asked for.
#[derive(Clone, Copy, Debug)]
pub struct RequestedSlot<'a> {
    /// When the contact may be sent.
    pub sending: SendingSpan,
    /// To which line; `None`: whichever.
    pub line: Option<&'a Name>,
    pub zone: &'a TimeZone,
    pub words: &'a Vocabulary,
}

/// A contact that counts in a cap.
#[derive(Clone, Copy)]
struct TakenSlot<'a> {
    /// First and last moment at which it was, or may yet be, sent.
    span: (Timestamp, Timestamp),
    /// To which line; `None`: whichever.
    line: Option<&'a Name>,
}

/// How far a cap is used for the slot that is asked for.
pub fn cap_use(cap: &Cap, history: &ContactHistory, slot: RequestedSlot<'_>) -> CapUse {
    let (used, next_free_at) = match history.findings() {
        Some(findings) => {
            let found = findings.caps.iter().find(|found| found.cap == cap.id);
            found.map_or((0, None), |found| (found.used, found.next_free_at))
        }
        None => {
            let counting = counting(cap, history, slot.words, |_| true);
            let used = used_at(cap, &counting, slot);
            (used, (used >= cap.limit).then(|| next_free(cap, &counting, slot)).flatten())
        }
    };
    CapUse { id: Name::clone(&cap.id), used, limit: cap.limit, next_free_at }
}

/// The use of a cap that other contacts have already filled; `None` where it has room for this contact, or does not match it.
/// Contacts that were sent or reserved earlier count first. One that is not reserved yet comes last.
pub fn find_cap_filled_by_others(
    cap: &Cap,
    history: &ContactHistory,
    contact: &Contact,
    slot: RequestedSlot<'_>,
) -> Option<CapUse> {
    if is_total(cap) || !counts(cap, &ContactEntry::from_contact(contact), slot.words) {
        return None;
    }
    let is_reserved = history.get(&contact.id).is_some();
    let is_first = |other: &ContactEntry<'_>| {
        !is_reserved || other.progress.sent_at.is_some() || other.is_before(contact)
    };
    let is_meant = |other: &ContactEntry<'_>| !other.has_id(&contact.id) && is_first(other);
    let counting = counting(cap, history, slot.words, is_meant);
    let used = used_at(cap, &counting, slot);
    (used >= cap.limit).then(|| CapUse {
        id: Name::clone(&cap.id),
        used,
        limit: cap.limit,
        next_free_at: next_free(cap, &counting, slot),
    })
}

/// The contacts that count in a cap, and are meant.
fn counting<'a>(
    cap: &'a Cap,
    history: &'a ContactHistory,
    words: &'a Vocabulary,
    is_meant: impl Fn(&ContactEntry<'a>) -> bool,
) -> Vec<TakenSlot<'a>> {
    let taken = |one: ContactEntry<'a>| {
        let holds = one.progress.holds_slot() && is_meant(&one);
        holds.then(|| TakenSlot { span: one.progress.span(), line: one.subject.line.as_ref() })
    };
    match cap.matches.reads_clock() {
        true => history.entries().filter(|one| counts(cap, one, words)).filter_map(taken).collect(),
        false => {
            let of_cap = history
                .filter_by_subject(move |contact| counts(cap, &ContactEntry::from_contact(contact), words));
            of_cap.filter_map(taken).collect()
        }
    }
}

/// Whether a contact counts in a cap. Where the cap's rule reads what a contact does not store, the result from the moment
/// of its reservation is used. Regulatory messages never count.
pub(crate) fn counts(cap: &Cap, one: &ContactEntry<'_>, words: &Vocabulary) -> bool {
    let contact = one.subject;
    if !is_capped(&contact.purpose)
        || (cap.counts == CountedContacts::Reserved && contact.direction == Direction::Inbound)
    {
        return false;
    }
    if is_evaluated_on_reservation(cap) {
        return contact.matched_caps.contains(&cap.id);
    }
    ContactFacts::of_entry(one, words).may_be_meant_by(&cap.matches)
}

/// Whether the cap's rule has to be asked when the contact is reserved.
pub fn is_evaluated_on_reservation(cap: &Cap) -> bool {
    let rule = &cap.matches;
    let reads_moment = || rule.reads_context().iter().any(|path| !REMEMBERED.contains(&&**path));
    rule.reads_tags().next().is_some() || rule.reads_history() || reads_moment()
}

/// Regulatory messages have no caps; whether a cap is about service messages, its rule says.
pub fn is_capped(purpose: &str) -> bool {
    purpose != "regulatory"
}

/// Whether a protective rule (a cap's, quiet hours') is about this contact. Where tags may not be used, a rule that needs
/// one protects: not to be profiled must not mean to be contacted more.
pub fn binds(rule: &Rule, facts: &CaseFacts<'_>) -> bool {
    let blind = || facts.basis == Basis::ContextOnly && rule.is_profiling();
    rule.holds(facts).unwrap_or_else(blind)
}

/// The largest number of counting contacts in any window that the asked contact could fall into, on any line that it
/// could go to.
fn used_at(cap: &Cap, counting: &[TakenSlot<'_>], slot: RequestedSlot<'_>) -> u32 {
    match cap.subject {
        CapSubject::Customer | CapSubject::OfferTotal | CapSubject::Shared(_) => {
            used_in(cap.window, counting, slot)
        }
        CapSubject::Line => {
            let mut lines: Vec<Option<&Name>> = match slot.line {
                Some(line) => vec![Some(line)],
                None => counting.iter().map(|taken| taken.line).chain([None]).collect(),
            };
            lines.sort_unstable();
            lines.dedup();
            let on = |line: Option<&Name>| -> Vec<TakenSlot<'_>> {
                let same = |taken: &&TakenSlot<'_>| taken.line.is_none() || taken.line == line;
                counting.iter().filter(same).copied().collect()
            };
            lines.into_iter().map(|line| used_in(cap.window, &on(line), slot)).max().unwrap_or(0)
        }
    }
}

fn used_in(window: CapWindow, counting: &[TakenSlot<'_>], slot: RequestedSlot<'_>) -> u32 {
    let sending = slot.sending;
    match window {
        CapWindow::Rolling { length_ms } => {
            let reaches = |taken: &&TakenSlot<'_>| taken.span.1.plus_ms(length_ms) > sending.from;
            counting.iter().filter(reaches).count() as u32
        }
        CapWindow::Life => counting.len() as u32,
        CapWindow::Calendar(unit) => {
            let last = sending.until.plus_ms(-1).max(sending.from);
            let (mut from, mut to) = calendar_window(unit, sending.from, slot.zone);
            let mut most = 0;
            loop {
                let inside = counting.iter().filter(|taken| taken.span.0 < to && taken.span.1 >= from);
                most = most.max(inside.count());
                if to > last {
                    return most as u32;
                }
                (from, to) = calendar_window(unit, to, slot.zone);
            }
        }
    }
}

/// One contact reaches into three days at most: 24 hours around a day of 23.
const WINDOWS_OF_A_CONTACT_MAX: usize = 3;

/// When the cap next has room, absent further changes: when a window ends or a contact drops out of it.
fn next_free(cap: &Cap, counting: &[TakenSlot<'_>], slot: RequestedSlot<'_>) -> Option<Timestamp> {
    let sending = slot.sending;
    let life_ms = sending.until.since_ms(sending.from);
    let has_room = |at: &Timestamp| {
        let sending = SendingSpan { from: *at, until: at.plus_ms(life_ms) };
        used_at(cap, counting, RequestedSlot { sending, ..slot }) < cap.limit
    };
    if cap.limit == 0 {
        return None;
    }
    match cap.window {
        CapWindow::Rolling { length_ms } => {
            let leaves = counting.iter().map(|taken| taken.span.1.plus_ms(length_ms));
            let mut moments: Vec<Timestamp> = leaves.filter(|at| *at > sending.from).collect();
            moments.sort_unstable();
            // Once there is room it stays: contacts only ever leave.
            let first = moments.partition_point(|at| !has_room(at));
            moments.get(first).copied()
        }
        CapWindow::Life => None,
        // A window without room holds a contact: behind as many as all contacts can reach into there is room.
        CapWindow::Calendar(unit) => {
            let windows_max = WINDOWS_OF_A_CONTACT_MAX * (counting.len() + 1);
            next_calendar_windows(unit, sending.from, slot.zone).take(windows_max).find(has_room)
        }
    }
}
