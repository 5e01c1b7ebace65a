//! What every layer speaks of: time, names, ids, limits, and the records that more than one layer reads.
//!
//! A record that a single command reads stands with that command.

pub mod timestamp;
pub mod zones;
mod windows_zones;
pub mod value;
pub mod value_map;
pub mod spelling;
pub mod typed_text;
pub mod nearest;
pub mod sort;
pub mod msgpack;
pub mod customer_id;
pub mod day;
pub mod word;
pub mod command_error;
pub mod unreadable;
pub mod limits;
pub mod question;
pub mod response;
pub mod consent;
pub mod held_customers;
pub mod hold;
pub mod identity;
mod shared_bytes;
