//! Estimates whom a playbook change affects, from a time-limited sample.

use crate::files::difference::changed_items;
use crate::versions::lineage::draft_hidden_tag_usage;
use crate::{PlaybookFiles, Playbooks};
use actix_web::{HttpRequest, web};
use engine::forecast::impact::{Impact, has_same_targeting};
use node_api::impact::{ImpactAnswer, ImpactQuestion, OfferImpactAnswer, StepImpactAnswer};
use node_api::sample::SampleQuery;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::sample::{FOUND_ENOUGH, Sampler};
use node_web::scan::lists::required_by;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Rule, TagNumber};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum changed offers, and changed steps, to evaluate. A larger change amounts to a different playbook.
const CHANGES_MAX: usize = 100;

/// `POST /v1/playbooks/impact`
///
/// # Errors
/// 403 `forbidden` for a new rule over a private and an identifying tag, 422 `invalid_playbook` with all diagnostics, 422 `not_built`, and
/// request and store errors.
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<SampleQuery>,
    body: Body<ImpactQuestion>,
) -> ApiResult<ImpactAnswer> {
    let params = body.read_with_files(&core).await?;
    let files = params.files.into_iter().map(|file| (file.name, file.text)).collect();
    Ok(reply::json(&estimate(&request, &core, files, *query).await?))
}

pub(crate) async fn estimate(
    request: &HttpRequest,
    core: &Core,
    files: PlaybookFiles,
    query: SampleQuery,
) -> Result<ImpactAnswer, Problem> {
    let active = core.node.require_playbook()?.playbook;
    let changed = core.state::<Playbooks>().check_with_catalogue(files).await?;
    let mask = TagMask::from_request(request, core);
    let rounding = mask.rounding_for_draft(
        request,
        draft_hidden_tag_usage(core, &mask, &changed).await?,
        &changed.playbook,
    )?;
    let [before, after] = core.state::<Playbooks>().documents_with(&active.id, &changed).await?;
    let compare = move || {
        let offers = changed_items(&before["offers"], &after["offers"]);
        (
            Vec::from_iter(offers.into_iter().map(Name::from)),
            changed_steps(&before["journeys"], &after["journeys"]),
        )
    };
    let (mut offers, mut steps) = core.blocking_pool.run(compare).await?;
    let omitted = offers.len().saturating_sub(CHANGES_MAX) + steps.len().saturating_sub(CHANGES_MAX);
    offers.truncate(CHANGES_MAX);
    steps.truncate(CHANGES_MAX);

    let playbooks = [Arc::clone(&active), changed.playbook];
    let lists = covering_lists(&offers, &playbooks).filter(|_| steps.is_empty()).unwrap_or_default();
    let mut sampler = Sampler::for_preview(core, lists, query).await?;
    sampler.is_rounded = rounding.is_rounded();

    // An offer that keeps its rules is not expected to gain or lose anybody.
    let retargeted = Vec::from_iter(offers.iter().filter(|id| has_other_rules(id, &playbooks)).cloned());
    let count_rarest = |impact: &Impact| {
        let offers = impact.offers.iter().filter(|offer| retargeted.contains(&offer.offer));
        let at_steps = impact.steps.iter().map(|step| step.customers + step.approaching);
        Some(offers.map(|offer| offer.gains + offer.losses).chain(at_steps).min().unwrap_or(FOUND_ENOUGH))
    };

    let mut impact = Impact::new(playbooks, offers, steps);
    if impact.offers.is_empty() && impact.steps.is_empty() {
        sampler.share = Some(0.0);
    } else {
        impact = sampler.fold(core, &active, impact, Impact::count, &count_rarest).await?;
    }
    Ok(to_response(impact, omitted, &sampler, rounding))
}

fn rules(offer: &Offer) -> [Option<&Rule>; 3] {
    [&offer.eligible, &offer.applicable, &offer.suitable].map(Option::as_ref)
}

fn has_other_rules(id: &str, playbooks: &[Arc<Playbook>; 2]) -> bool {
    let [before, after] = playbooks.each_ref().map(|playbook| playbook.offer(id));
    before.zip(after).is_none_or(|(before, after)| !has_same_targeting(before, after))
}

/// Lists that contain everybody who qualifies for one of the offers, in either playbook.
fn covering_lists(offers: &[Name], playbooks: &[Arc<Playbook>; 2]) -> Option<Vec<TagNumber>> {
    let mut lists = BTreeSet::new();
    for playbook in playbooks {
        for offer in offers.iter().filter_map(|id| playbook.offer(id)) {
            lists.extend(rules(offer).into_iter().map(required_by).find(|required| !required.is_empty())?);
        }
    }
    Some(lists.into_iter().collect())
}

/// The existing journey steps that were changed or removed. Customers may currently be at these steps.
fn changed_steps(before: &Json, after: &Json) -> Vec<(Name, Name)> {
    let journey_path = |list: &Json, id: &str| {
        let journey = list.as_array().into_iter().flatten().find(|journey| journey["id"] == *id);
        journey.map_or(Json::Null, |journey| journey["path"].clone())
    };
    let mut steps = Vec::new();
    for id in changed_items(before, after) {
        let old = journey_path(before, id);
        let new = journey_path(after, id);
        let existed =
            |step: &&str| old.as_array().into_iter().flatten().any(|old_step| old_step["id"] == **step);
        let changed = changed_items(&old, &new);
        steps.extend(changed.iter().filter(|step| existed(step)).map(|step| (id.into(), (*step).into())));
    }
    steps
}

fn to_response(impact: Impact, omitted: usize, sampler: &Sampler, rounding: Rounding) -> ImpactAnswer {
    let offers = impact.offers.into_iter();
    let steps = impact.steps.into_iter();
    ImpactAnswer {
        walked: impact.customers,
        share: sampler.share,
        sample: sampler.status(),
        omitted,
        offers: offers
            .map(|offer| OfferImpactAnswer {
                offer: offer.offer,
                gains: rounding.apply(offer.gains),
                loses: rounding.apply(offer.losses),
            })
            .collect(),
        steps: steps
            .map(|step| StepImpactAnswer {
                journey: step.journey,
                step: step.step,
                people: step.customers,
                approaching: step.approaching,
            })
            .collect(),
    }
}
