//! Counts the warnings and errors that each line of code logs, for the support bundle.
//!
//! A field may hold anything, so none is kept. Nor is the message of another crate, or one that is passed as `message = text`. All other
//! messages are constants, which a test of the sources enforces.

use actors::serving::options::Uptime;
use node_api::health::LoggedWarning;
use node_api::time::Time;
use parking_lot::Mutex;
use playbook::Timestamp;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::LazyLock;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// The crates whose messages are constants, besides those that begin with `node_`.
const OWN_CRATES: [&str; 4] = ["actors", "cluster", "node", "storage"];

/// By module and line. The program's size bounds it, and a flood from one line displaces no other.
static LINES: Mutex<BTreeMap<(&str, u32), LineRecord>> = Mutex::new(BTreeMap::new());
/// Not the wall clock, which logs warnings itself.
static UPTIME: LazyLock<Uptime> = LazyLock::new(crate::clock::uptime);

struct LineRecord {
    level: Level,
    message: Option<String>,
    count: u64,
    first_ms: u64,
    last_ms: u64,
}

/// What this process has logged, the latest first.
pub fn list(now: Timestamp) -> Vec<LoggedWarning> {
    let now_ms = UPTIME.ms();
    let time_of = |ms: u64| Time(Timestamp::from_ms(now.ms() - now_ms.saturating_sub(ms) as i64));

    let mut warnings = Vec::new();
    for ((module, line), record) in &*LINES.lock() {
        warnings.push(LoggedWarning {
            level: record.level.to_string(),
            source: format!("{module}:{line}"),
            message: record.message.clone(),
            count: record.count,
            first_at: time_of(record.first_ms),
            last_at: time_of(record.last_ms),
        });
    }
    warnings.sort_by_key(|warning| Reverse(warning.last_at));
    warnings
}

pub(super) struct RecordWarnings;

impl<S: Subscriber> Layer<S> for RecordWarnings {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        if !matches!(*metadata.level(), Level::WARN | Level::ERROR) {
            return;
        }

        let module = metadata.module_path().unwrap_or_default();
        let mut message = ConstantMessage(None);
        if is_own(module) {
            event.record(&mut message);
        }

        let now_ms = UPTIME.ms();
        let mut lines = LINES.lock();
        let record = lines.entry((module, metadata.line().unwrap_or(0))).or_insert(LineRecord {
            level: *metadata.level(),
            message: message.0,
            count: 0,
            first_ms: now_ms,
            last_ms: now_ms,
        });
        record.count += 1;
        record.last_ms = now_ms;
    }
}

fn is_own(module: &str) -> bool {
    let name = module.split("::").next().unwrap_or_default();
    OWN_CRATES.contains(&name) || name.starts_with("node_")
}

struct ConstantMessage(Option<String>);

impl Visit for ConstantMessage {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() == "message" {
            self.0 = Some(format!("{value:?}"));
        }
    }

    /// A variable message arrives here.
    fn record_str(&mut self, _: &Field, _: &str) {}
}
