//! Synthetic catalogues and customers, generated from a fixed seed.

use compiler::compile::compile;
use engine::decision::{DecisionEnv, Revision};
use engine::inputs::Turn;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::state::snapshot::Snapshot;
use engine::turn::Command;
use learning::active::PlaybookState;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::splitmix::SplitMix64;
use playbook::base::version::ClusterVersion;
use playbook::index::OfferIndex;
use playbook::offer::{Offer, OfferKind, Validity};
use playbook::rules::Scope;
use playbook::{
    Affinity, Contents, Dictionary, Formula, Playbook, Rule, TagKind, TagNumber, Timestamp, Value,
};
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;

/// Tags that every customer has and that rules read.
const CORE_TAGS: u64 = 60;
/// Tags that affinities refer to.
const TAGS: u64 = 12_000;
const TAGS_PER_CUSTOMER: usize = 600;
const AFFINITIES: usize = 30;
const CUSTOMERS: u64 = 64;
/// Distinct rules per catalogue. Offers share them, because compiling rules dominates the setup time.
const RULES: u64 = 3_000;

/// The distribution of the tags in affinities and customers.
#[derive(Clone, Copy, PartialEq)]
pub enum TagDistribution {
    Uniform,
    Zipf,
    /// All customers have the same tags, and affinities refer evenly to those.
    Dense,
}

/// How many offers pass their rules.
#[derive(Clone, Copy, PartialEq)]
pub enum RuleWidth {
    /// Each of three predicates passes with 62 %.
    Wide,
    /// Each of three predicates passes with 19 %.
    Narrow,
}

pub struct Catalogue {
    pub playbook: Arc<Playbook>,
    pub id: CustomerId,
    pub snapshots: Vec<Snapshot>,
    pub request: DecisionRequest,
    pub moment: DecisionEnv,
}

impl Catalogue {
    pub fn new(offers: usize, distribution: TagDistribution, width: RuleWidth) -> Catalogue {
        let playbook = Arc::new(playbook(offers, distribution, width));
        let now = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
        let active = PlaybookState::new(Arc::clone(&playbook), now);
        let id = CustomerId::new("ann").expect("an id");
        let snapshots = (0..CUSTOMERS)
            .map(|customer_ix| snapshot(&id, &active, now, distribution, customer_ix))
            .collect();
        let request = DecisionRequest::new("app", Direction::Inbound);
        let moment = DecisionEnv {
            units_left: Vec::new(),
            now,
            decision_id: "d-1".into(),
            learning_since: now,
            priors: Arc::clone(&active.priors),
            holds: Arc::default(),
            address: None,
            revision: Revision::for_version(ClusterVersion::active()),
            assumes_full_rollout: false,
        };
        Catalogue { playbook, id, snapshots, request, moment }
    }

    pub fn customers(&self) -> Vec<Customer> {
        let decode = |snapshot: &Snapshot| Customer::decode(&self.id, snapshot.bytes()).expect("readable");
        self.snapshots.iter().map(decode).collect()
    }
}

struct Rng(SplitMix64);

impl Rng {
    fn below(&mut self, end: u64) -> u64 {
        self.0.below(end)
    }

    fn unit(&mut self) -> f64 {
        self.0.unit()
    }

    /// Samples a tag. The Zipf distribution has exponent 1, so the first few tags are very common.
    fn tag(&mut self, distribution: TagDistribution) -> u64 {
        match distribution {
            TagDistribution::Uniform => self.below(TAGS),
            TagDistribution::Dense => self.below(TAGS_PER_CUSTOMER as u64 - CORE_TAGS),
            TagDistribution::Zipf => (((TAGS as f64).powf(self.unit())) as u64 - 1).min(TAGS - 1),
        }
    }
}

fn playbook(offers: usize, distribution: TagDistribution, width: RuleWidth) -> Playbook {
    let mut text = String::from("tags:\n");
    for n in 0..CORE_TAGS {
        writeln!(text, "  - {{id: c{n}, type: number}}").expect("text");
    }
    for n in 0..TAGS {
        let kind = if n % 5 == 4 { "bool" } else { "number" };
        writeln!(text, "  - {{id: t{n}, type: {kind}, text: \"what {n} is\"}}").expect("text");
    }
    text.push_str(
        "offers:\n  - {id: only, value: {clv: \"1\"}}\nexplore: {start: 0.1, steady: 0.1, ramp: 60d}\n",
    );
    text.push_str(
        "caps:\n  - {id: month4, match: \"c.purpose == 'marketing'\", limit: 4, window: {calendar: month}}\n",
    );
    let mut playbook = match compile(&[("bench.yaml".to_owned(), text)], &Dictionary::default()) {
        Ok(compiled) => compiled.playbook,
        Err(diagnostics) => panic!("{}", diagnostics[0]),
    };
    let mut rng = Rng(SplitMix64::new(7));
    let rules = rules(&playbook, &mut rng, width);
    let generated = (0..offers).map(|n| offer(&playbook, n, &rules, distribution, &mut rng));
    let (offers, affinities): (Vec<Offer>, Vec<Vec<Affinity>>) = generated.unzip();
    playbook.offers = offers;
    playbook.index = OfferIndex::new(&playbook, &affinities);
    playbook
}

