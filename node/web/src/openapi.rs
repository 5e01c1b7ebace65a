//! Generates the OpenAPI 3.1 description from the route table and the wire types.
//!
//! It uses only the constructs that all client generators support (see `simplify`).

mod examples;
mod simplify;

use crate::access::rights::Right;
use crate::reply::{EPOCH, INCOMPLETE, REPEATED, REVISION, SHARD};
use crate::routes::{JSON, NDJSON, OCTET_STREAM, Route, RouteTable, SchemaWriter, schema_of};
use actix_web::http::StatusCode;
use node_api::fact::FactAnswer;
use node_api::limits::ID_BYTES_MAX;
use node_api::order::OrderBody;
use node_api::outbound::{InstructionBody, MessageBody};
use node_api::problem::ProblemAnswer;
use node_api::remedies;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value as Json, json};
use simplify::{simplify_schema, without_null};

const SCHEMAS: &str = "/components/schemas";
/// The limit of [`playbook::base::customer_id::CustomerId`].
const CUSTOMER_ID_BYTES_MAX: usize = 128;
const PROBLEM: &str = "application/problem+json";
const API_DESCRIPTION: &str = "Customer state and the next best action. Times are RFC 3339, in UTC with Z in \
    responses. Errors are RFC 9457 problem+json with a code. A decision or a response without an id of \
    its own takes the header Idempotency-Key as its id. The header traceparent is logged and passed on.";

/// The outgoing webhooks: name, summary, content type and body.
const WEBHOOKS: &[(&str, &str, &str, SchemaWriter)] = &[
    (
        "message",
        "A message for a customer, posted to a channel of kind webhook.",
        JSON,
        schema_of::<MessageBody>,
    ),
    ("order", "An order, posted to the channel that it names.", JSON, schema_of::<OrderBody>),
    ("billingInstruction", "A price plan that was issued or cancelled.", JSON, schema_of::<InstructionBody>),
    ("facts", "A batch of facts, posted to a feed of kind webhook.", NDJSON, schema_of::<FactAnswer>),
];

/// Route groups, each of which becomes a class in generated clients. A route belongs to the group with the longest matching path prefix.
const GROUPS: &[(&str, &str, &[&str])] = &[
    ("events", "Customer events.", &["/v1/events", "/v1/cloudevents", "/segment/"]),
    ("imports", "Bulk imports, as streams of lines.", &["/v1/imports"]),
    ("customers", "One customer: decisions, responses, data, history and identity.", &["/v1/customers/"]),
    (
        "scans",
        "Paginated scans of all customers.",
        &[
            "/v1/customers",
            "/v1/customers/duplicates",
            "/v1/counts",
            "/v1/journeys",
            "/v1/journey-migrations",
            "/v1/messages",
            "/v1/unsent",
            "/v1/engaged",
            "/v1/erasure-requests",
            "/v1/export/customers",
            "/v1/plans",
            "/v1/tags",
        ],
    ),
    ("audiences", "Audiences, their members and their reach.", &["/v1/audiences", "/v1/reach"]),
    ("campaigns", "Campaign runs, their drafts and launch checks.", &["/v1/campaign"]),
    (
        "channels",
        "Receipts and replies of gateways, previews and test messages.",
        &[
            "/v1/channel",
            "/v1/responses",
            "/v1/replies",
            "/v1/bounces",
            "/v1/message-previews",
            "/v1/test-recipients",
        ],
    ),
    ("blocklists", "Addresses that must not be contacted.", &["/v1/blocklists"]),
    ("vouchers", "Pools of voucher codes.", &["/v1/vouchers"]),
    ("partners", "The offers that partners propose, and their leads.", &["/v1/proposals", "/v1/leads"]),
    ("facts", "The fact log and its feeds.", &["/v1/facts", "/v1/feeds", "/v1/hubs"]),
    ("holds", "Holds, which pause sending.", &["/v1/holds"]),
    (
        "playbooks",
        "Playbooks: offers, rules and journeys.",
        &["/v1/playbooks", "/v1/drafts", "/v1/journey-previews", "/v1/launch-checks"],
    ),
    (
        "results",
        "Models, experiments and reports.",
        &[
            "/v1/learning",
            "/v1/experiments",
            "/v1/journeys/",
            "/v1/reports",
            "/v1/kpis",
            "/v1/stages",
            "/v1/overview",
            "/v1/attention",
            "/v1/diagnoses",
            "/v1/backtests",
            "/v1/what-ifs",
        ],
    ),
    ("cluster", "Nodes, shards, background jobs and recovery.", &["/v1/cluster", "/v1/jobs", "/v1/journal"]),
    ("access", "Tokens and the audit log.", &["/v1/access", "/v1/audit"]),
    ("node", "Status and metrics of this node.", &["/"]),
];

/// Separate schema generators for requests and responses, since their optional fields differ.
struct SchemaWriters {
    requests: SchemaGenerator,
    responses: SchemaGenerator,
}

