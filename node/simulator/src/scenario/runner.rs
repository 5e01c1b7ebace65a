//! Plays a scenario's inputs on a simulator.

use super::checks::check_state;
use super::expectations::{Expectation, ExpectationKind, RecordPattern};
use super::{Action, Input, Mismatch, Report, Scenario, format_offset};
use crate::simulator::{Simulator, TURNS_MAX, TooManyTurns};
use crate::timeline::{RecordKind, Topic, decided_offers};
use engine::inputs::event::EventOutcome;
use engine::inputs::response::Presentation;
use engine::profile::audiences::{Membership, MembershipChange};
use engine::profile::tags::TagPatch;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use node_api::response::ResponseReport;
use node_api::text_reply::ReplyReport;
use node_web::error::Problem;
use playbook::base::customer_id::CustomerId;
use playbook::base::day::Day;
use playbook::base::decision_request::Delivery;
use playbook::{Name, Playbook, Timestamp, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Scenario {
    /// Runs the scenario from an empty state, with the playbook for which it was read.
    pub fn run(&self, playbook: &Arc<Playbook>) -> Report {
        self.run_with(playbook, &mut |_| {})
    }

    /// Like [`Self::run`]. Calls `intervene` before the inputs of each time, for example to activate another playbook.
    pub fn run_with(&self, playbook: &Arc<Playbook>, intervene: &mut dyn FnMut(&mut Simulator)) -> Report {
        let mut simulator = Simulator::new(PlaybookState::new(Arc::clone(playbook), self.start), self.start);
        // A round that only counts the stages changes nothing.
        let has_rounds = playbook.stage_rounds().is_some();
        let minutes = if has_rounds { playbook.daily_minutes() } else { playbook.journeys.daily_minutes() };
        simulator.schedule_rounds(minutes, self.start);
        // A scenario begins in a system that has had rounds before.
        let zone = &playbook.tenant.zone;
        let first_round = simulator.next_stage_round().map(|(_, at)| Day::from_timestamp(at, zone));
        simulator.rounds.as_of = first_round.map(|day| day.plus(-1).start(zone));
        let mut failures = Vec::new();
        if self.play(&mut simulator, intervene, &mut failures).is_ok() {
            failures.extend(self.check_records(&simulator.timeline));
        } else {
            let offset = format_offset(simulator.now, self.start);
            let message = format!(
                "stopped at {offset} after {TURNS_MAX} turns; shorten the scenario or its pauses, or end the loop in the playbook"
            );
            failures.push(Mismatch { line: self.line, message });
        }
        Report {
            failures,
            timeline: simulator.timeline.into_records(),
            turn_times: simulator.turn_times,
            scan_times: simulator.scan_times,
        }
    }

    fn play(
        &self,
        simulator: &mut Simulator,
        intervene: &mut dyn FnMut(&mut Simulator),
        failures: &mut Vec<Mismatch>,
    ) -> Result<(), TooManyTurns> {
        // The times at which the clock stops, with the states that are expected then.
        let times = self.inputs.iter().map(|input| input.at).chain([self.until]);
        let mut stops: BTreeMap<Timestamp, Vec<&Expectation>> = times.map(|at| (at, Vec::new())).collect();
        let mut expected_codes = BTreeSet::new();
        for expectation in &self.expectations {
            match &expectation.kind {
                ExpectationKind::State { at, .. } => stops.entry(*at).or_default().push(expectation),
                ExpectationKind::Records { pattern: RecordPattern::Withheld { code }, .. } => {
                    expected_codes.insert(code.as_str());
                }
                ExpectationKind::Records { .. } => {}
            }
        }

        let mut inputs = self.inputs.iter().peekable();
        for (at, expectations) in stops {
            simulator.advance_to(at)?;
            intervene(simulator);
            while let Some(input) = inputs.next_if(|input| input.at == at) {
                // A refused input fails the scenario, unless its code is expected.
                if let Err(problem) = apply_input(simulator, input)
                    && !expected_codes.contains(problem.code())
                {
                    failures.push(Mismatch { line: input.line, message: problem.to_string() });
                }
                simulator.advance_to(at)?;
            }
            failures.extend(expectations.into_iter().filter_map(|expected| check_state(expected, simulator)));
        }
        Ok(())
    }
}

fn apply_input(simulator: &mut Simulator, input: &Input) -> Result<(), Problem> {
    let customer = input.customer.as_ref();
    simulator.record(customer, RecordKind::Input(input.description.clone()));
    let result = match customer {
        Some(customer) => apply_to_customer(simulator, customer, &input.action),
        None => apply_to_all(simulator, &input.action),
    };
    result.inspect_err(|problem| {
        simulator.record(customer, RecordKind::withheld("input", problem.code(), Some("refused")));
    })
}

fn apply_to_all(simulator: &mut Simulator, action: &Action) -> Result<(), Problem> {
    match action {
        Action::Campaign(campaign) => simulator.start_campaign(campaign)?,
        Action::Pause(body) => {
            let hold = body.clone().into_hold(simulator.now)?;
            if simulator.active.holds.get(&hold.id()).is_some() {
                return Err(invalid_input(&format!("{} is already paused; resume it first", hold.id())));
            }
            Arc::make_mut(&mut simulator.active.holds).add(hold);
        }
        Action::Resume(id) => {
            let released = Arc::make_mut(&mut simulator.active.holds).release(id);
            released.ok_or_else(|| {
                invalid_input(&format!("{id} is not paused; use the scope and id of the pause"))
            })?;
        }
        Action::Gateways(behaviours) => simulator.gateways.behaviours.extend(behaviours.iter().cloned()),
        _ => unreachable!("the reader requires a customer for this action"),
    }
    Ok(())
}

fn apply_to_customer(simulator: &mut Simulator, id: &CustomerId, action: &Action) -> Result<(), Problem> {
    let command = match action {
        Action::Events(events) => Command::Events(events.clone()),
        Action::Reply { id: reply_id, text, channel } => {
            let channel = channel.clone().map_or_else(|| latest_channel(simulator, id), Ok)?;
            let report = ReplyReport {
                reply_id: reply_id.clone(),
                channel,
                text: text.clone(),
                ..ReplyReport::default()
            };
            Command::ReceiveText(Box::new(report.into_reply()?))
        }
        Action::Tags(tags) => {
            let (unset, set): (Vec<_>, Vec<_>) =
                tags.iter().cloned().partition(|(_, value)| *value == Value::Null);
            let unset = unset.into_iter().map(|(tag, _)| tag).collect();
            Command::PatchTags(TagPatch { source: "scenario".into(), as_of: None, set, unset })
        }
        Action::Consents(consents) => {
            let records = consents.iter().map(|consent| consent.clone().into_record(simulator.now));
            Command::PutConsents(records.collect::<Result<Vec<_>, _>>()?)
        }
        Action::Decision(request) => Command::Decide(Box::new((**request).clone().into_request()?)),
        Action::OrderResult { order, number, result } => Command::ReportOrder(
            result.clone().into_report(find_order(simulator, id, order.as_ref(), *number)?)?,
        ),
        Action::RemoveFromJourney(journey) => Command::LeaveJourney(Name::clone(journey)),
        Action::Lists(lists) => return change_lists(simulator, id, lists),
        Action::Response(report) => return respond(simulator, id, report),
        Action::AddAlias(alias) => return Ok(simulator.add_alias(id, alias)?),
        Action::RetireAlias(alias) => {
            let was_linked = simulator.retire_alias(id, alias)?;
            return was_linked.then_some(()).ok_or_else(|| {
                invalid_input("the customer has no such alias or address; add it to aliases")
            });
        }
        _ => return apply_to_all(simulator, action),
    };
    let Reply::Events(outcomes) = simulator.call(id, command)? else { return Ok(()) };
    for outcome in outcomes {
        match outcome {
            EventOutcome::Accepted | EventOutcome::Unmatched { .. } => {}
            EventOutcome::Duplicate => simulator
                .record(Some(id), RecordKind::withheld("event", "duplicate", Some("its id was seen before"))),
            EventOutcome::Rejected(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn change_lists(simulator: &mut Simulator, id: &CustomerId, lists: &[(Name, bool)]) -> Result<(), Problem> {
    for (list, joins) in lists {
        let change = if *joins { MembershipChange::Add(1) } else { MembershipChange::RemoveBefore(i64::MAX) };
        let reply =
            simulator.call(id, Command::SetMembership(Membership { audience: Name::clone(list), change }))?;
        if matches!(reply, Reply::Membership { matched: false, .. }) {
            return Err(invalid_input(
                "a list takes only stored customers; give the customer a tag or a consent",
            ));
        }
    }
    Ok(())
}

/// Responds to the latest message or decision that fits. Like a node, looks up a decision that the customer's state no longer has.
fn respond(simulator: &mut Simulator, id: &CustomerId, report: &ResponseReport) -> Result<(), Problem> {
    let fits = |channel: &Name, offer: &Name| {
        report.channel.as_ref().is_none_or(|wanted| wanted == channel)
            && report.offer.as_deref().is_none_or(|wanted| *wanted == **offer)
    };
    let target = latest_presentations(simulator, id).find_map(|record| match record {
        RecordKind::Message(message) if fits(&message.channel, &message.offer) => {
            Some((ResponseReport { contact_id: Some(message.contact_id.clone()), ..report.clone() }, None))
        }
        RecordKind::Decision(logged)
            if matches!(logged.request.delivery, Delivery::Caller | Delivery::Prefetch) =>
        {
            let item =
                logged.decision.items.iter().find(|item| fits(&logged.decision.channel, &item.offer))?;
            let decision_id = Some(logged.decision.decision_id.clone());
            Some((
                ResponseReport { decision_id, offer: Some(item.offer.to_string()), ..report.clone() },
                Some(logged.clone()),
            ))
        }
        _ => None,
    });
    let (report, logged) = target.ok_or_else(|| {
        invalid_input("nothing that fits this response was sent or shown; correct its offer, channel or time")
    })?;
    let mut response = report.into_response()?;
    let reply = simulator.call(id, Command::Respond(response.clone()))?;
    if let (Reply::DecisionNotRemembered { .. }, Some(logged)) = (reply, logged) {
        response.shown = Some(decided_offers(&logged));
        response.presentation = Some(Presentation::from(&*logged));
        simulator.call(id, Command::Respond(response))?;
    }
    Ok(())
}

fn latest_channel(simulator: &Simulator, id: &CustomerId) -> Result<Name, Problem> {
    let channel = latest_presentations(simulator, id).find_map(|record| match record {
        RecordKind::Message(message) => Some(Name::clone(&message.channel)),
        _ => None,
    });
    channel.ok_or_else(|| {
        invalid_input("no message was sent before this reply; correct its time, or add channel")
    })
}

/// The id of the order with this number, or else of the oldest open one, or else of the latest.
fn find_order(
    simulator: &Simulator,
    id: &CustomerId,
    name: Option<&Name>,
    number: Option<usize>,
) -> Result<String, Problem> {
    let timeline = &simulator.timeline;
    let customer = simulator.customer(id);
    let positions = timeline.positions(Some(customer.customer_id()), Topic::Order(name.cloned()));
    let order_at = |position: &usize| timeline.order_at(*position);
    let order = match number {
        Some(number) => positions.get(number - 1).and_then(order_at),
        None => timeline
            .open_orders(customer.customer_id())
            .find(|order| name.is_none_or(|name| *name == order.order))
            .or_else(|| positions.last().and_then(order_at)),
    };
    order.map(|order| order.key.to_string()).ok_or_else(|| {
        invalid_input("no such order was sent before this result; correct its order, number or time")
    })
}

/// The customer's messages and decisions, newest first.
fn latest_presentations<'a>(
    simulator: &'a Simulator,
    id: &CustomerId,
) -> impl Iterator<Item = &'a RecordKind> + use<'a> {
    simulator.timeline.about(simulator.customer(id).customer_id(), Topic::Presentation).rev()
}

fn invalid_input(detail: &str) -> Problem {
    Problem::bad_request("bad_request", detail)
}
