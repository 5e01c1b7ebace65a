//! Judges a file of consents: whether its meaning is clear, and whether its states have drifted from the stored ones.

use super::{EVIDENCE_MIN, Finding, Severity, compare_rows};
use engine::state::profile::consent::Consents;
use engine::turn::view::CustomerView;
use node_api::import::ConsentLine;
use node_api::import_checks::ImportSample;
use node_api::limits::elide_middle;
use node_tables::consent_line::is_readable;
use node_web::error::Problem;
use node_web::{Core, sample};
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::{Playbook, Timestamp};
use serde_json::Value as Json;

/// A file with fewer rows than this share of the customers may list only those who have changed their mind.
const EXPORT_SHARE_MIN: f64 = 0.25;
/// Opt-outs are rare, so a sample has few.
const REVERSALS_MIN: usize = 10;
const LOSING_GRANTS: &str = "some grants lose to an earlier withdrawal, because they have no later time of their own; map the \
    column with the time of each consent to `at`";

/// What the sampled rows would do to the customers who have one state now.
#[derive(Default)]
struct Reversals {
    count: usize,
    customers: usize,
}

#[derive(Default)]
struct Effects {
    of_grants: Reversals,
    of_opt_outs: Reversals,
    has_losing_grants: bool,
}

pub(super) async fn judge(core: &Core, sample: &ImportSample, count: usize) -> Result<Vec<Finding>, Problem> {
    if let Some(doubt) = &sample.doubt {
        return Ok(vec![Finding::new(Severity::Broken, "", "unclear", elide_middle(doubt.clone()))]);
    }
    let lines = Vec::from_iter(sample.rows.iter().filter_map(|line| serde_json::from_str::<Json>(line).ok()));
    let unreadable =
        lines.iter().filter(|line| line["state"].as_str().is_some_and(|state| !is_readable(state))).count();
    if sample.is_table && unreadable >= EVIDENCE_MIN && unreadable * 2 > lines.len() {
        return Ok(vec![Finding::new(
            Severity::Broken,
            "state",
            "unclear",
            "most of its words can't be read",
        )]);
    }

    let now = (core.clock)();
    let read = |line: Json| {
        let (id, consent) = serde_json::from_value::<ConsentLine>(line).ok()?.split();
        Some((CustomerId::new(&id)?, consent.into_record(now).ok()?))
    };
    let rows = Vec::from_iter(lines.into_iter().filter_map(read).take(count));
    // A list of only opt-outs is no drift, however long it is.
    let has_grants = rows.iter().any(|(_, record)| record.state == ConsentState::Granted);
    let Some(active) = core.node.playbook().filter(|_| has_grants) else { return Ok(Vec::new()) };

    let mut effects = Effects::default();
    let add = |record: &ConsentRecord, view: Option<&CustomerView>| {
        view.into_iter().for_each(|view| effects.add(record, view, &active.playbook, now));
    };
    let unknown_ids = compare_rows(core, &rows, add).await?;

    let mut findings = Vec::from_iter(unknown_ids.filter(|_| rows.len() >= EVIDENCE_MIN));
    if effects.has_losing_grants {
        findings.push(Finding::new(Severity::Remark, "", "older", LOSING_GRANTS));
    }
    for (reversals, detail) in [
        (
            effects.of_grants,
            "most customers who have consented would be opted out; check what its words mean",
        ),
        (
            effects.of_opt_outs,
            "most opt-outs would be undone; check what its words mean, and that `at` is not the time of the export",
        ),
    ] {
        if reversals.count >= REVERSALS_MIN
            && reversals.count * 2 > reversals.customers
            && is_export(core, sample).await?
        {
            findings.push(Finding::new(Severity::Broken, "state", "shifted", detail));
        }
    }
    Ok(findings)
}

impl Effects {
    fn add(&mut self, record: &ConsentRecord, view: &CustomerView, playbook: &Playbook, now: Timestamp) {
        let record = playbook.vocabulary.normalize_consent(record);
        let mut consents = Consents::default();
        consents.absorb(view.consent_history.iter());
        let is_grant = record.state == ConsentState::Granted;

        if let Some(opt_out) = consents.prevailing_opt_out(&record, playbook) {
            let is_later = record.ordered_at() > opt_out.ordered_at();
            self.of_opt_outs.customers += 1;
            self.of_opt_outs.count += usize::from(is_grant && is_later);
            self.has_losing_grants |= is_grant && !is_later;
        } else if consents.permits(&record.purpose, &record.channel, playbook, now)
            && !view.consents.is_empty()
        {
            self.of_grants.customers += 1;
            self.of_grants.count += usize::from(record.state.is_opt_out());
        }
    }
}

/// Whether the file covers much of the base.
async fn is_export(core: &Core, sample: &ImportSample) -> Result<bool, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let (count, share) = sample::fold(core, &playbook, 0_u64, |count, _, _| *count += 1).await?;
    Ok(share.is_none_or(|share| sample.row_count as f64 * share >= EXPORT_SHARE_MIN * count as f64))
}
