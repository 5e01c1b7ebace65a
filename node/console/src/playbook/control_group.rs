//! The control group of one offer or journey: a holdout that withholds nothing else, and the editors' field for its size.

use super::{change, inputs};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::numbers;
use crate::page_context::PageContext;
use engine::policy::holdout::MarketingAction;
use maud::Markup;
use node_api::playbook_edit::ItemEdit;
use playbook::experiments::Holdout;
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::{Journey, Playbook, Timestamp};
use serde_json::json;

/// The size in percent.
pub(super) const FIELD: &str = "control";
/// The size that the form was opened with.
pub(super) const FIELD_BEFORE: &str = "control_before";

/// The control group of the item with this id.
#[derive(Clone, Copy)]
pub(crate) enum ControlGroup<'a> {
    Offer(&'a str),
    Journey(&'a str),
}

impl ControlGroup<'_> {
    /// The holdout that the editor manages.
    pub(super) fn find(self, playbook: &Playbook) -> Option<&Holdout> {
        let rule = self.rule();
        let mut holdouts = playbook.holdouts.iter();
        holdouts
            .find(|holdout| holdout.matches.as_ref().is_some_and(|matches| *matches.public_text() == *rule))
    }

    /// That holdout, or else any other that withholds all of this item and nothing besides.
    pub(crate) fn find_exclusive(self, playbook: &Playbook, now: Timestamp) -> Option<&Holdout> {
        let is_exclusive = |holdout: &&Holdout| {
            let coverage = Coverage { holdout, playbook, now };
            match self {
                ControlGroup::Offer(id) => {
                    playbook.offer(id).is_some_and(|offer| coverage.is_only_offer(offer))
                }
                ControlGroup::Journey(id) => {
                    playbook.journeys.get(id).is_some_and(|journey| coverage.is_only_journey(journey))
                }
            }
        };
        let mut partial = playbook.holdouts.iter().filter(|holdout| holdout.matches.is_some());
        self.find(playbook).or_else(|| partial.find(is_exclusive))
    }

    pub(super) fn prefill(self, playbook: &Playbook, form: &mut Form) {
        let size =
            self.find(playbook).map(|holdout| numbers::to_input_value(f64::from(holdout.buckets) / 100.0));
        for name in [FIELD, FIELD_BEFORE] {
            form.set(name, size.as_deref().unwrap_or_default());
        }
    }

    pub(super) fn field(form: &Form, hint: &str) -> Markup {
        form.field(FIELD, "Control group size").unit("%").placeholder("None").hint(hint).number()
    }

    /// The edit that the form asks for, if any. A resized group keeps its salt, and therefore its members.
    pub(super) async fn edit(
        self,
        context: &PageContext,
        playbook: &Playbook,
        form: &Form,
    ) -> Result<Option<ItemEdit>, ApiError> {
        let share = form.number(FIELD).unwrap_or_default();
        if !(0.0..100.0).contains(&share) {
            form.fail(FIELD, "Enter at least 0 and less than 100.");
        }
        let share_json = inputs::number(share / 100.0);
        Ok(match self.find(playbook) {
            Some(group) if share == 0.0 => Some(ItemEdit::remove("holdouts", &group.id)),
            Some(group) => {
                let mut item = change::item(context, Some(form), "holdouts", &group.id).await?;
                item["share"] = share_json;
                Some(ItemEdit::replace("holdouts", &group.id, item))
            }
            None if share == 0.0 => None,
            None => {
                let id = match self {
                    ControlGroup::Offer(id) => format!("{id}-control"),
                    ControlGroup::Journey(id) => format!("{id}-journey-control"),
                };
                let item = json!({"share": share_json, "salt": id, "match": self.rule()});
                Some(ItemEdit::create("holdouts", &id, item))
            }
        })
    }

    pub(super) fn is_changed(form: &Form) -> bool {
        form.text(FIELD) != form.text(FIELD_BEFORE)
    }

    fn rule(self) -> String {
        let (field, id) = match self {
            ControlGroup::Offer(id) => ("offer", id),
            ControlGroup::Journey(id) => ("journey", id),
        };
        format!("c.{field} == '{}'", id.replace('\\', "\\\\").replace('\'', "\\'"))
    }
}

/// What a holdout withholds.
struct Coverage<'a> {
    holdout: &'a Holdout,
    playbook: &'a Playbook,
    now: Timestamp,
}

impl Coverage<'_> {
    fn is_only_offer(&self, offer: &Offer) -> bool {
        let is_other = |action: &&Action| !matches!(action, Action::Offer(step) if step.offer == offer.id);
        let covers_other_steps = |journey: &Journey| {
            actions(journey).filter(is_other).any(|action| self.covers_step(journey, action) == Some(true))
        };
        self.covers_offer(offer)
            && !self.playbook.offers.iter().any(|other| other.id != offer.id && self.covers_offer(other))
            && !self.playbook.journeys.iter().any(|journey| covers_other_steps(journey))
    }

    fn is_only_journey(&self, journey: &Journey) -> bool {
        let covers_any = |journey: &Journey| {
            actions(journey).any(|action| self.covers_step(journey, action) == Some(true))
        };
        let is_step = |offer: &Offer| {
            actions(journey).any(|action| matches!(action, Action::Offer(step) if step.offer == offer.id))
        };
        covers_any(journey)
            && actions(journey).all(|action| self.covers_step(journey, action) != Some(false))
            && !self.playbook.journeys.iter().any(|other| other.id != journey.id && covers_any(other))
            && !self.playbook.offers.iter().any(|offer| self.covers_offer(offer) && !is_step(offer))
    }

    fn covers_offer(&self, offer: &Offer) -> bool {
        MarketingAction::from_offer(offer, self.playbook, self.now).is_covered_by(self.holdout)
    }

    /// `None` for a step that is no marketing.
    fn covers_step(&self, journey: &Journey, action: &Action) -> Option<bool> {
        let marketing = MarketingAction::from_action(journey, action, self.playbook, self.now)?;
        marketing.can_be_withheld().then(|| marketing.is_covered_by(self.holdout))
    }
}

fn actions(journey: &Journey) -> impl Iterator<Item = &Action> {
    journey.steps.iter().map(|step| &step.action)
}
