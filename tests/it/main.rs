//! Rapport as its users know it: the real binary in processes of its own, asked over HTTP and on the command line.
//!
//! One file, one story. What a customer does is tested beside the customer; here it has to come through the sockets,
//! the store and the operating system. `./tests/run --test it` builds the binary and runs them.

#![allow(clippy::unwrap_used, reason = "a test may stop at what it did not expect")]

mod durability;
mod full_disk;
mod scylla;
mod released_store;
mod cluster;
mod deploy;
mod identities;
mod erasure;
mod visibility;
mod imports;
mod event_files;
mod files;
mod tmf;
mod bad_input;
mod clients;
mod outbound;
mod smpp;
mod pilot;
mod smtp;
mod http_channel;
mod bad_recipients;
mod campaigns;
mod call_lists;
mod one_conversation;
mod facts;
mod feeds;
mod folders;
mod warehouse;
mod access;
mod sign_on;
mod size;
mod console;
mod reports;
mod chat_webhook;
mod explain;
mod decision_bytes;
mod holds;
mod jobs;
mod journeys;
mod traces;
mod kafka;
mod overrides;
mod vouchers;
mod phone_numbers;
mod plans;
mod playbooks;
mod preflight;
mod recipes;
mod scenarios;
mod rehearsals;
mod cli;
mod demo;
mod init;
mod links;
mod recovery;
mod environments;
mod blocklists;
mod learning;
mod docs;
mod year;

use tests::harness;
