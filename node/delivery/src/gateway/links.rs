//! Links in messages to customers: short ones that count clicks, and one by which marketing ends.
//!
//! A link says by itself whose it is and is signed, so nothing is stored for each message: only each address that links lead to, once.
//! The key is made by the first node that needs it, and stands in the store that all nodes share. Leaves out what happens when somebody
//! follows a link ([`crate::http::links`]).

mod authored;
pub mod token;

use actors::Value;
use actors::command::send_and_retry::OutboundMessage;
use actors::learning::active::Active;
use authored::AuthoredUrls;
use bytes::Buf;
use node_runtime::store::secret_key::SecretKey;
use ring::digest::{SHA256, digest};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use storage::{Store, StoreError};
use token::{LinkPurpose, SignedLink};
use tracing::warn;

/// Where links lead, behind the base address.
pub const PATH: &str = "/l/";
/// The note that holds the key.
const KEY_NOTE: &str = "links/key";
/// How the notes of addresses begin; the number follows.
const TARGET_NOTE: &str = "links/to/";
/// Addresses in all. Beyond them links stay as they are: somebody writes the customer into them.
const TARGETS_MAX: usize = 100_000;
/// Places that are tried for an address whose number another one has.
const PLACES: u32 = 8;
/// Parts of a content whose links are followed by people. What a picture lies at is none.
const FOLLOWED: [&str; 6] = ["text", "body", "html", "link", "url", "href"];

/// The links of a store.
pub struct MessageLinks {
    store: Arc<dyn Store>,
    /// By which address customers reach the nodes; `None`: links stay as they are.
    base: Option<String>,
    key: SecretKey,
    targets: Mutex<HashMap<u32, Arc<str>>>,
}

/// What a message leaves with.
#[derive(Clone, Debug, Default)]
pub struct WrittenLinks {
    /// The content with our links; `None`: as it was.
    pub content: Option<Value>,
    /// By which marketing ends; `None`: the message is none.
    pub unsubscribe_url: Option<String>,
}

impl MessageLinks {
    /// Links that begin with this address, or none.
    #[must_use]
    pub fn new(store: Arc<dyn Store>, base: Option<String>) -> Self {
        let base = base.map(|base| base.trim_end_matches('/').to_owned());
        MessageLinks { store, base, key: SecretKey::new(KEY_NOTE), targets: Mutex::default() }
    }

    /// What a message to a customer leaves with. When the store does not answer it leaves as it is: late is worse than uncounted.
    pub async fn of(&self, message: &OutboundMessage, active: Option<&Active>) -> WrittenLinks {
        let (Some(base), Some(marks)) = (&self.base, &message.marks) else { return WrittenLinks::default() };
        let mut urls = urls_of(&message.content);
        if !urls.is_empty() {
            let authored = active.map(|active| AuthoredUrls::of(&message.offer, active)).unwrap_or_default();
            urls.retain(|url| authored.contains(url));
        }
        match self.write(base, message, urls, marks.needs_consent).await {
            Ok(written) => written,
            Err(error) => {
                warn!(%error, "a message leaves without short links");
                WrittenLinks::default()
            }
        }
    }

    async fn write(
        &self,
        base: &str,
        message: &OutboundMessage,
        urls: Vec<String>,
        needs_consent: bool,
    ) -> Result<WrittenLinks, StoreError> {
        let link = |purpose| SignedLink::to(message, purpose);
        let Some(stop) = link(LinkPurpose::Preferences) else { return Ok(WrittenLinks::default()) };
        let key = self.key.get(&*self.store).await?;
        let address = |link: &SignedLink| format!("{base}{PATH}{}", link.sign(key));
        let mut written = HashMap::new();
        for url in urls {
            if let Some(link) = self.number_of(&url).await?.and_then(|to| link(LinkPurpose::Click { to })) {
                written.insert(url, address(&link));
            }
        }
        let rewritten = || {
            let mut content = message.content.clone();
            replace(&mut content, None, &written);
            content
        };
        Ok(WrittenLinks {
            content: (!written.is_empty()).then(rewritten),
            unsubscribe_url: needs_consent.then(|| address(&stop)),
        })
    }

