//! A recursive-descent parser for the subset of CEL that playbooks use.
//!
//! It makes one pass over the tokens from `lex`, with a function per precedence level. Input is untrusted, so length and depth
//! are bounded. Tests compare the trees with those of the `cel` crate.

mod lex;

use super::Fault;
use super::expr::{Comparison, Operation};
use crate::base::version::{ClusterVersion, VersionedNames, introduced_in};
use lex::Token;

/// All functions. The parser rejects any other.
pub const FUNCTIONS: &VersionedNames = &[
    ("has", ClusterVersion::V1),
    ("owns", ClusterVersion::V1),
    ("in_audience", ClusterVersion::V1),
    ("responded", ClusterVersion::V1),
    ("days_since", ClusterVersion::V1),
    ("now", ClusterVersion::V1),
    ("test_release", ClusterVersion::TEST),
];

/// A rule of this length fills a screen; longer ones hold a list that belongs into a tag.
pub const RULE_BYTES_MAX: usize = 4096;
/// Parentheses, lists and calls inside each other.
const NESTING_MAX: usize = 24;
/// Operations inside each other, those of a chain (`a + b + c`) included, and steps of a path.
const HEIGHT_MAX: usize = 97;
/// What an author may use, for messages.
const LANGUAGE: &str = "use comparisons, && || !, in, + - * /, has(), owns(), days_since(), now()";

/// A rule as written: names are not looked up yet.
#[derive(Clone, Debug, PartialEq)]
pub enum RuleTree {
    /// `true`
    Bool(bool),
    /// `18`
    Int(i64),
    /// `29.9`
    Number(f64),
    /// `'sms'`
    Text(String),
    /// `t.age`, `c.place.lat`
    Path(Vec<String>),
    /// `has(t.age)`
    Has(Vec<String>),
    /// `[1, 2]`
    List(Vec<RuleTree>),
    /// `owns('x')`
    Call(String, Vec<RuleTree>),
    /// `!x`
    Not(Box<RuleTree>),
    /// `-x`
    Negate(Box<RuleTree>),
    /// `a && b && ..`
    All(Vec<RuleTree>),
    /// `a || b || ..`
    Any(Vec<RuleTree>),
    /// `a < b`
    Compare(Comparison, Box<RuleTree>, Box<RuleTree>),
    /// `a + b`
    Arithmetic(Operation, Box<RuleTree>, Box<RuleTree>),
    /// `a in b`
    In(Box<RuleTree>, Box<RuleTree>),
}

/// Reads a rule or formula.
///
/// # Errors
/// When it is too long, too deep, broken, or outside the subset.
pub fn parse(text: &str) -> Result<RuleTree, Fault> {
    if text.len() > RULE_BYTES_MAX {
        let what = format!("a rule is {} bytes long", text.len());
        return Err(fault(what, "keep it within 4096 bytes, for instance by deriving a tag"));
    }
    let words = lex::words(text)?;
    if words.is_empty() {
        return Err(fault("a rule is empty".into(), "write a condition, or leave the key out"));
    }
    let mut reader = Reader { text, words: words.into_iter(), nesting: 0 };
    let whole = reader.any()?;
    match reader.words.next() {
        None => Ok(whole.tree),
        Some(word) => Err(reader
            .broken(&format!("found {} where an operator or the end was expected", describe_token(&word)))),
    }
}

/// Rejects a rule or formula that calls a function newer than `version`. Call it on new input only: stored rules must always load.
pub fn check_version(text: &str, version: ClusterVersion) -> Result<(), Fault> {
    if version >= ClusterVersion::supported() {
        return Ok(());
    }
    for tokens in lex::words(text).unwrap_or_default().windows(2) {
        if let [Token::Name(name), Token::Sign("(")] = tokens
            && let Some(since) = introduced_in(FUNCTIONS, name).filter(|since| *since > version)
        {
            return Err(Fault::needs_version(&format!("the function {name}()"), since));
        }
    }
    Ok(())
}

struct Reader<'a> {
    text: &'a str,
    words: std::vec::IntoIter<Token>,
    nesting: usize,
}

/// A tree with its height.
struct SubTree {
    tree: RuleTree,
    height: usize,
}

type ParseResult = Result<SubTree, Fault>;

