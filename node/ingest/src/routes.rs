//! The routes of this crate.

use crate::audiences::{self, sizes};
use crate::events::{self, recent, sink};
use crate::imports::http::{self, checks, corrections, parts};
use crate::imports::record::{history, stopped};
use crate::segment;
use node_api::event::CloudEvent;
use node_api::import::{AliasLine, ConsentLine, ContactLine, TagLine};
use node_api::purchase::PurchaseLine;
use node_api::response_import::ResponseLine;
use node_web::limits::Limits;
use node_web::route;
use node_web::routes::{JSON, NDJSON, OCTET_STREAM, Route, schema_of};

pub(crate) const ROUTES: &[Route] = &[
    route!(Post, "/v1/events", "postEvents", Events, events::post, hot)
        .summary("Send events: one, a batch, or a stream of lines. Returns once the data is durable.")
        .accepts(&[
            ("application/cloudevents+json", schema_of::<CloudEvent>),
            ("application/cloudevents-batch+json", schema_of::<Vec<CloudEvent>>),
            (NDJSON, schema_of::<CloudEvent>),
            (JSON, schema_of::<CloudEvent>),
        ])
        .errors(&[400, 413, 415, 429, 503]),
    route!(Get, "/v1/events/recent", "listRecentEvents", Metrics, recent::list)
        .partial()
        .summary(
            "List the latest accepted and refused events, with reasons. Customers are identified by \
             pseudonym.",
        )
        .errors(&[400, 503]),
    route!(Get, "/v1/events/last", "getLastEvent", SeePlaybooks, crate::events::last::show)
        .partial()
        .summary("Get when an event of one type last arrived, declared or not, and whether it was rejected.")
        .errors(&[400, 503]),
    route!(Post, "/v1/customers/{id}/calls", "reportCallReason", Override, crate::events::calls::post)
        .summary(
            "Report why a customer is calling. Sends the event that the playbook declares for that reason.",
        )
        .errors(&[400, 413, 422, 429, 503]),
    route!(Post, "/v1/cloudevents", "postCloudEvents", Events, sink::post)
        .limits(Limits::RECORDS)
        .summary("A sink for senders of CloudEvents: the status says whether each event is durable.")
        .accepts(&[
            ("application/cloudevents+json", schema_of::<CloudEvent>),
            ("application/cloudevents-batch+json", schema_of::<Vec<CloudEvent>>),
        ])
        .errors(&[400, 413, 415, 422, 429, 503]),
    route!(Options, "/v1/cloudevents", "admitSender", Events, sink::validate_webhook)
        .summary("CloudEvents webhook validation handshake. Every origin is allowed."),
    route!(Post, "/segment/v1/{call}", "segmentCall", Collect, segment::post)
        .limits(Limits::BATCH)
        .summary("Receive Segment SDK calls: identify, track, page, screen, group, alias and batch.")
        .errors(&[400, 404, 413, 429, 503]),
    route!(Post, "/segment/{key}/v1/{call}", "segmentCallOfPage", Collect, segment::post)
        .limits(Limits::BATCH)
        .summary("Receive Segment calls from web pages, whose SDK sends no authorization header.")
        .errors(&[400, 404, 413, 429, 503]),
    route!(Get, "/segment/v1/projects/{key}/settings", "segmentSettings", Collect, segment::settings)
        .summary("Return the settings that direct Segment's web SDK to this node."),
    route!(Post, "/v1/imports/tags", "importTags", Ingest, http::tags, hot)
        .summary(
            "Set tags of many customers: a stream of lines, or a table. Returns once the data is durable.",
        )
        .accepts(&[
            (NDJSON, schema_of::<TagLine>),
            (OCTET_STREAM, schema_of::<TagLine>),
            ("text/csv", schema_of::<String>),
        ])
        .errors(&[400, 409, 413, 429, 503, 507]),
    route!(Post, "/v1/imports/tags/drift", "checkTagDrift", Ingest, checks::drift)
        .summary("Compare a sample of a tag import with the stored values. Writes nothing.")
        .errors(&[400, 413, 429, 503]),
    route!(Post, "/v1/imports/tags/check", "checkTagsImport", Ingest, checks::check_tags)
        .summary("Judge a file of tags by its totals and a sample, before it is sent in several requests.")
        .errors(&[400, 413, 429, 503]),
    route!(Post, "/v1/imports/consents/check", "checkConsentsImport", LoadConsents, checks::check_consents)
        .summary("Judge a file of consents by its totals and a sample, before it is sent in several requests.")
        .errors(&[400, 409, 413, 429, 503]),
    route!(Post, "/v1/imports/events/check", "checkEventsImport", Ingest, checks::check_events)
        .summary("Judge a file of events by its totals and a sample, before it is sent in several requests.")
        .errors(&[400, 413, 429, 503]),
    route!(Post, "/v1/imports/events/groups", "groupEventSubjects", Ingest, parts::groups)
        .summary("Tell which subjects are one customer, so that an import can regroup its rows. Changes no customer.")
        .errors(&[400, 413, 429, 503]),
    route!(Post, "/v1/imports/events/checkpoint", "checkpointEventImport", Ingest, parts::checkpoint)
        .summary("Read or store how far an import of events has come.")
        .errors(&[400, 413, 503]),
    route!(Post, "/v1/imports/stopped/{id}/release", "releaseStoppedFile", SeePlaybooks, stopped::release)
        .summary("Apply a folder's file that a guard has stopped. Also needs the right to import such a file.")
        .errors(&[400, 403, 404, 503]),
    route!(Delete, "/v1/imports/stopped/{id}", "discardStoppedFile", SeePlaybooks, stopped::discard)
        .summary("Discard a stopped file, or dismiss an unreadable word. Also needs the right to import such a file.")
        .errors(&[400, 403, 404, 503]),
    route!(Get, "/v1/imports", "listImports", SeePlaybooks, history::list)
        .summary("List the recent imports with their counts, the stopped files and the unreadable states.")
        .errors(&[503]),
    route!(Post, "/v1/imports", "reportImport", Ingest, history::report)
        .summary("Report the totals of an import that was sent in several requests.")
        .errors(&[400, 413, 503]),
    route!(Post, "/v1/imports/consents/totals", "reportConsentImport", LoadConsents, history::report)
        .summary("Report the totals of an import of consents that was sent in several requests.")
        .errors(&[400, 413, 503]),
    route!(Post, "/v1/imports/events", "importEvents", Ingest, http::events, hot)
        .summary(
            "Import events of many customers: a stream of lines, or a table. Returns once the data is \
             durable.",
        )
        .accepts(&[
            (NDJSON, schema_of::<CloudEvent>),
            (OCTET_STREAM, schema_of::<CloudEvent>),
            ("text/csv", schema_of::<String>),
        ])
        .errors(&[400, 409, 413, 429, 503, 507]),
    route!(Post, "/v1/imports/aliases", "importAliases", Ingest, http::aliases)
        .summary(
            "Add aliases to many customers: a stream of lines, or a table. Returns once the data is durable.",
        )
        .accepts(&[
            (NDJSON, schema_of::<AliasLine>),
            (OCTET_STREAM, schema_of::<AliasLine>),
            ("text/csv", schema_of::<String>),
        ])
        .errors(&[400, 413, 429, 503, 507]),
    route!(Post, "/v1/imports/contacts", "importContacts", Ingest, http::contacts)
        .summary(
            "Record contacts that another tool made: a stream of lines, or a table. Returns once the data \
             is durable.",
        )
        .accepts(&[
            (NDJSON, schema_of::<ContactLine>),
            (OCTET_STREAM, schema_of::<ContactLine>),
            ("text/csv", schema_of::<String>),
        ])
        .errors(&[400, 413, 429, 503, 507]),
    route!(Post, "/v1/imports/responses", "importResponses", Ingest, http::responses)
        .summary("Record a call centre's results or another tool's responses: a stream of lines, or a table.")
        .accepts(&[
            (NDJSON, schema_of::<ResponseLine>),
            (OCTET_STREAM, schema_of::<ResponseLine>),
            ("text/csv", schema_of::<String>),
        ])
        .errors(&[400, 413, 429, 503, 507]),
    route!(Post, "/v1/imports/purchases", "importPurchases", Ingest, http::purchases)
        .summary("Record who got which product when, and who still has it: a stream of lines, or a table.")
        .accepts(&[
            (NDJSON, schema_of::<PurchaseLine>),
            (OCTET_STREAM, schema_of::<PurchaseLine>),
            ("text/csv", schema_of::<String>),
        ])
        .errors(&[400, 409, 413, 429, 503, 507]),
    route!(Post, "/v1/imports/purchases/remove", "removePurchases", Ingest, corrections::remove)
        .summary("Take back imported purchases, by product and start: up to 100,000 lines.")
        .accepts(&[(NDJSON, schema_of::<PurchaseLine>), (OCTET_STREAM, schema_of::<PurchaseLine>)])
        .errors(&[400, 409, 413, 422, 429, 503]),
    route!(Post, "/v1/imports/purchases/replace", "replacePurchases", Ingest, corrections::replace)
        .summary("Replace all imported purchases of the lines' customers: up to 100,000 lines.")
        .accepts(&[(NDJSON, schema_of::<PurchaseLine>), (OCTET_STREAM, schema_of::<PurchaseLine>)])
        .errors(&[400, 409, 413, 422, 429, 503]),
    route!(Post, "/v1/imports/consents", "importConsents", LoadConsents, http::consents)
        .summary(
            "Import consents and opt-outs: a stream of lines, or a table. Messages that need consent are \
             held meanwhile.",
        )
        .accepts(&[
            (NDJSON, schema_of::<ConsentLine>),
            (OCTET_STREAM, schema_of::<ConsentLine>),
            ("text/csv", schema_of::<String>),
        ])
        .errors(&[400, 409, 413, 429, 503, 507]),
    route!(Get, "/v1/audiences", "listAudiences", SeePlaybooks, audiences::list)
        .summary("List the audiences of the active playbook.")
        .errors(&[503]),
    route!(Get, "/v1/audiences/{id}/size", "getAudienceSize", Count, sizes::show)
        .summary("Get the exact size of a list audience. Starts a count if the last one is outdated.")
        .errors(&[400, 404, 503]),
    route!(Get, "/v1/audiences/{id}/members", "listAudienceMembers", List, audiences::members)
        .summary("List the members of a list audience. Paginated.")
        .errors(&[400, 404, 422, 503]),
    route!(Post, "/v1/audiences/{id}", "changeAudience", LoadAudiences, audiences::change)
        .summary(
            "Add customers to a list audience or to a load of it, or remove some. Returns once the data is \
             durable.",
        )
        .errors(&[400, 404, 409, 413, 422, 429, 503]),
    route!(Post, "/v1/audiences/{id}/loads", "beginAudienceLoad", LoadAudiences, audiences::begin_load)
        .summary(
            "Start replacing the members of a list audience. An earlier load can no longer be committed.",
        )
        .errors(&[400, 404, 429, 503]),
    route!(
        Post,
        "/v1/audiences/{id}/loads/{load}/commit",
        "commitAudienceLoad",
        LoadAudiences,
        audiences::commit_load
    )
    .summary(
        "Start the job that adds a load's staged customers and removes the members whom it did not name.",
    )
    .errors(&[400, 404, 409, 429, 503]),
    route!(Get, "/v1/audiences/{id}/loads/{load}", "getAudienceLoad", LoadAudiences, audiences::show_load)
        .summary("Get the progress of replacing a list audience's members.")
        .errors(&[400, 404, 409, 429, 503]),
];
