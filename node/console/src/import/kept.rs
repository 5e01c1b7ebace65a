//! The mappings of the setup and of earlier uploads, by which the next file with the same columns is read.

use crate::api_client::ApiError;
use crate::upload::Upload;
use node_tables::fields::RowKind;
use node_tables::proposal::ProposedMapping;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, decode, digest, encode, read_prefix};
use serde::{Deserialize, Serialize};
use storage::Row;

/// Since `ClusterVersion::V6`.
const PARTITION: &str = "console/mappings";
/// Of each kind of rows. The oldest is dropped.
const LAYOUTS_MAX: usize = 20;

/// The mappings of one layout of columns. Since `ClusterVersion::V6`.
#[derive(Serialize, Deserialize)]
struct Layout {
    columns: Vec<String>,
    mapping: String,
    /// For a table of customers: the mappings of its consents, as one file.
    consents: Option<String>,
}

/// What was kept for a file.
pub struct Kept {
    pub mapping: ProposedMapping,
    pub consents: Vec<ProposedMapping>,
    /// The indexes of the columns that the earlier file lacked.
    pub new_columns: Vec<usize>,
    /// The mapped columns that this file lacks.
    pub missing_columns: Vec<String>,
}

/// The closest layout, without the columns that the file lacks.
///
/// Most columns must be the same, and consents may have no new one: a list of opt-outs that shares only its column of ids
/// with an earlier file would otherwise be read without its purposes and channels.
pub async fn find(core: &Core, kind: RowKind, upload: &Upload) -> Result<Option<Kept>, ApiError> {
    let fit = |row: &Row| {
        let layout: Layout = decode(row).ok()?;
        let parse = |text: &str, kind| ProposedMapping::parse_available(text, &upload.export, kind).ok();
        let is_new = |index: &usize| !layout.columns.contains(&upload.columns()[*index]);
        let new_columns = Vec::from_iter((0..upload.columns().len()).filter(is_new));

        let shared = upload.columns().len() - new_columns.len();
        let missing = layout.columns.len().saturating_sub(shared);
        if missing + new_columns.len() >= shared || kind == RowKind::Consents && !new_columns.is_empty() {
            return None;
        }

        let (mut mappings, mut missing_columns) = parse(&layout.mapping, kind)?;
        let (mut consents, mut missing_consents) = layout
            .consents
            .as_deref()
            .map_or(Some(Default::default()), |text| parse(text, RowKind::Consents))?;
        // Without its column of states, a mapping would opt everybody out.
        consents.retain(|mapping| mapping.column_of("state").is_some());
        missing_columns.append(&mut missing_consents);

        let mapping = mappings.pop()?;
        let lacks_states =
            kind == RowKind::Consents && mapping.column_of("state").is_none() && !missing_columns.is_empty();
        (!lacks_states).then_some(Kept { mapping, consents, new_columns, missing_columns })
    };
    let rows = latest_first(core, kind).await?;
    Ok(rows.iter().filter_map(fit).min_by_key(|kept| (kept.new_columns.len(), kept.missing_columns.len())))
}

/// Replaces what was kept for the same columns.
pub async fn keep(
    core: &Core,
    upload: &Upload,
    mapping: &ProposedMapping,
    consents: &[ProposedMapping],
) -> Result<(), ApiError> {
    let texts = Vec::from_iter(consents.iter().map(ToString::to_string));
    let consents = (!texts.is_empty()).then(|| texts.join("---\n"));
    let layout = Layout { columns: upload.columns().to_vec(), mapping: mapping.to_string(), consents };
    let key = prefix(mapping.kind()) + &digest(&layout.columns.join("\n"));

    let rows = latest_first(core, mapping.kind()).await?;
    let mut writes = RowWrites::new(core, rows.first().map_or(0, |row| row.version));
    for oldest in rows.iter().filter(|row| row.key != key).skip(LAYOUTS_MAX - 1) {
        writes.put_shared(&[], PARTITION, &oldest.key, Vec::new());
    }
    writes.put_shared(&[], PARTITION, &key, encode(&layout));
    Ok(writes.commit().await.map_err(Problem::from)?)
}

async fn latest_first(core: &Core, kind: RowKind) -> Result<Vec<Row>, Problem> {
    let mut rows = read_prefix(core, PARTITION, &prefix(kind), 2 * LAYOUTS_MAX).await?;
    rows.sort_by_key(|row| std::cmp::Reverse(row.version));
    Ok(rows)
}

/// Since `ClusterVersion::V6`.
fn prefix(kind: RowKind) -> String {
    match kind {
        RowKind::Consents => "consents/",
        RowKind::Products => "products/",
        RowKind::Purchases => "purchases/",
        _ => "tags/",
    }
    .to_owned()
}
