//! `rapport import`: streams a file of tags, aliases, events, contacts or consents to a node, or converts another tool's campaigns into
//! draft offers.
//!
//! Every row is accounted for: rows in = applied + unchanged + rejected. An unreadable row is rejected with its line number, and the import
//! continues. Memory use is independent of the file size. [`node_tables`] parses the tables.

mod tags;
mod aliases;
mod events;
mod contacts;
mod responses;
mod purchases;
mod consents;
mod blocklist;
mod audience;
mod offers;
pub mod catalogue;
pub mod opened_file;
pub mod input_file;
pub mod list;
mod list_upload;
#[cfg(feature = "parquet")]
mod parquet_table;
mod declared_types;
mod preview;
mod check;
mod history;
mod send;
mod rejects;
mod external_sort;
mod transfer;

pub use send::TableArgs;

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use clap::Subcommand;
use consents::{CONSENTS_HELP, ConsentsArgs};
use contacts::{CONTACTS_HELP, ContactsArgs};
use events::{EVENTS_HELP, EventsArgs};
use offers::{OFFERS_HELP, OffersArgs};
use tags::{TAGS_HELP, TagsArgs};

/// `rapport import`.
#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Set customers' tags
    #[command(visible_alias = "attributes", after_help = TAGS_HELP)]
    Tags(TagsArgs),
    /// Give customers further ids, such as their phone numbers: customer, alias
    #[command(after_help = aliases::ALIASES_HELP)]
    Aliases(aliases::AliasesArgs),
    /// Send CloudEvents
    #[command(after_help = EVENTS_HELP)]
    Events(EventsArgs),
    /// Record contacts that another tool made: customer, source, id, campaign, channel, at
    #[command(after_help = CONTACTS_HELP)]
    Contacts(ContactsArgs),
    /// Record a call centre's results, or the rejections that another tool collected
    #[command(after_help = responses::RESPONSES_HELP)]
    Responses(responses::ResponsesArgs),
    /// Record who got which product when: customer, product, at
    #[command(after_help = purchases::PURCHASES_HELP)]
    Purchases(purchases::PurchasesArgs),
    /// Import opt-ins and opt-outs from another system; marketing to these customers pauses meanwhile
    #[command(after_help = CONSENTS_HELP)]
    Consents(ConsentsArgs),
    /// Load phone numbers or e-mail addresses that must not be contacted
    Blocklist(blocklist::BlocklistArgs),
    /// Load the members of a list audience
    Audience(audience::AudienceArgs),
    /// Write or refresh a catalogue from a table of products, or convert another tool's campaigns into draft offers
    #[command(after_help = OFFERS_HELP)]
    Offers(OffersArgs),
    /// List the recent imports with their counts, the stopped files and the states that can't be read
    List(CallArgs),
    /// Apply a file in a source's folder although a guard has stopped it
    Release(history::StoppedArgs),
    /// Give up a stopped file, so that marketing to its customers resumes, or dismiss an unreadable state
    Discard(history::StoppedArgs),
}

pub fn run(command: &ImportCommand) -> Result<(), Failure> {
    match command {
        ImportCommand::Tags(args) => tags::run(args),
        ImportCommand::Aliases(args) => aliases::run(args),
        ImportCommand::Events(args) => events::run(args),
        ImportCommand::Contacts(args) => contacts::run(args),
        ImportCommand::Responses(args) => responses::run(args),
        ImportCommand::Purchases(args) => purchases::run(args),
        ImportCommand::Consents(args) => consents::run(args),
        ImportCommand::Blocklist(args) => blocklist::run(args),
        ImportCommand::Audience(args) => audience::run(args),
        ImportCommand::Offers(args) => offers::run(args),
        ImportCommand::List(call) => history::list(call),
        ImportCommand::Release(args) => history::release(args),
        ImportCommand::Discard(args) => history::discard(args),
    }
}
