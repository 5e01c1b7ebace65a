//! `rapport message`: lists queued and abandoned messages, resends them, and pauses sending.

mod waiting;
mod unsent;

use crate::cmd::flags::CallArgs;
use crate::cmd::hold::{self, HoldArgs};
use crate::error::Failure;
use crate::output::{Show, print_status, show_or};
use clap::Subcommand;
use node_api::hold::ReleaseQuery;
use node_api::message_test::{MessageTest, MessageTestAnswer};
use node_api::outbound::ResendAnswer;
use node_api::url::{customer_path, encode};
use playbook::Name;

/// `rapport message`.
#[derive(Debug, Subcommand)]
pub enum MessageCommand {
    /// Pause sending immediately on every node: everything, or one channel, campaign, offer or journey
    Pause(HoldArgs),
    /// Resume sending after a pause
    Resume {
        /// The pause, such as channel:sms; `rapport cluster status` lists them
        hold: String,
        /// After a restore: resume although no journal was replayed
        #[arg(long)]
        force: bool,
    },
    /// List queued messages and why each is waiting
    Waiting {
        /// Only messages on this channel
        #[arg(long, value_name = "NAME")]
        channel: Option<String>,
    },
    /// Send an offer's message to your own address as a test; it is not counted in caps or reports
    Test {
        /// The offer's id, or a journey's message as JOURNEY/STEP
        offer: String,
        /// The recipient's number or address
        #[arg(long, value_name = "ADDRESS")]
        to: String,
        /// The customer whose data fills the placeholders
        #[arg(long, value_name = "ID")]
        customer: String,
        /// The channel, if the offer has several
        #[arg(long, value_name = "NAME")]
        channel: Option<String>,
    },
    /// List messages that could not be sent (dead letters), and why
    Unsent(unsent::FilterArgs),
    /// Retry one unsent message, or many: the node re-evaluates each and assigns a new contact id
    Retry {
        /// The customer's id
        #[arg(required_unless_present = "all", conflicts_with_all = ["all", "filter", "dry_run"])]
        id: Option<String>,
        /// The contact id of the unsent message
        #[arg(required_unless_present = "all")]
        contact_id: Option<String>,
        /// Retry all messages that the filters select, as fast as their channels allow
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        filter: unsent::FilterArgs,
        /// Only count the messages
        #[arg(long)]
        dry_run: bool,
    },
}

pub fn run(command: &MessageCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    match command {
        MessageCommand::Pause(args) => hold::hold(args, call)?,
        MessageCommand::Resume { hold, force } => hold::release(hold, &ReleaseQuery { force: *force }, call)?,
        MessageCommand::Waiting { channel } => waiting::run(channel.as_deref(), call)?,
        MessageCommand::Unsent(filter) => unsent::list(filter, call)?,
        MessageCommand::Test { offer, to, customer, channel } => {
            let test = MessageTest {
                offer: offer.as_str().into(),
                to: to.clone(),
                channel: channel.as_deref().map(Name::from),
                ..MessageTest::default()
            };
            let response =
                client.post::<MessageTestAnswer>(&customer_path(customer, "/test-messages"), &test)?;
            response.print(format, &response.content);
            if response.result != "sent" {
                let result = &response.result;
                let detail = response.detail.show();
                return Err(Failure::Failed(format!("{}: {detail}", result.replace('_', " "))));
            }
            print_status(&format_args!("sent to {} by {}, marked as a test", response.to, response.channel));
        }
        MessageCommand::Retry { id: Some(id), contact_id: Some(contact_id), .. } => {
            let path = customer_path(id, &format!("/contacts/{}/retry", encode(contact_id)));
            let response = client.post_empty::<ResendAnswer>(&path)?;
            let queued = response.contact_id.as_ref().map(|contact| format!("queued as contact {contact}"));
            let not_sent =
                "not sent: the message waits for the end of quiet hours, or it may not be sent any more";
            response.print(format, &show_or(&queued, not_sent));
        }
        MessageCommand::Retry { filter, dry_run, .. } => unsent::retry(filter, *dry_run, call)?,
    }
    Ok(())
}
