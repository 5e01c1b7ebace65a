//! Turns a topic's records into rows: decodes JSON or Avro, and applies the source's `when` and its mapping.

use super::SourceContext;
use super::record::{SourceRecord, bad_event, decode_utf8, json_error};
use super::schema_registry::{SchemaRegistry, split_prefix};
use crate::imports::apply::subjects::{SourceRow, refusal};
use node_api::event::CloudEvent;
use node_api::limits::FieldError;
use node_api::strict;
use node_tables::column_plan::records::{Record, RecordPlan};
use node_tables::source::record_plan;
use playbook::sources::SourceRows;
use playbook::{Destination, EventSource, Playbook, Timestamp, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A record's row, or `None` if the record is skipped.
pub type Decoded = Result<Option<SourceRow>, DecodeError>;

pub enum DecodeError {
    /// The record is at fault.
    Invalid(FieldError),
    /// The source can't read the record yet. It waits, with the rest of its partition, since it may be an opt-out.
    Blocked(String),
}

impl From<FieldError> for DecodeError {
    fn from(error: FieldError) -> Self {
        DecodeError::Invalid(error)
    }
}

pub struct RecordDecoder<'a> {
    source: &'a EventSource,
    context: &'a SourceContext,
    /// `None` if the records are CloudEvents.
    plan: Option<RecordPlan>,
    /// The playbook whose types the plan has.
    planned_for: Option<Arc<Playbook>>,
    registry: Option<SchemaRegistry>,
}

impl<'a> RecordDecoder<'a> {
    pub fn new(source: &'a EventSource, context: &'a SourceContext) -> Self {
        let registry = match &source.schema_registry {
            Some(Destination::Webhook { url }) => Some(SchemaRegistry::new(url, &source.id, context)),
            _ => None,
        };
        RecordDecoder { source, context, plan: None, planned_for: None, registry }
    }

    /// Decodes the records of a round.
    ///
    /// # Errors
    /// The playbook or a schema is unavailable. All records then wait, so that none overtakes another.
    pub async fn decode_all(&mut self, records: &[&SourceRecord]) -> Result<Vec<Decoded>, String> {
        self.update_plan()?;
        if let Some(registry) = &mut self.registry {
            let reads_key = self.plan.as_ref().is_some_and(RecordPlan::reads_key);
            let mut encoded: Vec<&[u8]> =
                records.iter().filter_map(|record| record.value.as_deref()).collect();
            if reads_key {
                encoded.extend(records.iter().filter_map(|record| record.key.as_deref()));
            }
            registry.load(&encoded).await?;
        }

        let now = (self.context.clock)();
        let mut blocked = BTreeMap::<i32, String>::new();
        let mut decoded = Vec::with_capacity(records.len());
        for record in records {
            let result = match blocked.get(&record.partition) {
                Some(reason) => Err(DecodeError::Blocked(reason.clone())),
                None => self.decode(record, now),
            };
            if let Err(DecodeError::Blocked(reason)) = &result {
                blocked.entry(record.partition).or_insert_with(|| reason.clone());
            }
            decoded.push(result);
        }

        if let Some(registry) = &mut self.registry {
            registry.trim_cache();
        }
        Ok(decoded)
    }

    fn update_plan(&mut self) -> Result<(), String> {
        if self.source.mapping.is_none() && self.source.reading.mapping.at("columns").is_none() {
            return Ok(());
        }
        let playbook = (self.context.playbook)().ok_or("no playbook is active")?;
        if !self.planned_for.as_ref().is_some_and(|planned_for| Arc::ptr_eq(planned_for, &playbook)) {
            self.plan =
                record_plan(self.source, &playbook).map_err(|error| format!("its mapping: {error}"))?;
            self.planned_for = Some(playbook);
        }
        Ok(())
    }

    fn decode(&self, record: &SourceRecord, now: Timestamp) -> Decoded {
        let bytes_max = self.context.event_bytes_max;
        if record.value.as_ref().is_some_and(|value| value.len() > bytes_max) {
            return Err(FieldError::new(
                "line_too_long",
                format!("the record has more than {bytes_max} bytes"),
            )
            .into());
        }
        // In binary mode, a CloudEvent without data has no value either.
        let is_tombstone = record.value.is_none() && (self.plan.is_some() || !record.is_binary_cloud_event());
        if is_tombstone {
            return Ok(None);
        }

        let Some(plan) = &self.plan else {
            if self.source.reading.filter.is_some() && !self.passes(&record.read_optional_data()?)? {
                return Ok(None);
            }
            return self.event_row(record, record.read_cloud_event()?, now);
        };
        let value = match &self.registry {
            Some(registry) => {
                let bytes = record.value.as_deref().unwrap_or_default();
                match registry.decode(bytes, &plan.local_paths()) {
                    Err(reason) if registry.has_unusable_schema(bytes) => {
                        return Err(DecodeError::Blocked(reason));
                    }
                    result => result.map_err(bad_event)?,
                }
            }
            None => record.read_data()?,
        };
        if !self.passes(&value)? {
            return Ok(None);
        }

        let key = if plan.reads_key() { self.key(record)? } else { Value::Null };
        let mapped = plan.read(Record { key, value, timestamp: record.timestamp(now) });
        let mapped = match mapped {
            Ok(Some(mapped)) => mapped,
            Ok(None) => return Ok(None),
            Err(reject) => return Err(refusal(&reject.code, reject.detail).into()),
        };
        if self.source.reading.rows != SourceRows::Events {
            return Ok(Some(SourceRow::Line(mapped.json.into())));
        }
        let mut event: CloudEvent = strict::read(&mapped.json).map_err(json_error)?;
        if let Some(data) = mapped.data {
            event.data = data;
        }
        self.event_row(record, event, now)
    }

    fn passes(&self, value: &Value) -> Result<bool, FieldError> {
        let Some(filter) = &self.source.reading.filter else { return Ok(true) };
        filter.passes_record(value).map_err(|detail| FieldError { code: "bad_value", detail })
    }

    fn key(&self, record: &SourceRecord) -> Result<Value, FieldError> {
        match (&record.key, &self.registry) {
            (None, _) => Ok(Value::Null),
            (Some(key), Some(registry)) if split_prefix(key).is_some() => {
                registry.decode(key, &[]).map_err(bad_event)
            }
            (Some(key), _) => decode_utf8("the key", key).map(Value::Text),
        }
    }

    fn event_row(&self, record: &SourceRecord, event: CloudEvent, now: Timestamp) -> Decoded {
        let (customer, event) = record.complete(event, &self.source.topic, now)?;
        Ok(Some(SourceRow::Event(customer, event)))
    }
}
