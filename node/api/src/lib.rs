//! The JSON types of the HTTP API. Requests and responses are plain structs, with conversions to commands and from replies.
//!
//! Field names are a contract with clients: they may be added, but never changed. An unknown request field is rejected like one of the
//! wrong type ([`strict`]), since it would otherwise silently have no effect.
//!
//! The CLI and the console use these same types, so renaming a field breaks their build. Clients ignore unknown fields in responses; a
//! field that is skipped when empty needs `#[serde(default)]`. See [`url`], [`page`] and [`lenient`].
//!
//! Schema names in `/openapi.json` are part of the contract too: a renamed type keeps its schema name through `schemars(rename)`.
//!
//! Reading order: parsing and limits ([`strict`], [`time`], [`value`], [`limits`], [`cursor`]), term normalisation ([`normalisation`]),
//! response enums ([`enums`]), inputs ([`event`], [`recent_event`], [`segment`], [`import`], [`external_contact`], [`response`],
//! [`text_reply`]), decisions ([`decision`], [`explanation`]), sending ([`outbound`], [`order`], [`hold`], [`voucher`]), one customer
//! ([`customer`], [`consent`], [`identity`], [`plan`], [`overrides`], [`history`]), all customers ([`scan`], [`fact`], [`feed`],
//! [`waiting`], [`journey`], [`learning`], [`experiment`]), one message ([`trace`]), playbooks ([`playbook`], [`preflight`], [`schema`]),
//! nodes ([`node_status`], [`cluster`], [`health`]), access control ([`access`], [`audit`]), and errors ([`problem`]).

// Doc comments of this crate become user documentation.
#![warn(missing_docs)]

pub mod strict;
pub mod lenient;
pub mod url;
pub mod page;
pub mod time;
pub mod value;
pub mod merge_patch;
pub mod limits;
pub mod cursor;
pub mod normalisation;
pub mod enums;
pub mod code_labels;
pub mod event;
pub mod recent_event;
pub mod segment;
pub mod import;
pub mod import_checks;
pub mod import_history;
pub mod import_parts;
pub mod import_problems;
pub mod purchase;
pub mod external_contact;
pub mod response;
pub mod response_import;
pub mod text_reply;
pub mod callback;
pub mod decision;
pub mod dry_run;
pub mod explanation;
pub mod outbound;
pub mod unsent;
pub mod delivery;
pub mod order;
pub mod voucher;
pub mod blocklist;
pub mod audience;
pub mod message_test;
pub mod channel_test;
pub mod hold;
pub mod customer;
pub mod customer_export;
pub mod consent;
pub mod identity;
pub mod plan;
pub mod overrides;
pub mod history;
pub mod scan;
pub mod tag_quality;
pub mod fact;
pub mod feed;
pub mod journal;
pub mod waiting;
pub mod trace;
pub mod journey;
pub mod learning;
pub mod learning_history;
pub mod model;
pub mod prediction;
pub mod lookalike;
pub mod discovery;
pub mod impression;
pub mod experiment;
pub mod attention;
pub mod call;
pub mod diagnosis;
pub mod report;
pub mod stages;
pub mod origin;
pub mod backtest;
pub mod what_if;
pub mod playbook;
pub mod playbook_edit;
pub mod draft;
pub mod proposal;
pub mod preflight;
pub mod impact;
pub mod uses;
pub mod causes;
pub mod campaign;
pub mod campaign_draft;
pub mod campaign_check;
pub mod schema;
pub mod node_status;
pub mod cluster;
pub mod health;
pub mod load;
pub mod access;
pub mod audit;
pub mod export_text;
pub mod problem;
pub mod job;
pub mod count;
pub mod estimate;
pub mod sample;
pub mod remedies;
