//! A message with its translations. Their owner is an offer or a journey's message: anything with `content` and `variants`.

use super::{Composer, Slot};
use crate::form::Form;
use crate::playbook::general;
use crate::playbook::inputs::{self, placement_label, variant_name};
use crate::ui::{self, Tone};
use maud::{Html, html};
use playbook::Playbook;
use serde_json::{Value as Json, json};

/// Maximum languages that one form may add.
const ADDED_MAX: usize = 30;

/// The location of a message within its owner.
#[derive(Clone, Copy)]
pub(crate) enum Location<'a> {
    /// Under `content.CHANNEL`, as in an offer.
    ByChannel,
    /// Directly under `content`. Holds the prefix of the field names.
    Single(&'a str),
}

pub(crate) struct TranslatedMessage {
    /// The composers of the original and of each translation, with their paths in the owner.
    composers: Vec<(Vec<String>, Composer)>,
    /// Whether the playbook says which attribute holds a customer's language.
    has_language_tag: bool,
}

impl TranslatedMessage {
    pub(crate) fn new(
        playbook: &Playbook,
        owner: &Json,
        channel: &str,
        location: Location<'_>,
        form: &mut Form,
    ) -> Self {
        let (content_path, field_prefix, prefix) = match location {
            Location::ByChannel => (vec!["content", channel], "", placement_label(channel)),
            Location::Single(field_prefix) => (vec!["content"], field_prefix, String::new()),
        };
        let mut new_composer = |path: &[&str], variant: &Json| {
            let content = inputs::value_at(owner, path);
            let original = inputs::value_at(owner, &content_path);
            let slot = Slot {
                name: format!("{field_prefix}{}", path.join(".")),
                channel,
                prefix: &prefix,
                language: variant_name(variant),
                footer: sms_footer(playbook, channel, variant["language"].as_str()),
                purpose: owner["purpose"].as_str().unwrap_or("marketing"),
                content,
                original,
            };
            (Vec::from_iter(path.iter().map(ToString::to_string)), Composer::new(playbook, slot, form))
        };
        let mut composers = vec![new_composer(&content_path, &Json::Null)];
        for (index, variant) in variants(owner).iter().enumerate() {
            composers.push(new_composer(
                &[&["variants", index.to_string().as_str()][..], &content_path[..]].concat(),
                variant,
            ));
        }
        TranslatedMessage { composers, has_language_tag: playbook.languages.tag.is_some() }
    }

    pub(crate) fn original(&self) -> &Composer {
        &self.composers[0].1
    }

    pub(crate) fn apply(&self, form: &Form, owner: &mut Json) {
        let original = self.original().content(form);
        for (path, composer) in &self.composers {
            inputs::set(
                owner,
                &Vec::from_iter(path.iter().map(String::as_str)),
                composer.content_like(form, &original),
            );
        }
    }

    /// Renders all composers. Mail translations are collapsed because they are long.
    pub(crate) fn show(&self, form: &Form) -> Html {
        html! {
            div.texts {
                @if self.composers.len() > 1 && !self.has_language_tag {
                    (ui::notice(Tone::Warn, html! {
                        "Everybody gets the first text until you choose the attribute with the language under "
                        a href=(general::PATH) target="_blank" { "Settings, General" } "."
                    }))
                }
                @for (_, composer) in &self.composers {
                    @if composer.format.is_some() && !composer.language.is_empty() {
                        details.translation open[!form.is_valid() || form.text("do") == "language"] {
                            summary { (composer.language) " translation" } (composer.show(form))
                        }
                    } @else { (composer.show(form)) }
                }
            }
        }
    }
}

/// The code and English name of each language that has built-in formats, and of common regional variants.
pub(crate) fn names() -> impl Iterator<Item = (&'static str, &'static str)> {
    include_str!("language_names.txt").lines().filter_map(|line| line.split_once('='))
}

pub(crate) fn variants(owner: &Json) -> &[Json] {
    owner["variants"].as_array().map(Vec::as_slice).unwrap_or_default()
}

/// The position of a language's translation among the variants.
pub(crate) fn position(owner: &Json, language: &str) -> Option<usize> {
    variants(owner).iter().position(|variant| variant["language"] == language && variant["tone"].is_null())
}

/// Like [`position`], but adds an empty translation if there is none.
pub(crate) fn insert(owner: &mut Json, language: &str) -> usize {
    position(owner, language).unwrap_or_else(|| {
        let mut updated = variants(owner).to_vec();
        updated.push(json!({"language": language}));
        inputs::set(owner, &["variants"], updated.into());
        variants(owner).len() - 1
    })
}

/// Gives the owner a translation for each language that the form adds.
pub(crate) fn add(owner: &mut Json, form: &mut Form) {
    if form.has("new_language") {
        form.add("languages", form.text("new_language").to_owned());
        form.set("new_language", "");
    }
    for language in form.all("languages").into_iter().take(ADDED_MAX) {
        insert(owner, language);
    }
}

pub(crate) fn remove_empty(owner: &mut Json) {
    let mut updated = variants(owner).to_vec();
    updated.retain(|variant| !variant["title"].is_null() || !variant["content"].is_null());
    inputs::set(owner, &["variants"], Some(updated).filter(|updated| !updated.is_empty()).into());
}

/// The fields that [`add`] reads.
pub(crate) fn chooser(owner: &Json, form: &Form) -> Html {
    let absent = names().filter(|(code, _)| position(owner, code).is_none());
    html! {
        div.with-button {
            @for language in form.all("languages") { input type="hidden" name="languages" value=(language); }
            (form.field("new_language", "Another language").select([("", "Choose…")].into_iter().chain(absent)))
            button name="do" value="language" formnovalidate autofocus[form.text("do") == "language"] { "Add language" }
        }
    }
}

/// The footer of a marketing SMS in a translation's language. For the preferred channel, it is that of the first SMS channel.
fn sms_footer<'a>(playbook: &'a Playbook, channel: &str, translation: Option<&str>) -> Option<&'a str> {
    let requested = channel.into();
    let sms = playbook.sending_channels(&requested).find(|name| playbook.is_sms(name))?;
    let language = translation.or(playbook.languages.default.as_deref()).unwrap_or("en");
    playbook.channels.get(sms)?.footer_for("marketing", Some(language))
}
