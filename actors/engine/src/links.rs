//! Which URLs of a message become short links, and what a text message costs once they have.
//!
//! For signing links and storing their targets, see `node_delivery`.

mod find;
mod authored;

use authored::AuthoredUrls;
use find::{each_text, links_in};
use learning::active::Active;
use playbook::base::value::{Name, Value};
use playbook::text_message::{is_text_message, parts_paid};
use std::collections::{BTreeSet, HashMap};

/// The URLs of a message that become short links.
#[derive(Debug, Default)]
pub struct ShortenedUrls {
    /// The same for every customer.
    pub shared: Vec<String>,
    /// With the customer's data in them.
    pub personal: Vec<String>,
}

impl ShortenedUrls {
    /// Those in the content of the offer or journey `about`.
    pub fn of(content: &Value, about: &Name, active: &Active) -> Self {
        let mut urls = BTreeSet::new();
        each_text(&mut content.clone(), "", &mut |field, text| {
            urls.extend(links_in(field, text).into_iter().map(|link| link.url));
        });
        if urls.is_empty() {
            return ShortenedUrls::default();
        }
        let authored = AuthoredUrls::of(about, active);
        let (shared, mut personal): (Vec<_>, Vec<_>) =
            urls.into_iter().partition(|url| authored.is_literal(url));
        personal.retain(|url| authored.is_filled(url));
        ShortenedUrls { shared, personal }
    }
}

/// The content with the short link in place of each of these URLs.
pub fn with_links(content: &Value, short_links: &HashMap<String, String>) -> Value {
    let mut content = content.clone();
    each_text(&mut content, "", &mut |field, text| {
        for link in links_in(field, text).into_iter().rev() {
            if let Some(short) = short_links.get(&link.url) {
                text.replace_range(link.span, short);
            }
        }
    });
    content
}

/// The parts that an offer's content is charged for as it leaves. `link_chars` is the length of a short link; 0: there are none.
pub fn parts_sent(channel: &str, content: &Value, offer: &Name, link_chars: u16, active: &Active) -> u32 {
    if link_chars == 0 || !is_text_message(channel) {
        return parts_paid(channel, content) as u32;
    }
    let ShortenedUrls { shared, personal } = ShortenedUrls::of(content, offer, active);
    let short_links = shared.into_iter().chain(personal).map(|url| (url, "x".repeat(link_chars.into())));
    parts_paid(channel, &with_links(content, &short_links.collect())) as u32
}
