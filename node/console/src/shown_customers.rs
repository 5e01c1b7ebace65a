//! Notes which customers a form's result may show, so that their erasure deletes its stored copy.

use actix_web::http::Method;
use actix_web::{HttpMessage, HttpRequest};
use memchr::memmem;
use node_web::request::percent_decoded;
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeSet;

/// Each costs a row.
const LISTED_MAX: usize = 100;
/// How the API's responses name a customer.
const FIELD: &[u8] = br#""customer":"#;

/// A request extension.
#[derive(Clone, Default)]
pub struct ShownCustomers {
    pub ids: BTreeSet<String>,
    /// Whether there may be others: the page has a file, or too many.
    pub is_incomplete: bool,
}

impl ShownCustomers {
    pub fn of(page: &HttpRequest) -> ShownCustomers {
        page.extensions().get().cloned().unwrap_or_default()
    }

    pub fn add_file(page: &HttpRequest) {
        page.extensions_mut().get_or_insert_with(ShownCustomers::default).is_incomplete = true;
    }

    /// Adds the customers in a call that the page has made.
    pub fn add_call(page: &HttpRequest, method: &Method, path: &str, response: &[u8]) {
        if page.method() != Method::POST {
            return;
        }
        let mut extensions = page.extensions_mut();
        let shown = extensions.get_or_insert_with(ShownCustomers::default);

        let in_path = path.strip_prefix("/v1/customers/");
        if method == Method::DELETE && in_path.is_some_and(|id| !id.contains('/')) {
            // A reference would be a trace of the customer who has just been erased.
            *shown = ShownCustomers { ids: BTreeSet::new(), is_incomplete: true };
            return;
        }

        let in_path = in_path.and_then(|rest| percent_decoded(rest.split(['/', '?']).next()?));
        let in_response = memmem::find_iter(response, FIELD).filter_map(|start| {
            serde_json::Deserializer::from_slice(&response[start + FIELD.len()..])
                .into_iter::<String>()
                .next()?
                .ok()
        });
        for id in in_path.into_iter().chain(in_response) {
            if shown.ids.len() == LISTED_MAX {
                shown.is_incomplete = true;
                return;
            }
            shown.ids.insert(id);
        }
    }

    pub fn customers(&self) -> Vec<CustomerId> {
        self.ids.iter().filter_map(|id| CustomerId::new(id.as_str())).collect()
    }
}
