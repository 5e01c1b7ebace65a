//! `/tmf-api`: customers, offers and decisions through the TM Forum Open APIs, version 4.
//!
//! Each resource has a module that adapts it to the operations behind `/v1`, with the same permissions, masking and errors. They
//! share [`routes`], [`ids`], list queries ([`query`], [`filter`]), responses ([`responses`]), hub notifications ([`notifications`]), and
//! the storage of resources as sent ([`resource_store`], [`party`]).

mod routes;
mod ids;
mod query;
mod filter;
mod responses;
mod resource_store;
mod party;
mod upgrade;
mod notifications;
mod recommended_item;
mod recommendations;
mod reported_message;
mod messages;
mod consent_mapping;
mod privacy;
mod privacy_listener;
mod customers;
mod ownership;
mod products;
mod offerings;
mod catalogue;
mod import_jobs;
mod hubs;

use node_runtime::jobs::Job;
use node_web::feature::Feature;
use node_web::personal_rows::RowMigration;

/// The TM Forum adapter.
pub const FEATURE: Feature = Feature {
    routes: routes::TMF_ROUTES,
    is_described: false,
    customer_from_path: ids::customer_from_path,
    map_response: Some(responses::convert_error_response),
    init: |setup| {
        setup.states.insert(resource_store::LatestLists::default());
        setup.states.insert(import_jobs::JobPermits::default());
        setup.states.insert(upgrade::ResourceUpgrade(RowMigration::new("upgraded/tmf")));
        Ok(())
    },
    start_jobs: |core| {
        core.singleton(Job::continuous("tmf_upgrade"), async |core, _| {
            Ok(upgrade::ensure_upgraded(core).await?)
        });
    },
    erase: Some(|core, ids| Box::pin(party::erase(core, ids))),
    export: Some(("tmf", |core, ids| Box::pin(party::export(core, ids)))),
    transfer_rows: Some(|core, ids| Box::pin(ownership::transfer_products(core, ids))),
    ..Feature::NONE
};
