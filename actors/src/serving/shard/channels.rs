//! A turn's view of the channels' queues. A scan's turn that finds no room is discarded and repeated; any other parks its message.

use crate::serving::backlog::{Room, Urgency};
use crate::serving::call::{CallPriority, CustomerCall};
use crate::serving::shared::SharedState;
use engine::forecast::run_hours;
use engine::inputs::ChannelState;
use engine::state::sending::parking::{Admission, Lane, ProbeGroup};
use engine::state::sending::wait::WaitReason;
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Playbook, Timestamp};
use std::cell::Cell;
use std::fmt;

pub(super) struct TurnChannels<'a> {
    shared: &'a SharedState,
    command: &'a Command,
    priority: CallPriority,
    now: Timestamp,
    wait: Cell<Option<WaitReason>>,
}

impl<'a> TurnChannels<'a> {
    pub fn new(shared: &'a SharedState, call: &'a CustomerCall, now: Timestamp) -> Self {
        TurnChannels { shared, command: &call.command, priority: call.priority, now, wait: Cell::default() }
    }

    /// Why the turn is to be discarded. That includes a run's turn that was under way when long quiet hours began.
    pub fn find_wait(&self, outcome: &Outcome, playbook: &Playbook) -> Option<WaitReason> {
        let is_outlasted = outcome.has_new_unsent
            && matches!(self.command, Command::Decide(request)
                if request.run.is_some() && run_hours::wait_until(request, playbook, self.now, self.now).is_some());
        self.wait.get().or(is_outlasted.then_some(WaitReason::QueueFull))
    }

    fn is_from_scan(&self) -> bool {
        match self.command {
            Command::Decide(request) => request.run.is_some(),
            command => matches!(command, Command::EnterJourney(_) | Command::Revive(_)),
        }
    }

    /// A scan whose customers may have other channels goes on during an outage.
    fn waits_for_gateway(&self, channel: &Name) -> bool {
        match self.command {
            Command::Decide(request) => request.channel == *channel,
            command => !matches!(command, Command::EnterJourney(_)),
        }
    }

    fn urgency(&self, channel: &Name, group: &ProbeGroup) -> Urgency {
        match self.command {
            Command::Unpark(place) if place.channel == *channel => Urgency::Backlog,
            Command::Timer(_) | Command::MoveStage(_) => Urgency::Backlog,
            _ if self.is_from_scan() => Urgency::Backlog,
            _ if self.priority == CallPriority::Bulk => {
                self.shared.backlog().urgency_in_batch(channel, group)
            }
            _ => Urgency::Live,
        }
    }

    fn find_room(
        &self,
        channel: &Name,
        lane: Lane,
        group: &ProbeGroup,
        urgency: Urgency,
    ) -> Result<Room, WaitReason> {
        let backlog = self.shared.backlog();
        let is_from_scan = self.is_from_scan();
        // Its room has been kept, but its group may have been unknown.
        if matches!(self.command, Command::Unpark(place) if place.channel == *channel) {
            return match backlog.with_breaker(channel, |breaker| breaker.probe_at(group, self.now)) {
                Some(probe_at) if self.now < probe_at => Err(WaitReason::GatewayDown),
                probe_at => Ok(probe_at.map_or(Room::Free, Room::Probe)),
            };
        }
        let room = backlog.find_room(channel, lane, group, urgency, self.now)?;

        let yields_to = |parked: Lane| {
            if is_from_scan { parked <= lane } else { lane == Lane::Marketing && parked < lane }
        };
        let first_lane = backlog.parked.lock().first_lane(channel);
        // Behind an open breaker, what is parked can't leave either.
        if first_lane.is_some_and(yields_to) && !backlog.with_breaker(channel, |breaker| breaker.is_open()) {
            return Err(WaitReason::QueueFull);
        }
        Ok(room)
    }
}

impl ChannelState for TurnChannels<'_> {
    fn admit(&self, channel: &Name, lane: Lane, group: ProbeGroup) -> Result<Admission, WaitReason> {
        let urgency = self.urgency(channel, &group);
        let room = self.find_room(channel, lane, &group, urgency).inspect_err(|congestion| {
            if self.is_from_scan()
                && (*congestion == WaitReason::QueueFull || self.waits_for_gateway(channel))
            {
                self.wait.set(Some(*congestion));
            }
        })?;
        let is_backlog = urgency == Urgency::Backlog && ClusterVersion::V7.is_active();
        Ok(Admission { group, is_probe: room != Room::Free, is_backlog })
    }

    fn is_outstanding(&self, key: &str, attempt: u32) -> bool {
        let is_reported = matches!(self.command, Command::Dispatched(report) if report.contact_id == key && report.attempt == attempt);
        !is_reported && self.shared.backlog().is_outstanding(key, attempt, self.now)
    }
}

impl fmt::Debug for TurnChannels<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TurnChannels")
    }
}
