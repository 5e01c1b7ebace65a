//! Types shared by all layers: time, names, ids, limits and common records.
//!
//! A record used by only one command is defined with that command.

pub mod timestamp;
pub mod zones;
mod windows_zones;
pub mod value;
pub mod value_map;
pub mod arithmetic;
pub mod case_folding;
pub mod typed_text;
pub mod nearest;
pub mod sort;
pub mod splitmix;
pub mod version;
pub mod customer_id;
pub mod day;
pub mod word;
pub mod command_error;
pub mod unreadable;
pub mod limits;
pub mod decision_request;
pub mod origin;
pub mod response;
pub mod consent;
pub mod held_customers;
pub mod hold;
pub mod send_slots;
pub mod identity;
mod shared_bytes;

pub use msgpack::{self, varint};
