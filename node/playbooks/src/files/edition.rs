//! Converts the stored files of an earlier edition, and marks new ones.
//!
//! Stored files without the key `edition` are of the first edition, whereas uploaded ones are of the current. So files that are stored
//! without the key gain a file that has it. Nodes of release 0.7.0 then read them alike.

use crate::PlaybookFiles;
use crate::files::edits::{apply_all, find_item, is_whole_section};
use crate::files::shortened_file::ShortenedFile;
use crate::files::yaml_edit::{YamlFile, may_have_key, parse_plain_scalar};
use compiler::edition::{Edition, Setting, omitted_old_defaults};
use compiler::table::is_table_file;
use node_api::playbook_edit::{EditAction, ItemEdit};
use node_api::value::plain_text;
use node_web::error::Problem;
use serde_json::{Value as Json, json};

const KEY: &str = "edition";
/// The name and the text of the added file.
const MARK: (&str, &str) = ("rapport-edition.yaml", "edition: 3\n");
/// The same for [`Edition::FOURTH`], which is added even beside the key. Since `ClusterVersion::V7`.
const FOURTH_MARK: (&str, &str) = (MARK.0, "edition: 4\n");

/// Prepares valid files for storing.
pub(crate) fn mark(mut files: PlaybookFiles) -> PlaybookFiles {
    let mark = match Edition::of_files() {
        Edition::FOURTH => Some(FOURTH_MARK),
        _ => find_key(&files).is_none().then_some(MARK),
    };
    files.extend(mark.map(|(name, text)| (name.to_owned(), text.to_owned())));
    files
}

/// Takes the mark from stored files, and returns their edition.
pub(crate) fn unmark(files: &mut PlaybookFiles) -> Edition {
    for (mark, edition) in [(FOURTH_MARK, Edition::FOURTH), (MARK, Edition::CURRENT)] {
        if let Some(index) = files.iter().position(|(name, text)| (name.as_str(), text.as_str()) == mark) {
            files.remove(index);
            return edition;
        }
    }
    find_key(files).and_then(|(_, value)| value.as_i64()).map_or(Edition::FIRST, Edition)
}

/// Drops the key `edition` and writes out the old defaults, so that the files keep their meaning in the current edition.
pub(crate) fn convert(mut files: PlaybookFiles, edition: Edition) -> Result<PlaybookFiles, Problem> {
    if edition < Edition::CURRENT
        && let Some((index, _)) = find_key(&files)
    {
        let (name, text) = &mut files[index];
        let detail = format!("{name} can't be edited in place; remove its key `edition`, and upload it");
        *text = without_key(text).ok_or_else(|| Problem::bad_request("bad_request", detail))?;
    }

    for setting in omitted_old_defaults(&files, edition) {
        let (section, id, keys) = locate(&setting);
        let mut item = find_item(&files, section, id).map_or_else(|| json!({}), |(_, item)| item);
        if let Some(value) = value_mut(&mut item, keys) {
            *value = parse_plain_scalar(&setting.old);
        }

        let edit = ItemEdit {
            section: section.into(),
            id: id.into(),
            action: EditAction::Replace,
            item: Some(item),
        };
        files = apply_all(files, &[edit])?;
    }
    Ok(files)
}

/// Whether the files leave a setting to its default.
pub(crate) fn is_omitted(setting: &Setting, files: &PlaybookFiles) -> bool {
    let (section, id, keys) = locate(setting);
    find_item(files, section, id)
        .is_none_or(|(_, mut item)| value_mut(&mut item, keys).is_none_or(|value| value.is_null()))
}

/// The section and the id of a setting's item, and its keys within that item.
fn locate(setting: &Setting) -> (&str, &str, &[String]) {
    let section = &setting.path[0];
    if is_whole_section(section) {
        (section, section, &setting.path[1..])
    } else {
        (section, &setting.path[1], &setting.path[2..])
    }
}

/// Adds the last key if it is missing.
fn value_mut<'a>(item: &'a mut Json, keys: &[String]) -> Option<&'a mut Json> {
    keys.iter().try_fold(item, |parent, key| {
        // The short form of a step's transition.
        if parent.is_string() {
            *parent = json!({"then": parent.take()});
        }
        match parent {
            Json::Array(entries) => entries.iter_mut().find(|entry| plain_text(&entry["id"]) == *key),
            Json::Object(fields) => Some(fields.entry(key).or_insert(Json::Null)),
            _ => None,
        }
    })
}

/// The index of the file that has the key, and its value.
fn find_key(files: &PlaybookFiles) -> Option<(usize, Json)> {
    let candidates =
        files.iter().enumerate().filter(|(_, (name, text))| !is_table_file(name) && may_have_key(text, KEY));
    candidates.into_iter().find_map(|(index, (_, text))| {
        let mut document = YamlFile::parse(&ShortenedFile::new(text, |_| false).text)?.to_json();
        Some((index, document.get_mut(KEY)?.take()))
    })
}

