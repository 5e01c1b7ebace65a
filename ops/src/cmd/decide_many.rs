//! Requests decisions for a page of customers, concurrently and under a rate limit.
//!
//! A failure that is specific to one customer is reported, and the run continues. Any other error aborts the page, which is then retried as
//! a whole. Callers count the outcomes.

use crate::client::{CallError, Client, TypedResponse};
use crate::error::Failure;
use actors::serving::rate_limiter::RateLimiter;
use node_api::decision::{DecisionAnswer, DecisionQuestion};
use node_api::problem::ProblemAnswer;
use node_api::url::customer_path;
use parking_lot::Mutex;
use serde_json::json;
use std::thread;
use std::time::Duration;
use tokio::time::Instant;

/// Enough concurrency for a few thousand customers per second, without crowding out other callers.
const IN_FLIGHT_MAX: usize = 16;
/// If a page has at least this many customers and all of them fail, the node is assumed to be at fault.
const SYSTEMIC_FAILURE_MIN: usize = 10;
/// After a stall, the rate limiter catches up on at most this much lost time.
const CATCH_UP_MAX: Duration = Duration::from_secs(1);

/// The result of one decision request.
#[derive(Debug)]
pub enum DecideOutcome {
    Decided(Box<TypedResponse<DecisionAnswer>>),
    /// The request is not valid for this customer (HTTP 422).
    Refused(Box<ProblemAnswer>),
    /// The decision failed for this customer, and a retry would fail too (HTTP 500).
    Failed(Box<ProblemAnswer>),
}

impl DecideOutcome {
    /// The line for the rejects file, or `None` if there is a decision.
    pub fn reject_line(&self, customer: &str) -> Option<String> {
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
    build_request: impl Fn(&str) -> DecisionQuestion + Sync,
) -> Result<Vec<DecideOutcome>, Failure> {
    let remaining = Mutex::new(customers.iter().enumerate());
    let worker = || {
        let mut outcomes = Vec::new();
        loop {
            let Some((ix, customer)) = remaining.lock().next() else { return Ok(outcomes) };
            rate_limit.wait();
            let response = client.post(&customer_path(customer, "/decisions"), &build_request(customer));
            match classify_response(response) {
                Ok(outcome) => outcomes.push((ix, outcome)),
                Err(error) => {
                    remaining.lock().by_ref().for_each(drop);
                    return Err(error);
                }
            }
        }
    };
    let results: Result<Vec<Vec<_>>, CallError> = thread::scope(|scope| {
        let threads: Vec<_> = (0..IN_FLIGHT_MAX.min(customers.len())).map(|_| scope.spawn(worker)).collect();
        threads.into_iter().map(|handle| handle.join().expect("workers do not panic")).collect()
    });
    let mut outcomes: Vec<(usize, DecideOutcome)> = results?.into_iter().flatten().collect();
    outcomes.sort_unstable_by_key(|(ix, _)| *ix);
    let outcomes: Vec<DecideOutcome> = outcomes.into_iter().map(|(_, outcome)| outcome).collect();
    match common_failure(&outcomes) {
        Some(problem) => Err(Failure::Failed(format!(
            "the decisions for all {} customers failed: {problem}. Check the node and start the run \
             again: it resumes here",
            outcomes.len()
        ))),
        None => Ok(outcomes),
    }
}

fn classify_response(
    response: Result<TypedResponse<DecisionAnswer>, CallError>,
) -> Result<DecideOutcome, CallError> {
    match response {
        Ok(decision) => Ok(DecideOutcome::Decided(Box::new(decision))),
        Err(CallError::Refused(problem)) if problem.status == 422 => Ok(DecideOutcome::Refused(problem)),
        Err(CallError::Refused(problem)) if problem.status == 500 => Ok(DecideOutcome::Failed(problem)),
        Err(error) => Err(error),
    }
}

/// Returns the first problem if all customers failed and there are at least `SYSTEMIC_FAILURE_MIN` of them.
fn common_failure(outcomes: &[DecideOutcome]) -> Option<&ProblemAnswer> {
    let failed = outcomes.iter().map_while(|outcome| match outcome {
        DecideOutcome::Failed(problem) => Some(&**problem),
        DecideOutcome::Decided(_) | DecideOutcome::Refused(_) => None,
    });
    let failed: Vec<&ProblemAnswer> = failed.collect();
    (failed.len() == outcomes.len() && failed.len() >= SYSTEMIC_FAILURE_MIN).then(|| failed[0])
}

/// A blocking rate limiter, shared by all worker threads.
pub struct RateLimit {
    started_at: Instant,
    per_second: f64,
    limiter: RateLimiter,
}

impl RateLimit {
    pub fn new(per_second: u32) -> Self {
        let per_second = f64::from(per_second.max(1));
        RateLimit { started_at: Instant::now(), per_second, limiter: RateLimiter::new(CATCH_UP_MAX) }
    }

