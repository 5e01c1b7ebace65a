//! Redirects from the addresses of earlier releases.

use crate::page_context::PageContext;
use actix_web::http::header::LOCATION;
use actix_web::{HttpResponse, web};
use node_web::page_session::CONSOLE_PREFIX;

/// Old and new path. The first match wins.
const MOVED: &[(&str, &str)] = &[
    ("/console.css", "/assets/console.css"),
    ("/console.js", "/assets/console.js"),
    ("/tonight", "/operations"),
    ("/tonight/now", "/operations"),
    ("/tonight/messages", "/operations/messages"),
    ("/events", "/operations/events"),
    ("/events/now", "/operations/events"),
    ("/audience", "/audiences/new"),
    ("/audience/exact", "/audiences/count"),
    ("/audience/alike", "/audiences/lookalikes"),
    ("/playbook", "/settings/versions"),
    ("/playbook/versions/{id}", "/settings/versions/id/{id}"),
    ("/playbook/versions/{id}/patch", "/settings/versions/id/{id}/patch"),
    ("/playbook/offers", "/offers"),
    ("/playbook/offers/{id}", "/offers/id/{id}"),
    ("/playbook/journeys/{id}", "/journeys/id/{id}"),
    ("/playbook/journeys/{id}/people", "/journeys/id/{id}"),
    ("/playbook/edit/offers/{id}", "/offers/id/{id}/edit"),
    ("/playbook/edit/journeys/{id}", "/journeys/id/{id}/edit"),
    ("/playbook/edit/{list}/{id}", "/settings/edit/{list}/{id}"),
    ("/approvals", "/drafts"),
    ("/reports/offers", "/offers"),
    ("/reports/campaigns", "/campaigns"),
    ("/reports/journeys", "/journeys"),
    ("/reports/segments", "/reports/audiences"),
    ("/results", "/reports"),
    ("/results/learned", "/reports/learning"),
    ("/results/offer/{id}", "/reports/offers/id/{id}"),
    ("/results/campaign/{id}", "/reports/campaigns/id/{id}"),
    ("/results/journey/{id}", "/reports/journeys/id/{id}"),
    ("/results/use_case/{id}", "/reports/use-cases/id/{id}"),
    ("/results/experiment/{id}", "/experiments/id/{id}"),
];

pub fn configure(pages: &mut web::ServiceConfig) {
    for &(old, new) in MOVED {
        pages.route(old, web::get().to(move |context: PageContext| redirect(context, old, new)));
    }
}

async fn redirect(context: PageContext, old: &str, new: &str) -> HttpResponse {
    // The segments keep their original percent-encoding.
    let segments = old.rsplit('/').zip(context.request.path().rsplit('/'));
    let parameters = segments.filter(|(name, _)| name.starts_with('{'));
    let path =
        parameters.fold(format!("{CONSOLE_PREFIX}{new}"), |path, (name, value)| path.replace(name, value));
    let query = context.request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
    HttpResponse::PermanentRedirect().insert_header((LOCATION, path + &query)).finish()
}
