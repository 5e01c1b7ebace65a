//! The customer's answers: responses to offers, purchases and text replies.
//!
//! A reply goes to the latest question that understands it; marketing questions keep a gap:
//! `text_reply/owner.rs`, `actors/engine/src/journeys/question.rs`,
//! `actors/engine/src/sending/deferral/questions.rs`.

pub mod respond;
pub mod text_reply;
pub(crate) mod targets;

use crate::journeys::JourneysMut;
use crate::offers::OffersMut;
use crate::orders::OrdersMut;
use crate::policy::PolicyMut;
use crate::profile::ProfileMut;
use crate::sending::SendingMut;
use crate::state::area::area;

area! {
    as_conversation: ConversationMut
    changes {}
    calls {
        as_journeys: JourneysMut,
        as_orders: OrdersMut,
        as_sending: SendingMut,
        as_offers: OffersMut,
        as_policy: PolicyMut,
        as_profile: ProfileMut,
    }
}
