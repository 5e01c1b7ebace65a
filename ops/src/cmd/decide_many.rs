//! Asking a node for the decisions of a page of customers, many at once and at a bounded rate: what campaign runs and exports share.
//!
//! One customer who can't be decided ends nothing: the run goes on and names it. Whatever else goes wrong ends the page, which is
//! asked again as a whole. Leaves out what a decision counts as.

use crate::client::{CallError, Client, TypedResponse};
use crate::error::Failure;
use actors::serving::rate_limiter::RateLimiter;
use node_api::decision::{DecisionAnswer, DecisionQuestion};
use node_api::problem::ProblemAnswer;
use node_api::url::customer_path;
use parking_lot::{Mutex, MutexGuard};
use serde_json::json;
use std::thread;
use std::time::Duration;
use tokio::time::Instant;

/// Enough concurrency for a few thousand customers per second, without crowding out other callers.
const IN_FLIGHT_MAX: usize = 16;
/// So many customers of whom none can be decided say that something else is wrong than they.
const HOPELESS: usize = 10;
/// What a node that stood still has missed is asked for after it, as far as it is of the last second.
const CATCH_UP: Duration = Duration::from_secs(1);

/// What the node said when it was asked for a decision.
#[derive(Debug)]
pub enum DecideOutcome {
    /// It decided.
    Decided(Box<TypedResponse<DecisionAnswer>>),
    /// The question is not for this customer.
    Refused(Box<ProblemAnswer>),
    /// It could not decide for this customer, and would not next time.
    Failed(Box<ProblemAnswer>),
}

impl DecideOutcome {
    /// A line that names the customer, unless there is a decision.
    pub fn reject(&self, customer: &str) -> Option<String> {
        let (DecideOutcome::Refused(problem) | DecideOutcome::Failed(problem)) = self else { return None };
        Some(format!("{}\n", json!({"customer": customer, "code": problem.code, "detail": problem.detail})))
    }
}

/// Requests a decision for each customer, and returns the results in order.
///
/// Stops at the first error that is not specific to a customer, such as an unreachable node or an invalid request.
pub fn decide_all(
    client: &Client,
    rate_limit: &RateLimit,
    customers: &[String],
    question: impl Fn(&str) -> DecisionQuestion + Sync,
) -> Result<Vec<DecideOutcome>, Failure> {
    let left = Mutex::new(customers.iter().enumerate());
    let ask_some = || {
        let mut answers = Vec::new();
        loop {
            let Some((place, customer)) = locked(&left).next() else { return Ok(answers) };
            rate_limit.wait();
            let heard = client.post(&customer_path(customer, "/decisions"), &question(customer));
            match outcome_of(heard) {
                Ok(answer) => answers.push((place, answer)),
                Err(error) => {
                    locked(&left).by_ref().for_each(drop);
                    return Err(error);
                }
            }
        }
    };
    let asked: Result<Vec<Vec<_>>, CallError> = thread::scope(|scope| {
        let threads: Vec<_> =
            (0..IN_FLIGHT_MAX.min(customers.len())).map(|_| scope.spawn(ask_some)).collect();
        threads.into_iter().map(|one| one.join().expect("asking does not panic")).collect()
    });
    let mut answers: Vec<(usize, DecideOutcome)> = asked?.into_iter().flatten().collect();
    answers.sort_unstable_by_key(|(place, _)| *place);
    let answers: Vec<DecideOutcome> = answers.into_iter().map(|(_, answer)| answer).collect();
    match common_failure(&answers) {
        Some(problem) => Err(Failure::Failed(format!(
            "the decisions for all {} customers failed: {problem}. Check the node and start the run \
             again: it resumes here",
            answers.len()
        ))),
        None => Ok(answers),
    }
}

fn outcome_of(heard: Result<TypedResponse<DecisionAnswer>, CallError>) -> Result<DecideOutcome, CallError> {
    match heard {
        Ok(decision) => Ok(DecideOutcome::Decided(Box::new(decision))),
        Err(CallError::Refused(problem)) if problem.status == 422 => Ok(DecideOutcome::Refused(problem)),
        Err(CallError::Refused(problem)) if problem.status == 500 => Ok(DecideOutcome::Failed(problem)),
        Err(error) => Err(error),
    }
}

/// Why nobody could be decided, if it was so for enough of them.
fn common_failure(answers: &[DecideOutcome]) -> Option<&ProblemAnswer> {
    let failed = answers.iter().map_while(|answer| match answer {
        DecideOutcome::Failed(problem) => Some(&**problem),
        DecideOutcome::Decided(_) | DecideOutcome::Refused(_) => None,
    });
    let failed: Vec<&ProblemAnswer> = failed.collect();
    (failed.len() == answers.len() && failed.len() >= HOPELESS).then(|| failed[0])
}

