//! `rapport import offers`: converts a table of another tool's campaigns into a playbook file of draft offers.
//!
//! Nothing is sent to a node, and drafts reach no customer. A segment that can't be converted to a rule becomes a comment, and nobody is
//! eligible for its offer until the rule is written. [`node_tables`] parses the table.

use super::opened_file::OpenedFile;
use super::send::TableArgs;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, print, print_json, print_status};
use clap::Args;
use node_playbooks::files::directory::read_directory;
use node_playbooks::files::product_tables::conventions;
use node_playbooks::files::yaml_edit::{list_item, new_file};
use node_tables::column_plan::TableSchema;
use node_tables::currency::without_currency;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::products::Conventions;
use node_tables::row::{ReadyRow, Reject, Row, validated_row};
use playbook::rules::parse::parse;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs::{File, create_dir_all};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

pub const OFFERS_HELP: &str = "\
With --catalogue, the file has all current products. Its columns are recognised by their names, such as SKU, Name, Category, \
Price, Margin and Image, or named in a mapping: `id: Article` and `columns: {Net: {field: price}}`. Without --mapping, \
DIR/ID.mapping.yaml applies if it exists. A product that the file lacks ends, and a column that it lacks is kept. Unless forced, \
the command writes nothing and exits with 1 if a row is rejected, a price vanishes or halves, or over a fifth of the products \
would end. Publish the result with `rapport playbook apply`.

Without it, the file has another tool's campaigns. Columns are id, title, text, channel, purpose, segment, from, to, price, value, family and group; only id \
is needed. A date in `to` is inclusive. A mapping can name them: `columns: {Aktion: {field: title}}`. A \
segment that is a rule, such as `t.age < 30`, stays one; any other is kept as a comment, and nobody is \
eligible for its offer until you write the rule. Values are for the active KPI of the playbook in --out.

Check the result with `rapport playbook validate`, then set the use case's stage to pilot.";

const OUTPUT_FILE: &str = "offers-imported.yaml";

/// `rapport import offers`.
#[derive(Debug, Default, Args)]
pub struct OffersArgs {
    /// A table (.csv, .tsv, .txt, .xlsx) or JSON lines (.ndjson), optionally compressed (.gz)
    pub file: PathBuf,
    /// Directory of the playbook to which the offers are added, as a separate file
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
    #[command(flatten)]
    pub table: TableArgs,
    /// Write or refresh the table of this entry of `catalogues`, which is added if it is missing
    #[arg(long, value_name = "ID", conflicts_with = "use_case")]
    pub catalogue: Option<String>,
    /// Only say what would change
    #[arg(long, requires = "catalogue")]
    pub dry_run: bool,
    /// Write the table despite rejected rows, suspicious prices or many ended products
    #[arg(long, requires = "catalogue")]
    pub force: bool,
    /// The use case that the offers are drafts of
    #[arg(long, value_name = "ID", default_value = "imported")]
    pub use_case: String,
    /// Print one JSON document instead of a sentence
    #[arg(long)]
    pub json: bool,
}

pub fn run(args: &OffersArgs) -> Result<(), Failure> {
    if let Some(catalogue) = &args.catalogue {
        return super::catalogue::run(catalogue, args);
    }

    // The playbook need not be valid yet: it may have no offers.
    let files = read_directory(&args.out).map(|directory| directory.files).unwrap_or_default();
    let Conventions { kpi, currency, .. } = conventions(&files);
    let mapping = Mapping { currency: Some(currency.clone()), ..args.table.read_mapping()? };
    let mut file = OpenedFile::open(&args.file, &mapping, TableSchema::plain(RowKind::Offers))?;
    print_status(&file);
    print_status(&format_args!("the values are written for the KPI {kpi}"));
    let (rows, bar) = file.rows()?;
    let mut drafts = Vec::new();
    let mut seen = BTreeSet::new();
    let mut rejected = Vec::new();
    for row in rows {
        match read_amounts(row.map_err(|error| file_failure("read", &args.file, &error))?, &currency) {
            Row::Ready(row) => {
                let offer: Value = serde_json::from_slice(&row.json).unwrap_or_default();
                let id = offer["id"].as_str().unwrap_or_else(|| row.customer.as_str()).to_owned();
                if seen.insert(id.clone()) {
                    drafts.push(draft_offer(&id, &offer, &args.use_case, &kpi));
                } else {
                    rejected.push(Reject::new(row.line, "twice", format!("offer {id} is a duplicate")));
                }
            }
            Row::Rejected(reject) if reject.code == "bad_customer" => {
                rejected.push(Reject::new(reject.line, "bad_id", "no id of 1 to 128 bytes for the offer"));
            }
            Row::Rejected(reject) => rejected.push(reject),
        }
    }
    bar.finish_and_clear();
    let path = args.out.join(OUTPUT_FILE);
    write_new(&path, &render_yaml(&drafts, args))?;
    print_summary(&drafts, &rejected, &path, OutputFormat::from_json_flag(args.json));
    Ok(())
}

