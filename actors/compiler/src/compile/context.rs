//! Name resolution and rule compilation, shared by all sections. Failed look-ups are recorded as diagnostics.

use super::rule_names::{ContactOrigin, RuleWords};
use super::times::duration;
use crate::edition::Edition;
use crate::parallel::in_halves;
use crate::source::{Located, Offer, Source, Text};
use crate::text::{FilePosition, Findings, nearest, typo_of};
use playbook::base::case_folding::is_same_name;
use playbook::base::nearest::suggest;
use playbook::base::value::{Name, Value};
use playbook::conditions::Conditions;
use playbook::placeholder;
use playbook::rules::{RuleError, Scope, parse};
use playbook::vocabulary::PURPOSES;
use playbook::{DataField, Dictionary, Formula, LawfulBasis, Rule, Tag, TagNumber, Vocabulary};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::Display;
use std::sync::Arc;

/// The symbol tables, a cache of compiled rules, and the diagnostics.
pub struct LookUp<'a> {
    scope: Scope<'a>,
    dictionary: &'a Dictionary,
    tags: HashMap<&'a str, &'a Tag>,
    /// Tags restricted to certain purposes.
    bound: HashMap<TagNumber, &'a LawfulBasis>,
    rules: HashMap<String, Result<Rule, Vec<RuleError>>>,
    formulas: HashMap<String, Result<Formula, Vec<RuleError>>>,
    names: HashSet<Name>,
    lists: HashSet<Arc<[Name]>>,
    /// Channels, purposes and owners.
    pub vocabulary: &'a Vocabulary,
    pub source: &'a Source,
    /// The valid conditions of the texts checked so far.
    pub conditions: Conditions,
    /// The large contents compiled so far.
    pub large_contents: HashMap<u64, Value>,
    pub has_unsubscribe_links: bool,
    rule_words: RuleWords<'a>,
    findings: &'a mut Findings,
}

impl<'a> LookUp<'a> {
    pub fn new(
        source: &'a Source,
        dictionary: &'a Dictionary,
        declared: &'a HashMap<TagNumber, Tag>,
        vocabulary: &'a Vocabulary,
        findings: &'a mut Findings,
    ) -> Self {
        let scope = Scope::from_tags(dictionary, declared.values());
        let tags: HashMap<&str, &Tag> = declared.values().map(|tag| (&*tag.id, tag)).collect();
        let bases = declared.values().filter_map(|tag| Some((tag.number, tag.basis.as_deref()?)));
        let bound = bases.filter(|(_, basis)| !basis.purposes.is_empty()).collect();
        LookUp {
            scope,
            dictionary,
            tags,
            bound,
            rules: HashMap::new(),
            formulas: HashMap::new(),
            names: HashSet::new(),
            lists: HashSet::new(),
            vocabulary,
            source,
            conditions: Conditions::new(),
            large_contents: HashMap::new(),
            has_unsubscribe_links: false,
            rule_words: RuleWords::of(source, vocabulary),
            findings,
        }
    }

