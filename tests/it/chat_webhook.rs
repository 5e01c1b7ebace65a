//! A node posts what needs attention to a chat, in the format that the chat takes.

use crate::harness::{Gateway, Home, until};
use serde_json::{Value as Json, json};

#[test]
fn a_stopped_file_is_posted_once_in_each_chats_format() {
    let formats = [
        ("rapport", "/text", 3),
        ("google_chat", "/text", 1),
        ("discord", "/content", 2),
        ("teams", "/attachments/0/content/body/0/inlines/0/text", 2),
    ];
    for (format, text, field_count) in formats {
        // Like the real chats, it refuses a body with other fields.
        let chat = Gateway::scripted(move |body: &Json| {
            let is_valid = body.pointer(text).is_some() && body.as_object().unwrap().len() == field_count;
            if is_valid { 200 } else { 400 }
        });
        let home = Home::with(&[
            ("RAPPORT_ATTENTION_WEBHOOK", &chat.url("chat")),
            ("RAPPORT_ATTENTION_WEBHOOK_FORMAT", format),
        ]);
        let node = home.start();
        let opt_in = json!({"customer": "ann", "purpose": "marketing", "channel": "any", "state": "perhaps"});
        node.client().lines("/v1/imports/consents", &opt_in.to_string());
        assert_eq!(node.client().get("/v1/attention").ok()["items"][0]["kind"], "import");

        // The job searches when it starts.
        node.terminate();
        let node = home.start();
        let post = until("the item is posted", || chat.received().pop());
        let words = post.body.pointer(text).and_then(Json::as_str).unwrap_or_default();
        assert!(words.starts_with("Rapport needs attention: "), "{format}: {}", post.body);

        node.terminate();
        home.start().terminate();
        assert_eq!(chat.received().len(), 1, "{format}");
    }
}
