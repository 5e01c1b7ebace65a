//! The entry points of events and bulk data: the event routes, CloudEvents, Segment, imports, audiences, and Kafka and folder [`sources`].
//!
//! An area uses only those that are declared after it. The path of a file is in [`imports`].

mod routes;
pub mod sources;
pub mod imports;
mod audiences;
mod segment;
pub mod events;
mod batches;
pub mod lines;
mod metrics;

use events::recent;
use imports::record::{history, words};
use node_web::feature::Feature;
use std::sync::Arc;

/// Events, imports and sources.
pub const FEATURE: Feature = Feature {
    routes: routes::ROUTES,
    init: |setup| {
        setup.states.insert(recent::RecentEvents::new(&setup.options.node_id));
        setup.states.insert(Arc::<sources::health::SourceHealth>::default());
        setup.states.insert(history::UnsavedImports::default());
        setup.states.insert(imports::read::body::BodyPermits::default());
        Ok(())
    },
    start_jobs: |core| {
        recent::start_job(core);
        sources::start_job(core);
        core.start_busy_jobs("folders", sources::folder::start_job);
        core.start_busy_jobs("imports", imports::apply::relay::start_job);
        history::start_job(core);
        node_web::event_days::start_job(core);
        words::start_job(core);
        audiences::backfill::start_job(core);
    },
    scans: &[audiences::SWEEP, audiences::sizes::SCAN, words::SCAN, audiences::backfill::SCAN],
    describe_metrics: metrics::describe,
    erase: Some(|core, ids| Box::pin(recent::erase(core, ids))),
    // The index may be older than the customers.
    reconcile: Some(|store, _| Box::pin(node_web::scan::lists::state(&**store).delete())),
    ..Feature::NONE
};

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    /// Fails if a module that `parent` declares names an earlier one.
    fn check_order(parent: &str, folder: &str, prefixes: &[&str]) {
        let declared = parent.lines().filter_map(|line| line.split_once("mod ")?.1.strip_suffix(';'));
        let areas = Vec::from_iter(declared.filter(|area| !area.contains(' ')));
        assert!(areas.len() > 5, "{areas:?}");

        for (rank, area) in areas.iter().enumerate() {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder).join(area);
            let mut paths = vec![folder.with_extension("rs"), folder];
            while let Some(path) = paths.pop() {
                paths.extend(fs::read_dir(&path).into_iter().flatten().map(|entry| entry.unwrap().path()));
                let text = fs::read_to_string(&path).unwrap_or_default();
                for above in &areas[..rank] {
                    let is_used = |prefix| {
                        [":", ";"].iter().any(|end| text.contains(&format!("\nuse {prefix}::{above}{end}")))
                    };
                    assert!(!prefixes.iter().any(is_used), "{} uses {above}", path.display());
                }
            }
        }
    }

    #[test]
    fn an_area_imports_only_those_after_it() {
        check_order(include_str!("lib.rs"), "src", &["crate"]);
        check_order(include_str!("imports.rs"), "src/imports", &["crate::imports", "super"]);
    }
}
