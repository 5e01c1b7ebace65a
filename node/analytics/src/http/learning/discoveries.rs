//! Audience discovery on a sample of all customers. For the method, see [`training::lookalike::discovery`].

use super::lookalikes::{describe_group, tag_profile};
use actix_web::{rt, web};
use actors::serving::error::TurnError;
use engine::decision::Revision;
use engine::forecast::best_propensity::BestPropensity;
use engine::state::Customer;
use learning::active::PlaybookState;
use node_api::discovery::{DiscoveredGroupAnswer, DiscoveryAnswer, DiscoveryRequest};
use node_runtime::call_error::CallError;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, sample};
use playbook::base::version::ClusterVersion;
use playbook::channels::PREFERRED;
use playbook::{Name, Playbook, Timestamp};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};
use training::lookalike::Profile;
use training::lookalike::condition::{Feature, to_rule};
use training::lookalike::discovery::{DiscoveredGroup, DiscoverySample, Restatements};

/// Leaves time for the search within the 30 seconds that clients wait.
const SAMPLE_TIME: Duration = Duration::from_secs(10);
/// Bounds the memory of a discovery, and the time of its search.
const SAMPLE_SIZE_MAX: usize = 50_000;
/// Enough to estimate how many of the barred customers a group has.
const BARRED_PROFILES_MAX: usize = 4_096;
/// The default threshold, as a share of the mean best propensity. Acceptance rates differ too much for a fixed one.
const THRESHOLD_SHARE: f64 = 0.5;
/// The retry delay suggested while another discovery runs.
const RETRY_AFTER_MS: u64 = 3_000;

/// A sample is kept for this multiple of the time that it took. So sampling costs little, and a small base is never stale for long.
const KEPT_FACTOR: u32 = 300;
const KEPT_MAX: Duration = Duration::from_secs(600);
/// The offers whose results are kept with a sample.
const ANSWERS_MAX: usize = 256;

/// A node runs one discovery at a time, to bound its memory. It keeps the last sample of buyers, which suits every offer and holds no ids.
#[derive(Default)]
pub struct Discoveries(Arc<Mutex<Option<KeptSample>>>);

struct KeptSample {
    search: DiscoverySearch,
    until: Instant,
    answers: HashMap<Name, DiscoveryAnswer>,
}

/// Whom a discovery describes, with what it has found of each sampled customer.
enum Target {
    /// For each product, the positions of the customers who own or have bought it.
    Buyers(HashMap<Name, Vec<u32>>),
    Underserved {
        forecast: Box<BestPropensity>,
        threshold: Option<f64>,
        propensities: Vec<f64>,
    },
}

/// The state of a discovery.
struct DiscoverySearch {
    playbook: Arc<Playbook>,
    target: Target,
    sample: DiscoverySample,
    /// The customers who were passed over, because they may get no offers.
    barred: u64,
    /// The first of them. An audience with a group's rule includes such customers.
    barred_profiles: Vec<Profile>,
    /// The share of all customers that the sample covers.
    share: Option<f64>,
}

/// `POST /v1/audiences/discoveries`
///
/// # Errors
/// 404 `unknown_offer`, 422 `not_learnable` or `unknown_channel`, 429 `overloaded`, and request and store errors.
pub async fn discover(core: web::Data<Core>, body: Body<DiscoveryRequest>) -> ApiResult<DiscoveryAnswer> {
    let request = body.read(&core).await?;
    request.validate()?;
    let active = core.node.require_playbook()?;
    let playbook = Arc::clone(&active.playbook);
    let offer = request.offer.as_deref().map(|id| check_offer(id, &playbook)).transpose()?;
    let target = match offer {
        Some(_) => Target::Buyers(HashMap::new()),
        None => Target::from_underserved(&request, active)?,
    };

    let slot = &core.state::<Discoveries>().0;
    let Ok(mut guard) = slot.try_lock() else {
        let overloaded = TurnError::Overloaded { queue: "discoveries", retry_after_ms: RETRY_AFTER_MS };
        return Err(CallError::from(overloaded).into());
    };
    let reusable = guard.take().filter(|kept| {
        request.reuse_sample && Arc::ptr_eq(&kept.search.playbook, &playbook) && Instant::now() < kept.until
    });
    let Some(offer) = offer else {
        drop(reusable);
        let mut search = DiscoverySearch::read(&core, playbook, target).await?;
        return Ok(reply::json(&core.blocking_pool.run(move || search.answer(None)).await?));
    };

    let mut kept = match reusable {
        Some(kept) => kept,
        None => {
            let started = Instant::now();
            let search = DiscoverySearch::read(&core, playbook, target).await?;
            let until = Instant::now() + (started.elapsed() * KEPT_FACTOR).min(KEPT_MAX);
            rt::spawn(expire(Arc::clone(slot), until));
            KeptSample { search, until, answers: HashMap::new() }
        }
    };
    let (answer, kept) = core.blocking_pool.run(move || (kept.answer(offer), kept)).await?;
    *guard = Some(kept);
    Ok(reply::json(&answer))
}

async fn expire(slot: Arc<Mutex<Option<KeptSample>>>, at: Instant) {
    sleep_until(at).await;
    slot.lock().await.take_if(|kept| kept.until <= at);
}

impl KeptSample {
    fn answer(&mut self, offer: Name) -> DiscoveryAnswer {
        if self.answers.len() == ANSWERS_MAX {
            self.answers.clear();
        }
        self.answers.entry(offer).or_insert_with_key(|offer| self.search.answer(Some(offer))).clone()
    }
}

