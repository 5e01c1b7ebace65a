//! Finds a caller by what an agent types. Reads a few keys, scans nothing and creates nobody.
//!
//! An address that is only the value of a tag is found once a message has been sent to it.

use actix_web::web;
use actors::serving::address_book::AddressBook;
use engine::command::view::CustomerView;
use node_api::identity::MatchesAnswer;
use node_delivery::addresses::Addresses;
use node_web::Core;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use playbook::addresses::AddressKind;
use playbook::base::customer_id::CustomerId;

/// `GET /v1/customers/{id}/matches`: the customer with this very id, or else those under its other spellings.
pub async fn find(core: web::Data<Core>, typed: CustomerId) -> ApiResult<MatchesAnswer> {
    let mut customers = Vec::from_iter(known_id(&core, &typed).await?);
    if let Some(active) = core.node.playbook().filter(|_| customers.is_empty()) {
        let (address, kind) = active.playbook.normalize_address(typed.as_str());
        let recipient = Addresses::of(&core).look_up(&address, &active.playbook).await?.recipient;
        let spellings = spellings(&address, kind, typed.as_str());
        for id in spellings.iter().filter_map(|id| CustomerId::new(id)).chain(recipient) {
            let found = known_id(&core, &id).await?.filter(|id| !customers.contains(id));
            customers.extend(found);
        }
    }
    Ok(reply::json(&MatchesAnswer { customers }))
}

/// An id with nothing but opt-outs is no customer: it may have been mistyped.
pub fn is_customer(view: &CustomerView) -> bool {
    view.is_known || !view.addresses.is_empty() || !view.links.is_empty()
}

async fn known_id(core: &Core, id: &CustomerId) -> Result<Option<String>, Problem> {
    let (_, view) = load_view(core, id).await?;
    Ok(is_customer(&view).then(|| view.customer.as_str().to_owned()))
}

/// The ways in which other systems write a normalized address as an id.
fn spellings(address: &str, kind: Option<AddressKind>, typed: &str) -> Vec<String> {
    let digits = address.trim_start_matches('+');
    let mut all = match kind {
        Some(AddressKind::Phone) => {
            Vec::from(["+", "", "00", "tel:+", "msisdn:"].map(|prefix| format!("{prefix}{digits}")))
        }
        Some(AddressKind::Email) => Vec::from(["", "mailto:"].map(|prefix| format!("{prefix}{address}"))),
        None => Vec::new(),
    };
    // A national number that is stored as it is dialled.
    let is_number = typed.chars().all(|letter| letter.is_ascii_digit() || " ()-./".contains(letter));
    all.extend(is_number.then(|| typed.chars().filter(char::is_ascii_digit).collect::<String>()));
    all
}
