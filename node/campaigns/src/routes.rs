//! The routes of this crate.

use crate::{check, drafts, explain, http, reach};
use node_web::route;
use node_web::routes::Route;

pub(crate) const ROUTES: &[Route] = &[
    route!(Post, "/v1/campaigns", "beginCampaign", Publish, http::start)
        .summary("Start a campaign run in the background. Sending the same name again edits the run.")
        .errors(&[400, 409, 413, 422, 503]),
    route!(Get, "/v1/campaigns", "listCampaigns", Report, http::list)
        .partial()
        .summary("List campaign runs and their progress, newest first. Paginated.")
        .errors(&[400, 503]),
    route!(Get, "/v1/campaigns/{run}", "showCampaign", Report, http::show)
        .summary("Get a campaign run: its progress, its results and anything that blocks it.")
        .errors(&[400, 404, 503]),
    route!(Get, "/v1/campaigns/{run}/rejects", "listCampaignRejects", List, http::rejects)
        .partial()
        .summary("List the customers for whom a campaign run could not decide, with the errors.")
        .errors(&[400, 404, 503]),
    route!(Post, "/v1/campaigns/{run}/{verb}", "changeCampaign", Publish, http::change)
        .summary(
            "pause or resume a run. end: also cancels the messages that it has deferred. cancel: also those \
             that it has decided and that are not sent yet. archive or unarchive one that has ended.",
        )
        .errors(&[400, 404, 409, 503]),
    route!(Get, "/v1/campaign-drafts", "listCampaignDrafts", Draft, drafts::list)
        .partial()
        .summary("List campaign drafts with their settings.")
        .errors(&[503]),
    route!(Put, "/v1/campaign-drafts/{id}", "saveCampaignDraft", Draft, drafts::save)
        .summary("Save a campaign as a draft. A publisher launches it with POST /v1/campaigns, and discards the draft.")
        .errors(&[400, 413, 503]),
    route!(Delete, "/v1/campaign-drafts/{id}", "discardCampaignDraft", Draft, drafts::discard)
        .partial()
        .summary("Discard a campaign draft.")
        .errors(&[400, 503]),
    route!(Post, "/v1/campaign-drafts/{id}/submit", "submitCampaignDraft", Draft, drafts::submit)
        .summary("Submit a campaign draft for approval.")
        .errors(&[400, 404, 503]),
    route!(Post, "/v1/campaign-drafts/{id}/approve", "approveCampaignDraft", Publish, drafts::approve)
        .summary("Approve somebody else's campaign draft, with its current texts and audience. POST /v1/campaigns then launches it.")
        .errors(&[400, 404, 409, 422, 503]),
    route!(Post, "/v1/campaign-drafts/{id}/reject", "rejectCampaignDraft", Publish, drafts::reject)
        .summary("Send a campaign draft back to its author.")
        .errors(&[400, 404, 413, 503]),
    route!(Get, "/v1/customers/{id}/campaigns/{run}", "explainCampaign", SeeCustomer, explain::explain)
        .summary("Explain what a campaign run did with a customer, or why it left the customer out.")
        .errors(&[400, 404, 422, 429, 503]),
    route!(Post, "/v1/campaign-checks", "checkCampaign", Count, check::check)
        .summary("Check a campaign before its launch: render its message for a sample, and find faults of configuration.")
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Post, "/v1/launch-checks", "checkLaunch", Draft, check::edits::check)
        .summary("Check the journeys and offers that playbook edits add, as a campaign is checked before its launch.")
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Post, "/v1/reach", "countReach", Count, reach::page)
        .summary(
            "Preview a campaign's reach: who is eligible, who would be contacted, and why the others are \
             excluded. Paginated.",
        )
        .errors(&[400, 413, 422, 503]),
    route!(Post, "/v1/reach/counts", "beginReachCount", Count, reach::start)
        .summary(
            "Start counting a campaign's reach, as a job on all nodes. Joins an identical running count.",
        )
        .errors(&[400, 409, 413, 422, 503]),
    route!(Get, "/v1/reach/counts/{id}", "showReachCount", Count, reach::show)
        .summary("Get a count of a campaign's reach and its progress, from any node.")
        .errors(&[400, 404, 422, 503]),
];
