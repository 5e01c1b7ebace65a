//! Renders agent scripts, channel content and the reasons behind a score.
//!
//! Texts are localised by `super::voice` and filled by [`super::wording`]. A private tag is never named.

use crate::decision::context::CaseFacts;
use crate::decision::offer_checks::Case;
use crate::decision::targets::target_of;
use crate::decision::voice::Voice;
use crate::decision::wording::{GapPolicy, RenderError, fill, fill_all, tag_words};
use crate::decision::{PlanTerms, Ranker, ReasonText};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::value::{Name, Value};
use playbook::contents::Content;
use playbook::fields::{PRICE, TARGET};
use playbook::offer::Offer;
use playbook::placeholder::placeholders;
use playbook::{Facts, Playbook, Tag, TagNumber, TagValue};
use smallvec::SmallVec;
use std::borrow::Cow;

/// Reasons given for an offer at most.
const REASONS_MAX: usize = 3;
/// Unknown values that a preview marks; each costs a pass over the content.
const GAPS_MAX: usize = 50;

/// The strongest tags that speak for an offer, strongest first, in plain words of one language: the playbook's own, unless the offer
/// and each of these tags have words in the customer's.
pub fn reasons(case: &Case<'_>, offer_ix: usize, way: &impl Ranker, voice: &Voice<'_>) -> Vec<ReasonText> {
    let playbook = case.facts.playbook;
    let facts = case.facts.with(&playbook.offers[offer_ix]);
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
pub fn content(case: &Case<'_>, offer: &Offer, plan: Option<&PlanTerms>, voice: &Voice<'_>) -> Value {
    let voice = &voice.about(offer);
    let known = TemplateWords { facts: &case.facts, offer, plan };
    let request = case.facts.request;
    let filled = |content| fill_content(content, request, &|name| known.of(name, voice)).ok();
    // An arm's text that can't be filled gives way to the offer's own, so that all arms present the offer to the same customers.
    let of_arm = case.dealt.and_then(|dealt| voice.arm_content(dealt.arm, offer, &request.channel));
    let of_arm = of_arm.and_then(filled).filter(|told| !told.is_blank());
    let told = of_arm.or_else(|| voice.content(offer, &request.channel).and_then(filled));
    told.unwrap_or_else(|| {
        let title = Value::Text(title(offer, &known, voice).unwrap_or_else(|_| offer.id.to_string()));
        Value::Map([("title".to_owned(), title)].into())
    })
}

/// The channel's content for a preview, with `[label]` for each value that is not known, and the names of these placeholders.
/// `None`: the offer has no content for the channel.
pub fn content_with_gaps(
    case: &Case<'_>,
    offer: &Offer,
    plan: Option<&PlanTerms>,
    voice: &Voice<'_>,
) -> Option<(Value, Vec<String>)> {
    let voice = &voice.about(offer);
    let known = TemplateWords { facts: &case.facts, offer, plan };
    let content = voice.content(offer, &case.facts.request.channel)?;
    let mut gaps: Vec<String> = Vec::new();
    content.filled(&mut |_, text| {
        for name in placeholders(text).filter(|one| one.default.is_none()).map(|one| one.name) {
            let is_new = gaps.len() < GAPS_MAX && !gaps.iter().any(|gap| gap == name);
            if is_new && known.of(name, voice).is_none_or(|value| value.trim().is_empty()) {
                gaps.push(name.to_owned());
            }
        }
        String::new()
    });
    let word = |name: &str| {
        if !gaps.iter().any(|gap| gap == name) {
            return known.of(name, voice);
        }
        let tag = name.strip_prefix("t.").and_then(|id| case.facts.playbook.tag(id));
        Some(format!("[{}]", tag.map_or(name, |tag| &tag.text)))
    };
    let filled = fill_all(|mut each| content.filled(&mut each), GapPolicy::RenderNothing, &word).ok()?;
    Some((filled, gaps))
}

/// The offer's title, filled.
fn title(offer: &Offer, known: &TemplateWords<'_>, voice: &Voice<'_>) -> Result<String, RenderError> {
    fill(voice.title(offer), GapPolicy::LeaveSentenceOut, &|name| known.of(name, voice))
}

/// Whether the offer can be rendered for the channel. Without content its title is used; a message that we send never falls back
/// to the id.
pub fn check_text(case: &Case<'_>, offer: &Offer, voice: &Voice<'_>) -> Result<(), RenderError> {
    let request = case.facts.request;
    let leaves = request.delivery.leaves();
    let known = TemplateWords { facts: &case.facts, offer, plan: None };
    // An offer that names its plan passes only when one can be made.
    let word = |name: &str| match name.starts_with("plan.") {
        true => Some(name.to_owned()),
        false => known.of(name, voice),
    };
    let Some(content) = voice.content(offer, &request.channel) else {
        let title = voice.title(offer);
        let is_id = leaves && *title == offer.id;
        return if is_id {
            Err(RenderError::Missing)
        } else {
            fill(title, GapPolicy::LeaveSentenceOut, &word).map(drop)
        };
    };
    if !leaves && !content.may_have_placeholders() {
        return Ok(());
    }
    let told = fill_content(content, request, &word)?;
    if leaves && told.is_blank() { Err(RenderError::Missing) } else { Ok(()) }
}

/// What an agent can say: the offer's script (else its title), then those reasons that have words in its language.
pub fn script(
    case: &Case<'_>,
    offer: &Offer,
    plan: Option<&PlanTerms>,
    reasons: &[ReasonText],
    voice: &Voice<'_>,
) -> String {
    let voice = &voice.about(offer);
    let of_arm = case.dealt.and_then(|dealt| voice.arm_content(dealt.arm, offer, "desk"));
    let template = of_arm.into_iter().chain(voice.content(offer, "desk")).find_map(|it| it.text_at("script"));
    let known = TemplateWords { facts: &case.facts, offer, plan };
    let filled =
        template.and_then(|text| fill(text, GapPolicy::LeaveSentenceOut, &|name| known.of(name, voice)).ok());
    let mut said = filled.filter(|said| !said.is_empty()).unwrap_or_else(|| {
        let title = title(offer, &known, voice).unwrap_or_else(|_| offer.id.to_string());
        [title.trim_end_matches('.'), "."].concat()
    });
    let translated = |reason: &ReasonText| {
        let tag = case.facts.playbook.tag(reason.tag.as_ref()?).filter(|tag| voice.has_words_for(tag))?;
        Some(Cow::Owned(voice.reason(tag, case.facts.tag(tag.number))))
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

/// What a template may name.
struct TemplateWords<'a> {
    facts: &'a CaseFacts<'a>,
    offer: &'a Offer,
    plan: Option<&'a PlanTerms>,
}

impl TemplateWords<'_> {
    /// The words for `t.tag`, `plan.field`, `price` or `target`; `None` when it is missing or private.
    fn of(&self, name: &str, voice: &Voice<'_>) -> Option<String> {
        match name.strip_prefix("plan.") {
            Some(field) => plan_words(self.plan?, field, voice),
            None if name == PRICE => voice.price(self.offer.price?),
            None if name == TARGET => Some(voice.number(target_of(self.facts, self.offer)?)),
            None => tag_words(name, self.facts.playbook, self.facts, voice),
        }
    }
}

fn fill_content(
    content: Content<'_>,
    request: &DecisionRequest,
    word: &impl Fn(&str) -> Option<String>,
) -> Result<Value, RenderError> {
    fill_all(|mut each| content.filled(&mut each), GapPolicy::of(request), word)
}

fn plan_words(plan: &PlanTerms, field: &str, voice: &Voice<'_>) -> Option<String> {
    match field {
        "volume" => Some(voice.number(plan.volume)),
        "unit" => Some(plan.unit.to_string()),
        "price" => Some(voice.money(plan.price_minor, plan.price_decimals)),
        "currency" => Some(plan.currency.to_string()),
        "valid_to" => Some(plan.valid_to.to_string()[..10].to_owned()),
        _ => None,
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
