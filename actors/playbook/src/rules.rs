//! Rules and formulas: a subset of CEL, checked against the tag dictionary and lowered to flat typed predicates.
//!
//! Logic is three-valued, and a missing tag is unknown: `false && unknown` is false, `true || unknown` is true, and all other
//! operations propagate unknown. `has(t.x)` tests for presence.

//!
//! The pipeline: parsing ([`parse`]), type checking (`check`, [`expr`]), lowering (`lower`), evaluation (`eval`) and explanation of
//! failures ([`explain`]).

pub mod parse;
pub mod expr;
pub mod functions;
mod check;
mod lower;
mod eval;
pub mod explain;
pub mod inputs_map;

use crate::audiences::Audience;
use crate::base::arithmetic::Arithmetic;
use crate::base::timestamp::Timestamp;
use crate::base::value::{Name, Value};
use crate::base::version::ClusterVersion;
use crate::dictionary::{Dictionary, TagKind, TagNumber, TagValue};
use crate::fields::{STORED_CONTACT_FIELDS, is_origin_path};
use crate::{DataField, Tag};
pub use explain::Condition;
pub use expr::{Comparison, Literal, PastResponse};
use jiff::tz::TimeZone;
pub use lower::{Predicate, Test};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// The limit on expression nodes in an audience's rule. Audiences that reference each other could otherwise grow exponentially, and nest
/// deeply.
const AUDIENCE_NODES_MAX: usize = 400;

/// The inputs of rule evaluation, supplied by the caller.
pub trait RuleInputs {
    /// `t.x`: the customer's tag, `None` when missing, stale or not to be used.
    fn tag(&self, _tag: TagNumber) -> Option<&TagValue> {
        None
    }
    /// `c.x`: a field of the contact or of the context, by its dotted path.
    fn context(&self, _path: &str) -> Option<Scalar<'_>> {
        None
    }
    /// `data.x`: a field of the event being applied; outside events there is none.
    fn data(&self, _path: &str) -> Option<Scalar<'_>> {
        None
    }
    /// `event.time`; outside events there is none.
    fn event_time(&self) -> Option<Timestamp> {
        None
    }
    /// A replay returns the arithmetic of its decision.
    fn arithmetic(&self) -> Arithmetic {
        Arithmetic::Decimal
    }
    /// `owns('x')`: whether the customer owns the product.
    fn owns(&self, _product: &str) -> bool {
        false
    }
    /// For affinities: whether the product is among the customer's latest purchases, and these may be used.
    fn has_bought(&self, _product: &str) -> bool {
        false
    }
    /// `responded(..)`; `None` where there is no customer, or its behaviour may not be used.
    fn responded(&self, _past: &PastResponse) -> Option<bool> {
        None
    }
    /// The customer's zone; `None`: the tenant's.
    fn zone(&self) -> Option<TimeZone> {
        None
    }
    /// `now()`.
    fn now(&self) -> Timestamp;
}

