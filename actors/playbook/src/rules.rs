//! Rules and formulas: a subset of CEL, checked against the tag dictionary and lowered to flat typed predicates.
//!
//! Logic is three-valued, and a missing tag is unknown: `false && unknown` is false, `true || unknown` is true, and all other
//! operations propagate unknown. `has(t.x)` tests for presence.

//!
//! Reading order: text to tree ([`parse`]), tree to typed expression (`check`, [`expr`]), expression to the form
//! that is evaluated (`lower`), the answer (`eval`) and its explanation ([`explain`]).

pub mod parse;
pub mod expr;
mod check;
mod lower;
mod eval;
pub mod explain;
pub mod facts_map;

use crate::audiences::Audience;
use crate::base::timestamp::Timestamp;
use crate::base::value::{Name, Value};
use crate::base::version::ClusterVersion;
use crate::dictionary::{Dictionary, TagKind, TagNumber, TagValue};
use crate::{DataField, Tag};
pub use expr::{Comparison, Literal, PastResponse};
pub use lower::{Predicate, Test};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// Operands and operators of an audience's rule. Audiences that name each other could otherwise grow exponentially, and nest deeply.
const AUDIENCE_PARTS_MAX: usize = 400;

/// The inputs of rule evaluation, supplied by the caller.
pub trait Facts {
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
    /// `owns('x')`: whether the customer owns the product.
    fn owns(&self, _product: &str) -> bool {
        false
    }
    /// `responded(..)`; `None` where there is no customer, or its behaviour may not be used.
    fn responded(&self, _past: &PastResponse) -> Option<bool> {
        None
    }
    /// `now()`.
    fn now(&self) -> Timestamp;
}

/// A simple value while a rule is checked. Numbers are finite.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Scalar<'a> {
    Bool(bool),
    Int(i64),
    /// Any other number.
    Number(f64),
    Text(&'a str),
    /// A word of a closed list, such as a channel or a purpose: equal to every spelling of it.
    Word(&'a str),
    Time(Timestamp),
}

impl<'a> Scalar<'a> {
    /// A loose value as a rule sees it; lists, objects and null are nothing to compare.
    pub fn of(value: &'a Value) -> Option<Scalar<'a>> {
        match value {
            Value::Bool(value) => Some(Scalar::Bool(*value)),
            Value::Int(value) => Some(Scalar::Int(*value)),
            Value::Number(value) => Some(Scalar::Number(*value)),
            Value::Text(value) => Some(Scalar::Text(value)),
            Value::Null | Value::List(_) | Value::Map(_) => None,
        }
    }
}

/// A rule's answer.
#[derive(Clone, Debug, PartialEq)]
pub enum Verdict {
    Pass,
    /// No, because of this predicate.
    Fail {
        /// The predicate as its author wrote it: `t.age >= 18`.
        needed: String,
        /// What was found: `t.age is 16`. Private tags are not spelt out.
        actual: String,
    },
    /// Unknown: this tag (or context field) is missing.
    Missing {
        /// `t.age`
        name: String,
    },
}

/// What may be named in a rule.
#[derive(Clone, Debug)]
pub struct Scope<'a> {
    dictionary: &'a Dictionary,
    tags: Arc<HashMap<&'a str, (TagNumber, TagKind)>>,
    private: Arc<HashSet<TagNumber>>,
    data: Option<&'a BTreeMap<Name, DataField>>,
    audiences: Arc<BTreeMap<Name, expr::Expr>>,
}

impl<'a> Scope<'a> {
    /// No tags yet: only `c.*` and functions.
    pub fn new(dictionary: &'a Dictionary) -> Self {
        Scope {
            dictionary,
            tags: Arc::default(),
            private: Arc::default(),
            data: None,
            audiences: Arc::default(),
        }
    }

    /// All of these tags, private ones as such.
    pub fn of_tags(dictionary: &'a Dictionary, tags: impl IntoIterator<Item = &'a Tag>) -> Self {
        tags.into_iter().fold(Scope::new(dictionary), |scope, tag| match tag.private {
            true => scope.with_private_tag(&tag.id, tag.kind),
            false => scope.with_tag(&tag.id, tag.kind),
        })
    }

    /// Adds `t.<id>`, when the dictionary knows it with this type.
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
            Audience::List(tag) => expr::Expr::Listed(*tag),
            Audience::Rule { expr, .. } => expr.clone(),
        };
        Arc::make_mut(&mut self.audiences).insert(id.into(), expr);
    }

    /// The same scope in the updates of an event: adds `data.<field>` and `event.time`.
    pub fn with_data(&self, data: &'a BTreeMap<Name, DataField>) -> Scope<'a> {
        Scope { data: Some(data), ..self.clone() }
    }
}

