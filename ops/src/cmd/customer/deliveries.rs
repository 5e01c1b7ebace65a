//! `rapport customer deliveries`: a customer's delivery log, or what one campaign run did with the customer.

use super::path;
use crate::client::{pages, raw_items};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Shape, Show, Table, print, print_json};
use clap::Args;
use node_api::delivery::{DeliveriesPage, DeliveryAnswer, RunExplanation};
use node_api::history::PageQuery;
use node_api::origin::OriginAnswer;
use node_api::url::encode;
use serde_json::json;

#[derive(Debug, Args)]
pub struct DeliveriesArgs {
    /// The customer's id
    id: String,
    /// Maximum number of messages to list
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..))]
    limit: u16,
    /// Explain instead what this campaign run did with the customer, or why it left the customer out
    #[arg(long, value_name = "RUN", conflicts_with = "limit")]
    campaign: Option<String>,
}

pub fn run(args: &DeliveriesArgs, call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.open();
    if let Some(run) = &args.campaign {
        let answer =
            client.get::<RunExplanation>(&path(&args.id, &format!("/campaigns/{}", encode(run)))?)?;
        let decision =
            answer.decision_id.as_ref().map(|id| format!("\ndecision {id} at {}", answer.at.show()));
        answer.print(shape, &format!("{}{}", answer.summary(), decision.unwrap_or_default()));
        return Ok(());
    }
    let (path, limit) = (path(&args.id, "/deliveries")?, usize::from(args.limit));
    let (mut all, mut raw) = (Vec::new(), Vec::new());
    for page in
        pages(|cursor| client.query::<DeliveriesPage>(&path, &PageQuery { cursor, ..PageQuery::default() }))
    {
        let page = page?;
        raw.extend(raw_items!(page.deliveries));
        all.extend(page.into_inner().deliveries);
        if all.len() >= limit {
            break;
        }
    }
    all.truncate(limit);
    raw.truncate(limit);
    match shape {
        Shape::Json => print_json(&json!({ "deliveries": raw })),
        Shape::Text => print(&render(&all)),
    }
    Ok(())
}

fn render(deliveries: &[DeliveryAnswer]) -> String {
    let mut table = Table::new(&["at", "channel", "origin", "offer", "result", "contact", "detail"]);
    for one in deliveries {
        let origin = one.origin.as_ref().map(OriginAnswer::summary);
        table.push(&[
            &one.at,
            &one.channel,
            &origin,
            &one.offer,
            &one.summary(),
            &one.contact_id,
            &one.detail,
        ]);
    }
    if table.is_empty() { "no messages".to_owned() } else { table.to_string() }
}