/// A value during rule evaluation. Numbers are finite.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Scalar<'a> {
    Bool(bool),
    Int(i64),
    /// Any other number.
    Number(f64),
    Text(&'a str),
    /// A declared name, such as a channel or purpose. It is compared ignoring case and whitespace.
    Name(&'a str),
    Time(Timestamp),
}

impl<'a> Scalar<'a> {
    /// Returns `None` for lists, objects and null, which rules cannot compare.
    pub fn from_value(value: &'a Value) -> Option<Scalar<'a>> {
        match value {
            Value::Bool(value) => Some(Scalar::Bool(*value)),
            Value::Int(value) => Some(Scalar::Int(*value)),
            Value::Number(value) => Some(Scalar::Number(*value)),
            Value::Text(value) => Some(Scalar::Text(value)),
            Value::Null | Value::List(_) | Value::Map(_) => None,
        }
    }
}

/// The result of a rule, with the reason if it did not pass.
#[derive(Clone, Debug, PartialEq)]
pub enum Verdict {
    Pass,
    /// A predicate is false.
    Fail {
        /// The predicate as its author wrote it: `t.age >= 18`.
        needed: String,
        /// The actual values, such as `t.age is 16`. Private tags are redacted.
        actual: String,
    },
    /// Unknown: this tag (or context field) is missing.
    Missing {
        /// `t.age`
        name: String,
    },
}

/// The names that a rule may reference.
#[derive(Clone, Debug)]
pub struct Scope<'a> {
    dictionary: &'a Dictionary,
    tags: Arc<HashMap<&'a str, (TagNumber, TagKind)>>,
    private: Arc<HashSet<TagNumber>>,
    data: Option<&'a BTreeMap<Name, DataField>>,
    audiences: Arc<BTreeMap<Name, expr::Expr>>,
    zone: TimeZone,
    has_origin: bool,
    has_record: bool,
}

impl<'a> Scope<'a> {
    /// A scope without tags, in which only `c.*` and functions are available.
    pub fn new(dictionary: &'a Dictionary) -> Self {
        Scope {
            dictionary,
            tags: Arc::default(),
            private: Arc::default(),
            data: None,
            audiences: Arc::default(),
            zone: TimeZone::UTC,
            has_origin: false,
            has_record: false,
        }
    }

    /// A scope with these tags, preserving which are private.
    pub fn from_tags(dictionary: &'a Dictionary, tags: impl IntoIterator<Item = &'a Tag>) -> Self {
        tags.into_iter().fold(Scope::new(dictionary), |scope, tag| {
            if tag.private {
                scope.with_private_tag(&tag.id, tag.kind)
            } else {
                scope.with_tag(&tag.id, tag.kind)
            }
        })
    }

    /// Sets the tenant's zone, in which dates are read.
    #[must_use]
    pub fn with_zone(self, zone: TimeZone) -> Self {
        Scope { zone, ..self }
    }

    /// Adds the [fields of a contact's origin](crate::fields::ORIGIN_FIELDS).
    #[must_use]
    pub fn with_origin(self) -> Self {
        Scope { has_origin: true, ..self }
    }

    /// Adds `data.<path>` for any field of a source's record.
    #[must_use]
    pub fn with_record(self) -> Self {
        Scope { has_record: true, ..self }
    }

    /// Adds `t.<id>`, if the dictionary has it with this type.
    #[must_use]
    pub fn with_tag(mut self, id: &'a str, kind: TagKind) -> Self {
        if let Some(number) = self.dictionary.number(id, kind) {
            Arc::make_mut(&mut self.tags).insert(id, (number, kind));
        }
        self
    }

    /// Adds `t.<id>` as a tag that messages never name.
    #[must_use]
    pub fn with_private_tag(mut self, id: &'a str, kind: TagKind) -> Self {
        if let Some(number) = self.dictionary.number(id, kind) {
            Arc::make_mut(&mut self.private).insert(number);
        }
        self.with_tag(id, kind)
    }

    /// Adds `in_audience('<id>')`.
    pub fn add_audience(&mut self, id: &str, audience: &Audience) {
        let expr = match audience {
            Audience::List(tag) => expr::Expr::InListAudience(*tag),
            Audience::Rule { expr, .. } => expr.clone(),
        };
        Arc::make_mut(&mut self.audiences).insert(id.into(), expr);
    }

    /// Extends the scope for an event's updates, with `data.<field>` and `event.time`.
    pub fn with_data(&self, data: &'a BTreeMap<Name, DataField>) -> Scope<'a> {
        Scope { data: Some(data), ..self.clone() }
    }
}

/// A compile error in a rule, without a source position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleError {
    pub message: String,
    /// The suggested fix.
    pub fix: String,
}

impl RuleError {
    /// For a feature that some nodes may not support yet.
    pub fn needs_version(feature: &str, since: ClusterVersion) -> RuleError {
        RuleError {
            message: format!("{feature} needs cluster version {}", since.0),
            fix: "finish the upgrade with `rapport cluster finalize`, then submit it again".into(),
        }
    }
}

/// A compiled condition. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Rule(Arc<CompiledExpr<lower::LoweredRule>>);

/// A compiled formula. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Formula(Arc<CompiledExpr<expr::Expr>>);

/// Executable code with its static properties.
#[derive(Debug)]
struct CompiledExpr<C> {
    code: C,
    properties: RuleProperties,
}

/// The static properties of a rule or formula. Kept small, since a catalogue may have a hundred thousand.
#[derive(Debug)]
struct RuleProperties {
    text: Box<str>,
    /// `None` if the only inputs are the predicates' tags, and none of them is private.
    reads: Option<Box<RuleDependencies>>,
}

/// The inputs that a rule or formula reads.
#[derive(Debug, Default, PartialEq)]
struct RuleDependencies {
    tags: Box<[TagNumber]>,
    private: Box<[TagNumber]>,
    context: Box<[Name]>,
    products: bool,
    responses: bool,
}

impl Audience {
    /// Parses and type-checks an audience's rule.
    pub fn compile(text: &str, scope: &Scope<'_>) -> Result<Audience, Vec<RuleError>> {
        let tree = parse::parse(text).map_err(|error| vec![error])?;
        let expr = check::condition(&tree, scope)?;
        let reads = RuleDependencies::from_expr(&expr, scope);
        let mut size = 0;
        expr.visit(&mut |_| size += 1);
        let (message, fix) = match reads.context.first() {
            Some(path) => {
                (format!("c.{path} is not a property of a customer"), "read it in the offer's rule")
            }
            None if size > AUDIENCE_NODES_MAX => (
                format!("it has more than {AUDIENCE_NODES_MAX} parts, with the audiences that it names"),
                "shorten it, or import a list",
            ),
            None => {
                let text = Name::from(text);
                let public_text = if reads.private.is_empty() {
                    Name::clone(&text)
                } else {
                    explain::REDACTED_CONDITION.into()
                };
                return Ok(Audience::Rule { expr, text, public_text });
            }
        };
        Err(vec![RuleError { message, fix: fix.into() }])
    }
}

impl Rule {
    /// Parses and type-checks a condition.
    pub fn compile(text: &str, scope: &Scope<'_>) -> Result<Rule, Vec<RuleError>> {
        let tree = parse::parse(text).map_err(|error| vec![error])?;
        let expr = check::condition(&tree, scope)?;
        let reads = RuleDependencies::from_expr(&expr, scope);
        let code = lower::lower(expr);
        let is_covered_by_predicates = reads.private.is_empty() && code.rest.is_none();
        let properties = RuleProperties::new(text, (!is_covered_by_predicates).then_some(reads));
        Ok(Rule(Arc::new(CompiledExpr { code, properties })))
    }

    /// Evaluates the rule. Returns `None` if the result is unknown because a tag or field is missing.
    pub fn holds(&self, inputs: &impl RuleInputs) -> Option<bool> {
        self.0.code.holds(inputs)
    }

    /// Whether the rule holds, and if not, why. Costs nothing more than [`Rule::holds`] when it does.
    pub fn check(&self, inputs: &impl RuleInputs, dictionary: &Dictionary) -> Verdict {
        match self.holds(inputs) {
            Some(true) => Verdict::Pass,
            _ => explain::explain(
                &self.0.code,
                inputs,
                &explain::ExprFormatter::new(dictionary, self.0.properties.private()),
            ),
        }
    }

    /// Comparisons of one tag each, all of which must hold.
    pub fn predicates(&self) -> &[Predicate] {
        &self.0.code.predicates
    }

    /// The part of the rule that is not covered by its predicates.
    #[inline]
    pub fn rest(&self) -> Option<&expr::Expr> {
        self.0.code.rest.as_deref()
    }

    /// Tags the rule reads, each once.
    pub fn reads_tags(&self) -> impl Iterator<Item = TagNumber> {
        let recorded: &[TagNumber] = self.0.properties.reads.as_ref().map_or(&[], |reads| &reads.tags);
        let predicates = if self.0.properties.reads.is_none() { self.predicates() } else { &[] };
        let first_use = |(ix, predicate): (usize, &Predicate)| {
            let before = &predicates[..ix];
            before.iter().all(|other| other.tag != predicate.tag).then_some(predicate.tag)
        };
        recorded.iter().copied().chain(predicates.iter().enumerate().filter_map(first_use))
    }

    /// Paths below `c.` the rule reads, each once.
    #[inline]
    pub fn reads_context(&self) -> &[Name] {
        self.0.properties.context()
    }

    /// Whether the rule reads a decision request's placement or context, which a contact does not store.
    pub fn reads_request(&self) -> bool {
        self.reads_context()
            .iter()
            .any(|path| !STORED_CONTACT_FIELDS.contains(&&**path) && !is_origin_path(path))
    }

    /// Whether the rule reads a contact's journey or campaign run.
    pub fn reads_origin(&self) -> bool {
        self.reads_context().iter().any(|path| is_origin_path(path))
    }

    /// Fields of the event that the rule reads.
    pub fn reads_data(&self) -> Vec<Name> {
        self.rest().map(data_fields).unwrap_or_default()
    }

    /// Whether the rule reads a private tag, also through an audience.
    #[inline]
    pub fn reads_private_tag(&self) -> bool {
        !self.0.properties.private().is_empty()
    }

    /// Whether the rule uses `owns()`.
    #[inline]
    pub fn reads_products(&self) -> bool {
        self.0.properties.reads.as_ref().is_some_and(|reads| reads.products)
    }

    /// Whether the rule uses `responded()`.
    #[inline]
    pub fn reads_responses(&self) -> bool {
        self.0.properties.reads.as_ref().is_some_and(|reads| reads.responses)
    }

    /// Whether the rule reads products or responses, which our own offers change.
    #[inline]
    pub fn reads_history(&self) -> bool {
        self.reads_products() || self.reads_responses()
    }

    /// Whether the rule reads tags or responses, which takes consent to profiling.
    #[inline]
    pub fn is_profiling(&self) -> bool {
        self.reads_tags().next().is_some() || self.reads_responses()
    }

    /// Whether the rule tests for absence, as `!has(t.x)` and `!owns('x')` do. That can't be decided for an unreadable customer.
    #[inline]
    pub fn tests_for_absence(&self) -> bool {
        self.reads_history()
            || self.predicates().iter().any(|predicate| matches!(predicate.test, Test::AbsentOr(_)))
            || self.rest().is_some_and(|rest| rest.any_node(|node| matches!(node, expr::Expr::HasTag(_))))
    }

    /// Whether the rule has `has(c.x)`, which is false, not unknown, without a request.
    pub fn tests_for_context(&self) -> bool {
        self.rest().is_some_and(|rest| rest.any_node(|node| matches!(node, expr::Expr::HasContext(_))))
    }

    /// Whether the rule can be true only if the tag is present.
    pub fn requires_tag(&self, tag: TagNumber) -> bool {
        let requires =
            |predicate: &Predicate| predicate.tag == tag && !matches!(predicate.test, Test::AbsentOr(_));
        self.predicates().iter().any(requires) || self.rest().is_some_and(|rest| rest.requires_tag(tag, true))
    }

    /// Whether the rule depends on the current time.
    #[inline]
    pub fn reads_clock(&self) -> bool {
        self.rest().is_some_and(|rest| rest.any_node(expr::Expr::reads_clock))
    }

    /// The rule as its author wrote it. Not for agents: it may name private tags.
    pub fn text(&self) -> &str {
        &self.0.properties.text
    }

    /// The rule's text, redacted if it reads a private tag.
    #[inline]
    pub fn public_text(&self) -> &str {
        if self.0.properties.private().is_empty() { self.text() } else { explain::REDACTED_CONDITION }
    }
}

fn data_fields(expr: &expr::Expr) -> Vec<Name> {
    let mut fields = Vec::new();
    expr.visit(&mut |node| {
        if let expr::Expr::Data(field) | expr::Expr::HasData(field) = node {
            fields.push(Name::clone(field));
        }
    });
    fields
}

impl Formula {
    /// Compiles a numeric formula.
    #[inline]
    pub fn number(text: &str, scope: &Scope<'_>) -> Result<Formula, Vec<RuleError>> {
        Formula::compile(text, scope, ExpectedType::Number)
    }

    /// Compiles a formula whose result has the type of `tag`.
    pub fn for_tag(text: &str, scope: &Scope<'_>, tag: TagNumber) -> Result<Formula, Vec<RuleError>> {
        Formula::compile(text, scope, ExpectedType::Tag(tag))
    }

    /// Compiles a text formula, such as a product name.
    pub fn text_value(text: &str, scope: &Scope<'_>) -> Result<Formula, Vec<RuleError>> {
        Formula::compile(text, scope, ExpectedType::Text)
    }

    /// Compiles a formula of any type, such as a key.
    pub fn any_type(text: &str, scope: &Scope<'_>) -> Result<Formula, Vec<RuleError>> {
        Formula::compile(text, scope, ExpectedType::Any)
    }

    /// Compiles one formula of any type, or a list of several such as `[data.trip, data.country]`.
    pub fn one_or_list(text: &str, scope: &Scope<'_>) -> Result<Vec<Formula>, Vec<RuleError>> {
        let trees = match parse::parse(text).map_err(|error| vec![error])? {
            parse::RuleTree::List(trees) if trees.len() > 1 => trees,
            tree => vec![tree],
        };
        trees.iter().map(|tree| Formula::from_tree(tree, text, scope, ExpectedType::Any)).collect()
    }

    fn compile(text: &str, scope: &Scope<'_>, expected: ExpectedType) -> Result<Formula, Vec<RuleError>> {
        let tree = parse::parse(text).map_err(|error| vec![error])?;
        Formula::from_tree(&tree, text, scope, expected)
    }

    fn from_tree(
        tree: &parse::RuleTree,
        text: &str,
        scope: &Scope<'_>,
        expected: ExpectedType,
    ) -> Result<Formula, Vec<RuleError>> {
        let expr = check::formula(tree, scope, expected)?;
        let reads = RuleDependencies::from_expr(&expr, scope);
        let properties =
            RuleProperties::new(text, Some(reads).filter(|reads| *reads != RuleDependencies::default()));
        Ok(Formula(Arc::new(CompiledExpr { code: expr, properties })))
    }

    pub fn expr(&self) -> &expr::Expr {
        &self.0.code
    }

    /// The formula's number, always finite; `None` when something is missing or divided by zero.
    pub fn value(&self, inputs: &impl RuleInputs) -> Option<f64> {
        self.0.code.scalar(inputs)?.as_number()
    }

    /// The formula's value; an enum tag's value is its text. `None` when something is missing or divided by zero.
    pub fn scalar<'a>(&'a self, inputs: &'a impl RuleInputs) -> Option<Scalar<'a>> {
        self.0.code.scalar(inputs)
    }

    /// The value of a constant formula; `None` if it has inputs, depends on the [`Arithmetic`] or cannot be computed.
    pub fn constant(&self) -> Option<f64> {
        let reads = self.0.code.any_node(expr::Expr::reads_input);
        let value = self.value(&NoInputs(Arithmetic::Decimal));
        if reads || value != self.value(&NoInputs(Arithmetic::Binary)) { None } else { value }
    }

    /// Tags the formula reads, each once.
    pub fn reads_tags(&self) -> impl Iterator<Item = TagNumber> {
        self.0.properties.reads.iter().flat_map(|reads| reads.tags.iter().copied())
    }

    /// Paths below `c.` the formula reads, each once.
    #[inline]
    pub fn reads_context(&self) -> &[Name] {
        self.0.properties.context()
    }

    /// Fields of the event that the formula reads.
    pub fn reads_data(&self) -> Vec<Name> {
        data_fields(&self.0.code)
    }

    /// The formula as its author wrote it. Not for agents: it may name private tags.
    pub fn text(&self) -> &str {
        &self.0.properties.text
    }

    /// The formula's text, redacted if it reads a private tag.
    #[inline]
    pub fn public_text(&self) -> &str {
        if self.reads_private() { "a formula over a private tag" } else { self.text() }
    }

    /// Whether the formula reads a private tag, which its result could reveal.
    #[inline]
    pub fn reads_private(&self) -> bool {
        !self.0.properties.private().is_empty()
    }
}

/// Empty inputs, for evaluating constants.
struct NoInputs(Arithmetic);

impl RuleInputs for NoInputs {
    fn arithmetic(&self) -> Arithmetic {
        self.0
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_ms(0)
    }
}

/// The required result type of a formula.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectedType {
    Number,
    Text,
    Any,
    /// A value for this tag.
    Tag(TagNumber),
}

