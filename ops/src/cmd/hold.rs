//! `rapport message pause|resume`: pauses and resumes sending on every node.

use crate::client::CallError;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::Show;
use clap::{ArgGroup, Args};
use node_api::hold::{HeldAnswer, HoldAnswer, HoldBody, HoldScopeWord, ReleaseQuery};
use node_api::url::encode;
use playbook::Name;

/// `rapport message pause`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("what").required(true).args(["all", "channel", "campaign", "offer", "journey", "experiment", "run"]))]
pub struct HoldArgs {
    /// Pause every message
    #[arg(long)]
    all: bool,
    /// Pause messages on this channel
    #[arg(long, value_name = "ID")]
    channel: Option<Name>,
    /// Pause the offers of this calendar entry, or else the campaign run of this name
    #[arg(long, value_name = "ID")]
    campaign: Option<Name>,
    /// Pause this offer
    #[arg(long, value_name = "ID")]
    offer: Option<Name>,
    /// Pause messages and offers of this journey
    #[arg(long, value_name = "ID")]
    journey: Option<Name>,
    /// Stop this experiment: all customers are treated as if it did not exist
    #[arg(long, value_name = "ID")]
    experiment: Option<Name>,
    /// Pause this campaign run, and the messages that it has decided or deferred
    #[arg(long, value_name = "NAME")]
    run: Option<Name>,
    /// Also pause orders, such as rewards. They wait without expiring
    #[arg(long, conflicts_with = "experiment")]
    orders: bool,
    /// Stop the offer in every channel, refuse its acceptances, and pause its orders
    #[arg(long, requires = "offer")]
    stop: bool,
    /// The reason, visible to all users
    #[arg(long)]
    reason: Name,
    /// Who requests the pause [default: you]. With a token, its name is recorded instead
    #[arg(long, env = "USER", default_value = "somebody", hide_env_values = true)]
    by: Name,
}

impl HoldArgs {
    fn scope(&self) -> (HoldScopeWord, Option<Name>) {
        let flags = [
            (HoldScopeWord::Channel, &self.channel),
            (HoldScopeWord::Campaign, &self.campaign),
            (HoldScopeWord::Offer, &self.offer),
            (HoldScopeWord::Journey, &self.journey),
            (HoldScopeWord::Experiment, &self.experiment),
            (HoldScopeWord::Run, &self.run),
        ];
        let selected = flags.into_iter().find_map(|(scope, id)| Some((scope, Some(id.clone()?))));
        selected.unwrap_or((HoldScopeWord::All, None))
    }
}

/// Stops sending.
pub fn hold(args: &HoldArgs, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let (scope, id) = args.scope();
    let body = HoldBody {
        scope,
        id,
        reason: args.reason.clone(),
        by: Some(args.by.clone()),
        orders: args.orders,
        stop: args.stop,
    };
    let response = match client.post::<HeldAnswer>("/v1/holds", &body) {
        Err(CallError::Refused(problem)) if problem.code == "unknown_campaign" => {
            match client.post("/v1/holds", &HoldBody { scope: HoldScopeWord::Run, ..body }) {
                Err(CallError::Refused(other)) if other.code == "unknown_run" => {
                    Err(CallError::Refused(problem))
                }
                result => result,
            }
        }
        result => result,
    }?;
    response.print(format, &describe_hold(&response));
    Ok(())
}

/// Resumes sending.
pub fn release(hold: &str, query: &ReleaseQuery, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let force = if query.force { "?force=true" } else { "" };
    let released = client.delete::<HoldAnswer>(&format!("/v1/holds/{}{force}", encode(hold)))?;
    let effect = match &*released.scope {
        "experiment" => "The experiment resumes",
        _ => "Held messages are re-evaluated before they are sent, all within minutes",
    };
    released.print(format, &format!("released {}. {effect}", released.hold));
    Ok(())
}

fn describe_hold(response: &HeldAnswer) -> String {
    let in_flight = match response.in_flight {
        None | Some(0) => String::new(),
        Some(count) => {
            format!("\n{count} were already in flight to a gateway and can't be recalled")
        }
    };
    format!(
        "{}{in_flight}\n`rapport message resume {}` undoes this",
        hold_line(&response.hold),
        response.hold.hold
    )
}

pub fn hold_line(HoldAnswer { hold, scope, at, by, reason, orders, .. }: &HoldAnswer) -> String {
    let state =
        if *scope == "experiment" { "A/B test stopped, sending continues" } else { "SENDING IS HELD" };
    let with_orders = if *orders { " with orders" } else { "" };
    format!("{state}: {hold}{with_orders}, since {} by {by}: {reason}", at.show())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::json;

    #[test]
    fn a_hold_is_printed_with_its_author_reason_and_release() {
        let hold = json!({"hold": "channel:sms", "by": "ann", "reason": "wrong price", "at": "2026-03-01T09:00:00Z",
                          "in_flight": 2});
        let text = describe_hold(&fixture(hold));
        for expected in
            ["channel:sms", "by ann: wrong price", "2 were already in flight", "message resume channel:sms"]
        {
            assert!(text.contains(expected), "{expected:?} in\n{text}");
        }
    }

    #[test]
    fn stopped_experiment_is_not_shown_as_a_sending_pause() {
        for (scope, pauses) in [("experiment", false), ("journey", true)] {
            let line = hold_line(&fixture(json!({"hold": format!("{scope}:welcome"), "scope": scope})));
            assert_eq!(line.contains("SENDING IS HELD"), pauses, "{line}");
            assert!(line.contains(&format!("{scope}:welcome")), "{line}");
        }
    }
}
