//! Rules for the next playbook: it must not skip a stage, add `adjust_by` under a used salt, revert changes that its author has not seen, or lack an approval.
//!
//! A rollback to a previously active playbook is always allowed, so that one person can do it in an emergency. A scheduled
//! rollback must still not overwrite later changes. A draft or an upload with the same content is no rollback.

use crate::publishing::activation::{ActivationRequest, Change};
use crate::publishing::approvals::Submission;
use crate::{PlaybookError, Playbooks};
use node_web::error::Problem;
use playbook::Playbook;
use playbook::use_cases::skipped_stage_errors;
use storage::Activation;

impl Playbooks {
    /// Rejects a playbook that may not succeed the active one. Returns the submission that it is published under.
    pub(crate) async fn check_succession(
        &self,
        active: Option<&str>,
        next: &Playbook,
        activations: &[Activation],
        request: &ActivationRequest<'_>,
    ) -> Result<Option<Submission>, PlaybookError> {
        if let Some((scheduled, active)) = request.scheduled.zip(active) {
            let overwritten = self.overwritten_by(scheduled, active).await?;
            if !overwritten.is_empty() {
                return Err(PlaybookError::Overwrites(overwritten.join("; ")));
            }
        }
        let change = match request.change {
            _ if active == Some(&*next.id) => return Ok(None),
            Change::Rollback { replaces: Some(seen) } if active != Some(seen) => {
                let detail = "another version has been published since you looked, and this rollback would revert it too";
                return Err(Problem::conflict("newer_playbook", detail).into());
            }
            Change::Rollback { .. } => return Ok(None),
            Change::Submitted(change) => change,
        };

        let approvals = self.approvals(active, activations).await?;
        if let Some(active) = active {
            // A version that was active has passed these, and a rollback could return to it anyway.
            if !approvals.was_active(&next.id) {
                self.check_stages(active, next, activations).await?;
                self.check_salts(next, activations).await?;
            }
            self.check_lineage(active, &next.id).await?;
        }
        match approvals.missing(change) {
            0 => Ok(approvals.submission(change).cloned()),
            missing => Err(PlaybookError::NotApproved { id: change.version.to_owned(), missing }),
        }
    }

    async fn check_stages(
        &self,
        active: &str,
        next: &Playbook,
        activations: &[Activation],
    ) -> Result<(), PlaybookError> {
        // If the active playbook does not compile here, stages continue from its predecessor.
        let mut previous = self.by_id_if_readable(active).await?;
        if previous.is_none()
            && let Some(earlier) = activations.iter().rfind(|activation| activation.playbook_id != active)
        {
            previous = self.by_id_if_readable(&earlier.playbook_id).await?;
        }
        let skipped = previous.map(|previous| skipped_stage_errors(&previous, next)).unwrap_or_default();
        if skipped.is_empty() { Ok(()) } else { Err(PlaybookError::StageSkipped(skipped)) }
    }
}
