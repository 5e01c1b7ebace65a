//! Renders agent scripts, channel content and the reasons behind a score.
//!
//! Texts are localised by `crate::rendering::localiser` and filled by `crate::rendering::renderer`. A private tag is never named.

use crate::decision::context::DecisionContext;
use crate::decision::reasons::causes::favouring_terms;
use crate::decision::{PlanTerms, Ranker};
use crate::effects::ReasonText;
use crate::profile::context::DecisionInputs;
use crate::profile::context::terms::{reward_of, target_of};
use crate::rendering::filters::Operand;
use crate::rendering::large_content::RenderedContent;
use crate::rendering::localiser::Localiser;
use crate::rendering::renderer::Renderer;
use crate::rendering::template::{MissingValuePolicy, RenderError};
use playbook::affinity::Term;
use playbook::arms::AssignedArm;
use playbook::fields::{BRACE, PRICE, REWARD, TARGET, TITLE};
use playbook::offer::Offer;
use playbook::{Name, Playbook, RuleInputs, Tag, TagNumber, TagValue, Value};
use smallvec::SmallVec;
use std::borrow::Cow;

/// The maximum number of reasons per offer.
const REASONS_MAX: usize = 3;

/// The tags and purchases that most favour an offer, strongest first, as readable reasons. They are in the customer's language if the offer
/// and all of these tags are translated, and otherwise in the playbook's default language.
pub fn reasons(
    cx: &DecisionContext<'_>,
    offer_ix: usize,
    ranker: &impl Ranker,
    localiser: &Localiser<'_>,
) -> Vec<ReasonText> {
    let playbook = cx.inputs.playbook;
    let inputs = cx.inputs.with_offer(&playbook.offers[offer_ix]);
    let mut contributions = favouring_terms(cx, offer_ix, ranker);

    // Look up tags only to break ties, and for the strongest contributions.
    let subject = |term| match term {
        Term::Tag(number) => playbook.tags.get(&number).filter(|tag| tag.is_explained).map(Subject::Tag),
        Term::Purchase(product) => Some(Subject::Purchase(product)),
        Term::Named(_) => None,
    };
    let id = |term| subject(term).map(Subject::id);
    let by_strength = |(a, x): (_, f64), (b, y): (_, f64)| y.total_cmp(&x).then_with(|| id(a).cmp(&id(b)));

    let mut strongest = SmallVec::<(Subject<'_>, f64), REASONS_MAX>::new();
    while strongest.len() < REASONS_MAX
        && let Some(ix) =
            (0..contributions.len()).min_by(|a, b| by_strength(contributions[*a], contributions[*b]))
    {
        let (term, contribution) = contributions.remove(ix);
        strongest.extend(subject(term).map(|subject| (subject, contribution)));
    }

    let localiser = localiser.for_offer(&playbook.offers[offer_ix]);
    let mut tags = strongest.iter().filter_map(|(subject, _)| subject.tag());
    let localiser =
        if tags.all(|tag| localiser.can_describe(tag)) { localiser } else { localiser.in_default_language() };
    let reason = |(subject, contribution): (Subject<'_>, f64)| ReasonText {
        text: match subject {
            Subject::Tag(tag) => localiser.reason(tag, inputs.tag(tag.number)),
            Subject::Purchase(product) => localiser.purchase_reason(product),
        },
        tag: subject.tag().map(|tag| Name::clone(&tag.id)),
        contribution,
    };
    strongest.into_iter().map(reason).collect()
}

/// What a reason is about.
#[derive(Clone, Copy)]
enum Subject<'a> {
    Tag(&'a Tag),
    Purchase(&'a str),
}

impl<'a> Subject<'a> {
    fn id(self) -> &'a str {
        match self {
            Subject::Tag(tag) => &tag.id,
            Subject::Purchase(product) => product,
        }
    }

    fn tag(self) -> Option<&'a Tag> {
        if let Subject::Tag(tag) = self { Some(tag) } else { None }
    }
}

