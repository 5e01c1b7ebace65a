//! What a feature crate contributes to a node. The process lists the features, and joins them.

use crate::Core;
use crate::dependents::DependentsHook;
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

/// Erases or exports what a feature stores about a customer, who is given by all of its ids, each once, its own last.
pub type CustomerHook<T> = for<'a> fn(&'a Core, &'a [CustomerId]) -> LocalBoxFuture<'a, Result<T, Problem>>;

/// Works on a store that no node serves.
pub type StoreHook = for<'a> fn(&'a Arc<dyn Store>, &'a Clock) -> LocalBoxFuture<'a, Result<(), StoreError>>;

/// A feature's routes, state, jobs, metrics and hooks. Start from [`Feature::NONE`].
pub struct Feature {
    /// Its API routes. Of two that match a path, the first is taken.
    pub routes: &'static [Route],
    /// Whether `/openapi.json` describes them. The routes of a standard have a description of their own.
    pub is_described: bool,
    /// Finds the customer whom one of its paths names, for the audit. Not needed below `/v1/customers/{id}`.
    pub customer_in: fn(&str) -> Option<CustomerId>,
    /// Registers its web pages, which are not part of the API.
    pub pages: fn(&mut ServiceConfig),
    /// The prefix of paths that need no token, because the feature authenticates them itself.
    pub public_prefix: Option<&'static str>,
    /// Rewrites responses before they leave. It sees those of all features.
    pub map_response: Option<fn(ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody>>,
    /// Creates its state, which handlers and jobs get from [`Core::state`].
    pub init: fn(&mut Setup<'_>) -> Result<(), NodeError>,
    pub start_jobs: fn(&Arc<Core>),
    /// The kinds of partitioned scan that it starts.
    pub scans: &'static [ScanKind],
    /// Lists what it stores that a change of the playbook can break.
    pub dependents: Option<DependentsHook>,
    /// Describes its metrics to the recorder.
    pub describe_metrics: fn(),
    /// Erases a customer's data that lies outside the customer and its [rows](crate::personal_rows). Called before and after those are erased.
    pub erase: Option<CustomerHook<()>>,
    /// Adds such data to a customer's export, under this name.
    pub export: Option<(&'static str, CustomerHook<Json>)>,
    /// Is given an id that has ended and its former customer, and moves the rows that stay the customer's. The id's other rows are erased.
    pub hand_over: Option<CustomerHook<()>>,
    /// Makes its records and rows agree after they were restored from different times. Must be safe to repeat.
    pub reconcile: Option<StoreHook>,
}

impl Feature {
    /// A feature that contributes nothing.
    pub const NONE: Feature = Feature {
        routes: &[],
        is_described: true,
        customer_in: |_| None,
        pages: |_| {},
        public_prefix: None,
        map_response: None,
        init: |_| Ok(()),
        start_jobs: |_| {},
        scans: &[],
        dependents: None,
        describe_metrics: || {},
        erase: None,
        export: None,
        hand_over: None,
        reconcile: None,
    };
}

/// What [`Feature::init`] works with.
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
    /// Adds a value.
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
