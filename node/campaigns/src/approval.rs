//! What an approval of a campaign covers, and its enforcement when a run is started, edited and executed.
//!
//! An approval names a version: a digest of the settings, and of the texts and audience rules that the playbook holds for them. A run keeps
//! the latter, and waits while the playbook differs from it. Approvals are recorded in [`crate::drafts`].

use crate::drafts;
use crate::http::{parse_cursor, spec_and_settings, validate_definition};
use crate::messages::{Message, messages};
use crate::registry::RunError;
use crate::rounds::registry;
use crate::run::{CampaignRun, RunSettings, RunSpec};
use learning::active::PlaybookState;
use node_api::campaign::{CampaignBody, audience_rule};
use node_api::value::to_json;
use node_playbooks::Playbooks;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::digest;
use playbook::audiences::{Audience, referenced_audiences};
use playbook::{Playbook, Rule, Timestamp};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// Whether a request may start or change a run.
pub enum Clearance {
    /// The playbook requires no approval.
    NotNeeded,
    /// The draft with this id has the same settings, and all its approvals.
    Approved { draft: String, content: String },
    /// Only the title and the rate of an existing run may change.
    Missing,
}

impl Clearance {
    /// # Errors
    /// 409 `not_approved` for a new run.
    pub async fn for_request(
        core: &Core,
        requested: &CampaignRun,
        active: &PlaybookState,
    ) -> Result<Self, Problem> {
        let needed = approvals_needed(core).await?;
        if needed == 0 {
            return Ok(Clearance::NotNeeded);
        }
        for draft in drafts::load_all(core).await? {
            let body = &draft.campaign;
            let is_requested = body.run == requested.run
                && to_run(body, active, requested.created_at)
                    .is_ok_and(|run| is_same_campaign(&run, requested));
            let version = || version(body, &requested.spec, &active.playbook);
            if is_requested && draft.approvals_missing(needed, &version()) == 0 {
                let content = content_digest(&requested.spec, &active.playbook);
                return Ok(Clearance::Approved { draft: draft.id, content });
            }
        }
        match registry(core).get(&requested.run).await {
            Ok(_) => Ok(Clearance::Missing),
            Err(RunError::Unknown(run)) => Err(RunError::NotApproved(run).into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Applies an edit if it is permitted.
    pub fn edit(
        &self,
        run: &mut CampaignRun,
        edit: &dyn Fn(&mut CampaignRun) -> Result<(), RunError>,
    ) -> Result<(), RunError> {
        let before = run.clone();
        edit(run)?;
        if matches!(self, Clearance::Missing) && !is_same_campaign(&before, run) {
            return Err(RunError::NotApproved(before.run));
        }
        run.approved_content = match self {
            Clearance::Missing => before.approved_content,
            _ => self.approved_content(),
        };
        Ok(())
    }

    pub fn approved_content(&self) -> Option<String> {
        match self {
            Clearance::Approved { content, .. } => Some(content.clone()),
            Clearance::NotNeeded | Clearance::Missing => None,
        }
    }

    /// Discards the approved draft, so that it can't undo a later change of the run.
    pub async fn consume(&self, core: &Core) -> Result<(), Problem> {
        match self {
            Clearance::Approved { draft, .. } => drafts::delete(core, draft).await,
            Clearance::NotNeeded | Clearance::Missing => Ok(()),
        }
    }
}

pub async fn approvals_needed(core: &Core) -> Result<usize, Problem> {
    let Some(active) = core.node.playbook() else { return Ok(0) };
    Ok(core.state::<Playbooks>().campaign_approvals(&active.playbook.id).await?)
}

/// The run that a request would create.
pub fn to_run(body: &CampaignBody, active: &PlaybookState, now: Timestamp) -> Result<CampaignRun, Problem> {
    let definition = validate_definition(body.targeting()?, active)?;
    let (spec, settings) = spec_and_settings(body, definition, active)?;
    let run = CampaignRun::new(body.run.clone(), spec, settings, now);
    Ok(CampaignRun { title: body.title.clone(), cursor: parse_cursor(body)?, ..run })
}

pub fn version(body: &CampaignBody, spec: &RunSpec, playbook: &Playbook) -> String {
    digest(&json!([body, content_digest(spec, playbook)]).to_string())
}

/// # Errors
/// The playbook has changed what was approved for the run.
pub fn check_content(run: &CampaignRun, playbook: &Playbook) -> Result<(), String> {
    let approved = run.approved_content.as_ref().filter(|_| playbook.campaign_approvals > 0);
    if approved.is_some_and(|approved| *approved != content_digest(&run.spec, playbook)) {
        return Err(
            "its text or audience differs from what was approved, so it waits; submit it for approval again"
                .to_owned(),
        );
    }
    Ok(())
}

/// Ignores the title and the rate, which need no approval.
fn is_same_campaign(left: &CampaignRun, right: &CampaignRun) -> bool {
    let settings = |run: &CampaignRun| RunSettings { per_second: 0, ..run.settings.clone() };
    left.spec == right.spec && left.cursor == right.cursor && settings(left) == settings(right)
}

/// Runs store this digest, so its input must not change between releases. It omits the texts of a run that sends each customer's best
/// offer, which are the whole catalogue's.
fn content_digest(spec: &RunSpec, playbook: &Playbook) -> String {
    let rule = audience_rule(spec.audience.as_deref(), spec.segment.as_deref()).unwrap_or_default();
    let mut pending = Vec::from_iter(referenced_audiences(&rule));
    let mut audiences = BTreeMap::new();
    while let Some(id) = pending.pop() {
        if let Some(Audience::Rule { text, .. }) = playbook.audiences.get(&id)
            && audiences.insert(id, text).is_none()
        {
            pending.extend(referenced_audiences(text));
        }
    }
    let names_messages = spec.offer_filter.is_some() || spec.journey.is_some();
    let named = names_messages.then(|| messages(spec, playbook)).into_iter().flatten();
    digest(&json!([audiences, Vec::from_iter(named.map(|message| describe(&message)))]).to_string())
}

fn describe(message: &Message<'_>) -> Json {
    let texts = message.texts.iter().map(|text| {
        let contents =
            BTreeMap::from_iter(text.by_channel.iter().map(|(key, content)| (key, to_json(content))));
        json!([text.language, contents])
    });
    let terms = message.offer.map(|offer| {
        let rules =
            [&offer.eligible, &offer.applicable, &offer.suitable].map(|rule| rule.as_ref().map(Rule::text));
        json!([offer.title, offer.price, rules])
    });
    json!([message.key, message.purpose, Vec::from_iter(texts), terms])
}