fn rules(playbook: &Playbook, rng: &mut Rng, width: RuleWidth) -> Vec<Rule> {
    let ids: Vec<String> = (0..CORE_TAGS).map(|n| format!("c{n}")).collect();
    let scope =
        ids.iter().fold(Scope::new(&playbook.dictionary), |scope, id| scope.with_tag(id, TagKind::Number));
    let share = if width == RuleWidth::Wide { 62.0 } else { 19.0 };
    let predicate = |rng: &mut Rng| {
        let tag = rng.below(CORE_TAGS);
        let share = (share + rng.unit() * 10.0 - 5.0) as u64;
        if rng.below(2) == 0 { format!("t.c{tag} < {share}") } else { format!("t.c{tag} >= {}", 100 - share) }
    };
    let rule = |rng: &mut Rng| {
        let text = [predicate(rng), predicate(rng), predicate(rng)].join(" && ");
        Rule::compile(&text, &scope).expect("a rule")
    };
    (0..RULES).map(|_| rule(rng)).collect()
}

fn offer(
    playbook: &Playbook,
    n: usize,
    rules: &[Rule],
    distribution: TagDistribution,
    rng: &mut Rng,
) -> (Offer, Vec<Affinity>) {
    let mut tags = BTreeSet::new();
    while tags.len() < AFFINITIES {
        tags.insert(rng.tag(distribution));
    }
    let affinity = |tag: u64| {
        let number: TagNumber = playbook.tag(&format!("t{tag}")).expect("declared").number;
        let weight = (rng.unit() * 2.0 - 0.8) * 0.5;
        match tag % 5 {
            4 => Affinity::Equals { tag: number, weight, value: playbook::TagValue::Bool(true) },
            // Only two curves per tag, since real offers tend to share a tag's centre.
            _ => {
                let center = 40.0 + (rng.below(2) * 20) as f64;
                Affinity::Number { tag: number, weight, center, scale: 25.0, mean_logit: 0.0 }
            }
        }
    };
    let affinity = tags.into_iter().map(affinity).collect();
    let scope = Scope::new(&playbook.dictionary);
    let value = Formula::number(&format!("{}", 10 + rng.below(290)), &scope).expect("a number");
    let text = |text: &str| Value::Text(text.to_owned());
    let app = [("title", text("A title")), ("text", text("A sentence or two about what this is. Take it."))];
    let desk = [("script", text("You seem to like this. Shall we put it on your plan?"))];
    let map = |fields: &[(&str, Value)]| {
        Value::Map(fields.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect())
    };
    let offer = Offer {
        id: format!("o{n:06}").into(),
        title: format!("Offer {n}").into(),
        owner: if n.is_multiple_of(3) { "partner:cafe".into() } else { "own".into() },
        family: format!("f{}", n / 20).into(),
        group: format!("g{}", n % 40).into(),
        kind: OfferKind::Offer,
        purpose: if n.is_multiple_of(50) { "service".into() } else { "marketing".into() },
        valid: Validity::new(None, None),
        price: Some(9.9),
        value: Some(value),
        prior_default: 0.005 + rng.unit() * 0.05,
        prior: Box::default(),
        lever: 0.0,
        eligible: Some(rules[rng.below(rules.len() as u64) as usize].clone()),
        applicable: None,
        suitable: None,
        channels: Arc::default(),
        content: Contents::new([("app", &map(&app)), ("desk", &map(&desk))]),
        extras: None,
    };
    (offer, affinity)
}

fn snapshot(
    id: &CustomerId,
    active: &PlaybookState,
    now: Timestamp,
    distribution: TagDistribution,
    customer_ix: u64,
) -> Snapshot {
    let mut rng = Rng(SplitMix64::new(1_000 + customer_ix));
    let mut tags = BTreeSet::new();
    while tags.len() < TAGS_PER_CUSTOMER - CORE_TAGS as usize {
        tags.insert(rng.tag(distribution));
    }
    let mut set: Vec<(String, Value)> =
        (0..CORE_TAGS).map(|n| (format!("c{n}"), Value::Number(rng.below(100) as f64 + 0.5))).collect();
    set.extend(tags.into_iter().map(|tag| {
        let value = match tag % 5 {
            4 => Value::Bool(rng.below(2) == 0),
            _ => Value::Number(rng.below(100) as f64 + 0.5),
        };
        (format!("t{tag}"), value)
    }));
    let consent = |purpose: &str| ConsentRecord {
        purpose: purpose.into(),
        channel: "any".into(),
        state: ConsentState::Granted,
        basis: None,
        source: None,
        text_version: None,
        at: now,
        expires_at: None,
        zone_shift_ms: 0,
        dating: Dating::Stated,
    };
    let patch = TagPatch { source: "lake".into(), as_of: Some(now), set, unset: vec![] };
    let mut customer = Customer::new(id);
    for command in
        [Command::PutConsents(vec![consent("marketing"), consent("profiling")]), Command::PatchTags(patch)]
    {
        assert!(customer.apply(&command, Turn::new(active, now, ClusterVersion::active())).effects.changed);
    }
    customer.snapshot()
}
