//! What goes over HTTP, as JSON: every request and answer is a plain struct here, turned into a command or
//! made from an answer, and nothing else.
//!
//! Names are the contract with clients: they are added to, not changed. A field that a request does not know
//! is refused like one of the wrong type ([`strict`]): what its sender meant by it would not happen.
//!
//! The CLI and the console send and read these same types, so renaming a field breaks their build. Clients ignore unknown
//! fields in answers; a field that is skipped when empty needs `#[serde(default)]`. See [`url`], [`page`] and [`lenient`].
//!
//! The schema of a type in `/openapi.json` is part of the contract as well: a type that is called otherwise
//! here keeps the schema's name by `schemars(rename)`.
//!
//! Reading order: how JSON is read and what it may hold ([`strict`], [`time`], [`value`], [`limits`],
//! [`cursor`]), how its words are understood ([`understood`]) and which there are in answers ([`words`]), what comes in ([`event`], [`recent_event`], [`segment`], [`import`],
//! [`external_contact`], [`response`], [`text_reply`]), decisions ([`decision`], [`explanation`]), what gateways are
//! sent ([`outbound`], [`order`], [`hold`], what they may promise ([`voucher`])), a customer
//! ([`customer`], [`consent`], [`identity`], [`plan`], [`overrides`], [`history`]), all customers ([`scan`], [`fact`], [`feed`],
//! [`waiting`], [`journey`], [`learning`], [`experiment`]), one message ([`trace`]), playbooks ([`playbook`], [`preflight`], [`schema`]), nodes
//! ([`node_status`], [`cluster`]), who may do what and who did ([`access`], [`audit`]), and errors ([`problem`]).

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
pub mod understood;
pub mod words;
pub mod plain_words;
pub mod event;
pub mod recent_event;
pub mod segment;
pub mod import;
pub mod external_contact;
pub mod response;
pub mod text_reply;
pub mod callback;
pub mod decision;
pub mod look;
pub mod explanation;
pub mod outbound;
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
pub mod model;
pub mod alike;
pub mod impression;
pub mod experiment;
pub mod report;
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
pub mod campaign;
pub mod campaign_draft;
pub mod schema;
pub mod node_status;
pub mod cluster;
pub mod access;
pub mod audit;
pub mod export_text;
pub mod problem;
pub mod job;
pub mod count;
pub mod estimate;
pub mod remedies;
