//! `rapport export`: exports customers, decisions, facts and outcomes for other systems.

mod customers;
mod decisions;
mod facts;
mod outcomes;

use crate::client::{pages, raw_items};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{print, print_status};
use clap::Subcommand;
use decisions::{EXPORT_HELP, ExportDecisionsArgs};
use facts::{ExportFactsArgs, FACTS_HELP};
use node_api::scan::{EngagedPage, EngagedQuery};

/// `rapport export`.
#[derive(Debug, Subcommand)]
pub enum ExportCommand {
    /// The tags and consents of all customers, for a warehouse: Parquet, CSV or NDJSON
    Customers(customers::ExportCustomersArgs),
    /// Customers whom other campaign tools should not contact, and until when, as JSON lines
    Engaged(CallArgs),
    /// Precomputed decisions for a segment, for systems that can't call the API: one JSON line per customer,
    /// with its expiry
    #[command(after_help = EXPORT_HELP)]
    Decisions(ExportDecisionsArgs),
    /// The outbound event log (facts) from an offset: decisions, contacts, responses, consents and journeys,
    /// as JSON lines
    #[command(after_help = FACTS_HELP)]
    Facts(ExportFactsArgs),
    /// A training set: each decision whose response window has closed, with its features and outcome, as JSON
    /// lines
    Outcomes(outcomes::ExportOutcomesArgs),
}

pub fn run(command: &ExportCommand) -> Result<(), Failure> {
    match command {
        ExportCommand::Customers(args) => customers::run(args),
        ExportCommand::Decisions(args) => decisions::run(args),
        ExportCommand::Facts(args) => facts::run(args),
        ExportCommand::Outcomes(args) => outcomes::run(args),
        ExportCommand::Engaged(call) => {
            let client = call.client();
            let mut engaged = 0;
            let mut scanned = 0;
            for page in pages(|cursor| {
                client.query::<EngagedPage>("/v1/engaged", &EngagedQuery { limit: Some(1_000), cursor })
            }) {
                let page = page?;
                raw_items!(page.engaged).iter().for_each(|customer| print(customer));
                (engaged, scanned) = (engaged + page.engaged.len(), scanned + page.walked);
            }
            print_status(&format!("{engaged} of {scanned} customers are engaged"));
            Ok(())
        }
    }
}
