//! `rapport voucher`: put codes into the playbook's pools, and see how many are left.
//!
//! A file of codes is read as other tools write it: any usual encoding, quotes, a heading. One with several columns is refused, since
//! nobody knows which of them holds the codes.

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Shape, Show, Table, print, print_json, say};
use clap::Subcommand;
use node_api::url::encode;
use node_api::voucher::{AddedCodesAnswer, VoucherCodes, VoucherPoolAnswer, VoucherPoolsAnswer};
use node_tables::text_form::TextForm;
use node_tables::words::{unwrapped, was_taken_for_number};
use serde_json::json;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// Codes of one request.
const CODES_AT_ONCE: usize = 20_000;
/// What the first line is called where it is no code.
const HEADINGS: [&str; 6] = ["code", "codes", "voucher", "vouchers", "voucher_code", "voucher code"];

/// `rapport voucher`.
#[derive(Debug, Subcommand)]
pub enum VoucherCommand {
    /// List the pools: how many codes each has, has given and has left
    List {
        #[command(flatten)]
        call: CallArgs,
    },
    /// Put codes into a pool; those that it had already are left out
    Add {
        /// The pool's id in the playbook
        pool: String,
        /// A text file with one code a line
        file: PathBuf,
        #[command(flatten)]
        call: CallArgs,
    },
}

/// Runs one verb.
pub fn run(command: &VoucherCommand) -> Result<(), Failure> {
    match command {
        VoucherCommand::List { call } => {
            let (client, shape) = call.open();
            let answer = client.get::<VoucherPoolsAnswer>("/v1/vouchers")?;
            answer.print(shape, &render(&answer.pools));
        }
        VoucherCommand::Add { pool, file, call } => {
            let codes = read_codes(file).map_err(Failure::Failed)?;
            let (client, shape) = call.open();
            let path = format!("/v1/vouchers/{}/codes", encode(pool));
            let (mut added, mut known, mut after) = (0, 0, None);
            for part in codes.chunks(CODES_AT_ONCE) {
                let answer = client
                    .post::<AddedCodesAnswer>(&path, &VoucherCodes { codes: part.to_vec() })?
                    .into_inner();
                added += answer.added;
                known += answer.known;
                after = Some(answer.pool);
                if codes.len() > CODES_AT_ONCE {
                    say(&format!("{} of {} codes", added + known, codes.len()));
                }
            }
            match shape {
                Shape::Json => print_json(&json!({ "added": added, "known": known, "pool": after })),
                Shape::Text => {
                    let left = after.map(|pool| pool.left).show();
                    let before =
                        if known > 0 { format!(", {known} were there already") } else { String::new() };
                    print(&format!("{added} codes added to pool {pool}{before}; {left} can be given"));
                }
            }
        }
    }
    Ok(())
}

fn render(pools: &[VoucherPoolAnswer]) -> String {
    if pools.is_empty() {
        return "the playbook has no pools of vouchers".to_owned();
    }
    let mut table = Table::new(&["pool", "codes>", "given>", "left>", ""]);
    for pool in pools {
        let state = match (pool.left == 0, pool.low) {
            (true, _) => "empty: who is promised a code waits for one",
            (_, true) => "few left: add some",
            _ => "",
        };
        table.push(&[&pool.id, &pool.codes, &pool.given, &pool.left, &state]);
    }
    table.to_string()
}

/// The codes of a file.
fn read_codes(file: &Path) -> Result<Vec<String>, String> {
    let wrong = |what: &dyn std::fmt::Display| format!("{}: {what}", file.display());
    let reopen = || File::open(file).map(|file| Box::new(file) as Box<dyn Read + Send>);
    let text = TextForm::find(&reopen, None).map_err(|error| wrong(&error))?;
    let mut lines = text.lines(reopen().map_err(|error| wrong(&error))?);
    let mut codes = Vec::new();
    while let Some(line) = lines.next_line().map_err(|error| wrong(&error))? {
        let written = line.text().map_err(|reject| wrong(&reject.detail))?;
        if let Some(code) =
            code_of(written).map_err(|what| wrong(&format!("line {}: {what}", line.number)))?
        {
            let is_heading = codes.is_empty() && HEADINGS.contains(&&*code.to_lowercase());
            if !is_heading {
                codes.push(code.to_owned());
            }
        }
    }
    if codes.is_empty() {
        return Err(wrong(&"there is no code in it; write one a line"));
    }
    Ok(codes)
}

/// The code that a line holds; `None`: it is blank.
fn code_of(line: &str) -> Result<Option<&str>, String> {
    let bare = line.trim().trim_end_matches([',', ';', '\t']);
    if bare.is_empty() {
        return Ok(None);
    }
    if bare.contains([',', ';', '\t']) {
        return Err("there are several columns; keep the one with the codes".to_owned());
    }
    let code = unwrapped(bare).trim_matches('"').trim();
    if was_taken_for_number(code) {
        return Err(format!("{code} has lost digits; export the codes as text"));
    }
    Ok(Some(code))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn codes_are_read_as_other_tools_write_them() {
        let check = |bytes: &[u8], expected: Result<&[&str], &str>| {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("codes.csv");
            std::fs::write(&file, bytes).unwrap();
            match (read_codes(&file), expected) {
                (Ok(codes), Ok(expected)) => assert_eq!(codes, expected),
                (Err(told), Err(expected)) => assert!(told.contains(expected), "{told}"),
                (told, _) => panic!("{told:?} of {:?}", String::from_utf8_lossy(bytes)),
            }
        };
        check(b"A-1\nA-2\n", Ok(&["A-1", "A-2"]));
        check(b"\xEF\xBB\xBFVoucher\r\n\"A-1\"\r\n\r\n=\"0042\"\r\n", Ok(&["A-1", "0042"]));
        check(b"\xFF\xFEA\0-\x001\0\n\0", Ok(&["A-1"]));
        check(b"code;\nA-1;\n", Ok(&["A-1"]));
        check(b"code,shop\nA-1,Ulm\n", Err("line 1: there are several columns"));
        check(b"4.91703E+11\n", Err("lost digits"));
        check(b"\n", Err("no code in it"));
    }

    #[test]
    fn a_pool_that_runs_dry_says_so() {
        let pool = |left: u64, low: bool| {
            fixture(json!({"id": "p", "codes": 9, "given": 9 - left, "left": left, "low": low}))
        };
        let told = render(&[pool(8, false), pool(1, true), pool(0, true)]);
        let lines: Vec<&str> = told.lines().collect();
        assert!(
            !lines[1].contains("add") && lines[2].contains("few left") && lines[3].contains("empty"),
            "{told}"
        );
    }
}
