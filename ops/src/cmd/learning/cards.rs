//! Formats model cards as text.

use crate::output::{Show, Table, format_count, format_percent};
use node_api::model::{LeftOutTags, ModelCard, ModelsAnswer};

/// Maximum tags in one list.
const LISTED_TAGS_MAX: usize = 12;

pub fn render(response: &ModelsAnswer) -> String {
    response.models.iter().map(render_card).collect::<Vec<_>>().join("\n")
}

fn render_card(card: &ModelCard) -> String {
    let state = if card.decides { "in use" } else { "standby" };
    let mut lines = vec![format!("\n{} ({state}): {}", card.id, card.does)];
    lines.push(format!(
        "  since {}, reads {}",
        card.since.show(),
        join_truncated(card.reads.iter().map(Show::show))
    ));
    lines.extend(card.learned_from.map(|count| format!("  trained on {} outcomes", format_count(count))));
    lines.extend(card.changed_at.map(|at| format!("  customers respond differently since {}", at.show())));
    if !card.importance.is_empty() {
        let shares = card
            .importance
            .iter()
            .map(|feature| format!("{} {:.0} %", feature.tag.show(), feature.share * 100.0));
        lines.push(format!("  importance: {}", join_truncated(shares)));
    }
    for LeftOutTags { reason, count, tags } in &card.left_out {
        let names =
            (1..=LISTED_TAGS_MAX).contains(&tags.len()).then(|| join_truncated(tags.iter().map(Show::show)));
        lines.push(format!("  excluded, {reason}: {}", names.unwrap_or_else(|| format_count(*count))));
    }
    if let Some(gate) = &card.gate {
        lines.push(format!("  {}", gate.summary));
        let baseline =
            gate.auc_against.map(|auc| format!(" ({}: {auc:.3})", gate.against)).unwrap_or_default();
        lines.extend(card.auc.map(|auc| format!("  AUC {auc:.3}{baseline}")));
    }
    lines.extend(card.qini.map(|qini| format!("  Qini coefficient {qini:.3}")));
    lines.extend(card.calibration_error.map(|error| format!("  expected calibration error {error:.3}")));
    let mut table = Table::new(&["expected>", "accepted>", "examples>"]).indented(2);
    for band in &card.calibration {
        table.row([format_percent(band.told), format_percent(band.seen), format_count(band.outcomes)]);
    }
    lines.extend((!table.is_empty()).then(|| table.to_string()));
    lines.join("\n")
}

fn join_truncated(names: impl ExactSizeIterator<Item = String>) -> String {
    let more = names.len().saturating_sub(LISTED_TAGS_MAX);
    let shown: Vec<String> =
        names.take(LISTED_TAGS_MAX).chain((more > 0).then(|| format!("{more} more"))).collect();
    if shown.is_empty() { "no tags".to_owned() } else { shown.join(", ") }
}
