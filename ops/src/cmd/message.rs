//! `rapport message`: lists queued and abandoned messages, resends one, and pauses sending.

mod waiting;

use crate::client::{pages, raw_items};
use crate::cmd::flags::CallArgs;
use crate::cmd::hold::{self, HoldArgs};
use crate::error::Failure;
use crate::output::{Shape, Show, Table, print, print_json, say, show_or};
use clap::Subcommand;
use node_api::message_test::{MessageTest, MessageTestAnswer};
use node_api::outbound::ResendAnswer;
use node_api::scan::{EngagedQuery, UnsentMessage, UnsentPage};
use node_api::url::{customer_path, encode};
use playbook::Name;
use serde_json::json;

/// `rapport message`.
#[derive(Debug, Subcommand)]
pub enum MessageCommand {
    /// Pause sending immediately on every node: everything, or one channel, campaign, offer or journey
    Hold(HoldArgs),
    /// Release a hold and resume sending
    Release {
        /// The hold, such as channel:sms; `rapport cluster status` lists them
        hold: String,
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
    Unsent,
    /// Retry an unsent message: the node re-evaluates it and assigns a new contact id
    Retry {
        /// The customer's id
        id: String,
        /// The contact id of the unsent message
        contact_id: String,
    },
}

/// Runs one verb.
pub fn run(command: &MessageCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.client_and_format();
    match command {
        MessageCommand::Hold(args) => hold::hold(args, call)?,
        MessageCommand::Release { hold } => hold::release(hold, call)?,
        MessageCommand::Waiting { channel } => waiting::run(channel.as_deref(), call)?,
        MessageCommand::Unsent => {
            let all = pages(|cursor| {
                client.query::<UnsentPage>("/v1/unsent", &EngagedQuery { limit: None, cursor })
            });
            let (mut unsent, mut raw) = (Vec::new(), Vec::new());
            for page in all {
                let page = page?;
                match shape {
                    Shape::Json => raw.extend(raw_items!(page.unsent)),
                    Shape::Text => unsent.extend(page.into_inner().unsent),
                }
            }
            match shape {
                Shape::Json => print_json(&json!({ "unsent": raw })),
                Shape::Text => print(&render(&unsent)),
            }
        }
        MessageCommand::Test { offer, to, customer, channel } => {
            let test = MessageTest {
                offer: offer.as_str().into(),
                to: to.clone(),
                channel: channel.as_deref().map(Name::from),
                ..MessageTest::default()
            };
            let answer =
                client.post::<MessageTestAnswer>(&customer_path(customer, "/test-messages"), &test)?;
            answer.print(shape, &answer.content);
            if answer.result != "sent" {
                let (result, detail) = (&answer.result, answer.detail.show());
                return Err(Failure::Failed(format!("{}: {detail}", result.replace('_', " "))));
            }
            say(&format_args!("sent to {} by {}, marked as a test", answer.to, answer.channel));
        }
        MessageCommand::Retry { id, contact_id } => {
            let path = customer_path(id, &format!("/contacts/{}/retry", encode(contact_id)));
            let sent = client.post_empty::<ResendAnswer>(&path)?;
            let on_its_way = sent.contact_id.as_ref().map(|contact| format!("queued as contact {contact}"));
            let not_sent =
                "not sent: the message waits for the end of quiet hours, or it may not be sent any more";
            sent.print(shape, &show_or(&on_its_way, not_sent));
        }
    }
    Ok(())
}

fn render(unsent: &[UnsentMessage]) -> String {
    let mut table = Table::new(&["failed at", "customer", "contact", "channel", "why", "attempts>", ""]);
    for UnsentMessage { customer, unsent: one } in unsent {
        let doubt = if one.doubtful { "may have been sent; " } else { "" };
        let detail = format!("{doubt}{}", one.detail);
        table.push(&[&one.at, customer, &one.contact_id, &one.channel, &one.code, &one.attempts, &detail]);
    }
    table.or_if_empty("no unsent messages")
}
