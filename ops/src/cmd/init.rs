//! `rapport init`: writes a first playbook with a scenario and mappings, and prints the commands that lead to a first decision.
//!
//! It connects to no node. Apart from what the customers' table records, the commands grant consent only to a made-up customer.

use crate::clock;
use crate::cmd::import::input_file::open_export;
use crate::cmd::import::opened_file::table_failure;
use crate::error::{Failure, file_failure};
use crate::output::{Show, ask, print, print_status, shell_quote};
use clap::Args;
use node_playbooks::PlaybookFiles;
use node_playbooks::files::directory::{Directory, list_directory};
use node_playbooks::files::product_tables::{conventions, read_table};
use node_playbooks::recipes::setup::mappings::file_name;
use node_playbooks::recipes::setup::{BASES, CATALOGUE, FileNames, Inputs, Mappings, Setup};
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::numbers::Decimal;
use playbook::base::typed_text::decode;
use std::fs;
use std::io::{IsTerminal, Read, stderr, stdin};
use std::path::{Path, PathBuf};

const TEST_CUSTOMER: &str = "test-customer";
const ZONE: &str = "Europe/Berlin";
/// Hidden, so that it is no part of the playbook.
const REPLACED: &str = ".replaced";
/// These bound the search for the other half of the orders.
const NEIGHBOURS_MAX: usize = 200;
const FIRST_LINE_BYTES_MAX: u64 = 4_096;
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
    /// Derive the directory's playbook again from its edited mappings. The files that change are kept in .replaced
    #[arg(long)]
    pub update: bool,
}

/// Writes nothing unless the tables can be read. Only `--update` replaces a file.
pub fn run(args: &InitArgs) -> Result<(), Failure> {
    let dir = &args.dir;
    let occupied = || {
        Failure::Usage(format!(
            "{} already has playbook files; name a new directory, or add --update",
            dir.display()
        ))
    };
    let existing = if dir.exists() {
        list_directory(dir).map_err(|error| Failure::Usage(error.to_string()))?
    } else {
        Directory::default()
    };
    if !args.update && (!existing.files.is_empty() || !existing.scenarios.is_empty()) {
        return Err(occupied());
    }

    let inputs = read_inputs(args, &existing.files)?;
    let setup = derive(args, &inputs)?;
    let mut files = setup.files.clone();
    files.push(("playbook.test.yaml".to_owned(), setup.scenarios.clone()));
    if !args.update {
        files.extend(setup.mappings.files());
        if files.iter().any(|(name, _)| dir.join(name).exists()) {
            return Err(occupied());
        }
    }

    confirm_basis(&setup)?;
    fs::create_dir_all(dir).map_err(|error| file_failure("create", dir, &error))?;
    files.iter().try_for_each(|(name, text)| write_file(dir, name, text))?;
    setup.notes.iter().for_each(|note| print_status(&note.show()));
    setup.warnings.iter().for_each(|warning| print_status(&format_args!("warning: {}", warning.show())));
    print(&next_steps(args, &setup, &inputs.zone));
    Ok(())
}

fn read_inputs(args: &InitArgs, existing: &PlaybookFiles) -> Result<Inputs, Failure> {
    let open = |kind| {
        let mut mapping =
            Mapping { customer: args.id.clone().filter(|_| kind == RowKind::Tags), ..Mapping::default() };
        if let Some(text) = mapping_text(args, file_name(kind)) {
            mapping = Mapping::parse(&text)
                .map_err(|error| Failure::Usage(format!("{}: {error}", file_name(kind))))?;
        }
        args.path_of(kind).map(|path| open_export(path, &mapping, &TableSchema::plain(kind))).transpose()
    };

    // An update keeps the settings that the user was asked to fill in.
    let kept = (!existing.is_empty()).then(|| conventions(existing));
    let table_file = read_table(existing, CATALOGUE).ok().map(|(name, _)| name);
    Ok(Inputs {
        customers: open(RowKind::Tags)?,
        customer_id: args.id.clone(),
        products: open(RowKind::Products)?,
        purchases: open(RowKind::Purchases)?,
        file_names: file_names(args),
        table_file: table_file
            .unwrap_or_else(|| super::import::catalogue::free_name(&args.dir, CATALOGUE, "csv")),
        zone: kept.as_ref().and_then(|kept| kept.zone.iana_name()).unwrap_or(ZONE).to_owned(),
        currency: kept.map(|kept| kept.currency),
        decimal: args.decimal.as_deref().and_then(Decimal::parse),
        basis: args.basis.clone(),
        now: clock::now(),
    })
}

fn derive(args: &InitArgs, inputs: &Inputs) -> Result<Setup, Failure> {
    let setup = if args.update {
        let mappings = Mappings::parse(inputs, &|name| mapping_text(args, name));
        Setup::from_mappings(
            inputs,
            mappings.map_err(|error| Failure::Usage(format!("{}: {error}", args.dir.display())))?,
        )
    } else {
        Setup::new(inputs)
    };
    setup.map_err(|(kind, error)| table_failure(args.path_of(kind).unwrap_or(&args.dir), error))
}

