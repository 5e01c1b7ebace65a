//! The kinds of rows, and the fields that each can have.

use playbook::TagKind;
use playbook::base::case_folding::fold_name;
use std::collections::{BTreeMap, HashMap};

/// The kind of rows in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowKind {
    /// Values of tags.
    Tags,
    /// Events, with the data fields that the playbook declares.
    Events,
    /// Other ids of customers.
    Aliases,
    /// Contacts that another tool made.
    Contacts,
    /// Results of contacts, and responses to the offers of another tool.
    Responses,
    /// Who got which product when.
    Purchases,
    /// Consents and opt-outs.
    Consents,
    /// Campaigns of another tool, each with the id of an offer.
    Offers,
    /// The rows of a catalogue. The fields are the columns of its table.
    Products,
    /// A list of voucher codes.
    Codes,
    /// A plain list of customer ids. Other columns are skipped.
    Customers,
    /// Phone numbers or e-mail addresses. Other columns, such as the date of an entry, are skipped.
    Addresses,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldKind {
    /// Any text.
    Text,
    /// One of the API's lower-case words, in any case.
    Keyword,
    /// An id: a text that may look like a number.
    Id,
    /// A whole number.
    Int,
    /// Any number.
    Number,
    /// Yes or no.
    Bool,
    /// A timestamp.
    Time,
    /// A timestamp, or a date that is interpreted in the playbook's zone and may stand for a whole day.
    Day,
    /// A consent state, such as granted or withdrawn.
    Consent,
    /// Whether an order is done or undone.
    OrderState,
}

impl FieldKind {
    /// The kind for a tag, or for a field of an event's data.
    pub fn from_tag_kind(kind: TagKind) -> FieldKind {
        match kind {
            TagKind::Int => FieldKind::Int,
            TagKind::Number => FieldKind::Number,
            TagKind::Bool => FieldKind::Bool,
            TagKind::Time => FieldKind::Time,
            TagKind::Enum | TagKind::Text => FieldKind::Text,
        }
    }

    /// The expected value, for error messages.
    pub fn description(self) -> &'static str {
        match self {
            FieldKind::Text | FieldKind::Keyword => "a text",
            FieldKind::Id => "an id",
            FieldKind::Int => "a whole number",
            FieldKind::Number => "a number",
            FieldKind::Bool => "a yes or no",
            FieldKind::Time => "a time",
            FieldKind::Day => "a date",
            FieldKind::Consent => "a consent",
            FieldKind::OrderState => "the state of an order",
        }
    }
}

impl RowKind {
    /// The field with the id that a row is about: the customer's, or the offer's.
    pub fn customer_field(self) -> &'static str {
        match self {
            RowKind::Events => "subject",
            RowKind::Offers | RowKind::Products => "id",
            RowKind::Codes => "code",
            RowKind::Addresses => "address",
            RowKind::Tags
            | RowKind::Aliases
            | RowKind::Contacts
            | RowKind::Responses
            | RowKind::Purchases
            | RowKind::Consents
            | RowKind::Customers => "customer",
        }
    }

    /// Whether a table of this kind may have just one column. Such lists often come without a header.
    pub fn may_be_list(self) -> bool {
        !matches!(
            self,
            RowKind::Tags
                | RowKind::Events
                | RowKind::Aliases
                | RowKind::Contacts
                | RowKind::Responses
                | RowKind::Purchases
        )
    }

    /// The fields that every row of this kind can have, apart from the id.
    pub fn built_in_fields(self) -> &'static [(&'static str, FieldKind)] {
        use FieldKind::{Consent, Day, Id, Keyword, Number, OrderState, Text, Time};
        match self {
            RowKind::Products | RowKind::Codes | RowKind::Customers | RowKind::Addresses => &[],
            RowKind::Tags => &[("as_of", Time)],
            RowKind::Events => &[("id", Id), ("source", Text), ("type", Text), ("time", Time)],
            RowKind::Aliases => &[("alias", Id), ("line", Id)],
            RowKind::Contacts => &[
                ("source", Text),
                ("id", Id),
                ("campaign", Text),
                ("channel", Text),
                ("purpose", Text),
                ("at", Time),
                ("line", Id),
            ],
            RowKind::Responses => &[
                ("contact_id", Id),
                ("offer", Text),
                ("response", Keyword),
                ("at", Time),
                ("reason", Text),
                ("by", Keyword),
            ],
            RowKind::Purchases => &[
                ("product", Id),
                ("at", Time),
                ("ended_at", Time),
                ("ends", Keyword),
                ("state", OrderState),
                ("order", Text),
                ("amount", Number),
                ("line", Text),
                ("quantity", Number),
                ("returns", Text),
            ],
            RowKind::Consents => &[
                ("purpose", Text),
                ("channel", Text),
                ("state", Consent),
                ("basis", Text),
                ("source", Text),
                ("text_version", Text),
                ("at", Time),
                ("expires_at", Time),
            ],
            RowKind::Offers => &[
                ("title", Text),
                ("text", Text),
                ("channel", Text),
                ("purpose", Text),
                ("segment", Text),
                ("from", Day),
                ("to", Day),
                ("price", Number),
                ("value", Number),
                ("family", Text),
                ("group", Text),
            ],
        }
    }
}

/// Normalises a column's name, so that `First Name` and `first_name` compare equal.
pub fn name_key(name: &str) -> String {
    #[cfg(test)]
    NAME_KEY_CALLS.set(NAME_KEY_CALLS.get() + 1);
    fold_name(name).chars().filter(|ch| !matches!(ch, '_' | '-')).collect()
}

/// Fields that can be looked up by any spelling of their names.
#[derive(Clone, Debug, Default)]
pub struct FieldList {
    kinds: HashMap<String, FieldKind>,
    /// Maps a normalised name to the field's name, or to `None` if several fields share it.
    names_by_key: HashMap<String, Option<String>>,
}

impl FieldList {
    /// Finds a field by its exact name, or else by an unambiguous normalised name.
    pub fn find(&self, column: &str) -> Option<(&str, FieldKind)> {
        let exact = self.kinds.get_key_value(column);
        let field =
            exact.or_else(|| self.kinds.get_key_value(self.names_by_key.get(&name_key(column))?.as_ref()?));
        field.map(|(name, kind)| (name.as_str(), *kind))
    }

    /// Collects the data fields of events. A field whose type differs between events is read as text.
    pub fn from_event_fields(fields: impl Iterator<Item = (String, FieldKind)>) -> FieldList {
        let mut kinds: BTreeMap<String, FieldKind> = BTreeMap::new();
        for (name, kind) in fields {
            let existing = kinds.entry(name).or_insert(kind);
            if *existing != kind {
                *existing = FieldKind::Text;
            }
        }
        kinds.into_iter().collect()
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.kinds.keys().map(String::as_str)
    }
}

impl FromIterator<(String, FieldKind)> for FieldList {
    fn from_iter<T: IntoIterator<Item = (String, FieldKind)>>(fields: T) -> Self {
        let mut list = FieldList::default();
        for (name, kind) in fields {
            let is_new = list.kinds.insert(name.clone(), kind).is_none();
            let entry = list.names_by_key.entry(name_key(&name));
            entry
                .and_modify(|existing| *existing = existing.take().filter(|_| !is_new))
                .or_insert(Some(name));
        }
        list
    }
}

#[cfg(test)]
thread_local! {
    /// Normalising names is most of what a mapping costs.
    pub(crate) static NAME_KEY_CALLS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}
