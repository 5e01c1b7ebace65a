//! Journey execution: entry, steps and transitions.
//!
//! A step's effect and the customer's new position are saved in the same turn. For the stored state, see
//! [`crate::state::journey`].
//!
//! Journeys advance in the version that the customer entered, which a turn loads on demand (ADR 19):
//! `actors/src/serving/shard/definitions.rs`, `node/playbooks/src/versions/archive.rs`.

pub mod entry;
pub mod daily;
mod stages;
pub(crate) mod steps;
pub(crate) mod waits;
pub(crate) mod message;
pub(crate) mod question;
pub(crate) mod order;
pub(crate) mod offer;
pub(crate) mod queued;
pub(crate) mod exits;
mod late_goals;
pub(crate) mod merging;
pub mod change_version;

use crate::measurement::MeasurementMut;
use crate::orders::OrdersMut;
use crate::profile::ProfileMut;
use crate::sending::SendingMut;
use crate::state::area::area;
use crate::state::journey::ChangedTags;
use crate::state::{Journeys, Section};

area! {
    as_journeys: JourneysMut
    changes {
        journeys_mut: journeys as Section<Journeys>,
        pending_changes_mut: pending_changes as ChangedTags,
    }
    calls {
        as_orders: OrdersMut,
        as_sending: SendingMut,
        as_measurement: MeasurementMut,
        as_profile: ProfileMut,
    }
}
