//! Compiles `tags`: extends the dictionary with new tags and assigns each declared tag its number.

use super::times::duration;
use crate::source::{Source, Tag as RawTag, Text};
use crate::text::{DiagnosticSink, FilePosition};
use playbook::audiences::TAG_PREFIX;
use playbook::base::case_folding::is_same_name;
use playbook::base::nearest::suggest;
use playbook::base::value::Name;
use playbook::dictionary::{Declaration, DictionaryError, ENUM_VALUE_COUNT_MAX};
use playbook::lawful::needs_consent;
use playbook::vocabulary::PURPOSES;
use playbook::{
    DeclaredTags, Dictionary, LawfulBasis, LawfulBasisKind, Playbook, Tag, TagGovernance, TagKind,
    TagTranslation, ValueRange,
};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Extends the dictionary with the declared tags. Returns `None` if that exceeds its limits.
pub fn dictionary(
    source: &Source,
    old: &Dictionary,
    diagnostics: &mut DiagnosticSink,
) -> Option<Arc<Dictionary>> {
    let mut seen: HashMap<&str, FilePosition> = HashMap::new();
    let mut declared: Vec<(&RawTag, TagKind, Vec<Name>)> = Vec::new();
    for tag in &source.tags {
        let id = &tag.id;
        if !is_tag_id(&id.value) {
            diagnostics.error(
                id.at,
                format!("`{}` is not a valid tag id", id.value),
                "use letters, digits and _, a letter first",
            );
        } else if let Some(other) = seen.insert(&id.value, id.at) {
            diagnostics.report_duplicate(&format!("tag {}", id.value), id.at, other);
        }
        if let Some(kind) = kind(&tag.kind, &format!("tag {}", id.value), diagnostics) {
            declared.push((tag, kind, values(tag, kind, diagnostics)));
        }
    }
    let declarations =
        declared.iter().map(|(tag, kind, values)| Declaration { id: &tag.id.value, kind: *kind, values });
    let lists = source.audiences.iter().filter(|audience| audience.list);
    let lists: Vec<String> = lists.map(|audience| format!("{TAG_PREFIX}{}", audience.id.value)).collect();
    let reserved = lists.iter().map(|id| Declaration { id, kind: TagKind::Int, values: &[] });
    match old.extended_by(declarations.chain(reserved)) {
        Ok(dictionary) => Some(Arc::new(dictionary)),
        Err(error) => {
            let fix = match error {
                DictionaryError::TooManyValues { .. } => "use a new tag id, or a string",
                _ => "declare fewer tags",
            };
            diagnostics.error(FilePosition::START, error.to_string(), fix);
            None
        }
    }
}

/// The declared tags with their numbers.
pub fn declared(source: &Source, dictionary: &Dictionary, diagnostics: &mut DiagnosticSink) -> DeclaredTags {
    let mut tags = DeclaredTags::default();
    for raw in &source.tags {
        let Some(kind) = TagKind::from_name(&raw.kind.value) else { continue };
        let Some(number) = dictionary.number(&raw.id.value, kind) else { continue };
        let label = format!("tag {}", raw.id.value);
        let age_max_ms = raw.max_age.as_ref().and_then(|text| duration(text, &label, diagnostics));
        let id: Name = raw.id.value.as_str().into();
        let text = match &raw.text {
            Some(text) => text.value.as_str().into(),
            None => id.replace('_', " ").into(),
        };
        let private = raw.private;
        let money = raw.money.as_ref().filter(|money| money.value);
        if let Some(money) = money.filter(|_| !matches!(kind, TagKind::Int | TagKind::Number)) {
            let message = format!("{label} is money, and of type {}", kind.as_str());
            diagnostics.error(money.at, message, "write type: number, or leave money out");
        }
        let basis = lawful_basis(raw, diagnostics).map(Box::new);
        let governance = governance(raw, kind, diagnostics).map(Box::new);
        let reason = reason_template(raw.reason.as_ref(), &id, diagnostics);
        let unexplained = raw.explain.as_ref().filter(|explain| !explain.value);
        if let Some(explain) = unexplained.filter(|_| raw.reason.is_some()) {
            let message = format!("{label} has a reason, which is never given");
            diagnostics.warning(
                "unused_reason",
                explain.at,
                message,
                "remove `explain: false`, or the reason",
            );
        }
        let translated = raw.translations.iter().flatten().map(|(language, translation)| {
            let text = translation.text.as_ref().map(|text| text.value.as_str().into());
            (
                Name::from(language.as_str()),
                TagTranslation {
                    text,
                    reason: reason_template(translation.reason.as_ref(), &id, diagnostics),
                },
            )
        });
        let translations = translated.collect();
        // Only an earlier entry counts, so that the result does not change as the dictionary grows.
        let int_number = dictionary
            .number(&id, TagKind::Int)
            .filter(|int_number| kind == TagKind::Number && *int_number < number);
        tags.entry(number).or_insert(Tag {
            id,
            number,
            kind,
            int_number,
            values: raw
                .values
                .iter()
                .filter_map(|value| dictionary.enum_value(number, &value.value))
                .collect(),
            private,
            personalises: raw.personalises.as_ref().is_some_and(|flag| flag.value),
            owns: owns(raw, kind, diagnostics),
            is_explained: !private && unexplained.is_none(),
            money: money.is_some(),
            learn: raw.learn.as_ref().is_none_or(|learn| learn.value),
            age_max_ms,
            basis,
            governance,
            text,
            reason,
            translations,
            derived: None,
            is_accumulated: false,
            has_formula: raw.formula.is_some() || super::predictions::is_predicted(source, &raw.id),
            coverage: None,
        });
    }
    tags
}

