//! Detects unknown names in rules: a misspelt field of `c.`, or a value that its field never has.
//!
//! Such a rule evaluates without error but never matches as intended. Case is ignored: `'SMS'` is `sms`. All other fields of `c.` come from
//! the request context and are not declared.

use crate::source::{Source, Text};
use crate::text::typo_correction;
use playbook::base::case_folding::is_same_name;
use playbook::base::decision_request::Direction;
use playbook::fields::{EXTERNAL, MESSAGE, TEXT_FIELDS};
use playbook::offer::OfferKind;
use playbook::rules::RuleError;
use playbook::rules::expr::{Expr, Literal};
use playbook::vocabulary::{NameSet, Vocabulary};
use std::cell::OnceCell;

/// The valid values of the fields of `c.`.
pub struct RuleVocabulary<'a> {
    source: &'a Source,
    vocabulary: &'a Vocabulary,
    directions: NameSet,
    kinds: NameSet,
    providers: NameSet,
    /// Built lazily, since there may be 100,000 offers.
    offers: OnceCell<NameSet>,
    families: OnceCell<NameSet>,
    groups: OnceCell<NameSet>,
}

/// The contacts that a rule applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContactOrigin {
    /// Only contacts made by Rapport, whose offers and owners are declared.
    Internal,
    /// Also contacts made by external tools, whose campaigns are not declared.
    Any,
}

impl<'a> RuleVocabulary<'a> {
    pub fn new(source: &'a Source, vocabulary: &'a Vocabulary) -> Self {
        let channels = source.channels.iter();
        let providers = channels.map(|(name, channel)| {
            channel.provider.as_ref().map_or(name.as_str(), |provider| &provider.value)
        });
        let kinds = OfferKind::ALL.map(OfferKind::as_str).into_iter().chain([MESSAGE, EXTERNAL]);
        RuleVocabulary {
            source,
            vocabulary,
            directions: NameSet::from_names([Direction::Inbound.as_str(), Direction::Outbound.as_str()]),
            kinds: NameSet::from_names(kinds),
            providers: NameSet::from_names(providers),
            offers: OnceCell::new(),
            families: OnceCell::new(),
            groups: OnceCell::new(),
        }
    }

    /// Returns an error for each misspelt field of `c.` and each impossible value in the expression.
    pub fn check(&self, expr: &Expr, origin: ContactOrigin) -> Vec<RuleError> {
        let mut errors = Vec::new();
        let includes_external = origin == ContactOrigin::Any || mentions_external_kind(expr);
        expr.visit(&mut |node| {
            if let Expr::Context(path) | Expr::HasContext(path) = node {
                errors.extend(misspelt_field(path));
            }
            for (field, text) in text_comparisons(node) {
                let is_free_form = includes_external && matches!(field, "offer" | "owner");
                errors.extend(self.check_value(field, text).filter(|_| !is_free_form));
            }
        });
        errors.dedup();
        errors
    }

    fn check_value(&self, field: &str, text: &str) -> Option<RuleError> {
        let list = self.valid_values(field)?;
        if list.find(text).is_some() {
            return None;
        }
        let fix = match field {
            "owner" => format!("{}; for all partners write c.owner != 'own'", list.suggestion(text)),
            "offer" => {
                format!("{}; for another tool's campaign add c.kind == '{EXTERNAL}'", list.suggestion(text))
            }
            _ => list.suggestion(text),
        };
        Some(RuleError { message: format!("c.{field} is never '{text}'"), fix })
    }

    /// The valid values of a field, or `None` if any value is allowed.
    fn valid_values(&self, field: &str) -> Option<&NameSet> {
        let declares_channels = self.vocabulary.channels.is_closed;
        match field {
            "purpose" => Some(&self.vocabulary.purposes),
            "owner" => Some(&self.vocabulary.owners),
            "channel" => declares_channels.then_some(&self.vocabulary.channels),
            "provider" => declares_channels.then_some(&self.providers),
            "direction" => Some(&self.directions),
            "kind" => Some(&self.kinds),
            "offer" => Some(self.offers.get_or_init(|| {
                let journeys = self.source.journeys.iter().map(|journey| &journey.id);
                values_or_empty(self.source.offers.iter().map(|offer| &offer.id).chain(journeys))
            })),
            "family" => Some(self.families.get_or_init(|| values_or_empty(self.source.families()))),
            "group" => Some(self.groups.get_or_init(|| values_or_empty(self.source.groups()))),
            _ => None,
        }
    }
}

