//! Words and numbers in a file of a playbook that can be changed where they stand, so that comments and order stay.
//!
//! In `{id: data-m, price: 19.9} # since May` the price is `price`, and only its letters are written anew.

use saphyr::{LoadableYamlNode, MarkedYaml, Scalar, YamlData};
use std::ops::Range;

/// Something that can be changed.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Leaf {
    /// Where it stands in its item: `content.sms.text`.
    pub(super) path: String,
    /// What stands there.
    pub(super) value: String,
    pub(super) kind: LeafKind,
    /// Its letters in the file, quotes included.
    place: Range<usize>,
}

/// What may stand there instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeafKind {
    Text,
    Number,
    Truth,
}

/// All that can be changed of one item of a list, such as an offer by its id; `None`: the file does not have it.
pub(super) fn leaves(file: &str, list: &str, id: &str) -> Option<Vec<Leaf>> {
    let documents = MarkedYaml::load_from_str(file).ok()?;
    let items = documents.iter().find_map(|document| field(document, list))?;
    let YamlData::Sequence(items) = &items.data else { return None };
    let item = items.iter().find(|item| field(item, "id").and_then(word).as_deref() == Some(id))?;
    // Marks count letters, and slices bytes.
    let bytes: Vec<usize> = file.char_indices().map(|(at, _)| at).chain([file.len()]).collect();
    let mut found = Vec::new();
    gather(item, "", &bytes, &mut found);
    found.retain(|leaf| leaf.path != "id");
    Some(found)
}

fn field<'a, 'b>(node: &'a MarkedYaml<'b>, name: &str) -> Option<&'a MarkedYaml<'b>> {
    let YamlData::Mapping(map) = &node.data else { return None };
    map.iter().find(|(key, _)| word(key).as_deref() == Some(name)).map(|(_, value)| value)
}

fn word(node: &MarkedYaml<'_>) -> Option<String> {
    match &node.data {
        YamlData::Value(Scalar::String(text)) => Some(text.to_string()),
        _ => None,
    }
}

fn gather(node: &MarkedYaml<'_>, path: &str, bytes: &[usize], found: &mut Vec<Leaf>) {
    match &node.data {
        YamlData::Mapping(map) => {
            for (key, value) in map {
                let Some(key) = word(key) else { continue };
                let path = if path.is_empty() { key } else { format!("{path}.{key}") };
                gather(value, &path, bytes, found);
            }
        }
        YamlData::Sequence(items) => {
            for (place, item) in items.iter().enumerate() {
                gather(item, &format!("{path}.{}", place + 1), bytes, found);
            }
        }
        YamlData::Value(scalar) => {
            let (value, kind) = match scalar {
                Scalar::String(text) => (text.to_string(), LeafKind::Text),
                Scalar::Integer(number) => (number.to_string(), LeafKind::Number),
                Scalar::FloatingPoint(number) => (number.into_inner().to_string(), LeafKind::Number),
                Scalar::Boolean(truth) => (truth.to_string(), LeafKind::Truth),
                Scalar::Null => return,
            };
            let place = bytes.get(node.span.start.index()).zip(bytes.get(node.span.end.index()));
            let place = place.map(|(from, to)| *from..*to);
            found.extend(place.map(|place| Leaf { path: path.to_owned(), value, kind, place }));
        }
        _ => {}
    }
}

/// The file with other values at some places of an item.
///
/// # Errors
/// What is wrong, for whoever filled in the form.
pub(super) fn write(
    file: &str,
    (list, id): (&str, &str),
    changes: &[(String, String)],
) -> Result<String, String> {
    let before = leaves(file, list, id).ok_or("it is no longer in the playbook")?;
    let mut changed: Vec<(&Leaf, String)> = Vec::new();
    for leaf in &before {
        let Some((_, value)) =
            changes.iter().find(|(path, value)| *path == leaf.path && *value != leaf.value)
        else {
            continue;
        };
        changed.push((leaf, written(leaf, value)?));
    }
    // From the end on, so that earlier places stay where they are.
    changed.sort_by_key(|(leaf, _)| std::cmp::Reverse(leaf.place.start));
    let mut text = file.to_owned();
    for (leaf, value) in &changed {
        text.replace_range(leaf.place.clone(), value);
    }
    let after = leaves(&text, list, id).unwrap_or_default();
    let is_as_wanted = after.len() == before.len()
        && before.iter().zip(&after).all(|(old, new)| {
            let wanted =
                changes.iter().find(|(path, _)| *path == old.path).map_or(&old.value, |(_, value)| value);
            old.path == new.path && is_same(new, wanted)
        });
    match is_as_wanted {
        true => Ok(text),
        false => {
            Err("this can't be changed here without touching what stands beside it; change it in the file"
                .to_owned())
        }
    }
}

fn is_same(leaf: &Leaf, wanted: &str) -> bool {
    leaf.value == wanted
        || leaf.kind == LeafKind::Number && leaf.value.parse::<f64>() == wanted.parse::<f64>()
}

fn written(leaf: &Leaf, value: &str) -> Result<String, String> {
    match leaf.kind {
        // Text in JSON's quotes is text in YAML too.
        LeafKind::Text => Ok(serde_json::Value::from(value).to_string()),
        LeafKind::Number => match value.parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(value.to_owned()),
            _ => Err(format!("{} is a number, and {value} is none", leaf.path)),
        },
        LeafKind::Truth if matches!(value, "true" | "false") => Ok(value.to_owned()),
        LeafKind::Truth => Err(format!("{} is true or false", leaf.path)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "# Ours – always first\noffers:\n  - id: a\n    price: 1\n  - id: b # the good one\n    title: \"Déjà vu\"\n    price: 19.9   # since May\n    content: {sms: {text: 'Say it''s yes'}}\n    order: plain words\n";

    fn change(path: &str, value: &str) -> Result<String, String> {
        write(FILE, ("offers", "b"), &[(path.to_owned(), value.to_owned())])
    }

    #[test]
    fn only_the_letters_of_a_value_are_written_anew() {
        let found = leaves(FILE, "offers", "b").expect("an offer");
        let found: Vec<(&str, &str)> =
            found.iter().map(|leaf| (leaf.path.as_str(), leaf.value.as_str())).collect();
        assert_eq!(
            found,
            [
                ("title", "Déjà vu"),
                ("price", "19.9"),
                ("content.sms.text", "Say it's yes"),
                ("order", "plain words")
            ]
        );
        let check = |path: &str, value: &str, from: &str, to: &str| {
            assert_eq!(change(path, value), Ok(FILE.replace(from, to)), "{path}");
        };
        check("price", "21.50", "19.9 ", "21.50 ");
        check("title", "Ünique: \"x\" # no comment", "\"Déjà vu\"", "\"Ünique: \\\"x\\\" # no comment\"");
        check("content.sms.text", "No", "'Say it''s yes'", "\"No\"");
        check("order", "x", "plain words", "\"x\"");
        check("price", "19.9", "", "");
        assert!(change("price", "dear").is_err());
        assert!(leaves(FILE, "offers", "c").is_none() && leaves(FILE, "caps", "b").is_none());
    }
}
