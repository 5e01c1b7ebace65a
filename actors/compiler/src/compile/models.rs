//! Compiles `models`. A model's output tag must be at least as restricted as its inputs.

use super::context::CompileContext;
use super::formulas::escapes_purposes;
use crate::source::{Model, Source, Text};
use playbook::affinity::logit;
use playbook::models::{ImportedModel, LEVELS_MAX, ModelInput, ModelTree};
use playbook::offer::Offer;
use playbook::predictions::Prediction;
use playbook::{Affinity, Tag, TagKind};

/// The imported models, sorted by id.
pub fn models(source: &Source, cx: &mut CompileContext<'_>) -> Vec<ImportedModel> {
    cx.check_unique(source.models.iter().map(|model| &model.id), "model");
    cx.check_unique(source.models.iter().filter_map(|model| model.offer.as_ref()), "a model for offer");
    let imported = source.models.iter().filter(|raw| raw.predicts.is_none());
    imported.filter_map(|raw| model(raw, source, cx)).collect()
}

pub fn check_depth(
    source: &Source,
    models: &[ImportedModel],
    predictions: &[Prediction],
    cx: &mut CompileContext<'_>,
) {
    let trained =
        predictions.iter().flat_map(|prediction| &prediction.trained).flat_map(|model| &model.trees);
    let trees = models.iter().flat_map(|model| &model.trees).chain(trained);
    let total_depth: usize = trees.map(|tree| tree.depth() + 1).sum();
    if let Some(last) = source.models.last().filter(|_| total_depth > LEVELS_MAX) {
        let message = format!("the models are too slow: the depths of their trees add up to {total_depth}");
        cx.error(last.id.at, message, format!("train fewer or shallower trees: {LEVELS_MAX} at most"));
    }
}

/// A model's score replaces its offer's priors and affinities. Without a score, the default prior applies.
pub fn apply_to_offers(models: &[ImportedModel], offers: &mut [Offer], affinities: &mut [Vec<Affinity>]) {
    for model in models {
        let Some(ix) = offers.iter().position(|offer| model.offer.as_ref() == Some(&offer.id)) else {
            continue;
        };
        offers[ix].prior = Default::default();
        let mean_logit = logit(offers[ix].prior_default);
        affinities[ix] = vec![Affinity::Odds { tag: model.tag, weight: 1.0, mean_logit }];
    }
}

fn model(raw: &Model, source: &Source, cx: &mut CompileContext<'_>) -> Option<ImportedModel> {
    let label = cx.enter("models", &raw.id.value);
    let tag = cx.writable_tag(&raw.id, &label)?;
    let since = raw.since.as_ref().map(|since| cx.timestamp(&since.value, since.at));
    let bits = raw.bits.as_ref().map_or(64, |bits| bits.value);
    raw.offer.iter().for_each(|id| cx.refer("offers", &id.value));
    let offer = raw.offer.as_ref().map(|id| source.offers.iter().find(|offer| offer.id.value == id.value));
    let purpose =
        offer.flatten().map(|offer| offer.purpose.as_ref().map_or("marketing", |purpose| &purpose.value));
    let mut updated_tags =
        source.events.iter().flat_map(|event| &event.updates).filter_map(|update| update.tag.as_ref());
    let checks = [
        (tag.kind != TagKind::Number, "its tag is of another type", "give the tag type: number"),
        (updated_tags.any(|id| *id.value == *tag.id), "events write its tag", "give the model another tag"),
        (
            raw.trees.is_empty() || raw.inputs.is_empty(),
            "it lacks trees or inputs",
            "import it again, or write predicts",
        ),
        (
            raw.measure.is_some() || raw.decile.is_some() || raw.among.is_some(),
            "measure, decile and among need predicts",
            "leave them out",
        ),
        (!matches!(bits, 32 | 64), "its bits value is not supported", "write bits: 32 or 64"),
        (since == Some(None), "since is not a time", "write one such as 2027-01-01T09:00:00Z"),
        (matches!(offer, Some(None)), "its offer does not exist", "name another, or remove the model"),
        (
            offer.is_some() && raw.sigmoid.is_none(),
            "it does not output a probability",
            "use it only as a tag",
        ),
        (
            purpose.is_some_and(|purpose| cx.forbidding_basis(tag.number, purpose).is_some()),
            "its offer may not read its tag",
            "add the offer's purpose to those of the tag",
        ),
    ];
    for (_, message, fix) in checks.into_iter().filter(|(has_failed, ..)| *has_failed) {
        cx.error(raw.id.at, format!("{label}: {message}"), fix);
    }
    let inputs: Vec<_> = raw.inputs.iter().map(|text| input(text, tag, source, cx)).collect();
    let tree = |text: &Text| {
        let parsed = ModelTree::parse(&text.value, inputs.len());
        parsed
            .map_err(|error| cx.error(text.at, format!("a tree of {label}: {error}"), "import it again"))
            .ok()
    };
    Some(ImportedModel {
        tag: tag.number,
        offer: raw.offer.as_ref().map(|offer| offer.value.as_str().into()),
        since: since.flatten(),
        base: raw.base.as_ref().map_or(0.0, |base| base.value),
        sigmoid: raw.sigmoid.as_ref().map(|slope| slope.value),
        uses_f32: bits == 32,
        trees: raw.trees.iter().map(tree).collect::<Option<_>>()?,
        inputs: inputs.into_iter().collect::<Option<_>>()?,
    })
}

/// Compiles a model input: `tag` or `tag=value`.
fn input(text: &Text, output: &Tag, source: &Source, cx: &mut CompileContext<'_>) -> Option<ModelInput> {
    let label = format!("model {}, input {}", output.id, text.value);
    let (id, value) =
        text.value.split_once('=').map_or((&*text.value, None), |(id, value)| (id, Some(value)));
    let tag = cx.tag(&Text { value: id.to_owned(), at: text.at }, &label)?;
    let input = ModelInput::new(tag, value, cx.dictionary());
    let checks = [
        (input.is_none(), "it is neither a number nor a value of the tag", "write TAG or TAG=VALUE"),
        (!tag.learn, "the tag says learn: false", "train the model without it"),
        (
            tag.private && !output.private,
            "the tag is private",
            "declare the model's tag, and make it private too",
        ),
        (
            escapes_purposes(tag, output),
            "the tag is bound to purposes",
            "declare the model's tag with the same",
        ),
        (
            source.models.iter().any(|model| model.id.value == id),
            "it is another model's output",
            "train the model without it",
        ),
    ];
    if let Some((_, message, fix)) = checks.into_iter().find(|(has_failed, ..)| *has_failed) {
        return cx.fail(text.at, format!("{label}: {message}"), fix);
    }
    input
}
