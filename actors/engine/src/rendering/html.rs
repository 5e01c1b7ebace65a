//! Tokenizes the HTML of messages.

use html5gum::emitters::callback::{CallbackEmitter, CallbackEvent};
use html5gum::{Span, Tokenizer};

/// Calls `visit` with each event and its byte offset. Not generic, because the tokenizer is large.
pub(crate) fn tokenize(html: &str, visit: &mut dyn FnMut(CallbackEvent<'_>, usize)) {
    let mut emitter = CallbackEmitter::new(|event: CallbackEvent<'_>, span: Span<usize>| -> Option<()> {
        visit(event, span.start);
        None
    });
    emitter.naively_switch_states(true);
    Tokenizer::new_with_emitter(html, emitter).for_each(drop);
}
