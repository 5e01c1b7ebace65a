//! A campaign's budget: its fields, and the page that changes it after the start.

use super::{drafts, load, path, plan, title};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{format_number, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::active_playbook;
use crate::ui::{self, Header};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::campaign::{CampaignAnswer, CampaignBody, part_cost};
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::channels::PREFERRED;

pub(super) const PARTS: &str = "message part";

/// The budget fields: in money if the channel has a price, otherwise in message parts. A budget that was set in the other unit stays
/// visible.
pub(super) fn fields(form: &Form, playbook: &Playbook, body: &CampaignBody) -> Html {
    let price = price(playbook, body);
    let currency = &playbook.tenant.currency;
    let unit = unit(Some(playbook), body.channel.as_deref());
    let parts_hint = if unit == PARTS { "A message is one part; a long SMS is several." } else { "" };
    let hint = format!(
        "For messages. 1,000 {unit}s cost {currency} {}.",
        format_number(price.unwrap_or(0.0) * 1_000.0)
    );
    html! {
        @if price.is_some() || form.has("amount") { (form.field("amount", "Budget").unit(currency).hint(&hint).number()) }
        @if price.is_none() || form.has("budget") {
            (form.field("budget", &format!("Budget in {unit}s")).hint(parts_hint).number())
        }
    }
}

pub(super) fn read(form: &Form, playbook: &Playbook, body: &mut CampaignBody) {
    (body.budget, body.budget_amount) = (form.whole_number("budget"), form.number("amount"));
    match (body.budget, body.budget_amount, price(playbook, body)) {
        (_, Some(_), None) => {
            form.fail("amount", "This channel has no price. Set the budget in messages.");
        }
        (Some(_), Some(_), _) => {
            form.fail("budget", "Set the budget in money or in parts, and leave the other empty.");
        }
        (_, Some(amount), Some(price)) if amount < price => {
            form.fail("amount", "This does not pay for one message.");
        }
        (Some(0), ..) => form.fail("budget", "Enter a budget of 1 or more."),
        (None, None, _) if body.best_first.is_some() => form.fail("best_first", "This needs a budget."),
        _ => {}
    }
}

/// What a budget counts. Only an SMS can have several parts.
pub(super) fn unit(playbook: Option<&Playbook>, channel: Option<&str>) -> &'static str {
    let may_be_sms =
        |(playbook, channel): (&Playbook, &str)| channel == PREFERRED || playbook.is_sms(channel);
    if playbook.zip(channel).is_none_or(may_be_sms) { PARTS } else { "message" }
}

pub(super) fn price(playbook: &Playbook, body: &CampaignBody) -> Option<f64> {
    part_cost(playbook, body.channel.as_deref()?)
}

/// `GET /console/campaigns/id/{run}/budget`
pub(super) async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    context.require(Right::Publish)?;
    let run = load(&context, &id).await?;
    page(&context, &run, &plan::to_form(&plan::to_body(&run), active_playbook(&context)?))
}

/// `POST /console/campaigns/id/{run}/budget`
pub(super) async fn change(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let run = load(&context, &id).await?;
    // These identify the run. The API keeps every setting that is left out.
    let CampaignBody { segment, audience, channel, purpose, offers, use_case, .. } = plan::to_body(&run);
    let mut body = CampaignBody {
        run: id.to_string(),
        notice: run.notice,
        segment,
        audience,
        channel,
        purpose,
        offers,
        use_case,
        ..CampaignBody::default()
    };
    read(&form, active_playbook(&context)?, &mut body);
    if !form.has("budget") && !form.has("amount") {
        form.fail("", "Enter a budget.");
    }
    if form.is_valid() {
        match context.api.post::<CampaignAnswer>("/v1/campaigns", &body).await {
            Ok(_) => return Ok(context.redirect_with_notice(&path(&id), "The budget is saved.")),
            Err(error) if error.problem.code == "not_approved" => {
                let CampaignBody { budget, budget_amount, .. } = body;
                let draft = drafts::api_path(&id);
                context
                    .api
                    .send(
                        Method::PUT,
                        &draft,
                        &CampaignBody { budget, budget_amount, ..plan::to_change(&run) },
                    )
                    .await?;
                context.api.send(Method::POST, &format!("{draft}/submit"), &()).await?;
                let notice = "The new budget is submitted. It takes effect when somebody else approves it.";
                return Ok(context.redirect_with_notice(&path(&id), notice));
            }
            Err(error) if run.resumable && error.problem.code == "run_over" => {
                form.fail("", "Enter more than the budget that is spent.");
            }
            Err(error) => form.add_api_error(&error, &[]),
        }
    }
    page(&context, &run, &form)
}

fn page(context: &PageContext, run: &CampaignAnswer, form: &Form) -> Result<HttpResponse, ApiError> {
    let fields = fields(form, active_playbook(context)?, &plan::to_body(run));
    let back = path(&run.run);
    let body = html! {
        (Header::new("Change budget").back(&title(run), &back))
        form.card.narrow method="post" action=(context.request.path()) {
            (context.form_fields()) (form.errors())
            p {
                "Enter the new total, including the " (pluralize(run.counts.parts, unit(context.formatter.playbook(), Some(&run.channel)))) " used so far."
                @if run.resumable { " The campaign then continues with the customers that it has not reached." }
            }
            (fields)
            div.actions { button.primary { "Save budget" } (ui::link_button(&back, "Cancel", "")) }
        }
    };
    Ok(context.form_page("Change budget", MenuItem::Campaigns, &body, form))
}
