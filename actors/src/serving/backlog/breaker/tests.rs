use super::*;
use engine::state::sending::parking::Admission;
use playbook::base::customer_id::CustomerId;
use playbook::{Dictionary, Value};

/// A breaker before a gateway that has accepted a message.
struct Channel {
    breaker: Breaker,
    adapter: Adapter,
    now: Timestamp,
    is_slow: bool,
}

impl Channel {
    fn new(settings: &str) -> Self {
        let text = format!(
            "tags: [{{id: age, type: int}}]\noffers: [{{id: a, value: {{clv: 1}}}}]\n\
             channels: {{sms: {{kind: webhook, url: 'http://127.0.0.1:9/', {settings}}}}}"
        );
        let compiled = compiler::compile::compile(&[("all.yaml".to_owned(), text)], &Dictionary::default());
        let adapter = compiled.expect("a playbook").playbook.adapter("sms").expect("an adapter").clone();

        let mut channel =
            Channel { breaker: Breaker::default(), adapter, now: Timestamp::from_ms(0), is_slow: false };
        channel.send(&ProbeGroup::Orders, &DispatchResult::Sent).unwrap();
        channel
    }

    fn opened_by(group: &ProbeGroup, result: &DispatchResult) -> Self {
        let mut channel = Channel::new("");
        (0..FAILURES_MAX).for_each(|_| channel.send(group, result).unwrap());
        channel
    }

    fn message(&self, group: &ProbeGroup, is_probe: bool) -> OutboundMessage {
        OutboundMessage {
            customer: CustomerId::new("ann").unwrap(),
            contact_id: "c".into(),
            attempt: 1,
            channel: "sms".into(),
            purpose: "service".into(),
            offer: "a".into(),
            line: None,
            to: None,
            content: Value::Null,
            script: String::new(),
            instruction: None,
            order: None,
            hold_attributes: None,
            is_at_most_once: self.adapter.is_at_most_once(),
            dispatched_at: self.now,
            begin_by: self.now,
            expires_at: self.now,
            traceparent: None,
            retry_at: None,
            admission: Some(Admission { group: group.clone(), is_probe, is_backlog: false }),
        }
    }

    fn send(&mut self, group: &ProbeGroup, result: &DispatchResult) -> Result<(), Timestamp> {
        let message = self.message(group, false);
        self.breaker.admit(&message, &self.adapter, self.now)?;
        let attempt = Attempt { is_slow: self.is_slow, ..Attempt::new(&message, self.now) };
        self.breaker.record(&attempt, result, self.now);
        Ok(())
    }

    /// Lets the group probe that is due first. Returns it, and how long it has waited.
    fn probe(&mut self, groups: &[ProbeGroup], result: &DispatchResult) -> (ProbeGroup, i64) {
        let due = groups.iter().map(|group| (self.breaker.probe_at(group, self.now).unwrap(), group));
        let (at, group) = due.min().unwrap();
        let wait_ms = at.since_ms(self.now);
        self.now = self.now.max(at);
        self.send(group, result).unwrap();
        (group.clone(), wait_ms)
    }
}

fn run(name: &str) -> ProbeGroup {
    ProbeGroup::Run(name.into())
}

fn unavailable() -> DispatchResult {
    DispatchResult::NotSent { reason: "503".into(), not_before: None }
}

fn throttled() -> DispatchResult {
    DispatchResult::NotSent { reason: "429".into(), not_before: Some(Timestamp::from_ms(1_000)) }
}

fn doubtful() -> DispatchResult {
    DispatchResult::Doubtful { reason: "500".into() }
}

#[test]
fn only_consecutive_first_failures_open_it() {
    let mut channel = Channel::new("");
    for _ in 1..FAILURES_MAX {
        for group in [run("a"), ProbeGroup::Failed, ProbeGroup::InDoubt] {
            channel.send(&group, &doubtful()).unwrap();
        }
    }
    assert!(!channel.breaker.is_open());

    channel.send(&run("a"), &doubtful()).unwrap();
    assert_eq!(channel.breaker.down_since(channel.now), Some(channel.now));
    assert!(channel.send(&run("a"), &DispatchResult::Sent).is_err());
}

