//! Spreads deferred and paused messages over time, so that the end of quiet hours or of a pause causes no burst.
//!
//! A run's messages get slots at the run's rate, or closer together if they would otherwise be too late. A paused message is checked in
//! its slot, which also bounds the cost of a long pause. For a channel's backpressure, see `actors::serving::backlog`.

use crate::inputs::Turn;
use crate::policy::windows::next_quiet_start;
use crate::sending::SendingMut;
use crate::state::{Customer, DeferredRequest};
use playbook::Name;
use playbook::base::decision_request::{DecisionRequest, OfferFilter};
use playbook::base::hold::Hold;
use playbook::base::send_slots::SlotRequest;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::lawful::is_service;

/// How many paused marketing messages that belong to no run a node checks per second: a quarter of its default timer rate.
const PAUSE_CHECKS_PER_SECOND: f64 = 500.0;
/// Slots leave the last tenth of the available time free, for timers that fire late.
const RESERVE_DIVISOR: i64 = 10;

/// A message, request or journey step that a sending pause stops.
#[derive(Clone, Copy)]
pub(crate) struct PausedWork<'a> {
    /// Seeds the jitter.
    pub key: &'a str,
    pub request: Option<&'a DecisionRequest>,
    pub purpose: Option<&'a str>,
    pub give_up_at: Timestamp,
}

impl<'a> PausedWork<'a> {
    pub fn for_request(key: &'a str, request: &'a DecisionRequest, give_up_at: Timestamp) -> Self {
        PausedWork { key, request: Some(request), purpose: request.purpose.as_deref(), give_up_at }
    }

    /// A journey step, which is checked at least once a day.
    pub fn for_step(key: &'a str, purpose: &'a str, now: Timestamp) -> Self {
        PausedWork { key, request: None, purpose: Some(purpose), give_up_at: now.plus_ms(DAY_MS) }
    }
}

impl SendingMut<'_> {
    /// Defers a request. That of a run moves to a free slot before `latest`.
    pub(crate) fn defer_in_slot(&mut self, deferred: DeferredRequest, latest: Timestamp, turn: Turn<'_>) {
        let slot = self.book_run_slot(&deferred.request, deferred.next_at, latest, turn);
        self.outbox_mut().defer(DeferredRequest { next_at: slot.unwrap_or(deferred.next_at), ..deferred });
    }
}

impl Customer {
    /// When to check again whether a pause has ended. Service messages that belong to no run need no slot.
    pub(crate) fn next_pause_check(&self, hold: &Hold, work: PausedWork<'_>, turn: Turn<'_>) -> Timestamp {
        let PausedWork { key, request, purpose, give_up_at: latest } = work;
        let earliest = hold.next_check_at(key, turn.now).min(latest);
        match request.and_then(|request| self.book_run_slot(request, earliest, latest, turn)) {
            Some(slot) => slot,
            None if purpose.is_some_and(is_service) => earliest,
            None => {
                let per_second = PAUSE_CHECKS_PER_SECOND;
                book(SlotRequest { key: &Name::default(), per_second, earliest, latest }, turn)
            }
        }
    }

    /// Returns `None` unless the request is that of a run with a rate.
    fn book_run_slot(
        &self,
        request: &DecisionRequest,
        earliest: Timestamp,
        latest: Timestamp,
        turn: Turn<'_>,
    ) -> Option<Timestamp> {
        let params = request.run.as_ref().filter(|params| params.per_second > 0)?;
        let per_second = f64::from(params.per_second) * turn.active.send_slots.as_ref()?.node_share();
        let playbook = &turn.active.playbook;
        let zone = self.zone(playbook, turn.now);
        let quiet_starts =
            playbook.quiet_hours.iter().filter_map(|hours| next_quiet_start(hours, earliest, &zone));
        let offers = match &request.offer_filter {
            Some(OfferFilter::Offers(ids)) => &ids[..],
            _ => &[],
        };
        let offer_ends = offers.iter().filter_map(|id| playbook.offer(id)?.valid.to());
        let run_end = turn.active.holds.deadline(&params.run).map(|deadline| deadline.at);
        let ends = quiet_starts.chain(offer_ends).chain(run_end);
        let latest = ends.filter(|end| *end > earliest).fold(latest, Timestamp::min);
        Some(book(SlotRequest { key: &params.run, per_second, earliest, latest }, turn))
    }
}

fn book(request: SlotRequest<'_>, turn: Turn<'_>) -> Timestamp {
    // A turn that lacks a lookup is applied again, and books then.
    let Some(slots) = turn.active.send_slots.as_ref().filter(|_| !turn.has_missing_lookups()) else {
        return request.earliest;
    };
    let reserve_ms = request.latest.since_ms(request.earliest).max(0) / RESERVE_DIVISOR;
    slots.book(SlotRequest { latest: request.latest.plus_ms(-reserve_ms), ..request })
}
