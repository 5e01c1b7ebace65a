//! The tag section: the dictionary grows by what is new, and every declared tag gets its number.

use super::times::duration;
use crate::source::{Source, Tag as WrittenTag, Text};
use crate::text::{FilePosition, Findings};
use playbook::audiences::TAG_PREFIX;
use playbook::base::case_folding::is_same_name;
use playbook::base::nearest::suggest;
use playbook::base::value::Name;
use playbook::dictionary::{Declaration, DictionaryError, ENUM_VALUE_COUNT_MAX};
use playbook::lawful::needs_consent;
use playbook::vocabulary::PURPOSES;
use playbook::{
    Dictionary, LawfulBasis, LawfulBasisKind, Tag, TagGovernance, TagKind, TagNumber, TagTranslation,
    ValueRange,
};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The dictionary with the declared tags; `None` when it can't take them.
pub fn dictionary(source: &Source, old: &Dictionary, findings: &mut Findings) -> Option<Arc<Dictionary>> {
    let mut seen: HashMap<&str, FilePosition> = HashMap::new();
    let mut declared: Vec<(&WrittenTag, TagKind, Vec<Name>)> = Vec::new();
    for tag in &source.tags {
        let id = &tag.id;
        if !is_tag_id(&id.value) {
            findings.error(
                id.at,
                format!("`{}` is not a valid tag id", id.value),
                "use letters, digits and _, a letter first",
            );
        } else if let Some(other) = seen.insert(&id.value, id.at) {
            findings.twice(&format!("tag {}", id.value), id.at, other);
        }
        if let Some(kind) = kind(&tag.kind, &format!("tag {}", id.value), findings) {
            declared.push((tag, kind, values(tag, kind, findings)));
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
            findings.error(FilePosition { file: 0, line: 1 }, error.to_string(), fix);
            None
        }
    }
}

/// The declared tags with their numbers.
pub fn declared(
    source: &Source,
    dictionary: &Dictionary,
    findings: &mut Findings,
) -> HashMap<TagNumber, Tag> {
    let mut tags = HashMap::with_capacity(source.tags.len());
    for written in &source.tags {
        let Some(kind) = TagKind::from_name(&written.kind.value) else { continue };
        let Some(number) = dictionary.number(&written.id.value, kind) else { continue };
        let about = format!("tag {}", written.id.value);
        let age_max_ms = written.max_age.as_ref().and_then(|text| duration(text, &about, findings));
        let id: Name = written.id.value.as_str().into();
        let text = match &written.text {
            Some(text) => text.value.as_str().into(),
            None => id.replace('_', " ").into(),
        };
        let private = written.private;
        let money = written.money.as_ref().filter(|money| money.value);
        if let Some(money) = money.filter(|_| !matches!(kind, TagKind::Int | TagKind::Number)) {
            let what = format!("{about} is money, and of type {}", kind.as_str());
            findings.error(money.at, what, "write type: number, or leave money out");
        }
        let basis = lawful_basis(written, findings).map(Box::new);
        let governance = governance(written, kind, findings).map(Box::new);
        let reason = reason_template(written.reason.as_ref(), &id, findings);
        let translated = written.translations.iter().flatten().map(|(language, words)| {
            let text = words.text.as_ref().map(|text| text.value.as_str().into());
            (
                Name::from(language.as_str()),
                TagTranslation { text, reason: reason_template(words.reason.as_ref(), &id, findings) },
            )
        });
        let translations = translated.collect();
        tags.entry(number).or_insert(Tag {
            id,
            number,
            kind,
            private,
            money: money.is_some(),
            learn: written.learn.as_ref().is_none_or(|learn| learn.value),
            age_max_ms,
            basis,
            governance,
            text,
            reason,
            translations,
            derived: None,
            is_accumulated: false,
        });
    }
    tags
}

/// What is known of a tag besides its values; `None`: the playbook says nothing.
fn governance(written: &WrittenTag, kind: TagKind, findings: &mut Findings) -> Option<TagGovernance> {
    if let Some(range) = &written.range
        && !matches!(kind, TagKind::Int | TagKind::Number)
    {
        let what = format!("tag {} has a range, and is of type {}", written.id.value, kind.as_str());
        findings.error(range.at, what, "write type: int or number, or leave the range out");
    }
    let name = |text: &Option<Text>| text.as_ref().map(|text| Name::from(text.value.as_str()));
    let governance = TagGovernance {
        range: written.range.as_ref().map(|range| ValueRange { from: range.value[0], to: range.value[1] }),
        group: name(&written.group),
        owner_team: name(&written.owner_team),
    };
    (governance != TagGovernance::default()).then_some(governance)
}

