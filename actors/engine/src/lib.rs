//! A customer's state, the commands that change it, and the decisions made from it.
//!
//! * [`customer`]: everything stored about one subscriber.
//! * [`decision`]: the next best action, a function of customer and playbook.
//! * [`command`]: the operations on a customer, one file per command.
//! * [`rendering`]: templates, short links and the plain-text part of e-mails.
//!
//! Everything here is a pure function of its arguments: no clock, no IO and no random number generator.

pub mod customer;
pub mod decision;
pub mod command;
pub mod rendering;
mod compact;