/// What is wrong with a rule, without its place in the files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// What is wrong, naming the thing.
    pub what: String,
    /// What to do about it.
    pub fix: String,
}

impl Fault {
    /// For a feature that some nodes may not support yet.
    pub fn needs_version(feature: &str, since: ClusterVersion) -> Fault {
        Fault {
            what: format!("{feature} needs cluster version {}", since.0),
            fix: "finish the upgrade with `rapport cluster finalize`, then submit it again".into(),
        }
    }
}

/// A compiled condition. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Rule(Arc<CompiledExpr<lower::Code>>);

/// A compiled formula. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Formula(Arc<CompiledExpr<expr::Expr>>);

/// What is evaluated, and what is known of it without evaluating it.
#[derive(Debug)]
struct CompiledExpr<C> {
    code: C,
    about: RuleProperties,
}

/// What is known of a rule or formula without evaluating it. Catalogues hold a hundred thousand of them.
#[derive(Debug)]
struct RuleProperties {
    text: Box<str>,
    /// `None`: it reads the tags of its predicates alone, and none of them is private.
    reads: Option<Box<Reads>>,
}

/// What a rule or formula reads.
#[derive(Debug, Default, PartialEq)]
struct Reads {
    tags: Box<[TagNumber]>,
    private: Box<[TagNumber]>,
    context: Box<[Name]>,
    products: bool,
    responses: bool,
}

impl Audience {
    /// Reads and checks the rule of an audience.
    pub fn compile(text: &str, scope: &Scope<'_>) -> Result<Audience, Vec<Fault>> {
        let tree = parse::parse(text).map_err(|fault| vec![fault])?;
        let expr = check::condition(&tree, scope)?;
        let (reads, mut size) = (Reads::of(&expr, scope), 0);
        expr.visit(&mut |_| size += 1);
        let (what, fix) = match reads.context.first() {
            Some(path) => {
                (format!("c.{path} is not a property of a customer"), "read it in the offer's rule")
            }
            None if size > AUDIENCE_PARTS_MAX => (
                format!("it has more than {AUDIENCE_PARTS_MAX} parts, with the audiences that it names"),
                "shorten it, or import a list",
            ),
            None => {
                let text = if reads.private.is_empty() { text } else { explain::A_PRIVATE_CONDITION };
                return Ok(Audience::Rule { expr, public_text: text.into() });
            }
        };
        Err(vec![Fault { what, fix: fix.into() }])
    }
}

impl Rule {
    /// Reads and checks a condition.
    pub fn compile(text: &str, scope: &Scope<'_>) -> Result<Rule, Vec<Fault>> {
        let tree = parse::parse(text).map_err(|fault| vec![fault])?;
        let expr = check::condition(&tree, scope)?;
        let reads = Reads::of(&expr, scope);
        let code = lower::lower(expr);
        let is_covered_by_predicates = reads.private.is_empty() && code.rest.is_none();
        let about = RuleProperties::new(text, (!is_covered_by_predicates).then_some(reads));
        Ok(Rule(Arc::new(CompiledExpr { code, about })))
    }

    /// Whether the rule holds; `None`: unknown, a tag or field it needs is missing.
    pub fn holds(&self, facts: &impl Facts) -> Option<bool> {
        self.0.code.holds(facts)
    }

