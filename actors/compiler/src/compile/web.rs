//! Compiles `web`, which may list only declared events and tags.

use super::context::CompileContext;
use crate::source::Source;
use playbook::EventType;
use playbook::base::nearest::suggest;
use playbook::base::value::Name;
use playbook::web::WebAccess;
use std::collections::HashMap;

/// The prefix of event types that the node handles itself, such as the release of an id.
const RESERVED_PREFIX: &str = "rapport.";

/// Compiles the events and tags that web pages may write.
pub fn web(source: &Source, events: &HashMap<Name, EventType>, cx: &mut CompileContext<'_>) -> WebAccess {
    let mut access = WebAccess::default();
    let Some(raw) = &source.web else { return access };
    for event in &raw.events {
        let kind = event.value.as_str();
        if kind.starts_with(RESERVED_PREFIX) {
            let message = format!("web: event {kind} is reserved and can't be opened to web pages");
            cx.error(event.at, message, "remove it from web.events");
        } else if events.contains_key(kind) {
            cx.refer("events", kind);
            access.events.insert(kind.into());
        } else {
            let declared = source.events.iter().map(|event| event.id.value.as_str());
            let fix = suggest(kind, declared, "declare it under events");
            cx.unresolved(event.at, format!("web: event {kind} is not declared"), fix);
        }
    }
    for id in &raw.tags {
        let Some(tag) = cx.writable_tag(id, "web") else { continue };
        if tag.private {
            let message = format!("web: tag {} is private, and web pages may overwrite it", tag.id);
            cx.warning(
                "private_web_tag",
                id.at,
                message,
                "remove it from web.tags, unless customers enter it themselves",
            );
        }
        access.tags.insert(Name::clone(&tag.id));
    }
    access
}

#[cfg(test)]
mod tests {
    use crate::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn web_may_list_only_declared_events_and_tags() {
        const DECLARED: &str = "tags: [{id: topic, type: string}, {id: income, type: int, private: true}]\n\
            events: [{type: shop.viewed}]\noffers: [{id: a, value: {clv: 1}}]\n";
        let check = |web: &str, is_valid: bool, expected: &str| {
            let compiled =
                compile(&[("p.yaml".to_owned(), format!("{DECLARED}web: {web}"))], &Dictionary::default());
            assert_eq!(compiled.is_ok(), is_valid, "{web}");
            let found = compiled.map_or_else(|errors| errors, |compiled| compiled.warnings);
            let found: Vec<String> =
                found.iter().filter(|diagnostic| diagnostic.line == 4).map(ToString::to_string).collect();
            assert_eq!(found.len(), usize::from(!expected.is_empty()), "{web}: {found:?}");
            assert!(found.concat().contains(expected), "{web}: {found:?}");
        };
        check("{events: [shop.viewed], tags: [topic]}", true, "");
        check("{events: [shop.viewd]}", false, "did you mean shop.viewed?");
        check("{events: [rapport.reply]}", false, "is reserved");
        check("{tags: [topc]}", false, "did you mean topic?");
        check("{tags: [income]}", true, "is private");
    }
}
