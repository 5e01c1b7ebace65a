//! Rules for the next playbook: it must not skip a stage, add `adjust_by` under a used salt, revert changes that its author has not seen, or lack an approval.
//!
//! A rollback to a previously active playbook is always allowed, so that one person can do it in an emergency. A scheduled
//! rollback must still not overwrite later changes.

use crate::{PlaybookError, Playbooks, ScheduledPlaybook};
use playbook::Playbook;
use playbook::use_cases::skipped_stage_errors;
use storage::Activation;

impl Playbooks {
    /// Rejects a playbook that may not succeed the active one.
    pub(crate) async fn check_succession(
        &self,
        active: Option<&str>,
        next: &Playbook,
        activations: &[Activation],
        scheduled: Option<&ScheduledPlaybook>,
    ) -> Result<(), PlaybookError> {
        let Some(active) = active else { return Ok(()) };
        if let Some(scheduled) = scheduled {
            let overwritten = self.overwritten_by(scheduled, active).await?;
            if !overwritten.is_empty() {
                return Err(PlaybookError::Overwrites(overwritten.join("; ")));
            }
        }
        if *next.id == *active || activations.iter().any(|activation| activation.playbook_id == *next.id) {
            return Ok(());
        }
        // If the active playbook does not compile here, stages continue from its predecessor.
        let mut previous = self.by_id_if_readable(active).await?;
        if previous.is_none()
            && let Some(earlier) = activations.iter().rfind(|activation| activation.playbook_id != active)
        {
            previous = self.by_id_if_readable(&earlier.playbook_id).await?;
        }
        let skipped = previous.map(|previous| skipped_stage_errors(&previous, next)).unwrap_or_default();
        if !skipped.is_empty() {
            return Err(PlaybookError::StageSkipped(skipped));
        }
        self.check_salts(next, activations).await?;
        self.check_lineage(active, &next.id).await?;
        match self.approvals(Some(active), activations).await?.missing(&next.id) {
            0 => Ok(()),
            missing => Err(PlaybookError::NotApproved { id: next.id.to_string(), missing }),
        }
    }
}