impl RuleProperties {
    fn new(text: &str, reads: Option<RuleDependencies>) -> RuleProperties {
        RuleProperties { text: text.into(), reads: reads.map(Box::new) }
    }

    #[inline]
    fn private(&self) -> &[TagNumber] {
        self.reads.as_ref().map_or(&[], |reads| &reads.private)
    }

    #[inline]
    fn context(&self) -> &[Name] {
        self.reads.as_ref().map_or(&[], |reads| &reads.context)
    }
}

impl RuleDependencies {
    fn from_expr(expr: &expr::Expr, scope: &Scope<'_>) -> RuleDependencies {
        let mut tags = Vec::new();
        let mut context = Vec::new();
        let mut products = false;
        let mut responses = false;
        expr.visit(&mut |node| {
            tags.extend(node.direct_tag());
            products |= matches!(node, expr::Expr::Owns(_));
            responses |= matches!(node, expr::Expr::Responded(_));
            if let expr::Expr::Context(path) | expr::Expr::HasContext(path) = node {
                context.push(path.clone());
            }
        });
        tags.sort_unstable();
        tags.dedup();
        context.sort_unstable();
        context.dedup();
        let private = tags.iter().copied().filter(|tag| scope.private.contains(tag)).collect();
        RuleDependencies { private, tags: tags.into(), context: context.into(), products, responses }
    }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod oracle_tests;
