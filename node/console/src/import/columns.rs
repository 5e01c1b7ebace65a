//! The form that maps the columns of an uploaded table, and its conversion to an import mapping.

use crate::form::Form;
use crate::formatting::{capitalize, humanize};
use crate::page_context::PageContext;
use crate::ui;
use crate::upload::{COLUMNS_MAX, Upload};
use maud::{Markup, html};
use node_api::playbook_edit::ItemEdit;
use node_tables::column_plan::TableSchema;
use node_tables::fields::{FieldKind, RowKind, name_key};
use node_tables::ids::attribute_id;
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::addresses::AddressKind;
use serde_json::{Map, Value as Json, json};

const CUSTOMER: &str = "customer";
/// Like the choices below, this starts with a character that no attribute id can start with.
const SKIP: &str = "-";
const NEW_ATTRIBUTES: [(&str, &str, FieldKind); 5] = [
    ("+string", "New attribute: text", FieldKind::Text),
    ("+int", "New attribute: whole number", FieldKind::Int),
    ("+number", "New attribute: number with decimals", FieldKind::Number),
    ("+bool", "New attribute: yes or no", FieldKind::Bool),
    ("+time", "New attribute: date", FieldKind::Time),
];

/// Common names of the columns with a phone number, an e-mail address and a language, as [`name_key`] writes them.
const PHONE_COLUMNS: [&str; 6] = ["phone", "phonenumber", "telephone", "mobile", "mobilenumber", "msisdn"];
const EMAIL_COLUMNS: [&str; 4] = ["email", "emailaddress", "mail", "mailaddress"];
const LANGUAGE_COLUMNS: [&str; 4] = ["language", "preferredlanguage", "lang", "locale"];

/// The user's choices.
pub(super) struct Columns {
    /// The mapping as JSON, for the API.
    pub(super) mapping: String,
    /// The positions of the id's column, and of the columns of aliases.
    pub(super) aliases: Option<(usize, Vec<usize>)>,
    pub(super) created: Vec<NewAttribute>,
}

pub(super) struct NewAttribute {
    /// The form's field for its column.
    pub(super) field: String,
    pub(super) kind: FieldKind,
    pub(super) edit: ItemEdit,
}

/// Preselects each column's target from its name, or from the attributes of the General page. Other columns are left to the user.
pub(super) fn prefill(context: &PageContext, upload: &Upload, subject: &TableSchema, form: &mut Form) {
    let playbook = context.formatter.playbook().filter(|_| subject.kind == RowKind::Tags);
    let mut taken = Vec::from_iter(upload.columns().iter().filter_map(|name| subject.field(name)));
    let has_id = taken.contains(&CUSTOMER);
    for (index, name) in mappable(upload) {
        let mut target = subject.field(name).or((index == 0 && !has_id).then_some(CUSTOMER));
        if let Some(playbook) = playbook.filter(|_| target != Some(CUSTOMER)) {
            let address_kind = address_kind(playbook, upload, index);
            let general_tag = match address_kind {
                Some(AddressKind::Phone) => playbook.tenant.phone_tag.as_ref(),
                Some(AddressKind::Email) => playbook.tenant.email_tag.as_ref(),
                None if LANGUAGE_COLUMNS.contains(&name_key(name).as_str()) => {
                    playbook.languages.tag.and_then(|number| playbook.tags.get(&number)).map(|tag| &tag.id)
                }
                None => None,
            };
            target = target.or(general_tag.and_then(|id| subject.field(id)).filter(|id| !taken.contains(id)));
            taken.extend(target);
            let address_tags = [&playbook.tenant.phone_tag, &playbook.tenant.email_tag];
            if address_kind.is_some()
                || target.is_some() && address_tags.iter().any(|id| id.as_deref() == target)
            {
                form.add("alias", index);
            }
        }
        form.set(&field(index), target.unwrap_or_default());
    }
}

/// Recognises a column of addresses by its name or its first rows. Bare digits may be any number.
fn address_kind(playbook: &Playbook, upload: &Upload, index: usize) -> Option<AddressKind> {
    match name_key(&upload.columns()[index]).as_str() {
        key if PHONE_COLUMNS.contains(&key) => Some(AddressKind::Phone),
        key if EMAIL_COLUMNS.contains(&key) => Some(AddressKind::Email),
        _ => {
            let cells = upload.first_rows.iter().filter_map(|row| row.get(index));
            cells.filter(|cell| cell.contains(['+', '@'])).find_map(|cell| playbook.normalize_address(cell).1)
        }
    }
}

