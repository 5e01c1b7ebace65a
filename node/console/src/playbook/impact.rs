//! Describes which customers a playbook change affects.

use super::journeys::describe_step;
use crate::formatting::{capitalize, humanize, pluralize};
use crate::page_context::PageContext;
use crate::sample::SampleCoverage;
use crate::ui;
use maud::{Markup, html};
use node_api::impact::ImpactAnswer;

pub(super) fn section(context: &PageContext, impact: &ImpactAnswer) -> Markup {
    ui::card("Who is affected", describe(context, impact))
}

fn describe(context: &PageContext, impact: &ImpactAnswer) -> Markup {
    let coverage = SampleCoverage { scanned: impact.walked, share: impact.share };
    let offers = &impact.offers;
    let steps = &impact.steps;
    let active = context.core.node.playbook();
    let is_new = |id: &str| active.as_ref().is_none_or(|active| active.playbook.offer(id).is_none());
    let customers_at_steps: u64 = steps.iter().map(|step| step.people + step.approaching).sum();
    html! {
        @if offers.is_empty() && steps.is_empty() { p.quiet { "It changes no offer, and no step of a journey." } }
        ul.plain {
            @for offer in offers {
                li {
                    strong {
                        bdi { (context.formatter.offer(&offer.offer)) }
                    } ": "
                    @if is_new(&offer.offer) { "new, with an audience of " (coverage.format_estimate(offer.gains)) }
                    @else { (describe_eligibility_change(offer.gains, offer.loses, coverage)) }
                }
            }
            @for step in steps {
                li {
                    strong { (coverage.format_estimate(step.people + step.approaching)) } " in the journey " (humanize(&step.journey))
                    ", at or before the step: "
                    (describe_step(context, &step.journey, &step.step).unwrap_or_else(|| capitalize(&humanize(&step.step))))
                }
            }
        }
        @if customers_at_steps > 0 {
            p {
                "They continue in the version that they entered, with the new texts. "
                "An operator can move them to the new version."
            }
        }
        @if coverage.scanned > 0 && !coverage.is_complete() {
            p.quiet { "From a sample of " (pluralize(coverage.scanned, "customer")) "." }
        }
    }
}

fn describe_eligibility_change(gains: u64, losses: u64, coverage: SampleCoverage) -> String {
    match (gains, losses) {
        (0, 0) => "the same customers are eligible".to_owned(),
        (gains, 0) => format!("{} become eligible", coverage.format_estimate(gains)),
        (0, losses) => format!("{} are no longer eligible", coverage.format_estimate(losses)),
        (gains, losses) => {
            format!(
                "{} become eligible, and {} no longer are",
                coverage.format_estimate(gains),
                coverage.format_estimate(losses)
            )
        }
    }
}
