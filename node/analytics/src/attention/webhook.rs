//! Posts each new item to `attention_webhook`, at least once.

use node_api::attention::AttentionItem;
use node_api::url::encode;
use node_outbound::http_client::{Request, RequestLimits};
use node_runtime::jobs::JobResult;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::masks::TagMask;
use playbook::base::day::Day;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// Since `ClusterVersion::V6`.
const KEY: &str = "attention-posts";
const LIMITS: RequestLimits = RequestLimits { timeout: Duration::from_secs(10), body_bytes_max: 4_096 };
/// In one search, so that an outage does not flood a chat. The others follow.
const POSTS_MAX: usize = 20;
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

pub(super) async fn post_new_items(core: &Core, mask: &TagMask) -> JobResult {
    let Some(url) = &core.options.attention_webhook else { return Ok(()) };
    let answer = super::list(core, mask).await?;
    let document = || Document::<Posts>::new(&*core.store, KEY);

    // Stored before the first attempt, so that every attempt has the same id.
    let add = |posts: &mut Posts| {
        add_items(posts, &answer.items, &answer.to);
        posts.clone()
    };
    let posts = document().update(add).await?;

    let client = core.outbound.http_client();
    let pending = posts.iter().filter_map(|(key, post)| Some((key, post, post.pending.as_ref()?)));
    let mut refusal = None;
    for (key, post, item) in pending.take(POSTS_MAX) {
        let id = format!("{key}/{}", post.first_day);
        let body = json!({"id": id, "text": text(item), "item": item}).to_string();
        let request = Request::post(url)
            .header("content-type", "application/json")
            .header("idempotency-key", encode(&id));
        let response = client.send(request, body.as_bytes(), LIMITS).await;

        match response.map_err(|error| format!("attention_webhook: {error}"))?.status {
            status if status.is_success() => {
                document().update(|posts| posts.get_mut(key).map(|post| post.pending = None)).await?;
            }
            status => refusal = Some(format!("attention_webhook responded with {status}")),
        }
    }
    refusal.map_or(Ok(()), |refusal| Err(refusal.into()))
}

fn add_items(posts: &mut Posts, items: &[AttentionItem], today: &str) {
    let oldest =
        Day::parse(today).map(|today| today.plus(-FORGET_AFTER_DAYS).to_string()).unwrap_or_default();
    posts.retain(|_, post| post.last_day >= oldest);

    for item in items {
        let key = [&*item.kind, &item.id, item.step.as_deref().unwrap_or_default(), &item.reason].join("/");
        if posts.len() < ITEMS_MAX || posts.contains_key(&key) {
            let new =
                || Post { first_day: today.to_owned(), last_day: String::new(), pending: Some(item.clone()) };
            today.clone_into(&mut posts.entry(key).or_insert_with(new).last_day);
        }
    }
}

/// Chat tools read angle brackets as links and mentions.
fn text(item: &AttentionItem) -> String {
    let text =
        format!("Rapport needs attention: {}: {}.", item.subject(), item.problem(|count| count.to_string()));
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
