//! The lines of an import of consents. One that may be an opt-out is never lost for its format.

use super::relay::ImportFormat;
use super::source_lines::{self, Admission};
use super::{BadLine, ImportLines, parse_customer_id, read_object};
use crate::imports::read::parse_mapping;
use crate::lines::{Line, LineFormat};
use engine::profile::undated;
use engine::turn::Command;
use learning::active::PlaybookState;
use node_api::consent::ConsentWord;
use node_api::import::{ConsentLine, RejectedLine};
use node_api::import_history::import_name;
use node_api::strict;
use node_api::value::plain_text;
use node_tables::cell_values::bare_id;
use node_tables::column_plan::known_zone;
use node_tables::consent_line::{is_readable, may_be_opt_out, normalize};
use node_tables::mapping::Mapping;
use node_web::error::Problem;
use playbook::Timestamp;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating, UNREADABLE};
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use serde_json::Value as Json;

#[derive(Clone)]
pub(crate) struct ConsentLines {
    /// When the import began.
    now: Timestamp,
    /// The [marker](undated) of its undated opt-outs, so that a line that is applied twice is recorded once. It also identifies the file.
    marker: Option<Timestamp>,
    active: Option<PlaybookState>,
    mapping: Mapping,
    mapping_text: Option<String>,
}

impl ConsentLines {
    pub fn new(
        now: Timestamp,
        marker: Option<Timestamp>,
        active: Option<PlaybookState>,
        mapping_text: Option<String>,
    ) -> Result<Self, Problem> {
        let mut mapping = parse_mapping(mapping_text.as_deref())?;
        let tenant = active.as_ref().map(|active| &active.playbook.tenant);
        mapping.zone = mapping.zone.or_else(|| known_zone(tenant?.import_zone.as_ref(), &tenant?.zone));
        Ok(ConsentLines { now, marker, active, mapping, mapping_text })
    }

    /// Repairs a line that may be an opt-out, and that the strict parser rejects for its timestamps or its state.
    fn repair_opt_out(&self, line: &Line) -> Option<ConsentLine> {
        let text = line.text.as_ref().ok()?;
        let mut fields: serde_json::Map<String, Json> = serde_json::from_slice(text).ok()?;
        let state = plain_text(fields.get("state").filter(|state| !state.is_null())?);
        if state.is_empty() || !may_be_opt_out(&state) {
            return None;
        }

        fields.insert("state".to_owned(), state.as_str().into());
        normalize(&mut fields, &self.mapping);
        if !is_readable(&state) && ClusterVersion::V7.is_active() {
            let word = import_name(state.trim_start_matches(UNREADABLE));
            fields.insert("state".to_owned(), "unknown".into());
            fields.insert("basis".to_owned(), format!("{UNREADABLE}{word}").into());
            fields.remove("expires_at");
        }
        serde_json::from_value(fields.into()).ok()
    }

    /// The correction for a time that was parsed as UTC but meant in the tenant's zone. It never moves the time into the future.
    fn zone_shift_ms(&self, at: Timestamp) -> i32 {
        let local =
            self.active.as_ref().map_or(at, |active| at.same_clock_time_in(&active.playbook.tenant.zone));
        i32::try_from(local.min(self.now.max(at)).since_ms(at)).unwrap_or_default()
    }
}

impl LineFormat for ConsentLines {
    type Parsed = Command;
    type Rejected = RejectedLine;

    fn parse(&self, line: Line) -> Result<(CustomerId, Command), RejectedLine> {
        let index = line.index;
        let parsed = read_object(Line { index, text: line.text.clone() })
            .or_else(|invalid| self.repair_opt_out(&line).ok_or(invalid));
        parsed.and_then(|line| consent_command(line, self)).map_err(|invalid| invalid.into_rejected(index))
    }

    fn parse_without_diagnostics(&self, line: &Line) -> Option<(CustomerId, Command)> {
        consent_command(
            strict::object_without_diagnostics(line.text.as_ref().ok()?)
                .or_else(|| self.repair_opt_out(line))?,
            self,
        )
        .ok()
    }
}

impl ImportLines for ConsentLines {
    fn format(&self) -> ImportFormat {
        ImportFormat::Consents { now: self.now, mapping: self.mapping_text.clone(), marker: self.marker }
    }

    fn admission(change: &Command) -> Admission {
        source_lines::admit_consent(change)
    }
}

fn consent_command(line: ConsentLine, import: &ConsentLines) -> Result<(CustomerId, Command), BadLine> {
    let assumed_utc_at = line.at.filter(|_| line.utc_assumed == Some(true));
    let zone_shift_ms = assumed_utc_at.map_or(0, |at| import.zone_shift_ms(at.0));
    let (id, consent) = line.split();
    let customer = parse_customer_id(if consent.state == ConsentWord::Granted { &id } else { bare_id(&id) })?;
    let mut record = consent.into_record(import.now).map_err(|error| BadLine::invalid_field(&id, error))?;

    if record.unreadable_word().is_some() {
        record.at = record.at.min(import.now);
    }
    let is_undated_grant = record.state == ConsentState::Granted && record.at == ConsentRecord::undated();
    if let Some(marker) = import.marker.filter(|_| ClusterVersion::V7.is_active())
        && (is_undated_grant || record.state == ConsentState::Denied)
    {
        record.dating = Dating::InFile(marker.ms().unsigned_abs());
    }

    if undated::needs_marker(&record) {
        record.at = import.marker.unwrap_or(record.at);
    } else {
        record.zone_shift_ms = zone_shift_ms;
    }
    Ok((customer, Command::PutConsents(vec![record])))
}
