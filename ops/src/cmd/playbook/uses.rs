//! `rapport playbook uses`, and the warnings about what a version breaks.

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Show, Table, print_status};
use clap::Args;
use node_api::causes::by_cause;
use node_api::uses::{
    Breakage, DISTURBS_MODEL, LARGE_PRICE_CHANGE, NEW_PHASE, NO_OFFERS_LEFT, OFFER_STARTS, UsedSection,
    UsesAnswer, UsesQuery,
};

#[derive(Debug, Args)]
pub struct UsesArgs {
    /// A section, such as offers, audiences, journeys, channels or tags
    #[arg(value_parser = parse_section)]
    section: UsedSection,
    /// Only this item [default: all]
    id: Option<String>,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(args: UsesArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let query = UsesQuery { section: Some(args.section), id: args.id };
    let response = client.query::<UsesAnswer>("/v1/playbooks/active/uses", &query)?;
    let mut table = Table::new(&["item", "used by"]);
    for item in &response.uses {
        for user in &item.used_by {
            table.push(&[&item.id, &format!("{} {}", user.kind, user.id)]);
        }
        if let others @ 1.. = item.count.saturating_sub(item.used_by.len() as u64) {
            table.push(&[&item.id, &format!("{others} more")]);
        }
    }
    response.print(format, if table.is_empty() { &"no uses found" } else { &table });
    Ok(())
}

pub fn warn_of_breakages(breaks: &[Breakage]) {
    for (breakage, others) in by_cause(breaks) {
        let verb = match &*breakage.code {
            NEW_PHASE => "restarts",
            DISTURBS_MODEL | OFFER_STARTS | NO_OFFERS_LEFT => "affects",
            LARGE_PRICE_CHANGE => "is a large price change of",
            _ if breakage.loses_protection => "loses a protection of",
            _ => "breaks",
        };
        print_status(&format_args!("warning: this {verb} {}", format!("{breakage}{others}").show()));
    }
}

fn parse_section(text: &str) -> Result<UsedSection, serde_json::Error> {
    serde_json::from_value(text.into())
}
