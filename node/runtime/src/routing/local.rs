//! Passes calls for local customers to the region and awaits the results.
//!
//! Ownership is not checked here: the region rejects calls for shards that it does not own.

use crate::call_error::CallError;
use actors::serving::call::{CallResponse, CustomerCall};
use actors::serving::error::TurnError;
use actors::serving::region::Region;
use actors::serving::region::batch::CallBatch;
use cluster::Epoch;
use learning::active::ActivePlaybook;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// This node's region and its active playbook.
pub(super) struct LocalRegion {
    pub region: Region,
    pub playbook: ActivePlaybook,
}

impl LocalRegion {
    /// Serves one call that was routed at `epoch`. A turn that has started may exceed the deadline, and is awaited for up to `grace`
    /// longer.
    pub async fn serve_call(
        &self,
        call: CustomerCall,
        epoch: Epoch,
        grace: Duration,
    ) -> Result<CallResponse, CallError> {
        let hard_deadline = call.deadline + grace;
        match timeout_at(hard_deadline, self.region.call_with_epoch(call, epoch)).await {
            Ok(response) => Ok(response?),
            Err(_) => Err(unfinished_turn()),
        }
    }

    /// Like [`LocalRegion::serve_call`], for a batch. Responses are in call order.
    pub async fn serve_batch(
        &self,
        calls: CallBatch,
        deadline: Instant,
        grace: Duration,
    ) -> Vec<Result<CallResponse, CallError>> {
        let count = calls.len();
        match timeout_at(deadline + grace, self.region.call_batch(calls)).await {
            Ok(responses) => {
                responses.into_iter().map(|response| response.map_err(CallError::from)).collect()
            }
            Err(_) => (0..count).map(|_| Err(unfinished_turn())).collect(),
        }
    }
}

fn unfinished_turn() -> CallError {
    TurnError::MaybeApplied("the turn started but did not finish in time".into()).into()
}