/// In JSON, amounts may be written as texts.
fn read_amounts(row: Row, currency: &str) -> Row {
    let Row::Ready(ReadyRow { line, json, .. }) = row else { return row };
    let mut offer: Value = serde_json::from_slice(&json).unwrap_or_default();
    for key in ["price", "value"] {
        let Some(cell) = offer[key].as_str().filter(|cell| !cell.trim().is_empty()) else { continue };
        let Some(amount) = without_currency(cell, currency).and_then(|number| number.parse::<f64>().ok())
        else {
            return Row::Rejected(Reject::new(
                line,
                "bad_value",
                format!("{key} can't be read as a number in {currency}"),
            ));
        };
        offer[key] = amount.into();
    }
    validated_row(line, offer["id"].as_str(), offer.to_string().into_bytes())
}

/// An item of `offers`, with the manual steps that remain.
struct DraftOffer {
    item: Value,
    to_do: Vec<String>,
}

fn draft_offer(id: &str, offer: &Value, use_case: &str, kpi: &str) -> DraftOffer {
    let text = |key: &str| offer[key].as_str().map(str::trim).filter(|text| !text.is_empty());
    let worth = offer["value"].as_number().map_or(json!(1), |number| json!(number));
    let mut item =
        json!({"id": id, "title": text("title").unwrap_or(id), "use_case": use_case, "value": {kpi: worth}});
    let mut to_do = Vec::new();

    for key in ["purpose", "family", "group"] {
        if let Some(value) = text(key) {
            item[key] = value.into();
        }
    }
    for key in ["from", "to"] {
        if let Some(date) = text(key) {
            item["valid"][key] = date.into();
        }
    }
    if offer["price"].is_number() {
        item["price"] = offer["price"].clone();
    }

    let channel = text("channel").map(str::to_lowercase);
    if let Some(channel) = &channel {
        item["channels"] = json!([channel]);
    }
    if let Some(message) = text("text") {
        item["content"][channel.as_deref().unwrap_or("default")]["text"] = message.into();
        if let Some(placeholder) = foreign_placeholder(message) {
            to_do.push(format!(
                "write {placeholder} as a placeholder, such as {{{{ t.first_name | default: 'there' }}}}"
            ));
        }
    }
    if let Some(segment) = text("segment") {
        let is_rule =
            ["t.", "owns(", "has("].iter().any(|marker| segment.contains(marker)) && parse(segment).is_ok();
        item["rules"]["eligible"] = if is_rule { segment } else { "false" }.into();
        if !is_rule {
            to_do.push(format!("write the eligibility rule; the other tool's segment was: {segment}"));
        }
    }
    DraftOffer { item, to_do }
}

/// Finds a placeholder in another tool's syntax: `%NAME%`, `{name}`, `[[name]]`.
fn foreign_placeholder(text: &str) -> Option<&str> {
    [('%', '%'), ('{', '}'), ('[', ']')].into_iter().find_map(|(open, close)| {
        let begin = text.find(open)?;
        let length = text[begin + open.len_utf8()..].find(close)?;
        let name = &text[begin + open.len_utf8()..][..length];
        let is_name =
            !name.is_empty() && name.chars().all(|ch| ch.is_alphanumeric() || "_-.[{ ".contains(ch));
        (is_name && name.chars().any(char::is_alphabetic) && !name.starts_with(' '))
            .then(|| &text[begin..begin + length + open.len_utf8() + close.len_utf8()])
    })
}

