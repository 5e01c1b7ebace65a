//! Compiles `models`. A model's output tag must be at least as restricted as its inputs.

use super::context::LookUp;
use crate::source::{Model, Source, Text};
use playbook::affinity::logit;
use playbook::base::timestamp::Timestamp;
use playbook::models::{ImportedModel, LEVELS_MAX, ModelInput, ModelTree};
use playbook::offer::Offer;
use playbook::{Affinity, Tag, TagKind};

/// All models, sorted by id.
pub fn models(source: &Source, look_up: &mut LookUp<'_>) -> Vec<ImportedModel> {
    look_up.unique(source.models.iter().map(|model| &model.id), "model");
    look_up.unique(source.models.iter().filter_map(|model| model.offer.as_ref()), "a model for offer");
    let models: Vec<_> = source.models.iter().filter_map(|one| model(one, source, look_up)).collect();
    let passed: usize = models.iter().flat_map(|model| &model.trees).map(|tree| tree.depth() + 1).sum();
    if let Some(last) = source.models.last().filter(|_| passed > LEVELS_MAX) {
        let what = format!("the models are too slow: the depths of their trees add up to {passed}");
        look_up.error(last.id.at, what, format!("train fewer or shallower trees: {LEVELS_MAX} at most"));
    }
    models
}

/// A model's score replaces its offer's priors and affinities. Without a score, the default prior applies.
pub fn give_to_offers(models: &[ImportedModel], offers: &mut [Offer], affinities: &mut [Vec<Affinity>]) {
    for model in models {
        let Some(ix) = offers.iter().position(|offer| model.offer.as_ref() == Some(&offer.id)) else {
            continue;
        };
        offers[ix].prior = Default::default();
        let mean_logit = logit(offers[ix].prior_default);
        affinities[ix] = vec![Affinity::Odds { tag: model.tag, weight: 1.0, mean_logit }];
    }
}

fn model(written: &Model, source: &Source, look_up: &mut LookUp<'_>) -> Option<ImportedModel> {
    let about = format!("model {}", written.id.value);
    let tag = look_up.tag(&written.id, &about)?;
    let since = written.since.as_ref().map(|since| Timestamp::parse(&since.value));
    let bits = written.bits.as_ref().map_or(64, |bits| bits.value);
    let offer = written.offer.as_ref().map(|id| source.offers.iter().find(|one| one.id.value == id.value));
    let purpose = offer.flatten().map(|offer| offer.purpose.as_ref().map_or("marketing", |it| &it.value));
    let mut updated = source.events.iter().flat_map(|event| &event.updates).filter_map(|it| it.tag.as_ref());
    let faults = [
        (tag.kind != TagKind::Number, "its tag is of another type", "give the tag type: number"),
        (updated.any(|id| *id.value == *tag.id), "events write its tag", "give the model another tag"),
        (
            written.trees.is_empty() || written.inputs.is_empty(),
            "it lacks trees or inputs",
            "import it again",
        ),
        (!matches!(bits, 32 | 64), "its bits value is not supported", "write bits: 32 or 64"),
        (since == Some(None), "since is not a time", "write one such as 2027-01-01T09:00:00Z"),
        (matches!(offer, Some(None)), "its offer does not exist", "name another, or remove the model"),
        (
            offer.is_some() && written.sigmoid.is_none(),
            "it does not output a probability",
            "use it only as a tag",
        ),
        (
            purpose.is_some_and(|purpose| look_up.forbidden(tag.number, purpose).is_some()),
            "its offer may not read its tag",
            "add the offer's purpose to those of the tag",
        ),
    ];
    for (_, what, fix) in faults.into_iter().filter(|(is_wrong, ..)| *is_wrong) {
        look_up.error(written.id.at, format!("{about}: {what}"), fix);
    }
    let inputs: Vec<_> = written.inputs.iter().map(|text| input(text, tag, source, look_up)).collect();
    let tree = |text: &Text| {
        let read = ModelTree::parse(&text.value, inputs.len());
        read.map_err(|why| look_up.error(text.at, format!("a tree of {about}: {why}"), "import it again"))
            .ok()
    };
    Some(ImportedModel {
        tag: tag.number,
        offer: written.offer.as_ref().map(|offer| offer.value.as_str().into()),
        since: since.flatten(),
        base: written.base.as_ref().map_or(0.0, |base| base.value),
        sigmoid: written.sigmoid.as_ref().map(|slope| slope.value),
        uses_f32: bits == 32,
        trees: written.trees.iter().map(tree).collect::<Option<_>>()?,
        inputs: inputs.into_iter().collect::<Option<_>>()?,
    })
}

/// `tag`, or `tag=value`.
fn input(text: &Text, answer: &Tag, source: &Source, look_up: &mut LookUp<'_>) -> Option<ModelInput> {
    let about = format!("model {}, input {}", answer.id, text.value);
    let (id, value) = text.value.split_once('=').map_or((&*text.value, None), |(id, it)| (id, Some(it)));
    let tag = look_up.tag(&Text { value: id.to_owned(), at: text.at }, &about)?;
    let input = ModelInput::new(tag, value, look_up.dictionary());
    let serves_others =
        answer.purposes().is_empty() || answer.purposes().iter().any(|one| !tag.purposes().contains(one));
    let faults = [
        (input.is_none(), "it is neither a number nor a value of the tag", "write TAG or TAG=VALUE"),
        (!tag.learn, "the tag says learn: false", "train the model without it"),
        (
            tag.private && !answer.private,
            "the tag is private",
            "declare the model's tag, and make it private too",
        ),
        (
            !tag.purposes().is_empty() && serves_others,
            "the tag is bound to purposes",
            "declare the model's tag with the same",
        ),
        (
            source.models.iter().any(|one| one.id.value == id),
            "it is another model's output",
            "train the model without it",
        ),
    ];
    if let Some((_, what, fix)) = faults.into_iter().find(|(is_wrong, ..)| *is_wrong) {
        return look_up.fail(text.at, format!("{about}: {what}"), fix);
    }
    input
}
