//! The routes of this crate.

use crate::{callbacks, counts, erasure_requests, receipts, replies, search};
use crate::{
    customers, decisions, deliveries, dry_runs, explain, export, history, identity, orders, plans, scans,
    tag_quality,
};
use node_api::history::ExportAnswer;
use node_web::limits::{BodyLimit, Limits};
use node_web::route;
use node_web::routes::{JSON, Route};

/// Completes a route that gateways call. A gateway chooses the format of its callbacks.
const fn callback(route: Route) -> Route {
    route
        .raw_query::<node_api::callback::CallbackQuery>()
        .limits(Limits { body: BodyLimit::Form(callbacks::BODY_BYTES_MAX), ..Limits::DOCUMENT })
        .responds_with::<String>("text/plain")
        .errors(&[400, 404, 413, 422, 429, 503])
}

pub(crate) const ROUTES: &[Route] = &[
    route!(Post, "/v1/customers/{id}/decisions", "decide", Decide, decisions::decide, hot)
        .summary("Get the next best action: the top recommendation and up to 12 more, with reasons.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Post, "/v1/customers/{id}/looks", "lookAhead", Look, dry_runs::explain_dry_run)
        .limits(Limits::PLAYBOOK_FILES)
        .summary(
            "Preview and explain a decision for a customer, under the active playbook or a draft. Stores \
             nothing.",
        )
        .errors(&[400, 404, 413, 422, 429, 503]),
    route!(Get, "/v1/customers/{id}/decisions", "listDecisions", SeeCustomer, history::decisions)
        .partial()
        .summary("List a customer's decisions, newest first.")
        .errors(&[400, 429, 503]),
    route!(
        Get,
        "/v1/customers/{id}/decisions/{decision_id}",
        "explainDecision",
        SeeCustomer,
        history::explain
    )
    .summary("Explain a decision by replaying it from the log, with the result for every offer or for one.")
    .errors(&[400, 404, 422, 429, 503]),
    route!(Get, "/v1/customers/{id}/explain/{what}", "explainAny", SeeCustomer, explain::explain)
        .summary("Trace a message or a decision by its id: reason, channel, attempts, receipts and response.")
        .errors(&[400, 404, 429, 503]),
    route!(Post, "/v1/customers/{id}/responses", "postResponse", Respond, receipts::post_for_customer)
        .summary("Report a response to a contact or an offer.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Post, "/v1/customers/{id}/orders/{order}", "reportOrder", Billing, orders::report)
        .summary("Report the result of an order that was sent to another system.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Post, "/v1/customers/{id}/contacts/{contact_id}/retry", "retryMessage", Release, decisions::retry)
        .summary("Resend an abandoned message. It is decided or checked again and gets a new contact.")
        .errors(&[400, 422, 429, 503]),
    route!(
        Post,
        "/v1/customers/{id}/contacts/{contact_id}/clearance",
        "clearContact",
        Clear,
        decisions::clearance
    )
    .summary(
        "Check whether a reserved contact may be sent now: consent, refusals, calendar, caps, quiet hours.",
    )
    .errors(&[400, 422, 429, 503]),
    route!(Put, "/v1/customers/{id}/consents", "putConsents", OptOut, customers::put_consents)
        .summary("Record consents. Anything but a denial or a withdrawal needs the right `consents` too.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Get, "/v1/customers/{id}/consents", "getConsents", SeeCustomer, customers::consents)
        .summary("Get a customer's consents and their history.")
        .errors(&[400, 429, 503]),
    route!(Patch, "/v1/customers/{id}/tags", "patchTags", Ingest, customers::patch_tags)
        .summary("Set and unset tags.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Post, "/v1/customers/{id}/replies", "postReply", Reply, replies::post_for_customer)
        .summary(
            "Report a customer's text reply. STOP, YES and NO are handled as the playbook's replies define; \
             every text is also an event.",
        )
        .errors(&[400, 413, 422, 429, 503]),
    route!(Post, "/v1/replies", "postReplyByAddress", Reply, replies::post_by_address)
        .summary(
            "Report a text reply from an address. It is attributed to the customer last contacted there.",
        )
        .errors(&[400, 413, 422, 429, 503]),
    route!(Post, "/v1/responses", "postResponseByAddress", Respond, receipts::post_by_address)
        .summary("Report a response to the last message to an address, such as a bounce.")
        .errors(&[400, 413, 422, 429, 503]),
    callback(route!(Get, "/v1/channels/{id}/callbacks", "getCallback", Reply, callbacks::mapped_callback))
        .summary("Report a receipt or a reply in the query, or have `hub.challenge` echoed."),
    callback(route!(Post, "/v1/channels/{id}/callbacks", "postCallback", Reply, callbacks::mapped_callback))
        .summary("Report receipts and replies as a form or JSON, as the channel's mappings describe them."),
    callback(route!(
        Get,
        "/v1/channels/{id}/receipts",
        "getMappedReceipt",
        Respond,
        callbacks::mapped_receipt
    ))
    .summary("Report a receipt in the query, as the channel's mapping `receipts` describes it."),
    callback(route!(
        Post,
        "/v1/channels/{id}/receipts",
        "postMappedReceipt",
        Respond,
        callbacks::mapped_receipt
    ))
    .summary("Report a receipt as a form or JSON, as the channel's mapping `receipts` describes it."),
    callback(route!(Get, "/v1/channels/{id}/replies", "getMappedReply", Reply, callbacks::mapped_reply))
        .summary("Report a reply in the query, as the channel's mapping `replies` describes it."),
    callback(route!(Post, "/v1/channels/{id}/replies", "postMappedReply", Reply, callbacks::mapped_reply))
        .summary("Report a reply as a form or JSON, as the channel's mapping `replies` describes it."),
    route!(Post, "/v1/customers/{id}/contacts", "noteContact", Ingest, decisions::record_contact)
        .summary("Record a contact that another tool made, with its original time.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Get, "/v1/customers/{id}/contacts", "listContacts", SeeCustomer, history::contacts)
        .partial()
        .summary("List a customer's contacts, newest first.")
        .errors(&[400, 429, 503]),
    route!(Get, "/v1/customers/{id}/deliveries", "listDeliveries", SeeCustomer, deliveries::list)
        .partial()
        .summary(
            "List a customer's messages, newest first: sent, waiting or not sent, with origin and reason.",
        )
        .errors(&[400, 429, 503]),
    route!(Put, "/v1/customers/{id}/overrides", "putOverride", Override, customers::put_override)
        .summary("Override decisions: pin or block an offer, with a reason and an expiry.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Delete, "/v1/customers/{id}/overrides", "removeOverride", Override, customers::remove_override)
        .summary("End an override.")
        .errors(&[400, 429, 503]),
    route!(Get, "/v1/customers/{id}/plans", "rateCustomer", Rate, plans::rate)
        .summary(
            "Get the price plan that applies to a customer at a given time, or the reason why none does.",
        )
        .errors(&[400, 429, 503]),
    route!(Delete, "/v1/customers/{id}/plans/{instance}", "cancelPlan", Billing, plans::cancel)
        .summary("Cancel an issued price plan. Idempotent.")
        .errors(&[400, 422, 429, 503]),
    route!(Get, "/v1/plans", "listPlans", Billing, plans::ledger)
        .summary("List the ledger of all issued and cancelled price plans, for reconciliation. Paginated.")
        .errors(&[400, 503]),
    route!(Get, "/v1/customers/{id}/export", "exportCustomer", SeeCustomer, export::export)
        .summary("Export all data about a customer in one document.")
        .responds_with::<ExportAnswer>(JSON)
        .errors(&[400, 429, 503]),
    route!(Get, "/v1/customers/{id}/matches", "findCustomer", SeeCustomer, search::find)
        .summary("Find known customers by an id, or by any spelling of a phone number or e-mail address.")
        .errors(&[400, 429, 503]),
    route!(Post, "/v1/customers/{id}/erasure-request", "requestErasure", Consents, erasure_requests::add)
        .limits(Limits::NO_BODY)
        .summary("Record a customer's erasure request, and stop marketing. Idempotent.")
        .errors(&[400, 404, 429, 503]),
    route!(Get, "/v1/customers/{id}/erasure-request", "showErasure", SeeCustomer, erasure_requests::show)
        .summary("Get a customer's open erasure request, if any.")
        .errors(&[400, 429, 503]),
    route!(
        Delete,
        "/v1/customers/{id}/erasure-request",
        "withdrawErasure",
        Consents,
        erasure_requests::remove
    )
    .summary("Withdraw an erasure request. No consent is restored.")
    .errors(&[400, 429, 503]),
    route!(Get, "/v1/erasure-requests", "listErasureRequests", Erase, erasure_requests::list)
        .partial()
        .summary("List open erasure requests. Erasing a customer closes the request.")
        .errors(&[503]),
    route!(Put, "/v1/customers/{id}/aliases/{alias}", "addAlias", Identify, identity::add_alias)
        .summary("Add an alias to a customer. Idempotent.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Delete, "/v1/customers/{id}/aliases/{alias}", "removeAlias", Identify, identity::remove_alias)
        .summary("Remove an alias. Its id no longer resolves to a customer.")
        .errors(&[400, 422, 429, 503]),
    route!(
        Post,
        "/v1/customers/{id}/aliases/{alias}/retire",
        "retireAlias",
        Identify,
        identity::retire_alias
    )
    .summary(
        "Retire an id that is being reassigned, such as a phone number. Its next use creates a new \
         customer, and queued messages are not sent to it.",
    )
    .errors(&[400, 422, 429, 503]),
    route!(Post, "/v1/customers/{id}/merge", "mergeCustomer", Identify, identity::merge)
        .summary("Merge another customer into this one; its id becomes an alias. Idempotent per merge_id.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Post, "/v1/customers/{id}/unmerge", "unmergeCustomer", Identify, identity::unmerge)
        .summary("Undo a merge. Both customers keep all refusals and withdrawn consents.")
        .errors(&[400, 413, 422, 429, 503]),
    route!(Get, "/v1/customers/duplicates", "listSpellings", Identify, scans::duplicates)
        .summary(
            "List customers' normalised e-mail addresses and phone numbers, to find duplicates. Paginated.",
        )
        .errors(&[400, 422, 503]),
    route!(Get, "/v1/customers/{id}", "showCustomer", SeeCustomer, customers::show)
        .summary("Get a customer's 360-degree view.")
        .errors(&[400, 429, 503]),
    route!(Delete, "/v1/customers/{id}", "eraseCustomer", Erase, identity::erase)
        .summary("Erase everything about a customer.")
        .errors(&[400, 429, 503]),
    route!(Get, "/v1/customers", "listCustomers", Count, scans::segment)
        .summary("List the ids of customers who match a rule. Paginated.")
        .errors(&[400, 422, 429, 503]),
    route!(Post, "/v1/counts", "beginCount", Count, counts::start)
        .summary(
            "Start an exact count of the customers who match a rule, as a job on all nodes. Joins an \
            identical running count.",
        )
        .errors(&[400, 409, 413, 422, 503]),
    route!(Get, "/v1/counts/{id}", "showCount", Count, counts::show)
        .summary("Get a count and its progress, from any node.")
        .errors(&[400, 404, 422, 503]),
    route!(Get, "/v1/journeys", "listStanding", Count, scans::journey_positions)
        .summary("List the customers in a journey, with step and version. Paginated.")
        .errors(&[400, 503]),
    route!(Post, "/v1/journey-migrations", "beginJourneyMigration", Publish, crate::journey_migration::start)
        .summary("Migrate all customers of a journey, as a job on all nodes. Joins an identical running one.")
        .errors(&[400, 409, 413, 422, 503]),
    route!(
        Get,
        "/v1/journey-migrations/{id}",
        "showJourneyMigration",
        Publish,
        crate::journey_migration::show
    )
    .summary("Get the progress and the outcomes of a journey's migration.")
    .errors(&[400, 404, 503]),
    route!(Post, "/v1/customers/{id}/journeys", "moveJourney", Publish, customers::move_journey)
        .summary(
            "Migrate a customer from an older version of a journey to the active one, mapping step to step.",
        )
        .errors(&[400, 413, 422, 429, 503]),
    route!(
        Delete,
        "/v1/customers/{id}/journeys/{journey}",
        "leaveJourney",
        Override,
        customers::leave_journey
    )
    .summary("Remove a customer from a journey, and cancel its queued messages. Idempotent.")
    .errors(&[400, 422, 429, 503]),
    route!(Get, "/v1/messages/waiting", "listWaiting", SeeMessages, scans::waiting)
        .summary("List all queued messages and why each is waiting. Paginated.")
        .errors(&[400, 503]),
    route!(Get, "/v1/unsent", "listUnsent", SeeMessages, scans::unsent)
        .summary("List all abandoned messages and the reasons. Paginated.")
        .errors(&[400, 503]),
    route!(Post, "/v1/unsent/retries", "beginRetry", Release, crate::bulk_retry::start)
        .summary(
            "Resend abandoned messages in bulk, as a job on all nodes. Joins an identical running retry.",
        )
        .errors(&[400, 409, 413, 503]),
    route!(Get, "/v1/unsent/retries/{id}", "showRetry", Release, crate::bulk_retry::show)
        .summary("Get the progress and the outcomes of a bulk retry.")
        .errors(&[400, 404, 503]),
    route!(Get, "/v1/engaged", "listEngaged", List, scans::engaged)
        .summary(
            "List the time until which each customer counts as engaged by Rapport's own contacts. Paginated.",
        )
        .errors(&[400, 429, 503]),
    route!(Get, "/v1/export/customers", "exportCustomers", Facts, crate::warehouse::export_customers)
        .summary("Export the tags and consents of all customers. Paginated.")
        .errors(&[400, 429, 503]),
    route!(Get, "/v1/tags/quality", "countTags", Report, tag_quality::tag_quality)
        .summary("Get tag quality: how many customers have each tag fresh, stale or out of range. Paginated.")
        .errors(&[400, 503]),
    route!(Post, "/v1/tags/refused", "countRefusedValues", Ingest, tag_quality::record_refused)
        .summary("Report values that an import client rejected, for the tag quality counts.")
        .errors(&[400, 413, 422, 503]),
];
