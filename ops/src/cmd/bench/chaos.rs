//! Fault injection: runs a user-supplied command periodically during the measurement.

use super::schedule::Schedule;
use crate::output::say;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

/// How often the schedule is looked at: 50 ms.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Runs `command` at intervals until the run ends, and counts its successful runs. A command that is still running is left alone:
/// it may be the restarted node.
pub fn run_repeatedly(command: &str, every: Duration, schedule: &Schedule, over: &dyn Fn() -> bool) -> u64 {
    let mut worked = 0;
    let mut due = every;
    while due < schedule.lasts() && !over() {
        if schedule.elapsed() < due {
            thread::sleep(LOOK_EVERY);
            continue;
        }
        due += every;
        let started =
            Command::new("sh").arg("-c").arg(command).stdin(Stdio::null()).stdout(Stdio::null()).spawn();
        match started.map(|child| ended(child, over)) {
            Ok(Some(status)) if status.success() => worked += 1,
            Ok(Some(status)) => say(&format_args!("chaos: `{command}` ended with {status}")),
            Ok(None) => say(&format_args!("chaos: `{command}` still runs and is left alone")),
            Err(error) => say(&format_args!("chaos: `{command}` did not start: {error}")),
        }
    }
    worked
}

/// Waits for the command, but not beyond the run.
fn ended(mut child: Child, over: &dyn Fn() -> bool) -> Option<ExitStatus> {
    loop {
        match child.try_wait() {
            Ok(None) if over() => return None,
            Ok(None) => thread::sleep(LOOK_EVERY),
            Ok(status) => return status,
            Err(_) => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, Ordering};

    #[test]
    fn a_command_that_does_not_end_does_not_hold_the_run_up() {
        let schedule = Schedule::start(None, Duration::from_secs(60));
        let over = AtomicBool::new(false);
        let failures = thread::scope(|scope| {
            let (schedule, is_over) = (&schedule, || over.load(Ordering::Relaxed));
            let stirring = scope
                .spawn(move || run_repeatedly("exec sleep 5", Duration::from_millis(1), schedule, &is_over));
            over.store(true, Ordering::Relaxed);
            stirring.join().expect("it ends")
        });
        assert_eq!(failures, 0);
        assert!(schedule.elapsed() < schedule.lasts(), "the run is not waited for");
    }

    #[test]
    fn what_worked_is_counted() {
        let schedule = Schedule::start(None, Duration::from_millis(200));
        assert!(run_repeatedly("true", Duration::from_millis(20), &schedule, &|| false) > 0);
        assert_eq!(run_repeatedly("exit 3", Duration::from_millis(20), &schedule, &|| false), 0);
    }
}
