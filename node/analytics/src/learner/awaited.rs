//! Offers that were shown and may still be answered.
//!
//! A yes and a silence teach at the same moment, when the time to answer is over: else the first hours would know of acceptances
//! alone. What we send counts once it was sent.

use super::news::{DecidedFact, OfferNews};
use actors::base::question::Direction;
use actors::{Name, Timestamp};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use storage::FactPlace;

/// Showings awaited at most, some 200 bytes each.
const AWAITED_MAX: usize = 200_000;
/// Showings of one second that are learned from at most, by the time at which they happened: more change nothing, and each costs
/// a read.
const A_SECOND_MAX: u32 = 200;

/// An offer that was shown first.
#[derive(Clone, Debug)]
pub struct Showing {
    /// Whom.
    pub customer: Arc<str>,
    /// By which decision.
    pub decision_id: String,
    /// When the time to answer is over.
    pub ripe_at: Timestamp,
    /// Before the fact that tells of it.
    pub after: FactPlace,
    /// Whether the customer took it.
    pub accepted: bool,
    /// Whether it has reached the customer, as far as anybody knows.
    is_out: bool,
}

/// Whom, and what.
type Asked = (Arc<str>, Name);

/// Showings, by the end of their time to answer.
#[derive(Default)]
pub struct Awaited {
    showings: HashMap<Asked, Showing>,
    by_end: BTreeMap<(Timestamp, u64), Asked>,
    count: u64,
    /// The latest second, and how many showings of it were taken.
    second: (i64, u32),
}

impl Awaited {
    /// Hears a fact, which stands behind this place.
    pub fn hear(&mut self, customer: &Arc<str>, news: &OfferNews, after: FactPlace) {
        match news {
            OfferNews::Decided(decided) => self.hear_decision(customer, decided, after),
            OfferNews::Reached { offer, is_yes } => {
                if let Some(showing) = self.showings.get_mut(&(Arc::clone(customer), Name::clone(offer))) {
                    (showing.accepted, showing.is_out) = (showing.accepted || *is_yes, true);
                }
            }
        }
    }

    fn hear_decision(&mut self, customer: &Arc<str>, decided: &DecidedFact, after: FactPlace) {
        let Some(offer) = &decided.offer else { return };
        let asked = (Arc::clone(customer), Name::clone(offer));
        // What is shown again while an answer is awaited is one showing.
        if self.showings.len() >= AWAITED_MAX
            || self.showings.contains_key(&asked)
            || !self.has_room(decided.at)
        {
            return;
        }
        let showing = Showing {
            customer: Arc::clone(customer),
            decision_id: decided.decision_id.clone(),
            ripe_at: decided.ripe_at,
            after,
            accepted: false,
            is_out: decided.direction == Direction::Inbound,
        };
        self.count += 1;
        self.by_end.insert((showing.ripe_at, self.count), asked.clone());
        self.showings.insert(asked, showing);
    }

    /// Whether one more of this second is taken.
    fn has_room(&mut self, at: Timestamp) -> bool {
        let second = at.ms() / 1_000;
        if self.second.0 != second {
            self.second = (second, 0);
        }
        self.second.1 += 1;
        self.second.1 <= A_SECOND_MAX
    }

    /// Takes a showing whose time to answer is over; one that never reached its customer teaches nothing.
    pub fn next_ripe(&mut self, now: Timestamp) -> Option<Showing> {
        loop {
            let first = self.by_end.first_entry().filter(|first| first.key().0 <= now)?;
            let showing = self.showings.remove(&first.remove())?;
            if showing.is_out {
                return Some(showing);
            }
        }
    }

    /// Before the oldest: where the next learner has to begin.
    pub fn oldest(&self) -> Option<FactPlace> {
        self.showings.values().map(|showing| showing.after).min()
    }
}
