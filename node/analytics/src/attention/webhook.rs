//! Posts each new item to `attention_webhook`, at least once.

mod formats;

use node_api::attention::AttentionItem;
use node_api::url::encode;
use node_outbound::http_client::{Request, RequestLimits};
use node_runtime::jobs::JobResult;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::masks::TagMask;
use playbook::base::day::Day;
use serde::{Deserialize, Serialize};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

/// Since `ClusterVersion::V6`.
const KEY: &str = "attention-posts";
const LIMITS: RequestLimits = RequestLimits { timeout: Duration::from_secs(10), body_bytes_max: 4_096 };
/// In one pass, so that an outage does not flood a chat. The others follow.
const POSTS_MAX: usize = 20;
/// Of a refusal's body, in the job's error.
const QUOTED_CHARS_MAX: usize = 300;
const ITEMS_MAX: usize = 1_000;
/// An item that returns sooner is not new.
const FORGET_AFTER_DAYS: i32 = 7;

/// Since `ClusterVersion::V6`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Post {
    first_day: String,
    last_day: String,
    /// The item until it has been posted, so that one that goes away meanwhile is not lost.
    pending: Option<AttentionItem>,
}

/// By the item's subject and reason.
type Posts = BTreeMap<String, Post>;

/// Posts are stored before their first attempt, so that every attempt has the same id.
pub(super) async fn queue_new_items(core: &Core, mask: &TagMask) -> JobResult {
    if core.options.attention_webhook.is_some() {
        let answer = super::list(core, mask).await?;
        posts(core).update(|posts| add_items(posts, &answer.items, &answer.to)).await?;
    }
    Ok(())
}

#[derive(Default)]
pub(super) struct Poster {
    /// The last post that was tried. The next pass goes on after it, so that refused ones starve no others.
    last_key: Cell<String>,
}

impl Poster {
    pub async fn post_pending(&self, core: &Core) -> JobResult {
        let Some(url) = &core.options.attention_webhook else { return Ok(()) };
        let format = formats::resolve(core.options.attention_webhook_format, url);
        let stored = posts(core).peek_or_default().await?;

        let last_key = self.last_key.take();
        let mut pending =
            Vec::from_iter(stored.iter().filter_map(|(key, post)| Some((key, post, post.pending.as_ref()?))));
        pending.sort_by_key(|(key, ..)| **key <= last_key);

        let client = core.outbound.http_client();
        let mut refusal = None;
        for (key, post, item) in pending.into_iter().take(POSTS_MAX) {
            self.last_key.set(key.clone());
            let id = format!("{key}/{}", post.first_day);
            let body = formats::body(format, &id, item).to_string();
            let request = Request::post(url)
                .header("content-type", "application/json")
                .header("idempotency-key", encode(&id));
            let response = client.send(request, body.as_bytes(), LIMITS).await;
            let response = response.map_err(|error| format!("attention_webhook: {error}"))?;

            if response.status.is_success() {
                posts(core).update(|posts| posts.get_mut(key).map(|post| post.pending = None)).await?;
            } else {
                let text =
                    String::from_iter(String::from_utf8_lossy(&response.body).chars().take(QUOTED_CHARS_MAX));
                refusal = Some(format!("attention_webhook responded with {}: {text:?}", response.status));
            }
        }
        refusal.map_or(Ok(()), |refusal| Err(refusal.into()))
    }
}

fn posts(core: &Core) -> Document<'_, Posts> {
    Document::new(&*core.store, KEY)
}

fn add_items(posts: &mut Posts, items: &[AttentionItem], today: &str) {
    let oldest =
        Day::parse(today).map(|today| today.plus(-FORGET_AFTER_DAYS).to_string()).unwrap_or_default();
    posts.retain(|_, post| post.last_day >= oldest);

    for item in items {
        let key = item.key();
        if posts.len() < ITEMS_MAX || posts.contains_key(&key) {
            let new =
                || Post { first_day: today.to_owned(), last_day: String::new(), pending: Some(item.clone()) };
            today.clone_into(&mut posts.entry(key).or_insert_with(new).last_day);
        }
    }
}
