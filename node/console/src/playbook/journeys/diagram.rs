//! A journey as a diagram. Its boxes are HTML within an SVG, so their text wraps and their buttons work without script.

use super::steps::{self, END, KINDS, Transition, name, text};
use crate::formatting::format_count;
use crate::page_context::PageContext;
use crate::playbook::flow::{self, Link, Size};
use maud::{Html, html};
use node_api::journey::preview::JourneyPreviewAnswer;
use playbook::Name;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Sizes in pixels. They must match `journeys.css`.
const STEP_SIZE: Size = (204.0, 78.0);
const COUNTED_STEP_SIZE: Size = (204.0, 98.0);
const TERMINAL_SIZE: Size = (68.0, 26.0);
const ADD_BUTTON_SIZE: f64 = 28.0;
const LINE_HEIGHT: f64 = 15.0;
/// An upper estimate of a character's width in a label.
const CHAR_WIDTH: f64 = 6.8;
const LINE_CHARS_MAX: usize = 21;
const LINES_MAX: usize = 4;
const ENTRY_ICON: &str = "M6 4l10 6-10 6z";

pub(super) struct Diagram<'a> {
    pub(super) context: &'a PageContext,
    pub(super) item: &'a Json,
    /// The open panel. `None` outside the editor.
    pub(super) panel: Option<&'a str>,
    /// The formatted number of customers currently at each step.
    pub(super) counts: BTreeMap<String, String>,
    /// The number of customers who have reached each step so far.
    pub(super) reached: Option<BTreeMap<Name, u64>>,
    pub(super) dry_run: Option<&'a JourneyPreviewAnswer>,
}

struct Edge {
    link: Link,
    label: Html,
    is_taken: bool,
}

pub(super) fn icon(path: &str) -> Html {
    html! { svg.icon viewBox="0 0 20 20" aria-hidden="true" { path d=(path) {} } }
}

impl<'a> Diagram<'a> {
    pub(super) fn new(context: &'a PageContext, item: &'a Json) -> Self {
        Diagram { context, item, panel: None, counts: BTreeMap::new(), reached: None, dry_run: None }
    }

    pub(super) async fn draw(&self) -> Html {
        let (nodes, edges) = self.graph();
        let sizes = nodes.iter().map(|node| node.0).collect();
        let links = edges.iter().map(|edge| edge.link).collect();
        let layout = self.context.core.blocking_pool.run(move || flow::lay_out(sizes, links)).await;
        let outgoing_edges =
            |node: usize| edges.iter().enumerate().filter(move |(_, edge)| edge.link.from == node);
        let Ok(Some(layout)) = layout else {
            return html! {
                p.quiet { "This journey has too many paths for a diagram." }
                div.flow.stack { @for (index, (_, node)) in nodes.iter().enumerate().filter(|(_, node)| node.0 != TERMINAL_SIZE) {
                    (node) @for (_, edge) in outgoing_edges(index) { (edge.label) }
                } }
            };
        };
        let boxed = |(x, y): Size, (width, height): Size, content: &Html| {
            html! {
                foreignObject x=((x - width / 2.0).round()) y=((y - height / 2.0).round()) width=(width) height=(height) { (content) }
            }
        };
        let (width, height) = layout.size;
        html! {
            svg.flow viewBox={ "0 0 " (width) " " (height) } width=(width) height=(height) {
                @for id in ["arrow", "arrow-taken"] {
                    marker id=(id) viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8"
                        markerUnits="userSpaceOnUse" orient="auto" { path d="M0 0 8 4 0 8z" {} }
                }
                @for (edge, (_, line)) in edges.iter().zip(&layout.links) {
                    path.line.taken[edge.is_taken] d=(line)
                        marker-end=(if edge.is_taken { "url(#arrow-taken)" } else { "url(#arrow)" }) {}
                }
                @for (index, (size, node)) in nodes.iter().enumerate() {
                    (boxed(layout.nodes[index], *size, node))
                    @for (edge_index, edge) in outgoing_edges(index) { (boxed(layout.links[edge_index].0, edge.link.label, &edge.label)) }
                }
            }
        }
    }