    /// Reads the end of a link's address; `None`: we have not written it.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn read(&self, text: &str) -> Result<Option<SignedLink>, StoreError> {
        Ok(SignedLink::read(text, self.key.get(&*self.store).await?))
    }

    /// Where links with this number lead.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn target(&self, number: u32) -> Result<Option<Arc<str>>, StoreError> {
        if let Some(known) = self.known(number) {
            return Ok(Some(known));
        }
        let Some(found) = self.store.value(&note(number)).await? else { return Ok(None) };
        Ok(Some(self.keep(number, &found)))
    }

    /// The number of an address, given to it now if it has none.
    async fn number_of(&self, url: &str) -> Result<Option<u32>, StoreError> {
        let first = digest(&SHA256, url.as_bytes()).as_ref().get_u32();
        for number in (0..PLACES).map(|place| first.wrapping_add(place)) {
            let mut known = self.target(number).await?;
            if known.is_none() {
                if self.lock().len() >= TARGETS_MAX {
                    warn!("messages name so many addresses that the rest of their links is not counted");
                    return Ok(None);
                }
                // Whoever was quicker has perhaps written another one.
                known = match self.store.compare_and_set(&note(number), None, url).await? {
                    true => Some(self.keep(number, url)),
                    false => self.target(number).await?,
                };
            }
            if known.is_some_and(|known| *known == *url) {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    fn known(&self, number: u32) -> Option<Arc<str>> {
        self.lock().get(&number).cloned()
    }

    fn keep(&self, number: u32, url: &str) -> Arc<str> {
        Arc::clone(self.lock().entry(number).or_insert_with(|| url.into()))
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<u32, Arc<str>>> {
        self.targets.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn note(number: u32) -> String {
    format!("{TARGET_NOTE}{number:08x}")
}

/// The addresses in the texts of a content that people follow.
fn urls_of(content: &Value) -> Vec<String> {
    let mut found = Vec::new();
    each_text(content, None, &mut |text| {
        found.extend(spans(text).map(|(from, to)| text[from..to].to_owned()));
    });
    found.sort();
    found.dedup();
    found
}

fn each_text(value: &Value, key: Option<&str>, take: &mut impl FnMut(&str)) {
    match value {
        Value::Text(text) if is_followed(key) => take(text),
        Value::List(items) => items.iter().for_each(|item| each_text(item, key, take)),
        Value::Map(fields) => fields.iter().for_each(|(key, item)| each_text(item, Some(key), take)),
        _ => {}
    }
}

fn is_followed(key: Option<&str>) -> bool {
    key.is_some_and(|key| FOLLOWED.contains(&key))
}

fn replace(value: &mut Value, key: Option<&str>, written: &HashMap<String, String>) {
    match value {
        Value::Text(text) if is_followed(key) => {
            let mut next = String::with_capacity(text.len());
            let mut end = 0;
            for (from, to) in spans(text) {
                next.push_str(&text[end..from]);
                next.push_str(written.get(&text[from..to]).map_or(&text[from..to], String::as_str));
                end = to;
            }
            next.push_str(&text[end..]);
            *text = next;
        }
        Value::List(items) => items.iter_mut().for_each(|item| replace(item, key, written)),
        Value::Map(fields) => fields.iter_mut().for_each(|(key, item)| replace(item, Some(key), written)),
        _ => {}
    }
}

/// Where addresses stand in a text: up to a blank, a quote or a bracket, without the full stop of their sentence. What a picture is
/// loaded from is left out.
fn spans(text: &str) -> impl Iterator<Item = (usize, usize)> {
    let starts = text.match_indices("http").filter(|(at, _)| {
        let rest = &text[*at..];
        let is_picture = text[..*at].trim_end_matches(['"', '\'']).ends_with("src=");
        (rest.starts_with("http://") || rest.starts_with("https://")) && !is_picture
    });
    let mut end = 0;
    starts.filter_map(move |(from, _)| {
        if from < end {
            return None;
        }
        let stops = |letter: char| letter.is_whitespace() || "\"'<>()".contains(letter);
        let length = text[from..].find(stops).unwrap_or(text.len() - from);
        let url = text[from..from + length].trim_end_matches(['.', ',', ';', ':', '!', '?']);
        end = from + url.len();
        (url.len() > "https://".len()).then_some((from, end))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_found_in_what_people_read() {
        let found = |text: &str| spans(text).map(|(from, to)| text[from..to].to_owned()).collect::<Vec<_>>();
        assert_eq!(
            found("See https://a.example/x?b=1. Or (http://b.example)!"),
            ["https://a.example/x?b=1", "http://b.example"]
        );
        assert_eq!(
            found("<img src=\"https://a.example/p.png\"><a href='https://a.example'>"),
            ["https://a.example"]
        );
        assert_eq!(found("https:// http or httpd"), Vec::<String>::new());
        let text = |text: &str| Value::Text(text.to_owned());
        let mut content = Value::Map(
            [
                ("text".to_owned(), text("Go: https://a.example.")),
                ("image".to_owned(), text("https://a.example")),
            ]
            .into(),
        );
        assert_eq!(urls_of(&content), ["https://a.example"]);
        replace(&mut content, None, &[("https://a.example".to_owned(), "https://s/l/1".to_owned())].into());
        let Value::Map(fields) = content else { panic!("a map") };
        let fields = fields.into_map();
        assert_eq!(
            (&fields["text"], &fields["image"]),
            (&text("Go: https://s/l/1."), &text("https://a.example"))
        );
    }
}
