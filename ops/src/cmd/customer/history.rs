//! Formats a customer's recent contacts and decisions.

use super::{labels, show};
use crate::output::Table;
use node_api::customer::ContactAnswer;
use node_api::decision::DecisionAnswer;

/// Renders both tables in the node's order, newest first.
pub fn render(contacts: &[ContactAnswer], decisions: &[DecisionAnswer]) -> String {
    let contact_rows = show::contacts(contacts, &[]);
    let decision_rows = decisions_table(decisions);
    let section = |title: &str, table: &Table| {
        if table.is_empty() { format!("{title}\n  none") } else { format!("{title}\n{table}") }
    };
    format!("{}\n\n{}", section("Contacts", &contact_rows), section("Decisions", &decision_rows))
}

fn decisions_table(decisions: &[DecisionAnswer]) -> Table {
    let mut table =
        Table::new(&["at", "channel", "direction", "top offer", "offers>", "arm", "decision"]).indented(2);
    for DecisionAnswer { at, channel, direction, items, arm, decision_id, .. } in decisions {
        let first = items.first().map(|first| labels::title_and_id(&first.offer, &first.title));
        table.push(&[at, channel, direction, &first, &items.len(), arm, decision_id]);
    }
    table
}
