//! What happened with a customer lately: contacts we made and decisions we took.

use super::{show, words};
use crate::output::Table;
use node_api::customer::ContactAnswer;
use node_api::decision::DecisionAnswer;

/// Two tables, newest first as the node gives them.
pub fn render(contacts: &[ContactAnswer], decisions: &[DecisionAnswer]) -> String {
    let made = show::contacts(contacts, &[]);
    let taken = taken(decisions);
    let section = |title: &str, table: &Table| match table.is_empty() {
        true => format!("{title}\n  none"),
        false => format!("{title}\n{table}"),
    };
    format!("{}\n\n{}", section("Contacts", &made), section("Decisions", &taken))
}

fn taken(decisions: &[DecisionAnswer]) -> Table {
    let mut table =
        Table::new(&["at", "channel", "direction", "top offer", "offers>", "arm", "decision"]).indented(2);
    for DecisionAnswer { at, channel, direction, items, arm, decision_id, .. } in decisions {
        let first = items.first().map(|first| words::title_and_id(&first.offer, &first.title));
        table.push(&[at, channel, direction, &first, &items.len(), arm, decision_id]);
    }
    table
}
