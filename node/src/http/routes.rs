//! The table of routes: one row each, from which routes are registered and the OpenAPI document is written,
//! so that the two cannot differ.

use crate::access::rights::Right;
use crate::base::metrics::RouteMetrics;
use crate::http::admission::pass_right;
use crate::http::error::Problem;
use crate::http::tmf::routes::TMF_ROUTES;
use crate::http::{
    access, admin, audit, backtest, campaigns, cluster, customers, decisions, event_sink, events,
    experiments, explain, export, facts, feeds, history, holds, identity, impact, imports, learning, looks,
    message_tests, orders, plans, playbooks, preflights, proposals, recent_events, reports, scans, segment,
    tag_quality, vouchers,
};
use crate::wire::access::{DoorAnswer, MadeTokenAnswer, TokenAnswer, TokenBody, TokensAnswer};
use crate::wire::alike::{AlikeAnswer, AlikeQuestion};
use crate::wire::audit::{AuditPage, AuditQuery};
use crate::wire::backtest::{BacktestAnswer, BacktestQuestion};
use crate::wire::campaign::{
    CampaignAnswer, CampaignBody, CampaignQuery, CampaignRejects, CampaignsAnswer, ReachBody, ReachPage,
};
use crate::wire::cluster::{
    ClusterChangeAnswer, ClusterChangeQuery, MovePlanAnswer, MovePlanQuery, ShardsAnswer, ShardsQuery,
};
use crate::wire::consent::{ConsentBody, ConsentsAnswer, PutConsentsAnswer};
use crate::wire::customer::{CustomerAnswer, ReceiptAnswer, TagsAnswer, TagsPatch};
use crate::wire::decision::{DecisionAnswer, DecisionQuestion};
use crate::wire::event::{CloudEvent, EventsAnswer};
use crate::wire::experiment::{ExperimentReport, ReportQuery};
use crate::wire::explanation::ExplanationAnswer;
use crate::wire::external_contact::{ContactReport, NoteContactAnswer};
use crate::wire::fact::{FactAnswer, FactsQuery};
use crate::wire::feed::{FeedAnswer, FeedsAnswer, ReplayBody};
use crate::wire::history::{ContactsPage, DecisionsPage, ExportAnswer, OfferQuery, PageQuery};
use crate::wire::hold::{
    HeldAnswer, HeldCustomersAnswer, HeldCustomersBody, HoldAnswer, HoldBody, HoldsAnswer,
};
use crate::wire::identity::{AliasAnswer, AliasBody, MergeAnswer, MergeBody, UnmergeBody};
use crate::wire::impact::{ImpactAnswer, ImpactQuestion};
use crate::wire::import::{ConsentLine, ContactLine, ImportAnswer, ImportQuery, TagLine};
use crate::wire::journey::{JourneyMoveBody, JourneyPositionsPage, JourneyPositionsQuery, MoveJourneyAnswer};
use crate::wire::learning::{LearningAnswer, LearningQuery};
use crate::wire::look::LookQuestion;
use crate::wire::message_test::{MessageTest, MessageTestAnswer};
use crate::wire::model::{ImportedModelAnswer, ModelCard, ModelUpload, ModelsAnswer};
use crate::wire::node_status::{ClusterAnswer, StatusAnswer};
use crate::wire::order::{OrderResult, OrderResultAnswer};
use crate::wire::outbound::ResendAnswer;
use crate::wire::overrides::{OverrideBody, OverrideChangeAnswer, OverrideQuery};
use crate::wire::plan::{CancelAnswer, CancelQuery, LedgerPage, LedgerQuery, RateQuery, RatesAnswer};
use crate::wire::playbook::{
    ActivateQuery, ChangesAnswer, ChangesQuery, PlaybookAnswer, PlaybookFilesAnswer, PlaybookSummary,
    PlaybookUpload, PlaybooksAnswer, ScheduledAnswer, UploadQuery,
};
use crate::wire::preflight::{PreflightAnswer, PreflightQuestion};
use crate::wire::proposal::{
    AudienceAnswer, AudienceQuery, ProposalAnswer, ProposalBody, ProposalsAnswer, RefusalBody,
};
use crate::wire::recent_event::{RecentEventsAnswer, RecentEventsQuery};
use crate::wire::report::{KpisAnswer, KpisQuery, LeadLedgerAnswer, LeadsQuery, ResultsAnswer, ResultsQuery};
use crate::wire::response::{ClearanceAnswer, ResponseAnswer, ResponseReport};
use crate::wire::scan::{EngagedPage, EngagedQuery, SegmentPage, SegmentQuery, SpellingsPage, UnsentPage};
use crate::wire::segment::SegmentAnswer;
use crate::wire::showing::{ShowingsPage, ShowingsQuery};
use crate::wire::tag_quality::{RefusedValuesBody, TagQualityPage};
use crate::wire::text_reply::{ReplyAnswer, ReplyReport};
use crate::wire::trace::TraceAnswer;
use crate::wire::voucher::{AddedCodesAnswer, VoucherCodes, VoucherPoolsAnswer};
use crate::wire::waiting::{WaitingPage, WaitingQuery};
use actix_web::guard::{self, GuardContext};
use actix_web::http::StatusCode;
use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::middleware::from_fn;
use actix_web::{HttpRequest, HttpResponse, web};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use std::collections::HashMap;
use std::sync::LazyLock;

/// A method of a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "HTTP's own words")]
pub enum Method {
    Get,
    Post,
    Put,
    Patch,
    Delete,
    Options,
}

impl Method {
    /// As in the request line.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Method::Get => "GET",
            Method::Post => "POST",
            Method::Put => "PUT",
            Method::Patch => "PATCH",
            Method::Delete => "DELETE",
            Method::Options => "OPTIONS",
        }
    }
}

/// Writes the schema of a type.
pub type SchemaWriter = fn(&mut SchemaGenerator) -> Schema;

/// One route.
pub struct Route {
    /// Its method.
    pub method: Method,
    /// Its path; `{name}` stands for a segment.
    pub path: &'static str,
    /// Its name in the description.
    pub operation: &'static str,
    /// What its caller must be allowed to do.
    pub right: Right,
    /// What it does.
    pub summary: &'static str,
    /// Its query parameters.
    pub query: Option<SchemaWriter>,
    /// What it takes, by content type.
    pub takes: &'static [(&'static str, SchemaWriter)],
    /// What it gives on success.
    pub gives: Option<(&'static str, SchemaWriter)>,
    /// Errors of its own, beside those of every route.
    pub errors: &'static [u16],
    pub(super) handler: fn() -> actix_web::Route,
}

