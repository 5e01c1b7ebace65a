//! The cards of models, for people.

use super::percent;
use crate::output::{Table, count_of, field, format_time, format_value, list};
use serde_json::Value;

/// Tags that are named of one model.
const NAMED_MAX: usize = 12;

pub fn render(answer: &Value) -> String {
    list(answer, "models").iter().map(card).collect::<Vec<_>>().join("\n")
}

fn card(card: &Value) -> String {
    let state = if card["decides"] == true { "in use" } else { "stands by" };
    let mut lines = vec![format!("\n{} ({state}): {}", field(card, "id"), field(card, "does"))];
    let (reads, gate) = (list(card, "reads"), &card["gate"]);
    let mut named: Vec<String> = reads.iter().take(NAMED_MAX).map(format_value).collect();
    named.extend((reads.len() > NAMED_MAX).then(|| format!("{} more", reads.len() - NAMED_MAX)));
    let named = if named.is_empty() { "no tags".to_owned() } else { named.join(", ") };
    lines.push(format!("  since {}, reads {named}", format_time(&card["since"])));
    if let Some(gain) = gate["gain"].as_f64().filter(|_| gate["judged"] != 0) {
        lines.push(format!(
            "  learned from {} outcomes; on {} later ones {} than {} by {:.3} each",
            count_of(&card["learned_from"]),
            count_of(&gate["judged"]),
            if gain < 0.0 { "worse" } else { "better" },
            field(gate, "against"),
            gain.abs(),
        ));
    }
    let mut table = Table::new(&["expected>", "accepted>", "of>"]).indented(2);
    for band in list(card, "calibration") {
        table.row([percent(&band["told"]), percent(&band["seen"]), count_of(&band["outcomes"])]);
    }
    lines.extend((!table.is_empty()).then(|| table.to_string()));
    lines.join("\n")
}
