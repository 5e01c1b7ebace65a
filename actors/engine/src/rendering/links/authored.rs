//! The URLs that the playbook's author wrote. Only these become short links.
//!
//! Tags and events come from outside, some from public web pages. A URL in one of them stays text: as a short link it would borrow our
//! domain's reputation.

use super::find::{links_in, visit_link_fields};
use learning::active::PlaybookState;
use playbook::conditions::{Syntax, Token, tokens};
use playbook::experiments::step_key;
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::orders::{OrderTexts, TEXT_SUBJECT_PREFIX};
use playbook::placeholder::Piece;
use playbook::{Name, Value};
use std::collections::BTreeSet;
use std::ops::Bound;

/// Replaces placeholders while searching for URLs. It is valid in every part of a URL.
const PLACEHOLDER_MARKER: &str = "x0placeholder0x";

/// The URLs in the texts of one offer, journey or order.
#[derive(Debug, Default)]
pub struct AuthoredUrls {
    literals: BTreeSet<String>,
    /// The part of each URL before its first placeholder, if that includes the entire host.
    prefixes: BTreeSet<String>,
}

impl AuthoredUrls {
    /// Collects the URLs of the offer or journey with this id, including a journey's earlier versions.
    pub fn new(source_id: &Name, active: &PlaybookState) -> Self {
        let mut urls = AuthoredUrls::default();
        let arms = || active.playbook.experiments.iter().flat_map(|experiment| &experiment.arms);
        let mut all_contents = Vec::from_iter(arms().flat_map(|arm| arm.contents_of(source_id)));
        if let Some(offer) = active.playbook.offer(source_id) {
            all_contents
                .extend(offer.variants().iter().map(|variant| &variant.content).chain([&offer.content]));
        }
        if let Some(id) = source_id.strip_prefix(TEXT_SUBJECT_PREFIX) {
            let order_texts = active.playbook.orders.get(id).map(|order| &order.texts);
            let offer_texts = active.playbook.offer(id).and_then(Offer::order_texts);
            all_contents.extend(order_texts.into_iter().chain(offer_texts).flat_map(OrderTexts::contents));
        }
        let former = active.definitions.journey_versions(source_id);
        for step in former.chain(active.playbook.journeys.get(source_id)).flat_map(|journey| &journey.steps) {
            if let Action::Message(message) = &step.action {
                urls.add(message.content.clone());
                all_contents.extend(message.variants.iter().map(|variant| &variant.content));
                all_contents.extend(arms().flat_map(|arm| arm.contents_of(&step_key(source_id, &step.id))));
            }
        }
        for contents in all_contents {
            contents.keys().filter_map(|key| contents.get(key)).for_each(|content| urls.add(content.value()));
        }
        urls
    }

    /// Whether the author wrote all of a URL.
    pub fn is_literal(&self, url: &str) -> bool {
        self.literals.contains(url)
    }

    /// Whether the author wrote the URL's host and the start of its path. The substituted part must not contain another URL.
    pub fn matches_template(&self, url: &str) -> bool {
        // Use the longest prefix, so that as little authored text as possible is checked.
        self.longest_prefix(url).is_some_and(|prefix| {
            let rest = url[prefix.len()..].to_ascii_lowercase();
            !rest.replace("%2f", "/").replace("%5c", "/").replace('\\', "/").contains("//")
        })
    }

    fn longest_prefix(&self, mut url: &str) -> Option<&str> {
        loop {
            let nearest =
                self.prefixes.range::<str, _>((Bound::Unbounded, Bound::Included(url))).next_back()?;
            if url.starts_with(nearest.as_str()) {
                return Some(nearest);
            }
            // Any prefix sorts before `nearest`, so it ends within what the two have in common.
            let common = url.bytes().zip(nearest.bytes()).take_while(|(left, right)| left == right).count();
            url = &url[..url.floor_char_boundary(common)];
        }
    }

    fn add(&mut self, mut content: Value) {
        visit_link_fields(&mut content, "", &mut |field, template| {
            let mut text = String::new();
            let mut links = Vec::new();
            for token in tokens(template, Syntax::Liquid) {
                match token {
                    Token::Piece(Piece::Literal(literal)) => text.push_str(literal),
                    Token::Piece(Piece::Placeholder(placeholder)) => {
                        text.push_str(PLACEHOLDER_MARKER);
                        links.extend(links_in("url", placeholder.default.unwrap_or_default()));
                    }
                    Token::Piece(Piece::Unclosed) | Token::Tag { .. } => text.push(' '),
                }
            }
            for link in links.into_iter().chain(links_in(field, &text)) {
                match link.url.split_once(PLACEHOLDER_MARKER) {
                    None => self.literals.extend([link.url]),
                    Some((prefix, _)) if ends_host(prefix) => self.prefixes.extend([prefix.to_owned()]),
                    Some(_) => {}
                }
            }
        });
    }
}

/// Whether nothing that is appended to the start of a URL can change its host.
fn ends_host(prefix: &str) -> bool {
    prefix.split_once("://").is_some_and(|(_, rest)| rest.contains(['/', '?', '#']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_authored_if_no_placeholder_can_change_its_host() {
        let check = |template: &str, url: &str, expected: bool| {
            let mut urls = AuthoredUrls::default();
            urls.add(Value::Map([("text", Value::Text(template.to_owned()))].into()));
            assert_eq!(urls.is_literal(url) || urls.matches_template(url), expected, "{template}: {url}");
        };
        check("{{ t.name }}: https://a.example/x.", "https://a.example/x", true);
        check("{{ t.name }}: https://a.example/x", "https://a.example/xy", false);
        check("https://a.example/o/{{ event.order }}?s=1", "https://a.example/o/7?s=1", true);
        check("https://a.example/?to={{ t.next }}", "https://a.example/?to=https:%2F%2Fb.example", false);
        check("https://a.example{{ t.path }}", "https://a.example.b.example", false);
        check("https://a.example/{{ t.a }} https://a.example/o/{{ t.a }}", "https://a.example/p", true);
        check("https://{{ t.host }}/x", "https://b.example/x", false);
        check("{{ t.link | 'https://a.example' }}", "https://a.example", true);
        check("{{ t.link | 'https://a.example' }}", "https://b.example", false);
    }
}
