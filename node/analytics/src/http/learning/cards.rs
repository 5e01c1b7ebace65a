//! A card for each model: what it reads, since when, how good it is, and what it was held against.

use actix_web::{HttpRequest, HttpResponse, web};
use actors::Name;
use actors::learning::InteractionTable;
use actors::learning::active::Active;
use actors::learning::calibration::Calibration;
use actors::learning::traits::Trait;
use actors::playbook::models::ImportedModel;
use actors::playbook::{ModelChoice, Playbook, TagNumber};
use node_api::model::{CalibrationAnswer, ModelCard, ModelGate, ModelsAnswer};
use node_api::time::Time;
use node_web::error::Problem;
use node_web::{Core, reply, request};
use std::collections::BTreeSet;

/// `GET /v1/learning/models`
///
/// # Errors
/// 503 before the first playbook.
pub async fn list(core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    Ok(reply::json(&ModelsAnswer { models: cards(&core.node.require_playbook()?) }))
}

/// `GET /v1/learning/models/{id}`
///
/// # Errors
/// 404 `unknown_model`, as [`list`].
pub async fn show(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let id = request::path_id(&request, 4, "the model's id")?;
    let card = cards(&core.node.require_playbook()?).into_iter().find(|card| *card.id == id);
    Ok(reply::json(
        &card.ok_or_else(|| Problem::missing("unknown_model", format!("there is no model {id}")))?,
    ))
}

/// The tags that these questions are about, as far as they are still answered.
pub(super) fn tags_asked(playbook: &Playbook, traits: &[Trait]) -> Vec<Name> {
    let tag = |one: &Trait| match one {
        Trait::Tag(tag, _) if playbook.teaches(*tag) => Some(*tag),
        _ => None,
    };
    tag_ids(playbook, traits.iter().filter_map(tag))
}

fn tag_ids(playbook: &Playbook, tags: impl Iterator<Item = TagNumber>) -> Vec<Name> {
    let tags = tags.filter_map(|tag| playbook.tags.get(&tag));
    let ids: BTreeSet<&str> = tags.map(|tag| if tag.private { "private" } else { &tag.id }).collect();
    ids.into_iter().map(Name::from).collect()
}

fn cards(active: &Active) -> Vec<ModelCard> {
    let playbook = &active.playbook;
    let first = ModelCard {
        reads: tag_ids(playbook, playbook.index.affinity.features.iter().map(|feature| feature.tag)),
        since: Some(Time(active.learning_since)),
        learned_from: active
            .evidence
            .as_ref()
            .map(|table| table.counts().iter().map(|(.., seen)| seen.shown()).sum()),
        ..rung(
            active,
            ModelChoice::Bayes,
            "Tells how many accept an offer in a channel, and adds the playbook's affinities.",
        )
    };
    let learned = active.interactions.iter().flat_map(|table| learned(active, table)).flatten();
    std::iter::once(first)
        .chain(learned)
        .chain(playbook.models.iter().map(|model| imported(active, model)))
        .collect()
}

fn rung(active: &Active, rung: ModelChoice, does: &str) -> ModelCard {
    let decides = active.priors.decides_by(rung);
    let table = active.interactions.as_ref().filter(|_| decides && rung != ModelChoice::Central);
    let calibration = bands(table.map(|table| &table.upper.calibration));
    ModelCard { id: rung.word().into(), does: does.to_owned(), decides, calibration, ..ModelCard::default() }
}

fn learned(active: &Active, table: &InteractionTable) -> [Option<ModelCard>; 4] {
    let (body, upper, standings) = (&table.body, &table.upper, table.upper.standings);
    let card = |which, does, traits: &[Trait], learned_from, gate| ModelCard {
        reads: tags_asked(&active.playbook, traits),
        since: Some(Time(body.learned_at)),
        learned_from: Some(learned_from),
        gate: Some(gate),
        ..rung(active, which, does)
    };
    let gate = |against: &'static str, (judged, gain): (f64, f64), passed| ModelGate {
        against: against.into(),
        judged: judged as u64,
        gain,
        passed,
    };
    let interactions = {
        let gate = gate("bayes", (body.standing.judged, body.standing.gain), body.standing.leads);
        card(
            ModelChoice::Interactions,
            "Tells which customers accept which offers.",
            &body.traits,
            body.learned_from,
            gate,
        )
    };
    let touchpoint =
        upper.touchpoints.values().map(|one| one.outcomes).reduce(u64::saturating_add).map(|outcomes| {
            let gate = gate("interactions", standings.touchpoint_gain, standings.touchpoint);
            card(
                ModelChoice::Touchpoint,
                "Tells who accepts what in each channel.",
                &body.traits,
                outcomes,
                gate,
            )
        });
    let trees = upper.forest.as_ref().map(|forest| {
        let does = "Tells who accepts what in another way, for the day on which the others fail.";
        card(
            ModelChoice::Trees,
            does,
            &forest.traits,
            forest.learned_from,
            gate("bayes", standings.trees_gain, standings.trees),
        )
    });
    let central = upper.central.as_ref().map(|policy| {
        let does =
            "Chooses what to send, or nothing, by what follows from it. Reads the contacts of 30 days too.";
        let gate = gate("sending the best offer", (policy.judged as f64, policy.gain), policy.leads);
        ModelCard {
            since: Some(Time(policy.learned_at)),
            ..card(ModelChoice::Central, does, &policy.traits, policy.learned_from, gate)
        }
    });
    [Some(interactions), touchpoint, trees, central]
}

fn imported(active: &Active, model: &ImportedModel) -> ModelCard {
    let id = Name::clone(&active.playbook.tags[&model.tag].id);
    let gives = model
        .offer
        .as_ref()
        .map_or_else(|| format!("the tag {id}"), |offer| format!("the propensity of {offer}"));
    let outcomes = active.interactions.as_ref().zip(model.offer.as_ref());
    ModelCard {
        id,
        imported: true,
        does: format!("Gives {gives}, by {} trees that were trained elsewhere.", model.trees.len()),
        decides: true,
        reads: tag_ids(&active.playbook, model.inputs.iter().map(|input| input.tag)),
        since: model.since.map(Time),
        calibration: bands(outcomes.and_then(|(table, offer)| table.upper.calibration_of.get(offer))),
        ..ModelCard::default()
    }
}

fn bands(calibration: Option<&Calibration>) -> Vec<CalibrationAnswer> {
    let bands = calibration.into_iter().flat_map(|calibration| &calibration.0);
    bands
        .map(|band| CalibrationAnswer { outcomes: band.outcomes, told: band.told, seen: band.seen })
        .collect()
}
