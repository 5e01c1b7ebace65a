//! Against the brokers that librdkafka brings along for tests; `tests/it/kafka/sources.rs` has a real one.

use super::*;
use crate::imports::apply::subjects::SourceRow;
use crate::sources::health::SourceHealth;
use node_runtime::clock;
use playbook::sources::BrokerAccess;
use rdkafka::mocking::MockCluster;
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer};
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex};
use storage::Memory;

/// Who applies the events: the numbers of all of them, in their order, after some tries in vain.
#[derive(Default)]
struct Customers {
    applied: Mutex<Vec<i64>>,
    away_for: AtomicUsize,
}

fn context(customers: &Arc<Customers>, store: &Arc<Memory>) -> SourceContext {
    let customers = Arc::clone(customers);
    let apply = move |_: &EventSource, rows: Vec<SourceRow>| {
        let is_away =
            customers.away_for.try_update(Ordering::AcqRel, Ordering::Acquire, |left| left.checked_sub(1));
        let outcome = |row: &SourceRow| {
            let SourceRow::Event(_, event) = row else { panic!("{row:?}") };
            match event.data.at("n") {
                _ if is_away.is_ok() => EventStatus::Retry("nobody is there".to_owned()),
                Some(playbook::Value::Int(n)) => {
                    customers.applied.lock().expect("a list").push(*n);
                    EventStatus::Accepted
                }
                _ => EventStatus::Refused(FieldError::new("bad_event_data", "n is missing")),
            }
        };
        let fates: Vec<EventStatus> = rows.iter().map(outcome).collect();
        Box::pin(std::future::ready(fates)) as futures_util::future::LocalBoxFuture<'static, _>
    };
    SourceContext {
        apply: Arc::new(apply),
        playbook: Arc::new(|| None),
        store: Arc::clone(store) as _,
        clock: clock::wall(),
        health: Arc::new(SourceHealth::default()),
        secrets_dir: None,
        kafka: node_outbound::kafka::ClientSettings::default(),
        event_bytes_max: 1 << 20,
    }
}

/// Reads until so many events were applied in all.
fn read_until(count: usize, source: &EventSource, customers: &Arc<Customers>, store: &Arc<Memory>) {
    let context = context(customers, store);
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| read_source(source, &context, &stop));
        let until = Instant::now() + Duration::from_secs(60);
        while customers.applied.lock().expect("a list").len() < count && Instant::now() < until {
            std::thread::sleep(Duration::from_millis(20));
        }
        stop.store(true, Ordering::Release);
    });
    let mut applied = customers.applied.lock().expect("a list").clone();
    applied.sort_unstable();
    assert_eq!(applied, (0..count as i64).collect::<Vec<_>>(), "each once");
}

mod slow {
    use super::*;

    #[test]
    fn reader_resumes_where_the_previous_one_stopped() {
        let brokers: MockCluster<'static, DefaultProducerContext> = MockCluster::new(1).expect("brokers");
        brokers.create_topic("usage", 3, 1).expect("a topic");
        let addresses = brokers.bootstrap_servers();
        let mut config = rdkafka::ClientConfig::new();
        let producer: ThreadedProducer<DefaultProducerContext> =
            config.set("bootstrap.servers", &addresses).create().expect("a producer");
        let write = |numbers: std::ops::Range<i64>| {
            for n in numbers {
                let key = format!("c{}", n % 7);
                let value =
                    serde_json::json!({"specversion": "1.0", "type": "t", "subject": key, "data": {"n": n}})
                        .to_string();
                producer
                    .send(BaseRecord::to("usage").key(&key).payload(&value))
                    .map_err(|(error, _)| error)
                    .expect("sent");
            }
            producer.flush(Duration::from_secs(20)).expect("written");
        };
        let source = EventSource {
            id: "usage".into(),
            brokers: BrokerAccess { addresses: addresses.as_str().into(), tls: false, login: None },
            topic: "usage".into(),
            group: "rapport".into(),
            destination: playbook::Destination::File { path: "".into() },
            schema_registry: None,
            reading: playbook::sources::RowReading {
                rows: playbook::sources::SourceRows::Events,
                filter: None,
                mapping: playbook::Value::Null,
            },
            mapping: None,
            dead_letter: None,
            unknown_subjects: playbook::sources::UnknownSubjects::Create,
        };
        let customers = Arc::new(Customers::default());
        let store = Arc::new(Memory::default());
        customers.away_for.store(4, Ordering::Release);
        write(0..50);
        // What is no event holds up nobody.
        producer
            .send(BaseRecord::to("usage").key("c1").payload("no json"))
            .map_err(|(error, _)| error)
            .expect("sent");
        write(50..60);
        read_until(60, &source, &customers, &store);
        write(60..70);
        read_until(70, &source, &customers, &store);
    }
}
