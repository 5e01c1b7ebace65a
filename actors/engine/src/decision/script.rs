//! Renders agent scripts, channel content and the reasons behind a score.
//!
//! Texts are localised by `super::localiser` and filled by `super::renderer`. A private tag is never named.

use crate::decision::context::DecisionInputs;
use crate::decision::filters::Operand;
use crate::decision::localiser::Voice;
use crate::decision::offer_checks::DecisionContext;
use crate::decision::renderer::{Rendered, Renderer};
use crate::decision::targets::target_of;
use crate::decision::template::{GapPolicy, RenderError};
use crate::decision::{PlanTerms, Ranker, ReasonText};
use playbook::arms::AssignedArm;
use playbook::base::value::{Name, Value};
use playbook::fields::{PRICE, TARGET};
use playbook::offer::Offer;
use playbook::{Facts, Playbook, Tag, TagNumber, TagValue};
use smallvec::SmallVec;
use std::borrow::Cow;

/// Reasons given for an offer at most.
const REASONS_MAX: usize = 3;

/// The strongest tags that speak for an offer, strongest first, in plain words of one language: the playbook's own, unless the offer
/// and each of these tags have words in the customer's.
pub fn reasons(
    case: &DecisionContext<'_>,
    offer_ix: usize,
    way: &impl Ranker,
    voice: &Voice<'_>,
) -> Vec<ReasonText> {
    let playbook = case.inputs.playbook;
    let facts = case.inputs.with_offer(&playbook.offers[offer_ix]);
    let mut found: Vec<(TagNumber, f64)> = Vec::with_capacity(32);
    way.contributions(case, offer_ix, |number, contribution| {
        match found.iter_mut().find(|(known, _)| *known == number) {
            Some((_, sum)) => *sum += contribution,
            None => found.push((number, contribution)),
        }
    });
    found.retain(|(_, contribution)| *contribution > 0.0);
    // Tags are looked up for the strongest alone, and for those that are equally strong.
    let id = |number: TagNumber| playbook.tags.get(&number).map(|tag| &tag.id);
    found.sort_by(|(a, x), (b, y)| y.total_cmp(x).then_with(|| id(*a).cmp(&id(*b))));
    let public = |(number, contribution): &(TagNumber, f64)| {
        let tag = playbook.tags.get(number).filter(|tag| !tag.private)?;
        Some((tag, *contribution))
    };
    let strongest: Vec<(&Tag, f64)> = found.iter().filter_map(public).take(REASONS_MAX).collect();
    let voice = voice.about(&playbook.offers[offer_ix]);
    let voice = if strongest.iter().all(|(tag, _)| voice.has_words_for(tag)) { voice } else { voice.own() };
    let reason = |(tag, contribution): (&Tag, f64)| ReasonText {
        text: voice.reason(tag, facts.tag(tag.number)),
        tag: Some(Name::clone(&tag.id)),
        contribution,
    };
    strongest.into_iter().map(reason).collect()
}

/// The channel's content with its texts filled; just the title where the offer has none for the channel.
pub(crate) fn content(
    case: &DecisionContext<'_>,
    offer: &Offer,
    plan: Option<&PlanTerms>,
    voice: &Voice<'_>,
) -> Rendered {
    let (renderer, channel) = (renderer(case, offer, plan, voice), &case.inputs.request.channel);
    // An arm's text that can't be filled gives way to the offer's own, so that all arms present the offer to the same customers.
    let of_arm =
        case.assignment.and_then(|dealt| voice.arm_content(dealt.arm, &offer.id, offer.variants(), channel));
    let of_arm =
        of_arm.and_then(|content| renderer.content(content).ok()).filter(|one| !one.content.is_blank());
    let rendered =
        of_arm.or_else(|| renderer.content(voice.content(&offer.content, offer.variants(), channel)?).ok());
    rendered.unwrap_or_else(|| {
        let title = Value::Text(renderer.title(voice.title(offer)).unwrap_or_else(|_| offer.id.to_string()));
        Rendered { content: Value::Map([("title", title)].into()), reference: None }
    })
}

/// The content of the arm, or else of the offer, as [`Renderer::preview`] gives it. `None`: there is none for the channel.
pub(crate) fn preview(
    case: &DecisionContext<'_>,
    offer: &Offer,
    plan: Option<&PlanTerms>,
    arm: Option<AssignedArm<'_>>,
    voice: &Voice<'_>,
) -> Option<(Value, Vec<String>)> {
    let channel = &case.inputs.request.channel;
    let of_arm = arm.and_then(|dealt| voice.arm_content(dealt.arm, &offer.id, offer.variants(), channel));
    let content = of_arm.or_else(|| voice.content(&offer.content, offer.variants(), channel))?;
    Some(renderer(case, offer, plan, voice).preview(content))
}

