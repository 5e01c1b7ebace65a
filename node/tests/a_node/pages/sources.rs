//! What the sources write as text: codes of answers, labels of metrics.

use actix_web::http::StatusCode;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// Codes, each with the statuses of the answers that hold it.
pub type CodeStatuses = BTreeMap<String, BTreeSet<u16>>;

/// The words before a code, and the status that they mean. A status that is named behind them wins.
const OPENERS: &[(&str, u16)] = &[
    ("Problem::new(", 0),
    ("Problem::bad_request(", 400),
    ("Problem::not_found(", 404),
    ("Problem::conflict(", 409),
    ("Problem::invalid(", 422),
    ("Problem::forbidden(", 403),
    ("Problem::too_large(", 413),
    ("Problem::internal(", 500),
    ("FieldError::new(", 400),
    (" bad(", 400),
    ("is_malformed {", 400),
    ("CommandError {", 422),
    ("CommandError::new(", 422),
    ("refusal(", 422),
    ("refused(", 422),
    ("reason: Some(", 200),
    ("Reject::new(", 200),
    ("CellError::new(", 200),
    ("unreadable(", 200),
    ("UNREADABLE_STATE: &str =", 200),
    ("UNKNOWN_SALE: &str =", 200),
    ("UNMATCHED_RETURN: &str =", 200),
];
/// Their codes stand in the answer beside what was done, unless the whole request is a [`Problem`].
const IN_GOOD_ANSWERS: &[&str] = &[
    "node/ingest/src/events.rs",
    "node/ingest/src/events/retirements.rs",
    "node/ingest/src/imports/apply.rs",
    "node/ingest/src/imports/apply/consents.rs",
    "node/ingest/src/imports/apply/aliases.rs",
    "node/ingest/src/imports/apply/subjects.rs",
    "node/ingest/src/segment/call.rs",
    "node/api/src/event.rs",
    "node/ingest/src/sources/record.rs",
    "node/ingest/src/sources/decoder.rs",
    "node/ingest/src/imports/apply/source_lines.rs",
    "actors/engine/src/profile/event.rs",
    "actors/engine/src/profile/products.rs",
    "actors/engine/src/state/offers/plans.rs",
];

/// All codes of requests that were refused, and of entries in them.
pub fn codes() -> CodeStatuses {
    let mut codes = CodeStatuses::new();
    for (file, text) in ["node", "actors"].into_iter().flat_map(sources) {
        let is_in_good_answer = IN_GOOD_ANSWERS.iter().any(|good| file.ends_with(good));
        for (opener, status) in OPENERS {
            for (named, code) in text.split(opener).skip(1).filter_map(first_code) {
                let status = match named {
                    Some(named) => named,
                    None if is_in_good_answer && !opener.starts_with("Problem") => 200,
                    None => *status,
                };
                codes.entry(code.to_owned()).or_default().insert(status);
            }
        }
    }
    codes
}

/// Labels by metric, as they are where it is counted.
pub fn labels(crate_source: &Path) -> BTreeMap<String, Vec<String>> {
    let text = fs::read_to_string(workspace().join(crate_source)).unwrap();
    let declarations = text.replace(": &str = ", " = ");
    let constant = |name: &str| Some(declarations.split_once(&format!(" {name} = \""))?.1.split_once('"')?.0);
    let mut labels = BTreeMap::new();
    for opener in ["counter!(", "gauge!(", "histogram!("] {
        let mut before = "";
        for part in text.split(opener) {
            let is_counted = !before.is_empty() && !before.ends_with("describe_");
            before = part;
            if !is_counted {
                continue;
            }
            let arguments = part.split(')').next().unwrap();
            let name = arguments.split(',').next().unwrap().trim();
            let name = constant(name).unwrap_or(name.trim_matches('"'));
            let keys = arguments
                .match_indices("=>")
                .map(|(end, _)| arguments[..end].split('"').nth_back(1).unwrap());
            labels.insert(name.to_owned(), keys.map(str::to_owned).collect());
        }
    }
    labels
}

/// The code that comes first, and the status if one is named before it.
fn first_code(text: &str) -> Option<(Option<u16>, &str)> {
    let (before, rest) = text.split_once('"')?;
    let (code, _) = rest.split_once('"')?;
    let is_argument = !before.starts_with(')') && !before.contains([';', '{', '}']);
    let is_letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let is_word = code.starts_with(|first: char| first.is_ascii_lowercase()) && code.bytes().all(is_letter);
    if !is_argument || !is_word {
        return None;
    }
    let status = before.split_once("StatusCode::").map(|(_, name)| number(name.split(',').next().unwrap()));
    Some((status, code))
}

fn number(name: &str) -> u16 {
    let is_named = |status: StatusCode| {
        status.canonical_reason().unwrap_or_default().to_uppercase().replace(' ', "_") == name
    };
    (400..600).find(|number| StatusCode::from_u16(*number).is_ok_and(is_named)).unwrap()
}

/// The files below a folder with what they say, without tests.
pub fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let mut folders = vec![workspace().join(folder)];
    let mut sources = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_stem().unwrap().to_str().unwrap();
            if name == "tests" {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else if !name.ends_with("tests") && path.extension().is_some_and(|extension| extension == "rs")
            {
                let text = fs::read_to_string(&path).unwrap();
                sources.push((path, text.split("#[cfg(test)]").next().unwrap().to_owned()));
            }
        }
    }
    sources
}

fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}
