use super::*;
use playbook::Timestamp;
use playbook::base::splitmix::SplitMix64;

const TAGS: [&str; 9] =
    ["balance", "fee", "month_mb", "last_month_mb", "plan", "roams", "recharged_at", "zip", "city"];
const SAMPLED: usize = 200;

/// One row of a nightly export, in the order of `TAGS`.
type Row = [Option<TagValue>; 9];

#[derive(Clone)]
struct Subscriber {
    balance: f64,
    plan: u16,
    daily_mb: f64,
    month_mb: f64,
    last_month_mb: f64,
    roams: bool,
    recharged_on: i64,
    zip: u64,
}

struct Operator {
    rng: SplitMix64,
    night: i64,
    subscribers: Vec<Subscriber>,
}

impl Operator {
    fn new(seed: u64) -> Operator {
        let mut operator = Operator { rng: SplitMix64::new(seed), night: 0, subscribers: Vec::new() };
        operator.grow(1_000);
        operator
    }

    fn grow(&mut self, count: usize) {
        for _ in 0..count {
            self.subscribers.push(Subscriber {
                balance: 20.0 * self.rng.unit(),
                plan: self.rng.below(6) as u16,
                daily_mb: (6.0 * self.rng.unit()).exp(),
                month_mb: 0.0,
                last_month_mb: 0.0,
                roams: false,
                recharged_on: self.night,
                zip: 1_000 + self.rng.below(8_000),
            });
        }
    }

    fn pass_day(&mut self) {
        self.night += 1;
        self.grow(3);

        for subscriber in &mut self.subscribers {
            if self.night % 30 == 0 {
                subscriber.last_month_mb = std::mem::take(&mut subscriber.month_mb);
            }
            subscriber.month_mb += subscriber.daily_mb * 2.0 * self.rng.unit();
            subscriber.balance = (subscriber.balance - self.rng.unit()).max(0.0);
            // Most recharge on payday.
            if self.rng.random_bool(if self.night % 30 == 25 { 0.7 } else { 0.02 }) {
                subscriber.balance += 10.0;
                subscriber.recharged_on = self.night;
            }
            if self.rng.random_bool(0.002) {
                subscriber.plan = self.rng.below(6) as u16;
            }
            subscriber.roams =
                self.rng.random_bool(if (180..220).contains(&self.night) { 0.4 } else { 0.03 });
        }
    }

    fn export(&self) -> Vec<Row> {
        let price_level = if self.night >= 200 { 1.3 } else { 1.0 };
        let row = |subscriber: &Subscriber| {
            [
                TagValue::Number(subscriber.balance),
                TagValue::Number(price_level * 5.0 * f64::from(subscriber.plan + 1)),
                TagValue::Number(subscriber.month_mb),
                TagValue::Number(subscriber.last_month_mb),
                TagValue::Enum(subscriber.plan),
                TagValue::Bool(subscriber.roams),
                TagValue::Time(Timestamp::from_ms((20_000 + subscriber.recharged_on) * DAY_MS)),
                TagValue::Text(format!("{:05}", subscriber.zip).into()),
                TagValue::Text(format!("Town {}", subscriber.zip / 100).into()),
            ]
            .map(Some)
        };
        self.subscribers.iter().map(row).collect()
    }

    fn judge(&mut self, stored: &[Row], file: &[Row]) -> Vec<Finding> {
        let mut columns = BTreeMap::<String, Column>::new();
        for number in 0..SAMPLED {
            let customer = self.rng.below(file.len() as u64) as usize;
            for (index, tag) in TAGS.into_iter().enumerate() {
                let column = columns.entry(tag.to_owned()).or_default();
                let old = stored.get(customer).and_then(|row| row[index].clone());
                match file[customer][index].clone() {
                    None => column.add_empty(old.is_some()),
                    new => column.add(number, old, new),
                }
            }
        }
        judge_columns(&columns, true)
    }
}

#[test]
fn no_night_of_an_ordinary_operator_is_stopped() {
    for seed in 0..3 {
        let mut operator = Operator::new(seed);
        let mut stored = Vec::new();

        for night in 0..400 {
            let file = operator.export();
            let findings = operator.judge(&stored, &file);
            assert!(
                findings.iter().all(|finding| finding.severity != Severity::Broken),
                "seed {seed}, night {night}: {findings:?}"
            );
            stored = file;
            operator.pass_day();
        }
    }
}

#[test]
fn each_planted_fault_is_stopped_or_named() {
    type Fault = (&'static str, Severity, fn(&mut Row));
    fn scale(cell: &mut Option<TagValue>, factor: f64) {
        *cell = cell.as_ref().and_then(tag_as_f64).map(|number| TagValue::Number(number * factor));
    }
    let faults: [Fault; 10] = [
        ("balance", Severity::Broken, |row| row[0] = None),
        ("fee", Severity::Broken, |row| scale(&mut row[1], 100.0)),
        ("month_mb", Severity::Broken, |row| scale(&mut row[2], 1.0 / 1_024.0)),
        ("last_month_mb", Severity::Broken, |row| scale(&mut row[3], 1_048_576.0)),
        ("fee", Severity::Broken, |row| row.swap(1, 3)),
        ("zip", Severity::Broken, |row| row.swap(7, 8)),
        ("balance", Severity::Unusual, |row| scale(&mut row[0], -1.0)),
        ("plan", Severity::Unusual, |row| row[4] = Some(TagValue::Enum(0))),
        ("recharged_at", Severity::Unusual, |row| row[6] = Some(TagValue::Time(Timestamp::from_ms(0)))),
        ("roams", Severity::Unusual, |row| row[5] = Some(TagValue::Bool(true))),
    ];

    let mut operator = Operator::new(7);
    (0..44).for_each(|_| operator.pass_day());
    let stored = operator.export();
    operator.pass_day();

    for (number, (tag, severity, plant)) in faults.into_iter().enumerate() {
        let mut file = operator.export();
        file.iter_mut().for_each(plant);
        let findings = operator.judge(&stored, &file);
        assert!(
            findings.iter().any(|finding| finding.subject == tag && finding.severity == severity),
            "fault {number}: {findings:?}"
        );
    }
}
