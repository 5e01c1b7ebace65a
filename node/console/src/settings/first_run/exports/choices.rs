//! The review's choice for each column of the files, and for each value of a status.

use crate::form::Form;
use crate::formatting::id_label;
use crate::import::columns::PURCHASE_CHOICES;
use crate::import::meanings::Meanings;
use crate::ui;
use crate::upload::{COLUMNS_MAX, Upload, run_blocking};
use maud::{Html, html};
use node_playbooks::recipes::setup::Mappings;
use node_tables::export::Role;
use node_tables::fields::RowKind;
use node_tables::ids::attribute_id;
use node_tables::proposal::{ProposedMapping, SKIP};

/// Stands for an attribute that is named after its column.
const ATTRIBUTE: &str = "+";
/// Precedes the purpose and the channel of a consent.
const CONSENT: &str = "+consent ";
const CUSTOMER_CHOICES: &[(&str, &str)] = &[
    ("customer", "Customer ID"),
    (ATTRIBUTE, "An attribute"),
    ("phone", "Phone number"),
    ("email", "E-mail address"),
    ("first_name", "First name"),
    ("language", "Language"),
    ("plan", "Present plan"),
    ("+consent marketing any", "Consent to marketing"),
    ("+consent marketing sms", "Consent to marketing by SMS"),
    ("+consent marketing email", "Consent to marketing by e-mail"),
    ("+consent marketing push", "Consent to marketing by push"),
    ("+consent profiling any", "Consent to profiling"),
];
const PRODUCT_CHOICES: &[(&str, &str)] = &[
    ("id", "Product ID"),
    ("title", "Name"),
    ("price", "Price"),
    ("period", "Period of the price"),
    ("sale_price", "Reduced price"),
    ("value.clv", "Margin"),
    ("family", "Category"),
    ("group", "Main category"),
    ("available", "Status"),
    ("stock", "Stock"),
    ("valid.from", "On sale from"),
    ("valid.to", "On sale until"),
    ("content.default.text", "Description"),
    ("content.default.image_url", "Picture"),
    ("content.default.url", "Link"),
];

/// The choices for one file.
pub(super) struct FileChoices<'a> {
    role: Role,
    upload: &'a Upload,
    /// Each column's index with its guess.
    guesses: Vec<(usize, String)>,
    meanings: Vec<Meanings>,
}

impl<'a> FileChoices<'a> {
    /// Proposes the choices that the form lacks, and applies all to the guessed mappings. Contradictions become form errors.
    /// After a new guess, the form's choices are about other columns or tables, and are dropped.
    pub(super) async fn apply(
        (role, upload): (Role, &'a Upload),
        is_new_guess: bool,
        mappings: &mut Mappings,
        form: &mut Form,
    ) -> FileChoices<'a> {
        let named =
            (0..upload.columns().len().min(COLUMNS_MAX)).filter(|index| !upload.columns()[*index].is_empty());
        let guesses = Vec::from_iter(named.map(|index| (index, guess(mappings, role, index))));
        let mut choices = FileChoices { role, upload, guesses, meanings: Vec::new() };
        for (index, guess) in &choices.guesses {
            if is_new_guess || !form.has(&choices.field_of(*index)) {
                form.set(&choices.field_of(*index), guess);
            }
        }

        mappings.of_mut(role).into_iter().for_each(|mapping| choices.choose_columns(mapping, form));
        let mut with_statuses: Vec<&mut ProposedMapping> = if role == Role::Customers {
            let id = mappings.customers.as_ref().and_then(|customers| customers.id);
            choices.choose_consents(id, &mut mappings.consents, form);
            mappings.consents.iter_mut().collect()
        } else {
            mappings.of_mut(role).into_iter().collect()
        };

        for mapping in &mut with_statuses {
            let (export, copy) = (upload.export.clone(), mapping.clone());
            for meanings in
                run_blocking(form, "", move || Ok(Meanings::read(&export, &copy))).await.unwrap_or_default()
            {
                meanings.apply(mapping, form);
                meanings.require(form);
                choices.meanings.push(meanings);
            }
        }
        choices
    }