    /// The nodes are the entry, the steps, and then a terminal for each edge that ends the journey or repeats its step.
    fn graph(&self) -> (Vec<(Size, Html)>, Vec<Edge>) {
        let all_steps = steps::all(self.item);
        let first = all_steps.first().map_or_else(|| END.to_owned(), |step| text(&step["id"]));
        let mut outcomes = vec![vec![Transition { key: String::new(), label: String::new(), to: first }]];
        outcomes.extend(all_steps.iter().map(|step| steps::transitions(self.context, step)));
        let node_of = |id: &str| steps::position(self.item, id).map(|index| index + 1);
        let visited = self.dry_run.iter().flat_map(|run| &run.steps).map(|step| node_of(&step.step));
        let mut trail =
            Vec::from_iter(self.dry_run.iter().filter(|run| !run.steps.is_empty()).map(|_| Some(0)));
        trail.extend(visited.chain(self.dry_run.and_then(|run| run.end.as_ref()).map(|_| None)));

        let entry = steps::describe_entry(self.context, self.item).ok_or("Choose who enters");
        let entry = entry.map(|entry| match steps::describe_exits(self.context, self.item) {
            Some(exits) => format!("{entry}. {exits}"),
            None => entry,
        });
        let mut nodes = vec![(
            STEP_SIZE,
            self.node("entry", ("entry", ENTRY_ICON), &"entry".into(), entry, !trail.is_empty()),
        )];
        for (index, step) in all_steps.iter().enumerate() {
            let kind = steps::kind(self.context, step);
            let icon =
                KINDS.iter().find(|definition| definition.0 == kind).map_or("", |definition| definition.3);
            let is_reached = outcomes.iter().flatten().any(|transition| transition.to == text(&step["id"]));
            let problem =
                steps::missing_input(self.context, step).or((!is_reached).then_some("No path leads here"));
            let description = problem.map_or_else(|| Ok(steps::describe(self.context, step)), Err);
            let is_visited = trail.contains(&Some(index + 1));
            let size = if self.reached.is_some() { COUNTED_STEP_SIZE } else { STEP_SIZE };
            nodes.push((
                size,
                self.node(&format!("step:{index}"), (kind, icon), &step["id"], description, is_visited),
            ));
        }
        let mut edges = Vec::new();
        for (from, transitions) in outcomes.iter().enumerate() {
            for (index, transition) in transitions.iter().enumerate() {
                if transitions[..index].iter().any(|earlier| earlier.to == transition.to) {
                    continue;
                }
                let target = node_of(&transition.to);
                let to = target.filter(|to| *to != from).unwrap_or_else(|| {
                    nodes.push((
                        TERMINAL_SIZE,
                        html! { div.terminal { (if target.is_some() { "Repeat" } else { "End" }) } },
                    ));
                    nodes.len() - 1
                });
                let (size, label) = self.label(from.checked_sub(1), transitions, &transition.to);
                let is_taken = trail.windows(2).any(|pair| pair == [Some(from), target]);
                edges.push(Edge { link: Link { from, to, label: size }, label, is_taken });
            }
        }
        (nodes, edges)
    }

    /// `description` is the node's summary, or its validation error.
    fn node(
        &self,
        panel: &str,
        (kind, path): (&str, &str),
        id: &Json,
        description: Result<String, &str>,
        is_visited: bool,
    ) -> Html {
        let has_error = description.is_err();
        let description = description.unwrap_or_else(str::to_owned);
        let step = (kind != "entry").then(|| text(id));
        let content = html! {
            span.head {
                (icon(path)) strong { bdi { (name(id)) } } " "
                span.count data-step=[&step] title="Customers at this step" {
                    @if let Some(count) = step.as_ref().and_then(|id| self.counts.get(id)) { (count) }
                }
            }
            " " span.about dir="auto" { (description) }
            @if let Some((reached, id)) = self.reached.as_ref().zip(step.as_deref()) {
                " " span.reached { (format_count(reached.get(id).copied().unwrap_or(0))) " reached this step" }
            }
        };
        html! {
            @if let Some(open) = self.panel {
                button.node.faulty[has_error].taken[is_visited] data-kind=(kind) title=(description) name="do"
                    value={ "open:" (panel) } aria-current=[(open == panel).then_some("true")] { (content) }
            } @else {
                div.node.faulty[has_error].taken[is_visited] data-kind=(kind) title=(description) { (content) }
            }
        }
    }

    /// The label of an edge: the outcomes that lead from a step, or from the entry, to one target. In the editor it includes the button
    /// that adds a step.
    fn label(&self, from: Option<usize>, transitions: &[Transition], to: &str) -> (Size, Html) {
        let step = from.map(|from| &steps::all(self.item)[from]);
        let mut labels = Vec::from_iter(
            transitions
                .iter()
                .filter(|transition| transition.to == to)
                .map(|transition| transition.label.as_str()),
        );
        let kind = step.map_or("entry", |step| steps::kind(self.context, step));
        if labels.len() == transitions.len() && !["offer", "branch", "event", "condition"].contains(&kind) {
            labels.clear();
        }
        let lengths = labels.iter().map(|label| label.chars().count());
        let lines: usize = lengths
            .clone()
            .map(
                |length| {
                    if length > LINE_CHARS_MAX { (length / LINE_CHARS_MAX + 2).min(LINES_MAX) } else { 1 }
                },
            )
            .sum();
        let width = (lengths.max().unwrap_or(0).min(LINE_CHARS_MAX) as f64 * CHAR_WIDTH + 14.0)
            .ceil()
            .max(ADD_BUTTON_SIZE);
        let height = lines as f64 * LINE_HEIGHT + 6.0 + self.panel.map_or(0.0, |_| ADD_BUTTON_SIZE);
        let source = step.map_or_else(|| "Entry".to_owned(), |step| name(&step["id"]));
        let action = format!(
            "Add a step after {source}{}{}",
            if labels.is_empty() { "" } else { ": " },
            labels.join(", ")
        );
        let panel = format!("add:{}:{to}", from.map(|from| from.to_string()).unwrap_or_default());
        let markup = html! {
            div.edge {
                @if !labels.is_empty() {
                    div.outcomes {
                        @for label in &labels { span.long[label.chars().count() > LINE_CHARS_MAX] title=(label) dir="auto" { (label) } }
                    }
                }
                span.target { "Continues at " (name(&to.into())) }
                @if let Some(open) = self.panel {
                    button.plus name="do" value={ "open:" (panel) } aria-label=(action) title="Add a step"
                        aria-current=[(open == panel).then_some("true")] { "+" }
                }
            }
        };
        ((width, height), markup)
    }
}
