//! Resource ids and URLs. An id starts with its customer's id, so that any node can find the customer.

use actix_web::HttpRequest;
use actix_web::http::Uri;
use node_facts::hubs::percent_encoded;
use node_web::access::token::new_id;
use node_web::error::Problem;
use node_web::path_parameter;
use node_web::personal_rows::digest;
use node_web::request::percent_decoded;
use playbook::base::customer_id::CustomerId;
use serde_json::{Map, Value as Json, json};

path_parameter!(IdPath, "id", "the id");

/// The path prefix of all TMF routes.
pub const ROOT: &str = "/tmf-api/";
/// The one API whose resources belong to no customer.
pub const CATALOGUE: &str = "productCatalogManagement";
/// The maximum length of a client-supplied URL.
const URL_BYTES_MAX: usize = 2_000;

/// Generates a random id.
///
/// # Errors
/// 500 `internal` if the operating system's random number generator fails.
pub fn generate(prefix: &str) -> Result<String, Problem> {
    Ok(new_id().map_err(|error| Problem::internal("internal", error))?.replacen('t', prefix, 1))
}

/// Returns an attribute that must be an HTTP or HTTPS URL.
pub fn require_url<'a>(body: &'a Map<String, Json>, attribute: &str) -> Result<&'a str, Problem> {
    let is_http = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some();
    let is_valid = |text: &&str| text.len() <= URL_BYTES_MAX && text.parse().is_ok_and(is_http);
    body.get(attribute).and_then(Json::as_str).filter(is_valid).ok_or_else(|| {
        Problem::bad_request(
            "bad_request",
            format!("{attribute} must be an address that begins with http:// or https://"),
        )
    })
}

/// Builds the id of a customer's resource.
pub fn resource_id(customer: &CustomerId, name: &str) -> String {
    format!("{}.{name}", customer.as_str())
}

/// Hashes attributes independently of key order, at every nesting level.
pub fn fingerprint<'a>(attributes: impl Iterator<Item = (&'a String, &'a Json)>) -> String {
    let mut sorted: Json = attributes.map(|(name, value)| (name.clone(), value.clone())).collect();
    sorted.sort_all_objects();
    digest(&sorted.to_string())
}

/// Splits a resource id into its customer and resource name.
pub fn split_resource_id(id: &str) -> Option<(CustomerId, &str)> {
    let (customer, name) = id.rsplit_once('.')?;
    Some((CustomerId::new(customer)?, name))
}

/// Extracts the customer from a request path, for the audit log.
pub fn customer_from_path(path: &str) -> Option<CustomerId> {
    let parts: Vec<&str> = path.strip_prefix(ROOT)?.split('/').collect();
    let [api, _, resource, id] = parts[..] else { return None };
    let id = percent_decoded(id)?;
    match (api, resource) {
        (CATALOGUE, _) | (_, "hub" | "listener" | "partyPrivacyProfileSpecification") => None,
        (_, "customer") => CustomerId::new(&id),
        _ => split_resource_id(&id).map(|(customer, _)| customer),
    }
}

/// The scheme and host that the client used.
pub fn origin(request: &HttpRequest) -> String {
    let connection = request.connection_info();
    format!("{}://{}", connection.scheme(), connection.host())
}

/// The URL of a resource.
pub fn href(request: &HttpRequest, collection: &str, id: &str) -> String {
    format!("{}{ROOT}{collection}/{}", origin(request), percent_encoded(id))
}

/// Parses the customer id of a party reference, or of the first in a list. Returns `None` if it has no id.
pub fn parse_party(reference: Option<&Json>, attribute: &str) -> Result<Option<CustomerId>, Problem> {
    let reference = match reference {
        Some(Json::Array(references)) => references.first(),
        single => single,
    };
    let id = match reference.and_then(|reference| reference.get("id")) {
        None | Some(Json::Null) => return Ok(None),
        Some(Json::String(id)) => id.clone(),
        Some(Json::Number(id)) => id.to_string(),
        Some(_) => String::new(),
    };
    CustomerId::new(&id).map(Some).ok_or_else(|| {
        let detail =
            format!("{attribute}.id must be a customer's id: 1 to 128 bytes without control characters");
        Problem::bad_request("bad_customer_id", detail)
    })
}

pub fn reference(customer: &CustomerId) -> Json {
    json!({"id": customer.as_str(), "role": "Customer", "@referredType": "Customer"})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resource_id_contains_its_customer() {
        let check = |id: &str, expected: Option<(&str, &str)>| {
            let parsed = split_resource_id(id);
            assert_eq!(parsed.as_ref().map(|(customer, name)| (customer.as_str(), *name)), expected, "{id}");
        };
        check("ann.d-1", Some(("ann", "d-1")));
        check("ann@b.example.d-1", Some(("ann@b.example", "d-1")));
        check("d-1", None);
        check(".d-1", None);
    }

    #[test]
    fn the_audit_finds_the_customer_in_a_path() {
        let check = |path: &str, expected: Option<&str>| {
            let customer = customer_from_path(&format!("/tmf-api/{path}"));
            assert_eq!(customer.as_ref().map(CustomerId::as_str), expected, "{path}");
        };
        check("customerManagement/v4/customer/ann%2F1", Some("ann/1"));
        check("communicationManagement/v4/communicationMessage/ann.x-1", Some("ann"));
        check("communicationManagement/v4/communicationMessage/x-1", None);
        check("communicationManagement/v4/communicationMessage", None);
        check("productCatalogManagement/v4/productOffering/a.b", None);
    }
}