    /// Whether the rule holds, and if not, why. Costs nothing more than [`Rule::holds`] when it does.
    pub fn check(&self, facts: &impl Facts, dictionary: &Dictionary) -> Verdict {
        match self.holds(facts) {
            Some(true) => Verdict::Pass,
            _ => explain::explain(
                &self.0.code,
                facts,
                &explain::TagNames::new(dictionary, self.0.about.private()),
            ),
        }
    }

    /// Comparisons of one tag each, all of which must hold.
    pub fn predicates(&self) -> &[Predicate] {
        &self.0.code.predicates
    }

    /// What there is to the rule beside its predicates.
    #[inline]
    pub fn rest(&self) -> Option<&expr::Expr> {
        self.0.code.rest.as_deref()
    }

    /// Tags the rule reads, each once.
    pub fn reads_tags(&self) -> impl Iterator<Item = TagNumber> {
        let told: &[TagNumber] = self.0.about.reads.as_ref().map_or(&[], |reads| &reads.tags);
        let predicates = if self.0.about.reads.is_none() { self.predicates() } else { &[] };
        let first = |(place, predicate): (usize, &Predicate)| {
            let before = &predicates[..place];
            before.iter().all(|other| other.tag != predicate.tag).then_some(predicate.tag)
        };
        told.iter().copied().chain(predicates.iter().enumerate().filter_map(first))
    }

    /// Paths below `c.` the rule reads, each once.
    #[inline]
    pub fn reads_context(&self) -> &[Name] {
        self.0.about.context()
    }

    /// Whether the rule asks what the customer owns.
    #[inline]
    pub fn reads_products(&self) -> bool {
        self.0.about.reads.as_ref().is_some_and(|reads| reads.products)
    }

    /// Whether the rule asks how the customer responded.
    #[inline]
    pub fn reads_responses(&self) -> bool {
        self.0.about.reads.as_ref().is_some_and(|reads| reads.responses)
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
        let mut asks =
            self.reads_history() || self.predicates().iter().any(|one| matches!(one.test, Test::AbsentOr(_)));
        let mut see = |part: &expr::Expr| asks |= matches!(part, expr::Expr::HasTag(_));
        self.rest().into_iter().for_each(|rest| rest.visit(&mut see));
        asks
    }

    /// Whether the rule holds for nobody without the tag.
    pub fn demands(&self, tag: TagNumber) -> bool {
        let demands = |one: &Predicate| one.tag == tag && !matches!(one.test, Test::AbsentOr(_));
        self.predicates().iter().any(demands) || self.rest().is_some_and(|rest| rest.demands(tag, true))
    }

    /// Whether the rule asks what time it is.
    #[inline]
    pub fn reads_clock(&self) -> bool {
        let mut is_read = false;
        let mut see = |part: &expr::Expr| {
            is_read |= matches!(part, expr::Expr::Now | expr::Expr::DaysSince(_) | expr::Expr::Responded(_));
        };
        self.rest().into_iter().for_each(|rest| rest.visit(&mut see));
        is_read
    }

    /// The rule as its author wrote it. Not for agents: it may name private tags.
    pub fn text(&self) -> &str {
        &self.0.about.text
    }

    /// The rule's text, redacted if it reads a private tag.
    #[inline]
    pub fn public_text(&self) -> &str {
        if self.0.about.private().is_empty() { self.text() } else { explain::A_PRIVATE_CONDITION }
    }
}

impl Formula {
    /// Reads and checks a formula that gives a number.
    #[inline]
    pub fn number(text: &str, scope: &Scope<'_>) -> Result<Formula, Vec<Fault>> {
        Formula::compile(text, scope, ExpectedType::Number)
    }

    /// Reads and checks a formula that gives a value for a tag of the given type.
    pub fn for_tag(text: &str, scope: &Scope<'_>, tag: TagNumber) -> Result<Formula, Vec<Fault>> {
        Formula::compile(text, scope, ExpectedType::Tag(tag))
    }

    /// Reads and checks a formula that gives text, such as a product's name.
    pub fn text_value(text: &str, scope: &Scope<'_>) -> Result<Formula, Vec<Fault>> {
        Formula::compile(text, scope, ExpectedType::Text)
    }