const JSON: &str = "application/json";
/// A stream of lines.
pub const LINES: &str = "application/x-ndjson";
/// The same for clients that know no media type of lines.
pub const FILE: &str = "application/octet-stream";

/// Has a type's schema written.
pub(super) fn shape<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    generator.subschema_for::<T>()
}

/// Any document.
type JsonObject = serde_json::Map<String, serde_json::Value>;

const fn gives<T: JsonSchema>() -> Option<(&'static str, SchemaWriter)> {
    Some((JSON, shape::<T>))
}

/// A route that says nothing yet.
pub(super) const PLAIN: Route = Route {
    method: Method::Get,
    path: "",
    operation: "",
    right: Right::Unstated,
    summary: "",
    query: None,
    takes: &[],
    gives: None,
    errors: &[],
    handler: web::get,
};

/// All routes. Of two that fit a path, the first is taken.
pub const ROUTES: &[Route] = &[
    Route {
        method: Method::Post,
        path: "/v1/events",
        operation: "postEvents",
        right: Right::Ingest,
        summary: "Send events: one, a batch, or a stream of lines. Answered when durable.",
        takes: &[
            ("application/cloudevents+json", shape::<CloudEvent>),
            ("application/cloudevents-batch+json", shape::<Vec<CloudEvent>>),
            (LINES, shape::<CloudEvent>),
            (JSON, shape::<CloudEvent>),
        ],
        gives: gives::<EventsAnswer>(),
        errors: &[400, 413, 415, 429, 503],
        handler: || web::post().to(events::post),
        ..PLAIN
    },
    Route {
        path: "/v1/events/recent",
        operation: "listRecentEvents",
        right: Right::Metrics,
        summary: "The last events that nodes accepted and refused, each with the reason. Customers are told by their pseudonyms.",
        query: Some(shape::<RecentEventsQuery>),
        gives: gives::<RecentEventsAnswer>(),
        errors: &[400, 503],
        handler: || web::get().to(recent_events::list),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/cloudevents",
        operation: "postCloudEvents",
        right: Right::Ingest,
        summary: "A sink for senders of CloudEvents: the status says whether each event is durable.",
        takes: &[
            ("application/cloudevents+json", shape::<CloudEvent>),
            ("application/cloudevents-batch+json", shape::<Vec<CloudEvent>>),
        ],
        errors: &[400, 413, 415, 422, 429, 503],
        handler: || web::post().to(event_sink::post),
        ..PLAIN
    },
    Route {
        method: Method::Options,
        path: "/v1/cloudevents",
        operation: "admitSender",
        right: Right::Ingest,
        summary: "The handshake of webhooks: every sender may send.",
        handler: || web::method(actix_web::http::Method::OPTIONS).to(event_sink::admit_sender),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/segment/v1/{call}",
        operation: "segmentCall",
        right: Right::Ingest,
        summary: "Calls as Segment's SDKs send them: identify, track, page, screen, group, alias, and batches.",
        gives: gives::<SegmentAnswer>(),
        errors: &[400, 404, 413, 429, 503],
        handler: || web::post().to(segment::post),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/segment/{key}/v1/{call}",
        operation: "segmentCallOfPage",
        right: Right::Ingest,
        summary: "The same from web pages, whose SDK sends no header with its key.",
        gives: gives::<SegmentAnswer>(),
        errors: &[400, 404, 413, 429, 503],
        handler: || web::post().to(segment::post),
        ..PLAIN
    },
    Route {
        path: "/segment/v1/projects/{key}/settings",
        operation: "segmentSettings",
        right: Right::Ingest,
        summary: "Tells Segment's SDK for web pages to send its calls here.",
        gives: gives::<JsonObject>(),
        errors: &[],
        handler: || web::get().to(segment::settings),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/imports/tags",
        operation: "importTags",
        right: Right::Ingest,
        summary: "Set tags of many customers: a stream of lines, or a table. Answered when durable.",
        query: Some(shape::<ImportQuery>),
        takes: &[(LINES, shape::<TagLine>), (FILE, shape::<TagLine>), ("text/csv", shape::<String>)],
        gives: gives::<ImportAnswer>(),
        errors: &[400, 413, 429, 503, 507],
        handler: || web::post().to(imports::tags),
    },
    Route {
        method: Method::Post,
        path: "/v1/imports/events",
        operation: "importEvents",
        right: Right::Ingest,
        summary: "Tell what happened to many customers: a stream of lines, or a table. Answered when durable.",
        query: Some(shape::<ImportQuery>),
        takes: &[(LINES, shape::<CloudEvent>), (FILE, shape::<CloudEvent>), ("text/csv", shape::<String>)],
        gives: gives::<EventsAnswer>(),
        errors: &[400, 413, 429, 503, 507],
        handler: || web::post().to(imports::events),
    },
    Route {
        method: Method::Post,
        path: "/v1/imports/contacts",
        operation: "importContacts",
        right: Right::Ingest,
        summary: "Note contacts that another tool made: a stream of lines, or a table. Answered when durable.",
        query: Some(shape::<ImportQuery>),
        takes: &[(LINES, shape::<ContactLine>), (FILE, shape::<ContactLine>), ("text/csv", shape::<String>)],
        gives: gives::<ImportAnswer>(),
        errors: &[400, 413, 429, 503, 507],
        handler: || web::post().to(imports::contacts),
    },
    Route {
        method: Method::Post,
        path: "/v1/imports/consents",
        operation: "importConsents",
        right: Right::LoadConsents,
        summary: "Note what many customers consented to or refused: lines, or a table. Nothing that needs a consent leaves meanwhile.",
        query: Some(shape::<ImportQuery>),
        takes: &[(LINES, shape::<ConsentLine>), (FILE, shape::<ConsentLine>), ("text/csv", shape::<String>)],
        gives: gives::<ImportAnswer>(),
        errors: &[400, 409, 413, 429, 503, 507],
        handler: || web::post().to(imports::consents),
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/decisions",
        operation: "decide",
        right: Right::Decide,
        summary: "The next best action: the top recommendation and up to 12 more, explained.",
        takes: &[(JSON, shape::<DecisionQuestion>)],
        gives: gives::<DecisionAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::post().to(decisions::decide),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/looks",
        operation: "lookAhead",
        right: Right::Look,
        summary: "What would be decided for a customer, by the active playbook or by a draft, and why; takes no decision.",
        takes: &[(JSON, shape::<LookQuestion>)],
        gives: gives::<ExplanationAnswer>(),
        errors: &[400, 404, 413, 422, 429, 503],
        handler: || web::post().to(looks::look_and_explain),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/test-messages",
        operation: "sendTestMessage",
        right: Right::Publish,
        summary: "Send an offer's message, filled for a customer, to another address: marked as a test, counted nowhere.",
        takes: &[(JSON, shape::<MessageTest>)],
        gives: gives::<MessageTestAnswer>(),
        errors: &[400, 404, 413, 422, 429, 503],
        handler: || web::post().to(message_tests::send),
        ..PLAIN
    },
    Route {
        path: "/v1/customers/{id}/decisions",
        operation: "listDecisions",
        right: Right::SeeCustomer,
        summary: "Decisions taken for a customer, newest first.",
        query: Some(shape::<PageQuery>),
        gives: gives::<DecisionsPage>(),
        errors: &[400, 429, 503],
        handler: || web::get().to(history::decisions),
        ..PLAIN
    },
    Route {
        path: "/v1/customers/{id}/decisions/{decision_id}",
        operation: "explainDecision",
        right: Right::SeeCustomer,
        summary: "Explain a decision: it is replayed from the log, with what became of every offer, or of one.",
        query: Some(shape::<OfferQuery>),
        gives: gives::<ExplanationAnswer>(),
        errors: &[400, 404, 422, 429, 503],
        handler: || web::get().to(history::explain),
        ..PLAIN
    },
    Route {
        path: "/v1/customers/{id}/explain/{what}",
        operation: "explainAny",
        right: Right::SeeCustomer,
        summary: "What became of a message or a decision, by its id: why, by which channel, each attempt and receipt, the answer.",
        query: Some(shape::<OfferQuery>),
        gives: gives::<TraceAnswer>(),
        errors: &[400, 404, 429, 503],
        handler: || web::get().to(explain::explain),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/responses",
        operation: "postResponse",
        right: Right::Respond,
        summary: "Report what became of a contact or an offer.",
        takes: &[(JSON, shape::<ResponseReport>)],
        gives: gives::<ResponseAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::post().to(decisions::respond),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/orders/{order}",
        operation: "reportOrder",
        right: Right::Billing,
        summary: "Report what became of an order that this node has sent to another system.",
        takes: &[(JSON, shape::<OrderResult>)],
        gives: gives::<OrderResultAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::post().to(orders::report),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/contacts/{contact_id}/retry",
        operation: "retryMessage",
        right: Right::Release,
        summary: "Send a message again that was given up: decided or checked anew, with a contact of its own.",
        gives: gives::<ResendAnswer>(),
        errors: &[400, 422, 429, 503],
        handler: || web::post().to(decisions::retry),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/contacts/{contact_id}/clearance",
        operation: "clearContact",
        right: Right::Clear,
        summary: "Whether a reserved contact may leave now: consent, refusals, calendar, caps, quiet hours.",
        gives: gives::<ClearanceAnswer>(),
        errors: &[400, 422, 429, 503],
        handler: || web::post().to(decisions::clearance),
        ..PLAIN
    },
    Route {
        method: Method::Put,
        path: "/v1/customers/{id}/consents",
        operation: "putConsents",
        right: Right::Consents,
        summary: "Note consents.",
        takes: &[(JSON, shape::<Vec<ConsentBody>>)],
        gives: gives::<PutConsentsAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::put().to(customers::put_consents),
        ..PLAIN
    },
    Route {
        path: "/v1/customers/{id}/consents",
        operation: "getConsents",
        right: Right::SeeCustomer,
        summary: "Consents with their history.",
        gives: gives::<ConsentsAnswer>(),
        errors: &[400, 429, 503],
        handler: || web::get().to(customers::consents),
        ..PLAIN
    },
    Route {
        method: Method::Patch,
        path: "/v1/customers/{id}/tags",
        operation: "patchTags",
        right: Right::Ingest,
        summary: "Set and unset tags.",
        takes: &[(JSON, shape::<TagsPatch>)],
        gives: gives::<TagsAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::patch().to(customers::patch_tags),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/replies",
        operation: "postReply",
        right: Right::Reply,
        summary: "Report what a customer wrote back. STOP, YES and NO count as the playbook's replies say; every text counts as an event.",
        takes: &[(JSON, shape::<ReplyReport>)],
        gives: gives::<ReplyAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::post().to(decisions::post_reply),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/contacts",
        operation: "noteContact",
        right: Right::Ingest,
        summary: "Note a contact that another tool made, at its own time.",
        takes: &[(JSON, shape::<ContactReport>)],
        gives: gives::<NoteContactAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::post().to(decisions::note_contact),
        ..PLAIN
    },
    Route {
        path: "/v1/customers/{id}/contacts",
        operation: "listContacts",
        right: Right::SeeCustomer,
        summary: "Contacts with a customer, newest first.",
        query: Some(shape::<PageQuery>),
        gives: gives::<ContactsPage>(),
        errors: &[400, 429, 503],
        handler: || web::get().to(history::contacts),
        ..PLAIN
    },
    Route {
        method: Method::Put,
        path: "/v1/customers/{id}/overrides",
        operation: "putOverride",
        right: Right::Override,
        summary: "Override decisions by hand: put an offer first or block it, for a reason and until a time.",
        takes: &[(JSON, shape::<OverrideBody>)],
        gives: gives::<OverrideChangeAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::put().to(customers::put_override),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/v1/customers/{id}/overrides",
        operation: "removeOverride",
        right: Right::Override,
        summary: "End an override.",
        query: Some(shape::<OverrideQuery>),
        gives: gives::<OverrideChangeAnswer>(),
        errors: &[400, 429, 503],
        handler: || web::delete().to(customers::remove_override),
        ..PLAIN
    },
    Route {
        path: "/v1/customers/{id}/plans",
        operation: "rateCustomer",
        right: Right::Rate,
        summary: "How to rate a customer at a moment: the price plan that counts then, or why none does.",
        query: Some(shape::<RateQuery>),
        gives: gives::<RatesAnswer>(),
        errors: &[400, 429, 503],
        handler: || web::get().to(plans::rate),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/v1/customers/{id}/plans/{instance}",
        operation: "cancelPlan",
        right: Right::Billing,
        summary: "Cancel a price plan that was issued. Repeated, it does nothing more.",
        query: Some(shape::<CancelQuery>),
        gives: gives::<CancelAnswer>(),
        errors: &[400, 422, 429, 503],
        handler: || web::delete().to(plans::cancel),
        ..PLAIN
    },
    Route {
        path: "/v1/plans",
        operation: "listPlans",
        right: Right::Billing,
        summary: "The ledger of all price plans ever issued and cancelled, a part at a time, for reconciliation.",
        query: Some(shape::<LedgerQuery>),
        gives: gives::<LedgerPage>(),
        errors: &[400, 503],
        handler: || web::get().to(plans::ledger),
        ..PLAIN
    },
    Route {
        path: "/v1/customers/{id}/export",
        operation: "exportCustomer",
        right: Right::SeeCustomer,
        summary: "Everything known of a customer, in one document.",
        gives: gives::<ExportAnswer>(),
        errors: &[400, 429, 503],
        handler: || web::get().to(export::export),
        ..PLAIN
    },
    Route {
        method: Method::Put,
        path: "/v1/customers/{id}/aliases/{alias}",
        operation: "addAlias",
        right: Right::Identify,
        summary: "Make an id an alias of a customer. Repeated, it does nothing more.",
        takes: &[(JSON, shape::<AliasBody>)],
        gives: gives::<AliasAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::put().to(identity::add_alias),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/v1/customers/{id}/aliases/{alias}",
        operation: "removeAlias",
        right: Right::Identify,
        summary: "End an alias: its id stands for no customer afterwards.",
        gives: gives::<AliasAnswer>(),
        errors: &[400, 422, 429, 503],
        handler: || web::delete().to(identity::remove_alias),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/aliases/{alias}/retire",
        operation: "retireAlias",
        right: Right::Identify,
        summary: "An id gets a new owner, such as a telephone number: the next call by it is a new customer's, and nothing that waits is sent to it.",
        gives: gives::<AliasAnswer>(),
        errors: &[400, 422, 429, 503],
        handler: || web::post().to(identity::retire_alias),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/merge",
        operation: "mergeCustomer",
        right: Right::Identify,
        summary: "Merge another customer into this one: its id is an alias of this one afterwards. One effect for one merge_id.",
        takes: &[(JSON, shape::<MergeBody>)],
        gives: gives::<MergeAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::post().to(identity::merge),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/unmerge",
        operation: "unmergeCustomer",
        right: Right::Identify,
        summary: "Undo a merge: both customers go on, and both keep all refusals and withdrawn consents.",
        takes: &[(JSON, shape::<UnmergeBody>)],
        gives: gives::<MergeAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::post().to(identity::unmerge),
        ..PLAIN
    },
    // Before the customers themselves: the first path that fits answers.
    Route {
        path: "/v1/customers/duplicates",
        operation: "listSpellings",
        right: Right::Identify,
        summary: "E-mail addresses and phone numbers of customers in one spelling, page by page: who shares one is one person.",
        query: Some(shape::<EngagedQuery>),
        gives: gives::<SpellingsPage>(),
        errors: &[400, 422, 503],
        handler: || web::get().to(scans::duplicates),
        ..PLAIN
    },
    Route {
        path: "/v1/customers/{id}",
        operation: "showCustomer",
        right: Right::SeeCustomer,
        summary: "The 360-degree view.",
        gives: gives::<CustomerAnswer>(),
        errors: &[400, 429, 503],
        handler: || web::get().to(customers::show),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/v1/customers/{id}",
        operation: "eraseCustomer",
        right: Right::Erase,
        summary: "Erase everything about a customer.",
        gives: gives::<ReceiptAnswer>(),
        errors: &[400, 429, 503],
        handler: || web::delete().to(identity::erase),
        ..PLAIN
    },
    Route {
        path: "/v1/customers",
        operation: "listCustomers",
        right: Right::Count,
        summary: "Ids of the stored customers for whom a rule holds, page by page.",
        query: Some(shape::<SegmentQuery>),
        gives: gives::<SegmentPage>(),
        errors: &[400, 422, 429, 503],
        handler: || web::get().to(scans::segment),
        ..PLAIN
    },
    Route {
        path: "/v1/journeys",
        operation: "listStanding",
        right: Right::Count,
        summary: "The customers in a journey, each with its step and version, page by page.",
        query: Some(shape::<JourneyPositionsQuery>),
        gives: gives::<JourneyPositionsPage>(),
        errors: &[400, 503],
        handler: || web::get().to(scans::journey_positions),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/customers/{id}/journeys",
        operation: "moveJourney",
        right: Right::Publish,
        summary: "Move a customer from an older version of a journey to the one in force, from step to step.",
        takes: &[(JSON, shape::<JourneyMoveBody>)],
        gives: gives::<MoveJourneyAnswer>(),
        errors: &[400, 413, 422, 429, 503],
        handler: || web::post().to(customers::move_journey),
        ..PLAIN
    },
    Route {
        path: "/v1/messages/waiting",
        operation: "listWaiting",
        right: Right::SeeMessages,
        summary: "Messages that were decided and have not left, and why each waits, of all customers, page by page.",
        query: Some(shape::<WaitingQuery>),
        gives: gives::<WaitingPage>(),
        errors: &[400, 503],
        handler: || web::get().to(scans::waiting),
        ..PLAIN
    },
    Route {
        path: "/v1/unsent",
        operation: "listUnsent",
        right: Right::SeeMessages,
        summary: "Messages that were given up and why, of all customers, page by page.",
        query: Some(shape::<EngagedQuery>),
        gives: gives::<UnsentPage>(),
        errors: &[400, 503],
        handler: || web::get().to(scans::unsent),
        ..PLAIN
    },
    Route {
        path: "/v1/holds",
        operation: "listHolds",
        right: Right::Hold,
        summary: "Which sending is stopped by hand, since when, by whom and why.",
        gives: gives::<HoldsAnswer>(),
        errors: &[503],
        handler: || web::get().to(holds::list),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/holds",
        operation: "holdSending",
        right: Right::Hold,
        summary: "Stop sending at once, on every node: all, or a channel, a campaign, an offer, a journey. Messages wait.",
        takes: &[(JSON, shape::<HoldBody>)],
        gives: gives::<HeldAnswer>(),
        errors: &[400, 409, 413, 422, 503],
        handler: || web::post().to(holds::hold),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/holds/{hold}/customers",
        operation: "nameHeldCustomers",
        right: Right::Release,
        summary: "While consents are imported: say whom alone the hold concerns. A node that serves alone then lets go of all others.",
        takes: &[(JSON, shape::<HeldCustomersBody>)],
        gives: gives::<HeldCustomersAnswer>(),
        errors: &[400, 404, 409, 413, 503],
        handler: || web::post().to(holds::name_customers),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/v1/holds/{hold}",
        operation: "releaseSending",
        right: Right::Release,
        summary: "Release what was held. Messages that waited are decided again before they leave.",
        gives: gives::<HoldAnswer>(),
        errors: &[400, 404, 503],
        handler: || web::delete().to(holds::release),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/campaigns",
        operation: "beginCampaign",
        right: Right::Publish,
        summary: "Have a campaign run by itself, on whatever node is there. The same name and question goes on where it stood.",
        query: Some(shape::<CampaignQuery>),
        takes: &[(JSON, shape::<CampaignBody>)],
        gives: gives::<CampaignAnswer>(),
        errors: &[400, 409, 413, 422, 503],
        handler: || web::post().to(campaigns::begin),
    },
    Route {
        path: "/v1/campaigns",
        operation: "listCampaigns",
        right: Right::Report,
        summary: "Campaign runs and how far they are, the newest first.",
        gives: gives::<CampaignsAnswer>(),
        errors: &[503],
        handler: || web::get().to(campaigns::list),
        ..PLAIN
    },
    Route {
        path: "/v1/campaigns/{run}",
        operation: "showCampaign",
        right: Right::Report,
        summary: "A campaign run: how far it is, what became of its customers, what keeps it from going on.",
        gives: gives::<CampaignAnswer>(),
        errors: &[400, 404, 503],
        handler: || web::get().to(campaigns::show),
        ..PLAIN
    },
    Route {
        path: "/v1/campaigns/{run}/rejects",
        operation: "listCampaignRejects",
        right: Right::List,
        summary: "Customers for whom a campaign run decided nothing, and why.",
        gives: gives::<CampaignRejects>(),
        errors: &[400, 404, 503],
        handler: || web::get().to(campaigns::rejects),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/campaigns/{run}/{verb}",
        operation: "changeCampaign",
        right: Right::Publish,
        summary: "pause: asks nobody until it is resumed. resume. end: asks nobody any more.",
        gives: gives::<CampaignAnswer>(),
        errors: &[400, 404, 409, 503],
        handler: || web::post().to(campaigns::change),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/reach",
        operation: "countReach",
        right: Right::Count,
        summary: "Whom a campaign would reach, page by page: who could get it, who would, who does now, and why the others are out.",
        takes: &[(JSON, shape::<ReachBody>)],
        gives: gives::<ReachPage>(),
        errors: &[400, 413, 422, 503],
        handler: || web::post().to(campaigns::reach),
        ..PLAIN
    },
    Route {
        path: "/v1/engaged",
        operation: "listEngaged",
        right: Right::List,
        summary: "Until when our own contacts keep customers engaged, page by page.",
        query: Some(shape::<EngagedQuery>),
        gives: gives::<EngagedPage>(),
        errors: &[400, 429, 503],
        handler: || web::get().to(scans::engaged),
        ..PLAIN
    },
    Route {
        path: "/v1/tags/quality",
        operation: "countTags",
        right: Right::Report,
        summary: "For each tag, how many customers have it, fresh, stale or outside its range, page by page.",
        query: Some(shape::<EngagedQuery>),
        gives: gives::<TagQualityPage>(),
        errors: &[400, 503],
        handler: || web::get().to(tag_quality::tag_quality),
        ..PLAIN
    },
    Route {
        path: "/v1/facts",
        operation: "listFacts",
        right: Right::Facts,
        summary: "What happened to all customers, in order from a position on: decisions, contacts, responses, consents, journeys. One CloudEvent a line.",
        query: Some(shape::<FactsQuery>),
        gives: Some((LINES, shape::<FactAnswer>)),
        errors: &[400, 410, 429, 503],
        handler: || web::get().to(facts::facts),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/tags/refused",
        operation: "countRefusedValues",
        right: Right::Ingest,
        summary: "Count values that an import refused before it sent them, for the quality of tags.",
        takes: &[(JSON, shape::<RefusedValuesBody>)],
        errors: &[400, 413, 422, 503],
        handler: || web::post().to(tag_quality::note_refused),
        ..PLAIN
    },
    Route {
        path: "/v1/vouchers",
        operation: "listVouchers",
        right: Right::Report,
        summary: "The playbook's pools of voucher codes: how many each has left.",
        gives: gives::<VoucherPoolsAnswer>(),
        errors: &[429, 503],
        handler: || web::get().to(vouchers::list),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/vouchers/{id}/codes",
        operation: "addVoucherCodes",
        right: Right::Publish,
        summary: "Put codes into a pool. Those that it had already are left out.",
        takes: &[(JSON, shape::<VoucherCodes>)],
        gives: gives::<AddedCodesAnswer>(),
        errors: &[400, 404, 413, 422, 429, 503],
        handler: || web::post().to(vouchers::add),
        ..PLAIN
    },
    Route {
        path: "/v1/proposals",
        operation: "listProposals",
        right: Right::SeeProposals,
        summary: "What partners propose, and what became of it; a partner sees its own.",
        gives: gives::<ProposalsAnswer>(),
        handler: || web::get().to(proposals::list),
        ..PLAIN
    },
    Route {
        method: Method::Put,
        path: "/v1/proposals/{partner}",
        operation: "putProposal",
        right: Right::Propose,
        summary: "Propose all offers of a partner, in place of those it has in force.",
        takes: &[(JSON, shape::<ProposalBody>)],
        gives: gives::<ProposalAnswer>(),
        errors: &[400, 403, 404, 413, 422, 503],
        handler: || web::put().to(proposals::put),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/proposals/{partner}/refusal",
        operation: "refuseProposal",
        right: Right::Publish,
        summary: "Tell a partner why its proposal is not taken.",
        takes: &[(JSON, shape::<RefusalBody>)],
        gives: gives::<ProposalAnswer>(),
        errors: &[400, 403, 404, 413, 422, 503],
        handler: || web::post().to(proposals::refuse),
        ..PLAIN
    },
    Route {
        path: "/v1/proposals/{partner}/audience",
        operation: "countAudience",
        right: Right::Propose,
        summary: "For about how many customers a rule holds, over the tags that the partner may read.",
        query: Some(shape::<AudienceQuery>),
        gives: gives::<AudienceAnswer>(),
        errors: &[400, 403, 404, 422],
        handler: || web::get().to(proposals::audience),
        ..PLAIN
    },
    Route {
        path: "/v1/feeds",
        operation: "listFeeds",
        right: Right::Operate,
        summary: "The playbook's feeds: how far each receiver of facts has come, and why one does not go on.",
        gives: gives::<FeedsAnswer>(),
        errors: &[429, 503],
        handler: || web::get().to(feeds::list),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/feeds/{id}/replay",
        operation: "replayFeed",
        right: Right::Operate,
        summary: "Have a feed go on behind another position, or begin with the first fact that is kept.",
        takes: &[(JSON, shape::<ReplayBody>)],
        gives: gives::<FeedAnswer>(),
        errors: &[400, 404, 409, 410, 413, 429, 503],
        handler: || web::post().to(feeds::replay_from),
        ..PLAIN
    },
    Route {
        path: "/v1/cluster",
        operation: "showCluster",
        right: Right::Operate,
        summary: "The cluster as this node sees it.",
        gives: gives::<ClusterAnswer>(),
        handler: || web::get().to(admin::cluster),
        ..PLAIN
    },
    Route {
        path: "/v1/cluster/plan",
        operation: "planCluster",
        right: Right::Operate,
        summary: "Which shards should move, where to and why, as this node sees it.",
        query: Some(shape::<MovePlanQuery>),
        gives: gives::<MovePlanAnswer>(),
        errors: &[400, 409, 503],
        handler: || web::get().to(cluster::plan),
        ..PLAIN
    },
    Route {
        path: "/v1/cluster/shards",
        operation: "listShards",
        right: Right::Operate,
        summary: "Who owns which shard, as this node sees it.",
        query: Some(shape::<ShardsQuery>),
        gives: gives::<ShardsAnswer>(),
        errors: &[400],
        handler: || web::get().to(cluster::shards),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/cluster/{verb}",
        operation: "changeCluster",
        right: Right::Operate,
        summary: "freeze: no shard moves unless it has to. thaw: ends that.",
        query: Some(shape::<ClusterChangeQuery>),
        gives: gives::<ClusterChangeAnswer>(),
        errors: &[400, 404, 409, 503],
        handler: || web::post().to(cluster::change),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/cluster/nodes/{node}/{verb}",
        operation: "changeNode",
        right: Right::Operate,
        summary: "drain: gives its shards away. undrain. remove: leaves for good. cordon: takes no more shards. uncordon.",
        query: Some(shape::<ClusterChangeQuery>),
        gives: gives::<ClusterChangeAnswer>(),
        errors: &[400, 404, 409, 503],
        handler: || web::post().to(cluster::change_node),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/cluster/shards/{shard}/{verb}",
        operation: "changeShard",
        right: Right::Operate,
        summary: "move: to the node named by `to`. pause: stays where it is. unpause.",
        query: Some(shape::<ClusterChangeQuery>),
        gives: gives::<ClusterChangeAnswer>(),
        errors: &[400, 404, 409, 503],
        handler: || web::post().to(cluster::change_shard),
        ..PLAIN
    },
    Route {
        path: "/v1/playbooks",
        operation: "listPlaybooks",
        right: Right::SeePlaybooks,
        summary: "All playbooks ever accepted, and which was in force when.",
        gives: gives::<PlaybooksAnswer>(),
        errors: &[503],
        handler: || web::get().to(playbooks::list),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/playbooks",
        operation: "postPlaybook",
        right: Right::Draft,
        summary: "Store a valid playbook, and put it in force if asked to.",
        query: Some(shape::<UploadQuery>),
        takes: &[(JSON, shape::<PlaybookUpload>)],
        gives: gives::<PlaybookAnswer>(),
        errors: &[400, 409, 413, 422, 503],
        handler: || web::post().to(playbooks::post),
    },
    Route {
        path: "/v1/playbooks/active",
        operation: "showActivePlaybook",
        right: Right::SeePlaybooks,
        summary: "The playbook in force, in short.",
        gives: gives::<PlaybookSummary>(),
        errors: &[404, 503],
        handler: || web::get().to(playbooks::active),
        ..PLAIN
    },
    Route {
        path: "/v1/playbooks/scheduled",
        operation: "listScheduledPlaybooks",
        right: Right::SeePlaybooks,
        summary: "Playbooks that are to be activated, and when.",
        gives: gives::<ScheduledAnswer>(),
        errors: &[503],
        handler: || web::get().to(playbooks::scheduled),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/v1/playbooks/scheduled/{id}",
        operation: "unschedulePlaybook",
        right: Right::Publish,
        summary: "Call off the activation of a playbook.",
        gives: gives::<ScheduledAnswer>(),
        errors: &[404, 503],
        handler: || web::delete().to(playbooks::unschedule),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/playbooks/preflight",
        operation: "beginPreflight",
        right: Right::Draft,
        summary: "Try a playbook with the stored customers before it is in force; answers at once.",
        takes: &[(JSON, shape::<PreflightQuestion>)],
        gives: gives::<PreflightAnswer>(),
        errors: &[400, 409, 413, 422, 503],
        handler: || web::post().to(preflights::begin),
        ..PLAIN
    },
    Route {
        path: "/v1/playbooks/preflight",
        operation: "showPreflight",
        right: Right::SeePlaybooks,
        summary: "How far the preflight is, or what the last one found.",
        gives: gives::<PreflightAnswer>(),
        errors: &[404],
        handler: || web::get().to(preflights::show),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/v1/playbooks/preflight",
        operation: "stopPreflight",
        right: Right::Draft,
        summary: "Stop the running preflight.",
        gives: gives::<PreflightAnswer>(),
        errors: &[404],
        handler: || web::delete().to(preflights::stop),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/playbooks/impact",
        operation: "showPlaybookImpact",
        right: Right::Draft,
        summary: "Whom a changed playbook would touch: who gains or loses an offer, who stands at a changed step. By a sample of a second.",
        takes: &[(JSON, shape::<ImpactQuestion>)],
        gives: gives::<ImpactAnswer>(),
        errors: &[400, 413, 422, 503],
        handler: || web::post().to(impact::show),
        ..PLAIN
    },
    Route {
        path: "/v1/playbooks/schema",
        operation: "showPlaybookSchema",
        right: Right::Describe,
        summary: "JSON Schema of a playbook's files.",
        gives: Some(("application/schema+json", shape::<JsonObject>)),
        handler: || web::get().to(playbooks::schema),
        ..PLAIN
    },
    Route {
        path: "/v1/playbooks/{id}",
        operation: "showPlaybook",
        right: Right::SeePlaybooks,
        summary: "A playbook in short.",
        gives: gives::<PlaybookSummary>(),
        errors: &[404, 503],
        handler: || web::get().to(playbooks::show),
        ..PLAIN
    },
    Route {
        path: "/v1/playbooks/{id}/changes",
        operation: "showPlaybookChanges",
        right: Right::SeePlaybooks,
        summary: "What a playbook changed in another one, also as a patch for its files.",
        query: Some(shape::<ChangesQuery>),
        gives: gives::<ChangesAnswer>(),
        errors: &[404, 503],
        handler: || web::get().to(playbooks::changes),
        ..PLAIN
    },
    Route {
        path: "/v1/playbooks/{id}/files",
        operation: "getPlaybookFiles",
        right: Right::SeePlaybooks,
        summary: "The files of a playbook as they were sent, comments included. Sent again they are the same playbook.",
        gives: gives::<PlaybookFilesAnswer>(),
        errors: &[404, 503],
        handler: || web::get().to(playbooks::files),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/playbooks/{id}/activate",
        operation: "activatePlaybook",
        right: Right::Publish,
        summary: "Put a stored playbook in force, from the next turn on or at a set time.",
        query: Some(shape::<ActivateQuery>),
        gives: gives::<PlaybookSummary>(),
        errors: &[404, 409, 422, 503],
        handler: || web::post().to(playbooks::activate),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/playbooks/{id}/approve",
        operation: "approvePlaybook",
        right: Right::Publish,
        summary: "Approve a playbook that somebody else handed in.",
        gives: gives::<PlaybooksAnswer>(),
        errors: &[404, 409, 503],
        handler: || web::post().to(playbooks::approve),
        ..PLAIN
    },
    Route {
        path: "/v1/learning",
        operation: "showLearning",
        right: Right::Report,
        summary: "What was learned from responses: priors as written, the counts, priors as decisions use them.",
        query: Some(shape::<LearningQuery>),
        gives: gives::<LearningAnswer>(),
        errors: &[400, 404, 422],
        handler: || web::get().to(learning::show),
        ..PLAIN
    },
    Route {
        path: "/v1/learning/models",
        operation: "listModels",
        right: Right::Report,
        summary: "The card of each model: what it reads, since when, how good it is, and whether it decides.",
        gives: gives::<ModelsAnswer>(),
        errors: &[503],
        handler: || web::get().to(learning::cards::list),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/learning/models",
        operation: "importModel",
        right: Right::Draft,
        summary: "Add a model of LightGBM or XGBoost to the playbook in force, as a tag or as the propensity of an offer. Unless it is a dry run, that takes the right to publish.",
        takes: &[(JSON, shape::<ModelUpload>)],
        gives: gives::<ImportedModelAnswer>(),
        errors: &[400, 404, 409, 413, 422, 503],
        handler: || web::post().to(learning::import::import),
        ..PLAIN
    },
    Route {
        path: "/v1/learning/models/{id}",
        operation: "getModel",
        right: Right::Report,
        summary: "The card of one model.",
        gives: gives::<ModelCard>(),
        errors: &[400, 404, 503],
        handler: || web::get().to(learning::cards::show),
        ..PLAIN
    },
    Route {
        path: "/v1/learning/showings",
        operation: "listShowings",
        right: Right::Facts,
        summary: "What decisions showed first, with the tags as they saw them, page by page.",
        query: Some(shape::<ShowingsQuery>),
        gives: gives::<ShowingsPage>(),
        errors: &[400, 410, 503],
        handler: || web::get().to(learning::showings::list),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/learning/alike",
        operation: "findAlike",
        right: Right::Count,
        summary: "People like those of a segment or a list: a rule, its size and its overlap with them. By a sample of a second.",
        takes: &[(JSON, shape::<AlikeQuestion>)],
        gives: gives::<AlikeAnswer>(),
        errors: &[400, 413, 422, 503],
        handler: || web::post().to(learning::alike::find),
        ..PLAIN
    },
    Route {
        path: "/v1/experiments/{id}/report",
        operation: "reportExperiment",
        right: Right::Report,
        summary: "What each arm of an experiment gained against the control arm, over all stored customers, a part at a time.",
        query: Some(shape::<ReportQuery>),
        gives: gives::<ExperimentReport>(),
        errors: &[400, 404],
        handler: || web::get().to(experiments::report),
        ..PLAIN
    },
    Route {
        path: "/v1/access/tokens",
        operation: "listTokens",
        right: Right::Access,
        summary: "All tokens: whose they are, what they may do, when they end and when they were last heard.",
        gives: gives::<TokensAnswer>(),
        errors: &[503],
        handler: || web::get().to(access::list),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/access/tokens",
        operation: "createToken",
        right: Right::Access,
        summary: "Make a token. It is shown this once; only its hash is stored.",
        takes: &[(JSON, shape::<TokenBody>)],
        gives: gives::<MadeTokenAnswer>(),
        errors: &[400, 409, 413, 422, 503],
        handler: || web::post().to(access::create),
        ..PLAIN
    },
    Route {
        method: Method::Delete,
        path: "/v1/access/tokens/{id}",
        operation: "revokeToken",
        right: Right::Access,
        summary: "End a token, on every node within seconds. Repeated, it does nothing more.",
        gives: gives::<TokenAnswer>(),
        errors: &[400, 404, 409, 503],
        handler: || web::delete().to(access::revoke),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/access/tokens/{id}/rotate",
        operation: "rotateToken",
        right: Right::Access,
        summary: "Make a token like another one, which goes on for a day: time to change over.",
        gives: gives::<MadeTokenAnswer>(),
        errors: &[400, 404, 409, 503],
        handler: || web::post().to(access::rotate),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/access/close",
        operation: "closeAccess",
        right: Right::Access,
        summary: "Have all nodes ask for tokens, where the store is from before there were any. Needs an admin's token in hand.",
        gives: gives::<DoorAnswer>(),
        errors: &[409, 503],
        handler: || web::post().to(access::close),
        ..PLAIN
    },
    Route {
        path: "/v1/audit",
        operation: "listAudit",
        right: Right::Audit,
        summary: "What people did, newest first: who, in which role, what, to whose data, and what became of it.",
        query: Some(shape::<AuditQuery>),
        gives: gives::<AuditPage>(),
        errors: &[400, 503],
        handler: || web::get().to(audit::list),
        ..PLAIN
    },
    Route {
        path: "/v1/reports/{kind}/{id}",
        operation: "reportResults",
        right: Right::Report,
        summary: "What a use_case, offer, campaign, journey or experiment brought, against its control group or between its arms.",
        query: Some(shape::<ResultsQuery>),
        gives: gives::<ResultsAnswer>(),
        errors: &[400, 404],
        handler: || web::get().to(reports::report),
        ..PLAIN
    },
    Route {
        path: "/v1/kpis",
        operation: "showKpis",
        right: Right::Report,
        summary: "Figures over time: decisions, clicks, acceptances, outcomes, and what kept offers away.",
        query: Some(shape::<KpisQuery>),
        gives: gives::<KpisAnswer>(),
        errors: &[400],
        handler: || web::get().to(reports::kpis),
        ..PLAIN
    },
    Route {
        path: "/v1/leads",
        operation: "showLeads",
        right: Right::Report,
        summary: "What partners owe for accepted offers, by day, partner and offer.",
        query: Some(shape::<LeadsQuery>),
        gives: gives::<LeadLedgerAnswer>(),
        errors: &[400],
        handler: || web::get().to(reports::leads),
        ..PLAIN
    },
    Route {
        method: Method::Post,
        path: "/v1/backtests",
        operation: "beginBacktest",
        right: Right::Draft,
        summary: "Take logged decisions again under another playbook; answers at once.",
        takes: &[(JSON, shape::<BacktestQuestion>)],
        gives: gives::<BacktestAnswer>(),
        errors: &[400, 409, 413, 422, 503],
        handler: || web::post().to(backtest::begin),
        ..PLAIN
    },
    Route {
        path: "/v1/backtests/{id}",
        operation: "showBacktest",
        right: Right::Report,
        summary: "How far a backtest is, and what it found.",
        gives: gives::<BacktestAnswer>(),
        errors: &[400, 404],
        handler: || web::get().to(backtest::show),
        ..PLAIN
    },
    Route {
        path: "/healthz",
        operation: "health",
        right: Right::Health,
        summary: "The process answers.",
        gives: gives::<StatusAnswer>(),
        handler: || web::get().to(admin::healthz),
        ..PLAIN
    },
    Route {
        path: "/readyz",
        operation: "ready",
        right: Right::Health,
        summary: "Customers are served.",
        gives: gives::<StatusAnswer>(),
        errors: &[503],
        handler: || web::get().to(admin::readyz),
        ..PLAIN
    },
    Route {
        path: "/metrics",
        operation: "metrics",
        right: Right::Metrics,
        summary: "Metrics in the text format of Prometheus.",
        gives: Some(("text/plain", shape::<String>)),
        handler: || web::get().to(admin::metrics),
        ..PLAIN
    },
    Route {
        path: "/openapi.json",
        operation: "openapi",
        right: Right::Describe,
        summary: "This description.",
        gives: gives::<JsonObject>(),
        handler: || web::get().to(admin::openapi),
        ..PLAIN
    },
];

