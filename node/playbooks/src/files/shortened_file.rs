//! Hides the offers of a YAML file that an edit does not concern, so that it need not parse them.
//!
//! Each run of hidden offers becomes one placeholder item, which [`ShortenedFile::restore`] replaces again.

use compiler::text::offer_list::OfferList;
use std::borrow::Cow;

/// The start of a placeholder's id.
const HIDDEN: &str = "hidden~offers~";

pub(crate) struct ShortenedFile<'a> {
    pub text: Cow<'a, str>,
    /// The line of each placeholder, and the offers that it stands for.
    runs: Vec<(String, Vec<&'a str>)>,
}

impl<'a> ShortenedFile<'a> {
    /// Keeps the offers whose text `is_kept` selects. The last one stays too, since a new one goes before the comments that follow it.
    pub fn new(text: &'a str, is_kept: impl Fn(&str) -> bool) -> Self {
        let mut runs = Vec::<(String, Vec<&str>)>::new();
        let Some(list) = OfferList::find("", text).filter(|_| !text.contains(HIDDEN)) else {
            return ShortenedFile { text: text.into(), runs };
        };

        let shortened = list.rewrite(|index, entry, shortened| match runs.last_mut() {
            _ if index + 1 == list.entries.len() || is_kept(entry.text) => *shortened += entry.text,
            Some((line, offers)) if shortened.ends_with(&*line) => offers.push(entry.text),
            _ => {
                let indent = entry.text.find('-').unwrap_or_default();
                let newline = if entry.text.ends_with("\r\n") { "\r\n" } else { "\n" };
                let line = format!("{:indent$}- id: {HIDDEN}{index}{newline}", "");
                *shortened += &line;
                runs.push((line, vec![entry.text]));
            }
        });
        ShortenedFile { text: shortened.into(), runs }
    }

    pub fn hidden_offers(&self) -> impl Iterator<Item = &'a str> {
        self.runs.iter().flat_map(|(_, offers)| offers).copied()
    }

    /// Whether an item of the shortened text is no real offer.
    pub fn is_placeholder(&self, id: &str) -> bool {
        !self.runs.is_empty() && id.starts_with(HIDDEN)
    }

    /// Puts the hidden offers back into an edited text. `None` if the edit has touched a placeholder.
    pub fn restore(&self, edited: &str) -> Option<String> {
        let mut runs = self.runs.iter().peekable();
        let mut text = String::new();
        for line in edited.split_inclusive('\n') {
            match runs.next_if(|(placeholder, _)| placeholder.trim_end() == line.trim_end()) {
                Some((_, offers)) => text.extend(offers.iter().copied()),
                None => text += line,
            }
        }
        runs.next().is_none().then_some(text)
    }
}