#[test]
fn among_scattered_failures_it_takes_twenty_unless_they_are_costly() {
    let cases = [
        ("", doubtful(), 0, SCATTERED_FAILURES_MAX),
        ("", doubtful(), MINUTE_MS, FAILURES_MAX),
        ("", throttled(), 0, FAILURES_MAX),
        ("delivery: at_most_once", doubtful(), 0, FAILURES_MAX),
        ("delivery: at_most_once", unavailable(), 0, SCATTERED_FAILURES_MAX),
    ];
    for (settings, result, pause_ms, expected) in cases {
        let mut channel = Channel::new(settings);
        channel.send(&run("a"), &result).unwrap();
        channel.send(&run("a"), &DispatchResult::Sent).unwrap();
        channel.now = channel.now.plus_ms(pause_ms);

        (0..FAILURES_MAX).for_each(|_| channel.send(&run("a"), &result).unwrap());
        assert!(channel.breaker.down_since(channel.now.plus_ms(DOWN_AFTER_MS)).is_some());
        let further = (0..100).take_while(|_| channel.send(&run("a"), &result).is_ok()).count() as u32;
        assert_eq!(FAILURES_MAX + further, expected, "{settings} {result:?}");
    }
}

#[test]
fn retries_open_it_before_any_response_and_close_it_when_nothing_else_is_left() {
    let mut channel = Channel { breaker: Breaker::default(), ..Channel::new("") };
    (0..FAILURES_MAX).for_each(|_| channel.send(&ProbeGroup::Failed, &unavailable()).unwrap());
    assert!(channel.breaker.is_open());

    channel.probe(&[ProbeGroup::Failed], &DispatchResult::Refused { reason: "no such number".into() });
    assert_eq!((channel.breaker.down_since(channel.now), channel.breaker.last_error()), (None, ""));
}

#[test]
fn slow_failures_that_later_attempts_have_overtaken_do_not_open_it() {
    let mut channel = Channel::new("");
    let hanging = Attempt::new(&channel.message(&run("a"), false), channel.now);
    channel.now = channel.now.plus_ms(1);
    channel.send(&run("a"), &DispatchResult::Sent).unwrap();

    (0..2 * FAILURES_MAX).for_each(|_| channel.breaker.record(&hanging, &doubtful(), channel.now));
    assert_eq!(channel.breaker.down_since(channel.now.plus_ms(DOWN_AFTER_MS)), None);
}

#[test]
fn a_single_failure_is_an_outage_after_a_while_unless_failures_are_scattered() {
    let mut channel = Channel::new("");
    let down_since = |channel: &Channel, ms| channel.breaker.down_since(channel.now.plus_ms(ms));
    channel.send(&run("a"), &unavailable()).unwrap();
    assert_eq!(
        [DOWN_AFTER_MS - 1, DOWN_AFTER_MS].map(|ms| down_since(&channel, ms)),
        [None, Some(channel.now)]
    );

    channel.send(&run("a"), &DispatchResult::Sent).unwrap();
    channel.send(&run("a"), &unavailable()).unwrap();
    assert_eq!(down_since(&channel, 10 * DOWN_AFTER_MS), None);
}

#[test]
fn a_new_group_passes_freely_at_first_and_later_probes_at_once() {
    let mut channel = Channel::opened_by(&run("bad"), &doubtful());
    assert_eq!(channel.breaker.probe_at(&ProbeGroup::Orders, channel.now), None);

    (0..40).for_each(|_| _ = channel.probe(&[run("bad"), ProbeGroup::InDoubt], &doubtful()));
    assert_eq!(channel.probe(&[run("bad"), run("good")], &DispatchResult::Sent), (run("good"), 0));
    assert!(!channel.breaker.is_open());
}

#[test]
fn groups_take_turns_and_after_a_costly_failure_retries_probe_only_alone() {
    let mut channel = Channel::opened_by(&run("a"), &throttled());
    channel.probe(&[run("a")], &unavailable());

    let groups = [ProbeGroup::Failed, ProbeGroup::InDoubt, run("a"), run("b"), ProbeGroup::Orders];
    for (groups, expected) in [(&groups[..], [0, 0, 4, 4, 4]), (&groups[..2], [6, 6, 0, 0, 0])] {
        let probes = Vec::from_iter((0..12).map(|_| channel.probe(groups, &unavailable()).0));
        let counts = groups.iter().map(|group| probes.iter().filter(|probe| *probe == group).count());
        assert_eq!(Vec::from_iter(counts), expected[..groups.len()], "{probes:?}");
    }
}