    /// Compiles a formula of any type, such as a key.
    pub fn thing(text: &str, scope: &Scope<'_>) -> Result<Formula, Vec<Fault>> {
        Formula::compile(text, scope, ExpectedType::Anything)
    }

    fn compile(text: &str, scope: &Scope<'_>, wanted: ExpectedType) -> Result<Formula, Vec<Fault>> {
        let tree = parse::parse(text).map_err(|fault| vec![fault])?;
        let expr = check::formula(&tree, scope, wanted)?;
        let reads = Reads::of(&expr, scope);
        let about = RuleProperties::new(text, Some(reads).filter(|reads| *reads != Reads::default()));
        Ok(Formula(Arc::new(CompiledExpr { code: expr, about })))
    }

    /// What is evaluated.
    pub fn expr(&self) -> &expr::Expr {
        &self.0.code
    }

    /// The formula's number, always finite; `None` when something is missing or divided by zero.
    pub fn value(&self, facts: &impl Facts) -> Option<f64> {
        self.0.code.scalar(facts)?.as_number()
    }

    /// The formula's value; an enum tag's value is its text. `None` when something is missing or divided by zero.
    pub fn scalar<'a>(&'a self, facts: &'a impl Facts) -> Option<Scalar<'a>> {
        self.0.code.scalar(facts)
    }

    /// The formula's number where it reads nothing; `None`: it depends on what it reads, or can't be computed.
    pub fn constant(&self) -> Option<f64> {
        let mut reads = false;
        self.0.code.visit(&mut |part| reads |= part.is_read());
        if reads { None } else { self.value(&Nothing) }
    }

    /// Tags the formula reads, each once.
    pub fn reads_tags(&self) -> impl Iterator<Item = TagNumber> {
        self.0.about.reads.iter().flat_map(|reads| reads.tags.iter().copied())
    }

    /// Paths below `c.` the formula reads, each once.
    #[inline]
    pub fn reads_context(&self) -> &[Name] {
        self.0.about.context()
    }

    /// Fields of the event that the formula reads.
    pub fn reads_data(&self) -> Vec<Name> {
        let mut fields = Vec::new();
        self.0.code.visit(&mut |part| {
            if let expr::Expr::Data(field) | expr::Expr::HasData(field) = part {
                fields.push(Name::clone(field));
            }
        });
        fields
    }

    /// The formula as its author wrote it. Not for agents: it may name private tags.
    pub fn text(&self) -> &str {
        &self.0.about.text
    }

    /// The formula's text, redacted if it reads a private tag.
    #[inline]
    pub fn public_text(&self) -> &str {
        if self.reads_private() { "a formula over a private tag" } else { self.text() }
    }

    /// Whether the formula reads a private tag, which its result could reveal.
    #[inline]
    pub fn reads_private(&self) -> bool {
        !self.0.about.private().is_empty()
    }
}

/// Empty inputs, for evaluating constants.
struct Nothing;

impl Facts for Nothing {
    fn now(&self) -> Timestamp {
        Timestamp::from_ms(0)
    }
}

/// What a formula is to give.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectedType {
    Number,
    Text,
    /// Whatever it is.
    Anything,
    /// A value for this tag.
    Tag(TagNumber),
}

impl RuleProperties {
    fn new(text: &str, reads: Option<Reads>) -> RuleProperties {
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

impl Reads {
    fn of(expr: &expr::Expr, scope: &Scope<'_>) -> Reads {
        let mut tags = Vec::new();
        let mut context = Vec::new();
        let (mut products, mut responses) = (false, false);
        expr.visit(&mut |part| {
            tags.extend(part.own_tag());
            products |= matches!(part, expr::Expr::Owns(_));
            responses |= matches!(part, expr::Expr::Responded(_));
            if let expr::Expr::Context(path) | expr::Expr::HasContext(path) = part {
                context.push(path.clone());
            }
        });
        tags.sort_unstable();
        tags.dedup();
        context.sort_unstable();
        context.dedup();
        let private = tags.iter().copied().filter(|tag| scope.private.contains(tag)).collect();
        Reads { private, tags: tags.into(), context: context.into(), products, responses }
    }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod oracle_tests;
