//! `aliases`: which ids are e-mail addresses or phone numbers.

use super::context::CompileContext;
use crate::source::Source;
use playbook::alias_kinds::{AliasKind, is_country};

/// The declared kinds, each once.
pub fn alias_kinds(source: &Source, cx: &mut CompileContext<'_>) -> Vec<AliasKind> {
    cx.check_unique(source.aliases.iter().map(|alias| &alias.kind), "alias kind");
    let mut aliases = Vec::with_capacity(source.aliases.len());
    for raw in &source.aliases {
        let is_phone = cx.keyword(&raw.kind, "aliases", &[("email", false), ("phone", true)]);
        match (is_phone, &raw.country) {
            (None, _) => {}
            (Some(false), None) => aliases.push(AliasKind::Email),
            (Some(false), Some(country)) => {
                cx.error(country.at, "aliases: e-mail addresses have no country", "remove country");
            }
            (Some(true), Some(country)) if is_country(&country.value) => {
                aliases.push(AliasKind::Phone { country: cx.intern(&country.value) });
            }
            (Some(true), Some(country)) => {
                let message = format!("aliases: country {} is not known", country.value);
                cx.error(country.at, message, "give its two capital letters (ISO 3166), such as DE");
            }
            (Some(true), None) => {
                let fix = "set the country of numbers without a calling code, such as country: DE";
                cx.error(raw.kind.at, "aliases: phone has no country", fix);
            }
        }
    }
    aliases
}