/// Whether the offer can be rendered for the channel. Without content its title is used; a message that we send never falls back
/// to the id.
pub(crate) fn check_text(
    case: &DecisionContext<'_>,
    offer: &Offer,
    voice: &Voice<'_>,
) -> Result<(), RenderError> {
    let request = case.inputs.request;
    let leaves = request.delivery.leaves();
    let Renderer { facts, event, voice, conditions, fields, gaps } = renderer(case, offer, None, voice);
    // An offer that names its plan passes only when one can be made.
    let fields =
        |name: &str| if name.starts_with("plan.") { Some(Operand::text(name)) } else { fields(name) };
    let renderer = Renderer { facts, event, voice, conditions, fields, gaps };
    let Some(content) = voice.content(&offer.content, offer.variants(), &request.channel) else {
        let title = voice.title(offer);
        let is_id = leaves && *title.0 == offer.id;
        return if is_id { Err(RenderError::Missing) } else { renderer.title(title).map(drop) };
    };
    if !leaves && !content.0.may_have_placeholders() {
        return Ok(());
    }
    let told = renderer.content(content)?.content;
    if leaves && told.is_blank() { Err(RenderError::Missing) } else { Ok(()) }
}

/// What an agent can say: the offer's script (else its title), then those reasons that have words in its language.
pub fn script(
    case: &DecisionContext<'_>,
    offer: &Offer,
    plan: Option<&PlanTerms>,
    reasons: &[ReasonText],
    voice: &Voice<'_>,
) -> String {
    let renderer = renderer(case, offer, plan, voice);
    let voice = &renderer.voice;
    let of_arm =
        case.assignment.and_then(|dealt| voice.arm_content(dealt.arm, &offer.id, offer.variants(), "desk"));
    let mut contents = of_arm.into_iter().chain(voice.content(&offer.content, offer.variants(), "desk"));
    let template = contents.find_map(|(content, language)| Some((content.text_at("script")?, language)));
    let filled = template.and_then(|text| renderer.text(text).ok());
    let mut said = filled.filter(|said| !said.is_empty()).unwrap_or_else(|| {
        let title = renderer.title(voice.title(offer)).unwrap_or_else(|_| offer.id.to_string());
        [title.trim_end_matches('.'), "."].concat()
    });
    let translated = |reason: &ReasonText| {
        let tag = case.inputs.playbook.tag(reason.tag.as_ref()?).filter(|tag| voice.has_words_for(tag))?;
        Some(Cow::Owned(voice.reason(tag, case.inputs.tag(tag.number))))
    };
    let told: SmallVec<[Cow<'_, str>; REASONS_MAX]> = match voice.needs_translation() {
        true => reasons.iter().filter_map(translated).collect(),
        false => reasons.iter().map(|reason| Cow::Borrowed(&*reason.text)).collect(),
    };
    if !told.is_empty() {
        let told = told.join("; ");
        said.reserve(voice.words.why_this.len() + told.len() + 3);
        said.extend([" ", &*voice.words.why_this, " ", &told, "."]);
    }
    said
}

fn renderer<'a>(
    case: &'a DecisionContext<'_>,
    offer: &'a Offer,
    plan: Option<&'a PlanTerms>,
    voice: &Voice<'a>,
) -> Renderer<'a, impl Fn(&str) -> Option<Operand> + use<'a>> {
    let (facts, voice): (DecisionInputs<'a>, _) = (case.inputs.with_offer(offer), voice.about(offer));
    let fields = move |name: &str| {
        let number = |number: f64| Operand::number(number, voice.number(number));
        match name {
            PRICE => voice.price(offer.price?),
            TARGET => target_of(&facts, offer).map(number),
            "plan.volume" => Some(number(plan?.volume)),
            "plan.unit" => Some(Operand::text(&*plan?.unit)),
            "plan.price" => plan.map(|plan| {
                Operand::number(
                    plan.price(),
                    voice.unfiltered().fixed_point(plan.price_minor, plan.price_decimals),
                )
            }),
            "plan.currency" => Some(Operand::text(&*plan?.currency)),
            "plan.valid_to" => Some(Operand::time(voice.instant(plan?.valid_to))),
            _ => None,
        }
    };
    Renderer {
        facts,
        event: &[],
        voice,
        conditions: &facts.playbook.conditions,
        fields,
        gaps: GapPolicy::of(facts.request),
    }
}

/// A tag's value as the outside writes it.
pub fn outside_value(playbook: &Playbook, number: TagNumber, value: &TagValue) -> Value {
    match value {
        TagValue::Int(int) => Value::Int(*int),
        TagValue::Number(number) => Value::Number(*number),
        TagValue::Bool(bool) => Value::Bool(*bool),
        TagValue::Enum(value) => playbook
            .dictionary
            .enum_text(number, *value)
            .map_or(Value::Null, |text| Value::Text(text.to_string())),
        TagValue::Text(text) => Value::Text(text.to_string()),
        TagValue::Time(at) => Value::Text(at.to_string()),
    }
}
