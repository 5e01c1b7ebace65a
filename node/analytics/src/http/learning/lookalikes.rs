//! Lookalikes: compares a segment or list with a sample of all customers. For the method, see [`training::lookalike`].

use actix_web::web;
use engine::decision::script::external_value;
use engine::profile::segment::is_member;
use engine::state::Customer;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::StoredEntry;
use engine::turn::examples::training_tags;
use learning::binary_features::TagTest;
use node_api::lookalike::{AlikeAnswer, AlikeQuestion};
use node_api::sample::{SampleQuery, SampleStatus};
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::sample::{FOUND_ENOUGH, SAMPLE_TIME, Sampler};
use node_web::scan::compile_active_segment;
use node_web::scan::lists::required_by;
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::customer_id::CustomerId;
use playbook::{Playbook, Rule, TagValue, Timestamp};
use std::collections::HashMap;
use std::sync::Arc;
use storage::CustomerKey;
use training::lookalike::condition::{Condition, Feature};
use training::lookalike::{LookalikeExample, LookalikeModel, Profile, SEEDS_MIN};

/// The state of a lookalike search.
struct LookalikeSearch {
    playbook: Arc<Playbook>,
    segment: Option<Rule>,
    /// Seed customers whom the sample of all customers has not reached.
    unsampled_seeds: HashMap<String, LookalikeExample>,
    sampled: Vec<LookalikeExample>,
    scanned: u64,
}

/// `POST /v1/learning/alike`
///
/// # Errors
/// 422 `bad_segment`, 403 `forbidden` for a rule over private tags, and request and store errors.
pub async fn find(
    core: web::Data<Core>,
    query: web::Query<SampleQuery>,
    caller: Caller,
    body: Body<AlikeQuestion>,
) -> ApiResult<AlikeAnswer> {
    let params = body.read(&core).await?;
    let ids = params.ids()?;
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let playbook = Arc::clone(&active.playbook);
    let segment = params.segment.map(|text| compile_active_segment(&text, &active)).transpose()?;
    if let Some(rule) = &segment {
        TagMask::new(caller, Some(Arc::clone(&playbook))).check_rule(rule)?;
    }
    let mut search = LookalikeSearch {
        playbook,
        segment,
        unsampled_seeds: HashMap::new(),
        sampled: Vec::new(),
        scanned: 0,
    };
    for id in ids {
        let Some(mut customer) = stored_customer(&core, id).await? else { continue };
        customer.refresh(&active.playbook, now);
        let example =
            search.to_example(&customer, now).map(|example| LookalikeExample { is_seed: true, ..example });
        search.unsampled_seeds.extend(example.map(|example| (customer.id().to_owned(), example)));
    }

    let mut everybody = Sampler::new(SAMPLE_TIME, None);
    search = everybody.fold(&core, &active.playbook, search, LookalikeSearch::record, &|_| Some(0)).await?;

    let mut seeds = Sampler::for_preview(&core, required_by(search.segment.as_ref()), *query).await?;
    if search.segment.is_some() && everybody.cursor.is_some() && search.seed_count() < FOUND_ENOUGH {
        seeds.cursor = everybody.cursor;
        let count = |search: &LookalikeSearch| Some(search.seed_count());
        search = seeds.fold(&core, &active.playbook, search, LookalikeSearch::record_seed, &count).await?;
    }

    let response = core.blocking_pool.run(|| search.into_response()).await?;
    let sample = SampleStatus { lists_only: false, ..seeds.status() };
    Ok(reply::json(&AlikeAnswer { share: everybody.share, sample, ..response }))
}

/// Reads a customer by id or alias directly from the store, without a turn.
async fn stored_customer(core: &Core, mut id: CustomerId) -> Result<Option<Customer>, Problem> {
    for _ in 0..2 {
        let key = CustomerKey { hash: CustomerId::hash_of(id.as_str()), id: id.as_str().into() };
        let Some(stored) = core.store.load(&key).await? else { break };
        match StoredEntry::open(&id, &Snapshot::check_entry(stored.snapshot)?) {
            StoredEntry::Alias(alias) => id = alias.customer,
            StoredEntry::Customer(customer) => return Ok(Some(*customer)),
        }
    }
    Ok(None)
}

