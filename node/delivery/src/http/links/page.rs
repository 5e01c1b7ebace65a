//! The page on which a customer sees and changes by which channels we may write.

use super::words::Words;
use actors::base::consent::{ANY_CHANNEL, ConsentState, MARKETING};
use actors::command::view::CustomerView;
use actors::playbook::Playbook;
use actors::{Name, Timestamp};
use maud::{DOCTYPE, Markup, html};

const STYLE: &str = "body{font:1.1rem/1.5 system-ui,sans-serif;max-width:34rem;margin:2rem auto;padding:0 1rem;color:#1b2330;background:#fff}\
h1{font-size:1.5rem}li{display:flex;align-items:center;gap:1rem;padding:.6rem 0;border-top:1px solid #ccd3dd}ul{list-style:none;padding:0}\
li span{flex:1}button{font:inherit;padding:.5rem 1rem;border:1px solid #1450ae;border-radius:.4rem;background:#fff;color:#1450ae;cursor:pointer}\
button:focus-visible{outline:3px solid #1450ae;outline-offset:2px}p.saved{background:#e2f4e9;color:#0d5c2c;padding:.7rem 1rem;border-radius:.4rem}\
@media(prefers-color-scheme:dark){body{background:#12161d;color:#e6eaf0}button{background:#12161d;color:#9cc2ff;border-color:#9cc2ff}}";

/// By which channels the customer gets offers.
pub struct Preferences {
    channels: Vec<(Name, bool)>,
}

impl Preferences {
    /// Those of a customer, for every channel that sends to customers.
    pub fn of(view: &CustomerView, playbook: &Playbook, now: Timestamp) -> Preferences {
        let sends = |name: &&Name| {
            playbook
                .channels
                .get(*name)
                .is_some_and(|channel| channel.adapter.is_some() && !channel.orders_only)
        };
        let may = |channel: &Name| {
            let named = |name: &str| {
                let known =
                    view.consents.iter().filter(|one| *one.purpose == *MARKETING && *one.channel == *name);
                known.max_by_key(|one| one.at)
            };
            // What was said of all channels counts for those of which nothing newer was said.
            let said = named(channel).into_iter().chain(named(ANY_CHANNEL)).max_by_key(|one| one.at);
            said.is_some_and(|one| {
                one.state == ConsentState::Granted && one.expires_at.is_none_or(|ends| now < ends)
            })
        };
        let names = playbook.channels.keys().filter(sends);
        Preferences { channels: names.map(|name| (Name::clone(name), may(name))).collect() }
    }

    /// The page.
    pub fn page(&self, words: &Words, is_saved: bool) -> Markup {
        html! {
            (DOCTYPE)
            html lang=(words.language) {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="robots" content="noindex";
                    title { (words.title) }
                    style { (maud::PreEscaped(STYLE)) }
                }
                body {
                    main {
                        h1 { (words.title) }
                        @if is_saved { p.saved role="status" { (words.saved) } }
                        p { (words.intro) }
                        ul {
                            @for (channel, may) in &self.channels {
                                li {
                                    span { (name_of(channel)) ": " strong { (if *may { words.yes } else { words.no }) } }
                                    (choice(channel, !may, if *may { words.stop } else { words.allow }))
                                }
                            }
                        }
                        @if self.channels.iter().any(|(_, may)| *may) { (choice(ANY_CHANNEL, false, words.stop_all)) }
                        p { small { (words.service) } }
                    }
                }
            }
        }
    }
}

fn choice(channel: &str, may: bool, label: &str) -> Markup {
    html! {
        form method="post" {
            input type="hidden" name="channel" value=(channel);
            input type="hidden" name="may" value=(if may { "yes" } else { "no" });
            button { (label) }
        }
    }
}

/// Channels are called by everyday names where they have one in all languages.
fn name_of(channel: &str) -> String {
    match channel {
        "sms" => "SMS".to_owned(),
        "email" | "mail" => "E-Mail".to_owned(),
        other => other.replace(['_', '-'], " "),
    }
}