impl SchemaWriters {
    fn new() -> Self {
        let settings = SchemaSettings::draft2020_12().with(|settings| {
            settings.definitions_path = SCHEMAS.into();
            settings.meta_schema = None;
        });
        SchemaWriters {
            requests: settings.clone().for_deserialize().into_generator(),
            responses: settings.for_serialize().into_generator(),
        }
    }

    fn request(&mut self, write_schema: SchemaWriter) -> Json {
        simplified(write_schema(&mut self.requests).to_value())
    }

    fn response(&mut self, write_schema: SchemaWriter) -> Json {
        simplified(write_schema(&mut self.responses).to_value())
    }

    /// The schemas of all referenced types, by name.
    fn definitions(mut self) -> Map<String, Json> {
        let mut definitions = self.requests.take_definitions(false);
        for (name, schema) in self.responses.take_definitions(false) {
            let is_consistent =
                definitions.insert(name.clone(), schema.clone()).is_none_or(|other| other == schema);
            assert!(is_consistent, "{name} has one schema in requests and another one in responses");
        }
        // Query types appear only as parameters.
        definitions.retain(|name, _| !name.ends_with("Query"));
        definitions.into_iter().map(|(name, schema)| (name, simplified(schema))).collect()
    }
}

fn simplified(mut schema: Json) -> Json {
    simplify_schema(&mut schema);
    schema
}

/// Generates the OpenAPI document.
pub(crate) fn document(routes: &RouteTable) -> Json {
    let mut writers = SchemaWriters::new();
    let problem = writers.response(|generator| generator.subschema_for::<ProblemAnswer>());
    let mut paths = Map::new();
    for route in routes.described() {
        let spec = operation(route, &mut writers);
        let path = paths.entry(route.path).or_insert_with(|| json!({}));
        path[route.method.as_str().to_ascii_lowercase()] = spec;
    }
    let webhooks = webhooks(&mut writers);
    let mut schemas = writers.definitions();
    schemas["ErrorCode"]["enum"] = remedies::all_codes().into_iter().collect();
    let groups =
        GROUPS.iter().map(|(name, description, _)| json!({"name": name, "description": description}));
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Rapport",
            "version": env!("CARGO_PKG_VERSION"),
            "description": API_DESCRIPTION,
            "license": {"name": "Apache-2.0", "url": "https://www.apache.org/licenses/LICENSE-2.0"}
        },
        "externalDocs": {
            "description": "The routes below /tmf-api follow the TM Forum's own descriptions of TMF620, 629, 637, 644, 680 and 681, \
                            version 4. Generate their clients from those.",
            "url": "https://github.com/tmforum-apis"
        },
        "servers": [{"url": "/"}],
        "tags": groups.collect::<Vec<_>>(),
        "security": [{"token": []}],
        "paths": paths,
        "webhooks": webhooks,
        "components": {
            "securitySchemes": {
                "token": {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "From `rapport access token create`, or from single sign-on. A node with \
                        authentication disabled needs none."
                }
            },
            "schemas": schemas,
            "responses": {
                "Problem": {
                    "description": "What went wrong and what to do",
                    "content": {PROBLEM: {"schema": problem}}
                }
            }
        }
    })
}

fn operation(route: &Route, writers: &mut SchemaWriters) -> Json {
    let mut operation = json!({
        "operationId": route.operation,
        "summary": route.summary,
        "description": describe_errors(route.errors),
        "x-right": {"name": route.right.as_str(), "roles": route.right.allowed_roles()},
        "tags": [group_of(route.path)],
        "parameters": parameters(route, writers),
        "responses": responses(route, writers),
    });
    if route.right == Right::Health {
        operation["security"] = json!([]);
    }
    if !route.request_bodies.is_empty() {
        operation["requestBody"] = request_body(route, writers);
    }
    operation
}

fn webhooks(writers: &mut SchemaWriters) -> Map<String, Json> {
    let webhook = |(name, summary, content_type, write_schema): &(&str, &str, &str, SchemaWriter)| {
        let post = json!({
            "operationId": format!("{name}Webhook"),
            "summary": summary,
            "description": "It may arrive twice, under the same header Idempotency-Key. With a secret it is signed.",
            "security": [],
            "requestBody": {"required": true, "content": {*content_type: {"schema": body(content_type, writers.response(*write_schema))}}},
            "responses": {"2XX": {"description": "Accepted"}, "4XX": {"description": "Not accepted"}},
        });
        ((*name).to_owned(), json!({"post": post}))
    };
    WEBHOOKS.iter().map(webhook).collect()
}

/// Lists a route's error statuses as text. All errors share one response, because generators would create a type per status.
fn describe_errors(statuses: &[u16]) -> String {
    let title = |status: &u16| {
        let title = StatusCode::from_u16(*status).ok().and_then(|status| status.canonical_reason());
        format!("{status} {}", title.unwrap_or_default())
    };
    match statuses {
        [] => String::new(),
        _ => format!("Specific errors: {}.", statuses.iter().map(title).collect::<Vec<_>>().join(", ")),
    }
}

