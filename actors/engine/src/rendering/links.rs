//! Selects the URLs of a message that become short links, and counts a text message's billable parts after shortening.
//!
//! For signing links and storing their targets, see `node_delivery`.

mod find;
mod authored;

use crate::rendering::large_content::expand;
use authored::AuthoredUrls;
use find::{links_in, visit_link_fields};
use learning::active::PlaybookState;
use playbook::text_message::{TextMessageLength, collect_texts, count_parts};
use playbook::{Name, Playbook, Value};
use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};

/// The path prefix of links, after the playbook's `links_url`.
pub const PATH: &str = "/l/";
/// The reason code of a message with an unsubscribe link, if there is no `links_url`.
pub const NO_LINKS_URL: &str = "no_links_url";
/// The human-readable detail for [`NO_LINKS_URL`].
pub const NO_LINKS_URL_DETAIL: &str = "its unsubscribe link needs an address for links; set tenant.links_url (Settings, General) or the node option links_url";
/// The dummy URL that `{{ unsubscribe_url }}` renders as. It is replaced at dispatch, so previews and logs never contain a working link.
pub const UNSIGNED_LINK: &str = "https://example.invalid/unsubscribe";
/// The dummy URL, percent-encoded as a parameter of another URL.
const ENCODED_LINK: &str = "https%3A%2F%2Fexample.invalid%2Funsubscribe";
/// The minimum length of the target within a short link. Unsubscribe links have no target, so they are shorter by this much.
const TARGET_CHARS: u16 = 5;

/// The URLs of a message that become short links.
#[derive(Debug, Default)]
pub struct ShortenedUrls {
    /// URLs that are the same for every customer.
    pub shared: Vec<String>,
    /// URLs that contain customer data.
    pub personal: Vec<String>,
}

impl ShortenedUrls {
    /// Finds the URLs to shorten in the content of the offer or journey `source_id`.
    pub fn from_content(content: &Value, source_id: &Name, active: &PlaybookState) -> Self {
        let mut urls = BTreeSet::new();
        visit_link_fields(&mut content.clone(), "", &mut |field, text| {
            urls.extend(links_in(field, text).into_iter().map(|link| link.url));
        });
        if urls.is_empty() {
            return ShortenedUrls::default();
        }
        let authored = AuthoredUrls::new(source_id, active);
        let (shared, mut personal): (Vec<_>, Vec<_>) =
            urls.into_iter().partition(|url| authored.is_literal(url));
        personal.retain(|url| authored.matches_template(url));
        ShortenedUrls { shared, personal }
    }
}

/// The content with the short link in place of each of these URLs.
pub fn with_links(content: &Value, short_links: &HashMap<String, String>) -> Value {
    let mut content = content.clone();
    visit_link_fields(&mut content, "", &mut |field, text| {
        let mut shortened = String::new();
        let mut copied = 0;
        for link in links_in(field, text) {
            if let Some((before, short)) = text.get(copied..link.span.start).zip(short_links.get(&link.url)) {
                shortened.extend([before, short.as_str()]);
                copied = link.span.end;
            }
        }
        text.replace_range(..copied, &shortened);
    });
    content
}

pub fn has_unsigned_link(content: &Value) -> bool {
    let mut texts = Vec::new();
    collect_texts(content, &mut texts);
    texts.iter().any(|text| text.contains(UNSIGNED_LINK) || text.contains(ENCODED_LINK))
}

/// Whether a content, or the one that it refers to, has an unsubscribe link that can't be signed.
pub fn lacks_links_url(content: &Value, playbook: &Playbook) -> bool {
    playbook.links_url().is_none()
        && expand(content, playbook).is_some_and(|content| has_unsigned_link(&content))
}

/// The content with `url` in place of [`UNSIGNED_LINK`].
pub fn with_signed_link(content: &Value, url: &str) -> Value {
    let encoded = url.replace(':', "%3A").replace('/', "%2F");
    content.map_strings("", &mut |_, text| text.replace(UNSIGNED_LINK, url).replace(ENCODED_LINK, &encoded))
}

/// The length of a short link for this customer: the prefix plus a base64 token. Returns 0 without a URL, which disables short links.
pub fn link_chars(links_url: Option<&str>, customer: &str) -> u16 {
    /// The token's header, target, contact and signature.
    const FIXED_BYTES: usize = 1 + 4 + 8 + 8;
    let Some(links_url) = links_url else { return 0 };
    let prefix_chars = TextMessageLength::from_text(links_url).characters + PATH.len();
    let digits = customer.strip_prefix('+').unwrap_or(customer);
    let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    let id_bytes = if is_number { digits.len().div_ceil(2) } else { customer.len() };
    u16::try_from(prefix_chars + ((FIXED_BYTES + id_bytes) * 4).div_ceil(3)).unwrap_or(u16::MAX)
}

/// The number of billable parts of an offer's content as sent. `link_chars` is the length of a short link, or 0 if they are disabled.
pub fn parts_sent(
    channel: &str,
    content: &Value,
    offer: &Name,
    link_chars: u16,
    active: &PlaybookState,
) -> u32 {
    let Some(alphabet) = active.playbook.sms_alphabet(channel) else { return 1 };
    let content = &*expand(content, &active.playbook).unwrap_or(Cow::Borrowed(content));
    if link_chars == 0 {
        return count_parts(content, alphabet) as u32;
    }
    let ShortenedUrls { shared, personal } = ShortenedUrls::from_content(content, offer, active);
    let short_links = shared.into_iter().chain(personal).map(|url| (url, "x".repeat(link_chars.into())));
    let unsubscribe_link = "x".repeat(link_chars.saturating_sub(TARGET_CHARS).into());
    count_parts(&with_signed_link(&with_links(content, &short_links.collect()), &unsubscribe_link), alphabet)
        as u32
}
