//! Planted faults, which prove that the simulation notices them. The nodes get another playbook or other data than the books assume.

use super::{Parameters, simulate};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    CapOfOne,
    RejectionSuppressesService,
    LateAcceptancesDropped,
    TripledControlGroup,
    AnotherCustomersNumber,
    LapseADayLate,
}

impl Fault {
    /// Part of the discrepancy that must report this fault.
    pub fn symptom(self) -> &'static str {
        match self {
            Fault::CapOfOne => "never sent",
            Fault::RejectionSuppressesService => "a bill after a rejection",
            Fault::LateAcceptancesDropped => "acceptance applied",
            Fault::TripledControlGroup => "the share of the universal control group",
            Fault::AnotherCustomersNumber => "another customer's address",
            Fault::LapseADayLate => "the stock of dormant subscribers",
        }
    }

    pub fn plant(self, playbook: &str) -> String {
        let (correct, faulty) = match self {
            Fault::CapOfOne => ("limit: 2,", "limit: 1,"),
            Fault::RejectionSuppressesService => {
                (r#""id":"bill""#, r#""id":"bill","rules":{"eligible":"!responded('rejected', '*', 10)"}"#)
            }
            Fault::LateAcceptancesDropped => (r#""answer_within":"7d""#, r#""answer_within":"1d""#),
            Fault::TripledControlGroup => ("share: 0.05", "share: 0.15"),
            Fault::AnotherCustomersNumber => {
                ("to: t.phone, sms: true, cost", "to: t.neighbour, sms: true, cost")
            }
            Fault::LapseADayLate => ("t.silent_days >= 6", "t.silent_days >= 7"),
        };
        assert!(playbook.contains(correct), "the playbook has no {correct}");
        playbook.replace(correct, faulty)
    }
}

fn assert_detected(fault: Fault) {
    let found = simulate(&Parameters { fault: Some(fault), ..Parameters::from_env(60) });
    assert!(
        found.iter().any(|discrepancy| discrepancy.contains(fault.symptom())),
        "{fault:?} went unnoticed"
    );
}

#[test]
#[ignore = "long"]
fn a_cap_of_two_that_acts_as_one_is_detected() {
    tests::needs!("npm", "pip3");
    assert_detected(Fault::CapOfOne);
}

#[test]
#[ignore = "long"]
fn a_rejection_that_suppresses_service_messages_is_detected() {
    tests::needs!("npm", "pip3");
    assert_detected(Fault::RejectionSuppressesService);
}

#[test]
#[ignore = "long"]
fn dropping_acceptances_after_the_first_day_is_detected() {
    tests::needs!("npm", "pip3");
    assert_detected(Fault::LateAcceptancesDropped);
}

#[test]
#[ignore = "long"]
fn a_control_group_of_three_times_its_share_is_detected() {
    tests::needs!("npm", "pip3");
    assert_detected(Fault::TripledControlGroup);
}

#[test]
#[ignore = "long"]
fn another_customers_number_is_detected() {
    tests::needs!("npm", "pip3");
    assert_detected(Fault::AnotherCustomersNumber);
}

#[test]
#[ignore = "long"]
fn a_lapse_that_is_a_day_late_is_detected() {
    tests::needs!("npm", "pip3");
    assert_detected(Fault::LapseADayLate);
}
