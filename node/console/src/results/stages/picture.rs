//! The stages as inline SVG: stacked bars of their sizes, and a Sankey diagram of the moves. The page has the same figures in tables.

use super::label;
use crate::formatting::format_count;
use maud::{Html, html};
use node_api::stages::{StageFlow, StagesAnswer};

/// The colours of the style sheet.
const COLOURS: usize = 6;
/// In pixels: the height of all ribbons together, and the least that a stage needs for its label.
const RIBBONS_HEIGHT: f64 = 220.0;
const STAGE_HEIGHT_MIN: f64 = 36.0;
const STAGE_GAP: f64 = 12.0;

/// A stage on one side of the diagram.
struct Node {
    stage: usize,
    top: f64,
    moves: u64,
}

pub(super) fn stocks(report: &StagesAnswer) -> Html {
    let counted = || report.months.iter().filter(|month| !month.customers.is_empty());
    let largest = counted().map(|month| month.customers.iter().sum::<u64>()).max().unwrap_or(0).max(1);
    let percent = |count: u64| format!("{:.2}%", count as f64 * 100.0 / largest as f64);
    html! {
        figure.stocks role="img" aria-label="Customers by stage and month" {
            @for month in counted() {
                span { (month.month) }
                svg {
                    @for (ix, (stage, count)) in report.stages.iter().zip(&month.customers).enumerate() {
                        rect class=(colour(ix)) x=(percent(month.customers[..ix].iter().sum())) width=(percent(*count)) height="100%" {
                            title { (label(stage)) ": " (format_count(*count)) }
                        }
                    }
                }
            }
        }
        p.stage-legend {
            @for (ix, stage) in report.stages.iter().enumerate() { span class=(colour(ix)) { (label(stage)) } }
        }
    }
}

/// The stages that were left are on the left, and those that were entered on the right.
pub(super) fn flows(stages: &[String], flows: &[StageFlow]) -> Html {
    let index = |name: &String| stages.iter().position(|stage| stage == name);
    let mut ribbons = Vec::from_iter(
        flows.iter().filter_map(|flow| Some(([index(&flow.from)?, index(&flow.to)?], flow.moves))),
    );
    ribbons.sort_unstable();
    let scale = RIBBONS_HEIGHT / ribbons.iter().map(|(_, moves)| moves).sum::<u64>().max(1) as f64;

    let sides = [0, 1].map(|side| stack(stages.len(), &ribbons, side, scale));
    let bottom = |node: &Node| node.top + (node.moves as f64 * scale).max(STAGE_HEIGHT_MIN);
    let height = sides.iter().flatten().map(bottom).fold(0.0, f64::max).ceil();
    // A ribbon lies below the earlier ones of its stage.
    let top = |ix: usize, side: usize| {
        let stage = ribbons[ix].0[side];
        let earlier: u64 =
            ribbons[..ix].iter().filter(|(ends, _)| ends[side] == stage).map(|(_, moves)| moves).sum();
        sides[side].iter().find(|node| node.stage == stage).map_or(0.0, |node| node.top)
            + earlier as f64 * scale
    };

    html! {
        figure.flows role="img" aria-label="Moves between stages" {
            (labels(&sides[0], stages, height, "from"))
            svg height=(height.to_string()) viewBox=(format!("0 0 100 {height}")) preserveAspectRatio="none" {
                @for (ix, ([from, to], moves)) in ribbons.iter().enumerate() {
                    path class=(colour(*from)) d=(ribbon(top(ix, 0), top(ix, 1), (*moves as f64 * scale).max(1.0))) {
                        title { (label(&stages[*from])) " to " (label(&stages[*to])) ": " (format_count(*moves)) }
                    }
                }
                @for (nodes, x) in sides.iter().zip(["0", "98"]) {
                    @for node in nodes {
                        @let size = (node.moves as f64 * scale).max(1.0);
                        rect class=(colour(node.stage)) x=(x) y=(format!("{:.1}", node.top)) width="2" height=(format!("{size:.1}")) {}
                    }
                }
            }
            (labels(&sides[1], stages, height, "to"))
        }
    }
}

/// Places the stages that have moves on one side, from the top.
fn stack(stage_count: usize, ribbons: &[([usize; 2], u64)], side: usize, scale: f64) -> Vec<Node> {
    let mut nodes = Vec::new();
    let mut top = 0.0;
    for stage in 0..stage_count {
        let moves = ribbons.iter().filter(|(ends, _)| ends[side] == stage).map(|(_, moves)| moves).sum();
        if moves > 0 {
            nodes.push(Node { stage, top, moves });
            top += (moves as f64 * scale).max(STAGE_HEIGHT_MIN) + STAGE_GAP;
        }
    }
    nodes
}

fn labels(nodes: &[Node], stages: &[String], height: f64, side: &str) -> Html {
    let (x, verb) = if side == "from" { ("100%", "left") } else { ("0", "entered") };
    html! {
        svg class=(side) height=(height.to_string()) {
            @for node in nodes {
                @let y = format!("{:.1}", node.top);
                text x=(x) y=(y) dy="13" { (label(&stages[node.stage])) }
                text.quiet x=(x) y=(y) dy="30" { (format_count(node.moves)) " " (verb) }
            }
        }
    }
}

fn ribbon(left: f64, right: f64, width: f64) -> String {
    let left_end = left + width;
    let right_end = right + width;
    format!(
        "M2 {left:.1}C50 {left:.1} 50 {right:.1} 98 {right:.1}V{right_end:.1}C50 {right_end:.1} 50 {left_end:.1} 2 {left_end:.1}Z"
    )
}

fn colour(stage: usize) -> String {
    format!("stage-{}", stage % COLOURS)
}
