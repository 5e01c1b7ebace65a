//! Restricts each partner's offers to its permitted tags. Partners never see customer data; this also keeps them from targeting
//! by it.

use super::context::CompileContext;
use super::extras::audience_min;
use super::texts::tags_read;
use crate::source::{Offer as WrittenOffer, Source};
use crate::text::FilePosition;
use playbook::base::nearest::suggest;
use playbook::offer::Offer;
use playbook::text_message::collect_texts;
use playbook::{Partner, Rule, TagNumber};

/// The declared partners, sorted by id.
pub fn partners(source: &Source, look_up: &mut CompileContext<'_>) -> Vec<Partner> {
    look_up.check_unique(source.partners.iter().map(|partner| &partner.id), "partner");
    let mut partners = Vec::new();
    for written in &source.partners {
        let about = format!("partner {}", written.id.value);
        let tags = written.tags.iter().filter_map(|tag| Some(look_up.tag(tag, &about)?.number)).collect();
        let audience_min = audience_min(written.audience_min.as_ref(), &about, look_up);
        partners.push(Partner { id: written.id.value.as_str().into(), tags, audience_min });
    }
    partners
}

/// Checks what an offer reads against what its owner may. Where no partners are declared, all may read everything.
pub fn check(
    offer: &mut Offer,
    written: &WrittenOffer,
    partners: &[Partner],
    about: &str,
    look_up: &mut CompileContext<'_>,
) {
    let Some(name) = offer.owner.strip_prefix("partner:").filter(|_| !partners.is_empty()) else { return };
    let at = written.owner.as_ref().map_or(written.id.at, |owner| owner.at);
    let Some(partner) = partners.iter().find(|partner| *partner.id == *name) else {
        let fix = suggest(
            name,
            partners.iter().map(|partner| &*partner.id),
            "declare it under partners, with the tags it may read",
        );
        look_up.error(at, format!("{about}: unknown partner {name}"), fix);
        return;
    };
    for (tag, at, part) in read_tags(offer, written, look_up) {
        if !partner.tags.contains(&tag) {
            let id = look_up.dictionary().id(tag).cloned().unwrap_or_default();
            let what = format!("{about}, {part}: partner {name} may not read tag {id}");
            look_up.error(at, what, format!("remove it, or add it to the tags of partner {name}"));
        }
    }
    if [&offer.eligible, &offer.applicable, &offer.suitable].into_iter().flatten().any(Rule::reads_responses)
    {
        look_up.error(at, format!("{about}: partner {name} may not read responses"), "leave responded() out");
    }
    if partner.audience_min > 0 {
        let extras = offer.extras.get_or_insert_with(Box::default);
        extras.audience_min = extras.audience_min.max(partner.audience_min);
    }
}

/// Checks that what an offer reads may be read for its purpose.
pub fn check_purposes(offer: &Offer, written: &WrittenOffer, about: &str, look_up: &mut CompileContext<'_>) {
    if look_up.has_no_restricted_tags() {
        return;
    }
    for (tag, at, part) in read_tags(offer, written, look_up) {
        if let Some(basis) = look_up.forbidding_basis(tag, &offer.purpose) {
            let id = look_up.dictionary().id(tag).cloned().unwrap_or_default();
            let purposes = basis.purposes.join(", ");
            let what = format!("{about}, {part}: tag {id} may not be read for {}", offer.purpose);
            look_up.error(at, what, format!("remove it: it is restricted to {purposes}"));
        }
    }
}

/// Every tag the offer reads, with its place in the files and what it is read for.
fn read_tags(
    offer: &Offer,
    written: &WrittenOffer,
    look_up: &CompileContext<'_>,
) -> Vec<(TagNumber, FilePosition, &'static str)> {
    let mut read = Vec::new();
    let rules = [
        (&offer.eligible, &written.eligible, "eligible"),
        (&offer.applicable, &written.applicable, "applicable"),
        (&offer.suitable, &written.suitable, "suitable"),
    ];
    for (rule, text, part) in rules {
        if let (Some(rule), Some(text)) = (rule, text) {
            read.extend(rule.reads_tags().map(|tag| (tag, text.at, part)));
        }
    }
    for text in written.value.values() {
        let formula = look_up.cached_formula(&text.value);
        read.extend(formula.into_iter().flat_map(|it| it.reads_tags()).map(|tag| (tag, text.at, "value")));
    }
    for affinity in &written.affinity {
        read.extend(look_up.tag_number(&affinity.tag.value).map(|tag| (tag, affinity.tag.at, "affinity")));
    }
    let extras = written.extras.as_deref();
    if let Some(trigger) = extras.and_then(|extras| extras.trigger.as_ref()) {
        let id = trigger.at.value.strip_prefix("t.");
        read.extend(id.and_then(|id| look_up.tag_number(id)).map(|tag| (tag, trigger.at.at, "trigger")));
    }
    if let Some(named) = extras.and_then(|extras| extras.price_plan.as_ref()) {
        let plan = offer.extras.as_ref().and_then(|extras| extras.price_plan.as_deref());
        let formulas = plan.map(|plan| [&plan.volume.formula, &plan.price.formula]);
        let tags = formulas.into_iter().flatten().flat_map(|formula| formula.reads_tags());
        read.extend(tags.map(|tag| (tag, named.at, "price plan")));
    }
    let variants = extras.into_iter().flat_map(|extras| &extras.variants);
    for content in written.content.values().chain(variants.flat_map(|it| it.content.values())) {
        let mut texts = Vec::new();
        collect_texts(&content.value, &mut texts);
        let tags = texts
            .into_iter()
            .flat_map(|text| tags_read(text, &look_up.conditions, &|id| look_up.tag_number(id)));
        read.extend(tags.map(|tag| (tag, content.at, "content")));
    }
    read
}
