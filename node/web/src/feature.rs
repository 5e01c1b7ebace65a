//! The interface through which a feature crate extends a node. The binary lists and combines the features.

use crate::Core;
use crate::dependents::{DependentsHook, RunsHook};
use crate::error::Problem;
use crate::routes::Route;
use crate::scan::ScanKind;
use actix_web::body::BoxBody;
use actix_web::dev::ServiceResponse;
use actix_web::web::ServiceConfig;
use actors::serving::options::Clock;
use futures_util::future::LocalBoxFuture;
use node_runtime::error::NodeError;
use node_runtime::options::NodeOptions;
use playbook::base::customer_id::CustomerId;
use serde_json::Value as Json;
use std::any::{Any, type_name};
use std::sync::Arc;
use storage::{Store, StoreError};

/// Erases or exports a feature's data about a customer. It receives all of the customer's ids without duplicates, the primary id last.
pub type CustomerHook<T> = for<'a> fn(&'a Core, &'a [CustomerId]) -> LocalBoxFuture<'a, Result<T, Problem>>;

/// Operates on an offline store.
pub type StoreHook = for<'a> fn(&'a Arc<dyn Store>, &'a Clock) -> LocalBoxFuture<'a, Result<(), StoreError>>;

/// A feature's routes, state, jobs, metrics and hooks. Start from [`Feature::NONE`].
pub struct Feature {
    /// The API routes. If two match a path, the first wins.
    pub routes: &'static [Route],
    /// Whether `/openapi.json` describes the routes. Standard APIs have their own specifications.
    pub is_described: bool,
    /// Extracts the customer from one of the feature's paths, for the audit log. Not needed below `/v1/customers/{id}`.
    pub customer_from_path: fn(&str) -> Option<CustomerId>,
    /// Registers its web pages, which are not part of the API.
    pub pages: fn(&mut ServiceConfig),
    /// The prefix of paths that need no token, because the feature authenticates them itself.
    pub public_prefix: Option<&'static str>,
    /// Rewrites outgoing responses, including those of other features.
    pub map_response: Option<fn(ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody>>,
    /// Creates its state, which handlers and jobs get from [`Core::state`].
    pub init: fn(&mut Setup<'_>) -> Result<(), NodeError>,
    pub start_jobs: fn(&Arc<Core>),
    /// The kinds of partitioned scan that it starts.
    pub scans: &'static [ScanKind],
    /// Lists the stored objects that a playbook change can break.
    pub dependents: Option<DependentsHook>,
    /// Lists the campaign runs whose results are watched.
    pub recent_runs: Option<RunsHook>,
    /// Describes its metrics to the recorder.
    pub describe_metrics: fn(),
    /// Erases a customer's data that lies outside the customer and its [rows](crate::personal_rows). Called before and after those are erased.
    pub erase: Option<CustomerHook<()>>,
    /// Adds such data to a customer's export, under this name.
    pub export: Option<(&'static str, CustomerHook<Json>)>,
    /// Called with a released id and its former customer, to move the rows that remain the customer's. The id's other rows are erased.
    pub transfer_rows: Option<CustomerHook<()>>,
    /// Makes its records and rows agree after they were restored from different times. Must be safe to repeat.
    pub reconcile: Option<StoreHook>,
}

impl Feature {
    /// A feature that contributes nothing.
    pub const NONE: Feature = Feature {
        routes: &[],
        is_described: true,
        customer_from_path: |_| None,
        pages: |_| {},
        public_prefix: None,
        map_response: None,
        init: |_| Ok(()),
        start_jobs: |_| {},
        scans: &[],
        dependents: None,
        recent_runs: None,
        describe_metrics: || {},
        erase: None,
        export: None,
        transfer_rows: None,
        reconcile: None,
    };
}

/// The context of [`Feature::init`].
pub struct Setup<'a> {
    pub options: &'a NodeOptions,
    pub store: &'a Arc<dyn Store>,
    /// The wall clock.
    pub clock: &'a Clock,
    /// The state of the features before this one. The feature adds its own.
    pub states: &'a mut States,
}

/// The state of all features, one value for each type.
#[derive(Default)]
pub struct States(Vec<Box<dyn Any + Send + Sync>>);

impl States {
    pub fn insert(&mut self, state: impl Any + Send + Sync) {
        self.0.push(Box::new(state));
    }

    /// The value of this type.
    ///
    /// # Panics
    /// If no feature has added one: the process lacks a feature that another one depends on.
    pub fn get<T: Any>(&self) -> &T {
        let found = self.0.iter().find_map(|state| state.downcast_ref());
        found.unwrap_or_else(|| panic!("no feature provides {}", type_name::<T>()))
    }
}
