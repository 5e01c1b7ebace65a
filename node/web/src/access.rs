//! Who may do what, and who did what.
//!
//! A call needs one [`Right`](rights::Right), and a [`Role`](rights::Role) has some: [`rights`] is the one table. Who calls shows a token
//! ([`token`]); all nodes know the same ones from the store they share ([`token_registry`]), or trust who signed it ([`sign_on`]). Whether somebody may come without one is
//! the [`auth_mode`]'s to say. What people did is kept in the [`audit`]. Leaves out HTTP: how a token is sent, and what a refusal looks like.

pub mod rights;
pub mod token;
pub mod auth_mode;
pub mod token_registry;
pub mod admin_token;
pub mod sign_on;
pub mod caller;
pub(crate) mod audit;
pub mod pseudonyms;
pub mod write_key;
