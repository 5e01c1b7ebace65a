//! The macros that declare the keys of a playbook, each once.
//!
//! [`maps`] turns a declaration into a table of [`Keys`], a struct and its reader. [`keys`] makes only the table.
//!
//! ```text
//! TAG: Tag, named("tag") => finish_tag {
//!     /// The description in editors and in the manual.
//!     private: bool = Flag => false;            a key with its field, shape and default
//!     kind("type"): Text = Text, required;      the field has another name; options are methods of `Key`
//!     group: Option<Text> as omitted = Text;    the canonical form omits it when it is unset
//!     ("valid") = Object(&VALIDITY);            a key without a field, which `finish_tag` reads
//!     valid_from: Option<Text>;                 a field without a key, which `finish_tag` sets
//! }
//! ```
//!
//! The names and the order of the fields make up the canonical form. A new one comes last and is `omitted`, so that ids stay the same.

use super::fields::Fields;
use super::http_channel::TextMap;
use super::shape::{Key, Keys, Shape};
use super::{Located, SmallMap, Text};
use crate::text::{Node, NodeKind};
use playbook::base::value::Value;
use std::collections::BTreeMap;

macro_rules! maps {
    ($(
        $(#[doc = $about:literal])*
        $table:ident: $name:ident $(, $setting:ident($value:expr))* $(=> $finish:ident)? {$(
            $(#[doc = $doc:literal])*
            $(($key:literal))?
            $($(#[serde($attribute:meta)])? $field:ident $(($renamed:literal))?: $type:ty $(as $omitted:ident)?)?
            $(= $shape:expr $(, $option:ident $(($argument:expr))?)* $(=> $default:tt)?)?;
        )*}
    )*) => {$(
        pub(crate) static $table: $crate::source::shape::Keys = {
            use $crate::source::shape::{Key, Keys, Shape::*};
            static KEYS: &[Key] = &[$(
                Key::new($crate::source::declare::key_name!($($key)? $($($renamed)? $field)?), concat!($($doc),*))
                    $(.shape($shape)$(.$option($($argument)?))*$(.default(stringify!($default)))?)?
            ),*];
            Keys::new(concat!($($about),*), KEYS)$(.$setting($value))*
        };

        #[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
        #[allow(missing_docs, reason = "the table of keys has the descriptions")]
        pub struct $name {$($(
            $(#[serde($attribute)])?
            $(
                #[doc = concat!("It is ", stringify!($omitted), " from the canonical form when it is unset.")]
                #[serde(default, skip_serializing_if = "crate::source::declare::is_unset")]
            )?
            pub $field: $type,
        )?)*}

        impl $crate::source::declare::FromFields for $name {
            const KEYS: &$crate::source::shape::Keys = &$table;

            fn from_fields(fields: &mut $crate::source::fields::Fields<'_>) -> Option<Self> {
                let mut map = Self::default();
                let mut is_complete = true;
                $(is_complete &= $crate::source::declare::read_field!(fields, map, $($field $($renamed)?)? $(= $shape)?);)*
                $($finish(&mut map, fields)?;)?
                is_complete.then_some(map)
            }
        }
    )*};
}

macro_rules! keys {
    ($($(#[doc = $about:literal])* $table:ident {$(
        $(#[doc = $doc:literal])*
        $(#[cfg($cfg:meta)])?
        $key:literal = $shape:expr $(, $option:ident $(($argument:expr))?)* $(=> $default:tt)?;
    )*})*) => {$(
        pub(crate) static $table: $crate::source::shape::Keys = {
            use $crate::source::shape::{Key, Keys, Shape::*};
            static KEYS: &[Key] = &[$(
                $(#[cfg($cfg)])?
                Key::new($key, concat!($($doc),*)).shape($shape)$(.$option($($argument)?))*$(.default(stringify!($default)))?
            ),*];
            Keys::new(concat!($($about),*), KEYS)
        };
    )*};
}

macro_rules! key_name {
    ($field:ident) => {
        stringify!($field)
    };
    ($key:literal $($field:ident)?) => {
        $key
    };
}

/// Whether the field is usable. One that is called `position` gets that of its map.
macro_rules! read_field {
    ($fields:ident, $map:ident, position) => {{
        $map.position.at = $fields.position();
        true
    }};
    ($fields:ident, $map:ident, $field:ident $($key:literal)? = $shape:expr) => {
        $fields.read_into($crate::source::declare::key_name!($($key)? $field), &mut $map.$field)
    };
    ($($left_to_finish:tt)*) => { true };
}

pub(super) use {key_name, keys, maps, read_field};

pub(super) fn is_unset(field: impl IntoIterator) -> bool {
    field.into_iter().next().is_none()
}

/// A struct that is declared with [`maps`].
pub(super) trait FromFields: Sized {
    const KEYS: &Keys;

    /// `None` if a required key is missing or invalid, which is reported.
    fn from_fields(fields: &mut Fields<'_>) -> Option<Self>;
}

impl<T: FromFields> FromFields for Box<T> {
    const KEYS: &Keys = T::KEYS;

    fn from_fields(fields: &mut Fields<'_>) -> Option<Self> {
        T::from_fields(fields).map(Box::new)
    }
}

/// The type of a key's field.
pub(super) trait FromKey: Sized {
    /// `None` if the key is absent or invalid.
    fn from_key(fields: &mut Fields<'_>, key: &Key) -> Option<Self>;
}

macro_rules! from_key {
    ($fields:ident, $key:ident; $($type:ty => $read:expr;)*) => {$(
        impl FromKey for $type {
            fn from_key($fields: &mut Fields<'_>, $key: &Key) -> Option<Self> {
                $read
            }
        }
    )*};
}

from_key! { fields, key;
    Text => fields.as_text(key);
    Located<f64> => fields.number(key.name);
    Located<i64> => fields.int(key.name);
    Located<bool> => fields.flag(key.name);
    bool => Some(fields.flag(key.name)?.value);
    Located<[f64; 2]> => fields.range(key.name);
    Vec<Located<f64>> => Some(fields.number_list(key.name));
    Located<Value> => fields.value(key.name);
    TextMap => Some(fields.inner(key.name)?.into_texts());
    SmallMap<Text> => BTreeMap::from_key(fields, key).map(SmallMap::from);
    SmallMap<Located<f64>> => Some(fields.numbers(key.name).into());
    BTreeMap<String, Located<f64>> => Some(fields.numbers(key.name));
    BTreeMap<String, Located<Value>> => Some(fields.values(key.name));
    BTreeMap<String, Vec<Text>> => Some(fields.texts_by_language(key.name));
    BTreeMap<String, Text> => match key.shape {
        Shape::Either(..) if !fields.is_map(key.name) => Some([("default".to_owned(), fields.text(key.name)?)].into()),
        _ => Some(fields.expressions(key.name)),
    };
    Vec<Text> => match (key.shape, &fields.node(key.name)?.kind) {
        (_, NodeKind::List(_)) | (Shape::List(_), _) => Some(fields.texts(key.name)),
        _ => Some(vec![fields.text(key.name)?]),
    };
}

impl<T: FromKey> FromKey for Option<T> {
    fn from_key(fields: &mut Fields<'_>, key: &Key) -> Option<Self> {
        Some(T::from_key(fields, key))
    }
}

impl<T: FromFields> FromKey for T {
    fn from_key(fields: &mut Fields<'_>, key: &Key) -> Option<Self> {
        let Some(inner) = key.shorthand_for.filter(|_| !fields.is_map(key.name)) else {
            return fields.inner(key.name)?.read();
        };

        let at = fields.text(key.name)?.at;
        let map = Node { at, kind: NodeKind::Map(vec![(inner.to_owned(), fields.node(key.name)?.clone())]) };
        fields.open_below(key.name, &map, key.name)?.read()
    }
}

impl<T: FromFields> FromKey for Vec<T> {
    fn from_key(fields: &mut Fields<'_>, key: &Key) -> Option<Self> {
        let items = fields.list(key.name).iter();
        Some(items.filter_map(|item| fields.open_below(key.name, item, T::KEYS.label)?.read()).collect())
    }
}

impl<T: FromFields> FromKey for BTreeMap<String, T> {
    fn from_key(fields: &mut Fields<'_>, key: &Key) -> Option<Self> {
        let mut maps = BTreeMap::new();
        for (name, node) in fields.map(key.name) {
            let map = fields.open_below(key.name, node, &format!("{name} in {}", key.name));
            maps.extend(map.and_then(Fields::read).map(|map| (name.clone(), map)));
        }
        Some(maps)
    }
}
