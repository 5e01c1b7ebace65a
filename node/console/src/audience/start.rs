//! Starting a campaign for the audience that is looked at.

use super::question;
use super::rule::Wish;
use crate::layout::{Place, lead_to};
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use node_api::campaign::{CampaignAnswer, CampaignBody, CampaignQuery};
use node_api::url::with_query;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::PAGES;

use actix_web::{HttpResponse, web};
use maud::{Markup, html};

/// The form for it, for whoever may.
pub(super) fn form(visit: &Visit, wish: &Wish, rule: &str) -> Markup {
    if !visit.may(Right::Publish) {
        return html! { p.quiet { "A publisher can start a campaign for them: send the address of this page." } };
    }
    html! {
        section.card {
            h2 { "Start a campaign for them" }
            form method="post" action={ (PAGES) "/audience/start" } {
                (visit.form_fields())
                input type="hidden" name="rule" value=(rule);
                input type="hidden" name="channel" value=(wish.channel);
                input type="hidden" name="about" value=(wish.about);
                div.fields {
                    label { "Its name" input name="run" required maxlength="64" pattern="[A-Za-z0-9._\\-]+" title="Letters, digits, dots, dashes"; }
                    label { "Begins (empty: at once)" input type="datetime-local" name="start"; }
                    label { "Ends at the latest" input type="datetime-local" name="end"; }
                    label { "Customers asked in a second" input type="number" name="rate" min="1" max="100000" value="100"; }
                }
                div.actions {
                    button.main { "Start" }
                    button name="dry_run" value="yes" { "Only check it" }
                }
            }
        }
    }
}

/// `POST /console/audience/start`
pub(super) async fn start(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    let playbook = visit.teller.playbook().ok_or_else(|| ApiRefusal::ours("no playbook is in force"))?;
    let fields = ["rule", "channel", "about"].map(|name| (name.to_owned(), form.text(name).to_owned()));
    let wish = Wish::read(&fields, playbook);
    let rate =
        form.text("rate").parse().map_err(|_| Problem::bad("bad_campaign", "the rate is no whole number"))?;
    let [start, end] =
        ["start", "end"].map(|name| Some(form.text(name).to_owned()).filter(|at| !at.is_empty()));
    let campaign = question(&wish, form.text("rule")).into_campaign(form.text("run").to_owned());
    let campaign = CampaignBody { start, end, rate: Some(rate), ..campaign };
    let dry_run = !form.text("dry_run").is_empty();
    let begun = visit.api.post(&with_query("/v1/campaigns", &CampaignQuery { dry_run }), &campaign).await?;
    if !dry_run {
        return Ok(lead_to(&format!("{PAGES}/tonight?done=started")));
    }
    Ok(visit.page("Check of a campaign", Place::Audience, &checked(&begun)))
}

fn checked(begun: &CampaignAnswer) -> Markup {
    let warnings = &begun.warnings;
    html! {
        h1 { "It can be started" }
        @if warnings.is_empty() { p { "Nothing is odd about it." } } @else {
            p { "Look at this first:" }
            ul { @for one in warnings { li { (one.text) } } }
        }
        p { "Nothing was begun. Go back to start it." }
    }
}