#[test]
fn failing_retries_do_not_slow_new_messages_even_if_they_time_out() {
    let time_of_fortieth_probe = |retries: &[ProbeGroup]| {
        let mut channel = Channel::opened_by(&run("a"), &doubtful());
        let groups = [&[run("a")], retries].concat();
        let mut retry_count = 0;
        for _ in 0..40 {
            loop {
                let due = groups.iter().min_by_key(|group| channel.breaker.probe_at(group, channel.now));
                channel.is_slow = due.unwrap().has_failed();
                if !channel.probe(&[due.unwrap().clone()], &doubtful()).0.has_failed() {
                    break;
                }
                retry_count += 1;
            }
        }
        assert_eq!(retry_count > 0, !retries.is_empty());
        channel.now.ms()
    };

    let alone = time_of_fortieth_probe(&[]);
    let beside_retries = time_of_fortieth_probe(&[ProbeGroup::InDoubt, ProbeGroup::FailedAgain]);
    assert!(alone < 80_000 && beside_retries < alone * 21 / 20, "{alone} {beside_retries}");
}

#[test]
fn a_retry_that_is_quicker_does_not_take_the_probe_of_a_run() {
    let mut channel = Channel::opened_by(&run("a"), &unavailable());
    channel.probe(&[ProbeGroup::Failed], &unavailable());
    channel.now = channel.now.plus_ms(MINUTE_MS);

    let results =
        [ProbeGroup::Failed, run("a"), run("a")].map(|group| channel.send(&group, &unavailable()).is_ok());
    assert_eq!(results, [true, true, false]);
}

#[test]
fn while_probes_time_out_nine_in_ten_repeat_a_message_unless_the_channel_forbids_it() {
    for (settings, expected) in [("", 90), ("delivery: at_most_once", 0)] {
        let mut channel = Channel { is_slow: true, ..Channel::new(settings) };
        (0..FAILURES_MAX).for_each(|_| channel.send(&run("a"), &doubtful()).unwrap());

        let probes = (0..100).map(|_| channel.probe(&[run("a"), ProbeGroup::InDoubt], &doubtful()).0);
        assert_eq!(probes.filter(ProbeGroup::has_failed).count(), expected, "{settings}");
    }
}

#[test]
fn the_interval_grows_up_to_a_minute_or_retry_most_and_faster_if_probes_lose_messages() {
    let cases = [
        ("", doubtful(), 60_000, 96),
        ("", throttled(), 60_000, 24),
        ("delivery: at_most_once", doubtful(), 60_000, 6),
        ("timeout: 1s, retry_first: 2s, retry_most: 2s", doubtful(), 2_000, 16),
    ];
    for (settings, result, longest_ms, short_count) in cases {
        let mut channel = Channel::new(settings);
        (0..FAILURES_MAX).for_each(|_| channel.send(&run("a"), &result).unwrap());

        let waits = Vec::from_iter((0..100).map(|_| channel.probe(&[run("a")], &result).1));
        assert!(waits.is_sorted() && (longest_ms * 7 / 8..=longest_ms).contains(&waits[99]), "{waits:?}");
        assert_eq!(waits.partition_point(|wait| *wait < waits[99]), short_count, "{waits:?}");
    }
}

#[test]
fn it_admits_one_of_the_probes_that_other_nodes_dispatched_together() {
    let mut channel = Channel::opened_by(&run("a"), &unavailable());
    channel.now = channel.now.plus_ms(1);
    let mut admit = |is_probe| {
        let message = channel.message(&run("a"), is_probe);
        channel.breaker.admit(&message, &channel.adapter, channel.now).is_ok()
    };
    assert_eq!([false, true, true].map(&mut admit), [false, true, false]);
}

#[test]
fn failing_receipts_open_it_although_every_request_is_accepted() {
    let now = Timestamp::from_ms(0);
    let attempt = Attempt {
        group: ProbeGroup::Orders,
        started_at: now,
        is_at_most_once: true,
        is_slow: false,
        is_throttled: false,
    };
    let mut breaker = Breaker::default();
    for _ in 0..FAILURES_MAX {
        assert!(!breaker.is_open());
        breaker.record_failed_receipt(ProbeGroup::Orders, now);
        breaker.record(&attempt, &DispatchResult::Sent, now);
    }
    assert!(breaker.is_open());

    let mut without_receipts = breaker.clone();
    without_receipts.record(&attempt, &DispatchResult::Sent, now.plus_ms(RECEIPT_DOUBT_MS));
    breaker.record_arrival();
    assert!(!breaker.is_open() && !without_receipts.is_open());
}