fn without_key(text: &str) -> Option<String> {
    let file = YamlFile::parse(text)?;
    let mut document = file.to_json();
    let sections = document.as_object_mut()?;
    sections.remove(KEY);
    if sections.is_empty() { Some(String::new()) } else { file.rewrite(&document) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::compile::compile;
    use compiler::edition::settings;
    use playbook::Dictionary;

    const PLAYBOOK: &str = "\
# Why we sell.
tenant: {zone: America/New_York}
tags: [{id: age, type: int}]
events: [{type: called}, {type: rapport.reply, data: {text: string}}]
channels:
  sms: {kind: file, path: sms.ndjson}
  billing: {kind: file, path: orders.ndjson}
orders:
  - {id: book, to: billing, recheck: true} # checked
offers:
  - {id: tips, value: {clv: 1}, content: {sms: {text: Hi}}, variants: [{language: de, content: {sms: {text: Hallo}}}]}
journeys:
  - id: care
    entry: {on: called}
    steps:
      - id: ask
        message: {channel: sms, purpose: service, content: {text: Well?}}
        then: listen
      - {id: listen, wait: {event: rapport.reply, timeout: 1d}, then: sell, else: end}
      - {id: sell, offer: tips, send: sms, on_accept: buy, on_ignore: {after: 1d, then: end}}
      - {id: buy, order: book, then: end, else: end}
";

    fn files(text: &str) -> PlaybookFiles {
        vec![("playbook.yaml".to_owned(), text.to_owned())]
    }

    /// The settings that differ from the current defaults.
    fn old_values(files: &PlaybookFiles) -> Vec<String> {
        let compiled = compile(files, &Dictionary::default()).unwrap();
        let old = settings(&compiled.source).into_iter().filter(|setting| setting.value != setting.new);
        old.map(|setting| format!("{}={}", setting.path.join("."), setting.value)).collect()
    }

    #[test]
    fn converted_files_spell_out_the_defaults_of_their_edition() {
        let of_second = ["journeys.care.steps.buy.wait_in_doubt=false", "channels.sms.question_gap=0s"];
        let of_first = [
            "orders.book.release_on_failure=false",
            "journeys.care.steps.ask.message.claims_replies=false",
            "journeys.care.steps.sell.arbitrate=true",
            "journeys.care.steps.sell.on_ignore.from=step",
            of_second[0],
            "tenant.import_zone=UTC",
            "languages.separators=english",
            of_second[1],
        ];

        for (key, expected) in
            [("", &of_first[..]), ("edition: 1\n", &of_first), ("edition: 2\n", &of_second)]
        {
            for text in [format!("{key}{PLAYBOOK}"), format!("\u{feff}{PLAYBOOK}{key}").replace('\n', "\r\n")]
            {
                let mut stored = files(&text);
                let edition = unmark(&mut stored);
                let converted = convert(stored, edition).unwrap();

                assert_eq!(old_values(&converted), expected, "{text}");
                assert!(
                    ["# Why we sell.", "# checked"].iter().all(|comment| converted[0].1.contains(comment))
                );
            }
        }
        assert!(old_values(&files(PLAYBOOK)).is_empty());
    }

    #[test]
    fn stored_files_name_their_edition_and_are_read_as_uploaded() {
        for text in [PLAYBOOK.to_owned(), format!("edition: 3\n{PLAYBOOK}")] {
            let mut stored = mark(files(&text));
            assert_eq!(unmark(&mut stored), Edition::FOURTH);
            assert_eq!(stored, files(&text));
        }
    }

    #[test]
    fn only_new_files_deliver_orders_over_http_at_most_once() {
        let text = "
tags: [{id: age, type: int}]
channels: {crm: {kind: http, url: 'http://crm/'}, hook: {kind: webhook, url: 'http://crm/'}}
orders: [{id: a, to: crm}, {id: b, to: hook}]
offers: [{id: tips, value: {clv: 1}}]
";
        let files: PlaybookFiles = vec![("all.yaml".to_owned(), text.to_owned())];
        let at_most_once = |files: &PlaybookFiles| {
            let playbook = compiler::compile::compile(files, &Dictionary::default()).unwrap().playbook;
            ["crm", "hook"].map(|channel| playbook.adapter(channel).unwrap().is_at_most_once())
        };

        assert_eq!(at_most_once(&files), [true, false]);
        assert_eq!(unmark(&mut mark(files.clone())), Edition::FOURTH);
        assert_eq!(at_most_once(&convert(files, Edition::CURRENT).unwrap()), [false, false]);
    }
}
