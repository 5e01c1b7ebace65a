//! Name resolution and rule compilation, shared by all sections. Failed look-ups are recorded as diagnostics.

use super::references::{ReadsInputs, Recorder};
use super::rule_names::{ContactOrigin, RuleVocabulary};
use super::sites::Site;
use super::times::duration;
use crate::edition::Edition;
use crate::parallel::map_halves;
use crate::source::{Located, Offer, Source, Text};
use crate::text::{DiagnosticSink, FilePosition, typo_correction};
use jiff::tz::TimeZone;
use playbook::base::case_folding::is_same_name;
use playbook::base::nearest::suggest;
use playbook::base::value::{Name, Value};
use playbook::base::version::ClusterVersion;
use playbook::base::zones::find_zone;
use playbook::computed::ComputedTags;
use playbook::conditions::Conditions;
use playbook::placeholder;
use playbook::rules::expr::Expr;
use playbook::rules::{RuleError, Scope, parse};
use playbook::vocabulary::PURPOSES;
use playbook::{
    DataField, DeclaredTags, Dictionary, Formula, LawfulBasis, Rule, Tag, TagNumber, Timestamp, Vocabulary,
};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::Display;
use std::sync::Arc;

/// The symbol tables, a cache of compiled rules, and the diagnostics.
pub struct CompileContext<'a> {
    scope: Scope<'a>,
    dictionary: &'a Dictionary,
    tags: HashMap<&'a str, &'a Tag>,
    /// Tags restricted to certain purposes.
    restricted_tags: HashMap<TagNumber, &'a LawfulBasis>,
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
    /// The tags of formulas and models, once these are compiled.
    pub computed: ComputedTags,
    pub recorder: Recorder,
    rule_vocabulary: RuleVocabulary<'a>,
    pub diagnostics: &'a mut DiagnosticSink,
}

impl<'a> CompileContext<'a> {
    pub fn new(
        source: &'a Source,
        dictionary: &'a Dictionary,
        declared: &'a DeclaredTags,
        vocabulary: &'a Vocabulary,
        diagnostics: &'a mut DiagnosticSink,
    ) -> Self {
        let zone = source.tenant.as_ref().and_then(|tenant| find_zone(&tenant.zone.as_ref()?.value));
        let scope = Scope::from_tags(dictionary, declared.values()).with_zone(zone.unwrap_or(TimeZone::UTC));
        let tags: HashMap<&str, &Tag> = declared.values().map(|tag| (&*tag.id, tag)).collect();
        let bases = declared.values().filter_map(|tag| Some((tag.number, tag.basis.as_deref()?)));
        let restricted_tags = bases.filter(|(_, basis)| !basis.purposes.is_empty()).collect();
        CompileContext {
            scope,
            dictionary,
            tags,
            restricted_tags,
            rules: HashMap::new(),
            formulas: HashMap::new(),
            names: HashSet::new(),
            lists: HashSet::new(),
            vocabulary,
            source,
            conditions: Conditions::new(),
            large_contents: HashMap::new(),
            has_unsubscribe_links: false,
            computed: ComputedTags::default(),
            recorder: Recorder::default(),
            rule_vocabulary: RuleVocabulary::new(source, vocabulary),
            diagnostics,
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

    pub fn error(&mut self, at: FilePosition, message: impl Into<String>, fix: impl Into<String>) {
        self.diagnostics.error(at, message, fix);
    }

    /// Reports a reference to nothing.
    pub fn unresolved(&mut self, at: FilePosition, message: impl Into<String>, fix: impl Into<String>) {
        self.diagnostics.error_with("unknown_name", at, message, fix);
    }

    /// Reports an error and returns `None`.
    pub fn fail<T>(
        &mut self,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) -> Option<T> {
        self.error(at, message, fix);
        None
    }

    pub fn warning(
        &mut self,
        code: &str,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.diagnostics.warning(code, at, message, fix);
    }

    /// Reports an error, which is a warning in a stored playbook.
    pub fn error_unless_stored(&mut self, code: &str, at: FilePosition, what: String, fix: String) {
        self.diagnostics.error_unless_stored(code, at, what, fix);
    }

    /// Reports an error in a text. The first edition allows it, also in a catalogue's offers, whose decisions must replay.
    pub fn text_error(&mut self, code: &str, at: FilePosition, what: String, fix: String) {
        if Edition::from_source(self.source) == Edition::FIRST {
            self.warning(code, at, what, fix);
        } else {
            self.error_unless_stored(code, at, what, fix);
        }
    }

    pub fn require_version(&mut self, at: FilePosition, feature: &str, since: ClusterVersion) {
        self.diagnostics.require_version(at, feature, since);
    }

    pub fn advise(
        &mut self,
        code: &str,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.diagnostics.advise(code, at, message, fix);
    }

    pub fn tag_error(&mut self, at: FilePosition, tag: &str, message: String, fix: String) {
        self.diagnostics.tag_error(at, tag, message, fix);
    }

    /// Resolves a tag, reporting an error if it is not declared.
    pub fn tag(&mut self, id: &Text, label: impl Display) -> Option<&'a Tag> {
        if let Some(tag) = self.find_tag(&id.value) {
            self.refer("tags", &tag.id);
            return Some(tag);
        }
        if self.diagnostics.is_full() {
            return None;
        }
        let fix = self.tag_suggestion(&id.value);
        self.tag_error(id.at, &id.value, format!("{label}: unknown tag {}", id.value), fix);
        None
    }

    /// Like [`CompileContext::tag`], for something that writes the tag.
    pub fn writable_tag(&mut self, id: &Text, label: impl Display) -> Option<&'a Tag> {
        let tag = self.tag(id, &label)?;
        if tag.has_formula {
            return self.fail(
                id.at,
                format!("{label}: tag {} is computed by its formula or model", tag.id),
                "write a tag that it reads",
            );
        }
        Some(tag)
    }

