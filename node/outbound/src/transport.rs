//! The connections of one channel or feed: an HTTP client and a Kafka producer, with the node's settings for secrets,
//! files, proxies and certificate authorities.
//!
//! No call blocks its thread. Callers schedule the attempts and interpret their results.

use crate::GatewayOptions;
use crate::http_client::{HttpClient, HttpError, HttpResponse, RequestBuilder, RequestLimits};
use crate::kafka::{ClientSettings, Kafka, Record, Topic};
use crate::message_headers::DeliveryAttempt;
use crate::oauth::{self, AccessToken};
use crate::proxy::Proxies;
use crate::{blocking, secret, webhook};
use engine::sending::dispatch_report::DispatchResult;
use playbook::Timestamp;
use playbook::http_channel::OAuthClient;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::spawn_blocking;

/// The maximum number of threads that read one channel's secrets, however many attempts are in flight.
const SECRET_READS_MAX: usize = 4;

/// Settings shared by all transports of a node.
#[derive(Clone, Debug)]
pub struct TransportSettings {
    options: GatewayOptions,
    proxies: Proxies,
}

impl TransportSettings {
    /// Reads the proxies from the environment, and logs them.
    pub fn new(options: GatewayOptions) -> Self {
        TransportSettings { options, proxies: Proxies::from_env() }
    }

    pub fn options(&self) -> &GatewayOptions {
        &self.options
    }

    /// A client with the node's certificate authorities and proxies.
    pub fn http_client(&self) -> HttpClient {
        HttpClient::new(&self.options.authorities, self.proxies.clone())
    }

    pub fn kafka(&self) -> ClientSettings {
        ClientSettings {
            authorities_file: self.options.authorities_file.clone(),
            certificate_files: self.options.certificate_files.clone(),
            http_authorities: self.options.authorities.clone(),
            proxies: self.proxies.clone(),
        }
    }
}

/// Sends to webhooks, files and Kafka topics, and keeps its connections between attempts.
pub struct Transport {
    settings: Arc<TransportSettings>,
    http: HttpClient,
    kafka: Arc<Kafka>,
    secret_reads: Semaphore,
}

impl Transport {
    /// Connections are opened lazily, by the first attempt.
    pub fn new(settings: Arc<TransportSettings>) -> Self {
        let http = settings.http_client();
        let kafka = Arc::new(Kafka::new(settings.kafka()));
        Transport { settings, http, kafka, secret_reads: Semaphore::new(SECRET_READS_MAX) }
    }

    /// The node's settings.
    pub fn options(&self) -> &GatewayOptions {
        &self.settings.options
    }

    /// Closes the HTTP connections that have been idle for too long.
    pub fn close_idle(&self) {
        self.http.close_idle();
    }

    /// The signing secret of a receiver, if it has one.
    pub async fn secret(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        let Some(dir) = self.settings.options.secrets_dir.clone() else {
            return secret::read_for_channel(name, None);
        };
        let name = name.to_owned();
        let _permit = self.secret_reads.acquire().await;
        spawn_blocking(move || secret::read_for_channel(&name, Some(&dir)))
            .await
            .map_err(|error| error.to_string())?
    }

    /// Appends to a file with one of the writers in [`super::file`]. A relative path begins at the data directory.
    pub async fn append(
        &self,
        path: &str,
        bytes: Vec<u8>,
        write: fn(&Path, &[u8]) -> DispatchResult,
    ) -> DispatchResult {
        let settings = Arc::clone(&self.settings);
        let path = path.to_owned();
        // A playbook of an earlier release may name one of the node's own files.
        let task = spawn_blocking(move || match settings.options.allowlist.usable_path(&path) {
            Ok(path) => write(&path, &bytes),
            Err(reason) => DispatchResult::NotSent { reason, not_before: None },
        });
        let result = task.await;
        result.unwrap_or_else(|error| DispatchResult::Doubtful { reason: error.to_string() })
    }

