//! Lookalikes: compares a segment or list with a sample of all customers. For the method, see [`learning::alike`].

use actix_web::web;
use engine::command::entry::StoredEntry;
use engine::customer::Customer;
use engine::customer::snapshot::Snapshot;
use engine::decision::examples::training_tags;
use engine::decision::script::external_value;
use engine::decision::segment::is_member;
use learning::binary_features::TagTest;
use learning::lookalike::{LookalikeExample, LookalikeModel, SEEDS_MIN};
use node_api::lookalike::{AlikeAnswer, AlikeQuestion};
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::compile_active_segment;
use node_web::{Core, sample};
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::customer_id::CustomerId;
use playbook::{Playbook, Rule, TagNumber, TagValue, Timestamp};
use std::collections::HashMap;
use std::sync::Arc;
use storage::CustomerKey;

/// The people who are compared.
struct AlikeSearch {
    playbook: Arc<Playbook>,
    segment: Option<Rule>,
    /// Those of a list that the sample has not come to.
    listed: HashMap<String, LookalikeExample>,
    sampled: Vec<LookalikeExample>,
    walked: u64,
}

/// `POST /v1/learning/alike`
///
/// # Errors
/// 422 `bad_segment`, 403 `forbidden` for a rule over private tags, those of the request and the store.
pub async fn find(
    core: web::Data<Core>,
    caller: Caller,
    body: Body<AlikeQuestion>,
) -> ApiResult<AlikeAnswer> {
    let question = body.read(&core).await?;
    let ids = question.ids()?;
    let (active, now) = (core.node.require_playbook()?, (core.clock)());
    let playbook = Arc::clone(&active.playbook);
    let segment = question.segment.map(|text| compile_active_segment(&text, &active)).transpose()?;
    if let Some(rule) = &segment {
        TagMask::new(caller, Some(Arc::clone(&playbook))).check_rule(rule)?;
    }
    let mut search =
        AlikeSearch { playbook, segment, listed: HashMap::new(), sampled: Vec::new(), walked: 0 };
    for id in ids {
        let Some(mut customer) = stored_customer(&core, id).await? else { continue };
        customer.refresh(&active.playbook, now);
        let one = search.compared(&customer, now).map(|one| LookalikeExample { is_seed: true, ..one });
        search.listed.extend(one.map(|one| (customer.id().to_owned(), one)));
    }
    let (search, share) = sample::fold(&core, &active.playbook, search, AlikeSearch::note).await?;
    Ok(reply::json(&AlikeAnswer { share, ..core.blocking_pool.run(|| search.answer()).await? }))
}

/// A customer by its own id or an alias, without a turn.
async fn stored_customer(core: &Core, mut id: CustomerId) -> Result<Option<Customer>, Problem> {
    for _ in 0..2 {
        let key = CustomerKey { hash: CustomerId::hash_of(id.as_str()), id: id.as_str().into() };
        let Some(stored) = core.store.load_to_show(&key).await? else { break };
        match StoredEntry::open(&id, &Snapshot::check_entry(stored.snapshot)?) {
            StoredEntry::Alias(alias) => id = alias.customer,
            StoredEntry::Customer(customer) => return Ok(Some(*customer)),
        }
    }
    Ok(None)
}

impl AlikeSearch {
    fn note(&mut self, customer: &Customer, now: Timestamp) {
        self.walked += 1;
        let one = self.listed.remove(customer.id()).or_else(|| self.compared(customer, now));
        self.sampled.extend(one);
    }

    fn compared(&self, customer: &Customer, now: Timestamp) -> Option<LookalikeExample> {
        if !customer.consents.permits_profiling(ANY_CHANNEL, &self.playbook.default_bases, now) {
            return None;
        }
        let mut tags = training_tags(customer, &self.playbook, now);
        // Else the answer would be the segment itself.
        tags.retain(|(tag, _)| !self.segment.iter().flat_map(Rule::reads_tags).any(|read| read == *tag));
        let belongs = |rule| is_member(rule, customer, &self.playbook, &ANY_CHANNEL.into(), now);
        Some(LookalikeExample { tags, is_seed: self.segment.as_ref().is_some_and(belongs) })
    }

    fn answer(self) -> AlikeAnswer {
        let sampled = self.sampled.len();
        let people: Vec<LookalikeExample> =
            self.sampled.into_iter().chain(self.listed.into_values()).collect();
        let these = people.iter().filter(|one| one.is_seed).count();
        let mut answer = AlikeAnswer { these: these as u64, walked: self.walked, ..AlikeAnswer::default() };
        let Some(found) = (these >= SEEDS_MIN).then(|| LookalikeModel::find(&people)).flatten() else {
            return answer;
        };
        for (place, one) in people.iter().enumerate().filter(|(_, one)| found.matches(one)) {
            answer.overlap += u64::from(one.is_seed);
            answer.others += u64::from(!one.is_seed);
            answer.size += u64::from(place < sampled);
        }
        let groups = found
            .groups()
            .map(|group| group.map(|one| in_words(&self.playbook, one)).collect::<Vec<_>>().join("; "));
        AlikeAnswer {
            rule: Some(found.to_rule(&self.playbook.dictionary)),
            groups: groups.collect(),
            ..answer
        }
    }
}

fn in_words(playbook: &Playbook, (tag, test, holds): (TagNumber, &TagTest, bool)) -> String {
    let not = if holds { "" } else { "not " };
    let rounded = |number: f64| (number * 1e3).round() / 1e3;
    let told = match test {
        TagTest::Known => format!("{not}known"),
        TagTest::AtLeast(least) if holds => format!("{} or more", rounded(*least)),
        TagTest::AtLeast(least) => format!("below {}, or not known", rounded(*least)),
        TagTest::Is(TagValue::Bool(truth)) => format!(
            "{}{}",
            if *truth == holds { "yes" } else { "no" },
            if holds { "" } else { ", or not known" }
        ),
        TagTest::Is(value) => {
            format!("{not}{}", external_value(playbook, tag, value).as_text().unwrap_or_default())
        }
    };
    format!("{}: {told}", playbook.tags[&tag].text)
}