/// A route that anybody could call because nobody thought of it does not compile.
const _: () = {
    check_rights(ROUTES);
    check_rights(TMF_ROUTES);
};

const fn check_rights(table: &[Route]) {
    let mut row = 0;
    while row < table.len() {
        assert!(
            !matches!(table[row].right, Right::Unstated),
            "a row of the table of routes names no `right`"
        );
        row += 1;
    }
}

/// Registers every route of the table. Another method on a known path is answered 405, a query where none is
/// read 400.
pub fn register(app: &mut web::ServiceConfig) {
    register_table(app, ROUTES);
    register_table(app, TMF_ROUTES);
}

fn register_table(app: &mut web::ServiceConfig, table: &'static [Route]) {
    for path in paths(table) {
        let routes = || table.iter().filter(move |route| route.path == path);
        let resource = web::resource(pattern(path)).name(path);
        let resource = routes().fold(resource, |resource, route| {
            let handler = (route.handler)();
            let handler = match route.query {
                None => handler.guard(guard::fn_guard(no_query)),
                Some(_) => handler,
            };
            resource.route(handler.wrap(from_fn(move |request, next| pass_right(route, request, next))))
        });
        let methods = routes().flat_map(|route| match route.method {
            // HEAD is read as GET (see `observe_request`).
            Method::Get => vec!["GET", "HEAD"],
            other => vec![other.word()],
        });
        let allowed = methods.collect::<Vec<_>>().join(", ");
        app.service(resource.default_service(web::to(move |request| other_method(request, allowed.clone()))));
    }
}

