//! The typed expression tree of a rule, with tags resolved to numbers.

use super::functions::{Function, FunctionCall};
use crate::base::response::ResponseKind;
use crate::base::value::Name;
use crate::dictionary::{TagKind, TagNumber};
use std::cmp::Ordering;

/// An expression whose types have been checked.
#[derive(Clone, Debug, PartialEq)]
pub enum Expr {
    Literal(Literal),
    /// `t.x`, any type but enum.
    Tag(TagNumber, TagKind),
    /// `t.x` of an enum tag, as text; the texts by number.
    EnumText(TagNumber, Box<[Name]>),
    /// `c.x`
    Context(Name),
    /// `data.x`
    Data(Name),
    /// `event.time`
    EventTime,
    /// `now()`
    Now,
    /// `has(t.x)`
    HasTag(TagNumber),
    /// `has(c.x)`
    HasContext(Name),
    /// `has(data.x)`
    HasData(Name),
    /// `owns('x')`
    Owns(Box<Expr>),
    /// `in_audience('x')` of a list, by its reserved tag.
    InListAudience(TagNumber),
    /// `responded('accepted', 'x', 30)`
    Responded(Box<PastResponse>),
    /// `days_since(t.x)`
    DaysSince(Box<Expr>),
    /// `round(x)`
    Call(Box<FunctionCall>),
    /// An enum tag is one of (or, negated, none of) the values.
    EnumIn {
        tag: TagNumber,
        /// Sorted numbers of the values.
        values: Box<[u16]>,
        negated: bool,
    },
    /// `x in [..]`
    In(Box<Expr>, Box<[Literal]>),
    /// `!x`
    Not(Box<Expr>),
    /// `a && b && ..`
    All(Box<[Expr]>),
    /// `a || b || ..`
    Any(Box<[Expr]>),
    /// `a < b`
    Compare(Comparison, Box<Expr>, Box<Expr>),
    /// `a + b`
    Arithmetic(Operation, Box<Expr>, Box<Expr>),
    /// `-a`
    Negate(Box<Expr>),
}

/// The response that `responded()` looks for.
#[derive(Clone, Debug, PartialEq)]
pub struct PastResponse {
    /// One of [`ResponseKind::MAY_SUPPRESS`], the only kinds stored per customer.
    pub kind: ResponseKind,
    /// An offer's id, or [`ANY_OFFER`].
    pub offer: Name,
    /// How far to look back.
    pub days: i64,
}

/// The wildcard offer in `responded()`.
pub const ANY_OFFER: &str = "*";

/// A value written in a rule.
#[derive(Clone, Debug, PartialEq)]
pub enum Literal {
    /// `true`
    Bool(bool),
    /// `18`
    Int(i64),
    /// `29.9`; finite
    Number(f64),
    /// `'sms'`
    Text(Name),
}

crate::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Comparison {
        Equal = "==",
        NotEqual = "!=",
        Less = "<",
        LessOrEqual = "<=",
        Greater = ">",
        GreaterOrEqual = ">=",
    }
}

crate::string_enum! {
    /// Arithmetic on numbers.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Operation {
        Add = "+",
        Subtract = "-",
        Multiply = "*",
        Divide = "/",
    }
}

impl Comparison {
    /// The equivalent comparison with swapped operands.
    pub fn mirrored(self) -> Comparison {
        match self {
            Comparison::Less => Comparison::Greater,
            Comparison::LessOrEqual => Comparison::GreaterOrEqual,
            Comparison::Greater => Comparison::Less,
            Comparison::GreaterOrEqual => Comparison::LessOrEqual,
            same => same,
        }
    }

    /// Whether the comparison is true for operands with this ordering.
    #[inline]
    pub fn accepts(self, order: Ordering) -> bool {
        match self {
            Comparison::Equal => order.is_eq(),
            Comparison::NotEqual => order.is_ne(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
        }
    }

    /// `==` or `!=`.
    pub fn is_equality(self) -> bool {
        matches!(self, Comparison::Equal | Comparison::NotEqual)
    }
}

impl Expr {
    /// Visits all subexpressions in preorder.
    pub fn visit<'a>(&'a self, visitor: &mut impl FnMut(&'a Expr)) {
        visitor(self);
        match self {
            Expr::Owns(child)
            | Expr::DaysSince(child)
            | Expr::Not(child)
            | Expr::Negate(child)
            | Expr::In(child, _) => {
                child.visit(visitor);
            }
            Expr::All(children) | Expr::Any(children) => {
                children.iter().for_each(|child| child.visit(visitor));
            }
            Expr::Compare(_, left, right) | Expr::Arithmetic(_, left, right) => {
                left.visit(visitor);
                right.visit(visitor);
            }
            Expr::Call(call) => call.arguments.iter().for_each(|child| child.visit(visitor)),
            _ => {}
        }
    }

