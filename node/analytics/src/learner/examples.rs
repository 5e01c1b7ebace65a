//! The latest outcomes, as many as there is room for.

use super::awaited::Showing;
use super::tiers::learn_upper;
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use actors::learning::calibration::Calibration;
use actors::learning::central::CentralPolicy;
use actors::learning::gate::Standing;
use actors::learning::upper::{UpperRungs, UpperStandings};
use actors::learning::{InteractionTable, Lesson};
use actors::playbook::Playbook;
use std::collections::VecDeque;
use std::sync::Arc;
use storage::{CustomerKey, FactPlace, Store, StoreError};

/// Outcomes to learn from at most.
const LESSONS_MAX: usize = 50_000;
/// Tags in them at most: some 100 MB.
pub const TAGS_MAX: usize = 4_000_000;
/// Customers asked about at each look, whether they are still there: all within the hour.
const ASKED_AT_ONCE: usize = 10;

/// Outcomes, oldest first.
#[derive(Default)]
pub struct Lessons {
    kept: VecDeque<(Lesson, Showing)>,
    tags: usize,
    heard: u64,
    /// Which one is asked about next.
    asked: usize,
}

impl Lessons {
    /// Keeps one more, and lets the oldest go where there is no room.
    pub fn add(&mut self, lesson: Lesson, showing: Showing) {
        self.heard += 1;
        self.tags += lesson.tags.len();
        self.kept.push_back((lesson, showing));
        while self.kept.len() > LESSONS_MAX || self.tags > TAGS_MAX {
            let Some((oldest, _)) = self.kept.pop_front() else { break };
            self.tags -= oldest.tags.len();
        }
    }

    /// How many there were, those that were let go included.
    pub fn heard(&self) -> u64 {
        self.heard
    }

    /// Before the oldest.
    pub fn oldest(&self) -> Option<FactPlace> {
        self.kept.iter().map(|(_, showing)| showing.after).min()
    }

    /// A table of what they teach, after another one.
    pub fn learn(
        &self,
        before: Option<&InteractionTable>,
        playbook: &Playbook,
        central: Option<CentralPolicy>,
        now: Timestamp,
        (standing, upper): (Standing, UpperStandings),
    ) -> InteractionTable {
        let lessons: Vec<&Lesson> = self.kept.iter().map(|(lesson, _)| lesson).collect();
        let outcomes = before.map_or(0, |table| table.body.outcomes).max(self.heard);
        let all = || lessons.iter().copied();
        let modelled = playbook.models.iter().filter_map(|model| model.offer.as_ref());
        let upper = UpperRungs {
            central,
            calibration: Calibration::of(all()),
            calibration_of: modelled
                .map(|offer| (offer.clone(), Calibration::of(all().filter(|one| one.offer == *offer))))
                .collect(),
            ..learn_upper(&lessons, before, upper)
        };
        InteractionTable::learn(&lessons, outcomes, now, standing, upper)
    }

    /// Lets go the tags that this playbook keeps from learning.
    pub fn forget_closed_tags(&mut self, playbook: &Playbook) {
        self.kept.iter_mut().for_each(|(lesson, _)| lesson.tags.retain(|(tag, _)| playbook.teaches(*tag)));
        self.tags = self.kept.iter().map(|(lesson, _)| lesson.tags.len()).sum();
    }

    /// Lets go what came of customers who were erased since, some at a time.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn forget_erased(&mut self, store: &dyn Store) -> Result<(), StoreError> {
        for _ in 0..ASKED_AT_ONCE.min(self.kept.len()) {
            self.asked = if self.asked < self.kept.len() { self.asked } else { 0 };
            let (lesson, showing) = &self.kept[self.asked];
            let id = Arc::clone(&showing.customer);
            let key = CustomerKey { hash: CustomerId::hash_of(&id), id };
            match store.decision(&key, &showing.decision_id).await? {
                Some(_) => self.asked += 1,
                None => {
                    self.tags -= lesson.tags.len();
                    self.kept.remove(self.asked);
                }
            }
        }
        Ok(())
    }
}