impl LookalikeSearch {
    fn record(&mut self, customer: &Customer, now: Timestamp) {
        self.scanned += 1;
        let example = self.unsampled_seeds.remove(customer.id()).or_else(|| self.to_example(customer, now));
        self.sampled.extend(example);
    }

    /// Adds a seed from beyond the sample of all customers.
    fn record_seed(&mut self, customer: &Customer, now: Timestamp) {
        if self.is_in_segment(customer, now)
            && let Some(example) = self.to_example(customer, now)
        {
            self.unsampled_seeds.insert(customer.id().to_owned(), example);
        }
    }

    fn seed_count(&self) -> u64 {
        (self.unsampled_seeds.len() + self.sampled.iter().filter(|example| example.is_seed).count()) as u64
    }

    fn is_in_segment(&self, customer: &Customer, now: Timestamp) -> bool {
        self.segment
            .as_ref()
            .is_some_and(|rule| is_member(rule, customer, &self.playbook, &ANY_CHANNEL.into(), now))
    }

    fn to_example(&self, customer: &Customer, now: Timestamp) -> Option<LookalikeExample> {
        let mut profile = tag_profile(customer, &self.playbook, now)?;
        // Exclude the segment's own tags, or the result would be the segment itself.
        profile
            .tags
            .retain(|(tag, _)| !self.segment.iter().flat_map(Rule::reads_tags).any(|used| used == *tag));
        Some(LookalikeExample { profile, is_seed: self.is_in_segment(customer, now) })
    }

    fn into_response(self) -> AlikeAnswer {
        let sampled = self.sampled.len();
        let examples: Vec<LookalikeExample> =
            self.sampled.into_iter().chain(self.unsampled_seeds.into_values()).collect();
        let seed_count = examples.iter().filter(|example| example.is_seed).count();
        let mut response =
            AlikeAnswer { these: seed_count as u64, walked: self.scanned, ..AlikeAnswer::default() };
        let Some(model) = (seed_count >= SEEDS_MIN).then(|| LookalikeModel::find(&examples)).flatten() else {
            return response;
        };
        for (index, example) in examples.iter().enumerate().filter(|(index, _)| model.matches(*index)) {
            response.overlap += u64::from(example.is_seed);
            response.others += u64::from(!example.is_seed);
            response.size += u64::from(index < sampled);
        }
        let groups = model.groups.iter().map(|group| describe_group(&self.playbook, group));
        AlikeAnswer {
            rule: Some(model.to_rule(&self.playbook.dictionary)),
            groups: groups.collect(),
            ..response
        }
    }
}

/// The customer's learnable tags, without products; `None` without consent to profiling in all channels.
pub(super) fn tag_profile(customer: &Customer, playbook: &Playbook, now: Timestamp) -> Option<Profile> {
    let may_profile = customer.consents.permits_profiling(ANY_CHANNEL, &playbook.default_bases, now);
    may_profile.then(|| Profile { tags: training_tags(customer, playbook, now), products: Vec::new() })
}

pub(super) fn describe_group(playbook: &Playbook, conditions: &[Condition]) -> String {
    conditions.iter().map(|condition| describe_condition(playbook, condition)).collect::<Vec<_>>().join("; ")
}

fn describe_condition(playbook: &Playbook, condition: &Condition) -> String {
    let holds = condition.holds;
    let (tag, test) = match &condition.feature {
        Feature::Tag(tag, test) => (*tag, test),
        Feature::Owns(product) if holds => return format!("owns {product}"),
        Feature::Owns(product) => return format!("does not own {product}"),
    };

    let not = if holds { "" } else { "not " };
    let rounded = |number: f64| (number * 1e3).round() / 1e3;
    let description = match test {
        TagTest::Known => format!("{not}known"),
        TagTest::AtLeast(minimum) if holds => format!("{} or more", rounded(*minimum)),
        TagTest::AtLeast(minimum) => format!("below {}, or not known", rounded(*minimum)),
        TagTest::Is(TagValue::Bool(expected)) => format!(
            "{}{}",
            if *expected == holds { "yes" } else { "no" },
            if holds { "" } else { ", or not known" }
        ),
        TagTest::Is(value) => {
            format!("{not}{}", external_value(playbook, tag, value).as_text().unwrap_or_default())
        }
    };
    format!("{}: {description}", playbook.tags[&tag].text)
}
