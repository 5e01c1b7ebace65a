//! The body of a post, in the format that its receiver accepts. A title never becomes a link or a mention.

use node_api::attention::AttentionItem;
use node_runtime::options::WebhookFormat;
use serde_json::{Value as Json, json};

/// Discord refuses longer messages.
const DISCORD_CHARS_MAX: usize = 2_000;

/// The chats that refuse Rapport's own body, by their domains.
const DOMAINS: [(&str, WebhookFormat); 5] = [
    (".chat.googleapis.com", WebhookFormat::GoogleChat),
    (".discord.com", WebhookFormat::Discord),
    (".discordapp.com", WebhookFormat::Discord),
    (".logic.azure.com", WebhookFormat::Teams),
    (".powerplatform.com", WebhookFormat::Teams),
];

pub(super) fn resolve(option: Option<WebhookFormat>, url: &str) -> WebhookFormat {
    let uri = url.parse::<actix_web::http::Uri>().unwrap_or_default();
    let host = format!(".{}", uri.host().unwrap_or_default());
    let known = DOMAINS.iter().find(|(domain, _)| host.ends_with(domain));
    option.or(known.map(|(_, format)| *format)).unwrap_or(WebhookFormat::Rapport)
}

pub(super) fn body(format: WebhookFormat, id: &str, item: &AttentionItem) -> Json {
    let text =
        format!("Rapport needs attention: {}: {}.", item.subject(), item.problem(|count| count.to_string()));
    match format {
        WebhookFormat::Rapport => {
            let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
            json!({"id": id, "text": text, "item": item})
        }
        WebhookFormat::GoogleChat => json!({"text": text.replace('<', "‹").replace('>', "›")}),
        WebhookFormat::Discord => {
            let text = text.replace('\\', "\\\\").replace('[', "\\[");
            let content = String::from_iter(text.chars().take(DISCORD_CHARS_MAX));
            json!({"content": content, "allowed_mentions": {"parse": []}})
        }
        WebhookFormat::Teams => {
            let block = json!({"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": text}]});
            let card = json!({"type": "AdaptiveCard", "version": "1.2", "body": [block]});
            let attachment =
                json!({"contentType": "application/vnd.microsoft.card.adaptive", "content": card});
            json!({"type": "message", "attachments": [attachment]})
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::statistics::shares::Share;

    #[test]
    fn the_option_or_else_the_host_chooses_the_format() {
        for (url, expected) in [
            ("https://chat.googleapis.com/v1/spaces/a/messages?key=b", WebhookFormat::GoogleChat),
            ("https://discord.com/api/webhooks/1/a", WebhookFormat::Discord),
            ("https://prod-1.westeurope.logic.azure.com:443/workflows/a", WebhookFormat::Teams),
            ("https://notdiscord.com/discord.com", WebhookFormat::Rapport),
        ] {
            assert_eq!(resolve(None, url), expected);
            assert_eq!(resolve(Some(WebhookFormat::Rapport), url), WebhookFormat::Rapport);
        }
    }

    #[test]
    fn google_chat_gets_only_a_text_without_mentions() {
        let item = AttentionItem {
            offer_title: Some("<users/all>".to_owned()),
            ..AttentionItem::new("offer", "pass", "order_budget", Share { count: 10, total: 20 })
        };
        let text = "Rapport needs attention: offer “‹users/all›”: 10 of 20 acceptances were refused; main reason: order budget.";
        assert_eq!(body(WebhookFormat::GoogleChat, "id", &item), json!({"text": text}));
    }
}