/// The channel's content with its texts filled; just the title where the offer has none for the channel.
pub(crate) fn content(
    cx: &DecisionContext<'_>,
    offer: &Offer,
    plan: Option<&PlanTerms>,
    price: Option<f64>,
    localiser: &Localiser<'_>,
) -> RenderedContent {
    let renderer = renderer(cx, offer, plan, price, localiser);
    let channel = &cx.inputs.request.channel;
    // If the arm's text cannot be rendered, fall back to the offer's, so that all arms present the offer to the same customers.
    let arm_content = cx
        .arm_for_texts(&offer.id)
        .and_then(|assignment| localiser.arm_content(assignment.arm, &offer.id, offer.variants(), channel));
    let arm_content = arm_content
        .and_then(|content| renderer.content(content).ok())
        .filter(|rendered| !rendered.content.is_blank());
    let rendered = arm_content
        .or_else(|| renderer.content(localiser.content(&offer.content, offer.variants(), channel)?).ok());
    rendered.unwrap_or_else(|| renderer.title_content(offer))
}

/// The content of the arm, or else of the offer, as [`Renderer::preview`] gives it. `None`: there is none for the channel.
pub(crate) fn preview(
    cx: &DecisionContext<'_>,
    offer: &Offer,
    plan: Option<&PlanTerms>,
    arm: Option<AssignedArm<'_>>,
    localiser: &Localiser<'_>,
) -> Option<(Value, Vec<String>)> {
    let channel = &cx.inputs.request.channel;
    let arm_content = arm
        .and_then(|assignment| localiser.arm_content(assignment.arm, &offer.id, offer.variants(), channel));
    let content = arm_content.or_else(|| localiser.content(&offer.content, offer.variants(), channel))?;
    Some(renderer(cx, offer, plan, offer.price, localiser).preview(content))
}

/// Whether the offer can be rendered for the channel. Without content its title is used; a message that we send never falls back
/// to the id.
pub(crate) fn check_text(
    cx: &DecisionContext<'_>,
    offer: &Offer,
    localiser: &Localiser<'_>,
) -> Result<(), RenderError> {
    let request = cx.inputs.request;
    let is_sent = request.delivery.uses_outbox();
    let content = localiser.for_offer(offer).content(&offer.content, offer.variants(), &request.channel);
    if let Some((content, _)) = content.filter(|_| !is_sent) {
        // Where sentences may be omitted, a content fails only if nothing is left of it.
        let may_omit = MissingValuePolicy::for_request(request) == MissingValuePolicy::OmitSentence;
        if may_omit && content.has_literal_text() || !content.may_have_placeholders() {
            return Ok(());
        }
    }

    let Renderer { inputs, event, localiser, conditions, fields, on_missing, purpose } =
        renderer(cx, offer, None, offer.price, localiser);
    // Assume that plan placeholders resolve: the offer passes screening only if its plan can be quoted.
    let fields = |name: &str, localiser: &Localiser<'_>| {
        if name.starts_with("plan.") { Some(Operand::text(name)) } else { fields(name, localiser) }
    };
    let renderer = Renderer { inputs, event, localiser, conditions, fields, on_missing, purpose };
    let Some(content) = content else {
        let title = localiser.title(offer);
        let is_id = is_sent && *title.0 == offer.id;
        return if is_id { Err(RenderError::Missing) } else { renderer.title(offer, title).map(drop) };
    };
    let rendered = renderer.content(content)?.content;
    if is_sent && rendered.is_blank() { Err(RenderError::Missing) } else { Ok(()) }
}

