//! Finalises message content before it leaves the node: expands [references](engine::rendering::large_content), and signs unsubscribe links.

use crate::gateway::Gateway;
use engine::decision::Decision;
use engine::effects::logged_decision::LoggedDecision;
use engine::rendering::large_content::{expand, playbook_of};
use engine::rendering::links::{has_unsigned_link, with_signed_link};
use node_playbooks::Playbooks;
use node_runtime::store::partial;
use node_web::Core;
use node_web::error::Problem;
use playbook::Value;
use playbook::base::customer_id::CustomerId;
use std::sync::Arc;
use storage::DecisionRow;

/// Replaces a reference with the content that it stands for.
pub async fn expand_content(core: &Core, content: &mut Value) -> Result<(), Problem> {
    let Some(id) = playbook_of(content) else { return Ok(()) };
    let mut full = core.node.playbook().and_then(|active| expand(content, &active.playbook));
    if full.is_none() {
        let earlier = Box::pin(core.state::<Playbooks>().by_id(id)).await?;
        full = expand(content, &earlier);
    }
    let full = full
        .ok_or_else(|| Problem::internal("internal", format!("playbook {id} lacks a message's template")))?
        .into_owned();
    *content = full;
    Ok(())
}

/// A logged decision with its full contents.
pub async fn expand_decision(core: &Core, mut logged: LoggedDecision) -> Result<LoggedDecision, Problem> {
    for item in &mut Arc::make_mut(&mut logged.decision).items {
        expand_content(core, &mut item.content).await?;
    }
    Ok(logged)
}

/// Decodes and expands rows of the decision log. Skips rows whose contents are in a playbook that a restore has lost.
pub async fn read_decisions(core: &Core, rows: &[DecisionRow]) -> Result<Vec<LoggedDecision>, Problem> {
    let mut decisions = Vec::with_capacity(rows.len());
    for row in rows {
        let Some(logged) = partial::skip_unreadable(LoggedDecision::decode(&row.body))? else { continue };
        match expand_decision(core, logged).await {
            Err(problem) if problem.code() == "unknown_playbook" => {}
            expanded => decisions.extend(partial::skip_unreadable(expanded)?),
        }
    }
    Ok(decisions)
}

/// Signs the unsubscribe links of a decision whose caller sends the message. Without `links_url` they stay unsigned.
pub async fn sign_links(
    core: &Core,
    customer: &CustomerId,
    decision: &mut Arc<Decision>,
) -> Result<(), Problem> {
    if !decision.items.iter().any(|item| has_unsigned_link(&item.content)) {
        return Ok(());
    }
    let contact_id = decision.items[0].contact_id.clone().unwrap_or_default();
    let playbook = core.node.require_playbook()?.playbook;
    if let Some(url) = core.state::<Gateway>().links.preferences_url(&playbook, customer, &contact_id).await?
    {
        for item in &mut Arc::make_mut(decision).items {
            item.content = with_signed_link(&item.content, &url);
        }
    }
    Ok(())
}
