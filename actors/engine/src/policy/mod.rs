//! The contact policy: whether a customer may be contacted, by caps, quiet hours, refusals, pauses and control groups.
//!
//! A run's request carries its audience's rule, which is checked again before a waiting message leaves:
//! `clearance.rs`, `actors/engine/src/profile/segment.rs`.

pub(crate) mod caps;
pub mod totals;
pub mod windows;
pub mod candidate;
pub mod checks;
pub mod clearance;
pub mod quiet_hours;
pub mod holdout;
pub mod holds;
pub(crate) mod off_limits;
pub mod protection;
pub mod blocklists;
pub(crate) mod contact_capacity;
pub(crate) mod overrides;
pub mod external_contact;
pub mod imported_response;
pub(crate) mod suppression;
pub(crate) mod contacts;

use crate::state::area::area;
use crate::state::policy::first_places::FirstPlaces;
use crate::state::policy::overrides::Overrides;
use crate::state::policy::past_responses::PastResponses;
use crate::state::{ContactHistory, Records, Refusals, Section};

area! {
    as_policy: PolicyMut
    changes {
        contacts_mut: contacts as Section<ContactHistory>,
        refusals_mut: refusals as Section<Records<Refusals>>,
        past_responses_mut: past_responses as Section<PastResponses>,
        first_places_mut: first_places as Section<FirstPlaces>,
        overrides_mut: overrides as Section<Overrides>,
    }
    calls {}
}
