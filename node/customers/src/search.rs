//! Finds a customer from an agent's search input. Reads a few keys; never scans or creates customers.
//!
//! An address that is only the value of a tag is found once a message has been sent to it.

use actix_web::web;
use actors::serving::address_book::AddressBook;
use engine::turn::view::CustomerView;
use node_api::identity::MatchesAnswer;
use node_delivery::addresses::Addresses;
use node_web::Core;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use playbook::addresses::AddressKind;
use playbook::base::customer_id::CustomerId;

/// `GET /v1/customers/{id}/matches`: the customer with exactly this id, or else the customers with other spellings of it.
pub async fn find(core: web::Data<Core>, input: CustomerId) -> ApiResult<MatchesAnswer> {
    let mut customers = Vec::from_iter(resolve_customer(&core, &input).await?);
    if let Some(active) = core.node.playbook().filter(|_| customers.is_empty()) {
        let (address, kind) = active.playbook.normalize_address(input.as_str());
        let recipient =
            Addresses::from_core(&core).look_up(input.as_str(), &active.playbook).await?.recipient;
        let spellings = spellings(&address, kind, input.as_str());
        for id in spellings.iter().filter_map(|id| CustomerId::new(id)).chain(recipient) {
            let new_match = resolve_customer(&core, &id).await?.filter(|id| !customers.contains(id));
            customers.extend(new_match);
        }
    }
    Ok(reply::json(&MatchesAnswer { customers }))
}

/// An id that has only opt-outs does not count as a customer: it may have been mistyped.
pub fn is_customer(view: &CustomerView) -> bool {
    view.is_known || !view.addresses.is_empty() || !view.links.is_empty()
}

async fn resolve_customer(core: &Core, id: &CustomerId) -> Result<Option<String>, Problem> {
    let (_, view) = load_view(core, id).await?;
    Ok(is_customer(&view).then(|| view.customer.as_str().to_owned()))
}

/// The ways in which other systems write a normalized address as an id.
fn spellings(address: &str, kind: Option<AddressKind>, input: &str) -> Vec<String> {
    let digits = address.trim_start_matches('+');
    let mut variants = match kind {
        Some(AddressKind::Phone) => {
            Vec::from(["+", "", "00", "tel:+", "msisdn:"].map(|prefix| format!("{prefix}{digits}")))
        }
        Some(AddressKind::Email) => Vec::from(["", "mailto:"].map(|prefix| format!("{prefix}{address}"))),
        None => vec![input.to_uppercase(), input.to_lowercase()],
    };
    // A national number that is stored as it is dialled.
    let is_number = input.chars().all(|ch| ch.is_ascii_digit() || " ()-./".contains(ch));
    variants.extend(is_number.then(|| input.chars().filter(char::is_ascii_digit).collect::<String>()));
    variants
}
