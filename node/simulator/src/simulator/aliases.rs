//! Runs the node's identity protocols on the simulator's entries. Their futures never wait.

use super::Simulator;
use actors::serving::call::CallResponse;
use actors::serving::error::TurnError;
use actors::serving::identity::{self, EntryRequest, EntryRouter};
use engine::turn::{Command, Reply};
use futures_util::FutureExt;
use playbook::Timestamp;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::IdentityReply;
use std::cell::RefCell;
use std::sync::Arc;

impl Simulator {
    /// Applies a command to the customer with this id or alias.
    pub fn call(&mut self, id: &CustomerId, command: Command) -> Result<Reply, CommandError> {
        let router = Router(RefCell::new(self));
        match complete(identity::call(&router, id, Arc::new(command)))?.reply {
            Reply::Refused(error) => Err(error),
            reply => Ok(reply),
        }
    }

    pub fn add_alias(&mut self, customer: &CustomerId, alias: &CustomerId) -> Result<(), CommandError> {
        let router = Router(RefCell::new(self));
        complete(identity::add_alias(&router, customer, alias, None))?.map(drop)
    }

    /// Returns whether the customer had the alias, as an id or as an address.
    pub fn retire_alias(&mut self, customer: &CustomerId, alias: &CustomerId) -> Result<bool, CommandError> {
        let router = Router(RefCell::new(self));
        let outcome = complete(identity::retire_alias(&router, customer, alias, Timestamp::MAX))??;
        Ok(outcome.applied || outcome.response.reply == Reply::Identity(IdentityReply::Done))
    }
}

struct Router<'a>(RefCell<&'a mut Simulator>);

impl EntryRouter for Router<'_> {
    type Error = TurnError;

    async fn run_turn(&self, request: EntryRequest) -> Result<CallResponse, TurnError> {
        let reply = Simulator::run_turn(
            &mut self.0.borrow_mut(),
            &request.customer,
            &request.command,
            request.via.as_ref(),
        );
        Ok(CallResponse {
            customer: request.customer,
            reply,
            revision: 0,
            is_new_customer: false,
            shard: 0,
            epoch: 0,
        })
    }
}

fn complete<T>(protocol: impl Future<Output = Result<T, TurnError>>) -> Result<T, CommandError> {
    let result = protocol.now_or_never().expect("simulated turns are synchronous");
    result.map_err(|error| CommandError { code: "internal", detail: error.to_string() })
}