    /// Resolves a tag without reporting an error.
    pub fn find_tag(&self, id: &str) -> Option<&'a Tag> {
        self.tags.get(id).copied()
    }

    /// Whether further advice would be discarded.
    pub fn is_advice_limit_reached(&self) -> bool {
        self.diagnostics.is_advice_limit_reached()
    }

    /// Whether only errors are of interest.
    pub fn is_errors_only(&self) -> bool {
        self.diagnostics.is_errors_only()
    }

    /// The fix for an unknown tag id.
    pub fn tag_suggestion(&self, id: &str) -> String {
        suggest(id, self.tags.keys().copied(), "declare it under tags")
    }

    /// Compiles a rule that has no access to event data.
    pub fn rule(&mut self, text: &Text, site: Site<'_>, label: impl Display) -> Option<Rule> {
        let rule = self.rule_for_origin(ContactOrigin::Internal, text, &label)?;
        self.check_site(&rule, site, text.at, label);
        Some(rule)
    }

    /// Compiles a rule about contacts of the given origin. Results are cached by text, since catalogues repeat their rules.
    pub fn rule_for_origin(
        &mut self,
        origin: ContactOrigin,
        text: &Text,
        label: impl Display,
    ) -> Option<Rule> {
        let compiled = match self.rules.get(&text.value) {
            Some(compiled) => compiled.clone(),
            None if self.diagnostics.is_full() => return None,
            None => {
                let compiled = Rule::compile(&text.value, &self.scope);
                self.rules.insert(text.value.clone(), compiled.clone());
                compiled
            }
        };
        let rule = self.ok_or_report(compiled, text, &label)?;
        self.check_names(&rule, origin, text.at, label);
        Some(rule)
    }

    /// Compiles a rule that may also read an event's data.
    pub fn rule_with_data(
        &mut self,
        text: &Text,
        data: &BTreeMap<Name, DataField>,
        label: impl Display,
    ) -> Option<Rule> {
        self.formula_with_data(Rule::compile, text, data, label)
    }

    /// Reports unknown names in a rule.
    pub fn check_names(&mut self, rule: &Rule, origin: ContactOrigin, at: FilePosition, label: impl Display) {
        if let Some(expr) = rule.rest().filter(|_| !rule.reads_context().is_empty()) {
            self.check_names_in(expr, origin, at, &label);
        }
    }

    fn check_names_in(&mut self, expr: &Expr, origin: ContactOrigin, at: FilePosition, label: &dyn Display) {
        self.refer_to_compared_names(expr);
        for error in self.rule_vocabulary.check(expr, origin) {
            self.report_unknown_name(at, format!("{label}: {}", error.message), error.fix);
        }
    }

    /// Reports an unknown name.
    pub fn report_unknown_name(
        &mut self,
        at: FilePosition,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.diagnostics.report_tolerated("unknown_name", at, message, fix);
    }

    /// Resolves a purpose and reports likely typos, which would bypass consent and caps.
    pub fn purpose(&mut self, text: &Text, label: impl Display) -> Name {
        let is_known = PURPOSES.iter().any(|purpose| is_same_name(purpose, &text.value));
        if let Some(suggestion) = typo_correction(&text.value, PURPOSES).filter(|_| !is_known) {
            let message = format!("{label}: {} is not a known purpose", text.value);
            self.report_unknown_name(text.at, message, format!("did you mean {suggestion}?"));
        }
        self.canonical_purpose(text)
    }

    /// The purpose's canonical spelling: the first one in the playbook.
    pub fn canonical_purpose(&mut self, text: &Text) -> Name {
        let vocabulary = self.vocabulary;
        self.intern(
            vocabulary.purposes.find(&text.value).map_or(text.value.as_str(), |canonical| &**canonical),
        )
    }

    pub fn purpose_of(&mut self, offer: &Offer) -> Name {
        offer.purpose.as_ref().map_or_else(|| "marketing".into(), |text| self.canonical_purpose(text))
    }

    /// Compiles a rule that affects offers of every purpose, and so may not read purpose-restricted tags.
    pub fn rule_for_all_purposes(&mut self, text: &Text, site: Site<'_>, label: &str) -> Option<Rule> {
        let rule = self.rule(text, site, label)?;
        self.check_rule_unrestricted(&rule, text.at, label);
        Some(rule)
    }

    /// Reports purpose-restricted tags that the rule reads.
    pub fn check_rule_unrestricted(&mut self, rule: &Rule, at: FilePosition, label: &str) {
        self.check_tags_unrestricted(rule.reads_tags(), at, label);
    }

    fn check_tags_unrestricted(
        &mut self,
        tags: impl Iterator<Item = TagNumber>,
        at: FilePosition,
        label: &str,
    ) {
        for tag in tags {
            if let Some(basis) = self.restricted_tags.get(&tag).copied() {
                let id = self.dictionary.id(tag).cloned().unwrap_or_default();
                let message = format!("{label}: tag {id} is restricted to {}", basis.purposes.join(", "));
                self.error(at, message, "read it in the rules of offers of that purpose");
            }
        }
    }

    /// The tag's lawful basis, if it excludes this purpose.
    pub fn forbidding_basis(&self, tag: TagNumber, purpose: &str) -> Option<&'a LawfulBasis> {
        self.restricted_tags.get(&tag).copied().filter(|basis| !basis.permits(purpose))
    }

    /// Whether no tag is restricted to certain purposes.
    pub fn has_no_restricted_tags(&self) -> bool {
        self.restricted_tags.is_empty()
    }

    /// Precompiles a catalogue's rules and formulas, on two threads if there are many. Errors are reported when a rule is looked
    /// up.
    pub fn precompile<'b>(
        &mut self,
        rules: impl Iterator<Item = &'b Text>,
        formulas: impl Iterator<Item = &'b Text>,
    ) {
        let distinct = |texts: &mut dyn Iterator<Item = &'b Text>| -> Vec<&'b str> {
            let mut seen = HashSet::new();
            texts.map(|text| text.value.as_str()).filter(|text| seen.insert(*text)).collect()
        };
        let rules = distinct(&mut { rules });
        let formulas = distinct(&mut { formulas });
        let scope = &self.scope;
        self.rules.extend(compile_all(&rules, |text| Rule::compile(text, scope)));
        self.formulas.extend(compile_all(&formulas, |text| Formula::number(text, scope)));
    }

    pub fn optional_rule(
        &mut self,
        text: Option<&Text>,
        site: Site<'_>,
        label: impl Display,
    ) -> Option<Rule> {
        self.rule(text?, site, label)
    }

    /// Compiles a numeric formula that has no access to event data.
    pub fn number_formula(&mut self, text: &Text, site: Site<'_>, label: impl Display) -> Option<Formula> {
        let compiled = match self.formulas.get(&text.value) {
            Some(compiled) => compiled.clone(),
            None if self.diagnostics.is_full() => return None,
            None => {
                let compiled = Formula::number(&text.value, &self.scope);
                self.formulas.insert(text.value.clone(), compiled.clone());
                compiled
            }
        };
        let formula = self.ok_or_report(compiled, text, &label)?;
        if !formula.reads_context().is_empty() {
            self.check_names_in(formula.expr(), ContactOrigin::Internal, text.at, &label);
            self.check_site(&formula, site, text.at, label);
        }
        Some(formula)
    }

    /// Compiles a formula that may also read an event's data. `compile` decides its type.
    pub fn formula_with_data<T: ReadsInputs>(
        &mut self,
        compile: impl FnOnce(&str, &Scope<'_>) -> Result<T, Vec<RuleError>>,
        text: &Text,
        data: &BTreeMap<Name, DataField>,
        label: impl Display,
    ) -> Option<T> {
        let compiled = compile(&text.value, &self.scope.with_data(data));
        let compiled = self.ok_or_report(compiled, text, &label)?;
        self.check_site(&compiled, Site::Customer, text.at, label);
        Some(compiled)
    }

    /// Compiles a formula of an order. `compile` decides its type.
    pub fn order_formula(
        &mut self,
        compile: impl FnOnce(&str, &Scope<'_>) -> Result<Formula, Vec<RuleError>>,
        text: &Text,
        data: &BTreeMap<Name, DataField>,
        label: &str,
    ) -> Option<Formula> {
        let compiled = compile(&text.value, &self.scope.with_data(data));
        let formula = self.ok_or_report(compiled, text, label)?;
        self.check_site(&formula, Site::Order, text.at, label);
        self.check_tags_unrestricted(formula.reads_tags(), text.at, label);
        self.check_names_in(formula.expr(), ContactOrigin::Internal, text.at, &label);
        Some(formula)
    }

    /// Compiles another form of a numeric formula whose errors have been reported.
    pub fn formula_if_valid(&mut self, text: &str) -> Option<Formula> {
        if !self.formulas.contains_key(text) {
            self.formulas.insert(text.to_owned(), Formula::number(text, &self.scope));
        }
        self.formulas[text].as_ref().ok().cloned()
    }

    /// The number of a declared tag.
    pub fn tag_number(&self, id: &str) -> Option<TagNumber> {
        self.find_tag(id).map(|tag| tag.number)
    }

    /// Returns the compiled value and records what it reads, or reports its errors.
    pub fn ok_or_report<T: ReadsInputs>(
        &mut self,
        compiled: Result<T, Vec<RuleError>>,
        text: &Text,
        label: impl Display,
    ) -> Option<T> {
        let at = text.at;
        self.check_functions(&text.value, at, &label);
        self.check_ordering(&text.value, at, &label);
        match compiled {
            Ok(compiled) => {
                self.refer_to_inputs(&compiled, &text.value);
                Some(compiled)
            }
            Err(errors) => {
                for error in errors {
                    self.report_rule_error("invalid_rule", at, &label, error);
                }
                None
            }
        }
    }

    fn report_rule_error(&mut self, code: &str, at: FilePosition, label: &dyn Display, error: RuleError) {
        self.diagnostics.error_with(code, at, format!("{label}: {}", error.message), error.fix);
    }

    /// Reports a function that is too new for the cluster, and a field that only offers have.
    pub fn check_functions(&mut self, rule: &str, at: FilePosition, about: &dyn Display) {
        super::periods::refuse_monthly_price(rule, at, about, self);
        if let Err(fault) = parse::check_version(rule, self.diagnostics.allowed_version(at)) {
            self.report_rule_error("needs_version", at, about, fault);
        }
    }

    /// Warns of a quoted number or version that a rule orders.
    pub fn check_ordering(&mut self, rule: &str, at: FilePosition, about: &dyn Display) {
        if let Some(text) = parse::find_ordered_numeric_text(rule) {
            let message = format!(
                "{about}: '{text}' is ordered as a text, so '10' is below '9' and '5.10' is below '5.9'"
            );
            let fix = "compare numbers, as in number(x) >= 10; for a version, compare its build number or list the versions with `in`";
            self.advise("ordered_text", at, message, fix);
        }
    }

    /// Whether the input at this position may use the features of a version.
    pub fn allows_version(&self, at: FilePosition, version: ClusterVersion) -> bool {
        version <= self.diagnostics.allowed_version(at)
    }

    /// Parses a time with its offset. Reports "no end" while some nodes cannot read it.
    pub fn timestamp(&mut self, text: &str, at: FilePosition) -> Option<Timestamp> {
        if Timestamp::is_no_end(text) {
            self.diagnostics.require_version(at, &format!("the date {text}"), ClusterVersion::V2);
        }
        Timestamp::parse(text)
    }

    /// Reports a filter that is too new for the cluster.
    pub fn check_filters(&mut self, text: &str, at: FilePosition, about: &dyn Display) {
        if let Err(fault) = placeholder::check_version(text, self.diagnostics.allowed_version(at)) {
            self.report_rule_error("needs_version", at, about, fault);
        }
    }

    /// Parses one of a fixed set of keywords.
    pub fn keyword<T: Copy>(
        &mut self,
        text: &Text,
        label: impl Display,
        choices: &[(&'static str, T)],
    ) -> Option<T> {
        if let Some((_, value)) = choices.iter().find(|(name, _)| *name == text.value) {
            return Some(*value);
        }
        let names = Vec::from_iter(choices.iter().map(|(name, _)| *name));
        let fix = suggest(&text.value, names.iter().copied(), &format!("use {}", names.join(", ")));
        self.error(text.at, format!("{label}: {} is not known", text.value), fix);
        None
    }

    /// Parses a duration into milliseconds: `30d`, `12h`, `15m`, `60s`, `2w`.
    pub fn duration(&mut self, text: &Text, label: &str) -> Option<i64> {
        duration(text, label, self.diagnostics)
    }

    /// The channel's canonical spelling, or `None` if the playbook declares channels and this is not among them.
    pub fn canonical_channel(&mut self, name: &str) -> Option<Name> {
        let vocabulary = self.vocabulary;
        let undeclared = (!vocabulary.channels.is_closed).then_some(name);
        let canonical = vocabulary.channels.find(name).map(|canonical| &**canonical).or(undeclared)?;
        self.refer("channels", canonical);
        Some(self.intern(canonical))
    }

    /// Resolves a channel, reporting an error if it is unknown.
    pub fn channel(&mut self, name: &str, at: FilePosition, label: impl Display) -> Option<Name> {
        if let Some(canonical) = self.canonical_channel(name) {
            return Some(canonical);
        }
        let fix = suggest(name, self.vocabulary.channels.iter(), "declare it under channels");
        self.unresolved(at, format!("{label}: unknown channel {name}"), fix);
        None
    }

    /// Interns a name.
    pub fn intern(&mut self, text: &str) -> Name {
        if let Some(name) = self.names.get(text) {
            return Name::clone(name);
        }
        let name: Name = text.into();
        self.names.insert(Name::clone(&name));
        name
    }

    /// Interns a list of names.
    pub fn intern_list(&mut self, names: &[Name]) -> Arc<[Name]> {
        if let Some(list) = self.lists.get(names) {
            return Arc::clone(list);
        }
        let list: Arc<[Name]> = names.into();
        self.lists.insert(Arc::clone(&list));
        list
    }

    /// Checks that a number is within `min..=max`.
    pub fn check_range<T: Copy + PartialOrd + Display>(
        &mut self,
        number: &Located<T>,
        min: T,
        max: T,
        label: impl Display,
    ) -> Option<T> {
        if (min..=max).contains(&number.value) {
            return Some(number.value);
        }
        let message = format!("{label} is {}", number.value);
        self.error(number.at, message, format!("give a number from {min} to {max}"));
        None
    }

    /// Reports duplicate and malformed ids.
    pub fn check_unique<'b>(&mut self, ids: impl IntoIterator<Item = &'b Text>, label: &str) {
        let mut seen: HashMap<&str, FilePosition> = HashMap::new();
        for id in ids {
            if id.value.is_empty() || id.value.len() > 128 || id.value.chars().any(char::is_control) {
                self.error(id.at, format!("{label} has an unusable id"), "give an id of 1 to 128 bytes");
            } else if let Some(other) = seen.insert(&id.value, id.at) {
                self.diagnostics.report_duplicate(&format!("{label} {}", id.value), id.at, other);
            }
        }
    }
}

/// Compiles a key that may be absent. `None` if it is present and wrong.
pub fn optional<W, T>(raw: &Option<W>, compile: impl FnOnce(&W) -> Option<T>) -> Option<Option<T>> {
    raw.as_ref().map_or(Some(None), |raw| compile(raw).map(Some))
}

/// Compiles each text and pairs it with the result.
fn compile_all<T: Send>(
    texts: &[&str],
    compile: impl Fn(&str) -> T + Sync,
) -> impl Iterator<Item = (String, T)> {
    let compile_chunk =
        |texts: &[&str]| texts.iter().map(|text| ((*text).to_owned(), compile(text))).collect::<Vec<_>>();
    map_halves(texts, compile_chunk).into_iter().flatten()
}
