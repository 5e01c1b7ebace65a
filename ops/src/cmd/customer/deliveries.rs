//! `rapport customer deliveries`: a customer's delivery log, or what one campaign run did with the customer.

use super::path;
use crate::client::{pages, raw_items};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, print, print_json};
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
    let (client, format) = call.client_and_format();
    if let Some(run) = &args.campaign {
        let explanation =
            client.get::<RunExplanation>(&path(&args.id, &format!("/campaigns/{}", encode(run)))?)?;
        let decision = explanation
            .decision_id
            .as_ref()
            .map(|id| format!("\ndecision {id} at {}", explanation.at.show()));
        explanation.print(format, &format!("{}{}", explanation.summary(), decision.unwrap_or_default()));
        return Ok(());
    }
    let path = path(&args.id, "/deliveries")?;
    let limit = usize::from(args.limit);
    let mut deliveries = Vec::new();
    let mut raw = Vec::new();
    for page in
        pages(|cursor| client.query::<DeliveriesPage>(&path, &PageQuery { cursor, ..PageQuery::default() }))
    {
        let page = page?;
        raw.extend(raw_items!(page.deliveries));
        deliveries.extend(page.into_inner().deliveries);
        if deliveries.len() >= limit {
            break;
        }
    }
    deliveries.truncate(limit);
    raw.truncate(limit);
    match format {
        OutputFormat::Json => print_json(&json!({ "deliveries": raw })),
        OutputFormat::Text => print(&render(&deliveries)),
    }
    Ok(())
}

fn render(deliveries: &[DeliveryAnswer]) -> String {
    let mut table = Table::new(&["at", "channel", "origin", "offer", "result", "contact", "detail"]);
    for delivery in deliveries {
        let origin = delivery.origin.as_ref().map(OriginAnswer::summary);
        table.push(&[
            &delivery.at,
            &delivery.channel,
            &origin,
            &delivery.offer,
            &delivery.summary(),
            &delivery.contact_id,
            &delivery.detail,
        ]);
    }
    table.or_if_empty("no messages")
}