fn group_of(path: &str) -> &'static str {
    let paths =
        GROUPS.iter().flat_map(|(name, _, paths)| paths.iter().map(|prefix| (prefix.len(), *name, *prefix)));
    paths.filter(|(.., prefix)| path.starts_with(prefix)).max().map_or("node", |(_, name, _)| name)
}

/// Only the first JSON content type is exposed to generators, since some produce broken clients when there are several.
fn request_body(route: &Route, writers: &mut SchemaWriters) -> Json {
    let mut content = Map::new();
    let mut alternatives = Map::new();
    for (content_type, write_schema) in route.request_bodies {
        let is_alternative = !matches!(*content_type, NDJSON | OCTET_STREAM) && !content.is_empty();
        let bodies = if is_alternative { &mut alternatives } else { &mut content };
        bodies.insert(
            content_type.to_string(),
            json!({"schema": body(content_type, writers.request(*write_schema))}),
        );
    }
    if let Some((example, body)) =
        examples::request_body(route.operation).zip(content.get_mut(route.request_bodies[0].0))
    {
        body["example"] = example;
    }
    let mut spec = json!({"required": true, "content": content});
    if !alternatives.is_empty() {
        let content_types: Vec<String> =
            alternatives.keys().map(|content_type| format!("`{content_type}`")).collect();
        spec["description"] = json!(format!("Also accepted: {}.", content_types.join(", ")));
        spec["x-also"] = alternatives.into();
    }
    spec
}

/// Describes JSON lines as a string or a file, since few generators support the format.
fn body(content_type: &str, schema: Json) -> Json {
    let description = "One JSON object per line.";
    match content_type {
        NDJSON => json!({"type": "string", "description": description, "x-line": schema}),
        OCTET_STREAM => {
            json!({"type": "string", "format": "binary", "description": description, "x-line": schema})
        }
        _ => schema,
    }
}

fn parameters(route: &Route, writers: &mut SchemaWriters) -> Vec<Json> {
    let in_path = route.path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
    let mut parameters: Vec<Json> = in_path
        .map(|name| json!({"name": name, "in": "path", "required": true, "schema": path_segment(name)}))
        .collect();
    if route.path.starts_with("/v1/customers/{id}") && examples::request_body(route.operation).is_some() {
        parameters[0]["example"] = examples::CUSTOMER.into();
    }
    if let Some(query) = route.query {
        parameters.extend(query_parameters(query, writers));
    }
    parameters
}

fn path_segment(name: &str) -> Json {
    let bytes_max = if matches!(name, "id" | "alias") { CUSTOMER_ID_BYTES_MAX } else { ID_BYTES_MAX };
    json!({"type": "string", "minLength": 1, "maxLength": bytes_max})
}

/// One parameter for each field of the query's type.
fn query_parameters(query: SchemaWriter, writers: &mut SchemaWriters) -> Vec<Json> {
    let reference = writers.request(query);
    let name = reference["$ref"].as_str().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
    let schema = writers.requests.definitions().get(name).cloned().map_or(Json::Null, simplified);
    let required = schema["required"].as_array().cloned().unwrap_or_default();
    let parameter = |(name, schema): (&String, &Json)| {
        let description = schema["description"].clone();
        // A parameter that is left out is not null.
        let mut schema = without_null(schema);
        schema.as_object_mut().and_then(|fields| fields.remove("description"));
        let is_required = required.contains(&json!(name));
        json!({"name": name, "in": "query", "description": description, "required": is_required, "schema": schema})
    };
    schema["properties"].as_object().into_iter().flatten().map(parameter).collect()
}

fn responses(route: &Route, writers: &mut SchemaWriters) -> Json {
    let mut success = json!({"description": "Done"});
    if let Some((content_type, write_schema)) = route.response_body {
        success["content"] =
            json!({content_type: {"schema": body(content_type, writers.response(write_schema))}});
    }
    if route.path.starts_with("/v1/customers/") {
        let number = json!({"schema": {"type": "integer", "format": "int64"}});
        let mut headers = vec![(SHARD, number.clone()), (EPOCH, number.clone()), (REVISION, number)];
        if route.operation == "decide" {
            headers.push((REPEATED, json!({"schema": {"type": "boolean"}})));
        }
        let headers = headers.into_iter().map(|(name, header)| (name.to_string(), header));
        success["headers"] = headers.collect::<Map<_, _>>().into();
    }
    if route.is_partial {
        success["headers"][INCOMPLETE.as_str()] =
            json!({"description": "Unreadable records were omitted.", "schema": {"type": "boolean"}});
    }
    let status = if route.response_body.is_some() { StatusCode::OK } else { StatusCode::NO_CONTENT };
    let mut responses = Map::from_iter([(status.as_str().to_owned(), success)]);
    responses.insert("default".into(), json!({"$ref": "#/components/responses/Problem"}));
    Json::Object(responses)
}