    pub fn scope(&self) -> &Scope<'a> {
        &self.scope
    }

    pub fn add_audience(&mut self, id: &str, audience: &playbook::audiences::Audience) {
        self.scope.add_audience(id, audience);
    }

    pub fn dictionary(&self) -> &'a Dictionary {
        self.dictionary
    }

    pub fn error(&mut self, at: FilePosition, what: impl Into<String>, fix: impl Into<String>) {
        self.findings.error(at, what, fix);
    }

    /// Reports an error that leaves nothing to compile.
    pub fn fail<T>(
        &mut self,
        at: FilePosition,
        what: impl Into<String>,
        fix: impl Into<String>,
    ) -> Option<T> {
        self.error(at, what, fix);
        None
    }

    pub fn warning(&mut self, at: FilePosition, what: impl Into<String>, fix: impl Into<String>) {
        self.findings.warning(at, what, fix);
    }

    /// Reports an error from `edition` on. It is a warning in earlier editions, and in a stored playbook.
    pub fn error_since(&mut self, edition: Edition, at: FilePosition, what: String, fix: String) {
        if Edition::from_source(self.source) >= edition {
            self.findings.error_unless_stored(at, what, fix);
        } else {
            self.warning(at, what, fix);
        }
    }

    pub fn advise(&mut self, at: FilePosition, what: impl Into<String>, fix: impl Into<String>) {
        self.findings.advise(at, what, fix);
    }

    /// A declared tag.
    pub fn tag(&mut self, id: &Text, about: impl Display) -> Option<&'a Tag> {
        if let Some(tag) = self.tags.get(id.value.as_str()) {
            return Some(tag);
        }
        if self.findings.is_full() {
            return None;
        }
        let fix = suggest(&id.value, self.tags.keys().copied(), "declare it under tags");
        self.error(id.at, format!("{about}: unknown tag {}", id.value), fix);
        None
    }

    /// A tag that may be declared.
    pub fn tag_if_any(&self, id: &str) -> Option<&'a Tag> {
        self.tags.get(id).copied()
    }

    /// Whether further advice would be discarded.
    pub fn has_advised_enough(&self) -> bool {
        self.findings.has_advised_enough()
    }

    /// Whether only errors are of interest.
    pub fn is_errors_only(&self) -> bool {
        self.findings.is_errors_only()
    }

    /// The declared tag whose id is nearly this.
    pub fn nearest_tag(&self, id: &str) -> Option<&'a str> {
        nearest(id, self.tags.keys().copied())
    }

    /// A condition outside events.
    pub fn rule(&mut self, text: &Text, about: impl Display) -> Option<Rule> {
        self.rule_about(ContactOrigin::Ours, text, about)
    }

    /// A condition on contacts. Catalogues repeat themselves, so each text is compiled once.
    pub fn rule_about(&mut self, whose: ContactOrigin, text: &Text, about: impl Display) -> Option<Rule> {
        let compiled = match self.rules.get(&text.value) {
            Some(compiled) => compiled.clone(),
            None if self.findings.is_full() => return None,
            None => {
                let compiled = Rule::compile(&text.value, &self.scope);
                self.rules.insert(text.value.clone(), compiled.clone());
                compiled
            }
        };
        let rule = self.sound(compiled, text, &about)?;
        self.check_words(&rule, whose, text.at, about);
        Some(rule)
    }

    /// A condition on an event and what is known beside it.
    pub fn rule_with_data(
        &mut self,
        text: &Text,
        data: &BTreeMap<Name, DataField>,
        about: impl Display,
    ) -> Option<Rule> {
        let compiled = Rule::compile(&text.value, &self.scope.with_data(data));
        let rule = self.sound(compiled, text, &about)?;
        self.check_words(&rule, ContactOrigin::Ours, text.at, about);
        Some(rule)
    }

    /// Reports unknown names in a rule.
    pub fn check_words(&mut self, rule: &Rule, whose: ContactOrigin, at: FilePosition, about: impl Display) {
        let Some(expr) = rule.rest().filter(|_| !rule.reads_context().is_empty()) else { return };
        for fault in self.rule_words.faults(expr, whose) {
            self.findings.unknown_word(at, format!("{about}: {}", fault.message), fault.fix);
        }
    }

    /// Reports an unknown name.
    pub fn unknown_word(&mut self, at: FilePosition, what: impl Into<String>, fix: impl Into<String>) {
        self.findings.unknown_word(at, what, fix);
    }

    /// A purpose as the playbook writes it. A misspelt one would slip past consent and caps.
    pub fn purpose(&mut self, text: &Text, about: impl Display) -> Name {
        let is_known = PURPOSES.iter().any(|known| is_same_name(known, &text.value));
        if let Some(near) = typo_of(&text.value, PURPOSES).filter(|_| !is_known) {
            let what = format!("{about}: {} is not a known purpose", text.value);
            self.unknown_word(text.at, what, format!("did you mean {near}?"));
        }
        self.canonical_purpose(text)
    }

    /// A purpose in the first spelling that the playbook has.
    pub fn canonical_purpose(&mut self, text: &Text) -> Name {
        let vocabulary = self.vocabulary;
        self.name(vocabulary.purposes.find(&text.value).map_or(text.value.as_str(), |known| &**known))
    }

    pub fn purpose_of(&mut self, offer: &Offer) -> Name {
        offer.purpose.as_ref().map_or_else(|| "marketing".into(), |text| self.canonical_purpose(text))
    }

    /// A condition that steers offers of every purpose.
    pub fn rule_for_all_purposes(&mut self, text: &Text, about: &str) -> Option<Rule> {
        let rule = self.rule(text, about)?;
        self.serves_all_purposes(&rule, text.at, about);
        Some(rule)
    }

    /// Reports purpose-restricted tags that the rule reads.
    pub fn serves_all_purposes(&mut self, rule: &Rule, at: FilePosition, about: &str) {
        self.serve_all_purposes(rule.reads_tags(), at, about);
    }

    fn serve_all_purposes(&mut self, tags: impl Iterator<Item = TagNumber>, at: FilePosition, about: &str) {
        for tag in tags {
            if let Some(basis) = self.bound.get(&tag).copied() {
                let id = self.dictionary.id(tag).cloned().unwrap_or_default();
                let what = format!("{about}: tag {id} is restricted to {}", basis.purposes.join(", "));
                self.error(at, what, "read it in the rules of offers of that purpose");
            }
        }
    }

    /// The tag's lawful basis, if it excludes this purpose.
    pub fn forbidden(&self, tag: TagNumber, purpose: &str) -> Option<&'a LawfulBasis> {
        self.bound.get(&tag).copied().filter(|basis| !basis.permits(purpose))
    }

    /// Whether no tag is bound to purposes.
    pub fn is_unbound(&self) -> bool {
        self.bound.is_empty()
    }

    /// Precompiles a catalogue's rules and formulas, on two threads if there are many. Errors are reported when a rule is looked
    /// up.
    pub fn compile_ahead<'b>(
        &mut self,
        rules: impl Iterator<Item = &'b Text>,
        numbers: impl Iterator<Item = &'b Text>,
    ) {
        let each_once = |texts: &mut dyn Iterator<Item = &'b Text>| -> Vec<&'b str> {
            let mut seen = HashSet::new();
            texts.map(|text| text.value.as_str()).filter(|text| seen.insert(*text)).collect()
        };
        let (rules, numbers) = (each_once(&mut { rules }), each_once(&mut { numbers }));
        let scope = &self.scope;
        self.rules.extend(by_text(&rules, |text| Rule::compile(text, scope)));
        self.formulas.extend(by_text(&numbers, |text| Formula::number(text, scope)));
    }

    /// A condition that may be left out.
    pub fn rule_if_any(&mut self, text: Option<&Text>, about: impl Display) -> Option<Rule> {
        self.rule(text?, about)
    }

    /// A formula outside events.
    pub fn number(&mut self, text: &Text, about: impl Display) -> Option<Formula> {
        let compiled = match self.formulas.get(&text.value) {
            Some(compiled) => compiled.clone(),
            None if self.findings.is_full() => return None,
            None => {
                let compiled = Formula::number(&text.value, &self.scope);
                self.formulas.insert(text.value.clone(), compiled.clone());
                compiled
            }
        };
        let formula = self.sound(compiled, text, &about)?;
        if !formula.reads_context().is_empty() {
            for fault in self.rule_words.faults(formula.expr(), ContactOrigin::Ours) {
                self.findings.unknown_word(text.at, format!("{about}: {}", fault.message), fault.fix);
            }
        }
        Some(formula)
    }

    /// Compiles a formula of any type over customer and event data.
    pub fn thing(&mut self, text: &Text, data: &BTreeMap<Name, DataField>, about: &str) -> Option<Formula> {
        let compiled = Formula::any_type(&text.value, &self.scope.with_data(data));
        let formula = self.sound(compiled, text, about)?;
        self.serve_all_purposes(formula.reads_tags(), text.at, about);
        for fault in self.rule_words.faults(formula.expr(), ContactOrigin::Ours) {
            self.findings.unknown_word(text.at, format!("{about}: {}", fault.message), fault.fix);
        }
        Some(formula)
    }

    /// A formula compiled before and found sound.
    pub fn known_number(&self, text: &str) -> Option<&Formula> {
        self.formulas.get(text)?.as_ref().ok()
    }

    /// The number of a declared tag.
    pub fn known_tag(&self, id: &str) -> Option<TagNumber> {
        self.tag_if_any(id).map(|tag| tag.number)
    }

    /// Reports the faults of what was compiled.
    pub fn sound<T>(
        &mut self,
        compiled: Result<T, Vec<RuleError>>,
        text: &Text,
        about: impl Display,
    ) -> Option<T> {
        let at = text.at;
        self.check_functions(&text.value, at, &about);
        match compiled {
            Ok(compiled) => Some(compiled),
            Err(faults) => {
                for fault in faults {
                    self.error(at, format!("{about}: {}", fault.message), fault.fix);
                }
                None
            }
        }
    }

    /// Reports a function that is too new for the cluster.
    pub fn check_functions(&mut self, rule: &str, at: FilePosition, about: &dyn Display) {
        if let Err(fault) = parse::check_version(rule, self.findings.allowed_version(at)) {
            self.error(at, format!("{about}: {}", fault.message), fault.fix);
        }
    }

    /// Reports a filter that is too new for the cluster.
    pub fn check_filters(&mut self, text: &str, at: FilePosition, about: &dyn Display) {
        if let Err(fault) = placeholder::check_version(text, self.findings.allowed_version(at)) {
            self.error(at, format!("{about}: {}", fault.message), fault.fix);
        }
    }

    /// One of a closed set of words.
    pub fn word<T: Copy>(
        &mut self,
        text: &Text,
        about: impl Display,
        words: &[(&'static str, T)],
    ) -> Option<T> {
        if let Some((_, meaning)) = words.iter().find(|(word, _)| *word == text.value) {
            return Some(*meaning);
        }
        let fix = match nearest(&text.value, words.iter().map(|(word, _)| *word)) {
            Some(near) => format!("did you mean {near}?"),
            None => format!("use {}", words.iter().map(|(word, _)| *word).collect::<Vec<_>>().join(", ")),
        };
        self.error(text.at, format!("{about}: {} is not known", text.value), fix);
        None
    }

    /// A length of time in milliseconds: `30d`, `12h`, `15m`, `60s`, `2w`.
    pub fn duration(&mut self, text: &Text, about: &str) -> Option<i64> {
        duration(text, about, self.findings)
    }

    /// A channel as the playbook writes it; `None`: others are declared.
    pub fn canonical_channel(&mut self, name: &str) -> Option<Name> {
        let vocabulary = self.vocabulary;
        match vocabulary.channels.find(name) {
            Some(known) => Some(self.name(known)),
            None => (!vocabulary.channels.is_closed).then(|| self.name(name)),
        }
    }

    /// A declared channel.
    pub fn channel(&mut self, name: &str, at: FilePosition, about: impl Display) -> Option<Name> {
        if let Some(known) = self.canonical_channel(name) {
            return Some(known);
        }
        let fix = suggest(name, self.vocabulary.channels.iter(), "declare it under channels");
        self.error(at, format!("{about}: unknown channel {name}"), fix);
        None
    }

    /// Interns a name.
    pub fn name(&mut self, text: &str) -> Name {
        if let Some(name) = self.names.get(text) {
            return Name::clone(name);
        }
        let name: Name = text.into();
        self.names.insert(Name::clone(&name));
        name
    }

    /// Interns a list of names.
    pub fn list(&mut self, names: &[Name]) -> Arc<[Name]> {
        if let Some(list) = self.lists.get(names) {
            return Arc::clone(list);
        }
        let list: Arc<[Name]> = names.into();
        self.lists.insert(Arc::clone(&list));
        list
    }

    /// A number within `from..=to`.
    pub fn within(&mut self, number: &Located<f64>, from: f64, to: f64, about: impl Display) -> Option<f64> {
        if (from..=to).contains(&number.value) {
            return Some(number.value);
        }
        let what = format!("{about} is {}", number.value);
        self.error(number.at, what, format!("give a number from {from} to {to}"));
        None
    }

    /// Reports duplicate and malformed ids.
    pub fn unique<'b>(&mut self, ids: impl IntoIterator<Item = &'b Text>, about: &str) {
        let mut seen: HashMap<&str, FilePosition> = HashMap::new();
        for id in ids {
            if id.value.is_empty() || id.value.len() > 128 || id.value.chars().any(char::is_control) {
                self.error(id.at, format!("{about} has an unusable id"), "give an id of 1 to 128 bytes");
            } else if let Some(other) = seen.insert(&id.value, id.at) {
                self.findings.twice(&format!("{about} {}", id.value), id.at, other);
            }
        }
    }
}

/// Compiles a key that may be absent. `None` if it is present and wrong.
pub fn optional<W, T>(written: &Option<W>, compile: impl FnOnce(&W) -> Option<T>) -> Option<Option<T>> {
    written.as_ref().map_or(Some(None), |written| compile(written).map(Some))
}

/// Each text with what it compiles to.
fn by_text<T: Send>(texts: &[&str], compile: impl Fn(&str) -> T + Sync) -> impl Iterator<Item = (String, T)> {
    let each =
        |texts: &[&str]| texts.iter().map(|text| ((*text).to_owned(), compile(text))).collect::<Vec<_>>();
    in_halves(texts, each).into_iter().flatten()
}
