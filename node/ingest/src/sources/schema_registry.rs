//! Fetches and caches the writers' schemas of Avro records, by the API and the record prefix of Confluent's schema registry.

use super::SourceContext;
use super::avro::AvroSchema;
use node_outbound::http_client::{HttpClient, Request, RequestLimits, StatusCode};
use node_outbound::secret;
use playbook::Value;
use serde::Deserialize;
use std::collections::HashMap;
use std::path::PathBuf;
use std::time::Duration;

const LIMITS: RequestLimits = RequestLimits { timeout: Duration::from_secs(5), body_bytes_max: 4 << 20 };
/// A larger cache is emptied. A topic has a few schemas.
const SCHEMAS_MAX: usize = 256;
/// Requests per round, which bound its duration. Further schemas are fetched when the round is repeated.
const REQUESTS_MAX: usize = 16;
/// The registry's code for an unknown id. Any other 404 may come from a wrong URL.
const SCHEMA_NOT_FOUND: u32 = 40_403;

pub struct SchemaRegistry {
    url: String,
    client: HttpClient,
    /// The name of the secret with the `Authorization` header.
    secret_name: String,
    secrets_dir: Option<PathBuf>,
    /// By id, each schema or the reason why its records are unusable.
    schemas: HashMap<u32, Result<AvroSchema, SchemaFault>>,
}

enum SchemaFault {
    /// The id names no Avro schema, so the record is invalid.
    Missing(String),
    /// The records may well be valid.
    Unusable(String),
}

/// The body of a schema or of an error.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RegistryResponse {
    schema: Option<String>,
    #[serde(rename = "schemaType")]
    schema_type: Option<String>,
    error_code: u32,
}

impl SchemaRegistry {
    pub fn new(url: &str, source: &str, context: &SourceContext) -> SchemaRegistry {
        SchemaRegistry {
            url: url.trim_end_matches('/').to_owned(),
            client: HttpClient::new(&context.kafka.http_authorities, context.kafka.proxies.clone()),
            secret_name: format!("registry-{source}"),
            secrets_dir: context.secrets_dir.clone(),
            schemas: HashMap::new(),
        }
    }

    /// Fetches the missing schemas of these keys and values.
    ///
    /// # Errors
    /// Some are still missing, and a retry may get them.
    pub async fn load(&mut self, encoded: &[&[u8]]) -> Result<(), String> {
        let mut requests = 0;
        for (id, _) in encoded.iter().filter_map(|bytes| split_prefix(bytes)) {
            if self.schemas.contains_key(&id) {
                continue;
            }
            if requests == REQUESTS_MAX {
                return Err(format!("further schemas are fetched from {}", self.url));
            }
            requests += 1;
            let schema = self
                .fetch_resolved(id)
                .await
                .map_err(|error| format!("schema registry {}: {error}", self.url))?;
            self.schemas.insert(id, schema);
        }
        Ok(())
    }

    /// Decodes a key or a value whose schema is loaded.
    pub fn decode(&self, bytes: &[u8], local_paths: &[&str]) -> Result<Value, String> {
        let (id, body) =
            split_prefix(bytes).ok_or("the record does not begin with the id of an Avro schema")?;
        let schema = self.schemas.get(&id).ok_or_else(|| format!("schema {id} is not loaded"))?;
        let schema =
            schema.as_ref().map_err(|(SchemaFault::Missing(reason) | SchemaFault::Unusable(reason))| {
                format!("schema {id} is unusable: {reason}")
            })?;
        schema
            .decode(body, local_paths)
            .map_err(|reason| format!("the record does not fit schema {id}: {reason}"))
    }

    /// Whether the registry has the value's Avro schema, but in a form that can't be used.
    pub fn has_unusable_schema(&self, bytes: &[u8]) -> bool {
        split_prefix(bytes)
            .is_some_and(|(id, _)| matches!(self.schemas.get(&id), Some(Err(SchemaFault::Unusable(_)))))
    }

    /// Call it after a round's records are decoded. A registry's replica may learn of an unknown id later.
    pub fn trim_cache(&mut self) {
        self.schemas.retain(|_, schema| schema.is_ok());
        if self.schemas.len() > SCHEMAS_MAX {
            self.schemas.clear();
        }
    }

    /// A schema that refers to others does not parse alone, so the registry is asked to inline them.
    async fn fetch_resolved(&self, id: u32) -> Result<Result<AvroSchema, SchemaFault>, String> {
        let schema = self.fetch(id, "").await?;
        if matches!(schema, Err(SchemaFault::Unusable(_)))
            && let Ok(Ok(resolved)) = self.fetch(id, "?format=resolved").await
        {
            return Ok(Ok(resolved));
        }
        Ok(schema)
    }

    async fn fetch(&self, id: u32, query: &str) -> Result<Result<AvroSchema, SchemaFault>, String> {
        let mut request = Request::get(format!("{}/schemas/ids/{id}{query}", self.url));
        if let Some(authorization) = secret::read_for_channel(&self.secret_name, self.secrets_dir.as_deref())?
        {
            request = request.header("authorization", authorization);
        }
        let response = self.client.send(request, &[], LIMITS).await.map_err(|error| error.to_string())?;

        let body: RegistryResponse = serde_json::from_slice(&response.body).unwrap_or_default();
        match (response.status, body.schema, body.schema_type.as_deref()) {
            (StatusCode::OK, Some(schema), None | Some("AVRO")) => {
                Ok(AvroSchema::parse(&schema).map_err(SchemaFault::Unusable))
            }
            (StatusCode::OK, Some(_), Some(other)) => {
                Ok(Err(SchemaFault::Missing(format!("it is {other}, not Avro"))))
            }
            _ if body.error_code == SCHEMA_NOT_FOUND => {
                Ok(Err(SchemaFault::Missing("the registry does not have it".to_owned())))
            }
            (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, ..) => {
                Err(format!("it wants an Authorization header; {}", secret::how_to_set(&self.secret_name)))
            }
            (status, ..) => Err(format!("it answered {status} without schema {id}")),
        }
    }
}

/// Splits off the zero byte and the schema's id.
pub fn split_prefix(bytes: &[u8]) -> Option<(u32, &[u8])> {
    let (id, body) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
    Some((u32::from_be_bytes(*id), body))
}
