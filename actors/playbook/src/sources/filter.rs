//! A source's `when`: a rule about the fields of one record.

use crate::base::timestamp::Timestamp;
use crate::base::value::{Name, Value};
use crate::dictionary::Dictionary;
use crate::rules::expr::Expr;
use crate::rules::{Literal, Rule, RuleError, RuleInputs, Scalar, Scope};

/// Selects the records that a source applies.
#[derive(Clone, Debug)]
pub struct RecordFilter {
    rule: Rule,
    /// The fields that the rule compares with a number or a boolean, each with an example. A table has only texts.
    typed_fields: Vec<(Name, Literal)>,
}

impl PartialEq for RecordFilter {
    fn eq(&self, other: &Self) -> bool {
        self.rule.text() == other.rule.text()
    }
}

impl RecordFilter {
    pub fn compile(text: &str, dictionary: &Dictionary) -> Result<RecordFilter, Vec<RuleError>> {
        let rule = Rule::compile(text, &Scope::new(dictionary).with_record())?;
        if !rule.reads_context().is_empty() || rule.reads_history() || rule.reads_clock() {
            let message = "it can read only the record".to_owned();
            return Err(vec![RuleError { message, fix: "write data.<field>".to_owned() }]);
        }

        let mut typed_fields = Vec::new();
        if let Some(expr) = rule.rest() {
            expr.visit(&mut |part| typed_fields.extend(typed_field(part)));
        }
        Ok(RecordFilter { rule, typed_fields })
    }

    /// The paths of the fields that it reads.
    pub fn fields(&self) -> Vec<Name> {
        self.rule.reads_data()
    }

    /// Whether a record passes, given a lookup of its fields.
    ///
    /// # Errors
    /// The result is unknown. The message says so.
    pub fn passes<'a>(&self, field: &dyn Fn(&str) -> Option<Scalar<'a>>) -> Result<bool, String> {
        let holds = self.rule.holds(&RecordFields { filter: self, field });
        holds.ok_or_else(|| {
            let rule = self.rule.text();
            format!("`when` is unknown, because a field of `{rule}` is missing or of another type; test it with has()")
        })
    }

    /// Like [`RecordFilter::passes`], for a nested record.
    pub fn passes_record(&self, record: &Value) -> Result<bool, String> {
        self.passes(&|path| Scalar::from_value(record.at(path)?))
    }
}

fn typed_field(expr: &Expr) -> Option<(Name, Literal)> {
    let (field, literal) = match expr {
        Expr::In(field, literals) => (&**field, literals.first()?),
        Expr::Compare(_, left, right) => match (&**left, &**right) {
            (field, Expr::Literal(literal)) | (Expr::Literal(literal), field) => (field, literal),
            _ => return None,
        },
        _ => return None,
    };
    match (field, literal) {
        (Expr::Data(path), Literal::Int(_) | Literal::Number(_) | Literal::Bool(_)) => {
            Some((Name::clone(path), literal.clone()))
        }
        _ => None,
    }
}

struct RecordFields<'f, 'a> {
    filter: &'f RecordFilter,
    field: &'f dyn Fn(&str) -> Option<Scalar<'a>>,
}

impl RuleInputs for RecordFields<'_, '_> {
    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        let value = (self.field)(path)?;
        let Scalar::Text(text) = value else { return Some(value) };
        match self.filter.typed_fields.iter().find(|(name, _)| &**name == path) {
            None => Some(value),
            Some((_, Literal::Bool(_))) => text.to_ascii_lowercase().parse().ok().map(Scalar::Bool),
            Some(_) => match text.parse() {
                Ok(integer) => Some(Scalar::Int(integer)),
                Err(_) => text.parse::<f64>().ok().filter(|number| number.is_finite()).map(Scalar::Number),
            },
        }
    }

    /// A filter does not read the clock.
    fn now(&self) -> Timestamp {
        Timestamp::MIN
    }
}
