//! A recursive-descent parser for the subset of CEL that playbooks use.
//!
//! It makes one pass over the tokens from `lex`, with a function per precedence level. Input is untrusted, so length and depth
//! are bounded. Tests compare the trees with those of the `cel` crate.

mod lex;

use super::RuleError;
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
    ("date", ClusterVersion::V2),
    ("days_to_anniversary", ClusterVersion::V2),
    ("round", ClusterVersion::V2),
    ("floor", ClusterVersion::V2),
    ("ceil", ClusterVersion::V2),
    ("min", ClusterVersion::V2),
    ("max", ClusterVersion::V2),
    ("number", ClusterVersion::V2),
    ("hour", ClusterVersion::V7),
    ("weekday", ClusterVersion::V7),
    ("add_days", ClusterVersion::V7),
    #[cfg(feature = "test-util")]
    ("test_release", ClusterVersion::TEST),
];

/// The function that `a ? b : c` calls, as CEL names it.
pub const CONDITIONAL: &str = "_?_:_";

/// About a screenful. A longer rule usually contains a list that should be a tag.
pub const RULE_BYTES_MAX: usize = 4096;
/// The nesting limit for parentheses, lists and calls.
const NESTING_MAX: usize = 24;
/// The limit on the tree's height. Each operator of a chain (`a + b + c`) and each step of a path counts.
const HEIGHT_MAX: usize = 97;
/// A summary of the supported syntax, for error messages.
const SYNTAX_HINT: &str = "use comparisons, && || !, in, + - * /, has(), owns(), days_since(), now()";

/// The syntax tree of a rule, before name resolution.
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

/// Parses a rule or formula.
///
/// # Errors
/// The text is too long, too deeply nested, malformed, or outside the supported subset.
pub fn parse(text: &str) -> Result<RuleTree, RuleError> {
    if text.len() > RULE_BYTES_MAX {
        let message = format!("a rule is {} bytes long", text.len());
        return Err(rule_error(message, "keep it within 4096 bytes, for instance by deriving a tag"));
    }
    let tokens = lex::tokenize(text)?;
    if tokens.is_empty() {
        return Err(rule_error("a rule is empty".into(), "write a condition, or leave the key out"));
    }
    let mut parser = Parser { text, tokens: tokens.into_iter(), nesting: 0 };
    let root = parser.conditional()?;
    match parser.tokens.next() {
        None => Ok(root.tree),
        Some(token) => Err(parser.syntax_error(&format!(
            "found {} where an operator or the end was expected",
            describe_token(&token)
        ))),
    }
}

/// Rejects a rule or formula that calls a function newer than `version`. Call it on new input only: stored rules must always load.
pub fn check_version(text: &str, version: ClusterVersion) -> Result<(), RuleError> {
    if version >= ClusterVersion::supported() {
        return Ok(());
    }
    for tokens in lex::tokenize(text).unwrap_or_default().windows(2) {
        if tokens[1] == Token::Symbol("?") && version < ClusterVersion::V7 {
            return Err(RuleError::needs_version("`a ? b : c`", ClusterVersion::V7));
        }
        if let [Token::Name(name), Token::Symbol("(")] = tokens
            && let Some(since) = introduced_in(FUNCTIONS, name).filter(|since| *since > version)
        {
            return Err(RuleError::needs_version(&format!("the function {name}()"), since));
        }
    }
    Ok(())
}

/// The first quoted number or version that a rule orders, as in `c.app_version >= '5.9'`.
pub fn find_ordered_numeric_text(rule: &str) -> Option<String> {
    // Spares nearly all rules of a large catalogue a second pass of the lexer.
    if !rule.contains(['<', '>']) || !rule.split(['\'', '"']).skip(1).any(looks_numeric) {
        return None;
    }

    for tokens in lex::tokenize(rule).ok()?.windows(2) {
        if let [Token::Symbol(symbol), Token::Text(text)] | [Token::Text(text), Token::Symbol(symbol)] =
            tokens
            && symbol.starts_with(['<', '>'])
            && looks_numeric(text)
        {
            return Some(text.clone());
        }
    }
    None
}

