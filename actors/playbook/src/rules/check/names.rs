//! Names in rules: `t.*`, `c.*`, `data.*` and `event.time`, looked up and typed.

use super::{Checker, ExprType, as_sent};
use crate::base::case_folding::is_same_name;
use crate::base::nearest::{nearest, suggest};
use crate::dictionary::{TagKind, TagNumber};
use crate::fields::{ORIGIN_FIELDS, TEXT_FIELDS};
use crate::rules::expr::Expr;
use crate::rules::functions::Function;

impl Checker<'_> {
    pub(super) fn operand(&mut self, path: &[String]) -> Option<(Expr, ExprType)> {
        match path {
            [root, id] if root == "t" => {
                let (tag, kind) = self.tag(id)?;
                let found =
                    if kind == TagKind::Enum { ExprType::Enum(tag) } else { ExprType::from_kind(kind) };
                Some((Expr::Tag(tag, kind), found))
            }
            [root, rest @ ..] if root == "c" && !rest.is_empty() => {
                let builtin = match rest {
                    [field] => self.builtin_path(field),
                    _ => None,
                };
                Some(match builtin {
                    Some(name) => (Expr::Context(name.into()), ExprType::Text),
                    None => (Expr::Context(rest.join(".").into()), ExprType::Any),
                })
            }
            [root, field] if root == "event" && field == "time" && self.scope.data.is_some() => {
                Some((Expr::EventTime, ExprType::Time))
            }
            [root, rest @ ..] if root == "data" && self.scope.has_record && !rest.is_empty() => {
                Some((Expr::Data(rest.join(".").into()), ExprType::Any))
            }
            [root, field] if root == "data" => {
                let found = self.field(field)?;
                let data = Expr::Data(field.as_str().into());
                Some((
                    if found == ExprType::Time { Function::ParseTime.call(vec![data]) } else { data },
                    found,
                ))
            }
            _ => {
                let message = format!("{} is not known", path.join("."));
                let fix = match self.scope.data {
                    Some(_) => "write t.<tag>, c.<path>, data.<field> or event.time, and text in quotes",
                    None if self.scope.has_record => "write data.<field>, and text in quotes",
                    None => "write t.<tag> or c.<path>, and text in quotes",
                };
                self.fail(message, fix)
            }
        }
    }

    pub(super) fn presence(&mut self, path: &[String]) -> Option<(Expr, ExprType)> {
        let expr = match as_sent(self.operand(path)?.0) {
            Expr::Tag(tag, _) => Expr::HasTag(tag),
            Expr::Context(path) => Expr::HasContext(path),
            Expr::Data(field) => Expr::HasData(field),
            _ => return self.fail(format!("has({}) is always true", path.join(".")), "remove it"),
        };
        Some((expr, ExprType::Bool))
    }

    pub(super) fn audience(&mut self, id: &str) -> Option<Expr> {
        if let Some(found) = self.scope.audiences.get(id) {
            return Some(found.clone());
        }
        let fix = suggest(id, self.scope.audiences.keys().map(|name| &**name), "declare it under audiences");
        self.fail(format!("unknown audience {id}"), fix)
    }

    fn builtin_path(&self, field: &str) -> Option<&'static str> {
        match ORIGIN_FIELDS.into_iter().find(|(name, _)| is_same_name(name, field)) {
            Some((_, path)) if self.scope.has_origin => Some(path),
            _ => TEXT_FIELDS.into_iter().find(|name| is_same_name(name, field)),
        }
    }

    fn tag(&mut self, id: &str) -> Option<(TagNumber, TagKind)> {
        if let Some(found) = self.scope.tags.get(id) {
            return Some(*found);
        }
        let fix = match nearest(id, self.scope.tags.keys().copied()) {
            Some(suggestion) => format!("did you mean t.{suggestion}?"),
            None => "declare it under tags".into(),
        };
        self.fail(format!("unknown tag t.{id}"), fix)
    }

    fn field(&mut self, name: &str) -> Option<ExprType> {
        let Some(fields) = self.scope.data else {
            return self.fail(format!("data.{name} is read outside an event"), "use a tag");
        };
        match fields.get(name) {
            Some(field) => Some(ExprType::from_kind(field.kind)),
            None => {
                let fix = match nearest(name, fields.keys().map(|key| &**key)) {
                    Some(suggestion) => format!("did you mean data.{suggestion}?"),
                    None => "declare it under the event's data".into(),
                };
                self.fail(format!("the event has no field data.{name}"), fix)
            }
        }
    }
}