/// Keeps a bounded rate for all who ask together.
pub struct RateLimit {
    began: Instant,
    per_second: f64,
    limiter: RateLimiter,
}

impl RateLimit {
    /// So many in a second at most.
    pub fn of(per_second: u32) -> Self {
        let per_second = f64::from(per_second.max(1));
        RateLimit { began: Instant::now(), per_second, limiter: RateLimiter::new(CATCH_UP) }
    }

    /// Waits until the next one may be asked.
    pub fn wait(&self) {
        thread::sleep(self.limiter.reserve(self.began.elapsed(), self.per_second));
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::TcpListener;
    use std::sync::Arc;

    /// A node that can't decide for `bad`, and breaks off the first call for `cut`.
    fn node(listener: &TcpListener, calls: &Mutex<Vec<String>>) -> std::io::Result<()> {
        loop {
            let (stream, _) = listener.accept()?;
            let mut lines = BufReader::new(stream);
            let (mut first, mut line, mut length) = (String::new(), String::new(), 0);
            lines.read_line(&mut first)?;
            while line != "\r\n" {
                line.clear();
                lines.read_line(&mut line)?;
                if let Some(bytes) = line.to_lowercase().strip_prefix("content-length:") {
                    length = bytes.trim().parse().unwrap_or(0);
                }
            }
            lines.read_exact(&mut vec![0; length])?;
            let whose = first.split('/').nth(3).unwrap_or_default().to_owned();
            let is_cut = whose == "cut" && !locked(calls).contains(&whose);
            locked(calls).push(whose.clone());
            if is_cut {
                continue;
            }
            let (status, body) = match &*whose {
                "bad" => (500, r#"{"code":"corrupt","detail":"unreadable"}"#.to_owned()),
                whose => (200, json!(fixture::<DecisionAnswer>(json!({"customer": whose}))).to_string()),
            };
            let head = format!("HTTP/1.1 {status} So\r\nconnection: close\r\ncontent-length: {}", body.len());
            write!(lines.get_mut(), "{head}\r\n\r\n{body}")?;
        }
    }

    #[test]
    fn a_call_that_breaks_off_is_repeated_and_one_who_cannot_be_decided_ends_nothing() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let server = format!("http://{}", listener.local_addr().expect("an address"));
        let calls = Arc::new(Mutex::new(Vec::new()));
        let heard = Arc::clone(&calls);
        thread::spawn(move || node(&listener, &heard));
        let client = Client::new(&server).with_reconnects().expect("somebody is there");
        let customers = ["ann", "bad", "cut", "dee"].map(str::to_owned);
        let answers = decide_all(&client, &RateLimit::of(1_000), &customers, |_| DecisionQuestion::default())
            .expect("answers");
        let told = |answer: &DecideOutcome| match answer {
            DecideOutcome::Decided(decision) => decision.customer.clone(),
            DecideOutcome::Refused(problem) | DecideOutcome::Failed(problem) => problem.code.clone(),
        };
        assert_eq!(answers.iter().map(told).collect::<Vec<_>>(), ["ann", "corrupt", "cut", "dee"]);
        assert_eq!(locked(&calls).iter().filter(|whose| *whose == "cut").count(), 2);
    }

    #[test]
    fn one_who_cannot_be_decided_is_named_and_only_many_in_a_row_mean_something_else() {
        let problem =
            |status| Box::new(ProblemAnswer { status, code: "corrupt".into(), ..ProblemAnswer::default() });
        let failed =
            |count: usize| (0..count).map(|_| DecideOutcome::Failed(problem(500))).collect::<Vec<_>>();
        let check = |answers: &[DecideOutcome], expected: bool| {
            assert_eq!(common_failure(answers).is_some(), expected, "{answers:?}");
        };
        check(&[], false);
        check(&failed(HOPELESS - 1), false);
        check(&failed(HOPELESS), true);
        let mut mixed = failed(HOPELESS);
        mixed.push(DecideOutcome::Refused(problem(422)));
        check(&mixed, false);
        let told = outcome_of(Err(CallError::Refused(problem(500)))).expect("of this customer");
        assert_eq!(
            told.reject("ann").expect("a line"),
            "{\"code\":\"corrupt\",\"customer\":\"ann\",\"detail\":\"\"}\n"
        );
        assert!(outcome_of(Err(CallError::Refused(problem(400)))).is_err(), "the question is wrong for all");
    }
}
