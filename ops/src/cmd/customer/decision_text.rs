//! A decision and its reasons as a page of text.

use super::labels;
use crate::output::{Show, Table, show_or};
use node_api::decision::{DecisionAnswer, ItemAnswer, LineageAnswer, WithheldAnswer};
use node_api::explanation::{CandidateAnswer, ContributionAnswer, ExplanationAnswer};
use node_api::overrides::OverrideAnswer;

const LEGEND: &str =
    "priority = P (propensity) x C (context weight) x V (value in the active KPI) x L (lever)";

/// Renders the ranked offers with their reasons, and why others were excluded.
pub fn render(decision: &DecisionAnswer, explanation: Option<&ExplanationAnswer>) -> String {
    let DecisionAnswer { decision_id, customer, direction, channel, playbook, items, .. } = decision;
    let mut page = format!(
        "decision {decision_id} for {customer}, {direction} {channel}, {}\n{}, based on {}, playbook {playbook:.12}",
        decision.at.show(),
        labels::arm(&decision.arm),
        labels::basis(&decision.basis),
    );
    if items.is_empty() {
        page.push_str("\n\nNothing is offered.");
    } else {
        page.push_str(&format!("\n\n{}\n{LEGEND}", offers_table(items, explanation)));
    }
    if let Some(OverrideAnswer { offer, by, reason, expires_at, .. }) = &decision.pinned {
        let offer = labels::title_in(items, offer);
        let until = expires_at.show();
        page.push_str(&format!("\n\n{offer} is pinned by {by} until {until}: {reason}"));
    }
    if let Some(contact) = items.first().and_then(|item| item.contact_id.as_ref()) {
        page.push_str(&format!("\n\nreserved contact {contact}"));
    }
    if !decision.withheld.is_empty() {
        page.push_str(&format!("\n\nExcluded\n{}", withheld_table(&decision.withheld)));
    }
    if let Some(at) = decision.next_free_at {
        page.push_str(&format!("\n\nmore becomes possible at {}", at.show()));
    }
    page
}

/// Renders the top offer's earlier presentation, estimated effect and agent script.
pub fn render_top_offer(decision: &DecisionAnswer) -> String {
    let Some(first) = decision.items.first() else { return String::new() };
    let mut lines = Vec::new();
    if let Some(LineageAnswer { told: Some(presented), .. }) = &decision.lineage {
        let title = labels::title(&first.offer, &first.title);
        lines.push(format!(
            "{title} was already presented, by {} at {}",
            presented.channel,
            presented.at.show()
        ));
    }
    if let Some(effect) = first.effect {
        lines.push(format!("ranked by its effect, {effect:+.2} after costs, instead of P x V"));
    }
    if !first.script.is_empty() {
        lines.push(format!("an agent can say: {}", first.script.show()));
    }
    lines.join("\n")
}

fn offers_table(items: &[ItemAnswer], explanation: Option<&ExplanationAnswer>) -> Table {
    let mut table = Table::new(&["#>", "offer", "P>", "C>", "V>", "L>", "priority>", "because"]);
    for item in items {
        let ItemAnswer { rank, propensity, context_weight, value, lever, priority, .. } = item;
        let offer = labels::title_and_id(&item.offer, &item.title);
        let reasons = labels::selection_reasons(Vec::new(), item, explanation);
        let unless_hidden =
            |name: &str, number: &f64| (!item.hidden.iter().any(|hidden| hidden == name)).then_some(*number);
        let [p, c, v] = [
            unless_hidden("propensity", propensity),
            unless_hidden("context_weight", context_weight),
            unless_hidden("value", value),
        ];
        let priority = item.hidden.is_empty().then_some(*priority);
        table.push(&[rank, &offer, &p, &c, &v, lever, &priority, &reasons]);
    }
    table
}

fn withheld_table(reasons: &[WithheldAnswer]) -> Table {
    let mut table = Table::new(&["offers>", "why", "cap", "possible again"]).indented(2);
    for WithheldAnswer { code, offers, cap, used, limit, next_free_at, .. } in reasons {
        let cap = cap
            .as_ref()
            .map_or_else(String::new, |cap| format!("{cap} ({} of {})", used.show(), limit.show()));
        table.push(&[offers, &labels::reason(code), &cap, &show_or(next_free_at, "")]);
    }
    table
}

/// Renders the result for one offer, up to the last stage that it reached.
pub fn render_candidate(explanation: &ExplanationAnswer, offer: &str) -> String {
    let Some(candidate) = explanation.candidates.iter().find(|candidate| *candidate.offer == *offer) else {
        return format!("\n{offer}: not an offer of this playbook");
    };
    let CandidateAnswer { code, stage, .. } = candidate;
    let name = labels::title_and_id(offer, &Some(candidate.title.clone()));
    let mut page = format!("\n{name}: {} (stage {stage}, {code})", labels::reason(code));
    let mut push_line =
        |title: &str, value: &dyn Show| page.push_str(&format!("\n  {title:<12}{}", value.show()));
    candidate.needed.iter().for_each(|needed| push_line("needed", needed));
    candidate.actual.iter().for_each(|actual| push_line("found", actual));
    candidate.rank.iter().for_each(|rank| push_line("rank", rank));
    candidate.next_free_at.iter().for_each(|at| push_line("possible at", at));
    if let Some(score) = &candidate.score {
        let factors = [score.propensity, score.context_weight, score.value, score.lever, score.priority];
        let factors = ["propensity", "context", "value", "lever", "priority"].into_iter().zip(factors);
        factors
            .filter(|(_, factor)| factor.is_finite())
            .for_each(|(title, factor)| push_line(title, &factor));
        score.effect.iter().for_each(|effect| push_line("effect", effect));
        for ContributionAnswer { tag, contribution } in &score.contributions {
            page.push_str(&format!("\n    {tag} moves the log-odds by {contribution:+.3}"));
        }
    }
    if explanation.replay_matches == Some(false) {
        page.push_str("\n  ALARM: the replay did not give the logged decision");
        if let Some(version) = &explanation.time_zones {
            page.push_str(&format!(
                "; it was made with time zone data {version}; `rapport cluster status` shows this node's \
                 version"
            ));
        }
    }
    page
}
