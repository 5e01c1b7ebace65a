//! The launch check of a change that starts to send or to order, such as a recipe, and the findings of any launch check.

use super::general;
use crate::api_client::ApiError;
use crate::formatting::{capitalize, id_label, pluralize};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::sample::SampleCoverage;
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::campaign_check::{EditsCheck, EditsCheckBody, JourneyReach, LaunchFinding};
use node_api::code_labels::reason;
use node_api::playbook_edit::{EditAction, ItemEdit};
use node_api::url::encode;
use node_web::page_session::CONSOLE_PREFIX;

pub(super) const BLOCKED: &str = "it can't be published until the faults of its launch check are fixed";

/// The result for one change; `None` if the change needs no check.
pub(super) struct Checked(Option<Result<EditsCheck, ApiError>>);

impl Checked {
    pub(super) async fn run(context: &PageContext, edits: &[ItemEdit]) -> Checked {
        let is_connection = |edit: &ItemEdit| matches!(edit.section.as_str(), "channels" | "orders");
        if !edits.iter().any(|edit| is_launch(edit) || is_connection(edit)) {
            return Checked(None);
        }

        let body = EditsCheckBody { edits: edits.to_vec() };
        Checked(Some(context.api.post("/v1/launch-checks", &body).await))
    }

    /// A check that has failed does not block: publishing reports invalid edits itself, and needs no sample.
    pub(super) fn is_blocked(&self) -> bool {
        matches!(&self.0, Some(Ok(check)) if check.findings.iter().any(|finding| finding.blocks))
    }

    pub(super) fn render(&self, context: &PageContext) -> Html {
        let check = match &self.0 {
            None => return html! {},
            Some(Err(error)) => return error_notice("The launch check", error),
            Some(Ok(check)) => check,
        };
        let coverage = SampleCoverage { scanned: check.scanned, share: check.share };

        html! {
            @for entry in &check.findings { (finding(context, entry, |_| None)) }
            @if check.scanned > 0 && !check.journeys.is_empty() {
                (ui::card("Launch check", html! {
                    div.launch-check {
                        @for journey in &check.journeys { (reach(journey, coverage)) }
                        p.quiet.small {
                            @if coverage.is_complete() { "From the whole base of " } @else { "From a sample of " }
                            (pluralize(coverage.scanned, "customer")) ". Caps, blocklists and control groups apply when a message is due."
                        }
                    }
                }))
            }
        }
    }
}

/// Whether the edits have a fault that keeps them from being published.
pub(super) async fn blocks(context: &PageContext, edits: &[ItemEdit]) -> bool {
    edits.iter().any(is_launch) && Checked::run(context, edits).await.is_blocked()
}

fn is_launch(edit: &ItemEdit) -> bool {
    let places_order = edit.item.as_ref().is_some_and(|item| item.get("order").is_some());
    edit.action == EditAction::Create
        && (edit.section == "journeys" || edit.section == "offers" && places_order)
}

fn reach(journey: &JourneyReach, coverage: SampleCoverage) -> Html {
    let bar = |label: String, count: u64| (label, count as f64, coverage.format_short_estimate(count));
    let mut bars = vec![bar("Could get it".to_owned(), journey.reachable)];
    bars.extend(journey.excluded.iter().map(|(code, count)| bar(capitalize(&reason(code)), *count)));

    html! {
        div { p { strong { "The first message of " bdi { (id_label(&journey.journey)) } } } (ui::bars(&bars)) }
    }
}

/// Where the console has a page for the fix, a link replaces the API's advice. `message_editor` returns that of an offer or a step.
pub(crate) fn finding(
    context: &PageContext,
    finding: &LaunchFinding,
    message_editor: impl Fn(&str) -> Option<String>,
) -> Html {
    let channel_editor = |id: &str, traffic: &str| {
        if context.formatter.playbook().is_some_and(|playbook| playbook.channels.contains_key(id)) {
            format!("{CONSOLE_PREFIX}/settings/edit/channels/{}", encode(id))
        } else {
            format!(
                "{CONSOLE_PREFIX}/settings/new/channels?kind=webhook&name={}&carries={traffic}",
                encode(id)
            )
        }
    };
    let fix = match (&*finding.code, &finding.offer, &finding.channel) {
        ("no_control_group", ..) => {
            return ui::notice(
                Tone::Warn,
                "Without a control group, the campaign's effect can't be measured.",
            );
        }
        ("no_outcome", ..) => Some(("Add an outcome", format!("{CONSOLE_PREFIX}/settings/outcomes"))),
        ("no_links_url", ..) => Some(("Set the address for links", general::PATH.to_owned())),
        ("no_language_tag", ..) => Some(("Choose the language attribute", general::PATH.to_owned())),
        ("no_unsubscribe_link", Some(key), _) => {
            message_editor(key).map(|path| ("Add the link to the message", path))
        }
        ("id_is_no_address", _, Some(id)) => Some(("Choose the recipient's address", channel_editor(id, ""))),
        ("messages_to_file", _, Some(id)) => Some(("Connect a gateway", channel_editor(id, ""))),
        ("orders_to_file", _, Some(id)) => Some(("Connect the system", channel_editor(id, "orders"))),
        ("unconfirmed_order", ..) => {
            Some(("Let the order wait for its result", format!("{CONSOLE_PREFIX}/settings/orders")))
        }
        _ => None,
    };

    let problem = finding
        .text
        .rsplit_once("; ")
        .filter(|_| fix.is_some())
        .map_or(&*finding.text, |(problem, _)| problem);
    let text =
        html! { (capitalize(problem)) ". " @if let Some((label, path)) = fix { a href=(path) { (label) } } };
    ui::notice(if finding.blocks { Tone::Bad } else { Tone::Warn }, text)
}
