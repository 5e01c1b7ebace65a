//! Micro-segments: the groups in which an offer's buyers or underserved customers are frequent. The editor saves them as audiences.

use super::{load_all, path};
use crate::api_client::ApiError;
use crate::form::{Form, OFFERS_MAX};
use crate::formatting::{capitalize, channel, format_count, format_decimal, percent, pluralize};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::playbook::working_draft;
use crate::rules;
use crate::ui::{self, Header};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use learning::binary_features::CUSTOMERS_MIN;
use maud::{Html, html};
use node_api::audience::AudienceAnswer;
use node_api::discovery::{DiscoveredGroupAnswer, DiscoveryAnswer, DiscoveryRequest};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::offer::{Offer, OfferKind};
use std::time::Duration;

pub(super) const PATH: &str = "/console/audiences/discover";
/// The groups that an offer's page shows.
const SUMMARY_GROUPS_MAX: usize = 3;
/// A node runs one discovery at a time. These retries outlast one that has just begun.
const RETRIES_MAX: u32 = 15;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// `GET /console/audiences/discover[?offer=ID|?find=yes&channel=NAME]`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Count)?;
    let query = context.query();
    let request = to_request(&query);

    let results = if query.has("offer") || query.has("find") {
        match discover(&context, &request).await {
            Ok(response) => groups(&context, &request, &response, &load_all(&context).await?),
            Err(error) => error_notice("The groups", &error),
        }
    } else {
        html! {}
    };

    let header = Header::new("Discover audiences")
        .back_to(MenuItem::Audiences)
        .description("Groups that get no good offer, or that buy an offer more often than others.");
    let body = html! { (header) (target_form(&context, &query)) (results) };
    Ok(context.page("Discover audiences", MenuItem::Audiences, &body))
}

/// The card "Whom it suits" of an offer's page. Sampling takes up to ten seconds, so the card is filled after the page has loaded.
pub fn offer_card(context: &PageContext, offer: &Offer) -> Html {
    let query = format!("?offer={}", encode(&offer.id));
    html! {
        @if context.may(Right::Count) && has_buyers(offer) {
            (ui::card("Whom it suits", html! {
                div data-load={ (PATH) "/summary" (query) } aria-live="polite" {
                    p.quiet.js-only { "Comparing its buyers with other customers…" }
                    a.no-js href={ (PATH) (query) } { "Compare its buyers with other customers" }
                }
            }))
        }
    }
}

/// `GET /console/audiences/discover/summary?offer=ID`: the contents of [`offer_card`].
pub(super) async fn summary(context: PageContext) -> HttpResponse {
    let request = DiscoveryRequest { reuse_sample: true, ..to_request(&context.query()) };
    let response = match discover(&context, &request).await {
        Ok(response) => response,
        Err(error) => return context.respond(&error_notice("The groups", &error)),
    };

    let bar = |group: &DiscoveredGroupAnswer| {
        (rules::sentence(&context, &group.rule), group.lift, times(group.lift))
    };
    let bars = Vec::from_iter(response.groups.iter().take(SUMMARY_GROUPS_MAX).map(bar));
    context.respond(&html! {
        @if bars.is_empty() { p.quiet { (why_no_groups(&response)) } } @else {
            p.quiet.small { "These groups buy it more often than the average customer." }
            (ui::bars(&bars))
            a href={ (PATH) "?offer=" (encode(request.offer.as_deref().unwrap_or_default())) } { "View as audiences" }
        }
    })
}

fn has_buyers(offer: &Offer) -> bool {
    matches!(offer.kind, OfferKind::Offer | OfferKind::Retention)
        && offer.is_learnable()
        && !offer.is_campaign_only()
}

fn to_request(query: &Form) -> DiscoveryRequest {
    let underserved = !query.has("offer");
    let channel = query.optional("channel").filter(|_| underserved);

    DiscoveryRequest {
        offer: query.optional("offer"),
        underserved,
        threshold: None,
        channel,
        reuse_sample: false,
    }
}