/// The texts with which an expression compares this field of `c.`.
pub fn compared_texts(expr: &Expr, field: &str) -> Vec<String> {
    let mut texts = Vec::new();
    expr.visit(&mut |node| {
        let comparisons = text_comparisons(node).into_iter().filter(|(name, _)| *name == field);
        texts.extend(comparisons.map(|(_, text)| text.to_owned()));
    });
    texts
}

/// Lists the values plus the empty string: a contact without an offer has no family or group.
fn values_or_empty<'a>(texts: impl Iterator<Item = &'a Text>) -> NameSet {
    NameSet::from_names(texts.map(|text| text.value.as_str()).chain([""]))
}

/// The `(field, text)` pairs where this node compares a field of `c.` with a text by `==`, `!=` or `in`.
fn text_comparisons(node: &Expr) -> Vec<(&str, &str)> {
    match node {
        Expr::Compare(comparison, left, right) if comparison.is_equality() => match (&**left, &**right) {
            (Expr::Context(field), Expr::Literal(literal))
            | (Expr::Literal(literal), Expr::Context(field)) => {
                text_of(literal).into_iter().map(|text| (&**field, text)).collect()
            }
            _ => Vec::new(),
        },
        Expr::In(inner, literals) => match &**inner {
            Expr::Context(field) => {
                literals.iter().filter_map(text_of).map(|text| (&**field, text)).collect()
            }
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

fn text_of(literal: &Literal) -> Option<&str> {
    match literal {
        Literal::Text(text) => Some(text),
        _ => None,
    }
}

/// Whether a rule compares `c.kind` with the kind of external contacts.
fn mentions_external_kind(expr: &Expr) -> bool {
    expr.any_node(|node| {
        text_comparisons(node).iter().any(|(field, text)| *field == "kind" && is_same_name(text, EXTERNAL))
    })
}

fn misspelt_field(path: &str) -> Option<RuleError> {
    if TEXT_FIELDS.contains(&path) {
        return None;
    }
    let suggestion = typo_correction(path, TEXT_FIELDS)?;
    let fix = format!(
        "did you mean c.{suggestion}? A field of your own context needs a name less like it, such as c.session.{path}"
    );
    Some(RuleError { message: format!("there is no c.{path}"), fix })
}

#[cfg(test)]
mod tests {
    use crate::compile::tests::{EVENTS, OFFERS, TAGS};
    use crate::compile::{CompiledPlaybook, compile, compile_stored, from_canonical, id_of};
    use playbook::{Diagnostic, Dictionary};

    /// The valid test playbook, with this rule as its cap's `match`.
    fn files(rule: &str) -> Vec<(String, String)> {
        let offers = OFFERS.replace("c.purpose == 'marketing'\", subject", &format!("{rule}\", subject"));
        [("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", &offers)]
            .map(|(name, text)| (name.to_owned(), text.to_owned()))
            .to_vec()
    }

    fn compile_with_rule(rule: &str) -> Result<CompiledPlaybook, Vec<Diagnostic>> {
        compile(&files(rule), &Dictionary::default())
    }

    #[test]
    fn an_unknown_name_in_a_rule_is_an_error_with_a_suggestion() {
        let check = |rule: &str, message: &str, fix: &str| {
            let diagnostics = compile_with_rule(rule).expect_err(rule);
            let found: Vec<String> = diagnostics
                .iter()
                .filter(|diagnostic| diagnostic.message.starts_with("cap month4: "))
                .map(ToString::to_string)
                .collect();
            assert!(
                found.len() == 1 && found[0].contains(message) && found[0].contains(fix),
                "{rule}: {found:?}"
            );
        };
        check("c.purpos == 'marketing'", "there is no c.purpos", "did you mean c.purpose?");
        check("has(c.chanell)", "there is no c.chanell", "did you mean c.channel?");
        check("c.purpose == 'marketting'", "c.purpose is never 'marketting'", "did you mean marketing?");
        check("'smss' != c.channel", "c.channel is never 'smss'", "did you mean sms?");
        check("c.channel in ['sms', 'fax']", "c.channel is never 'fax'", "known values are app, sms");
        check("c.owner == 'partner'", "c.owner is never 'partner'", "c.owner != 'own'");
        check("c.family == 'data-plam'", "c.family is never 'data-plam'", "did you mean data-plan?");
        check("c.group == 'groth'", "c.group is never 'groth'", "did you mean growth?");
        check("c.offer == 'data-x'", "c.offer is never 'data-x'", "did you mean data-xl?");
        check("c.kind == 'ofer'", "c.kind is never 'ofer'", "did you mean offer?");
        check("c.direction == 'outgoing'", "c.direction is never 'outgoing'", "did you mean outbound?");
        check("c.provider == 'smsc'", "c.provider is never 'smsc'", "did you mean sms?");
        check("t.contract == 'prepayd'", "'prepayd' is not a value of t.contract", "did you mean 'prepaid'?");
    }

    #[test]
    fn a_pause_of_an_unknown_purpose_is_an_error() {
        let check = |purpose: &str, expected: Option<&str>| {
            let pauses = format!("pauses: [{{id: calm, when: \"t.age > 90\", purposes: [{purpose}]}}]\n");
            let files = [files("true"), vec![("pauses.yaml".to_owned(), pauses)]].concat();
            let compiled = compile(&files, &Dictionary::default());
            let found = compiled
                .err()
                .map(|diagnostics| diagnostics.iter().map(ToString::to_string).collect::<String>());
            assert_eq!(found.is_some(), expected.is_some(), "{purpose}: {found:?}");
            assert!(found.unwrap_or_default().contains(expected.unwrap_or_default()), "{purpose}");
        };
        check("marketting", Some("pause calm: nothing has the purpose marketting; did you mean marketing?"));
        check("Marketing", None);
    }

    #[test]
    fn spelling_variants_and_free_form_names_are_accepted() {
        for rule in [
            "c.Purpose == ' Marketing'",
            "c.channel in ['SMS', 'App']",
            "c.owner == 'Partner:acme'",
            "t.contract == 'PREPAID'",
            "c.place == 'shop' && c.link == 'x' && c.session.purpos == 'y' && c.order > 3",
            "c.line == 'l1' || c.placement == 'top'",
            "c.kind == 'external' && c.owner == 'classic' && c.offer == 'spring'",
            "c.kind == 'message' || c.family == ''",
        ] {
            let found = compile_with_rule(rule).map(|_| ()).map_err(|found| format!("{found:#?}"));
            assert_eq!(found, Ok(()), "{rule}");
        }
    }

    #[test]
    fn a_stored_playbook_with_an_unknown_name_still_opens_and_reports_the_rule() {
        let files = files("c.purpos == 'marketing'");
        let stored =
            compile_stored(&files, &Dictionary::default()).expect("stored playbooks tolerate unknown names");
        assert_eq!(Some(&stored.playbook.id), id_of(&files).as_ref());
        let opened = from_canonical(&stored.canonical, &Dictionary::default()).expect("valid canonical form");
        assert_eq!(opened.id, stored.playbook.id);
        for playbook in [&stored.playbook, &opened] {
            let [found] = &playbook.unknown_name_warnings[..] else {
                panic!("{:?}", playbook.unknown_name_warnings)
            };
            assert_eq!(found.message, "cap month4: there is no c.purpos");
        }
        assert!(
            compile_with_rule("c.purpose == 'marketing'")
                .expect("valid playbook")
                .playbook
                .unknown_name_warnings
                .is_empty()
        );
    }
}
