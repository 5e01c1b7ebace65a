//! The page between the upload and the publication: an open question or the results, and everything that can be corrected.

use super::choices::FileChoices;
use super::questions::{self, ANSWERS};
use super::{GUESSED, NO_OBJECTIONS, REVIEWED, fingerprint, settings, sheet_field};
use crate::form::Form;
use crate::formatting::{capitalize, with_code_spans};
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use crate::upload::Upload;
use maud::{Html, html};
use node_playbooks::recipes::setup::questions::Question;
use node_playbooks::recipes::setup::{Example, Setup};
use node_tables::export::Role;

pub(super) struct Review<'a> {
    pub uploads: &'a [(Role, Upload)],
    /// One for each upload, or none while its columns can't be guessed.
    pub choices: Vec<FileChoices<'a>>,
    pub question: Option<Question>,
    /// `None` while there is a question or an error.
    pub setup: Option<Setup>,
}

impl Review<'_> {
    pub fn render(&self, context: &PageContext, form: &Form) -> Html {
        let setup = self.setup.as_ref();
        html! {
            form method="post" {
                (context.form_fields())
                @for name in [ANSWERS, GUESSED] { input type="hidden" name=(name) value=(form.text(name)); }
                @if let Some(question) = &self.question { (questions::card(question, form)) }
                @if let Some(setup) = setup { (results(setup)) }
                (ui::card("Your company", settings(form)))
                @for (position, (role, upload)) in self.uploads.iter().enumerate() {
                    (sheet_choice(*role, upload, form))
                    (upload.preview())
                    @if let Some(choices) = self.choices.get(position) { (choices.card(form)) }
                }

                @if let Some(columns) = setup.and_then(|setup| setup.overridden_columns.as_ref()) {
                    (form.field(NO_OBJECTIONS, "None of these columns records an objection").hint(columns).checkbox())
                }
                p { "Check the consents above. No message is sent, and orders go to a file until you connect your system." }
                div.actions {
                    // The Enter key presses the first button, which must not publish.
                    button.primary[setup.is_none() && self.question.is_none()] name="do" value="preview" { "Apply my choices" }
                    @if setup.is_some() { button.primary name="do" value="publish" { "Publish and import" } }
                    @if form.has(ANSWERS) { button name="do" value="ask-again" { "Change my answers" } }
                    (ui::link_button(context.request.path(), "Choose other files", ""))
                }
            }
        }
    }
}

fn results(setup: &Setup) -> Html {
    html! {
        input type="hidden" name=(REVIEWED) value=(fingerprint(&setup.mappings));
        @if !setup.examples.is_empty() { (ui::card("Check these customers", examples(&setup.examples))) }
        @for warning in &setup.warnings { (ui::notice(Tone::Warn, html! { (with_code_spans(&capitalize(warning))) "." })) }
        (ui::card("How the files are read", html! {
            ul {
                @for note in &setup.notes { li { (with_code_spans(&capitalize(note))) } }
                li { "Prices are in " (setup.currency) }
            }
        }))
    }
}

fn examples(examples: &[Example]) -> Html {
    let list = |names: &[String]| {
        html! { @if names.is_empty() { "Nothing" } @for name in names { div { bdi { (name) } } } }
    };
    html! {
        p { "This is what they would be offered if they consent, before anything is learned." }
        div.scroll tabindex="0" role="region" aria-label="Example customers" {
            table {
                thead { tr { th { "Customer" } th { "Holds" } th { "First offers" } } }
                tbody { @for example in examples {
                    tr { td { bdi { (example.customer) } } td { (list(&example.holdings)) } td { (list(&example.offers)) } }
                } }
            }
        }
    }
}

/// Empty unless the file is a workbook with several sheets.
fn sheet_choice(role: Role, upload: &Upload, form: &Form) -> Html {
    let export = &upload.export;
    let (name, label) = (sheet_field(role), format!("Sheet with the {}", role.as_str()));
    let others = export.sheets.iter().filter(|sheet| Some(*sheet) != export.text.sheet.as_ref());
    let sheets = export.text.sheet.iter().chain(others).map(|sheet| (sheet, sheet));
    html! { @if export.sheets.len() > 1 { div.fields { (form.field(&name, &label).select(sheets)) } } }
}
