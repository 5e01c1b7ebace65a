//! Whom a change of the playbook affects, in words.

use super::journeys::describe_step;
use crate::formatting::{capitalize, humanize, pluralize};
use crate::page_context::Visit;
use crate::sample::Looked;
use crate::ui;
use maud::{Markup, html};
use node_api::impact::ImpactAnswer;

pub(super) fn section(visit: &Visit, impact: &ImpactAnswer) -> Markup {
    ui::card("Who is affected", describe(visit, impact))
}

fn describe(visit: &Visit, impact: &ImpactAnswer) -> Markup {
    let looked = Looked { walked: impact.walked, share: impact.share };
    let (offers, steps) = (&impact.offers, &impact.steps);
    let active = visit.core.node.playbook();
    let is_new = |id: &str| active.as_ref().is_none_or(|active| active.playbook.offer(id).is_none());
    let stand: u64 = steps.iter().map(|step| step.people).sum();
    html! {
        @if offers.is_empty() && steps.is_empty() { p.quiet { "It changes no offer, and no step of a journey." } }
        ul.plain {
            @for one in offers {
                li {
                    strong {
                        bdi { (visit.formatter.offer(&one.offer)) }
                    } ": "
                    @if is_new(&one.offer) { "new, with an audience of " (looked.people(one.gains)) }
                    @else { (who_may_have_it(one.gains, one.loses, looked)) }
                }
            }
            @for one in steps {
                li {
                    strong { (looked.people(one.people)) } " in the journey " (humanize(&one.journey)) ", at the step: "
                    (describe_step(visit, &one.journey, &one.step).unwrap_or_else(|| capitalize(&humanize(&one.step))))
                }
            }
        }
        @if stand > 0 {
            p {
                "They continue in the version that they entered, with the new texts. "
                "An operator can move them to the new version."
            }
        }
        @if looked.walked > 0 && !looked.is_all() {
            p.quiet { "From a sample of " (pluralize(looked.walked, "customer")) "." }
        }
    }
}

fn who_may_have_it(gains: u64, loses: u64, looked: Looked) -> String {
    match (gains, loses) {
        (0, 0) => "the same customers are eligible".to_owned(),
        (gains, 0) => format!("{} become eligible", looked.people(gains)),
        (0, loses) => format!("{} are no longer eligible", looked.people(loses)),
        (gains, loses) => {
            format!("{} become eligible, and {} no longer are", looked.people(gains), looked.people(loses))
        }
    }
}
