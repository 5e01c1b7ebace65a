//! A run with one fixed channel waits where it would otherwise lose messages: in long quiet hours, and while its gateway is down.

use crate::audience::Member;
use crate::run::{CampaignRun, RunState};
use engine::forecast::run_hours;
use engine::policy::windows::quiet_until;
use engine::state::sending::parking::ProbeGroup;
use engine::state::sending::wait::WaitReason;
use node_api::campaign::{CampaignWait, CampaignWarning};
use node_api::time::Time;
use node_delivery::gateway::Gateway;
use node_web::Core;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::timestamp::MINUTE_MS;
use playbook::{Playbook, Timestamp};

/// The resolution of an estimated end.
const STEP_MS: i64 = 5 * MINUTE_MS;
/// A month of sending.
const STEPS_MAX: usize = 9_000;

impl CampaignRun {
    /// The end of the quiet hours for which the run waits.
    pub fn quiet_wait(&self, now: Timestamp, playbook: &Playbook) -> Option<Timestamp> {
        playbook.quiet_hours.iter().find_map(|hours| quiet_until(hours, now, &playbook.tenant.zone))?;
        run_hours::wait_until(&self.own_request()?, playbook, self.round_at, now)
    }

    /// When this node tries the run's gateway again, if it is down.
    pub fn gateway_wait(&self, core: &Core) -> Option<Timestamp> {
        let group = ProbeGroup::Run(self.run.as_str().into());
        let backlog = &core.state::<Gateway>().sink.backlog;
        let probe_at =
            backlog.with_breaker(&self.spec.channel, |breaker| breaker.probe_at(&group, (core.clock)()));
        probe_at.filter(|_| self.spec.journey.is_none())
    }

    /// Set while this node sends below the channel's rate for want of slots.
    pub fn bottleneck_warning(&self, core: &Core) -> Option<CampaignWarning> {
        let text = core.state::<Gateway>().bottlenecks.describe(&self.spec.channel)?;
        let is_sending = self.state == RunState::Running && self.pass.is_some();
        is_sending.then(|| CampaignWarning { code: "below_rate".into(), text })
    }

    pub fn current_wait(&self, core: &Core, playbook: &Playbook) -> Option<CampaignWait> {
        let now = (core.clock)();
        if self.state != RunState::Running || now < self.round_at {
            return None;
        }

        let (reason, until) = match self.quiet_wait(now, playbook) {
            Some(until) => (WaitReason::QuietHours, until),
            None => (WaitReason::GatewayDown, self.gateway_wait(core)?.max(now)),
        };
        Some(CampaignWait { reason: reason.as_str().into(), until: Time(until) })
    }

    /// Customers per second. More than the gateway's rate would only queue up.
    pub fn effective_rate(&self, playbook: &Playbook) -> u32 {
        let gateway_rate = playbook.adapter(&self.spec.channel).and_then(|adapter| adapter.rate);
        self.settings.per_second.min(gateway_rate.unwrap_or(u32::MAX)).max(1)
    }

    /// When a round that starts `from` has sent to so many customers, at its full rate and whatever its end. `None` after over a month.
    pub fn estimate_end(&self, customers: u64, from: Timestamp, playbook: &Playbook) -> Option<Timestamp> {
        let request = self.own_request();
        let mut remaining_ms =
            i64::try_from(customers.saturating_mul(1_000) / u64::from(self.effective_rate(playbook))).ok()?;
        let mut at = from;

        for _ in 0..STEPS_MAX {
            at = self.next_opening(at, &playbook.tenant.zone)?;
            if let Some(hold) =
                request.as_ref().and_then(|request| run_hours::deferral_at(request, playbook, at))
            {
                at = hold.until;
                continue;
            }

            let step_ms = remaining_ms.min(STEP_MS - at.ms().rem_euclid(STEP_MS));
            at = at.plus_ms(step_ms);
            remaining_ms -= step_ms;
            if remaining_ms == 0 {
                return Some(at);
            }
        }
        None
    }

    /// `None` if a journey sends the messages.
    fn own_request(&self) -> Option<DecisionRequest> {
        self.spec.journey.is_none().then(|| self.request(&Member::default()))
    }
}
