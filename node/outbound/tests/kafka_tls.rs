//! Logins to a broker over TLS: by password, by client certificate and by OAuth. `tests/tls` starts it.

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use engine::sending::dispatch_report::DispatchResult;
use node_outbound::kafka::access::client_config;
use node_outbound::kafka::tokens::TokenSource;
use node_outbound::kafka::{ClientSettings, Kafka, Topic};
use node_outbound::message_headers::{DeliveryAttempt, JSON};
use playbook::Timestamp;
use playbook::http_channel::{Grant, OAuthClient};
use playbook::sources::{BrokerAccess, BrokerLogin, BrokerUser, Mechanism};
use rdkafka::client::{ClientContext, OAuthToken};
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext};
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::message::{Headers, Message};
use rdkafka::util::current_time_millis;
use serde_json::json;
use std::collections::VecDeque;
use std::error::Error;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;

/// Bounds whatever is expected to succeed.
const SUCCESS_TIMEOUT: Duration = Duration::from_secs(90);
/// An attempt that is expected to fail takes half of this.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(16);
const SECRET: Option<&str> = Some("s3cret");
const LOGIN_FAILED: &str = "the TLS handshake or the login failed";
const TOKEN_LIFETIME_S: i64 = 10;

#[test]
fn a_record_leaves_by_tls_only_to_a_trusted_broker_and_with_the_right_password() {
    let user = BrokerUser { name: "rapport".into(), mechanism: Mechanism::Plain };
    let brokers = brokers("RAPPORT_TEST_TLS_KAFKA", Some(BrokerLogin::Password(user)));
    let trusting = || Kafka::new(settings("authority.pem", None));
    assert_sent(&trusting(), &brokers, SECRET, "password");

    assert_not_sent(&Kafka::new(settings("other/authority.pem", None)), &brokers, SECRET, LOGIN_FAILED);
    assert_not_sent(&trusting(), &brokers, Some("wrong"), LOGIN_FAILED);
    assert_not_sent(&trusting(), &brokers, None, "has no password");

    // This listener asks for a certificate without requiring one. A gateway's certificate from another authority does no harm.
    assert_sent(&Kafka::new(settings("authority.pem", Some("gateway"))), &brokers, SECRET, "password");
}

#[test]
fn a_client_certificate_of_the_brokers_authority_logs_in() {
    let brokers = brokers("RAPPORT_TEST_MUTUAL_TLS_KAFKA", None);
    let with_certificate = settings("authority.pem", Some("client"));
    assert_sent(&Kafka::new(with_certificate.clone()), &brokers, None, "certificate");
    assert_read(&consumer(&brokers, &with_certificate, None, "certificate"), "certificate");

    for certificate in [None, Some("other/client")] {
        let kafka = Kafka::new(settings("authority.pem", certificate));
        assert_not_sent(&kafka, &brokers, None, "channel_tls_certificate");
    }
}

/// The broker closes a connection whose token has expired.
#[test]
fn producers_and_consumers_log_in_by_oauth_and_renew_their_tokens() {
    let brokers = TokenServer::start(&[]).brokers();
    let settings = settings("authority.pem", None);
    let kafka = Kafka::new(settings.clone());
    let consumer = consumer(&brokers, &settings, SECRET, "oauth");
    assert_sent(&kafka, &brokers, SECRET, "first token");
    assert_read(&consumer, "first token");

    let expired_at_ms = current_time_millis() + (TOKEN_LIFETIME_S + 1) * 1_000;
    while current_time_millis() < expired_at_ms {
        let _ = consumer.poll(Duration::from_millis(100));
    }
    assert_sent(&kafka, &brokers, SECRET, "later token");
    assert_read(&consumer, "later token");
}

#[test]
fn a_failed_login_by_oauth_is_explained_and_recovers() {
    let brokers = TokenServer::start(&["not-a-token"]).brokers();
    let kafka = Kafka::new(settings("authority.pem", None));
    assert_not_sent(&kafka, &brokers, None, "OAuth client rapport has no secret");
    assert_not_sent(&kafka, &brokers, Some("wrong"), "no access token from token_url: it answered 401");

    // The rejected token is replaced, although it is valid for an hour.
    assert_not_sent(&kafka, &brokers, SECRET, LOGIN_FAILED);
    assert_sent(&kafka, &brokers, SECRET, "recovered");
}

/// A source reconnects after this error, and reads its secret again.
#[test]
fn a_consumer_without_a_token_gets_an_authentication_error() {
    let brokers = TokenServer::start(&[]).brokers();
    let consumer = consumer(&brokers, &settings("authority.pem", None), Some("wrong"), "refused");
    let error = (0..900).find_map(|_| consumer.poll(Duration::from_millis(100))?.err());
    assert_eq!(error.and_then(|error| error.rdkafka_error_code()), Some(RDKafkaErrorCode::Authentication));
}

fn variable(name: &str) -> String {
    std::env::var(name).expect("set by tests/tls")
}

fn brokers(address_variable: &str, login: Option<BrokerLogin>) -> BrokerAccess {
    BrokerAccess { addresses: variable(address_variable).into(), tls: true, login }
}

fn settings(authority: &str, certificate: Option<&str>) -> ClientSettings {
    let file = |name: &str| PathBuf::from(variable("RAPPORT_TEST_TLS")).join(name);
    ClientSettings {
        authorities_file: Some(file(authority)),
        certificate_files: certificate
            .map(|name| (file(&format!("{name}.pem")), file(&format!("{name}.key")))),
        ..ClientSettings::default()
    }
}