    /// Sends a request once, and reads up to 64 KiB of the response.
    pub async fn request(
        &self,
        request: RequestBuilder,
        body: &[u8],
        timeout: Duration,
    ) -> Result<HttpResponse, HttpError> {
        self.http
            .send(request, body, RequestLimits { timeout, body_bytes_max: webhook::RESPONSE_BYTES_MAX })
            .await
    }

    /// Requests an access token once.
    pub async fn fetch_token(
        &self,
        client: &OAuthClient,
        secret: &str,
        now: Timestamp,
        timeout: Duration,
    ) -> Result<AccessToken, String> {
        oauth::fetch_token(&self.http, client, secret, now, timeout).await
    }

    /// Connects to the host of a URL or its template, and sends no request.
    pub async fn test_url(&self, url: &str, timeout: Duration) -> Result<(), HttpError> {
        let origin_end = url.match_indices(['/', '?']).nth(2).map_or(url.len(), |(index, _)| index);
        self.http.test_connection(&url[..origin_end], timeout).await
    }

    /// Asks the brokers for a topic's partitions.
    pub async fn test_topic(&self, topic: &Topic<'_>, secret: Option<Vec<u8>>) -> Result<(), String> {
        let kafka = Arc::clone(&self.kafka);
        let brokers = topic.brokers.clone();
        let timeout = topic.timeout;
        let name = topic.name.to_owned();
        let test = move || kafka.test(&Topic { brokers: &brokers, name: &name, timeout }, secret.as_deref());
        blocking::run(test).await.map_err(|error| error.to_string())?
    }

    /// Posts to a webhook.
    pub async fn post(&self, url: &str, timeout: Duration, attempt: &DeliveryAttempt<'_>) -> DispatchResult {
        webhook::send(&self.http, url, timeout, attempt).await.0
    }

    /// Adds a record to a topic, with its customer as the key. Occupies a thread until the brokers answer.
    pub async fn publish(
        &self,
        topic: &Topic<'_>,
        customer: &str,
        attempt: &DeliveryAttempt<'_>,
    ) -> DispatchResult {
        let kafka = Arc::clone(&self.kafka);
        let brokers = topic.brokers.clone();
        let timeout = topic.timeout;
        let [name, customer, key] = [topic.name, customer, attempt.key].map(str::to_owned);
        let body = attempt.body.to_vec();
        let secret = attempt.secret.map(<[u8]>::to_vec);
        let DeliveryAttempt { content_type, epoch, attempt, is_test, now, .. } = *attempt;
        let task = blocking::run(move || {
            let key = key.as_str();
            let body = body.as_slice();
            let secret = secret.as_deref();
            let attempt = DeliveryAttempt { content_type, key, epoch, attempt, is_test, now, body, secret };
            kafka.send(&Topic { brokers: &brokers, name: &name, timeout }, &customer, &attempt)
        });
        task.await.unwrap_or_else(|error| DispatchResult::Doubtful { reason: error.to_string() })
    }

    /// Adds records to a topic in batches, in order within each partition. Returns a result for each: `None` if it was held back by the
    /// failure of an earlier one.
    pub async fn publish_all(
        &self,
        topic: &Topic<'_>,
        secret: Option<&[u8]>,
        records: Vec<Record>,
    ) -> Result<Vec<Option<DispatchResult>>, String> {
        let kafka = Arc::clone(&self.kafka);
        let brokers = topic.brokers.clone();
        let timeout = topic.timeout;
        let name = topic.name.to_owned();
        let secret = secret.map(<[u8]>::to_vec);

        // Dropping this future drops the receiver, which ends the sending.
        let (sender, _receiver) = oneshot::channel::<()>();
        let task = blocking::run(move || {
            let topic = Topic { brokers: &brokers, name: &name, timeout };
            kafka.send_all(&topic, secret.as_deref(), &records, &|| !sender.is_closed())
        });
        task.await.map_err(|error| error.to_string())?
    }
}
