//! CPU time of local processes, from /proc.

use crate::error::Failure;
use std::collections::BTreeSet;
use std::io;

/// Clock ticks per second in /proc, the same on every Linux (proc(5), sysconf _SC_CLK_TCK).
const TICKS_A_SECOND: f64 = 100.0;

/// User and system CPU time of processes and of all they started, since their starts.
pub fn seconds_of(pids: &[u32]) -> Result<f64, Failure> {
    let processes = processes().map_err(|error| Failure::Failed(format!("can't read /proc: {error}")))?;
    if let Some(gone) = pids.iter().find(|pid| !processes.iter().any(|it| it.pid == **pid)) {
        return Err(Failure::Usage(format!("--pid {gone}: there is no such process on this machine")));
    }
    let mut counted = BTreeSet::from_iter(pids.iter().copied());
    loop {
        let children =
            processes.iter().filter(|it| counted.contains(&it.parent) && !counted.contains(&it.pid));
        let children: Vec<u32> = children.map(|it| it.pid).collect();
        if children.is_empty() {
            break;
        }
        counted.extend(children);
    }
    let ticks: f64 = processes.iter().filter(|it| counted.contains(&it.pid)).map(|it| it.ticks).sum();
    Ok(ticks / TICKS_A_SECOND)
}

/// One process.
#[derive(Debug, PartialEq)]
struct Process {
    pid: u32,
    parent: u32,
    ticks: f64,
}

/// All there are; those that end while one looks are left out.
fn processes() -> io::Result<Vec<Process>> {
    let entries = std::fs::read_dir("/proc")?;
    let stats = entries.filter_map(|entry| std::fs::read_to_string(entry.ok()?.path().join("stat")).ok());
    Ok(stats.filter_map(|stat| process(&stat)).collect())
}

/// Reads pid, ppid, utime and stime: fields 1, 4, 14 and 15 of proc(5), counted from the name's closing bracket, as the
/// name may hold anything.
fn process(stat: &str) -> Option<Process> {
    let pid = stat.split(' ').next()?.parse().ok()?;
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let ticks = |at: usize| fields.get(at)?.parse::<f64>().ok();
    Some(Process { pid, parent: fields.get(1)?.parse().ok()?, ticks: ticks(11)? + ticks(12)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_read_whatever_the_process_is_called() {
        let fields = "S 7 2 3 4 5 6 7 8 9 10 150 25 0 0";
        let expected = Process { pid: 42, parent: 7, ticks: 175.0 };
        assert_eq!(process(&format!("42 (a b) c) {fields}")), Some(expected));
        assert_eq!(process("42 (x) S 1"), None);
    }

    #[test]
    fn a_process_counts_with_all_it_started() {
        let own = std::process::id();
        assert!(seconds_of(&[own]).is_ok());
        assert!(seconds_of(&[1]).expect("init") >= seconds_of(&[own]).expect("its descendant"));
        assert!(seconds_of(&[own, u32::MAX]).expect_err("nobody").to_string().contains("4294967295"));
    }
}
