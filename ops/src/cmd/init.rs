//! `rapport init`: writes a first playbook with a scenario and mappings, and prints the commands that lead to a first decision.
//!
//! It connects to no node. Apart from what the customers' table records, the commands grant consent only to a made-up customer.

use crate::clock;
use crate::cmd::import::input_file::open_export;
use crate::cmd::import::opened_file::table_failure;
use crate::error::{Failure, file_failure};
use crate::output::{Show, print, print_status, shell_quote};
use clap::Args;
use node_playbooks::files::directory::list_directory;
use node_playbooks::recipes::setup::{BASES, CATALOGUE, Inputs, Setup};
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::numbers::Decimal;
use std::fs;
use std::path::{Path, PathBuf};

const TEST_CUSTOMER: &str = "test-customer";
const ZONE: &str = "Europe/Berlin";
const NO_CONSENT: &str = "\
This grants no consent, so they get no offers yet. If they have consented, import that as `rapport import consents --help` says.
If another lawful basis covers your marketing and profiling, run `init` again for a new directory, with `--basis legitimate_interest`.";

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
    /// Make a catalogue of offers from this table of products
    #[arg(long, value_name = "FILE")]
    pub products: Option<PathBuf>,
    /// Derive an import mapping from this table of orders, and find out which products are bought only once
    #[arg(long, value_name = "FILE")]
    pub purchases: Option<PathBuf>,
    /// Rest marketing and profiling on this lawful basis instead of consent. Opt-outs still count
    #[arg(long, value_parser = BASES)]
    pub basis: Option<String>,
    /// The decimal separator of the products' prices, if their cells leave it open
    #[arg(long, value_name = "SEPARATOR", value_parser = [".", ","], requires = "products")]
    pub decimal: Option<String>,
}

/// Writes nothing unless the tables can be read and no file would be replaced.
pub fn run(args: &InitArgs) -> Result<(), Failure> {
    let dir = &args.dir;
    let occupied =
        || Failure::Usage(format!("{} already has playbook files; name a new directory", dir.display()));
    if dir.exists() {
        let existing = list_directory(dir).map_err(|error| Failure::Usage(error.to_string()))?;
        if !existing.files.is_empty() || !existing.scenarios.is_empty() {
            return Err(occupied());
        }
    }

    let setup = derive(args)?;
    let files = files(&setup);
    if files.iter().any(|(name, _)| dir.join(name).exists()) {
        return Err(occupied());
    }

    fs::create_dir_all(dir).map_err(|error| file_failure("create", dir, &error))?;
    for (name, text) in files {
        let path = dir.join(name);
        fs::write(&path, text).map_err(|error| file_failure("write", &path, &error))?;
        print_status(&format_args!("wrote {}", path.display()));
    }
    setup.notes.iter().for_each(|note| print_status(&note.show()));
    setup.warnings.iter().for_each(|warning| print_status(&format_args!("warning: {}", warning.show())));
    print(&next_steps(args, &setup));
    Ok(())
}

fn derive(args: &InitArgs) -> Result<Setup, Failure> {
    let path_of = |kind| match kind {
        RowKind::Products => args.products.as_deref(),
        RowKind::Purchases => args.purchases.as_deref(),
        _ => args.from.as_deref(),
    };
    let open = |kind| {
        let mapping =
            Mapping { customer: args.id.clone().filter(|_| kind == RowKind::Tags), ..Mapping::default() };
        path_of(kind).map(|path| open_export(path, &mapping, &TableSchema::plain(kind))).transpose()
    };

    let inputs = Inputs {
        customers: open(RowKind::Tags)?,
        customer_id: args.id.clone(),
        products: open(RowKind::Products)?,
        purchases: open(RowKind::Purchases)?,
        table_file: super::import::catalogue::free_name(&args.dir, CATALOGUE, "csv"),
        zone: ZONE.to_owned(),
        currency: None,
        decimal: args.decimal.as_deref().and_then(Decimal::parse),
        basis: args.basis.clone(),
        now: clock::now(),
    };
    Setup::new(&inputs).map_err(|(kind, error)| table_failure(path_of(kind).unwrap_or(&args.dir), error))
}

fn files(setup: &Setup) -> Vec<(String, String)> {
    let consents = Some(setup.consent_mappings.join("---\n")).filter(|text| !text.is_empty());
    let mappings = [
        ("customers", &setup.customers_mapping),
        ("consents", &consents),
        (CATALOGUE, &setup.products_mapping),
        ("purchases", &setup.purchases_mapping),
    ];

    let mut files = setup.files.clone();
    files.push(("playbook.test.yaml".to_owned(), setup.scenarios.clone()));
    files.extend(
        mappings.into_iter().filter_map(|(name, text)| Some((format!("{name}.mapping.yaml"), text.clone()?))),
    );
    files
}

fn next_steps(args: &InitArgs, setup: &Setup) -> String {
    let dir = shell_argument(&args.dir);
    // A node's files must not be read as part of the playbook, which skips hidden directories.
    let is_here = args.dir.canonicalize().ok() == Path::new(".").canonicalize().ok();
    let data_dir = if is_here { " --data-dir .data" } else { "" };
    let import = |kind: &str, file: &Path, mapping: &str| {
        let mapping = shell_argument(&args.dir.join(format!("{mapping}.mapping.yaml")));
        format!("    rapport import {kind} {} --mapping {mapping}\n", shell_argument(file))
    };

    let mut text = format!(
        "\nThe playbook uses the time zone {ZONE} and {}; set yours at the top of playbook.yaml.\n",
        setup.currency
    );
    text += &match args.products {
        Some(_) => "Start a node and leave it running:\n\n".to_owned(),
        None => {
            format!("Test it, then start a node and leave it running:\n\n    rapport playbook test {dir}\n")
        }
    };
    text += &format!("    rapport node --playbook {dir}{data_dir}\n\nContinue in a second terminal. ");

    if let Some(file) = &args.from {
        let tags = import("tags", file, "customers");
        text += &if !setup.consent_mappings.is_empty() {
            let consents = import("consents", file, "consents");
            format!(
                "Check that the consents were read correctly, and import your customers:\n\n{tags}{consents}\n"
            )
        } else if args.basis.is_some() {
            format!("Import your customers. If you keep opt-outs elsewhere, import those first:\n\n{tags}\n")
        } else {
            format!("Import your customers:\n\n{tags}\n{NO_CONSENT}\n\n")
        };
    }
    if let Some(file) = &args.purchases {
        text += &format!(
            "Learn from their purchases:\n\n{}    rapport learning history\n\n",
            import("purchases", file, "purchases")
        );
    }

    text += &match setup.example_customer.as_ref().filter(|id| !id.starts_with('-')) {
        Some(id) => format!(
            "Ask what the app should offer:\n\n    rapport customer decide {} --channel app\n\n",
            shell_quote(id)
        ),
        None => format!(
            "Let a made-up customer consent, and ask what the app should offer:\n\n    \
             printf 'customer,purpose,channel,state,at\\n{TEST_CUSTOMER},marketing,any,granted,{}\\n' | rapport import consents /dev/stdin\n    \
             rapport customer decide {TEST_CUSTOMER} --channel app\n\n",
            clock::now()
        ),
    };
    if args.products.is_some() {
        text += &format!(
            "`rapport import offers FILE --out {dir} --catalogue {CATALOGUE}` refreshes the products.\n"
        );
    }
    text + "`rapport recipe list` shows the programmes that you can add."
}

fn shell_argument(path: &Path) -> String {
    let text = path.to_string_lossy();
    shell_quote(&if text.starts_with('-') { format!("./{text}") } else { text.into_owned() })
}
