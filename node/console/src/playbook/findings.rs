//! The findings of the preflight that followed the active playbook's activation.

use crate::formatting::{pluralize, with_code_spans};
use crate::page_context::PageContext;
use maud::{Html, html};
use node_api::causes::{Warning, by_cause};
use node_api::preflight::PreflightAnswer;

/// Empty if this playbook had no such preflight.
pub(super) async fn section(context: &PageContext, playbook: &str) -> Html {
    let last = context.api.get::<PreflightAnswer>("/v1/playbooks/preflight?activation=true").await;
    let Some(preflight) = last.ok().filter(|preflight| playbook.starts_with(&*preflight.playbook)) else {
        return html! {};
    };
    let all = || {
        preflight
            .report
            .iter()
            .flat_map(|report| &report.findings)
            .filter(|finding| finding.severity != "note")
    };
    let findings = by_cause(all());
    // One line can stand for many findings.
    let count = findings.iter().map(|(finding, remark)| {
        let alike = || all().filter(|other| other.cause() == finding.cause()).count();
        if remark.is_empty() { 1 } else { finding.total.unwrap_or_else(alike) }
    });
    let count = pluralize(count.sum::<usize>() as u64, "finding");
    html! {
        details.card open[preflight.report.is_none()] {
            summary {
                "Preflight" @if preflight.report.is_some() { ": " (count) }
            }
            @match (&preflight.report, &preflight.detail) {
                (Some(_), _) => p {
                    "The active version was checked against " (pluralize(preflight.customers, "customer")) ": "
                    (count) "."
                },
                (None, Some(error)) => p.bad { "The check of the active version failed: " (error) },
                (None, None) => p.quiet {
                    "The active version is being checked against stored customers. Reload this page in a few seconds."
                },
            }
            ul.plain {
                @for (finding, others) in &findings {
                    li {
                        @if let Some(offer) = &finding.offer { strong { bdi { (offer) } } ": " }
                        (with_code_spans(&finding.text)) (others)
                    }
                }
            }
        }
    }
}
