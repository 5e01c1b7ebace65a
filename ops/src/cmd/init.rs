//! `rapport init`: writes a first playbook with a scenario and mappings, and prints the commands that lead to a first decision.
//!
//! It connects to no node. Apart from what the customers' table records, the commands grant consent only to a made-up customer.

mod next_steps;
mod questions;

use crate::clock;
use crate::cmd::import::catalogue::free_name;
use crate::cmd::import::input_file::open_export;
use crate::cmd::import::opened_file::table_failure;
use crate::error::{Failure, file_failure};
use crate::output::{Show, ask, print, print_status, shell_quote};
use clap::{ArgGroup, Args};
use node_playbooks::PlaybookFiles;
use node_playbooks::files::directory::{Directory, list_directory};
use node_playbooks::files::product_tables::{conventions, read_table};
use node_playbooks::recipes::setup::mappings::file_name;
use node_playbooks::recipes::setup::questions::Answers;
use node_playbooks::recipes::setup::{BASES, FileNames, Inputs, Mappings, Setup, SetupError};
use node_tables::export::{Export, Role};
use node_tables::mapping::Mapping;
use node_tables::numbers::Decimal;
use playbook::base::typed_text::decode;
use questions::{AnswerArgs, is_interactive};
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

const ZONE: &str = "Europe/Berlin";
/// Hidden, so that it is no part of the playbook.
const REPLACED: &str = ".replaced";
/// These bound the search for the other half of the orders.
const NEIGHBOURS_MAX: usize = 200;
const FIRST_LINE_BYTES_MAX: u64 = 4_096;
/// Each answer settles a question for good, and there are fewer.
const QUESTIONS_MAX: usize = 20;

/// `rapport init`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("offers").args(["plans", "products"]).multiple(true)))]
pub struct InitArgs {
    /// The directory of the new playbook
    pub dir: PathBuf,
    /// Derive attributes and an import mapping from this table of customers (.csv, .tsv, .txt, .xlsx, .parquet)
    #[arg(long, value_name = "FILE")]
    pub from: Option<PathBuf>,
    /// The table's column with the customer's id [default: one with a name such as Customer ID or MSISDN, or else the first]
    #[arg(long, value_name = "COLUMN", requires = "from")]
    pub id: Option<String>,
    /// Make a catalogue from this table of plans, of which a customer has one. Each is offered only as an upgrade
    #[arg(long, value_name = "FILE")]
    pub plans: Option<PathBuf>,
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
    #[arg(long, value_name = "SEPARATOR", value_parser = [".", ","], requires = "offers")]
    pub decimal: Option<String>,
    /// The sheet of a workbook with the customers, plans, products or purchases, such as products=Sheet2 [default: by their links]
    #[arg(long, value_name = "WHAT=NAME", value_parser = parse_sheet)]
    pub sheet: Vec<(Role, String)>,
    /// Derive the directory's playbook again from its edited mappings. The files that change are kept in .replaced
    #[arg(long)]
    pub update: bool,
    #[command(flatten)]
    pub answers: AnswerArgs,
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

    let mut inputs = read_inputs(args, &existing.files)?;
    let setup = derive(args, &mut inputs)?;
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
    print(&next_steps::describe(args, &inputs, &setup));
    Ok(())
}

fn parse_sheet(text: &str) -> Result<(Role, String), &'static str> {
    let pair = text.split_once('=').and_then(|(role, name)| Some((Role::from_name(role)?, name.to_owned())));
    pair.ok_or("write customers, plans, products or purchases, then = and the sheet's name")
}