/// A tag's lawful basis. Only the ground `consent` names a consent, and it must.
fn lawful_basis(written: &WrittenTag, findings: &mut Findings) -> Option<LawfulBasis> {
    let about = format!("tag {}", written.id.value);
    let Some(word) = &written.basis else {
        if let Some(stray) = written.consent.iter().chain(&written.purposes).next() {
            let what = format!("{about} names a consent or purposes, and no basis");
            findings.error(stray.at, what, "add its lawful basis, such as basis: consent");
        }
        return None;
    };
    let words = LawfulBasisKind::NAMES.map(|(word, _)| word);
    let Some(ground) = LawfulBasisKind::from_name(&word.value) else {
        let fix = suggest(&word.value, words, &format!("use {}", words.join(", ")));
        findings.error(word.at, format!("{about}: {} is not a lawful basis", word.value), fix);
        return None;
    };
    match (ground, &written.consent) {
        (LawfulBasisKind::Consent, None) => findings.error(
            word.at,
            format!("{about} is based on consent, but names no purpose"),
            "add consent: PURPOSE, which customers grant for channel any",
        ),
        (LawfulBasisKind::Consent, Some(purpose)) if !needs_consent(&purpose.value) => {
            let what =
                format!("{about} is based on consent to {}, a purpose that needs no consent", purpose.value);
            findings.error(purpose.at, what, "name another purpose");
        }
        (LawfulBasisKind::Consent, Some(_)) | (_, None) => {}
        (_, Some(purpose)) => findings.error(
            purpose.at,
            format!("{about} names a consent, but its basis is {}", word.value),
            "leave the consent out, or write basis: consent",
        ),
    }
    let known = |text: &Text| PURPOSES.into_iter().find(|known| is_same_name(known, &text.value));
    for purpose in &written.purposes {
        if known(purpose).is_none() {
            let fix = suggest(&purpose.value, PURPOSES, &format!("use {}", PURPOSES.join(", ")));
            findings.error(purpose.at, format!("{about}: unknown purpose {}", purpose.value), fix);
        }
    }
    Some(LawfulBasis {
        kind: ground,
        consent: written.consent.as_ref().map(|purpose| purpose.value.as_str().into()),
        purposes: written.purposes.iter().filter_map(known).map(Name::from).collect(),
    })
}

/// Validates a tag's reason template: it must contain `{{ value }}` and no other placeholder.
fn reason_template(text: Option<&Text>, id: &str, findings: &mut Findings) -> Option<Name> {
    let text = text?;
    let rest = text.value.replace("{{ value }}", "");
    if rest.contains("{{") || rest.len() == text.value.len() {
        let what = format!("the reason of tag {id} must contain {{{{ value }}}} and no other placeholder");
        findings.error(text.at, what, "write a sentence such as \"you use {{ value }} MB\"");
    }
    Some(text.value.as_str().into())
}

/// The type named by a word, or a finding.
pub fn kind(word: &Text, about: &str, findings: &mut Findings) -> Option<TagKind> {
    let kind = TagKind::from_name(&word.value);
    if kind.is_none() {
        let fix = suggest(
            &word.value,
            TagKind::ALL.map(TagKind::as_str),
            &format!("use {}", TagKind::ALL.map(TagKind::as_str).join(", ")),
        );
        findings.error(word.at, format!("{about}: unknown type {}", word.value), fix);
    }
    kind
}

fn values(tag: &WrittenTag, kind: TagKind, findings: &mut Findings) -> Vec<Name> {
    let id = &tag.id;
    match (kind, tag.values.len()) {
        (TagKind::Enum, 0) => {
            findings.error(id.at, format!("tag {} is an enum without values", id.value), "add values: [..]");
        }
        (TagKind::Enum, count) if count > ENUM_VALUE_COUNT_MAX => {
            findings.error(id.at, format!("tag {} has {count} values", id.value), "use a string");
            return Vec::new();
        }
        (TagKind::Enum, _) | (_, 0) => {}
        (_, _) => {
            let what = format!("tag {} has values but is not an enum", id.value);
            findings.error(id.at, what, "write type: enum, or leave the values out");
        }
    }
    let mut seen: HashSet<&str> = HashSet::new();
    for value in &tag.values {
        if !seen.insert(&value.value) {
            let what = format!("tag {} lists {} twice", id.value, value.value);
            findings.error(value.at, what, "keep one of them");
        }
        if value.value.is_empty() || value.value.len() > 256 {
            findings.error(
                value.at,
                format!("tag {} lists an unusable value", id.value),
                "use 1 to 256 bytes",
            );
        }
    }
    tag.values.iter().map(|value| value.value.as_str().into()).collect()
}

fn is_tag_id(id: &str) -> bool {
    let begins = id.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
    begins && id.len() <= 128 && id.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '_')
}
