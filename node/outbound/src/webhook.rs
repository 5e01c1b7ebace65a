//! Posts to webhooks, and classifies the HTTP responses of channels and feeds.
//!
//! `idempotency-key` is the contact's id: a gateway that receives a key again must not send again.

use crate::http_client::{HeaderMap, HttpClient, HttpError, Request, RequestLimits};
use crate::message_headers::DeliveryAttempt;
use engine::sending::dispatch_report::DispatchResult;
use playbook::base::timestamp::Timestamp;
use std::time::Duration;

/// The longest wait that a gateway may ask for: one hour.
const RETRY_AFTER_S_MAX: i64 = 3_600;
/// The maximum number of response body bytes to read. After a longer body, the connection is not reused.
pub(crate) const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// Posts once. Returns the result and the response body.
pub(crate) async fn send(
    client: &HttpClient,
    url: &str,
    timeout: Duration,
    attempt: &DeliveryAttempt<'_>,
) -> (DispatchResult, Vec<u8>) {
    let request =
        attempt.http_headers().fold(Request::post(url), |request, (name, value)| request.header(name, value));
    match client
        .send(request, attempt.body, RequestLimits { timeout, body_bytes_max: RESPONSE_BYTES_MAX })
        .await
    {
        // The status decides, even if the body is incomplete.
        Ok(response) => {
            (classify_status(response.status.as_u16(), &response.headers, attempt.now), response.body)
        }
        Err(error) => (classify_error(&error), Vec::new()),
    }
}

/// Classifies an HTTP status. Configuration errors (wrong address or secret) are retried, since an operator can fix them.
pub fn classify_status(status: u16, headers: &HeaderMap, now: Timestamp) -> DispatchResult {
    let reason = format!("the gateway answered {status}");
    match status {
        200..=299 => DispatchResult::Sent,
        300..=399 | 401 | 403 | 404 | 405 | 407 | 408 | 425 | 429 | 503 => {
            DispatchResult::NotSent { reason, not_before: retry_after(headers, now) }
        }
        // 409 means that a request with this idempotency key is still in progress.
        409 | 500..=599 => DispatchResult::Doubtful { reason },
        _ => DispatchResult::Refused { reason },
    }
}

/// Parses `Retry-After` as seconds. The date form is not supported.
pub fn retry_after(headers: &HeaderMap, now: Timestamp) -> Option<Timestamp> {
    let seconds: i64 = headers.get("retry-after")?.to_str().ok()?.trim().parse().ok()?;
    Some(now.plus_ms(seconds.clamp(0, RETRY_AFTER_S_MAX) * 1000))
}