fn read_inputs(args: &InitArgs, existing: &PlaybookFiles) -> Result<Inputs, Failure> {
    let open = |role: Role, path: &Option<PathBuf>| {
        let mut mapping = Mapping {
            customer: args.id.clone().filter(|_| role == Role::Customers),
            sheet: args.sheet.iter().rfind(|(other, _)| *other == role).map(|(_, name)| name.clone()),
            ..Mapping::default()
        };
        if let Some(text) = mapping_text(args, &file_name(role)) {
            mapping = Mapping::parse(&text)
                .map_err(|error| Failure::Usage(format!("{}: {error}", file_name(role))))?;
        }
        path.as_ref().map(|path| open_export(path, &mapping, role)).transpose()
    };

    // A script answers that its products are plans by naming their file again.
    let plans = open(Role::Plans, &args.plans)?;
    let is_plans = |products: &Export| {
        args.plans == args.products && plans.iter().any(|plans| plans.text.sheet == products.text.sheet)
    };
    let products = open(Role::Products, &args.products)?.filter(|products| !is_plans(products));

    // An update keeps the settings that the user was asked to fill in.
    let kept = (!existing.is_empty()).then(|| conventions(existing));
    let table_file = |role: Role| {
        read_table(existing, role.as_str())
            .map_or_else(|_| free_name(&args.dir, role.as_str(), "csv"), |(name, _)| name)
    };
    Ok(Inputs {
        customers: open(Role::Customers, &args.from)?,
        customer_id: args.id.clone(),
        plans,
        products,
        purchases: open(Role::Purchases, &args.purchases)?,
        file_names: file_names(args),
        answers: Answers(args.answers.to_answers()),
        table_files: [Role::Plans, Role::Products].map(table_file),
        zone: kept.as_ref().and_then(|kept| kept.zone.iana_name()).unwrap_or(ZONE).to_owned(),
        country: None,
        currency: kept.map(|kept| kept.currency),
        decimal: args.decimal.as_deref().and_then(Decimal::parse),
        basis: args.basis.clone(),
        now: clock::now(),
    })
}

/// Adds the user's answers to the inputs.
fn derive(args: &InitArgs, inputs: &mut Inputs) -> Result<Setup, Failure> {
    for _ in 0..QUESTIONS_MAX {
        let result = if args.update {
            let mappings = Mappings::parse(inputs, &|name| mapping_text(args, name));
            let mappings =
                mappings.map_err(|error| Failure::Usage(format!("{}: {error}", args.dir.display())))?;
            Setup::from_mappings(inputs, mappings)
        } else {
            Setup::new(inputs)
        };

        match result {
            Ok(setup) => return Ok(setup),
            Err(SetupError::Unusable(role, error)) => {
                let sheet = inputs
                    .export(role)
                    .and_then(|export| export.text.sheet.as_ref().filter(|_| export.sheets.len() > 1));
                if let Some(sheet) = sheet {
                    let role = role.as_str();
                    print_status(&format_args!(
                        "the {role} are read from the sheet {}; --sheet {role}=NAME names another",
                        sheet.show()
                    ));
                }
                return Err(table_failure(args.path_of(role).unwrap_or(&args.dir), error));
            }
            Err(SetupError::Open(question)) => {
                questions::ask(args, inputs, &question)?
                    .into_iter()
                    .for_each(|answer| inputs.add_answer(answer));
            }
        }
    }
    Err(Failure::Failed("nothing was written, because the answers contradict each other".to_owned()))
}

fn mapping_text(args: &InitArgs, name: &str) -> Option<String> {
    let bytes = fs::read(args.dir.join(name)).ok().filter(|_| args.update)?;
    decode(&bytes).ok()
}

fn file_names(args: &InitArgs) -> FileNames {
    let Some(purchases) = &args.purchases else { return FileNames::default() };
    let is_given = |path: &Path| {
        [&args.from, &args.plans, &args.products, &args.purchases]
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
    let Some(columns) = setup.overridden_columns.as_ref().filter(|_| is_interactive()) else {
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
    /// On a terminal, the user may have answered that the products are plans.
    fn path_of(&self, role: Role) -> Option<&Path> {
        match role {
            Role::Customers => self.from.as_deref(),
            Role::Plans => self.plans.as_deref().or(self.products.as_deref()),
            Role::Products => self.products.as_deref(),
            Role::Purchases => self.purchases.as_deref(),
        }
    }
}

fn shell_argument(path: &Path) -> String {
    let text = path.to_string_lossy();
    shell_quote(&if text.starts_with('-') { format!("./{text}") } else { text.into_owned() })
}
