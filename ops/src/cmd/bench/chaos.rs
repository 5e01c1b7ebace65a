//! Fault injection: runs a user-supplied command periodically during the measurement.

use super::schedule::Schedule;
use crate::output::print_status;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs `command` at intervals until the run ends, and counts its successful runs. A command that is still running is left alone:
/// it may be the restarted node.
pub fn run_repeatedly(
    command: &str,
    interval: Duration,
    schedule: &Schedule,
    is_over: &dyn Fn() -> bool,
) -> u64 {
    let mut successes = 0;
    let mut due = interval;
    while due < schedule.duration() && !is_over() {
        if schedule.elapsed() < due {
            thread::sleep(POLL_INTERVAL);
            continue;
        }
        due += interval;
        let spawned =
            Command::new("sh").arg("-c").arg(command).stdin(Stdio::null()).stdout(Stdio::null()).spawn();
        match spawned.map(|child| wait_for_exit(child, is_over)) {
            Ok(Some(status)) if status.success() => successes += 1,
            Ok(Some(status)) => print_status(&format_args!("chaos: `{command}` ended with {status}")),
            Ok(None) => print_status(&format_args!("chaos: `{command}` still runs and is left alone")),
            Err(error) => print_status(&format_args!("chaos: `{command}` did not start: {error}")),
        }
    }
    successes
}

/// Waits for the command to exit, or returns `None` when the run ends first.
fn wait_for_exit(mut child: Child, is_over: &dyn Fn() -> bool) -> Option<ExitStatus> {
    loop {
        match child.try_wait() {
            Ok(None) if is_over() => return None,
            Ok(None) => thread::sleep(POLL_INTERVAL),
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
    fn hanging_command_does_not_block_the_run() {
        let schedule = Schedule::start(None, Duration::from_secs(60));
        let over = AtomicBool::new(false);
        let successes = thread::scope(|scope| {
            let schedule = &schedule;
            let is_over = || over.load(Ordering::Relaxed);
            let chaos_thread = scope
                .spawn(move || run_repeatedly("exec sleep 5", Duration::from_millis(1), schedule, &is_over));
            over.store(true, Ordering::Relaxed);
            chaos_thread.join().expect("the thread should not panic")
        });
        assert_eq!(successes, 0);
        assert!(schedule.elapsed() < schedule.duration(), "should return before the scheduled end");
    }

    #[test]
    fn counts_successful_commands() {
        let schedule = Schedule::start(None, Duration::from_millis(200));
        assert!(run_repeatedly("true", Duration::from_millis(20), &schedule, &|| false) > 0);
        assert_eq!(run_repeatedly("exit 3", Duration::from_millis(20), &schedule, &|| false), 0);
    }
}