/// Reads the user's choices, and records missing or contradictory ones as form errors.
pub(super) fn read(upload: &Upload, subject: &TableSchema, form: &Form) -> Columns {
    let formats = ["decimal", "dates"].into_iter().filter(|key| form.has(key));
    let mut mapping: Json = formats.map(|key| (key, form.text(key))).collect();
    let mut rules = Map::new();
    let mut created = Vec::<NewAttribute>::new();
    let mut customer = None;
    for (index, name) in mappable(upload) {
        let field = field(index);
        let choice = form.required(&field);
        if upload.columns()[..index].contains(name) {
            form.fail(&field, "Two columns have this name. Rename one in the file.");
        }
        let rule = if let Some(&(.., kind)) = NEW_ATTRIBUTES.iter().find(|new| new.0 == choice) {
            let is_taken = |id: &str| {
                subject.field(id).is_some()
                    || created.iter().any(|new| name_key(&new.edit.id) == name_key(id))
            };
            let id = attribute_id(name, is_taken);
            let edit = ItemEdit::create("tags", &id, json!({"type": &choice[1..], "text": humanize(name)}));
            created.push(NewAttribute { field, kind, edit });
            json!({"tag": id})
        } else if choice == CUSTOMER {
            if customer.replace(index).is_some() {
                form.fail(&field, "Only one column can be the customer ID.");
            }
            continue;
        } else if choice == SKIP {
            json!("skip")
        } else {
            json!({"field": choice})
        };
        rules.insert(name.clone(), rule);
    }
    match customer {
        Some(index) => {
            mapping["customer"] = upload.columns()[index].as_str().into();
            mapping["columns"] = rules.into();
        }
        None if rules.is_empty() => {}
        None => form.fail("", "Choose the column with the customer ID."),
    }
    let ticked = form.all("alias");
    let is_alias = |index: &usize| Some(*index) != customer && ticked.contains(&index.to_string().as_str());
    let aliases = Some(Vec::from_iter(mappable(upload).map(|(index, _)| index).filter(is_alias)))
        .filter(|columns| !columns.is_empty());
    Columns { mapping: mapping.to_string(), aliases: customer.zip(aliases), created }
}

pub(super) fn fields(context: &PageContext, upload: &Upload, subject: &TableSchema, form: &Form) -> Markup {
    let is_tags = subject.kind == RowKind::Tags;
    let mut fixed = vec![("", "Choose…"), (CUSTOMER, "Customer ID"), (SKIP, "Skip this column")];
    if is_tags && context.may(Right::Draft) {
        fixed.extend(NEW_ATTRIBUTES.map(|(choice, label, _)| (choice, label)));
    }
    let names = subject
        .declared_fields
        .names()
        .chain(subject.kind.built_in_fields().iter().map(|built_in| built_in.0));
    let mut targets = Vec::from_iter(names.map(|id| (capitalize(&context.formatter.tag(id)), id)));
    targets.sort_unstable();
    let choices = fixed.iter().copied().chain(targets.iter().map(|(label, id)| (*id, label.as_str())));
    let aliases = mappable(upload).map(|(index, name)| (index.to_string(), name.as_str()));
    let columns = html! {
        @if upload.columns().len() > COLUMNS_MAX {
            p { "The file has more than " (COLUMNS_MAX) " columns, so each is read as the attribute of its name." }
        }
        @if !is_tags { p { "Without a column for the state, every row is an opt-out." } }
        div.fields {
            @for (index, name) in mappable(upload) { (form.field(&field(index), name).required().select(choices.clone())) }
        }
    };
    let options = html! {
        div.fields {
            (form.field("decimal", "Number format").select([("", "Detect"), (".", "1,234.56"), (",", "1.234,56")]))
            (form.field("dates", "Date format").select([("", "Detect"), ("DD/MM/YYYY", "Day first"), ("MM/DD/YYYY", "Month first")]))
        }
        @if is_tags {
            (form.field("alias", "Also find customers by").hint("Phone numbers and e-mail addresses in these columns become further IDs.")
                .checkboxes(aliases))
        }
    };
    html! { (ui::card("What each column is", columns)) (ui::card("Options", options)) }
}

fn mappable(upload: &Upload) -> impl Iterator<Item = (usize, &String)> {
    let columns = upload.columns();
    columns.iter().enumerate().filter(move |(_, name)| !name.is_empty() && columns.len() <= COLUMNS_MAX)
}

fn field(index: usize) -> String {
    format!("column-{index}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_tables::mapping::Mapping;

    #[test]
    fn choices_become_a_mapping_with_unused_attribute_ids() {
        let declared_fields = [("age".to_owned(), FieldKind::Int)].into_iter().collect();
        let subject = TableSchema { declared_fields, ..TableSchema::plain(RowKind::Tags) };
        let upload =
            Upload::from_text("Kunde;Alter;Age;5G ready;Note: x\nc-1;40;old;yes;-\n", &subject).unwrap();
        let form =
            Form::from_query("column-0=customer&column-1=age&column-2=%2Bstring&column-3=%2Bbool&column-4=-");
        let columns = read(&upload, &subject, &form);
        assert!(form.is_valid());
        assert_eq!(
            Vec::from_iter(columns.created.iter().map(|new| &*new.edit.id)),
            ["age_2", "attribute_5g_ready"]
        );
        let mapping = Mapping::parse(&columns.mapping).unwrap();
        assert_eq!((mapping.customer.as_deref(), mapping.listed_columns().count()), (Some("Kunde"), 4));

        let form = Form::from_query("column-0=customer&column-1=customer");
        read(&upload, &subject, &form);
        assert!(form.error("column-1").is_some() && form.error("column-2").is_some());
    }
}
