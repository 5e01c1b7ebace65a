//! The trees of the prepaid recipe's models, which the demo has from its first day.
//!
//! `rapport learning predict` has learned them from 90 earlier days of simulated customers. The test below does so again.

/// Each file's name and text.
pub const FILES: [(&str, &str); 2] = [
    ("model-dormancy_risk", include_str!("trees/model-dormancy_risk.yaml")),
    ("model-expected_topups", include_str!("trees/model-expected_topups.yaml")),
];

#[cfg(test)]
mod slow {
    use super::FILES;
    use crate::cmd::demo::subscribers::{Persona, Subscriber};
    use crate::cmd::demo::world::{Settings, World};
    use crate::cmd::demo::{events, playbook};
    use crate::cmd::learning::predict::{self, PredictArgs};
    use ::playbook::Timestamp;
    use clap::Parser;
    use serde_json::json;
    use std::fs;
    use std::path::Path;

    /// Set to write the trees instead of comparing them.
    const WRITE: &str = "RAPPORT_WRITE_DEMO_TREES";

    #[derive(Parser)]
    struct CommandLine {
        #[command(flatten)]
        args: PredictArgs,
    }

    /// The top-ups and the usage of the prepaid customers, as JSON lines.
    fn history(world: &World) -> String {
        let subscribers = (0..world.customers).map(|number| Subscriber::new(world, number));
        let mut lines = String::new();
        for subscriber in subscribers.filter(|subscriber| subscriber.persona == Persona::Prepaid) {
            for day in subscriber.joins_on..world.days {
                let events = events::on_day(world, &subscriber, day).into_iter();
                for (kind, data) in events.filter(|(kind, _)| ["topup.completed", "data.used"].contains(kind))
                {
                    let event = json!({
                        "specversion": "1.0", "source": "/demo", "id": format!("{kind}-{day}"), "type": kind,
                        "subject": subscriber.id, "time": world.time(day, 13 * 60).to_string(), "data": data,
                    });
                    lines += &format!("{event}\n");
                }
            }
        }
        lines
    }

    #[test]
    fn training_gives_the_shipped_trees() {
        let settings = Settings { seed: 7, customers: 8_000, days: 90, offers: 0, is_shuffled: false };
        let world = World::new(settings, Timestamp::parse("2025-09-01T12:00:00Z").unwrap()).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let [folder, events] = ["playbook", "events.ndjson"].map(|name| dir.path().join(name));
        fs::write(&events, history(&world)).unwrap();
        for (name, text) in
            playbook::undated_files(&world.catalogue).iter().filter(|(name, _)| !name.starts_with("model-"))
        {
            fs::create_dir_all(folder.join(name).with_file_name("")).unwrap();
            fs::write(folder.join(name), text).unwrap();
        }

        let line = CommandLine::parse_from([
            "predict".as_ref(),
            folder.as_os_str(),
            "--events".as_ref(),
            events.as_os_str(),
        ]);
        predict::run(&line.args).unwrap();
        for (name, shipped) in FILES {
            let trained = fs::read_to_string(folder.join(format!("{name}.yaml"))).unwrap();
            if std::env::var_os(WRITE).is_some() {
                fs::write(
                    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("src/cmd/demo/trees/{name}.yaml")),
                    trained,
                )
                .unwrap();
            } else {
                assert!(
                    trained == shipped,
                    "the trees of {name} are outdated; train them again with {WRITE}=1"
                );
            }
        }
    }
}