/// Whether the path belongs to a list audience, whose members are changed at `POST /v1/audiences/{id}`.
pub fn is_path_taken(core: &Core) -> bool {
    let Some(active) = core.node.playbook() else { return false };
    active.playbook.audiences.get("discoveries").is_some_and(|audience| audience.list_tag().is_some())
}

fn check_offer(id: &str, playbook: &Playbook) -> Result<Name, Problem> {
    if playbook.offer(id).is_none() {
        return Err(Problem::not_found(
            "unknown_offer",
            format!("the active playbook has no offer {id:.128}"),
        ));
    }
    if !playbook.is_learnable_product(id) {
        let detail = format!(
            "the buyers of offer {id} may not be profiled, because it has `learn: false` or its rules read a private tag; \
             choose another offer"
        );
        return Err(Problem::invalid("not_learnable", detail));
    }
    Ok(id.into())
}

impl Target {
    fn from_underserved(request: &DiscoveryRequest, active: PlaybookState) -> Result<Target, Problem> {
        let normalize = |channel: &str| active.playbook.vocabulary.normalize_channel(&channel.into());
        let channel = request.channel.as_deref().map(normalize).transpose()?;
        if channel.as_deref() == Some(PREFERRED) {
            return Err(Problem::invalid("unknown_channel", "name one channel, or omit channel for all"));
        }

        let forecast = BestPropensity::new(active, channel, Revision::for_version(ClusterVersion::active()));
        Ok(Target::Underserved {
            forecast: Box::new(forecast),
            threshold: request.threshold,
            propensities: Vec::new(),
        })
    }
}

impl DiscoverySearch {
    async fn read(core: &Core, playbook: Arc<Playbook>, target: Target) -> Result<DiscoverySearch, Problem> {
        let empty = DiscoverySearch {
            playbook: Arc::clone(&playbook),
            target,
            sample: DiscoverySample::default(),
            barred: 0,
            barred_profiles: Vec::new(),
            share: None,
        };
        let is_full = |search: &DiscoverySearch| search.sample.customer_count() >= SAMPLE_SIZE_MAX;
        let (search, share) =
            sample::fold_for(core, SAMPLE_TIME, &playbook, empty, DiscoverySearch::record, is_full).await?;
        Ok(DiscoverySearch { share, ..search })
    }

    fn record(&mut self, customer: &Customer, now: Timestamp) {
        let Some(mut profile) = tag_profile(customer, &self.playbook, now) else { return };
        let products = customer.owned_product_names(&self.playbook, now).into_iter();
        profile.products = products.filter(|product| self.playbook.is_learnable_product(product)).collect();

        match &mut self.target {
            Target::Buyers(buyers) => {
                let bought = customer.latest_purchases().iter().map(|(product, _)| product);
                for product in profile.products.iter().chain(bought) {
                    buyers.entry(Name::clone(product)).or_default().push(self.sample.customer_count() as u32);
                }
            }
            Target::Underserved { forecast, propensities, .. } => {
                let Some(propensity) = forecast.evaluate(customer, now) else {
                    self.barred += 1;
                    if self.barred_profiles.len() < BARRED_PROFILES_MAX {
                        self.barred_profiles.push(profile);
                    }
                    return;
                };
                propensities.push(propensity);
            }
        }
        self.sample.add(profile);
    }

    /// `offer` is that of the buyers.
    fn answer(&mut self, offer: Option<&Name>) -> DiscoveryAnswer {
        let share = self.share;
        let sampled = self.sample.customer_count() as u64;
        let (found, threshold) = match &self.target {
            Target::Buyers(buyers) => {
                let mut has_bought = vec![false; self.sample.customer_count()];
                for position in offer.and_then(|offer| buyers.get(offer)).into_iter().flatten() {
                    has_bought[*position as usize] = true;
                }
                (self.sample.discover(&has_bought, offer, Restatements::LeaveOut), None)
            }
            Target::Underserved { threshold, propensities, .. } => {
                let mean = propensities.iter().sum::<f64>() / sampled.max(1) as f64;
                let threshold = threshold.unwrap_or(THRESHOLD_SHARE * mean);
                let is_target = propensities.iter().map(|best| *best < threshold || *best == 0.0);
                (self.sample.discover(&Vec::from_iter(is_target), None, Restatements::Keep), Some(threshold))
            }
        };

        let playbook = &self.playbook;
        let holdout = found.holdout;
        let to_answer = |group: &DiscoveredGroup| {
            let rate = group.targets.interval();
            let is_member =
                |profile: &&Profile| group.conditions.iter().all(|condition| condition.is_met_by(profile));
            let barred_share = self.barred_profiles.iter().filter(is_member).count() as f64
                / self.barred_profiles.len().max(1) as f64;
            let group_share = group.targets.total as f64 / holdout.total as f64;
            let members = sampled as f64 * group_share + self.barred as f64 * barred_share;
            DiscoveredGroupAnswer {
                rule: to_rule(&group.conditions, &playbook.dictionary),
                description: describe_group(playbook, &group.conditions),
                size: share.filter(|share| *share > 0.0).map(|share| (members / share).round() as u64),
                customers: group.targets.total,
                targets: group.targets.count,
                lift: group.lift,
                lift_low: rate.low / holdout.rate(),
                lift_high: rate.high / holdout.rate(),
            }
        };
        let subject = |feature: &Feature| match feature {
            Feature::Tag(tag, _) => playbook.tags[tag].id.to_string(),
            Feature::Owns(product) => product.to_string(),
        };

        DiscoveryAnswer {
            barred: self.barred,
            groups: found.groups.iter().map(to_answer).filter(|group| group.lift_low > 1.0).collect(),
            threshold,
            sampled,
            share,
            customers: holdout.total,
            targets: holdout.count,
            left_out: found.left_out.iter().map(subject).collect(),
        }
    }
}