    /// Blocks until the next request is allowed.
    pub fn wait(&self) {
        thread::sleep(self.limiter.reserve(self.started_at.elapsed(), self.per_second));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::TcpListener;
    use std::sync::Arc;

    /// A mock node that fails the decision for customer `bad`, and drops the connection on the first call for `cut`.
    fn run_mock_node(listener: &TcpListener, calls: &Mutex<Vec<String>>) -> std::io::Result<()> {
        loop {
            let (stream, _) = listener.accept()?;
            let mut reader = BufReader::new(stream);
            let mut request_line = String::new();
            let mut line = String::new();
            let mut length = 0;
            reader.read_line(&mut request_line)?;
            while line != "\r\n" {
                line.clear();
                reader.read_line(&mut line)?;
                if let Some(bytes) = line.to_lowercase().strip_prefix("content-length:") {
                    length = bytes.trim().parse().unwrap_or(0);
                }
            }
            reader.read_exact(&mut vec![0; length])?;
            let customer = request_line.split('/').nth(3).unwrap_or_default().to_owned();
            let should_disconnect = customer == "cut" && !calls.lock().contains(&customer);
            calls.lock().push(customer.clone());
            if should_disconnect {
                continue;
            }
            let (status, body) = match &*customer {
                "bad" => (500, r#"{"code":"corrupt","detail":"unreadable"}"#.to_owned()),
                customer => {
                    (200, json!(fixture::<DecisionAnswer>(json!({"customer": customer}))).to_string())
                }
            };
            let head = format!("HTTP/1.1 {status} So\r\nconnection: close\r\ncontent-length: {}", body.len());
            write!(reader.get_mut(), "{head}\r\n\r\n{body}")?;
        }
    }

    #[test]
    fn retries_broken_calls_and_continues_after_a_failed_customer() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let server = format!("http://{}", listener.local_addr().expect("an address"));
        let calls = Arc::new(Mutex::new(Vec::new()));
        let received = Arc::clone(&calls);
        thread::spawn(move || run_mock_node(&listener, &received));
        let client = Client::new(&server).with_reconnects().expect("the mock node is reachable");
        let customers = ["ann", "bad", "cut", "dee"].map(str::to_owned);
        let outcomes =
            decide_all(&client, &RateLimit::new(1_000), &customers, |_| DecisionQuestion::default())
                .expect("the page completes");
        let describe = |outcome: &DecideOutcome| match outcome {
            DecideOutcome::Decided(decision) => decision.customer.clone(),
            DecideOutcome::Refused(problem) | DecideOutcome::Failed(problem) => problem.code.clone(),
        };
        assert_eq!(outcomes.iter().map(describe).collect::<Vec<_>>(), ["ann", "corrupt", "cut", "dee"]);
        assert_eq!(calls.lock().iter().filter(|customer| *customer == "cut").count(), 2);
    }

    #[test]
    fn single_failure_is_reported_and_many_failures_abort() {
        let problem =
            |status| Box::new(ProblemAnswer { status, code: "corrupt".into(), ..ProblemAnswer::default() });
        let failed =
            |count: usize| (0..count).map(|_| DecideOutcome::Failed(problem(500))).collect::<Vec<_>>();
        let check = |outcomes: &[DecideOutcome], expected: bool| {
            assert_eq!(common_failure(outcomes).is_some(), expected, "{outcomes:?}");
        };
        check(&[], false);
        check(&failed(SYSTEMIC_FAILURE_MIN - 1), false);
        check(&failed(SYSTEMIC_FAILURE_MIN), true);
        let mut mixed = failed(SYSTEMIC_FAILURE_MIN);
        mixed.push(DecideOutcome::Refused(problem(422)));
        check(&mixed, false);
        let outcome = classify_response(Err(CallError::Refused(problem(500))))
            .expect("the failure affects only this customer");
        assert_eq!(
            outcome.reject_line("ann").expect("a line"),
            "{\"code\":\"corrupt\",\"customer\":\"ann\",\"detail\":\"\"}\n"
        );
        assert!(
            classify_response(Err(CallError::Refused(problem(400)))).is_err(),
            "an invalid request should abort the page"
        );
    }
}
