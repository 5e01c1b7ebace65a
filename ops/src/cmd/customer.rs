//! `rapport customer`: inspects and changes one customer, through the node that owns it.

mod summary;
mod show;
pub mod decide;
mod decision_text;
mod explain;
mod history;
mod deliveries;
mod identity;
mod duplicates;
mod count;
mod overrides;
pub mod labels;

use crate::client::{Client, TypedResponse, raw_items};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, print, print_json};
use clap::Subcommand;
use decide::DecideArgs;
use identity::AliasCommand;
use node_api::customer::{CustomerAnswer, ReceiptAnswer};
use node_api::dry_run::LookQuestion;
use node_api::explanation::ExplanationAnswer;
use node_api::export_text;
use node_api::history::{ContactsPage, DecisionsPage, PageQuery};
use node_api::url::customer_path;
use overrides::OverrideCommand;
use playbook::base::customer_id::CustomerId;
use serde::de::IgnoredAny;
use serde_json::json;

/// `rapport customer`.
#[derive(Debug, Subcommand)]
pub enum CustomerCommand {
    /// Show a customer's profile, current offers, and recent contacts and responses
    Show {
        /// The customer's id
        id: String,
    },
    /// Decide the next best action, with its script and reasons. An outbound decision reserves a contact
    Decide(DecideArgs),
    /// List recent contacts and decisions
    History {
        /// The customer's id
        id: String,
        /// Maximum number of contacts, and of decisions, to list
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=500))]
        limit: u32,
    },
    /// List the messages that were sent, are waiting or were not sent, with origin and reason
    Deliveries(deliveries::DeliveriesArgs),
    /// Explain a past message or decision: reasons, channel, delivery attempts, receipts and response
    Explain {
        /// The customer's id
        id: String,
        /// A contact, a message of a journey, or a decision, as `customer history` lists them
        what: String,
        /// Also explain why this offer was chosen, or why not
        #[arg(long, value_name = "OFFER")]
        offer: Option<String>,
    },
    /// Export all data stored about a customer (data access request), as JSON or text
    Export {
        /// The customer's id
        id: String,
        /// Print text for a person to read, with a section for each kind of data
        #[arg(long, conflicts_with = "json")]
        text: bool,
    },
    /// Add or remove an alias of a customer: a phone line, a device or an e-mail address
    #[command(subcommand)]
    Alias(AliasCommand),
    /// Temporarily pin or block an offer for one customer
    #[command(subcommand)]
    Override(OverrideCommand),
    /// Merge another customer into this one, keeping the ids of both
    Merge {
        /// The customer's id
        id: String,
        /// The customer that is merged into this one
        #[arg(long, value_name = "ID")]
        from: String,
        /// Name of the merge, needed to undo it; repeating a merge with the same name has no further effect
        #[arg(long, value_name = "NAME")]
        merge_id: String,
    },
    /// Count exactly how many customers match a rule, in a job on all nodes
    Count(count::CountArgs),
    /// Find customers who share an e-mail address or a phone number in several spellings, and print the commands that merge them
    Duplicates,
    /// Undo a merge; both customers keep the rejections and opt-outs recorded while merged
    Unmerge {
        /// The customer's id
        id: String,
        /// Name of the merge
        #[arg(long, value_name = "NAME")]
        merge_id: String,
    },
    /// Permanently erase a customer under all ids; this can't be undone
    Erase {
        /// The customer's id
        id: String,
        /// Confirm; without this flag nothing is erased
        #[arg(long)]
        yes: bool,
    },
}

pub fn run(command: CustomerCommand, call: &CallArgs) -> Result<(), Failure> {
    match command {
        CustomerCommand::Show { id } => show(&id, call),
        CustomerCommand::Decide(args) => decide::run(&args, call),
        CustomerCommand::History { id, limit } => history(&id, limit, call),
        CustomerCommand::Deliveries(args) => deliveries::run(&args, call),
        CustomerCommand::Explain { id, what: subject_id, offer } => {
            explain::run(&id, &subject_id, offer.as_deref(), call)
        }
        CustomerCommand::Export { id, text } => export(&id, text, call),
        CustomerCommand::Override(command) => overrides::run(&command, call),
        CustomerCommand::Alias(command) => identity::alias(command, call),
        CustomerCommand::Merge { id, from, merge_id } => identity::merge(&id, &from, &merge_id, call),
        CustomerCommand::Count(args) => count::run(&args, call),
        CustomerCommand::Duplicates => duplicates::run(call),
        CustomerCommand::Unmerge { id, merge_id } => identity::unmerge(&id, &merge_id, call),
        CustomerCommand::Erase { id, yes } => erase(&id, yes, call),
    }
}

fn show(id: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let view = client.get::<CustomerAnswer>(&path(id, "")?)?;
    let preview =
        if format == OutputFormat::Text && view.revision > 0 { preview_desk_offer(id, client) } else { None };
    view.print(format, &show::render(&view, preview.as_ref()));
    Ok(())
}

/// A dry run of what an agent would offer now. Returns `None` on any error: not every playbook has a `desk` channel.
fn preview_desk_offer(id: &str, client: Client) -> Option<ExplanationAnswer> {
    let request = LookQuestion { channel: "desk".into(), limit: Some(1), ..LookQuestion::default() };
    client.for_playbooks().post(&customer_path(id, "/looks"), &request).ok().map(TypedResponse::into_inner)
}

fn history(id: &str, limit: u32, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let query = PageQuery { limit: Some(limit.into()), ..PageQuery::default() };
    let contacts = client.query::<ContactsPage>(&path(id, "/contacts")?, &query)?;
    let decisions = client.query::<DecisionsPage>(&path(id, "/decisions")?, &query)?;
    match format {
        OutputFormat::Json => {
            let contacts = raw_items!(contacts.contacts);
            let decisions = raw_items!(decisions.decisions);
            print_json(&json!({ "contacts": contacts, "decisions": decisions }));
        }
        OutputFormat::Text => print(&history::render(&contacts.contacts, &decisions.decisions)),
    }
    Ok(())
}

fn export(id: &str, as_text: bool, call: &CallArgs) -> Result<(), Failure> {
    let client = call.client();
    let export = client.get::<IgnoredAny>(&path(id, "/export")?)?.json();
    if as_text {
        print(&export_text::render(&export));
    } else {
        print_json(&export);
    }
    Ok(())
}

fn erase(id: &str, yes: bool, call: &CallArgs) -> Result<(), Failure> {
    if !yes {
        let message = "this permanently erases the customer: tags, consents, contacts, decisions. Pass --yes to \
             confirm";
        return Err(Failure::Usage(message.to_owned()));
    }
    let (client, format) = call.client_and_format();
    let receipt = client.delete::<ReceiptAnswer>(&path(id, "")?)?;
    receipt.print(format, &show::render_receipt(&receipt));
    Ok(())
}

fn path(id: &str, suffix: &str) -> Result<String, Failure> {
    match CustomerId::new(id) {
        Some(_) => Ok(customer_path(id, suffix)),
        None => Err(Failure::Usage("a customer id has 1 to 128 bytes and no control characters".to_owned())),
    }
}

#[cfg(test)]
mod tests;
