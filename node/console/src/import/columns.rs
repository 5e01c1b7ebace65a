//! The form that maps the columns of an uploaded table, and its conversion to an import mapping.

use crate::form::Form;
use crate::formatting::{capitalize, humanize};
use crate::page_context::PageContext;
use crate::ui;
use crate::upload::{COLUMNS_MAX, Upload};
use maud::{Html, html};
use node_api::playbook_edit::ItemEdit;
use node_tables::column_plan::TableSchema;
use node_tables::fields::{FieldKind, RowKind, name_key};
use node_tables::id_column::IdColumn;
use node_tables::ids::attribute_id;
use node_tables::mapping::Mapping;
use node_tables::proposal::{ProposedMapping, QUANTITY, SKIP, UNIT_PRICE, usual_attribute};
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::addresses::AddressKind;
use serde_json::{Value as Json, json};

const CUSTOMER: &str = "customer";
pub const PURCHASE_CHOICES: &[(&str, &str)] = &[
    (CUSTOMER, "Customer ID"),
    ("product", "Product ID"),
    ("at", "Date"),
    ("ended_at", "End of the contract"),
    ("state", "Status or return flag"),
    ("order", "Order number"),
    ("line", "ID of the line"),
    ("returns", "Order that the row returns"),
    ("amount", "Total of the line"),
    (UNIT_PRICE, "Unit price"),
    (QUANTITY, "Quantity"),
];
/// These start with a character that no attribute id can start with.
const NEW_ATTRIBUTES: [(&str, &str, FieldKind); 5] = [
    ("+string", "New attribute: text", FieldKind::Text),
    ("+int", "New attribute: whole number", FieldKind::Int),
    ("+number", "New attribute: number with decimals", FieldKind::Number),
    ("+bool", "New attribute: yes or no", FieldKind::Bool),
    ("+time", "New attribute: date", FieldKind::Time),
];

/// The user's choices.
pub(super) struct Columns {
    pub(super) mapping: ProposedMapping,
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

impl Columns {
    /// The text of the mapping. The columns of a wide file are read by their names.
    pub(super) fn mapping_text(&self) -> String {
        match self.mapping.id {
            Some(_) => self.mapping.to_string(),
            None => self.mapping.settings.iter().cloned().collect::<Json>().to_string(),
        }
    }
}

/// Preselects the targets of the proposal, and the attributes of the General page. Other columns are left to the user.
pub(super) fn prefill(
    context: &PageContext,
    upload: &Upload,
    subject: &TableSchema,
    mut proposal: ProposedMapping,
    form: &mut Form,
) {
    if subject.kind == RowKind::Purchases {
        return prefill_kept(context, upload, &proposal, &[], form);
    }

    prefill_constants(&proposal, form);
    let id = IdColumn::find(upload.columns(), &Mapping::default(), subject).ok().map(|id| id.index);
    let id = id.filter(|index| proposal.id == Some(*index));
    let playbook = context.formatter.playbook().filter(|_| subject.kind == RowKind::Tags);

    for (index, _) in mappable(upload) {
        if let Some(playbook) = playbook.filter(|_| id != Some(index)) {
            let attribute = usual_or_address(playbook, upload, index);
            let general_tag = match attribute {
                Some("phone") => playbook.tenant.phone_tag.as_ref(),
                Some("email") => playbook.tenant.email_tag.as_ref(),
                Some("language") => {
                    playbook.languages.tag.and_then(|number| playbook.tags.get(&number)).map(|tag| &tag.id)
                }
                _ => None,
            };
            if let Some(tag) = general_tag.and_then(|id| subject.field(id))
                && subject.field(&upload.columns()[index]).is_none()
                && proposal.column_of(tag).is_none()
            {
                proposal.assign(index, tag);
            }

            let mut address_tags =
                [&playbook.tenant.phone_tag, &playbook.tenant.email_tag].into_iter().flatten();
            if matches!(attribute, Some("phone" | "email"))
                || address_tags.any(|tag| proposal.target(index) == Some(tag))
            {
                form.add("alias", index);
            }
        }
        form.set(
            &field(index),
            if id == Some(index) { CUSTOMER } else { proposal.target(index).unwrap_or_default() },
        );
    }
}

/// Preselects every choice of the mapping, except for the new columns.
pub(super) fn prefill_kept(
    context: &PageContext,
    upload: &Upload,
    mapping: &ProposedMapping,
    new_columns: &[usize],
    form: &mut Form,
) {
    let tenant = context.formatter.playbook().map(|playbook| &playbook.tenant);
    let address_tags =
        Vec::from_iter(tenant.iter().flat_map(|tenant| [&tenant.phone_tag, &tenant.email_tag]).flatten());

    prefill_constants(mapping, form);
    for (index, _) in mappable(upload).filter(|(index, _)| !new_columns.contains(index)) {
        form.set(&field(index), mapping.choice(index));
        let attribute =
            context.formatter.playbook().and_then(|playbook| usual_or_address(playbook, upload, index));
        let is_address = matches!(attribute, Some("phone" | "email")) && mapping.choice(index) != SKIP;
        if mapping.kind() == RowKind::Tags
            && (is_address || address_tags.iter().any(|tag| ***tag == *mapping.choice(index)))
        {
            form.add("alias", index);
        }
    }
}

fn prefill_constants(mapping: &ProposedMapping, form: &mut Form) {
    for name in ["purpose", "channel"] {
        if let Some(value) = mapping.constant(name).and_then(Json::as_str) {
            form.set(name, value);
        }
    }
}

/// Recognises a column by its name, or addresses by the first rows. Bare digits may be any number.
fn usual_or_address(playbook: &Playbook, upload: &Upload, index: usize) -> Option<&'static str> {
    usual_attribute(&upload.columns()[index]).or_else(|| {
        let cells = upload.first_rows.iter().filter_map(|row| row.get(index));
        match cells
            .filter(|cell| cell.contains(['+', '@']))
            .find_map(|cell| playbook.normalize_address(cell).1)?
        {
            AddressKind::Phone => Some("phone"),
            AddressKind::Email => Some("email"),
        }
    })
}

