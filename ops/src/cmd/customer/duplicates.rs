//! `rapport customer duplicates`: customers who share an e-mail address or a phone number, and the commands that merge them.
//!
//! Two who share one may stand on pages far apart. What the pages say is put on disk, in parts by the hash of the spelling, and
//! part after part is read back and sorted. So memory holds one part, and nobody is compared with everybody. Merges nobody.

use crate::client::{Client, pages};
use crate::cmd::flags::CallArgs;
use crate::cmd::segment_scan::spinner;
use crate::error::Failure;
use crate::output::{Shape, print, say};
use node_api::scan::{CustomerSpellings, EngagedQuery, SpellingsPage};
use playbook::base::customer_id::CustomerId;
use serde_json::json;
use std::fs::File;
use std::io::{self, BufWriter, Read, Seek, Write};

/// Of 100 million customers a part has some 50 MB. Each is an open file, and some systems allow 256.
const PARTS: usize = 128;

/// Reads all customers and prints those who are one person.
pub fn run(call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.open();
    let mut parts = Parts::new().map_err(|error| no_room(&error))?;
    let walked = read_pages(&client, &mut parts)?;
    let mut people = 0;
    if shape == Shape::Json {
        print(&"[");
    }
    parts
        .each_group(|spelling, customers| {
            match shape {
                Shape::Json => {
                    let comma = if people == 0 { "" } else { "," };
                    print(&format_args!(
                        "{comma}{}",
                        json!({ "spelling": spelling, "customers": customers })
                    ));
                }
                Shape::Text => print(&merge_commands(spelling, customers, &call.server)),
            }
            people += 1;
        })
        .map_err(|error| no_room(&error))?;
    if shape == Shape::Json {
        print(&"]");
    }
    say(&format_args!(
        "{walked} customers scanned; {people} addresses and numbers belong to several of them"
    ));
    Ok(())
}

fn read_pages(client: &Client, parts: &mut Parts) -> Result<usize, Failure> {
    let bar = spinner("duplicates");
    let mut walked = 0;
    let query = |cursor| EngagedQuery { limit: Some(1_000), cursor };
    for page in pages(|cursor| client.query::<SpellingsPage>("/v1/customers/duplicates", &query(cursor))) {
        let page = page?;
        for customer in &page.customers {
            parts.add(customer).map_err(|error| no_room(&error))?;
        }
        walked += page.walked;
        bar.set_message(format!("{walked} customers"));
    }
    Ok(walked)
}

fn no_room(error: &io::Error) -> Failure {
    let dir = std::env::temp_dir();
    Failure::Failed(format!("{}: {error}; name a directory with more free space in TMPDIR", dir.display()))
}

/// Lines of spelling, rank and customer. The files have no name, so nobody else opens them, and they go with the process.
struct Parts(Vec<BufWriter<File>>);

impl Parts {
    fn new() -> io::Result<Self> {
        (0..PARTS).map(|_| tempfile::tempfile().map(BufWriter::new)).collect::<io::Result<_>>().map(Parts)
    }

    /// Adds a customer of a page. No id has control characters, so a tab ends each.
    fn add(&mut self, CustomerSpellings { customer: id, spellings }: &CustomerSpellings) -> io::Result<()> {
        for spelling in spellings.values() {
            // The first of a group stays: best an id that is no address or number, since those get new owners.
            let rank = match spellings.contains_key(id) {
                false => 0,
                true if id == spelling => 1,
                true => 2,
            };
            let part = CustomerId::hash_of(spelling) as usize % PARTS;
            writeln!(self.0[part], "{spelling}\t{rank}\t{id}")?;
        }
        Ok(())
    }

    /// Visits each shared spelling with its customers, the survivor first.
    fn each_group(self, mut tell: impl FnMut(&str, &[&str])) -> io::Result<()> {
        for part in self.0 {
            let mut file = part.into_inner().map_err(io::IntoInnerError::into_error)?;
            let mut text = String::new();
            file.rewind()?;
            file.read_to_string(&mut text)?;
            let mut lines: Vec<(&str, &str)> =
                text.lines().filter_map(|line| line.split_once('\t')).collect();
            lines.sort_unstable();
            lines.dedup();
            for group in lines.chunk_by(|one, next| one.0 == next.0).filter(|group| group.len() > 1) {
                let customers: Vec<&str> = group
                    .iter()
                    .filter_map(|(_, ranked)| ranked.split_once('\t'))
                    .map(|(_, id)| id)
                    .collect();
                tell(group[0].0, &customers);
            }
        }
        Ok(())
    }
}

/// Lines for a shell: a comment, and a command for each customer that is merged into the first.
fn merge_commands(spelling: &str, customers: &[&str], server: &str) -> String {
    let mut lines = format!("# {spelling}");
    for from in &customers[1..] {
        let merge_id = format!("duplicate-{:08x}", CustomerId::hash_of(from) >> 32);
        let [server, from, stays] = [server, from, customers[0]].map(quoted);
        // An id that begins with a dash is no flag.
        lines += &format!(
            "\nrapport customer merge --server {server} --merge-id {merge_id} --from={from} -- {stays}"
        );
    }
    lines
}

/// A word as a shell takes it literally.
fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "@%+:,./-_".contains(c);
    match word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::Value;

    #[test]
    fn customers_who_share_a_spelling_are_found_on_any_page() {
        let mut parts = Parts::new().expect("files");
        let mut add = |customer: &str, spellings: Value| {
            parts.add(&fixture(json!({ "customer": customer, "spellings": spellings }))).expect("written");
        };
        add("Ann@x.com", json!({"Ann@x.com": "ann@x.com"}));
        add("bob@x.com", json!({"bob@x.com": "bob@x.com"}));
        add("ann@x.com", json!({"ann@x.com": "ann@x.com"}));
        add("0170 1", json!({"0170 1": "+49170 1"}));
        add("crm 1", json!({"ANN@x.com": "ann@x.com", "aNN@x.com": "ann@x.com", "+49170 1": "+49170 1"}));
        // Customers may move from page to page while they are read.
        add("bob@x.com", json!({"bob@x.com": "bob@x.com"}));
        let mut found = Vec::new();
        parts
            .each_group(|spelling, customers| found.push(format!("{spelling}: {customers:?}")))
            .expect("read");
        found.sort();
        assert_eq!(
            found,
            [r#"+49170 1: ["crm 1", "0170 1"]"#, r#"ann@x.com: ["crm 1", "ann@x.com", "Ann@x.com"]"#]
        );
    }

    #[test]
    fn a_shell_takes_ids_as_they_are() {
        let said = merge_commands("o'hara@x.com", &["-o'hara@x.com", "$(id)@x.com"], "http://n1:8080");
        let (comment, command) = said.split_once('\n').expect("two lines");
        assert_eq!(comment, "# o'hara@x.com");
        let words = r"--from='$(id)@x.com' -- '-o'\''hara@x.com'";
        assert!(
            command.starts_with("rapport customer merge --server http://n1:8080 --merge-id duplicate-"),
            "{command}"
        );
        assert!(command.ends_with(words), "{command}");
    }
}
