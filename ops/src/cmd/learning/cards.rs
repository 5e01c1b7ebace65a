//! The cards of models, for people.

use super::percent;
use crate::output::{Show, Table, format_count};
use node_api::model::{ModelCard, ModelsAnswer};

/// Tags that are named of one model.
const NAMED_MAX: usize = 12;

pub fn render(answer: &ModelsAnswer) -> String {
    answer.models.iter().map(card).collect::<Vec<_>>().join("\n")
}

fn card(card: &ModelCard) -> String {
    let state = if card.decides { "in use" } else { "stands by" };
    let mut lines = vec![format!("\n{} ({state}): {}", card.id, card.does)];
    let reads = &card.reads;
    let mut named: Vec<String> = reads.iter().take(NAMED_MAX).map(Show::show).collect();
    named.extend((reads.len() > NAMED_MAX).then(|| format!("{} more", reads.len() - NAMED_MAX)));
    let named = if named.is_empty() { "no tags".to_owned() } else { named.join(", ") };
    lines.push(format!("  since {}, reads {named}", card.since.show()));
    if let Some(gate) = card.gate.as_ref().filter(|gate| gate.judged != 0) {
        lines.push(format!(
            "  learned from {} outcomes; on {} later ones {} than {} by {:.3} each",
            card.learned_from.map(format_count).show(),
            format_count(gate.judged),
            if gate.gain < 0.0 { "worse" } else { "better" },
            gate.against,
            gate.gain.abs(),
        ));
    }
    let mut table = Table::new(&["expected>", "accepted>", "of>"]).indented(2);
    for band in &card.calibration {
        table.row([percent(band.told), percent(band.seen), format_count(band.outcomes)]);
    }
    lines.extend((!table.is_empty()).then(|| table.to_string()));
    lines.join("\n")
}