fn render_yaml(drafts: &[DraftOffer], args: &OffersArgs) -> String {
    let mut text = format!(
        "# Drafts made of {:?}. Nobody gets them until their use case is a pilot.\n{}offers:",
        args.file,
        new_file("use_cases", &json!([{"id": args.use_case, "stage": "draft"}]))
    );
    for draft in drafts {
        for task in &draft.to_do {
            text += &format!("\n  # To do: {}", task.replace(['\n', '\r'], " "));
        }
        text += &list_item(&draft.item);
    }
    text + "\n"
}

fn write_new(path: &Path, text: &str) -> Result<(), Failure> {
    let written = path.parent().map_or(Ok(()), create_dir_all);
    let written =
        written.and_then(|()| File::create_new(path)).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            let detail = "already exists; move it away, or name another --out";
            Failure::Usage(format!("{} {detail}", path.display()))
        }
        _ => file_failure("write", path, &error),
    })
}

pub(super) fn rejects_json(rejected: &[Reject]) -> Value {
    rejected
        .iter()
        .map(|reject| json!({"line": reject.line, "code": reject.code, "detail": reject.detail}))
        .collect()
}

fn print_summary(drafts: &[DraftOffer], rejected: &[Reject], path: &Path, format: OutputFormat) {
    let to_do = drafts.iter().filter(|draft| !draft.to_do.is_empty()).count();
    match format {
        OutputFormat::Json => {
            print_json(
                &json!({"file": path, "offers": drafts.len(), "to_do": to_do, "rejected": rejects_json(rejected)}),
            );
        }
        OutputFormat::Text => {
            rejected.iter().for_each(|reject| {
                print_status(&format!("line {}: {} ({})", reject.line, reject.detail, reject.code));
            });
            print(&format!(
                "{} in = {} draft offers + {} rejected; {}{}",
                drafts.len() + rejected.len(),
                drafts.len(),
                rejected.len(),
                path.display(),
                if to_do > 0 { format!(" has to-do comments for {to_do} of them") } else { String::new() }
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn campaign_table_becomes_valid_draft_offers() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("campaigns.csv");
        let table = "id;title;text;channel;segment;from;to;price\n\
                     young-1;Young;\"Hi %NAME%: \"\"more\"\" data\";SMS;t.age < 30;01.03.2026;31.03.2026;9,90\n\
                     loyal;Thanks;Thank you;email;Loyal customers;;;\n\
                     loyal;Twice;;;;;;\n";
        std::fs::write(&file, table).expect("written");
        let out = dir.path().join("playbook");
        let args = OffersArgs {
            file,
            out: out.clone(),
            use_case: "spring".into(),
            json: true,
            ..OffersArgs::default()
        };
        let rest = "kpi: {active: cash}\ntags: [{id: age, type: int}]\nchannels: {sms: {kind: file, path: s}, email: {kind: file, path: e}}\n";
        write_new(&out.join("rest.yaml"), rest).expect("written");
        run(&args).expect("imported");
        let text = std::fs::read_to_string(out.join(OUTPUT_FILE)).expect("a file");
        assert!(text.contains("To do: write %NAME% as a placeholder"), "{text}");
        assert!(text.contains("the other tool's segment was: Loyal customers"), "{text}");
        let files = [("offers.yaml".to_owned(), text), ("rest.yaml".to_owned(), rest.to_owned())];
        let playbook = compile(&files, &Dictionary::default()).expect("a playbook").playbook;
        let offers: Vec<&str> = playbook.offers.iter().map(|offer| &*offer.id).collect();
        assert_eq!(offers, ["loyal", "young-1"]);
        assert!(&*playbook.kpi == "cash" && playbook.offers.iter().all(|offer| offer.value.is_some()));
        let young = playbook.offer("young-1").expect("the offer was imported");
        assert_eq!((young.price, young.valid.from().is_some()), (Some(9.9), true));
        assert!(
            playbook
                .offers
                .iter()
                .all(|offer| offer.use_case().is_some_and(|use_case| use_case.upto_bucket == 0))
        );
        assert!(run(&args).expect_err("the output file exists").to_string().contains("already exists"));
    }

    #[test]
    fn detects_foreign_placeholders() {
        let check =
            |text: &str, expected: Option<&str>| assert_eq!(foreign_placeholder(text), expected, "{text}");
        check("Hi %FIRST_NAME%!", Some("%FIRST_NAME%"));
        check("Hi {name}", Some("{name}"));
        check("20% off, 30% for you", None);
        check("Hi there", None);
    }
}
