//! `rapport customer decide`: requests a decision or a dry run (under the active playbook or a draft), and optionally explains
//! why an offer is missing.

use super::{decision_text, path, summary};
use crate::client::{CallError, Client, TypedResponse};
use crate::clock;
use crate::cmd::flags::CallArgs;
use crate::cmd::playbook;
use crate::error::Failure;
use crate::output::{OutputFormat, print, print_json, print_status};
use ::playbook::Name;
use clap::{Args, ValueEnum};
use node_api::decision::{DecisionAnswer, DecisionQuestion, DirectionWord};
use node_api::dry_run::LookQuestion;
use node_api::explanation::ExplanationAnswer;
use node_api::history::OfferQuery;
use node_api::url::{customer_path, encode};
use serde::de::IgnoredAny;
use serde_json::json;
use std::path::PathBuf;

/// `rapport customer decide`.
#[derive(Debug, Args)]
pub struct DecideArgs {
    /// The customer's id
    pub id: String,
    /// Where it will be shown or sent: sms, app, web, desk, ivr, email, push; a dry run defaults to app
    #[arg(long, required_unless_present_any = ["look", "playbook"])]
    pub channel: Option<String>,
    /// Whether the customer contacts us (inbound) or we contact the customer (outbound)
    #[arg(long, value_enum, default_value = "inbound")]
    pub direction: Direction,
    /// The placement in the channel, such as home_banner
    #[arg(long)]
    pub placement: Option<Name>,
    /// Only offers of this purpose, such as marketing
    #[arg(long)]
    pub purpose: Option<Name>,
    /// If no decision is possible in time, fall back to the last presented offer or to service messages;
    /// reserves nothing
    #[arg(long, conflicts_with_all = ["look", "playbook"])]
    pub fallback: bool,
    /// Dry run: show what would be decided; nothing is reserved, sent or recorded
    #[arg(long = "dry-run")]
    pub look: bool,
    /// Preview with the draft playbook in this directory, which the node does not store
    #[arg(long, value_name = "DIR")]
    pub playbook: Option<PathBuf>,
    /// Also explain why this offer was chosen, or why not
    #[arg(long, value_name = "OFFER")]
    pub why_not: Option<String>,
}

const DEFAULT_DRY_RUN_CHANNEL: &str = "app";

/// Which side initiates the contact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Direction {
    /// The customer contacts us
    Inbound,
    /// We contact the customer
    Outbound,
}

/// Text output explains the decision and summarises the customer; `--why-not` also explains that offer. JSON output combines
/// decision and explanation in one document.
pub fn run(args: &DecideArgs, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    if args.look || args.playbook.is_some() {
        return dry_run(args, &client, format);
    }
    // The request id makes retries idempotent, since an outbound decision reserves a contact. It is omitted with `--fallback`: the node
    // then releases the reservation of a decision that finishes too late, because no retry can claim it.
    let request_id = (!args.fallback).then(|| format!("cli-{}-{:x}", std::process::id(), clock::now().ms()));
    let request =
        DecisionQuestion { request_id, fallback: args.fallback.then_some(true), ..base_request(args) };
    let decision = client.post::<DecisionAnswer>(&path(&args.id, "/decisions")?, &request)?;
    let explain = |offer: &str| explain(&client, &decision, &args.id, offer);
    // A fallback is not stored, so it can't be explained.
    let why_not = args.why_not.as_deref().filter(|_| decision.basis != "fallback");
    match (format, why_not.map(explain).transpose()?) {
        (OutputFormat::Json, None) => print_json(&decision.json()),
        (OutputFormat::Json, Some(explanation)) => {
            print_json(&json!({ "decision": decision.json(), "explanation": explanation.json() }));
        }
        (OutputFormat::Text, explanation) => {
            // The decision has been made, so print it even if fetching the explanation fails.
            let explanation = explanation.or_else(|| explain(&decision.items.first()?.offer).ok());
            let explanation = explanation.as_deref();
            print_page(
                args,
                &client,
                explanation.map_or(&*decision, |explanation| &explanation.decision),
                explanation,
            );
        }
    }
    Ok(())
}

/// Prints the agent's summary, the decision, and the result for the `--why-not` offer.
fn print_page(
    args: &DecideArgs,
    client: &Client,
    decision: &DecisionAnswer,
    explanation: Option<&ExplanationAnswer>,
) {
    let view = client.get(&customer_path(&args.id, "")).map(TypedResponse::into_inner).unwrap_or_default();
    let summary = summary::render(Some(decision), explanation, &view);
    print(&format_args!("{summary}\n\n{}", decision_text::render(decision, explanation)));
    if let (Some(offer), Some(explanation)) = (&args.why_not, explanation) {
        print(&decision_text::render_candidate(explanation, offer));
    }
}

/// A dry run is not stored and can't be explained later, so its explanation is requested in the same call.
fn dry_run(args: &DecideArgs, client: &Client, format: OutputFormat) -> Result<(), Failure> {
    if format == OutputFormat::Json && args.playbook.is_none() && args.why_not.is_none() {
        let request = DecisionQuestion { look: Some(true), ..base_request(args) };
        print_json(&client.post::<IgnoredAny>(&path(&args.id, "/decisions")?, &request)?.json());
    } else {
        let DecisionQuestion { channel, direction, placement, purpose, .. } = base_request(args);
        let files = args.playbook.as_deref().map(playbook::files::read).transpose()?;
        let files = files.as_ref().map(playbook::request_files);
        let offer = args.why_not.as_deref().map(Name::from);
        let request =
            LookQuestion { channel, direction, placement, purpose, files, offer, ..LookQuestion::default() };
        let response = client.clone().for_playbooks().post(&path(&args.id, "/looks")?, &request);
        let response: TypedResponse<ExplanationAnswer> = response.map_err(playbook::print_diagnostics)?;
        match (format, &args.why_not) {
            (OutputFormat::Json, None) => print_json(&response.json()),
            (OutputFormat::Json, Some(_)) => {
                print_json(&json!({ "decision": response.json(), "explanation": response.json() }));
            }
            (OutputFormat::Text, _) => print_page(args, client, &response.decision, Some(&response)),
        }
    }
    print_status(&"dry run: nothing was reserved, sent or recorded");
    Ok(())
}

/// The fields that decisions and previews share.
fn base_request(args: &DecideArgs) -> DecisionQuestion {
    DecisionQuestion {
        channel: args.channel.as_deref().unwrap_or(DEFAULT_DRY_RUN_CHANNEL).into(),
        direction: Some(match args.direction {
            Direction::Inbound => DirectionWord::Inbound,
            Direction::Outbound => DirectionWord::Outbound,
        }),
        placement: args.placement.clone(),
        purpose: args.purpose.clone(),
        ..DecisionQuestion::default()
    }
}

/// Fetches the explanation of why a decision did or did not select an offer.
pub fn explain(
    client: &Client,
    decision: &DecisionAnswer,
    customer: &str,
    offer: &str,
) -> Result<TypedResponse<ExplanationAnswer>, CallError> {
    let path = customer_path(customer, &format!("/decisions/{}", encode(&decision.decision_id)));
    client.query(&path, &OfferQuery { offer: Some(offer.to_owned()) })
}
