//! `rapport customer duplicates`: customers who share an e-mail address or a phone number, and the commands that merge them.
//!
//! Duplicates can be many pages apart, so the entries are written to disk, partitioned by the hash of the normalised address, and each
//! partition is read back and sorted. Only one partition is in memory at a time, and there is no pairwise comparison. The command itself
//! merges nothing.

use crate::client::{Client, pages};
use crate::cmd::flags::CallArgs;
use crate::cmd::segment_scan::spinner;
use crate::error::Failure;
use crate::output::{OutputFormat, print, print_status, shell_quote};
use node_api::scan::{CustomerSpellings, EngagedQuery, SpellingsPage};
use playbook::base::customer_id::CustomerId;
use serde_json::json;
use std::fs::File;
use std::io::{self, BufWriter, Read, Seek, Write};

/// With 100 million customers, a partition is about 50 MB. Each is an open file, and some systems allow only 256.
const PARTITION_COUNT: usize = 128;

/// Scans all customers and prints the groups of duplicates.
pub fn run(call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let mut partitions = Partitions::new().map_err(|error| temp_file_failure(&error))?;
    let scanned = read_pages(&client, &mut partitions)?;
    let mut group_count = 0;
    if format == OutputFormat::Json {
        print(&"[");
    }
    partitions
        .for_each_group(|address, customers| {
            match format {
                OutputFormat::Json => {
                    let comma = if group_count == 0 { "" } else { "," };
                    print(&format_args!("{comma}{}", json!({ "spelling": address, "customers": customers })));
                }
                OutputFormat::Text => print(&merge_commands(address, customers, &call.server)),
            }
            group_count += 1;
        })
        .map_err(|error| temp_file_failure(&error))?;
    if format == OutputFormat::Json {
        print(&"]");
    }
    print_status(&format_args!(
        "{scanned} customers scanned; {group_count} addresses and numbers belong to several of them"
    ));
    Ok(())
}

fn read_pages(client: &Client, partitions: &mut Partitions) -> Result<usize, Failure> {
    let bar = spinner("duplicates");
    let mut scanned = 0;
    let query = |cursor| EngagedQuery { limit: Some(1_000), cursor };
    for page in pages(|cursor| client.query::<SpellingsPage>("/v1/customers/duplicates", &query(cursor))) {
        let page = page?;
        for customer in &page.customers {
            partitions.add(customer).map_err(|error| temp_file_failure(&error))?;
        }
        scanned += page.walked;
        bar.set_message(format!("{scanned} customers"));
    }
    Ok(scanned)
}

fn temp_file_failure(error: &io::Error) -> Failure {
    let dir = std::env::temp_dir();
    Failure::Failed(format!("{}: {error}; name a directory with more free space in TMPDIR", dir.display()))
}

/// Temporary files with lines of address, rank and customer id. They are unnamed, so other processes can't open them and they disappear on
/// exit.
struct Partitions(Vec<BufWriter<File>>);

impl Partitions {
    fn new() -> io::Result<Self> {
        (0..PARTITION_COUNT)
            .map(|_| tempfile::tempfile().map(BufWriter::new))
            .collect::<io::Result<_>>()
            .map(Partitions)
    }

    /// Writes one line per address. Tabs are safe separators, because ids contain no control characters.
    fn add(&mut self, CustomerSpellings { customer: id, spellings }: &CustomerSpellings) -> io::Result<()> {
        for address in spellings.values() {
            // The lowest rank survives the merge. Prefer an id that is not an address or number, since those get new owners.
            let rank = if spellings.contains_key(id) { if id == address { 1 } else { 2 } } else { 0 };
            let partition_ix = CustomerId::hash_of(address) as usize % PARTITION_COUNT;
            writeln!(self.0[partition_ix], "{address}\t{rank}\t{id}")?;
        }
        Ok(())
    }

    /// Visits each shared address with its customers, the survivor first.
    fn for_each_group(self, mut visit: impl FnMut(&str, &[&str])) -> io::Result<()> {
        for partition in self.0 {
            let mut file = partition.into_inner().map_err(io::IntoInnerError::into_error)?;
            let mut text = String::new();
            file.rewind()?;
            file.read_to_string(&mut text)?;
            let mut lines: Vec<(&str, &str)> =
                text.lines().filter_map(|line| line.split_once('\t')).collect();
            lines.sort_unstable();
            lines.dedup();
            for group in lines.chunk_by(|line, next| line.0 == next.0).filter(|group| group.len() > 1) {
                let customers: Vec<&str> = group
                    .iter()
                    .filter_map(|(_, ranked)| ranked.split_once('\t'))
                    .map(|(_, id)| id)
                    .collect();
                visit(group[0].0, &customers);
            }
        }
        Ok(())
    }
}

/// Shell commands that merge the other customers into the first, preceded by a comment.
fn merge_commands(address: &str, customers: &[&str], server: &str) -> String {
    let mut lines = format!("# {address}");
    for from in &customers[1..] {
        let merge_id = format!("duplicate-{:08x}", CustomerId::hash_of(from) >> 32);
        let [server, from, survivor] = [server, from, customers[0]].map(shell_quote);
        // `=` and `--` keep an id that starts with a dash from being parsed as a flag.
        lines += &format!(
            "\nrapport customer merge --server {server} --merge-id {merge_id} --from={from} -- {survivor}"
        );
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::Value;

    #[test]
    fn finds_duplicates_across_pages() {
        let mut partitions = Partitions::new().expect("files");
        let mut add = |customer: &str, spellings: Value| {
            partitions
                .add(&fixture(json!({ "customer": customer, "spellings": spellings })))
                .expect("written");
        };
        add("Ann@x.com", json!({"Ann@x.com": "ann@x.com"}));
        add("bob@x.com", json!({"bob@x.com": "bob@x.com"}));
        add("ann@x.com", json!({"ann@x.com": "ann@x.com"}));
        add("0170 1", json!({"0170 1": "+49170 1"}));
        add("crm 1", json!({"ANN@x.com": "ann@x.com", "aNN@x.com": "ann@x.com", "+49170 1": "+49170 1"}));
        // A scan may return a customer twice.
        add("bob@x.com", json!({"bob@x.com": "bob@x.com"}));
        let mut groups = Vec::new();
        partitions
            .for_each_group(|address, customers| groups.push(format!("{address}: {customers:?}")))
            .expect("read");
        groups.sort();
        assert_eq!(
            groups,
            [r#"+49170 1: ["crm 1", "0170 1"]"#, r#"ann@x.com: ["crm 1", "ann@x.com", "Ann@x.com"]"#]
        );
    }

    #[test]
    fn ids_are_shell_quoted() {
        let commands = merge_commands("o'hara@x.com", &["-o'hara@x.com", "$(id)@x.com"], "http://n1:8080");
        let (comment, command) = commands.split_once('\n').expect("two lines");
        assert_eq!(comment, "# o'hara@x.com");
        let quoted_args = r"--from='$(id)@x.com' -- '-o'\''hara@x.com'";
        assert!(
            command.starts_with("rapport customer merge --server http://n1:8080 --merge-id duplicate-"),
            "{command}"
        );
        assert!(command.ends_with(quoted_args), "{command}");
    }
}