/// The agent's script: the offer's script or else its title, followed by the reasons that are available in the same language.
pub fn script(
    cx: &DecisionContext<'_>,
    offer: &Offer,
    plan: Option<&PlanTerms>,
    price: Option<f64>,
    reasons: &[ReasonText],
    localiser: &Localiser<'_>,
) -> String {
    let renderer = renderer(cx, offer, plan, price, localiser);
    let localiser = &renderer.localiser;
    let arm_content = cx
        .arm_for_texts(&offer.id)
        .and_then(|assignment| localiser.arm_content(assignment.arm, &offer.id, offer.variants(), "desk"));
    let mut contents =
        arm_content.into_iter().chain(localiser.content(&offer.content, offer.variants(), "desk"));
    let template = contents.find_map(|(content, language)| Some((content.text_at("script")?, language)));
    let filled = template.and_then(|text| renderer.text(text).ok());
    let mut script = filled.filter(|script| !script.is_empty()).unwrap_or_else(|| {
        let title = renderer.title(offer, localiser.title(offer)).unwrap_or_else(|_| offer.id.to_string());
        [title.trim_end_matches('.'), "."].concat()
    });
    let tags = || reasons.iter().filter_map(|reason| cx.inputs.playbook.tag(reason.tag.as_ref()?));
    let translated = |reason: &ReasonText| {
        if reason.tag.is_none() {
            // A purchase, which is in the language of the other reasons.
            return tags().all(|tag| localiser.can_describe(tag)).then(|| Cow::Owned(reason.text.clone()));
        }
        let tag = cx.inputs.playbook.tag(reason.tag.as_ref()?).filter(|tag| localiser.can_describe(tag))?;
        Some(Cow::Owned(localiser.reason(tag, cx.inputs.tag(tag.number))))
    };
    let reason_texts: SmallVec<Cow<'_, str>, REASONS_MAX> = if localiser.needs_translation() {
        reasons.iter().filter_map(translated).collect()
    } else {
        reasons.iter().map(|reason| Cow::Borrowed(&*reason.text)).collect()
    };
    if !reason_texts.is_empty() {
        let joined = match (&localiser.phrases.and, &reason_texts[..]) {
            (Some(and), [others @ .., last]) if !others.is_empty() => {
                format!("{} {and} {last}", others.join(", "))
            }
            _ => reason_texts.join("; "),
        };
        script.reserve(localiser.phrases.reasons_intro.len() + joined.len() + 3);
        script.extend([" ", &*localiser.phrases.reasons_intro, " ", &joined, "."]);
    }
    script
}

fn renderer<'a>(
    cx: &'a DecisionContext<'_>,
    offer: &'a Offer,
    plan: Option<&'a PlanTerms>,
    price: Option<f64>,
    localiser: &Localiser<'a>,
) -> Renderer<'a, impl Fn(&str, &Localiser<'_>) -> Option<Operand> + use<'a>> {
    let inputs: DecisionInputs<'a> = cx.inputs.with_offer(offer).for_rules_and_texts();
    let localiser = localiser.for_offer(offer);
    let fields = move |name: &str, localiser: &Localiser<'_>| {
        let number = |number: f64| Operand::number(number, localiser.number(number));
        match name {
            PRICE => localiser.price(price?),
            TITLE => Some(Operand::text(&**localiser.title(offer).0)),
            BRACE => Some(Operand::text("{")),
            TARGET => target_of(&inputs, offer).map(number),
            REWARD => reward_of(&inputs, offer).map(number),
            "plan.volume" => Some(number(plan?.volume)),
            "plan.unit" => Some(Operand::text(&*plan?.unit)),
            "plan.price" => plan.map(|plan| {
                Operand::number(
                    plan.price(),
                    localiser.default_locale().minor_units(
                        plan.price_minor,
                        plan.price_decimals,
                        &plan.currency,
                    ),
                )
            }),
            "plan.currency" => Some(Operand::text(&*plan?.currency)),
            "plan.valid_to" => Some(Operand::time(localiser.instant(plan?.valid_to))),
            _ => offer.fixed_term(name).map(number),
        }
    };
    Renderer {
        inputs,
        event: &[],
        localiser,
        conditions: &inputs.playbook.conditions,
        fields,
        on_missing: MissingValuePolicy::for_request(inputs.request),
        purpose: &offer.purpose,
    }
}

/// Converts a tag's value to its API representation.
pub fn external_value(playbook: &Playbook, number: TagNumber, value: &TagValue) -> Value {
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
