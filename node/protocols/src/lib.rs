//! The channel kinds `smpp` and `smtp`: texts to an SMSC and mail to a relay, with the receipts, replies and bounces that come back.
//!
//! Queues, holds, retries and at-most-once delivery are provided by [`node_delivery`].

mod smpp;
mod smtp;
mod metrics;

use node_delivery::kinds::{ChannelKind, ChannelKindRegistry};
use node_web::Core;
use node_web::feature::Feature;
use playbook::{Destination, Name};
use std::rc::Rc;
use std::sync::Arc;

/// SMPP and SMTP.
pub const FEATURE: Feature = Feature {
    routes: smtp::reports::ROUTES,
    init: |setup| {
        setup.states.get::<ChannelKindRegistry>().register(open);
        setup.states.insert(smpp::binds::Binds::default());
        Ok(())
    },
    start_jobs: |core| core.start_busy_jobs("smpp", smpp::binds::start_jobs),
    describe_metrics: metrics::describe,
    ..Feature::NONE
};

fn open(core: &Arc<Core>, _channel: &Name, destination: &Destination) -> Option<Rc<dyn ChannelKind>> {
    match destination {
        Destination::Smpp(smpp) => Some(Rc::new(smpp::SmppChannel::new(core, smpp))),
        Destination::Smtp(smtp) => Some(Rc::new(smtp::SmtpChannel::new(core, smtp))),
        _ => None,
    }
}
