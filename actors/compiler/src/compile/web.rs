//! The section `web`: it opens declared events and tags only.

use super::context::CompileContext;
use crate::source::Source;
use crate::text::nearest;
use playbook::EventType;
use playbook::base::value::Name;
use playbook::web::WebAccess;
use std::collections::HashMap;

/// The prefix of event types that the node itself acts on, such as the end of an id.
const RESERVED: &str = "rapport.";

/// What is open to web pages.
pub fn web(
    source: &Source,
    events: &HashMap<Name, EventType>,
    look_up: &mut CompileContext<'_>,
) -> WebAccess {
    let mut open = WebAccess::default();
    let Some(written) = &source.web else { return open };
    for event in &written.events {
        let kind = event.value.as_str();
        if kind.starts_with(RESERVED) {
            let what = format!("web: event {kind} is reserved and can't be opened to web pages");
            look_up.error(event.at, what, "remove it from web.events");
        } else if events.contains_key(kind) {
            open.events.insert(kind.into());
        } else {
            let near = nearest(kind, source.events.iter().map(|event| event.id.value.as_str()));
            let fix = near.map_or("declare it under events".into(), |near| format!("did you mean {near}?"));
            look_up.error(event.at, format!("web: event {kind} is not declared"), fix);
        }
    }
    for id in &written.tags {
        let Some(tag) = look_up.tag(id, "web") else { continue };
        if tag.private {
            let what = format!("web: tag {} is private, and web pages may overwrite it", tag.id);
            look_up.warning(id.at, what, "remove it from web.tags, unless customers enter it themselves");
        }
        open.tags.insert(Name::clone(&tag.id));
    }
    open
}

#[cfg(test)]
mod tests {
    use crate::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn only_what_is_declared_can_be_opened() {
        const DECLARED: &str = "tags: [{id: topic, type: string}, {id: income, type: int, private: true}]\n\
            events: [{type: shop.viewed}]\noffers: [{id: a, value: {clv: 1}}]\n";
        let check = |web: &str, is_valid: bool, expected: &str| {
            let compiled =
                compile(&[("p.yaml".to_owned(), format!("{DECLARED}web: {web}"))], &Dictionary::default());
            assert_eq!(compiled.is_ok(), is_valid, "{web}");
            let found = compiled.map_or_else(|errors| errors, |compiled| compiled.warnings);
            let found: Vec<String> =
                found.iter().filter(|one| one.line == 4).map(ToString::to_string).collect();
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
