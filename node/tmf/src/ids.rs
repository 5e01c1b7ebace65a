//! Names and addresses of resources. An id begins with that of its customer, so that it leads to the customer on every node.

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

/// Below this are all routes of this kind.
pub const ROOT: &str = "/tmf-api/";
/// The one API whose resources belong to no customer.
pub const CATALOGUE: &str = "productCatalogManagement";
/// The longest address that a client may name.
const ADDRESS_BYTES_MAX: usize = 2_000;

/// An id that nothing has yet.
///
/// # Errors
/// 500 `internal` when the system gives no random numbers.
pub fn fresh(prefix: &str) -> Result<String, Problem> {
    Ok(new_id().map_err(|error| Problem::internal("internal", error))?.replacen('t', prefix, 1))
}

/// The address that an attribute names.
pub fn address_in<'a>(body: &'a Map<String, Json>, attribute: &str) -> Result<&'a str, Problem> {
    let is_of_web = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some();
    let fits = |text: &&str| text.len() <= ADDRESS_BYTES_MAX && text.parse().is_ok_and(is_of_web);
    body.get(attribute).and_then(Json::as_str).filter(fits).ok_or_else(|| {
        Problem::bad_request(
            "bad_request",
            format!("{attribute} must be an address that begins with http:// or https://"),
        )
    })
}

/// The id of something that belongs to a customer.
pub fn of_customer(customer: &CustomerId, name: &str) -> String {
    format!("{}.{name}", customer.as_str())
}

/// The digest of some attributes, in whatever order they and their parts are written.
pub fn fingerprint<'a>(attributes: impl Iterator<Item = (&'a String, &'a Json)>) -> String {
    let mut sorted: Json = attributes.map(|(name, value)| (name.clone(), value.clone())).collect();
    sorted.sort_all_objects();
    digest(&sorted.to_string())
}

/// Whose a resource is, and its name with the customer.
pub fn owner(id: &str) -> Option<(CustomerId, &str)> {
    let (customer, name) = id.rsplit_once('.')?;
    Some((CustomerId::new(customer)?, name))
}

/// The customer whom a path names, for the audit.
pub fn customer_in(path: &str) -> Option<CustomerId> {
    let parts: Vec<&str> = path.strip_prefix(ROOT)?.split('/').collect();
    let [api, _, resource, id] = parts[..] else { return None };
    let id = percent_decoded(id)?;
    match (api, resource) {
        (CATALOGUE, _) | (_, "hub" | "listener" | "partyPrivacyProfileSpecification") => None,
        (_, "customer") => CustomerId::new(&id),
        _ => owner(&id).map(|(customer, _)| customer),
    }
}

/// Scheme and host, as the client knows them.
pub fn origin(request: &HttpRequest) -> String {
    let connection = request.connection_info();
    format!("{}://{}", connection.scheme(), connection.host())
}

/// The address of a resource.
pub fn href(request: &HttpRequest, collection: &str, id: &str) -> String {
    format!("{}{ROOT}{collection}/{}", origin(request), percent_encoded(id))
}

/// The customer whom a reference names; `None`: it names nobody. A list names its first.
pub fn party(reference: Option<&Json>, attribute: &str) -> Result<Option<CustomerId>, Problem> {
    let reference = match reference {
        Some(Json::Array(several)) => several.first(),
        one => one,
    };
    let id = match reference.and_then(|one| one.get("id")) {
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
    fn an_id_leads_to_its_customer() {
        let check = |id: &str, expected: Option<(&str, &str)>| {
            let found = owner(id);
            assert_eq!(found.as_ref().map(|(customer, name)| (customer.as_str(), *name)), expected, "{id}");
        };
        check("ann.d-1", Some(("ann", "d-1")));
        check("ann@b.example.d-1", Some(("ann@b.example", "d-1")));
        check("d-1", None);
        check(".d-1", None);
    }

    #[test]
    fn the_audit_finds_the_customer_in_a_path() {
        let check = |path: &str, expected: Option<&str>| {
            let found = customer_in(&format!("/tmf-api/{path}"));
            assert_eq!(found.as_ref().map(CustomerId::as_str), expected, "{path}");
        };
        check("customerManagement/v4/customer/ann%2F1", Some("ann/1"));
        check("communicationManagement/v4/communicationMessage/ann.x-1", Some("ann"));
        check("communicationManagement/v4/communicationMessage/x-1", None);
        check("communicationManagement/v4/communicationMessage", None);
        check("productCatalogManagement/v4/productOffering/a.b", None);
    }
}
