//! Limits the length of texts, which decisions render on the threads that serve requests.
//!
//! Earlier releases had no limit. The check is therefore outside the compiler, so that stored playbooks and the active playbook's texts
//! stay valid.

use crate::{PlaybookError, PlaybookFiles, Playbooks, run_blocking};
use playbook::journeys::Action;
use playbook::{Contents, Diagnostic, Name, Playbook, Severity};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Applies to each title, reason and channel content.
const TEXT_BYTES_MAX: usize = 256 << 10;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LongText {
    kind: &'static str,
    id: Name,
    bytes: Vec<u8>,
}

impl Playbooks {
    /// Rejects a playbook with a new or changed text that is too long. `files` is used to find line numbers for diagnostics.
    pub(crate) async fn check_text_lengths(
        &self,
        next: &Arc<Playbook>,
        files: Arc<PlaybookFiles>,
    ) -> Result<(), PlaybookError> {
        let checked = Arc::clone(next);
        let long = run_blocking(move || long_texts(&checked)).await?;
        if long.is_empty() || self.store.playbook(&next.id).await?.is_some() {
            return Ok(());
        }
        let active = self.last_activated_playbook().await?;
        let find_new = move || {
            let inherited = active.as_deref().map(long_texts).unwrap_or_default();
            Vec::from_iter(long.difference(&inherited).map(|text| text.diagnostic(&files)))
        };
        let errors = run_blocking(find_new).await?;
        if errors.is_empty() { Ok(()) } else { Err(PlaybookError::Invalid(errors)) }
    }
}

impl LongText {
    fn diagnostic(&self, files: &PlaybookFiles) -> Diagnostic {
        let at = crate::find_line(files, &format!("id: {}", self.id));
        let message =
            format!("{} {} has a text or content of {} bytes", self.kind, self.id, self.bytes.len());
        let fix = format!(
            "shorten it to {TEXT_BYTES_MAX} bytes, for example by linking images instead of embedding them"
        );
        Diagnostic {
            item: Some(format!("{}s/{}", self.kind, self.id)),
            path: Some(format!("{}s.{}", self.kind, self.id)),
            ..Diagnostic::new(Severity::Error, "long_text", at, message, fix)
        }
    }
}

fn long_texts(playbook: &Playbook) -> BTreeSet<LongText> {
    let mut long = BTreeSet::new();
    let mut check = |kind: &'static str, id: &Name, bytes: &[u8]| {
        if bytes.len() > TEXT_BYTES_MAX {
            long.insert(LongText { kind, id: id.clone(), bytes: bytes.to_vec() });
        }
    };
    for offer in &playbook.offers {
        let variants = offer.extras.iter().flat_map(|extras| &extras.variants);
        let titles = variants.clone().filter_map(|variant| variant.title.as_ref()).chain([&offer.title]);
        titles.for_each(|title| check("offer", &offer.id, title.as_bytes()));
        let contents = variants.map(|variant| &variant.content).chain([&offer.content]);
        contents.flat_map(Contents::packed).for_each(|bytes| check("offer", &offer.id, bytes));
    }
    let offer_texts =
        playbook.offers.iter().filter_map(|offer| Some(("offer", &offer.id, offer.order_texts()?)));
    for (kind, id, texts) in
        playbook.orders.iter().map(|(id, order)| ("order", id, &order.texts)).chain(offer_texts)
    {
        texts.contents().flat_map(Contents::packed).for_each(|bytes| check(kind, id, bytes));
    }
    for experiment in &playbook.experiments {
        let contents =
            experiment.arms.iter().flat_map(|arm| arm.content.keys().flat_map(|key| arm.contents_of(key)));
        contents.flat_map(Contents::packed).for_each(|bytes| check("experiment", &experiment.id, bytes));
    }
    for journey in playbook.journeys.iter() {
        for step in &journey.steps {
            if let Action::Message(message) = &step.action {
                let base_content = Contents::new([("", &message.content)]);
                let contents = message.variants.iter().map(|variant| &variant.content).chain([&base_content]);
                contents.flat_map(Contents::packed).for_each(|bytes| check("journey", &journey.id, bytes));
            }
        }
    }
    for tag in playbook.tags.values() {
        let translated = tag
            .translations
            .values()
            .flat_map(|translation| translation.text.iter().chain(&translation.reason));
        translated
            .chain(&tag.reason)
            .chain([&tag.text])
            .for_each(|text| check("tag", &tag.id, text.as_bytes()));
    }
    long
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::{Dictionary, Timestamp};
    use storage::{Activation, Memory, PlaybookRow, Store};

    fn files(title: &str, text_bytes: usize) -> PlaybookFiles {
        let offer =
            format!("{{id: a, title: {title}, content: {{email: {{text: {}}}}}}}", "x".repeat(text_bytes));
        vec![("all.yaml".to_owned(), format!("tags: [{{id: n, type: int}}]\noffers: [{offer}]\n"))]
    }

    #[actix_web::test]
    async fn only_new_or_changed_texts_are_limited_in_length() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let playbooks = Playbooks::new(Arc::clone(&store), Arc::new(|| Timestamp::from_ms(0)));
        assert!(playbooks.check(files("A", TEXT_BYTES_MAX - 100)).await.is_ok());
        let Err(PlaybookError::Invalid(errors)) = playbooks.check(files("A", TEXT_BYTES_MAX)).await else {
            panic!("accepted")
        };
        assert!(errors[0].line == 2 && errors[0].message.starts_with("offer a has a text"), "{errors:?}");

        // Store the oversized playbook directly, as an earlier release could have.
        let old =
            compiler::compile::compile(&files("A", TEXT_BYTES_MAX), &Dictionary::default()).expect("valid");
        let id = old.playbook.id.to_string();
        store
            .put_playbook(PlaybookRow { id: id.clone(), stored_at_ms: 0, body: old.canonical })
            .await
            .expect("stored");
        store.activate(Activation { playbook_id: id, at_ms: 0 }, 0).await.expect("activated");
        assert!(playbooks.check(files("Renamed", TEXT_BYTES_MAX)).await.is_ok());
        assert!(playbooks.check(files("A", TEXT_BYTES_MAX + 1)).await.is_err());
    }
}
