//! The cards of models, for people.

use super::percent;
use crate::output::{Show, Table, format_count};
use node_api::model::{LeftOutTags, ModelCard, ModelsAnswer};

/// Tags that are named of one model.
const NAMED_MAX: usize = 12;

pub fn render(answer: &ModelsAnswer) -> String {
    answer.models.iter().map(card).collect::<Vec<_>>().join("\n")
}

fn card(card: &ModelCard) -> String {
    let state = if card.decides { "in use" } else { "standby" };
    let mut lines = vec![format!("\n{} ({state}): {}", card.id, card.does)];
    lines.push(format!("  since {}, reads {}", card.since.show(), listed(card.reads.iter().map(Show::show))));
    lines.extend(card.learned_from.map(|count| format!("  trained on {} outcomes", format_count(count))));
    lines.extend(card.changed_at.map(|at| format!("  customers respond differently since {}", at.show())));
    if !card.importance.is_empty() {
        let shares =
            card.importance.iter().map(|one| format!("{} {:.0} %", one.tag.show(), one.share * 100.0));
        lines.push(format!("  importance: {}", listed(shares)));
    }
    for LeftOutTags { reason, count, tags } in &card.left_out {
        let names = (1..=NAMED_MAX).contains(&tags.len()).then(|| listed(tags.iter().map(Show::show)));
        lines.push(format!("  excluded, {reason}: {}", names.unwrap_or_else(|| format_count(*count))));
    }
    if let Some(gate) = &card.gate {
        lines.push(format!("  {}", gate.summary));
        let against =
            gate.auc_against.map(|auc| format!(" ({}: {auc:.3})", gate.against)).unwrap_or_default();
        lines.extend(card.auc.map(|auc| format!("  AUC {auc:.3}{against}")));
    }
    lines.extend(card.qini.map(|qini| format!("  Qini coefficient {qini:.3}")));
    lines.extend(card.calibration_error.map(|error| format!("  expected calibration error {error:.3}")));
    let mut table = Table::new(&["expected>", "accepted>", "examples>"]).indented(2);
    for band in &card.calibration {
        table.row([percent(band.told), percent(band.seen), format_count(band.outcomes)]);
    }
    lines.extend((!table.is_empty()).then(|| table.to_string()));
    lines.join("\n")
}

fn listed(names: impl ExactSizeIterator<Item = String>) -> String {
    let more = names.len().saturating_sub(NAMED_MAX);
    let named: Vec<String> =
        names.take(NAMED_MAX).chain((more > 0).then(|| format!("{more} more"))).collect();
    if named.is_empty() { "no tags".to_owned() } else { named.join(", ") }
}
