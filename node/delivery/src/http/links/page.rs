//! The page on which a customer sees and changes which messages we may send by which channel.

use super::translations::PageTexts;
use engine::decision::Revision;
use engine::state::profile::consent::{ConsentRules, Consents};
use engine::turn::view::CustomerView;
use maud::{DOCTYPE, Html, html};
use playbook::base::consent::{ANY_CHANNEL, MARKETING};
use playbook::base::version::ClusterVersion;
use playbook::lawful::needs_consent;
use playbook::{Destination, Name, Playbook, Timestamp};
use std::iter::once;

const STYLE: &str = "body{font:1.1rem/1.5 system-ui,sans-serif;max-width:34rem;margin:2rem auto;padding:0 1rem;color:#1b2330;background:#fff}\
header{font-weight:700;padding-bottom:.7rem;border-bottom:1px solid #ccd3dd}h1{font-size:1.5rem}h2{font-size:1.15rem;text-transform:capitalize}li{display:flex;align-items:center;gap:1rem;padding:.6rem 0;border-top:1px solid #ccd3dd}ul{list-style:none;padding:0}\
li span{flex:1}button{font:inherit;padding:.5rem 1rem;border:1px solid #1450ae;border-radius:.4rem;background:#fff;color:#1450ae;cursor:pointer}\
button:focus-visible{outline:3px solid #1450ae;outline-offset:2px}p.saved{background:#e2f4e9;color:#0d5c2c;padding:.7rem 1rem;border-radius:.4rem}\
@media(prefers-color-scheme:dark){body{background:#12161d;color:#e6eaf0}button{background:#12161d;color:#9cc2ff;border-color:#9cc2ff}}";

/// A customer's consents, by purpose and channel.
pub struct Preferences {
    /// Each purpose, with its channels and whether it is permitted there.
    purposes: Vec<(Name, Vec<(Name, bool)>)>,
}

impl Preferences {
    /// Covers every channel that sends to customers. The purpose of the message comes first. Others are listed if they are or were
    /// permitted.
    pub fn new(
        view: &CustomerView,
        message_purpose: Option<&Name>,
        playbook: &Playbook,
        now: Timestamp,
    ) -> Preferences {
        let mut consents = Consents::default();
        consents.absorb(view.consent_history.iter());
        let first = message_purpose
            .filter(|purpose| needs_consent(purpose))
            .cloned()
            .unwrap_or_else(|| MARKETING.into());
        let others = playbook.vocabulary.messaging_purposes.iter().filter(|purpose| **purpose != first);
        let rules = ConsentRules::for_revision(playbook, Revision::for_version(ClusterVersion::active()));
        let with_channels = |purpose: &Name| {
            let outbound = playbook
                .channels
                .iter()
                .filter(|(_, channel)| channel.adapter.is_some() && !channel.orders_only);
            let with_permission =
                |(name, _): (&Name, _)| (name.clone(), consents.permits(purpose, name, rules, now));
            (purpose.clone(), outbound.map(with_permission).collect::<Vec<_>>())
        };
        let is_listed = |(purpose, channels): &(Name, Vec<(Name, bool)>)| {
            let was_granted = view
                .consent_history
                .iter()
                .any(|record| record.purpose == *purpose && !record.state.is_opt_out());
            was_granted
                || playbook.default_bases.get(purpose).is_some()
                || channels.iter().any(|(_, is_permitted)| *is_permitted)
        };
        Preferences {
            purposes: once(with_channels(&first))
                .chain(others.map(with_channels).filter(is_listed))
                .collect(),
        }
    }

    pub fn page(&self, texts: &PageTexts, playbook: &Playbook, is_saved: bool) -> Html {
        let main = html! {
            @if is_saved { p.saved role="status" { (texts.saved) } }
            p { (texts.intro) }
            @for (purpose, channels) in &self.purposes {
                @if self.purposes.len() > 1 || **purpose != *MARKETING { h2 { (display_name(purpose)) } }
                ul {
                    @for (channel, is_permitted) in channels {
                        li {
                            span { (display_name(channel)) ": " strong { (if *is_permitted { texts.yes } else { texts.no }) } }
                            (consent_button(Some(purpose), channel, !is_permitted, if *is_permitted { texts.stop } else { texts.allow }))
                        }
                    }
                }
            }
            @if self.purposes.iter().flat_map(|(_, channels)| channels).any(|(_, is_permitted)| *is_permitted) {
                (consent_button(None, ANY_CHANNEL, false, texts.stop_all))
            }
            p { small { (texts.service) } }
        };
        frame(texts, playbook, &main)
    }
}

/// The page for a customer who was erased.
pub fn for_erased_customer(texts: &PageTexts, playbook: &Playbook) -> Html {
    frame(texts, playbook, &html! { p { (texts.unknown) } })
}

fn frame(texts: &PageTexts, playbook: &Playbook, main: &Html) -> Html {
    let company = company_name(playbook);
    html! {
        (DOCTYPE)
        html lang=(texts.language) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="robots" content="noindex";
                title { (texts.title) @if let Some(name) = company { " · " (name) } }
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body { @if let Some(name) = company { header { bdi { (name) } } } main { h1 { (texts.title) } (main) } }
        }
    }
}

/// The tenant's name, or else the name under which it sends e-mail.
fn company_name(playbook: &Playbook) -> Option<&str> {
    playbook.tenant.name.as_deref().or_else(|| {
        playbook.adapters().find_map(|(_, adapter)| match &adapter.destination {
            Some(Destination::Smtp(smtp)) if !smtp.from.name.is_empty() => Some(&*smtp.from.name),
            _ => None,
        })
    })
}

fn consent_button(purpose: Option<&Name>, channel: &str, grants: bool, label: &str) -> Html {
    html! {
        form method="post" {
            @if let Some(purpose) = purpose { input type="hidden" name="purpose" value=(purpose); }
            input type="hidden" name="channel" value=(channel);
            input type="hidden" name="may" value=(if grants { "yes" } else { "no" });
            button { (label) }
        }
    }
}

/// The display name of a channel or purpose. Only names that are the same in all languages are special-cased.
fn display_name(channel: &str) -> String {
    match channel {
        "sms" => "SMS".to_owned(),
        "email" | "mail" => "E-Mail".to_owned(),
        other => other.replace(['_', '-'], " "),
    }
}
