//! The offers that a customer has been shown: their response windows, prices, plans and targets.
//!
//! A decision withholds what an acceptance would refuse: `acceptance.rs`,
//! `actors/engine/src/decision/stages/purchasable.rs`.

pub(crate) mod acceptance;
mod second_sale;
mod conflicts;
pub(crate) mod promises;
pub(crate) mod refused_purchases;
pub(crate) mod presentation;
pub(crate) mod presented_price;
pub mod response_window;
pub(crate) mod targets;
pub(crate) mod stock;
mod stops;
pub mod plans;

use crate::state::area::area;
use crate::state::offers::promises::Promises;
use crate::state::offers::recommendations::TopRecommendations;
use crate::state::offers::targets::Targets;
use crate::state::{Plans, Records, Section};

area! {
    as_offers: OffersMut
    changes {
        recommendations_mut: recommendations as Section<TopRecommendations>,
        plans_mut: plans as Section<Records<Plans>>,
        targets_mut: targets as Section<Targets>,
        promises_mut: promises as Section<Promises>,
    }
    calls {}
}
