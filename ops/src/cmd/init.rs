//! `rapport init`: writes a first playbook with a scenario, and prints the commands that lead to a first decision.
//!
//! It connects to no node. The commands grant consent only to a made-up customer.

mod attributes;
mod customer_table;

use crate::clock;
use crate::error::{Failure, file_failure};
use crate::output::{Show, print, print_status, shell_quote};
use attributes::Attributes;
use clap::Args;
use customer_table::CustomerTable;
use node_playbooks::directory::list_directory;
use std::fs;
use std::path::{Path, PathBuf};

const MAPPING_FILE: &str = "customers.mapping.yaml";
const TEST_CUSTOMER: &str = "test-customer";

/// `rapport init`.
#[derive(Debug, Args)]
pub struct InitArgs {
    /// The directory of the new playbook
    pub dir: PathBuf,
    /// Derive attributes and an import mapping from this table of customers (.csv, .tsv, .txt, .xlsx, .parquet)
    #[arg(long, value_name = "FILE")]
    pub from: Option<PathBuf>,
    /// The table's column with the customer's id [default: one with a name such as Customer ID or MSISDN, or else the first]
    #[arg(long, value_name = "COLUMN", requires = "from")]
    pub id: Option<String>,
}

/// Writes nothing unless the table can be read and no file would be replaced.
pub fn run(args: &InitArgs) -> Result<(), Failure> {
    let dir = &args.dir;
    if dir.exists() {
        let existing = list_directory(dir).map_err(|error| Failure::Usage(error.to_string()))?;
        if !existing.files.is_empty() || !existing.scenarios.is_empty() || dir.join(MAPPING_FILE).exists() {
            let message = format!("{} already has playbook files; name a new directory", dir.display());
            return Err(Failure::Usage(message));
        }
    }
    let table = args.from.as_deref().map(|path| CustomerTable::read(path, args.id.clone())).transpose()?;
    let attributes = Attributes::derive(table.as_ref());
    let mut files = vec![
        (
            "playbook.yaml",
            include_str!("init/playbook.yaml").replace("ATTRIBUTES", &attributes.declarations()),
        ),
        ("playbook.test.yaml", include_str!("init/playbook.test.yaml").to_owned()),
    ];
    let mut warnings = Vec::new();
    if let Some(table) = &table {
        let mapping = attributes.mapping(table);
        attributes.choices(table).iter().for_each(|choice| print_status(&choice.show()));
        warnings = attributes.check(table, &mapping);
        files.push((MAPPING_FILE, mapping));
    }
    fs::create_dir_all(dir).map_err(|error| file_failure("create", dir, &error))?;
    for (name, text) in files {
        let path = dir.join(name);
        fs::write(&path, text).map_err(|error| file_failure("write", &path, &error))?;
        print_status(&format_args!("wrote {}", path.display()));
    }
    warnings.iter().for_each(|warning| print_status(&format_args!("warning: {}", warning.show())));
    print(&next_steps(args));
    Ok(())
}

fn next_steps(args: &InitArgs) -> String {
    let dir = shell_argument(&args.dir);
    // A node's files must not be read as part of the playbook, which skips hidden directories.
    let is_here = args.dir.canonicalize().ok() == Path::new(".").canonicalize().ok();
    let data_dir = if is_here { " --data-dir .data" } else { "" };
    let import = args.from.as_deref().map_or_else(String::new, |file| {
        let mapping = shell_argument(&args.dir.join(MAPPING_FILE));
        format!(
            "Import your customers. This grants no consent, so they get no marketing yet:\n\n    \
             rapport import tags {} --mapping {mapping}\n\n",
            shell_argument(file)
        )
    });
    let consent = format!(
        "customer,purpose,channel,state,at\\n{TEST_CUSTOMER},marketing,any,granted,{}\\n",
        clock::now()
    );
    format!(
        "\nThe playbook uses the time zone Europe/Berlin and EUR; set yours at the top of playbook.yaml.\n\
         Test it, then start a node and leave it running:\n\n    \
         rapport playbook test {dir}\n    \
         rapport node --playbook {dir}{data_dir}\n\n\
         Continue in a second terminal. {import}\
         Let a made-up customer consent, and ask what the app should offer:\n\n    \
         printf '{consent}' | rapport import consents /dev/stdin\n    \
         rapport customer decide {TEST_CUSTOMER} --channel app\n\n\
         `rapport recipe list` shows the programmes that you can add."
    )
}

fn shell_argument(path: &Path) -> String {
    let text = path.to_string_lossy();
    shell_quote(&if text.starts_with('-') { format!("./{text}") } else { text.into_owned() })
}
