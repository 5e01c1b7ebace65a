//! What rows are about, and which fields they can have.

use playbook::TagKind;
use playbook::base::case_folding::fold_name;
use std::collections::{BTreeMap, HashMap};

/// What a file is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowKind {
    /// Values of tags.
    Tags,
    /// Events; their data are the free fields.
    Events,
    /// Other ids of customers.
    Aliases,
    /// Contacts that another tool made.
    Contacts,
    /// What customers consented to, or not.
    Consents,
    /// Campaigns of another tool, each with the id of an offer.
    Offers,
    /// A list of voucher codes.
    Codes,
    /// A list of customers, about whom it says nothing. Other columns are skipped.
    Customers,
    /// Phone numbers or e-mail addresses. Other columns, such as the date of an entry, are skipped.
    Addresses,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldKind {
    /// Any text.
    Text,
    /// An id: a text that may look like a number.
    Id,
    /// A whole number.
    Int,
    /// Any number.
    Number,
    /// Yes or no.
    Bool,
    /// A moment.
    Time,
    /// A date, which is left to the playbook's zone and may stand for a whole day; or a moment.
    Day,
    /// A yes or a no to a purpose.
    Consent,
}

impl FieldKind {
    /// Of a tag, or of a field of an event's data.
    pub fn of_tag(kind: TagKind) -> FieldKind {
        match kind {
            TagKind::Int => FieldKind::Int,
            TagKind::Number => FieldKind::Number,
            TagKind::Bool => FieldKind::Bool,
            TagKind::Time => FieldKind::Time,
            TagKind::Enum | TagKind::Text => FieldKind::Text,
        }
    }

    /// What is expected, for people.
    pub fn description(self) -> &'static str {
        match self {
            FieldKind::Text => "a text",
            FieldKind::Id => "an id",
            FieldKind::Int => "a whole number",
            FieldKind::Number => "a number",
            FieldKind::Bool => "a yes or no",
            FieldKind::Time => "a time",
            FieldKind::Day => "a date",
            FieldKind::Consent => "a consent",
        }
    }
}

impl RowKind {
    /// The field with the id that a row is about: the customer's, or the offer's.
    pub fn customer_field(self) -> &'static str {
        match self {
            RowKind::Events => "subject",
            RowKind::Offers => "id",
            RowKind::Codes => "code",
            RowKind::Addresses => "address",
            RowKind::Tags | RowKind::Aliases | RowKind::Contacts | RowKind::Consents | RowKind::Customers => {
                "customer"
            }
        }
    }

    /// Whether one column is a whole table of the kind. Such lists often come without a header.
    pub fn may_be_list(self) -> bool {
        !matches!(self, RowKind::Tags | RowKind::Events | RowKind::Aliases | RowKind::Contacts)
    }

    /// Fields that every row of the kind can have, beside the customer.
    pub fn own_fields(self) -> &'static [(&'static str, FieldKind)] {
        use FieldKind::{Consent, Day, Id, Number, Text, Time};
        match self {
            RowKind::Codes | RowKind::Customers | RowKind::Addresses => &[],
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

/// The form that all spellings of a column's name share: `First Name`, `first_name`.
pub fn name_key(name: &str) -> String {
    fold_name(name).chars().filter(|letter| !matches!(letter, '_' | '-')).collect()
}

/// Fields by their names, in whatever spelling.
#[derive(Clone, Debug, Default)]
pub struct FieldList {
    kinds: HashMap<String, FieldKind>,
    /// By the form that all spellings share; `None`: several have it.
    spelt: HashMap<String, Option<String>>,
}

impl FieldList {
    /// A field by its name; of several spellings the one that is written so.
    pub fn find(&self, written: &str) -> Option<(&str, FieldKind)> {
        let known = self.kinds.get_key_value(written);
        let known = known.or_else(|| self.kinds.get_key_value(self.spelt.get(&name_key(written))?.as_ref()?));
        known.map(|(name, kind)| (name.as_str(), *kind))
    }

    /// Fields of what events carry. One that is a number in one event and a text in another is read as a text.
    pub fn of_events(fields: impl Iterator<Item = (String, FieldKind)>) -> FieldList {
        let mut kinds: BTreeMap<String, FieldKind> = BTreeMap::new();
        for (name, kind) in fields {
            let known = kinds.entry(name).or_insert(kind);
            if *known != kind {
                *known = FieldKind::Text;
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
            let spelt = list.spelt.entry(name_key(&name));
            spelt.and_modify(|known| *known = known.take().filter(|_| !is_new)).or_insert(Some(name));
        }
        list
    }
}
