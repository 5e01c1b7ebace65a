//! Authentication, authorisation and the audit log, independent of HTTP.
//!
//! A call needs one [`Right`](rights::Right), and [`rights`] maps each [`Role`](rights::Role) to its rights. Callers present a
//! [`token`], which is in the shared store ([`token_registry`]) or signed by a trusted provider ([`sign_on`]). The [`auth_mode`]
//! determines whether one is required. User actions are recorded in the [`audit`] log.

pub mod rights;
pub mod token;
pub mod auth_mode;
pub mod token_registry;
pub mod admin_token;
pub mod sign_on;
mod signed_out;
pub mod caller;
pub(crate) mod audit;
pub mod pseudonyms;
pub mod write_key;
