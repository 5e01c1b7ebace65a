//! The customer's answers: responses to offers, purchases and text replies.

pub mod respond;
pub mod text_reply;
pub(crate) mod targets;