async fn discover(context: &PageContext, request: &DiscoveryRequest) -> Result<DiscoveryAnswer, ApiError> {
    let mut retries = 0;
    loop {
        match context.api.post("/v1/audiences/discoveries", request).await {
            Err(error) if error.status == StatusCode::TOO_MANY_REQUESTS && retries < RETRIES_MAX => {
                retries += 1;
            }
            result => return result,
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

fn target_form(context: &PageContext, query: &Form) -> Html {
    let Some(playbook) = context.formatter.playbook() else { return html! {} };

    let listed = playbook.offers.iter().filter(|offer| has_buyers(offer)).take(OFFERS_MAX);
    let offers = listed.chain(playbook.offer(query.text("offer")));
    let mut offers = Vec::from_iter(offers.map(|offer| (&*offer.id, format!("Buyers of {}", offer.title))));
    offers.sort_by(|left, right| (&left.1, left.0).cmp(&(&right.1, right.0)));
    offers.dedup();
    offers.insert(0, ("", "Underserved customers".to_owned()));

    let declared = playbook.channels.iter().filter(|(_, config)| !config.orders_only);
    let channels = declared.map(|(name, _)| (&**name, capitalize(&channel(name))));
    let channels = [("", "Any channel".to_owned())].into_iter().chain(channels);

    html! {
        form.card.fields action=(PATH) {
            @if playbook.offers.len() > OFFERS_MAX {
                (query.field("offer", "Buyers of").placeholder("Empty: underserved customers").offer_id())
            } @else { (query.field("offer", "Look for").select(offers)) }
            @if !query.has("offer") { (query.field("channel", "Underserved in").select(channels)) }
            div.actions { button.primary name="find" value="yes" { "Find groups" } }
        }
    }
}

fn groups(
    context: &PageContext,
    request: &DiscoveryRequest,
    response: &DiscoveryAnswer,
    audiences: &[AudienceAnswer],
) -> Html {
    let offer = request.offer.as_deref().map(|id| context.formatter.offer(id));
    let rate_label = if offer.is_some() { "Bought it" } else { "Underserved" };
    let name = offer.as_ref().map_or("Underserved".to_owned(), |title| format!("Likely buyers of {title}"));

    let card = |group: &DiscoveredGroupAnswer| {
        let sentence = rules::sentence(context, &group.rule);
        let size = group.size.map_or("Unknown".to_owned(), |size| format!("About {}", format_count(size)));
        let interval =
            format!("{} to {}", format_decimal(group.lift_low, 1), format_decimal(group.lift_high, 1));
        let properties = [
            ("Customers", html! { (size) }),
            (rate_label, html! { (percent(group.targets as f64 / group.customers as f64)) }),
            ("Lift", html! { strong { (times(group.lift)) } " " span.quiet { "(" (interval) ")" } }),
        ];
        let saved = audiences.iter().find(|audience| audience.rule.as_deref() == Some(&*group.rule));

        html! {
            section.card.segment {
                h2 { bdi { (sentence) } }
                (ui::properties(&properties))
                div.actions {
                    @if let Some(audience) = saved { (ui::link_button(&path(&audience.id), "View saved audience", "")) }
                    @else { (save_buttons(context, &format!("{name}: {sentence}"), &group.rule)) }
                }
            }
        }
    };

    html! {
        @if response.customers > 0 {
            p {
                strong { (percent(response.targets as f64 / response.customers as f64)) } " of customers "
                @match (&offer, response.threshold) {
                    (Some(title), _) => { "own or have bought " bdi { (title) } "." }
                    (_, Some(threshold)) if threshold > 0.0 => {
                        "are underserved: they get no offer that at least " (percent(threshold)) " of similar customers accept."
                    }
                    _ => { "are underserved: they get no offer." }
                }
                @if response.barred > 0 {
                    " This leaves out the " (percent(response.barred as f64 / (response.barred + response.sampled) as f64))
                    " who may get no offers: the control group, those without consent, and those for whom sales are paused."
                }
            }
        }
        @if response.groups.is_empty() { (ui::card("", ui::empty("No groups found", &why_no_groups(response), ""))) }
        @else { div.grid { @for group in &response.groups { (card(group)) } } }
        p.quiet.small {
            "From " (pluralize(response.sampled, "customer")) " with consent to profiling, without private attributes. "
            "Lift compares a group with all of them, with its 95 % confidence interval. Groups may overlap."
            @if !response.left_out.is_empty() {
                @let names = Vec::from_iter(response.left_out.iter().map(|id| context.formatter.tag(id)));
                " Left out, because they only restate the purchase: " bdi { (names.join(", ")) } "."
            }
        }
    }
}

/// An unused audience changes no decision, so it is published at once where that is permitted. Everybody else gets the review.
fn save_buttons(context: &PageContext, title: &str, rule: &str) -> Html {
    let needs_approval = context.formatter.playbook().is_some_and(|playbook| playbook.approvals > 0);
    let may_publish = context.may(Right::Publish) && !needs_approval && working_draft::get(context).is_none();
    let editor = format!("{CONSOLE_PREFIX}/audiences/new");
    let fields = [("title", title), ("rule", rule), ("do", if may_publish { "publish" } else { "review" })];

    html! {
        @if context.may(Right::Draft) { (context.button(&editor, "Save as audience", "", &fields)) }
        a href={ (editor) "?rule=" (encode(rule)) } { "Refine" }
    }
}

fn why_no_groups(response: &DiscoveryAnswer) -> String {
    match response.threshold {
        _ if response.sampled == 0 => "No customer has consented to profiling.".to_owned(),
        None if response.targets == 0 => "The sample has too few buyers of this offer to compare.".to_owned(),
        Some(_) if response.targets == 0 => {
            "The sample has too few underserved customers to compare.".to_owned()
        }
        _ => format!("No group of {} or more customers clearly stands out.", 2 * CUSTOMERS_MIN),
    }
}

fn times(lift: f64) -> String {
    format!("{}\u{a0}×", format_decimal(lift, 1))
}