fn send(
    kafka: &Kafka,
    brokers: &BrokerAccess,
    secret: Option<&str>,
    body: &str,
    timeout: Duration,
) -> DispatchResult {
    let attempt = DeliveryAttempt {
        content_type: JSON,
        key: "c-1",
        epoch: 1,
        attempt: 1,
        is_test: false,
        now: Timestamp::from_ms(current_time_millis()),
        body: body.as_bytes(),
        secret: secret.map(str::as_bytes),
    };
    kafka.send(&Topic { brokers, name: "facts", timeout }, "ann", &attempt)
}

/// Retries as the outbox does. The timeout is that of failing attempts, since another one would replace the producer.
fn assert_sent(kafka: &Kafka, brokers: &BrokerAccess, secret: Option<&str>, body: &str) {
    let deadline = Instant::now() + SUCCESS_TIMEOUT;
    loop {
        let result = send(kafka, brokers, secret, body, FAILURE_TIMEOUT);
        if result == DispatchResult::Sent {
            return;
        }
        assert!(Instant::now() < deadline, "{body}: {result:?}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn assert_not_sent(kafka: &Kafka, brokers: &BrokerAccess, secret: Option<&str>, expected: &str) {
    let result = send(kafka, brokers, secret, "refused", FAILURE_TIMEOUT);
    assert!(
        matches!(&result, DispatchResult::NotSent { reason, .. } if reason.contains(expected)),
        "{expected}: {result:?}"
    );
}

/// Gets its tokens as a source's consumer does.
struct ConsumerEvents(TokenSource);

impl ClientContext for ConsumerEvents {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(&self, _config: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        self.0.generate()
    }
}

impl ConsumerContext for ConsumerEvents {}

fn consumer(
    brokers: &BrokerAccess,
    settings: &ClientSettings,
    secret: Option<&str>,
    group: &str,
) -> BaseConsumer<ConsumerEvents> {
    let (mut config, tokens) =
        client_config(brokers, settings, secret.map(str::as_bytes)).expect("a configuration");
    config.set("group.id", format!("{group}-{}", std::process::id())).set("auto.offset.reset", "earliest");
    let consumer: BaseConsumer<_> = config.create_with_context(ConsumerEvents(tokens)).expect("a consumer");
    consumer.subscribe(&["facts"]).expect("subscribed");
    consumer
}

/// Reads up to a record, which must not be signed with the secret of a login.
fn assert_read(consumer: &BaseConsumer<ConsumerEvents>, body: &str) {
    let deadline = Instant::now() + SUCCESS_TIMEOUT;
    while Instant::now() < deadline {
        if let Some(Ok(record)) = consumer.poll(Duration::from_millis(100))
            && record.payload() == Some(body.as_bytes())
        {
            let headers = record.headers().expect("headers");
            assert!(headers.iter().all(|header| !header.key.contains("signature")));
            return;
        }
    }
    panic!("the record {body:?} was not read");
}

/// Issues unsecured JWTs to the client `rapport` with [`SECRET`].
struct TokenServer {
    url: String,
}

impl TokenServer {
    /// It issues `first_tokens` before any valid one.
    fn start(first_tokens: &[&'static str]) -> TokenServer {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let url = format!("http://{}/token", listener.local_addr().expect("an address"));
        let mut first_tokens: VecDeque<&str> = first_tokens.iter().copied().collect();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten().take(1_000) {
                // The client may have given up.
                let _ = TokenServer::respond(&stream, &mut first_tokens);
            }
        });
        TokenServer { url }
    }

    fn brokers(&self) -> BrokerAccess {
        let client = OAuthClient {
            token_url: self.url.as_str().into(),
            id: "rapport".into(),
            scope: Some("kafka".into()),
            grant: Grant::SecretBasic,
        };
        brokers("RAPPORT_TEST_TLS_KAFKA", Some(BrokerLogin::OAuth(client)))
    }

    fn respond(mut stream: &TcpStream, first_tokens: &mut VecDeque<&str>) -> std::io::Result<()> {
        const FORM: &[u8] = b"grant_type=client_credentials&scope=kafka";
        stream.set_read_timeout(Some(FAILURE_TIMEOUT))?;
        let mut reader = BufReader::new(stream);
        let head: Vec<String> =
            reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let mut form = [0; FORM.len()];
        reader.read_exact(&mut form)?;

        let login = format!("authorization: Basic {}", BASE64_STANDARD.encode("rapport:s3cret"));
        let (status, body) = if !head.contains(&login) || form != FORM {
            (401, json!({"error": "invalid_client"}))
        } else if let Some(token) = first_tokens.pop_front() {
            (200, json!({"access_token": token, "expires_in": 3_600}))
        } else {
            let claims =
                json!({"sub": "rapport", "exp": current_time_millis() / 1_000 + TOKEN_LIFETIME_S + 1});
            let [header, claims] =
                [json!({"alg": "none"}), claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()));
            (200, json!({"access_token": format!("{header}.{claims}."), "expires_in": TOKEN_LIFETIME_S}))
        };
        let body = body.to_string();
        write!(stream, "HTTP/1.1 {status} -\r\ncontent-length: {}\r\n\r\n{body}", body.len())
    }
}
