//! Calls for customers of this node: handed to the region, and waited for.
//!
//! Leaves out whose a customer is: the region refuses calls for shards that it does not own.

use crate::call_error::CallError;
use actors::serving::call::{CallResponse, CustomerCall};
use actors::serving::error::TurnError;
use actors::serving::region::Region;
use actors::serving::region::batch::CallBatch;
use cluster::Epoch;
use learning::active::ActivePlaybook;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The region of this node, and the playbook by which it serves.
pub(super) struct LocalRegion {
    pub region: Region,
    pub playbook: ActivePlaybook,
}

impl LocalRegion {
    /// Serves one call that was routed by `epoch`. A turn that has begun may outlive the deadline: it is
    /// waited for `patience` longer at most.
    pub async fn serve_call(
        &self,
        call: CustomerCall,
        epoch: Epoch,
        patience: Duration,
    ) -> Result<CallResponse, CallError> {
        let last_moment = call.deadline + patience;
        match timeout_at(last_moment, self.region.call_with_epoch(call, epoch)).await {
            Ok(answer) => Ok(answer?),
            Err(_) => Err(unfinished_turn()),
        }
    }

    /// Serves many calls together, each as [`LocalRegion::serve_call`] does. Answers come in the order of the
    /// calls.
    pub async fn serve_batch(
        &self,
        calls: CallBatch,
        deadline: Instant,
        patience: Duration,
    ) -> Vec<Result<CallResponse, CallError>> {
        let count = calls.len();
        match timeout_at(deadline + patience, self.region.call_batch(calls)).await {
            Ok(answers) => answers.into_iter().map(|answer| answer.map_err(CallError::from)).collect(),
            Err(_) => (0..count).map(|_| Err(unfinished_turn())).collect(),
        }
    }
}

fn unfinished_turn() -> CallError {
    TurnError::MaybeApplied("the turn started but did not finish in time".into()).into()
}
