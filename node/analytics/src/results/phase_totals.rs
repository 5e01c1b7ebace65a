//! Adds up the programme's effects in the phases of one period.
//!
//! Phases share customers, so their errors are correlated to an unknown degree. The sum of the intervals' half-widths holds for any correlation.

use node_api::report::{EstimateAnswer, MoneyAnswer, NetValueAnswer, ProgrammeAnswer, ResultWord};
use playbook::statistics::Z_95;
use playbook::statistics::difference::{ALPHA, error_of_detectable_decrease};
use playbook::statistics::sequence::{effective_sample_size, half_width};

/// The programme's effect in one phase.
pub(super) struct PhaseEffect {
    pub programme: ProgrammeAnswer,
    /// The minimum detectable difference in the churn rate.
    pub detectable_churn: Option<f64>,
}

/// The total of these phases, with the group sizes of the last one.
pub(super) fn add_phases(phases: &[PhaseEffect]) -> Option<ProgrammeAnswer> {
    let last = phases.last()?.programme.clone();
    if phases.len() == 1 {
        return Some(last);
    }
    Some(ProgrammeAnswer {
        phases: phases.len() as u32,
        fair: phases.iter().filter_map(|phase| phase.programme.fair).min(),
        net_value: add_net_values(phases, last.customers as f64),
        churn_avoided: add_churn(phases),
        ..last
    })
}

fn add_net_values(phases: &[PhaseEffect], customers: f64) -> Option<NetValueAnswer> {
    let mut sum = NetValueAnswer::default();
    let mut bound = 0.0;
    let mut detectable = 0.0;
    for phase in phases {
        let net = phase.programme.net_value.as_ref()?;
        let weight = phase.programme.customers as f64 / customers;
        sum.total += net.total;
        sum.low += net.low;
        sum.high += net.high;
        sum.gains += net.gains;
        sum.losses += net.losses;
        sum.costs += net.costs;
        sum.per_customer.unit.clone_from(&net.per_customer.unit);
        sum.per_customer.mean += weight * net.per_customer.mean;
        sum.per_customer.error += weight * net.per_customer.error;
        detectable += weight * net.per_customer.visible?;
        bound += phase.sequence_bound((net.high - net.total) / Z_95);
    }
    // As in a single phase, costs alone give no verdict.
    let has_outcomes = sum.gains != 0.0 || sum.losses != 0.0;
    sum.per_customer = MoneyAnswer {
        lift: Some(sum.total / customers),
        low: Some(sum.low / customers),
        high: Some(sum.high / customers),
        visible: Some(detectable),
        verdict: Some(if has_outcomes { verdict(sum.total, bound) } else { ResultWord::TooEarly }),
        ..sum.per_customer
    };
    Some(sum)
}

fn add_churn(phases: &[PhaseEffect]) -> Option<EstimateAnswer> {
    let mut sum = EstimateAnswer { total: 0.0, low: 0.0, high: 0.0, verdict: ResultWord::TooEarly };
    let mut bound = 0.0;
    for phase in phases {
        let avoided = phase.programme.churn_avoided?;
        sum.total += avoided.total;
        sum.low += avoided.low;
        sum.high += avoided.high;
        let ProgrammeAnswer { customers, control_customers, .. } = phase.programme;
        let rate_error =
            error_of_detectable_decrease(phase.detectable_churn?, [customers, control_customers]);
        bound += phase.sequence_bound(rate_error * customers as f64);
    }
    Some(EstimateAnswer { verdict: verdict(sum.total, bound), ..sum })
}

fn verdict(gain: f64, bound: f64) -> ResultWord {
    if gain > bound {
        ResultWord::Better
    } else if gain < -bound {
        ResultWord::Worse
    } else {
        ResultWord::TooEarly
    }
}

impl PhaseEffect {
    /// The half-width of the confidence sequence of a total, given its standard error.
    fn sequence_bound(&self, standard_error: f64) -> f64 {
        let ProgrammeAnswer { customers, control_customers, .. } = self.programme;
        half_width(effective_sample_size(customers, control_customers), ALPHA) * standard_error
    }
}