/// True for `10`, `-2.5` and `v5.9.1-beta`. False for dates and times of day, which sort correctly as texts.
fn looks_numeric(text: &str) -> bool {
    let digits = text.trim_start_matches(['v', 'V', '-']);
    let rest = digits.trim_start_matches(|ch: char| ch.is_ascii_digit());
    rest.len() < digits.len() && (rest.is_empty() || rest.starts_with('.'))
}

struct Parser<'a> {
    text: &'a str,
    tokens: std::vec::IntoIter<Token>,
    nesting: usize,
}

/// A tree with its height.
struct SubTree {
    tree: RuleTree,
    height: usize,
}

type ParseResult = Result<SubTree, RuleError>;

impl Parser<'_> {
    /// `a ? b : c ? d : e`. A loop reads the chain, so that its length takes no stack.
    fn conditional(&mut self) -> ParseResult {
        let mut cases = Vec::new();
        let mut last = self.disjunction()?;
        while self.eat("?") {
            cases.push((last, self.disjunction()?));
            self.expect(":")?;
            last = self.disjunction()?;
        }
        cases.into_iter().try_rfold(last, |otherwise, (condition, value)| {
            let height = condition.height.max(value.height).max(otherwise.height);
            let arguments = vec![condition.tree, value.tree, otherwise.tree];
            parent_node(height, RuleTree::Call(CONDITIONAL.to_owned(), arguments))
        })
    }

    /// `a || b || ..`
    fn disjunction(&mut self) -> ParseResult {
        self.chain(
            "||",
            Parser::conjunction,
            |parts| match parts {
                RuleTree::Any(parts) => Ok(parts),
                other => Err(other),
            },
            RuleTree::Any,
        )
    }

    /// `a && b && ..`
    fn conjunction(&mut self) -> ParseResult {
        self.chain(
            "&&",
            Parser::comparison,
            |parts| match parts {
                RuleTree::All(parts) => Ok(parts),
                other => Err(other),
            },
            RuleTree::All,
        )
    }

    /// Parses operands joined by one operator into a flat list, so `(a && b) && c` has three.
    fn chain(
        &mut self,
        symbol: &'static str,
        parse_operand: impl Fn(&mut Self) -> ParseResult,
        flatten: impl Fn(RuleTree) -> Result<Vec<RuleTree>, RuleTree>,
        build: impl Fn(Vec<RuleTree>) -> RuleTree,
    ) -> ParseResult {
        let first = parse_operand(self)?;
        if !self.next_is(symbol) {
            return Ok(first);
        }
        let mut height = first.height;
        let mut parts = flatten(first.tree).unwrap_or_else(|operand| vec![operand]);
        while self.eat(symbol) {
            let next = parse_operand(self)?;
            height = height.max(next.height);
            match flatten(next.tree) {
                Ok(more) => parts.extend(more),
                Err(operand) => parts.push(operand),
            }
        }
        parent_node(height, build(parts))
    }

    /// `a < b`, `a in b`
    fn comparison(&mut self) -> ParseResult {
        let mut left = self.sum()?;
        loop {
            let comparison = match self.peek() {
                Some(Token::Symbol(symbol)) => match Comparison::from_name(symbol) {
                    None => return Ok(left),
                    comparison => comparison,
                },
                Some(Token::Name(name)) if name == "in" => None,
                _ => return Ok(left),
            };
            self.tokens.next();
            left = binary_node(left, self.sum()?, |left, right| match comparison {
                Some(comparison) => RuleTree::Compare(comparison, left, right),
                None => RuleTree::In(left, right),
            })?;
        }
    }

    /// `a + b`, `a - b`
    fn sum(&mut self) -> ParseResult {
        self.arithmetic([Operation::Add, Operation::Subtract], Parser::product)
    }

    /// `a * b`, `a / b`
    fn product(&mut self) -> ParseResult {
        self.arithmetic([Operation::Multiply, Operation::Divide], Parser::unary)
    }

    fn arithmetic(
        &mut self,
        operations: [Operation; 2],
        parse_operand: impl Fn(&mut Self) -> ParseResult,
    ) -> ParseResult {
        let mut left = parse_operand(self)?;
        while let Some(operation) = operations.into_iter().find(|operation| self.eat(operation.as_str())) {
            left = binary_node(left, parse_operand(self)?, |left, right| {
                RuleTree::Arithmetic(operation, left, right)
            })?;
        }
        Ok(left)
    }

    /// `!x`, `-x`. Repeated operators cancel in pairs. A minus before a number is part of the literal.
    fn unary(&mut self) -> ParseResult {
        if let [Token::Symbol("-"), Token::Int(_) | Token::Number(_), ..] = self.tokens.as_slice() {
            return self.member();
        }
        for (symbol, wrap) in [("!", RuleTree::Not as fn(Box<RuleTree>) -> RuleTree), ("-", RuleTree::Negate)]
        {
            let mut count = 0;
            while self.eat(symbol) {
                count += 1;
            }
            if count > HEIGHT_MAX {
                return Err(rule_error(
                    format!("a rule has {count} times `{symbol}` in a row"),
                    "one is enough",
                ));
            }
            if count > 0 {
                let subtree = self.member()?;
                return if count % 2 == 1 {
                    parent_node(subtree.height, wrap(Box::new(subtree.tree)))
                } else {
                    Ok(subtree)
                };
            }
        }
        self.member()
    }

    /// A primary expression followed by field accesses.
    fn member(&mut self) -> ParseResult {
        let mut subtree = self.primary()?;
        while let Some(Token::Symbol(symbol @ ("." | "["))) = self.peek() {
            if *symbol == "[" {
                return Err(rule_error(
                    "`x[..]` is not part of the rule language".into(),
                    "name the field: c.a.b",
                ));
            }
            self.tokens.next();
            let Some(Token::Name(field)) = self.tokens.next() else {
                return Err(self.syntax_error("a field name is expected after the `.`"));
            };
            if matches!(field.as_str(), "true" | "false" | "null" | "in") {
                return Err(self.syntax_error(&format!("`{field}` can't name a field")));
            }
            if self.next_is("(") {
                return Err(rule_error(
                    format!("`.{field}(..)` is not part of the rule language"),
                    SYNTAX_HINT,
                ));
            }
            let RuleTree::Path(path) = &mut subtree.tree else {
                let message = "a `.` follows something without fields".into();
                return Err(rule_error(message, "write t.<tag>, c.<path> or data.<field>"));
            };
            path.push(field);
            subtree = check_height(subtree.height + 1, subtree.tree)?;
        }
        Ok(subtree)
    }

    fn primary(&mut self) -> ParseResult {
        match self.tokens.next() {
            Some(Token::Int(int)) => self.int(i64::try_from(int).ok()),
            Some(Token::Number(number)) => Ok(leaf(RuleTree::Number(number))),
            Some(Token::Symbol("-")) => match self.tokens.next() {
                Some(Token::Int(int)) => self.int(0i64.checked_sub_unsigned(int)),
                Some(Token::Number(number)) => Ok(leaf(RuleTree::Number(-number))),
                _ => Err(self.syntax_error("found `-` where a value was expected")),
            },
            Some(Token::Text(text)) => Ok(leaf(RuleTree::Text(text))),
            Some(Token::Symbol("(")) => self.nested(|parser| {
                let subtree = parser.conditional()?;
                parser.expect(")")?;
                Ok(subtree)
            }),
            Some(Token::Symbol("[")) => self.nested(|parser| parser.comma_separated("]", RuleTree::List)),
            Some(Token::Name(name)) => match name.as_str() {
                "true" => Ok(leaf(RuleTree::Bool(true))),
                "false" => Ok(leaf(RuleTree::Bool(false))),
                "null" => Err(rule_error("null is not a value here".into(), "use has(..) instead")),
                "in" => Err(self.syntax_error("found `in` where a value was expected")),
                _ if self.eat("(") => self.nested(|parser| parser.call(name)),
                _ => Ok(leaf(RuleTree::Path(vec![name]))),
            },
            Some(token) => {
                Err(self
                    .syntax_error(&format!("found {} where a value was expected", describe_token(&token))))
            }
            None => Err(self.syntax_error("it ends where a value was expected")),
        }
    }

    fn call(&mut self, name: String) -> ParseResult {
        if introduced_in(FUNCTIONS, &name).is_none() {
            let supported = FUNCTIONS.iter().filter(|(_, since)| since.is_supported());
            let names = Vec::from_iter(supported.map(|(name, _)| *name)).join(", ");
            return Err(rule_error(
                format!("there is no function {name}()"),
                &format!("the functions are {names}"),
            ));
        }
        let call = self.comma_separated(")", |args| RuleTree::Call(name, args))?;
        match call.tree {
            RuleTree::Call(name, args) if name == "has" => match <[RuleTree; 1]>::try_from(args) {
                Ok([RuleTree::Path(path)]) if path.len() > 1 => Ok(leaf(RuleTree::Has(path))),
                Ok(_) => Err(self.syntax_error("has(..) takes a field, such as t.age")),
                Err(args) => Ok(leaf(RuleTree::Call(name, args))),
            },
            _ => Ok(call),
        }
    }

    /// `a, b, ..` up to the closing delimiter.
    fn comma_separated(
        &mut self,
        end: &'static str,
        build: impl FnOnce(Vec<RuleTree>) -> RuleTree,
    ) -> ParseResult {
        let mut parts = Vec::new();
        let mut height = 0;
        while !self.next_is(end) {
            let subtree = self.conditional()?;
            height = height.max(subtree.height);
            parts.push(subtree.tree);
            if !self.eat(",") {
                break;
            }
            if end == ")" && self.next_is(end) {
                return Err(self.syntax_error("a value is expected after the last `,`"));
            }
        }
        self.expect(end)?;
        parent_node(height, build(parts))
    }

    /// Parses the contents of parentheses or brackets, enforcing the nesting limit.
    fn nested(&mut self, parse_inner: impl FnOnce(&mut Self) -> ParseResult) -> ParseResult {
        self.nesting += 1;
        if self.nesting >= NESTING_MAX {
            let message = format!("a rule has more than {} levels of parentheses", NESTING_MAX - 1);
            return Err(rule_error(message, "split it"));
        }
        let subtree = parse_inner(self)?;
        self.nesting -= 1;
        Ok(subtree)
    }

    fn int(&self, int: Option<i64>) -> ParseResult {
        int.map(|int| leaf(RuleTree::Int(int)))
            .ok_or_else(|| self.syntax_error("a whole number is too large"))
    }

    fn peek(&self) -> Option<&Token> {
        self.tokens.as_slice().first()
    }

    fn next_is(&self, symbol: &'static str) -> bool {
        self.peek() == Some(&Token::Symbol(symbol))
    }

    fn eat(&mut self, symbol: &'static str) -> bool {
        self.next_is(symbol) && self.tokens.next().is_some()
    }

    fn expect(&mut self, symbol: &'static str) -> Result<(), RuleError> {
        if self.eat(symbol) { Ok(()) } else { Err(self.syntax_error(&format!("a `{symbol}` is missing"))) }
    }

    fn syntax_error(&self, reason: &str) -> RuleError {
        rule_error(format!("`{}` can't be read: {reason}", self.text), "correct the expression")
    }
}

