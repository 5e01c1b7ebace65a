//! What is known about a customer: attributes, events, products, consents and lists, and how rules read them.
//!
//! Imported models are scored in every turn (ADR 31): `computed.rs`.

pub mod context;
pub mod segment;
pub mod event;
pub mod products;
pub mod tags;
pub mod tag_row;
pub mod audiences;
pub(crate) mod lifecycle;
pub mod stage_rounds;
pub(crate) mod timed_rules;
pub(crate) mod consents;
pub mod undated;
pub mod unsubscribes;
pub mod lawful_basis;
mod computed;
pub mod tag_quality;
pub(crate) mod journey_inputs;
pub(crate) mod refresh;

use crate::state::Section;
use crate::state::area::area;
use crate::state::encoding::records::Records;
use crate::state::journey::ChangedTags;
use crate::state::profile::consent::Consents;
use crate::state::profile::derived_tags::Derivations;
use crate::state::profile::holdings::Holdings;
use crate::state::profile::lifecycle::{StageHistory, StageUpdate};
use crate::state::profile::merges::SetTag;
use crate::state::profile::order_lines::OrderLines;
use crate::state::profile::ownership_times::OwnershipTimes;
use crate::state::profile::purchases::Purchases;
use crate::state::profile::round_moves::RoundMoves;
use crate::state::profile::tags::TagVector;
use playbook::Name;
use std::collections::BTreeSet;

area! {
    as_profile: ProfileMut
    changes {
        tags_mut: tags as Section<TagVector>,
        derivations_mut: derivations as Section<Derivations>,
        consents_mut: consents as Section<Consents>,
        holdings_mut: holdings as Section<Holdings>,
        order_lines_mut: order_lines as Section<Records<OrderLines>>,
        products_mut: products as Section<BTreeSet<Name>>,
        ownership_times_mut: ownership_times as Section<OwnershipTimes>,
        purchases_mut: purchases as Section<Purchases>,
        lifecycle_mut: lifecycle as Section<StageHistory>,
        round_moves_mut: round_moves as Section<RoundMoves>,
        stage_updates_mut: stage_updates as Vec<StageUpdate>,
        pending_changes_mut: pending_changes as ChangedTags,
        set_tags_mut: set_tags as Vec<SetTag>,
    }
    calls {}
}
