//! The quiet hours of a campaign run as a whole: those of a customer without attributes, in the tenant's zone.

use crate::policy::candidate::{Candidate, Occasion};
use crate::policy::quiet_hours::{Delay, QuietPeriods};
use crate::policy::windows::quiet_until;
use crate::state::Customer;
use crate::state::revision::Revision;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, OfferFilter};
use playbook::base::timestamp::MINUTE_MS;
use playbook::channels::PREFERRED;
use playbook::contact_rules::OnQuiet;
use playbook::{Playbook, Timestamp};

/// A deferred message needs some time to leave: a tenth of its `expire`, up to this.
const MARGIN_MS_MAX: i64 = 10 * MINUTE_MS;

/// The quiet hours that defer a run's messages. `None` for a run without a fixed channel.
pub fn deferral_at(request: &DecisionRequest, playbook: &Playbook, now: Timestamp) -> Option<Delay> {
    let zone = &playbook.tenant.zone;
    if *request.channel == *PREFERRED
        || playbook.quiet_hours.iter().all(|hours| quiet_until(hours, now, zone).is_none())
    {
        return None;
    }

    let offers = match &request.offer_filter {
        None => vec![None],
        Some(OfferFilter::Offers(ids)) => ids.iter().map(|id| playbook.offer(id)).collect(),
        Some(OfferFilter::UseCase(id)) => {
            vec![playbook.offers.iter().find(|offer| playbook.use_case_of(offer) == Some(id))]
        }
    };
    let anybody = Candidate {
        customer: &Customer::new(&CustomerId::new("anybody")?),
        playbook,
        now,
        occasion: Occasion::Deciding { request, revision: Revision::R4 },
        channel: &request.channel,
        purpose: request.purpose.as_deref()?,
        offer: None,
        may_profile: true,
    };

    let periods = QuietPeriods::new(&anybody, zone.clone());
    let mut holds = offers.into_iter().filter_map(|offer| periods.delay(&Candidate { offer, ..anybody }));
    holds.find(|hold| hold.on_hit == OnQuiet::Defer)
}

/// The end of the current quiet hours, if they outlast a message that a run has deferred since `began_at`, or would have.
pub fn wait_until(
    request: &DecisionRequest,
    playbook: &Playbook,
    began_at: Timestamp,
    now: Timestamp,
) -> Option<Timestamp> {
    let Delay { until, expire_ms, .. } = deferral_at(request, playbook, now)?;
    let last_loss_at = until.plus_ms((expire_ms / 10).min(MARGIN_MS_MAX) - expire_ms);

    // A run that has begun to wait goes on waiting, instead of deferring messages with no time to spare.
    let has_waited = || {
        began_at <= last_loss_at
            && deferral_at(request, playbook, last_loss_at).is_some_and(|hold| hold.until == until)
    };
    (now <= last_loss_at || has_waited()).then_some(until)
}