fn leaf(tree: RuleTree) -> SubTree {
    SubTree { tree, height: 1 }
}

/// Builds a node whose tallest child has this height.
fn parent_node(height: usize, tree: RuleTree) -> ParseResult {
    check_height(height + 1, tree)
}

fn binary_node(
    left: SubTree,
    right: SubTree,
    join: impl FnOnce(Box<RuleTree>, Box<RuleTree>) -> RuleTree,
) -> ParseResult {
    parent_node(left.height.max(right.height), join(Box::new(left.tree), Box::new(right.tree)))
}

fn check_height(height: usize, tree: RuleTree) -> ParseResult {
    if height <= HEIGHT_MAX {
        Ok(SubTree { tree, height })
    } else {
        let message = format!("a rule has more than {} nested operations", HEIGHT_MAX - 1);
        Err(rule_error(message, "split it"))
    }
}

/// Describes a token for error messages.
fn describe_token(token: &Token) -> String {
    match token {
        Token::Name(name) => format!("`{name}`"),
        Token::Int(int) => format!("`{int}`"),
        Token::Number(number) => format!("`{number}`"),
        Token::Text(text) => format!("'{text}'"),
        Token::Symbol(symbol) => format!("`{symbol}`"),
    }
}

fn rule_error(message: String, fix: &str) -> RuleError {
    RuleError { message, fix: fix.into() }
}

#[cfg(test)]
mod oracle_tests;
#[cfg(test)]
mod tests;
