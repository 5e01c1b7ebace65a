//! Conditions in texts: `{% if RULE %}`, `{% elsif RULE %}`, `{% else %}`, `{% endif %}`, and the blocks `unless` and `comment`.
//! Any other `{%` is literal text.

use crate::placeholder::{Piece, pieces};
use crate::{Name, Rule};
use std::collections::HashMap;

/// The compiled conditions of texts, by their source.
pub type Conditions = HashMap<Name, Rule>;

/// The syntax by which a text is rendered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    /// That of release 0.2, whose only block is `if`.
    Basic,
    /// Adds `unless`, `comment` and Liquid's operators, and writes numbers in links as plain digits.
    Liquid,
}

/// A part of a text that may have conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token<'a> {
    Piece(Piece<'a>),
    /// `source` includes the delimiters. Only `if`, `elsif` and `unless` have a `rule`.
    Tag {
        source: &'a str,
        keyword: &'a str,
        rule: &'a str,
    },
}

/// The parts of a text, in order. `{%-` and `-%}` remove the white space beside them.
pub fn tokens(text: &str, syntax: Syntax) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    for piece in pieces(text) {
        let Piece::Literal(literal) = piece else {
            tokens.push(Token::Piece(piece));
            continue;
        };
        let mut copied = 0;
        for (start, _) in literal.match_indices("{%") {
            let Some(tag @ Token::Tag { source, .. }) = read_tag(&literal[start..], syntax) else { continue };
            let before = &literal[copied..start];
            let after = &literal[start + source.len()..];
            let before = if source.starts_with("{%-") { before.trim_end() } else { before };
            let after = if source.ends_with("-%}") { after.trim_start() } else { after };
            tokens.extend([Token::Piece(Piece::Literal(before)), tag]);
            copied = literal.len() - after.len();
        }
        tokens.push(Token::Piece(Piece::Literal(&literal[copied..])));
    }
    tokens
}

/// The rules of all conditions in a text.
pub fn rules_in(text: &str, syntax: Syntax) -> impl Iterator<Item = &str> {
    tokens(text, syntax).into_iter().filter_map(|token| match token {
        Token::Tag { rule, .. } if !rule.is_empty() => Some(rule),
        _ => None,
    })
}

/// The pieces of the branches whose conditions are true. `None` if the tags are unbalanced or `evaluate` returns `None`.
pub fn select_branches<'a>(
    text: &'a str,
    syntax: Syntax,
    evaluate: &mut dyn FnMut(&str) -> Option<bool>,
) -> Option<Vec<Piece<'a>>> {
    let mut selected = Vec::new();
    let mut open = Vec::<OpenCondition<'_>>::new();
    for token in tokens(text, syntax) {
        let is_active = open.last().is_none_or(|condition| condition.is_active);
        match token {
            Token::Piece(piece) => selected.extend(is_active.then_some(piece)),
            Token::Tag { keyword: end @ ("endif" | "endunless" | "endcomment"), .. } => {
                open.pop().filter(|condition| end.ends_with(condition.block))?;
            }
            Token::Tag { keyword, rule, .. } => {
                let (block, is_decided) = match keyword {
                    "if" | "unless" => (keyword, !is_active),
                    "comment" => (keyword, true),
                    _ => {
                        let previous = open.pop().filter(|condition| !condition.is_in_else)?;
                        (previous.block, previous.is_decided)
                    }
                };
                let is_met = rule.is_empty() || evaluate(rule)? != (keyword == "unless");
                let is_active = is_met && !is_decided;
                open.push(OpenCondition {
                    block,
                    is_active,
                    is_decided: is_decided || is_active,
                    is_in_else: keyword == "else",
                });
            }
        }
    }
    open.is_empty().then_some(selected)
}

struct OpenCondition<'a> {
    /// The keyword that opened it.
    block: &'a str,
    is_active: bool,
    /// No later branch can be selected.
    is_decided: bool,
    is_in_else: bool,
}

/// The tag with which a text begins. Reads no further than the next `{%`, which keeps [`tokens`] linear.
fn read_tag(text: &str, syntax: Syntax) -> Option<Token<'_>> {
    let (inner, _) = text[2..].split("{%").next()?.split_once("%}")?;
    let body = inner.trim_matches('-').trim();
    let (keyword, rule) = body.split_once(char::is_whitespace).unwrap_or((body, ""));
    let is_tag = matches!((keyword, rule.is_empty()), ("if" | "elsif", false) | ("else" | "endif", true))
        || syntax == Syntax::Liquid
            && matches!(
                (keyword, rule.is_empty()),
                ("unless", false) | ("endunless" | "comment" | "endcomment", true)
            );
    is_tag.then(|| Token::Tag { source: &text[..inner.len() + 4], keyword, rule: rule.trim() })
}
