//! The switch that stops sending, and what is stopped.

use crate::formatting::{channel, plain};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::hold::{HoldAnswer, HoldsAnswer};
use node_web::access::rights::Right;
use node_web::page_session::PAGES;

/// Stops everything, or a part of it.
pub(super) fn form(visit: &Visit) -> Markup {
    if !visit.may(Right::Hold) {
        return html! {};
    }
    let playbook = visit.teller.playbook();
    let channels = playbook.iter().flat_map(|playbook| playbook.adapters()).map(|(channel, _)| channel);
    let campaigns = playbook.iter().flat_map(|playbook| &playbook.calendar).map(|entry| &entry.id);
    let journeys = playbook.iter().flat_map(|playbook| playbook.journeys.iter()).map(|journey| &journey.id);
    html! {
        details.card.switch {
            summary { strong { "Stop sending" } span.quiet { " everything, or a channel, a campaign, a journey" } }
            form.row method="post" action={ (PAGES) "/tonight/hold" } {
                (visit.form_fields())
                label.grow { "What"
                    select name="what" {
                        option value="all" { "Every message" }
                        optgroup label="A channel" { @for one in channels { option value={ "channel:" (one) } { (channel(one)) } } }
                        optgroup label="A campaign" { @for one in campaigns { option value={ "campaign:" (one) } { (plain(one)) } } }
                        optgroup label="A journey" { @for one in journeys { option value={ "journey:" (one) } { (plain(one)) } } }
                    }
                }
                label.grow { "Why" input name="reason" required maxlength="200" dir="auto"; }
                button.danger { "Stop" }
            }
        }
    }
}

/// Everything that is stopped, each with the way to let it go on.
pub(super) fn held(visit: &Visit, holds: &HoldsAnswer) -> Markup {
    html! {
        @for hold in &holds.holds {
            div.notice.warn.row role="status" {
                span {
                    strong { (what(hold)) " is stopped" } " since " (visit.teller.moment(hold.at))
                    " by " bdi { (hold.by) } ": " bdi { (hold.reason) }
                }
                @if visit.may(Right::Release) {
                    form method="post" action={ (PAGES) "/tonight/release" } {
                        (visit.form_fields())
                        input type="hidden" name="hold" value=(hold.hold);
                        button { "Let it go on" }
                    }
                }
            }
        }
    }
}

fn what(hold: &HoldAnswer) -> String {
    let id = hold.id.as_deref().unwrap_or_default();
    match &*hold.scope {
        "all" => "All sending".to_owned(),
        "marketing" => "What needs a consent".to_owned(),
        "channel" => format!("Sending by {}", channel(id)),
        scope => format!("The {scope} “{}”", plain(id)),
    }
}
