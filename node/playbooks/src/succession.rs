//! Which playbook may follow the one in force: none that skips a stage, undoes what its author has not seen, or lacks an approval.
//!
//! One that was in force before may always come back: whoever has to go back at night needs nobody else for it. On a schedule it
//! may not overwrite later changes either.

use super::{PlaybookError, Playbooks, ScheduledPlaybook};
use playbook::Playbook;
use playbook::use_cases::skipped;
use storage::Activation;

impl Playbooks {
    /// Refuses a playbook that may not follow the one in force.
    pub(super) async fn check_succession(
        &self,
        in_force: Option<&str>,
        next: &Playbook,
        noted: &[Activation],
        scheduled: Option<&ScheduledPlaybook>,
    ) -> Result<(), PlaybookError> {
        let Some(in_force) = in_force else { return Ok(()) };
        if let Some(scheduled) = scheduled {
            let overwritten = self.overwritten_by(scheduled, in_force).await?;
            if !overwritten.is_empty() {
                return Err(PlaybookError::Overwrites(overwritten.join("; ")));
            }
        }
        if *next.id == *in_force || noted.iter().any(|one| one.playbook_id == *next.id) {
            return Ok(());
        }
        let skipped = skipped(&*self.by_id(in_force).await?, next);
        if !skipped.is_empty() {
            return Err(PlaybookError::StageSkipped(skipped));
        }
        self.check_beginning(in_force, &next.id).await?;
        match self.approvals(Some(in_force), noted).await?.missing(&next.id) {
            0 => Ok(()),
            missing => Err(PlaybookError::NotApproved { id: next.id.to_string(), missing }),
        }
    }
}