fn mapping_text(args: &InitArgs, name: &str) -> Option<String> {
    let bytes = fs::read(args.dir.join(name)).ok().filter(|_| args.update)?;
    decode(&bytes).ok()
}

fn file_names(args: &InitArgs) -> FileNames {
    let Some(purchases) = &args.purchases else { return FileNames::default() };
    let is_given = |path: &Path| {
        [&args.from, &args.products, &args.purchases]
            .into_iter()
            .flatten()
            .any(|given| given.file_name() == path.file_name())
    };
    let with_first_line = |path: PathBuf| {
        let mut start = Vec::new();
        fs::File::open(&path).ok()?.take(FIRST_LINE_BYTES_MAX).read_to_end(&mut start).ok()?;
        Some((path.display().to_string(), String::from_utf8_lossy(&start).lines().next()?.to_owned()))
    };

    let entries =
        fs::read_dir(Path::new(".").join(purchases).with_file_name(".")).into_iter().flatten().flatten();
    let paths = entries.take(NEIGHBOURS_MAX).map(|entry| purchases.with_file_name(entry.file_name()));
    let tables =
        paths.filter(|path| path.extension() == Some("csv".as_ref()) && path.is_file() && !is_given(path));
    FileNames {
        purchases: purchases.display().to_string(),
        neighbours: tables.filter_map(with_first_line).collect(),
    }
}

/// A script only gets the warning.
fn confirm_basis(setup: &Setup) -> Result<(), Failure> {
    let Some(columns) =
        setup.overridden_columns.as_ref().filter(|_| stdin().is_terminal() && stderr().is_terminal())
    else {
        return Ok(());
    };

    print_status(&format_args!("An objection in these columns would be overridden: {}", columns.show()));
    if ask("is it certain that none of them records one?") {
        return Ok(());
    }
    Err(Failure::Failed(
        "nothing was written; give such a column a name like SMS marketing consent".to_owned(),
    ))
}

fn write_file(dir: &Path, name: &str, text: &str) -> Result<(), Failure> {
    let path = dir.join(name);
    if fs::read(&path).is_ok_and(|earlier| earlier != text.as_bytes()) {
        let replaced = dir.join(REPLACED);
        let kept = (1..).map(|number| replaced.join(format!("{number}-{name}"))).find(|path| !path.exists());
        let kept = kept.expect("a directory is finite");

        let moved = fs::create_dir_all(&replaced).and_then(|()| fs::rename(&path, &kept));
        moved.map_err(|error| file_failure("write", &kept, &error))?;
        print_status(&format_args!("kept the earlier {name} as {}", kept.display()));
    }

    fs::write(&path, text).map_err(|error| file_failure("write", &path, &error))?;
    print_status(&format_args!("wrote {}", path.display()));
    Ok(())
}

impl InitArgs {
    fn path_of(&self, kind: RowKind) -> Option<&Path> {
        match kind {
            RowKind::Products => self.products.as_deref(),
            RowKind::Purchases => self.purchases.as_deref(),
            _ => self.from.as_deref(),
        }
    }

    /// Empty without an export.
    fn describe_update(&self) -> String {
        let files = [("from", &self.from), ("products", &self.products), ("purchases", &self.purchases)];
        let files = files
            .into_iter()
            .filter_map(|(flag, path)| Some(format!(" --{flag} {}", shell_argument(path.as_ref()?))));
        let files = String::from_iter(files);
        if files.is_empty() {
            return files;
        }

        let basis = self.basis.as_ref().map(|basis| format!(" --basis {basis}")).unwrap_or_default();
        format!(
            "\nIf a column is misread, correct its mapping and run `rapport init {} --update{files}{basis}`.",
            shell_argument(&self.dir)
        )
    }
}

fn next_steps(args: &InitArgs, setup: &Setup, zone: &str) -> String {
    let dir = shell_argument(&args.dir);
    // A node's files must not be read as part of the playbook, which skips hidden directories.
    let is_here = args.dir.canonicalize().ok() == Path::new(".").canonicalize().ok();
    let data_dir = if is_here { " --data-dir .data" } else { "" };
    let import = |kind: &str, file: &Path, mapping: &str| {
        let mapping = shell_argument(&args.dir.join(format!("{mapping}.mapping.yaml")));
        format!("    rapport import {kind} {} --mapping {mapping}\n", shell_argument(file))
    };

    let mut text = format!(
        "{}\nThe playbook uses the time zone {zone} and {}; set yours at the top of playbook.yaml.\n",
        args.describe_update(),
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
        text += &if !setup.mappings.consents.is_empty() {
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
