//! `/tmf-api`: customers, offers and decisions as the Open APIs of the TM Forum have them, version 4.
//!
//! Each file is a resource. It translates: what happens underneath is what `/v1` does, with the same rights, masks and refusals.
//! What all of them share: which route is whose ([`routes`]), names ([`ids`]), what a client asks of a list ([`query`], [`filter`]), how it is answered
//! ([`answers`]), what hubs are told ([`news`]), and what was sent last, as it was sent ([`shelf`]). Leaves out what the playbook does with all this.

pub mod routes;
pub mod ids;
pub mod query;
pub mod filter;
pub mod answers;
pub mod shelf;
pub mod news;
pub mod recommended_item;
pub mod recommendations;
pub mod reported_message;
pub mod messages;
pub mod consent_words;
pub mod privacy;
pub mod privacy_listener;
pub mod customers;
pub mod product_event;
pub mod products;
pub mod offerings;
pub mod catalogue;
pub mod import_jobs;
pub mod hubs;
