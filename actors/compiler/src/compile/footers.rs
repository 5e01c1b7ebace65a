//! Compiles a channel's `footer`.

use super::context::CompileContext;
use super::languages::check_language;
use super::texts::check_literal;
use crate::source::{Channel as Raw, Text};
use playbook::base::value::Name;
use playbook::fields::LINK_PLACEHOLDERS;
use playbook::footer::Footer;
use playbook::placeholder::{Piece, pieces};
use std::collections::BTreeMap;

/// Every message stores its footer.
const FOOTER_BYTES_MAX: usize = 512;
const DEFAULT: &str = "default";

pub fn footer(raw: &Raw, sends_messages: bool, label: &str, cx: &mut CompileContext<'_>) -> Option<Footer> {
    let at = raw.footer.values().next()?.at;
    if !sends_messages {
        return cx.fail(at, format!("{label} has a footer, and sends no messages"), "remove footer");
    }

    let mut translations = BTreeMap::new();
    for (language, text) in &raw.footer {
        if language != DEFAULT {
            check_language(&Text { value: language.clone(), at: text.at }, cx);
        }
        check_text(text, &format!("{label}, footer"), cx);
        translations.insert(Name::from(language.as_str()), Name::from(text.value.trim()));
    }

    let Some(default) = translations.remove(DEFAULT) else {
        let fix = "add default, which applies to all other languages";
        return cx.fail(at, format!("{label}: its footer has only translations"), fix);
    };
    Some(Footer { default, translations })
}

fn check_text(text: &Text, label: &str, cx: &mut CompileContext<'_>) {
    if text.value.trim().is_empty() || text.value.len() > FOOTER_BYTES_MAX {
        let fix = format!("write 1 to {FOOTER_BYTES_MAX} bytes");
        cx.error(text.at, format!("{label} is empty or too long"), fix);
        return;
    }

    for piece in pieces(&text.value) {
        match piece {
            Piece::Literal(literal) if !literal.contains("{%") => check_literal(literal, text.at, &label, cx),
            Piece::Placeholder(placeholder) if LINK_PLACEHOLDERS.contains(&placeholder.name) => {
                cx.has_unsubscribe_links = true;
            }
            _ => {
                let fix = "write plain text; only {{ unsubscribe_url }} and {{ preferences_url }} are filled";
                cx.error(text.at, format!("{label} has a placeholder or a condition"), fix);
                return;
            }
        }
    }
}
