//! The learned rungs at work: what each tells of an outcome before it is learned from, how they stand, and when those are learned anew that
//! take longer.

use actors::decision::lessons::ToldLesson;
use actors::learning::forest::Forest;
use actors::learning::gate::{Gate, Standing};
use actors::learning::rungs::Scorer;
use actors::learning::upper::{UpperRungs, UpperStandings};
use actors::learning::{InteractionTable, Lesson, OfferModel};
use actors::playbook::Playbook;
use std::sync::Arc;

/// Fewer outcomes grow no trees.
const TREES_MIN: u64 = 500;
/// Trees are learned anew when there are more outcomes by this part.
const NEWS_PART: f64 = 0.25;

/// The rungs that are judged, in the order of their probabilities.
const JUDGED: [Scorer; 3] = [Scorer::Interactions, Scorer::Touchpoint, Scorer::Trees];

/// Holds each rung against the one below.
pub struct Gates {
    interactions: Gate,
    touchpoint: Gate,
    trees: Gate,
}

impl Gates {
    /// Goes on from how they stood in the last table. Weights begin as the first rung's equal, the others have to show what they can.
    pub fn new(table: Option<&InteractionTable>) -> Gates {
        let upper = table.map_or_else(UpperStandings::default, |table| table.upper.standings);
        Gates {
            interactions: Gate::new(table.is_none_or(|table| table.body.standing.leads)),
            touchpoint: Gate::new(upper.touchpoint),
            trees: Gate::new(upper.trees),
        }
    }

    /// Hears an outcome, with what each rung told of it.
    pub fn judge(&mut self, told: &ToldLesson) {
        let [interactions, touchpoint, rest @ ..] = &told.learned[..] else { return };
        self.interactions.judge(&told.lesson, told.first, *interactions);
        self.touchpoint.judge(&told.lesson, *interactions, *touchpoint);
        if let [trees] = rest {
            self.trees.judge(&told.lesson, told.first, *trees);
        }
    }

    /// How they stand.
    pub fn standing(&self) -> (Standing, UpperStandings) {
        let (touchpoint, trees) = (self.touchpoint.standing(), self.trees.standing());
        let upper = UpperStandings {
            touchpoint: touchpoint.leads,
            trees: trees.leads,
            touchpoint_gain: (touchpoint.judged, touchpoint.gain),
            trees_gain: (trees.judged, trees.gain),
        };
        (self.interactions.standing(), upper)
    }
}

/// The rungs of a table, laid out for a playbook.
pub fn lay_out(playbook: &Playbook, table: &Arc<InteractionTable>) -> Vec<Arc<OfferModel>> {
    let is_there = |scorer: &Scorer| *scorer != Scorer::Trees || table.upper.forest.is_some();
    let model = |scorer| Arc::new(OfferModel::new(playbook, Arc::clone(table), scorer));
    JUDGED.into_iter().filter(is_there).map(model).collect()
}

/// Trees: those of the table before, or new ones where enough is new.
pub fn learn_upper(
    lessons: &[&Lesson],
    before: Option<&InteractionTable>,
    standings: UpperStandings,
) -> UpperRungs {
    let outcomes = lessons.len() as u64;
    let before = before.and_then(|table| table.upper.forest.as_ref());
    // Where there is no room for more outcomes, new ones take the place of old ones.
    let is_fresh = |forest: &&Forest| {
        let news = outcomes.saturating_sub(forest.learned_from);
        news > 0 && (news as f64) < forest.learned_from as f64 * NEWS_PART
    };
    let forest = match before.filter(is_fresh) {
        None if outcomes >= TREES_MIN => Some(Forest::learn(lessons)),
        _ => before.cloned(),
    };
    UpperRungs { forest, standings, ..UpperRungs::default() }
}