/// Refuses `personalises` for tags that are private, or that are themselves a result of profiling.
pub fn check_personalising(source: &Source, playbook: &Playbook, diagnostics: &mut DiagnosticSink) {
    for raw in &source.tags {
        let Some(flag) = raw.personalises.as_ref().filter(|flag| flag.value) else { continue };
        let Some(tag) = playbook.tag(&raw.id.value) else { continue };

        let mut updates = playbook.events.values().flat_map(|event| &event.updates);
        let is_computed = updates.any(|update| {
            update.change.target_tag() == Some(tag.number) && update.tags().any(|read| read != tag.number)
        });
        let is_stage = playbook.life_cycle.as_ref().is_some_and(|life_cycle| life_cycle.tag == tag.number);
        let problem = if tag.private {
            "it is private"
        } else if playbook.models.iter().any(|model| model.tag == tag.number) {
            "it is a model's output"
        } else if tag.derived.is_some() || tag.is_accumulated || tag.has_formula || is_computed || is_stage {
            "it is derived from events or other tags"
        } else {
            continue;
        };
        let message = format!("tag {} can't have personalises: {problem}", tag.id);
        diagnostics.error(
            flag.at,
            message,
            "leave personalises out; it is for data such as a name or a language",
        );
    }
}

/// Holdings are shown to agents, named in explanations and read for every purpose, so a restricted tag can't be one.
fn owns(raw: &RawTag, kind: TagKind, diagnostics: &mut DiagnosticSink) -> bool {
    let Some(flag) = raw.owns.as_ref().filter(|flag| flag.value) else { return false };
    let (problem, fix) = if kind != TagKind::Text {
        ("it is no string", "write type: string")
    } else if raw.private {
        (
            "it is private, and agents and explanations show what a customer owns",
            "leave one of the two keys out",
        )
    } else if raw.consent.is_some() || !raw.purposes.is_empty() {
        (
            "what a customer owns counts for every purpose, and without consent",
            "write basis: contract, without consent and purposes",
        )
    } else {
        return true;
    };
    diagnostics.error(flag.at, format!("tag {} can't have owns: {problem}", raw.id.value), fix);
    false
}

/// The tag's range, group and owning team, or `None` if the playbook sets none of them.
fn governance(raw: &RawTag, kind: TagKind, diagnostics: &mut DiagnosticSink) -> Option<TagGovernance> {
    if let Some(range) = &raw.range
        && !matches!(kind, TagKind::Int | TagKind::Number)
    {
        let message = format!("tag {} has a range, and is of type {}", raw.id.value, kind.as_str());
        diagnostics.error(range.at, message, "write type: int or number, or leave the range out");
    }
    let name = |text: &Option<Text>| text.as_ref().map(|text| Name::from(text.value.as_str()));
    let governance = TagGovernance {
        range: raw.range.as_ref().map(|range| ValueRange { from: range.value[0], to: range.value[1] }),
        group: name(&raw.group),
        owner_team: name(&raw.owner_team),
    };
    (governance != TagGovernance::default()).then_some(governance)
}

