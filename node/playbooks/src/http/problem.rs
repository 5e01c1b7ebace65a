//! Playbook errors as HTTP responses.

use crate::PlaybookError;
use actix_web::http::StatusCode;
use node_api::limits::elide_middle;
use node_api::playbook::MistakeAnswer;
use node_web::error::Problem;

impl From<PlaybookError> for Problem {
    fn from(error: PlaybookError) -> Self {
        let text = error.to_string();
        match error {
            PlaybookError::Invalid(diagnostics) => Problem::invalid("invalid_playbook", text)
                .with_diagnostics(diagnostics.iter().map(MistakeAnswer::from_diagnostic).collect()),
            PlaybookError::MemberFailed { .. } => Problem::invalid("invalid_playbook", text),
            PlaybookError::MembersLate(_) => {
                Problem::new(StatusCode::SERVICE_UNAVAILABLE, "members_late", text)
            }
            PlaybookError::StageSkipped(_) => Problem::invalid("stage_skipped", text),
            PlaybookError::SaltUsed(_) => Problem::invalid("salt_used", text),
            PlaybookError::OutdatedBase { .. }
            | PlaybookError::RevertsChanges { .. }
            | PlaybookError::Overwrites(_) => Problem::conflict("newer_playbook", elide_middle(text)),
            PlaybookError::RolledBack => Problem::conflict("rolled_back", text),
            PlaybookError::NotApproved { .. } => Problem::conflict("not_approved", text),
            PlaybookError::SelfApproval(_) => Problem::conflict("own_playbook", elide_middle(text)),
            PlaybookError::TooManyScheduled(_) => Problem::invalid("too_many_scheduled", text),
            PlaybookError::NotBuilt(_) | PlaybookError::SourceNotBuilt(_) => {
                Problem::invalid("not_built", text)
            }
            PlaybookError::Unknown(_) => Problem::not_found("unknown_playbook", text),
            PlaybookError::Refused(refusal) => Problem::from(refusal).with_detail(text),
            PlaybookError::NotAdmitted => Problem::from(cluster::state::Refusal::NoLeader).with_detail(text),
            PlaybookError::Unconfirmed(_) => {
                Problem::from(cluster::state::Refusal::Unconfirmed).with_detail(text)
            }
            PlaybookError::Draft(problem) => problem,
            PlaybookError::Store(error) => error.into(),
            PlaybookError::Unreadable(_) => Problem::internal("corrupt", text),
        }
    }
}