/// Every path once, in the order of the table.
fn paths(table: &'static [Route]) -> impl Iterator<Item = &'static str> {
    table
        .iter()
        .enumerate()
        .filter(|(at, route)| !table[..*at].iter().any(|other| other.path == route.path))
        .map(|(_, route)| route.path)
}

/// The metrics of the route that answered a request. A route is registered under its path as its name.
pub(crate) fn metrics_of(name: Option<&str>) -> &'static RouteMetrics {
    static UNMATCHED: RouteMetrics = RouteMetrics::of("unmatched");
    static METRICS: LazyLock<HashMap<&str, RouteMetrics>> = LazyLock::new(|| {
        let paths = paths(ROUTES).chain(paths(TMF_ROUTES));
        paths.map(|path| (path, RouteMetrics::of(path))).collect()
    });
    name.and_then(|name| METRICS.get(name)).unwrap_or(&UNMATCHED)
}

/// An id may be empty, so that it is refused as a bad one and not as an unknown route.
fn pattern(path: &str) -> String {
    path.replace("/{id}", "/{id:[^/]*}")
}

/// What a query asks of a route that reads none would not be done: to try an erasure with `?dry_run=true`
/// must not erase.
fn no_query(request: &GuardContext<'_>) -> bool {
    request.head().uri.query().is_none_or(str::is_empty)
}

async fn other_method(request: HttpRequest, allowed: String) -> HttpResponse {
    if allowed.split(", ").any(|method| method == request.method().as_str()) {
        let detail = format!("{} takes no query; leave out ?{}", request.path(), request.query_string());
        return Problem::bad("bad_query", detail).response();
    }
    let detail = format!("{} does not take {}; it takes {allowed}", request.path(), request.method());
    let mut response = Problem::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", detail).response();
    if let Ok(allowed) = HeaderValue::from_str(&allowed) {
        response.headers_mut().insert(ALLOW, allowed);
    }
    response
}
