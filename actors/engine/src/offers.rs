//! The offers that a customer has been shown: their response windows, prices, plans and targets.

pub(crate) mod presentation;
pub(crate) mod presented_price;
pub mod response_window;
pub(crate) mod targets;
pub(crate) mod stock;
pub mod plans;
