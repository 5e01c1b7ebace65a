//! Whom a change of the playbook touches, in words.

use super::flow::Flow;
use crate::formatting::{many, plain, sentence};
use crate::layout::refusal;
use crate::own_api::ApiRefusal;
use crate::sample::Looked;
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::impact::{ImpactAnswer, ImpactQuestion, StepImpactAnswer};
use node_api::playbook::PlaybookFile;

/// Asks whom these files would affect.
pub(super) async fn of(visit: &Visit, files: Vec<PlaybookFile>) -> Result<ImpactAnswer, ApiRefusal> {
    visit.api.post("/v1/playbooks/impact", &ImpactQuestion { files }).await
}

/// What the API found, for a playbook that is not in force.
pub(super) fn section(visit: &Visit, impact: &Result<ImpactAnswer, ApiRefusal>) -> Markup {
    html! {
        section.card {
            h2 { "Whom it touches" }
            @match impact { Ok(impact) => (told(visit, impact)), Err(why) => (refusal("That", why)) }
        }
    }
}

fn told(visit: &Visit, impact: &ImpactAnswer) -> Markup {
    let looked = Looked { walked: impact.walked, share: impact.share };
    let (offers, steps) = (&impact.offers, &impact.steps);
    let stand: u64 = steps.iter().map(|step| step.people).sum();
    html! {
        @if offers.is_empty() && steps.is_empty() { p.quiet { "It changes no offer, and no step of a journey." } }
        ul.plain {
            @for one in offers {
                li { strong { bdi { (visit.teller.offer(&one.offer)) } } ": " (who_may_have_it(one.gains, one.loses, looked)) }
            }
            @for one in steps {
                li { strong { (looked.people(one.people)) } " in the journey " (plain(&one.journey)) ", at the step: " (step(visit, one)) }
            }
        }
        @if stand > 0 { p { "They go on as they began, and read changed texts at once. An operator can lead them to the new version." } }
        @if looked.walked > 0 && !looked.is_all() { p.quiet { "From a sample of " (many(looked.walked, "customer")) "." } }
    }
}

fn who_may_have_it(gains: u64, loses: u64, looked: Looked) -> String {
    match (gains, loses) {
        (0, 0) => "the same customers may have it".to_owned(),
        (gains, 0) => format!("{} more may have it", looked.people(gains)),
        (0, loses) => format!("{} may no longer have it", looked.people(loses)),
        (gains, loses) => {
            format!("{} more may have it, and {} no longer", looked.people(gains), looked.people(loses))
        }
    }
}

/// What happens at a step, as far as the playbook in force has it.
fn step(visit: &Visit, one: &StepImpactAnswer) -> String {
    let playbook = visit.teller.playbook();
    let journey = playbook.and_then(|playbook| playbook.journeys.get(&one.journey));
    let steps = journey.map_or_else(Vec::new, |journey| Flow::of(journey, playbook).steps);
    let step = steps.into_iter().find(|step| *step.id == *one.step);
    step.map_or_else(|| sentence(&plain(&one.step)), |step| step.told)
}