/// Compiles a tag's lawful basis. The key `consent` is required with `basis: consent`, and forbidden otherwise.
fn lawful_basis(raw: &RawTag, diagnostics: &mut DiagnosticSink) -> Option<LawfulBasis> {
    let label = format!("tag {}", raw.id.value);
    let Some(basis_name) = &raw.basis else {
        if let Some(stray) = raw.consent.iter().chain(&raw.purposes).next() {
            let message = format!("{label} names a consent or purposes, and no basis");
            diagnostics.error(stray.at, message, "add its lawful basis, such as basis: consent");
        }
        return None;
    };
    let names = LawfulBasisKind::NAMES.map(|(name, _)| name);
    let Some(basis) = LawfulBasisKind::from_name(&basis_name.value) else {
        let fix = suggest(&basis_name.value, names, &format!("use {}", names.join(", ")));
        diagnostics.error(basis_name.at, format!("{label}: {} is not a lawful basis", basis_name.value), fix);
        return None;
    };
    match (basis, &raw.consent) {
        (LawfulBasisKind::Consent, None) => diagnostics.error(
            basis_name.at,
            format!("{label} is based on consent, but names no purpose"),
            "add consent: PURPOSE, which customers grant for channel any",
        ),
        (LawfulBasisKind::Consent, Some(purpose)) if !needs_consent(&purpose.value) => {
            let message =
                format!("{label} is based on consent to {}, a purpose that needs no consent", purpose.value);
            diagnostics.error(purpose.at, message, "name another purpose");
        }
        (LawfulBasisKind::Consent, Some(_)) | (_, None) => {}
        (_, Some(purpose)) => diagnostics.error(
            purpose.at,
            format!("{label} names a consent, but its basis is {}", basis_name.value),
            "leave the consent out, or write basis: consent",
        ),
    }
    let find_purpose = |text: &Text| PURPOSES.into_iter().find(|purpose| is_same_name(purpose, &text.value));
    for purpose in &raw.purposes {
        if find_purpose(purpose).is_none() {
            let fix = suggest(&purpose.value, PURPOSES, &format!("use {}", PURPOSES.join(", ")));
            diagnostics.error(purpose.at, format!("{label}: unknown purpose {}", purpose.value), fix);
        }
    }
    Some(LawfulBasis {
        kind: basis,
        consent: raw.consent.as_ref().map(|purpose| purpose.value.as_str().into()),
        purposes: raw.purposes.iter().filter_map(find_purpose).map(Name::from).collect(),
    })
}

/// Validates a tag's reason template: it must contain `{{ value }}` and no other placeholder.
fn reason_template(text: Option<&Text>, id: &str, diagnostics: &mut DiagnosticSink) -> Option<Name> {
    let text = text?;
    let rest = text.value.replace("{{ value }}", "");
    if rest.contains("{{") || rest.len() == text.value.len() {
        let message = format!("the reason of tag {id} must contain {{{{ value }}}} and no other placeholder");
        diagnostics.error(text.at, message, "write a sentence such as \"you use {{ value }} MB\"");
    }
    Some(text.value.as_str().into())
}

/// Parses a tag type, reporting an error if it is unknown.
pub fn kind(type_name: &Text, label: &str, diagnostics: &mut DiagnosticSink) -> Option<TagKind> {
    let kind = TagKind::from_name(&type_name.value);
    if kind.is_none() {
        let fix = suggest(
            &type_name.value,
            TagKind::ALL.map(TagKind::as_str),
            &format!("use {}", TagKind::ALL.map(TagKind::as_str).join(", ")),
        );
        diagnostics.error(type_name.at, format!("{label}: unknown type {}", type_name.value), fix);
    }
    kind
}

fn values(tag: &RawTag, kind: TagKind, diagnostics: &mut DiagnosticSink) -> Vec<Name> {
    let id = &tag.id;
    match (kind, tag.values.len()) {
        (TagKind::Enum, 0) => {
            diagnostics.error(
                id.at,
                format!("tag {} is an enum without values", id.value),
                "add values: [..]",
            );
        }
        (TagKind::Enum, count) if count > ENUM_VALUE_COUNT_MAX => {
            diagnostics.error(id.at, format!("tag {} has {count} values", id.value), "use a string");
            return Vec::new();
        }
        (TagKind::Enum, _) | (_, 0) => {}
        (_, _) => {
            let message = format!("tag {} has values but is not an enum", id.value);
            diagnostics.error(id.at, message, "write type: enum, or leave the values out");
        }
    }
    let mut seen: HashSet<&str> = HashSet::new();
    for value in &tag.values {
        if !seen.insert(&value.value) {
            let message = format!("tag {} lists {} twice", id.value, value.value);
            diagnostics.error(value.at, message, "keep one of them");
        }
        if value.value.is_empty() || value.value.len() > 256 {
            diagnostics.error(
                value.at,
                format!("tag {} lists an unusable value", id.value),
                "use 1 to 256 bytes",
            );
        }
    }
    tag.values.iter().map(|value| value.value.as_str().into()).collect()
}

fn is_tag_id(id: &str) -> bool {
    let has_valid_start = id.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
    has_valid_start && id.len() <= 128 && id.chars().all(|ch| ch.is_ascii_alphanumeric() || ch == '_')
}
