//! Restricts each partner's offers to its permitted tags. Partners never see customer data; this also keeps them from targeting
//! by it.

use super::context::CompileContext;
use super::extras::audience_min;
use super::texts::tags_read;
use crate::source::{Offer as RawOffer, Source};
use crate::text::FilePosition;
use playbook::base::nearest::suggest;
use playbook::conditions::Syntax;
use playbook::offer::Offer;
use playbook::text_message::collect_texts;
use playbook::{Partner, Rule, TagNumber};

/// The usage of a tag in a condition that was literal text in release 0.2.
const LIQUID_CONDITION: &str = "condition in content";

/// The declared partners, sorted by id.
pub fn partners(source: &Source, cx: &mut CompileContext<'_>) -> Vec<Partner> {
    cx.check_unique(source.partners.iter().map(|partner| &partner.id), "partner");
    let mut partners = Vec::new();
    for raw in &source.partners {
        let label = cx.enter("partners", &raw.id.value);
        let tags = raw.tags.iter().filter_map(|tag| Some(cx.tag(tag, &label)?.number)).collect();
        let audience_min = audience_min(raw.audience_min.as_ref(), &label, cx);
        partners.push(Partner { id: raw.id.value.as_str().into(), tags, audience_min });
    }
    partners
}

/// Checks that an offer reads only what its partner may read. Without declared partners there are no restrictions.
pub fn check(
    offer: &mut Offer,
    raw: &RawOffer,
    partners: &[Partner],
    label: &str,
    cx: &mut CompileContext<'_>,
) {
    let Some(name) = offer.owner.strip_prefix("partner:").filter(|_| !partners.is_empty()) else { return };
    let at = raw.owner.as_ref().map_or(raw.id.at, |owner| owner.at);
    let Some(partner) = partners.iter().find(|partner| *partner.id == *name) else {
        let fix = suggest(
            name,
            partners.iter().map(|partner| &*partner.id),
            "declare it under partners, with the tags it may read",
        );
        cx.unresolved(at, format!("{label}: unknown partner {name}"), fix);
        return;
    };
    cx.refer("partners", name);

    for (tag, at, usage) in tag_reads(offer, raw, cx) {
        if !partner.tags.contains(&tag) {
            let id = cx.dictionary().id(tag).cloned().unwrap_or_default();
            let message = format!("{label}, {usage}: partner {name} may not read tag {id}");
            let fix = format!("remove it, or add it to the tags of partner {name}");
            report_forbidden_read(usage, at, message, fix, cx);
        }
    }
    if offer.rules().any(Rule::reads_responses) {
        cx.error(at, format!("{label}: partner {name} may not read responses"), "leave responded() out");
    }
    if partner.audience_min > 0 {
        let extras = offer.extras.get_or_insert_with(Box::default);
        extras.audience_min = extras.audience_min.max(partner.audience_min);
    }
}

/// Checks that the offer's purpose permits every tag that it reads.
pub fn check_purposes(offer: &Offer, raw: &RawOffer, label: &str, cx: &mut CompileContext<'_>) {
    if cx.has_no_restricted_tags() {
        return;
    }
    for (tag, at, usage) in tag_reads(offer, raw, cx) {
        if let Some(basis) = cx.forbidding_basis(tag, &offer.purpose) {
            let id = cx.dictionary().id(tag).cloned().unwrap_or_default();
            let purposes = basis.purposes.join(", ");
            let message = format!("{label}, {usage}: tag {id} may not be read for {}", offer.purpose);
            let fix = format!("remove it: it is restricted to {purposes}");
            report_forbidden_read(usage, at, message, fix, cx);
        }
    }
}

/// Released playbooks may have a forbidden Liquid condition. The renderer leaves it as literal text.
fn report_forbidden_read(
    usage: &str,
    at: FilePosition,
    message: String,
    fix: String,
    cx: &mut CompileContext<'_>,
) {
    if usage == LIQUID_CONDITION {
        cx.text_error("forbidden_tag", at, format!("{message}, so the block would be sent as it is"), fix);
    } else {
        cx.error(at, message, fix);
    }
}

/// Every tag that the offer reads, with its source position and usage.
fn tag_reads(
    offer: &Offer,
    raw: &RawOffer,
    cx: &mut CompileContext<'_>,
) -> Vec<(TagNumber, FilePosition, &'static str)> {
    let mut reads = Vec::new();
    let rules = [
        (&offer.eligible, &raw.eligible, "eligible"),
        (&offer.applicable, &raw.applicable, "applicable"),
        (&offer.suitable, &raw.suitable, "suitable"),
    ];
    for (rule, text, usage) in rules {
        if let (Some(rule), Some(text)) = (rule, text) {
            reads.extend(rule.reads_tags().map(|tag| (tag, text.at, usage)));
        }
    }
    for text in raw.value.values() {
        let formula = cx.formula_if_valid(&text.value);
        reads.extend(
            formula.iter().flat_map(|formula| formula.reads_tags()).map(|tag| (tag, text.at, "value")),
        );
    }
    for affinity in &raw.affinity {
        reads.extend(cx.tag_number(&affinity.tag.value).map(|tag| (tag, affinity.tag.at, "affinity")));
    }
    let extras = raw.extras.as_deref();
    if let Some(trigger) = extras.and_then(|extras| extras.trigger.as_ref()) {
        let id = trigger.at.value.strip_prefix("t.");
        reads.extend(id.and_then(|id| cx.tag_number(id)).map(|tag| (tag, trigger.at.at, "trigger")));
    }
    if let Some(plan_id) = extras.and_then(|extras| extras.price_plan.as_ref()) {
        let formulas = offer.price_plan().map(|plan| [&plan.volume.formula, &plan.price.formula]);
        let tags = formulas.into_iter().flatten().flat_map(|formula| formula.reads_tags());
        reads.extend(tags.map(|tag| (tag, plan_id.at, "price plan")));
    }
    let variants = extras.into_iter().flat_map(|extras| &extras.variants);
    for content in raw.content.values().chain(variants.flat_map(|variant| variant.content.values())) {
        let mut texts = Vec::new();
        collect_texts(&content.value, &mut texts);
        for text in texts {
            let basic_tags = tags_read(text, Syntax::Basic, &cx.conditions, &|id| cx.tag_number(id));
            for tag in tags_read(text, Syntax::Liquid, &cx.conditions, &|id| cx.tag_number(id)) {
                let usage = if basic_tags.contains(&tag) { "content" } else { LIQUID_CONDITION };
                reads.push((tag, content.at, usage));
            }
        }
    }
    reads
}
