//! A campaign run for the simulator: the real schedule, audience and budget, with rounds that take no time.

use crate::audience::{BELOW_CUTOFF, Member, Selection, Selector, validate_spec};
use crate::http::{spec_and_settings, validate_definition};
use crate::ranking;
use crate::run::{CampaignRun, RunEnd, RunState, RunStep};
use engine::policy::holds;
use engine::sending::campaign::OVER_BUDGET;
use engine::state::Customer;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use node_api::campaign::CampaignBody;
use node_web::error::Problem;
use node_web::scan::ScanCounters;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::hold::{Holds, RunDeadline};
use playbook::{Rule, Timestamp};
use std::sync::Arc;

/// The customers that a simulated run works on.
pub trait Population {
    /// Copies of all customers, in the order in which they are evaluated.
    fn customers(&self) -> Vec<Customer>;
    /// Runs a turn.
    fn apply(&mut self, customer: &CustomerId, command: &Command) -> Reply;
    /// Records the reason code for a customer about whom the run makes no decision.
    fn record_skipped(&mut self, customer: &CustomerId, run: &str, code: &str);
}

pub struct SimulatedRun {
    run: CampaignRun,
    rule: Option<Arc<Rule>>,
    /// The holds under which a turn interrupted the pass. It is repeated when they change.
    interrupted_by: Option<Arc<Holds>>,
}

impl SimulatedRun {
    /// Validates a campaign as `POST /v1/campaigns` does.
    pub fn new(body: &CampaignBody, active: &PlaybookState, now: Timestamp) -> Result<Self, Problem> {
        let definition = validate_definition(body.targeting()?, active)?;
        let (spec, settings) = spec_and_settings(body, definition, active)?;
        let run = CampaignRun::new(body.run.clone(), spec, settings, now);
        run.settings.check()?;
        let rule = validate_spec(&run.spec, &active.playbook)
            .map_err(|detail| Problem::invalid("bad_campaign", detail))?;
        Ok(SimulatedRun { run, rule, interrupted_by: None })
    }

    pub fn name(&self) -> &str {
        &self.run.run
    }

    /// The time after which the run's messages are no longer sent.
    pub fn deadline(&self) -> Option<RunDeadline> {
        self.run.deadline()
    }

    /// When to call [`SimulatedRun::run_pass`] next; `None` if the run is over or held.
    pub fn due_at(&self, active: &PlaybookState, now: Timestamp) -> Option<Timestamp> {
        let is_held = self.run.blocking_hold(&active.holds, &active.playbook).is_some()
            || self.interrupted_by.as_ref() == Some(&active.holds);
        match self.run.next_step(now, &active.playbook) {
            _ if is_held => None,
            RunStep::Evaluate => Some(now),
            RunStep::Wait(at) => Some(at),
            RunStep::End(_) | RunStep::Over => None,
        }
    }

    /// Makes one pass over all customers, if one is due.
    pub fn run_pass(&mut self, population: &mut dyn Population, active: &PlaybookState, now: Timestamp) {
        if self.due_at(active, now) != Some(now) {
            return;
        }
        if self.run.pass.is_none() {
            self.run.begin_round();
        }
        self.interrupted_by = None;
        let selector = Selector {
            run: Arc::new(self.run.clone()),
            rule: self.rule.clone(),
            active: PlaybookState { holds: Arc::default(), ..active.clone() },
            now,
        };
        let mut histogram = ScanCounters::new();
        for customer in population.customers() {
            let id = customer.customer_id().clone();
            let skip_code = match selector.examine(customer) {
                None => None,
                Some(Selection::NoConsent) => Some("not_looked_at".to_owned()),
                Some(Selection::Skipped(code)) => Some(code),
                Some(Selection::Member(member)) => self.evaluate(&member, population),
                Some(Selection::Ranked(forecast)) => {
                    ranking::record(&mut histogram, forecast.priority.unwrap_or(0.0), forecast.parts);
                    None
                }
            };
            let Some(code) = skip_code else { continue };
            population.record_skipped(&id, &self.run.run, &code);
            if code == holds::CODE {
                self.interrupted_by = Some(Arc::clone(&active.holds));
            }
        }
        if self.interrupted_by.is_none()
            && let Some(pass) = self.run.pass.take()
        {
            self.run.advance_after(pass, &histogram, now, &active.playbook.tenant.zone);
        }
    }

    /// Returns the reason code if the customer's turn refused the run's command.
    fn evaluate(&mut self, member: &Member, population: &mut dyn Population) -> Option<String> {
        if self.run.state == RunState::Ended {
            return Some(OVER_BUDGET.to_owned());
        }
        let customer = &member.ids[0];
        let request_id = Some(self.run.request_id(customer.as_str()));
        let command = match self.run.journey_entry() {
            Some(entry) => Command::EnterJourney(Box::new(entry)),
            None => Command::Decide(Box::new(DecisionRequest { request_id, ..self.run.request(member) })),
        };
        match population.apply(customer, &command) {
            Reply::RunDecision { parts, .. } => {
                self.run.counts.parts += u64::from(parts);
                None
            }
            Reply::JourneyEntered { refusal_code } => refusal_code,
            Reply::Refused(refusal) if refusal.code != OVER_BUDGET => Some(refusal.code.to_owned()),
            Reply::Refused(_) if member.is_marginal => Some(BELOW_CUTOFF.to_owned()),
            Reply::Refused(_) => {
                self.run.end(RunEnd::Budget);
                Some(OVER_BUDGET.to_owned())
            }
            _ => None,
        }
    }
}