    /// Whether this node or any node below it satisfies the predicate.
    pub fn any_node(&self, predicate: impl Fn(&Expr) -> bool) -> bool {
        let mut found = false;
        self.visit(&mut |node| found |= predicate(node));
        found
    }

    /// Whether no owner of the product can get this outcome.
    pub fn rules_out_owning(&self, product: &str, outcome: bool) -> bool {
        let does = |part: &Expr| part.rules_out_owning(product, outcome);
        match self {
            Expr::Owns(name) => {
                !outcome && matches!(&**name, Expr::Literal(Literal::Text(name)) if **name == *product)
            }
            Expr::Not(inner) => inner.rules_out_owning(product, !outcome),
            Expr::All(parts) if outcome => parts.iter().any(does),
            Expr::Any(parts) if !outcome => parts.iter().any(does),
            Expr::All(parts) | Expr::Any(parts) => parts.iter().all(does),
            _ => false,
        }
    }

    /// The direct children.
    pub fn children(&self) -> Vec<&Expr> {
        match self {
            Expr::Owns(child)
            | Expr::DaysSince(child)
            | Expr::Not(child)
            | Expr::Negate(child)
            | Expr::In(child, _) => vec![child],
            Expr::All(children) | Expr::Any(children) => children.iter().collect(),
            Expr::Compare(_, left, right) | Expr::Arithmetic(_, left, right) => vec![left, right],
            Expr::Call(call) => call.arguments.iter().collect(),
            _ => Vec::new(),
        }
    }

    /// Whether this node itself is a call of the function.
    pub fn calls(&self, function: &Function) -> bool {
        matches!(self, Expr::Call(call) if call.function == *function)
    }

    /// Whether this node itself depends on the current time.
    pub fn reads_clock(&self) -> bool {
        match self {
            Expr::Call(call) => matches!(call.function, Function::DaysToAnniversary(_)),
            other => matches!(other, Expr::Now | Expr::DaysSince(_) | Expr::Responded(_)),
        }
    }

    /// Whether this node itself reads an input, such as a tag, the context, the clock or owned products.
    pub fn reads_input(&self) -> bool {
        matches!(
            self,
            Expr::Tag(..)
                | Expr::EnumText(..)
                | Expr::Context(_)
                | Expr::Data(_)
                | Expr::EventTime
                | Expr::HasTag(_)
                | Expr::HasContext(_)
                | Expr::HasData(_)
                | Expr::Owns(_)
                | Expr::InListAudience(_)
                | Expr::EnumIn { .. }
        ) || self.reads_clock()
    }

    /// Whether the condition can evaluate to `outcome` only if the tag is present.
    pub fn requires_tag(&self, tag: TagNumber, outcome: bool) -> bool {
        match self {
            Expr::HasTag(tested) => outcome && *tested == tag,
            Expr::Not(part) => part.requires_tag(tag, !outcome),
            // Every operand must have this outcome, so it suffices that one of them requires the tag.
            Expr::All(parts) if outcome => parts.iter().any(|part| part.requires_tag(tag, outcome)),
            Expr::Any(parts) if !outcome => parts.iter().any(|part| part.requires_tag(tag, outcome)),
            Expr::All(parts) | Expr::Any(parts) => parts.iter().all(|part| part.requires_tag(tag, outcome)),
            // Either branch may be the one that is not read.
            other if other.any_node(|part| part.calls(&Function::Conditional)) => false,
            other => {
                let tests_presence = |part: &Expr| matches!(part, Expr::HasTag(_) | Expr::InListAudience(_));
                other.any_node(|part| part.direct_tag() == Some(tag) && !tests_presence(part))
            }
        }
    }

    /// The tag that this node reads, ignoring its children.
    pub fn direct_tag(&self) -> Option<TagNumber> {
        match self {
            Expr::Tag(tag, _)
            | Expr::EnumText(tag, _)
            | Expr::HasTag(tag)
            | Expr::InListAudience(tag)
            | Expr::EnumIn { tag, .. } => Some(*tag),
            _ => None,
        }
    }
}