/// Classifies a request error. Without a connection, the message was definitely not sent.
pub fn classify_error(error: &HttpError) -> DispatchResult {
    let not_sent = |reason| DispatchResult::NotSent { reason, not_before: None };
    let maybe_sent = |reason| DispatchResult::Doubtful { reason };
    match error {
        HttpError::InvalidRequest(_) => not_sent(error.to_string()),
        HttpError::NoConnection(cause) => not_sent(format!("no connection to the gateway: {cause}")),
        HttpError::TimedOut => maybe_sent("the gateway did not answer in time".to_owned()),
        HttpError::Interrupted(cause) => {
            maybe_sent(format!("the connection to the gateway was interrupted: {cause}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authorities::CertificateAuthorities;
    use crate::message_headers::JSON;
    use crate::proxy::Proxies;
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    const SHORT_TIMEOUT: Duration = Duration::from_millis(300);
    const LONG_TIMEOUT: Duration = Duration::from_secs(5);

    #[test]
    fn the_status_determines_the_dispatch_result() {
        let check = |status: u16, expected: &str| {
            let outcome = match classify_status(status, &HeaderMap::new(), Timestamp::from_ms(0)) {
                DispatchResult::Sent => "sent",
                DispatchResult::NotSent { .. } => "not sent",
                DispatchResult::Doubtful { .. } => "doubtful",
                DispatchResult::Refused { .. } => "refused",
            };
            assert_eq!(outcome, expected, "{status}");
        };
        [200, 202, 204].iter().for_each(|status| check(*status, "sent"));
        [301, 401, 404, 429, 503].iter().for_each(|status| check(*status, "not sent"));
        [409, 500, 502, 504].iter().for_each(|status| check(*status, "doubtful"));
        [400, 410, 413, 422].iter().for_each(|status| check(*status, "refused"));
    }

    #[test]
    fn retry_after_is_honoured_up_to_a_limit() {
        let check = |header: &str, expected: Option<i64>| {
            let mut headers = HeaderMap::new();
            headers.insert("retry-after", header.parse().expect("a header"));
            assert_eq!(retry_after(&headers, Timestamp::from_ms(0)).map(Timestamp::ms), expected, "{header}");
        };
        check("7", Some(7_000));
        check("999999999", Some(3_600_000));
        check("-5", Some(0));
        check("Wed, 21 Oct 2026 07:28:00 GMT", None);
    }

    /// Starts a server that passes each connection to `serve`, and returns its address.
    fn spawn_server(serve: impl Fn(TcpStream) + Send + 'static) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        std::thread::spawn(move || listener.incoming().flatten().for_each(serve));
        address
    }

    #[tokio::test]
    async fn the_outcome_is_unknown_only_after_connecting() {
        let check = async |url: &str, timeout: Duration, expected: &str, expected_reason: &str| {
            let now = Timestamp::from_ms(0);
            let attempt = DeliveryAttempt {
                content_type: JSON,
                key: "c-1",
                epoch: 1,
                attempt: 1,
                is_test: false,
                now,
                body: b"{}",
                secret: None,
            };
            let (outcome, reason) = match send(&client(), url, timeout, &attempt).await.0 {
                DispatchResult::NotSent { reason, .. } => ("not sent", reason),
                DispatchResult::Doubtful { reason } => ("doubtful", reason),
                other => panic!("{url}: {other:?}"),
            };
            assert_eq!(outcome, expected, "{url}: {reason}");
            assert!(reason.contains(expected_reason), "{url}: {reason}");
        };
        let no_connection = "no connection to the gateway: ";
        check("http://127.0.0.1:1/", LONG_TIMEOUT, "not sent", &format!("{no_connection}Connection refused"))
            .await;
        // The label exceeds the DNS limit, so resolution fails without a query.
        let unresolvable_url = format!("http://{}.invalid/", "n".repeat(64));
        check(
            &unresolvable_url,
            LONG_TIMEOUT,
            "not sent",
            &format!("{no_connection}failed to lookup address"),
        )
        .await;
        let closing_server = spawn_server(|mut stream| {
            let _ = stream.read_exact(&mut [0; 1]);
        });
        check(&format!("https://{closing_server}/"), LONG_TIMEOUT, "not sent", no_connection).await;
        check(&format!("http://{closing_server}/"), LONG_TIMEOUT, "doubtful", "was interrupted").await;
        let silent_server = spawn_server(|mut stream| {
            std::thread::spawn(move || std::io::copy(&mut stream, &mut std::io::sink()));
        });
        let timeout_reason = format!("{no_connection}connecting timed out");
        check(&format!("https://{silent_server}/"), SHORT_TIMEOUT, "not sent", &timeout_reason).await;
        check(&format!("http://{silent_server}/"), SHORT_TIMEOUT, "doubtful", "did not answer in time").await;
    }

    fn client() -> HttpClient {
        HttpClient::new(&CertificateAuthorities::default(), Proxies::default())
    }

    /// Serves connections one at a time, counting them, and responds to each request with a body.
    fn run_gateway(listener: &TcpListener, connections: &AtomicUsize) -> std::io::Result<()> {
        loop {
            let (stream, _) = listener.accept()?;
            connections.fetch_add(1, Ordering::SeqCst);
            let mut lines = BufReader::new(stream);
            loop {
                let mut line = String::new();
                while line != "\r\n" {
                    line.clear();
                    if lines.read_line(&mut line)? == 0 {
                        break;
                    }
                }
                if line.is_empty() {
                    break;
                }
                lines.read_exact(&mut [0; 2])?;
                let body = "taken, and thank you";
                write!(lines.get_mut(), "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len())?;
            }
        }
    }

    #[tokio::test]
    async fn a_connection_is_reused_after_any_status() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let url = format!("http://{}/", listener.local_addr().expect("an address"));
        let connections = Arc::new(AtomicUsize::new(0));
        let server_connections = Arc::clone(&connections);
        std::thread::spawn(move || run_gateway(&listener, &server_connections));
        let client = client();
        for n in 0..5 {
            let key = format!("c-{n}");
            let now = Timestamp::from_ms(0);
            let attempt = DeliveryAttempt {
                content_type: JSON,
                key: &key,
                epoch: 1,
                attempt: 1,
                is_test: false,
                now,
                body: b"{}",
                secret: None,
            };
            let expected = (DispatchResult::Sent, b"taken, and thank you".to_vec());
            assert_eq!(send(&client, &url, LONG_TIMEOUT, &attempt).await, expected);
        }
        assert_eq!(connections.load(Ordering::SeqCst), 1);
    }
}