/// Applies the user's choices to a mapping, and records missing or contradictory ones as form errors.
pub(super) fn read(
    upload: &Upload,
    subject: &TableSchema,
    mut mapping: ProposedMapping,
    form: &Form,
) -> Columns {
    for key in ["decimal", "dates"].into_iter().filter(|key| form.has(key)) {
        mapping.settings.retain(|(other, _)| *other != key);
        mapping.settings.push((key, form.text(key).into()));
    }

    let mut created = Vec::<NewAttribute>::new();
    let mut choices = Vec::new();
    for (index, name) in mappable(upload) {
        let field = field(index);
        let choice = form.required(&field);
        if upload.columns()[..index].contains(name) {
            form.fail(&field, "Two columns have this name. Rename one in the file.");
        }

        if let Some(&(.., kind)) = NEW_ATTRIBUTES.iter().find(|new| new.0 == choice) {
            let is_taken = |id: &str| {
                subject.field(id).is_some()
                    || created.iter().any(|new| name_key(&new.edit.id) == name_key(id))
            };
            let id = attribute_id(name, is_taken);
            let edit = ItemEdit::create("tags", &id, json!({"type": &choice[1..], "text": humanize(name)}));
            created.push(NewAttribute { field, kind, edit });
            choices.push((index, id));
        } else {
            choices.push((index, if choice.is_empty() { SKIP } else { choice }.to_owned()));
        }
    }

    let choices = Vec::from_iter(choices.iter().map(|(index, choice)| (*index, choice.as_str())));
    if let Err((index, problem)) = mapping.choose(&upload.export, &choices) {
        form.fail(&field(index), problem);
    } else if mapping.id.is_none() && !choices.is_empty() {
        form.fail("", "Choose the column with the customer ID.");
    }
    let customer = mapping.id;

    let ticked = form.all("alias");
    let is_alias = |index: &usize| Some(*index) != customer && ticked.contains(&index.to_string().as_str());
    let aliases = Some(Vec::from_iter(mappable(upload).map(|(index, _)| index).filter(is_alias)))
        .filter(|columns| !columns.is_empty());
    Columns { mapping, aliases: customer.zip(aliases), created }
}

pub(super) fn fields(context: &PageContext, upload: &Upload, subject: &TableSchema, form: &Form) -> Html {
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
    if subject.kind == RowKind::Purchases {
        targets = PURCHASE_CHOICES[1..].iter().map(|(choice, label)| (label.to_string(), *choice)).collect();
    }
    let choices = fixed.iter().copied().chain(targets.iter().map(|(label, id)| (*id, label.as_str())));
    let aliases = mappable(upload).map(|(index, name)| (index.to_string(), name.as_str()));
    let columns = html! {
        @if upload.columns().len() > COLUMNS_MAX {
            p { "The file has more than " (COLUMNS_MAX) " columns, so each is read as before, or else by its name." }
        }
        @if subject.kind == RowKind::Consents { p { "Without a column for the state, every row is an opt-out." } }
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

    #[test]
    fn choices_become_a_mapping_with_unused_attribute_ids() {
        let declared_fields = [("age".to_owned(), FieldKind::Int)].into_iter().collect();
        let subject = TableSchema { declared_fields, ..TableSchema::plain(RowKind::Tags) };
        let upload =
            Upload::from_text("Kunde;Alter;Age;5G ready;Note: x\nc-1;40;old;yes;-\n", &subject).unwrap();
        let form =
            Form::from_query("column-0=customer&column-1=age&column-2=%2Bstring&column-3=%2Bbool&column-4=-");
        let base = ProposedMapping::empty(&upload.export, RowKind::Tags);
        let columns = read(&upload, &subject, base.clone(), &form);
        assert!(form.is_valid());
        assert_eq!(
            Vec::from_iter(columns.created.iter().map(|new| &*new.edit.id)),
            ["age_2", "attribute_5g_ready"]
        );
        let mapping = Mapping::parse(&columns.mapping_text()).unwrap();
        assert_eq!((mapping.customer.as_deref(), mapping.listed_columns().count()), (Some("Kunde"), 4));

        let form = Form::from_query("column-0=customer&column-1=customer");
        read(&upload, &subject, base, &form);
        assert!(form.error("column-1").is_some() && form.error("column-2").is_some());
    }
}