impl Reader<'_> {
    /// `a || b || ..`
    fn any(&mut self) -> ParseResult {
        self.chain(
            "||",
            Reader::all,
            |parts| match parts {
                RuleTree::Any(parts) => Ok(parts),
                other => Err(other),
            },
            RuleTree::Any,
        )
    }

    /// `a && b && ..`
    fn all(&mut self) -> ParseResult {
        self.chain(
            "&&",
            Reader::comparison,
            |parts| match parts {
                RuleTree::All(parts) => Ok(parts),
                other => Err(other),
            },
            RuleTree::All,
        )
    }

    /// Parts joined by one sign, as one flat list: `(a && b) && c` is three.
    fn chain(
        &mut self,
        sign: &'static str,
        part: impl Fn(&mut Self) -> ParseResult,
        open: impl Fn(RuleTree) -> Result<Vec<RuleTree>, RuleTree>,
        close: impl Fn(Vec<RuleTree>) -> RuleTree,
    ) -> ParseResult {
        let first = part(self)?;
        if !self.next_is(sign) {
            return Ok(first);
        }
        let mut height = first.height;
        let mut parts = open(first.tree).unwrap_or_else(|one| vec![one]);
        while self.take(sign) {
            let next = part(self)?;
            height = height.max(next.height);
            match open(next.tree) {
                Ok(more) => parts.extend(more),
                Err(one) => parts.push(one),
            }
        }
        above(height, close(parts))
    }

    /// `a < b`, `a in b`
    fn comparison(&mut self) -> ParseResult {
        let mut left = self.sum()?;
        loop {
            let comparison = match self.peek() {
                Some(Token::Sign("==")) => Some(Comparison::Equal),
                Some(Token::Sign("!=")) => Some(Comparison::NotEqual),
                Some(Token::Sign("<")) => Some(Comparison::Less),
                Some(Token::Sign("<=")) => Some(Comparison::LessOrEqual),
                Some(Token::Sign(">")) => Some(Comparison::Greater),
                Some(Token::Sign(">=")) => Some(Comparison::GreaterOrEqual),
                Some(Token::Name(name)) if name == "in" => None,
                _ => return Ok(left),
            };
            self.words.next();
            left = joined(left, self.sum()?, |left, right| match comparison {
                Some(comparison) => RuleTree::Compare(comparison, left, right),
                None => RuleTree::In(left, right),
            })?;
        }
    }

    /// `a + b`, `a - b`
    fn sum(&mut self) -> ParseResult {
        self.arithmetic([("+", Operation::Add), ("-", Operation::Subtract)], Reader::product)
    }

    /// `a * b`, `a / b`
    fn product(&mut self) -> ParseResult {
        self.arithmetic([("*", Operation::Multiply), ("/", Operation::Divide)], Reader::signed)
    }

    fn arithmetic(
        &mut self,
        operations: [(&'static str, Operation); 2],
        part: impl Fn(&mut Self) -> ParseResult,
    ) -> ParseResult {
        let mut left = part(self)?;
        while let Some(operation) =
            operations.iter().find_map(|(sign, operation)| self.take(sign).then_some(*operation))
        {
            left = joined(left, part(self)?, |left, right| RuleTree::Arithmetic(operation, left, right))?;
        }
        Ok(left)
    }

    /// `!x`, `-x`. Two of them undo each other; the minus of a plain number belongs to the number.
    fn signed(&mut self) -> ParseResult {
        if let [Token::Sign("-"), Token::Int(_) | Token::Number(_), ..] = self.words.as_slice() {
            return self.member();
        }
        for (sign, wrap) in [("!", RuleTree::Not as fn(Box<RuleTree>) -> RuleTree), ("-", RuleTree::Negate)] {
            let mut count = 0;
            while self.take(sign) {
                count += 1;
            }
            if count > HEIGHT_MAX {
                return Err(fault(format!("a rule has {count} times `{sign}` in a row"), "one is enough"));
            }
            if count > 0 {
                let part = self.member()?;
                return if count % 2 == 1 { above(part.height, wrap(Box::new(part.tree))) } else { Ok(part) };
            }
        }
        self.member()
    }

    /// A value, and the fields below it.
    fn member(&mut self) -> ParseResult {
        let mut part = self.value()?;
        while let Some(Token::Sign(sign @ ("." | "["))) = self.peek() {
            if *sign == "[" {
                return Err(fault(
                    "`x[..]` is not part of the rule language".into(),
                    "name the field: c.a.b",
                ));
            }
            self.words.next();
            let Some(Token::Name(field)) = self.words.next() else {
                return Err(self.broken("a field name is expected after the `.`"));
            };
            if matches!(field.as_str(), "true" | "false" | "null" | "in") {
                return Err(self.broken(&format!("`{field}` can't name a field")));
            }
            if self.next_is("(") {
                return Err(fault(format!("`.{field}(..)` is not part of the rule language"), LANGUAGE));
            }
            let RuleTree::Path(path) = &mut part.tree else {
                let what = "a `.` follows something without fields".into();
                return Err(fault(what, "write t.<tag>, c.<path> or data.<field>"));
            };
            path.push(field);
            part = bounded(part.height + 1, part.tree)?;
        }
        Ok(part)
    }

    fn value(&mut self) -> ParseResult {
        match self.words.next() {
            Some(Token::Int(int)) => self.int(i64::try_from(int).ok()),
            Some(Token::Number(number)) => Ok(leaf(RuleTree::Number(number))),
            Some(Token::Sign("-")) => match self.words.next() {
                Some(Token::Int(int)) => self.int(0i64.checked_sub_unsigned(int)),
                Some(Token::Number(number)) => Ok(leaf(RuleTree::Number(-number))),
                _ => Err(self.broken("found `-` where a value was expected")),
            },
            Some(Token::Text(text)) => Ok(leaf(RuleTree::Text(text))),
            Some(Token::Sign("(")) => self.inside(|reader| {
                let part = reader.any()?;
                reader.needs(")")?;
                Ok(part)
            }),
            Some(Token::Sign("[")) => self.inside(|reader| reader.listed("]", RuleTree::List)),
            Some(Token::Name(name)) => match name.as_str() {
                "true" => Ok(leaf(RuleTree::Bool(true))),
                "false" => Ok(leaf(RuleTree::Bool(false))),
                "null" => Err(fault("null is not a value here".into(), "use has(..) instead")),
                "in" => Err(self.broken("found `in` where a value was expected")),
                _ if self.take("(") => self.inside(|reader| reader.call(name)),
                _ => Ok(leaf(RuleTree::Path(vec![name]))),
            },
            Some(word) => {
                Err(self.broken(&format!("found {} where a value was expected", describe_token(&word))))
            }
            None => Err(self.broken("it ends where a value was expected")),
        }
    }

    fn call(&mut self, name: String) -> ParseResult {
        if introduced_in(FUNCTIONS, &name).is_none() {
            let supported = FUNCTIONS.iter().filter(|(_, since)| since.is_supported());
            let names = Vec::from_iter(supported.map(|(name, _)| *name)).join(", ");
            return Err(fault(
                format!("there is no function {name}()"),
                &format!("the functions are {names}"),
            ));
        }
        let call = self.listed(")", |args| RuleTree::Call(name, args))?;
        match call.tree {
            RuleTree::Call(name, args) if name == "has" => match <[RuleTree; 1]>::try_from(args) {
                Ok([RuleTree::Path(path)]) if path.len() > 1 => Ok(leaf(RuleTree::Has(path))),
                Ok(_) => Err(self.broken("has(..) takes a field, such as t.age")),
                Err(args) => Ok(leaf(RuleTree::Call(name, args))),
            },
            _ => Ok(call),
        }
    }

    /// `a, b, ..` up to the closing sign.
    fn listed(&mut self, end: &'static str, close: impl FnOnce(Vec<RuleTree>) -> RuleTree) -> ParseResult {
        let mut parts = Vec::new();
        let mut height = 0;
        while !self.next_is(end) {
            let part = self.any()?;
            height = height.max(part.height);
            parts.push(part.tree);
            if !self.take(",") {
                break;
            }
            if end == ")" && self.next_is(end) {
                return Err(self.broken("a value is expected after the last `,`"));
            }
        }
        self.needs(end)?;
        above(height, close(parts))
    }

    /// What stands between parentheses, brackets, or those of a call.
    fn inside(&mut self, read: impl FnOnce(&mut Self) -> ParseResult) -> ParseResult {
        self.nesting += 1;
        if self.nesting >= NESTING_MAX {
            let what = format!("a rule has more than {} levels of parentheses", NESTING_MAX - 1);
            return Err(fault(what, "split it"));
        }
        let part = read(self)?;
        self.nesting -= 1;
        Ok(part)
    }

    fn int(&self, int: Option<i64>) -> ParseResult {
        int.map(|int| leaf(RuleTree::Int(int))).ok_or_else(|| self.broken("a whole number is too large"))
    }

    fn peek(&self) -> Option<&Token> {
        self.words.as_slice().first()
    }

    fn next_is(&self, sign: &'static str) -> bool {
        self.peek() == Some(&Token::Sign(sign))
    }

    fn take(&mut self, sign: &'static str) -> bool {
        self.next_is(sign) && self.words.next().is_some()
    }

    fn needs(&mut self, sign: &'static str) -> Result<(), Fault> {
        match self.take(sign) {
            true => Ok(()),
            false => Err(self.broken(&format!("a `{sign}` is missing"))),
        }
    }

    fn broken(&self, why: &str) -> Fault {
        fault(format!("`{}` can't be read: {why}", self.text), "correct the expression")
    }
}

fn leaf(tree: RuleTree) -> SubTree {
    SubTree { tree, height: 1 }
}

/// An operation over parts of this height.
fn above(height: usize, tree: RuleTree) -> ParseResult {
    bounded(height + 1, tree)
}

fn joined(
    left: SubTree,
    right: SubTree,
    join: impl FnOnce(Box<RuleTree>, Box<RuleTree>) -> RuleTree,
) -> ParseResult {
    above(left.height.max(right.height), join(Box::new(left.tree), Box::new(right.tree)))
}

fn bounded(height: usize, tree: RuleTree) -> ParseResult {
    match height <= HEIGHT_MAX {
        true => Ok(SubTree { tree, height }),
        false => {
            let what = format!("a rule has more than {} nested operations", HEIGHT_MAX - 1);
            Err(fault(what, "split it"))
        }
    }
}

/// Describes a token for error messages.
fn describe_token(word: &Token) -> String {
    match word {
        Token::Name(name) => format!("`{name}`"),
        Token::Int(int) => format!("`{int}`"),
        Token::Number(number) => format!("`{number}`"),
        Token::Text(text) => format!("'{text}'"),
        Token::Sign(sign) => format!("`{sign}`"),
    }
}

fn fault(what: String, fix: &str) -> Fault {
    Fault { what, fix: fix.into() }
}

#[cfg(test)]
mod oracle_tests;
#[cfg(test)]
mod tests;
