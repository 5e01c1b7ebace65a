//! The keys of `sources`.

use super::declare::{keys, maps};
use super::fields::Fields;
use super::http_channel::{HTTP_AUTH, TextMap};
use super::{Located, Text};
use playbook::base::value::Value;
use std::collections::BTreeMap;

maps! {
    /// A source of events.
    SOURCE: EventSource, named("source"), including(&[&FOLDER]) => finish_source {
        /// Its name.
        id: Text = Text, required;
        /// The kind of source.
        kind: Text = OneOf(&["kafka", "folder"]), required;
        /// Required with `kafka`: `host:port`, comma-separated.
        brokers: Option<Text> = Text;
        /// Required with `kafka`: the topic.
        topic: Option<Text> = Text;
        /// Required with `kafka`: the consumer group. No other system may use it.
        group: Option<Text> = Text;
        /// What the fields of a record or the columns of a file mean. Default: records are CloudEvents, and columns are named like their fields.
        mapping: Option<RecordMapping> = Object(&RECORD_MAPPING);
        /// The dead-letter topic for invalid records. Default: they are counted and logged.
        dead_letter: Option<Text> = Text;
        /// The SASL user name. The password is one of the node's secrets.
        user: Option<Text> = Text;
        /// The SASL mechanism.
        mechanism: Option<Text> = OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "PLAIN";
        /// Whether the brokers use TLS.
        tls: Option<Located<bool>> = Flag => false;
        folder: BTreeMap<String, Text> as omitted;
        /// Whether a record for an unknown id creates a customer. An opt-out always does.
        unknown_subjects: Option<Text> as omitted = OneOf(&["create", "reject"]) => "create";
        /// What the records are.
        rows: Option<Text> as omitted = OneOf(&["events", "tags", "consents", "aliases", "purchases"]) => "events";
        /// Which records apply, by their fields: `data.kind == 'U'`. Others are skipped, and an unknown result rejects the record.
        when: Option<Text> as omitted = Expression, title("rule");
        /// With `kafka`: the URL of a schema registry. Records are then Avro.
        schema_registry: Option<Text> as omitted = Text;
        /// With `kafka`: [login by OAuth](../../how-to/read-from-kafka.md#sasl-and-tls), with the keys of a channel's `auth`.
        auth: Option<TextMap> as omitted = Object(&HTTP_AUTH);
    }

    RECORD_MAPPING: RecordMapping, including(&[&TABLE_MAPPING]) => finish_mapping {
        /// With `kafka`, instead of `columns`: a declared event type, if all records are of it; else the field that says the type.
        kind("type"): Option<Text> = Text, title("event type or field");
        /// With `type`: maps values of that field to event types.
        types: BTreeMap<String, Text> = Map(&Text), title("map of event types");
        /// The field or column with the customer's id. Default: the record's key, or the column `subject`.
        customer: Option<Text> = Text, title("field");
        /// With `type`: the field with the event's id. Default: topic, partition and offset.
        id: Option<Text> = Text, title("field");
        /// With `type`: the field with the time. Default: the record's time.
        time: Option<Text> = Text, title("field");
        /// The name of the sending system. Default: the source's id, or the topic for its events.
        source: Option<Text> = Text;
        /// With `type`: the field with the data, or each field of the data and where it is. Default: the whole record.
        data: Option<Located<Value>> = Either(&Text, &Map(&Any)), title("field, or map of fields");
        table: BTreeMap<String, Located<Value>> as omitted;
    }
}

keys! {
    /// The keys that only a folder has.
    FOLDER {
        /// Required with `folder`: the folder, below the data directory or in `allowed_paths`.
        "path" = Text;
        /// With `folder`: which files are read, with the wildcards `*` and `?`. It can name subfolders: `2*/*.csv`.
        "pattern" = Text => "*";
        /// With `folder`: the node that reads it. Default: any node, so all have to mount it.
        "node" = Text;
        /// With `folder`: how long a file has to be unchanged before it is read.
        "settle" = Text, title("duration") => "5s";
        /// With `folder`: a suffix. With `.done`, `a.csv` waits for `a.csv.done`.
        "marker" = Text;
        /// With `folder`: each file's last line, with `{count}` for its number of rows, and wildcards: `TRL;{count};*`.
        "trailer" = Text;
        /// With `folder`: leading lines that are not rows.
        "skip_lines" = Int, min(0) => 0;
        /// With `folder`: an alert fires when no file arrives for this long.
        "alert_after" = Text, title("duration") => "25h";
    }

    /// The keys that only an import mapping has.
    TABLE_MAPPING {
        /// What each column or field becomes: `{field: NAME}`, `{tag: NAME}` or `skip`.
        "columns" = Map(&Any), title("map");
        /// The same as the source's `when`, so that a mapping file can be pasted here.
        "when" = Text, title("rule");
        /// Fields that have the same value in every row, such as `type`.
        "constants" = Map(&Expression), title("map");
        /// With `folder`: `false` for files whose first line is a row.
        "header" = Flag;
        /// With `header: false`: the names of the columns, in their order.
        "names" = List(&Expression), title("list of texts");
        /// The IANA zone of times without an offset. Without it, `tenant.import_zone` applies, except with `type`.
        "zone" = Text => "UTC";
        /// With `folder`: the character between cells. Default: detected.
        "separator" = Text;
        /// With `folder`: such as `windows-1252`. Default: detected.
        "encoding" = Text;
        /// With `folder`: `.` or `,`. Default: detected.
        "decimal" = Text;
        /// Such as `DD.MM.YYYY`. Default: detected in a file.
        "dates" = Text;
        /// Further words for true.
        "yes" = List(&Expression), title("list of texts");
        /// Further words for false.
        "no" = List(&Expression), title("list of texts");
    }
}

fn finish_source(source: &mut EventSource, fields: &mut Fields<'_>) -> Option<()> {
    source.folder = fields.texts_of(&FOLDER);
    Some(())
}

fn finish_mapping(mapping: &mut RecordMapping, fields: &mut Fields<'_>) -> Option<()> {
    for name in TABLE_MAPPING.names() {
        mapping.table.extend(fields.value(name).map(|value| (name.to_owned(), value)));
    }
    Some(())
}