    pub(super) fn card(&self, form: &Form) -> Html {
        let usual = match self.role {
            Role::Customers => CUSTOMER_CHOICES,
            Role::Plans | Role::Products => PRODUCT_CHOICES,
            Role::Purchases => PURCHASE_CHOICES,
        };
        let options = |guess: &str| {
            let mut options =
                Vec::from_iter(usual.iter().map(|(choice, label)| (choice.to_string(), label.to_string())));
            options.push((SKIP.to_owned(), "Skip this column".to_owned()));
            if options.iter().all(|(choice, _)| choice != guess) {
                options.push((guess.to_owned(), id_label(guess.trim_start_matches('+'))));
            }
            options
        };

        let body = html! {
            @if self.upload.columns().len() > COLUMNS_MAX {
                p { "Only the first " (COLUMNS_MAX) " columns can be corrected here. For the others, use " code { "rapport init" } "." }
            }
            div.fields {
                @for (index, guess) in &self.guesses {
                    (form.field(&self.field_of(*index), &self.upload.columns()[*index]).select(options(guess)))
                }
            }
            div.fields { @for meanings in &self.meanings { (meanings.fields(form)) } }
        };
        ui::card(&format!("Columns of the {}", self.role.as_str()), body)
    }

    fn choose_columns(&self, mapping: &mut ProposedMapping, form: &Form) {
        let mut targets: Vec<(usize, String)> = Vec::new();
        for (index, guess) in &self.guesses {
            let is_taken = |id: &str| {
                is_usual(id)
                    || mapping.column_of(id).is_some()
                    || targets.iter().any(|(_, target)| target == id)
            };
            let target = match form.text(&self.field_of(*index)) {
                choice if choice == guess => mapping.choice(*index).to_owned(),
                ATTRIBUTE => attribute_id(&self.upload.columns()[*index], is_taken),
                choice if choice.starts_with(CONSENT) => SKIP.to_owned(),
                choice => choice.to_owned(),
            };
            targets.push((*index, target));
        }

        let targets = Vec::from_iter(targets.iter().map(|(index, target)| (*index, target.as_str())));
        if let Err((index, problem)) = mapping.choose(&self.upload.export, &targets) {
            form.fail(&self.field_of(index), problem);
        } else if mapping.id.is_none() {
            form.fail("", format!("Choose the column of the {} that has the ID.", self.role.as_str()));
        }
    }

    fn choose_consents(&self, id: Option<usize>, consents: &mut Vec<ProposedMapping>, form: &Form) {
        for (index, guess) in &self.guesses {
            let choice = form.text(&self.field_of(*index));
            if choice == guess {
                continue;
            }

            consents.retain(|mapping| mapping.column_of("state") != Some(*index));
            if let Some((purpose, channel)) =
                choice.strip_prefix(CONSENT).and_then(|scope| scope.split_once(' '))
            {
                let mut mapping = ProposedMapping::empty(&self.upload.export, RowKind::Consents);
                mapping.assign(*index, "state");
                mapping.set_constants(&[("purpose", purpose), ("channel", channel)]);
                consents.push(mapping);
            }
        }
        consents.iter_mut().for_each(|mapping| mapping.id = id);
    }

    fn field_of(&self, index: usize) -> String {
        format!("{}-{index}", self.role.as_str())
    }
}

fn guess(mappings: &Mappings, role: Role, index: usize) -> String {
    let choice = mappings.of(role).map_or(SKIP, |mapping| mapping.choice(index));
    if role != Role::Customers {
        return choice.to_owned();
    }

    match mappings.consents.iter().find(|mapping| mapping.column_of("state") == Some(index)) {
        Some(mapping) => {
            let constant =
                |field| mapping.constant(field).and_then(|value| value.as_str()).unwrap_or_default();
            format!("{CONSENT}{} {}", constant("purpose"), constant("channel"))
        }
        None if choice == SKIP || is_usual(choice) => choice.to_owned(),
        None => ATTRIBUTE.to_owned(),
    }
}

fn is_usual(choice: &str) -> bool {
    CUSTOMER_CHOICES.iter().any(|(usual, _)| *usual == choice)
}
