//! CPU time of local processes, from /proc.

use crate::error::Failure;
use std::collections::BTreeSet;
use std::io;

/// Clock ticks per second in /proc, the same on every Linux (proc(5), sysconf _SC_CLK_TCK).
const TICKS_PER_SECOND: f64 = 100.0;

/// Total user and system CPU time of the processes and their descendants.
pub fn total_seconds(pids: &[u32]) -> Result<f64, Failure> {
    let processes =
        list_processes().map_err(|error| Failure::Failed(format!("can't read /proc: {error}")))?;
    if let Some(missing) = pids.iter().find(|pid| !processes.iter().any(|process| process.pid == **pid)) {
        return Err(Failure::Usage(format!("--pid {missing}: there is no such process on this machine")));
    }
    let mut tree_pids = BTreeSet::from_iter(pids.iter().copied());
    loop {
        let children = processes
            .iter()
            .filter(|process| tree_pids.contains(&process.parent) && !tree_pids.contains(&process.pid));
        let children: Vec<u32> = children.map(|process| process.pid).collect();
        if children.is_empty() {
            break;
        }
        tree_pids.extend(children);
    }
    let ticks: f64 = processes
        .iter()
        .filter(|process| tree_pids.contains(&process.pid))
        .map(|process| process.ticks)
        .sum();
    Ok(ticks / TICKS_PER_SECOND)
}

#[derive(Debug, PartialEq)]
struct Process {
    pid: u32,
    parent: u32,
    ticks: f64,
}

/// Skips processes that exit during the listing.
fn list_processes() -> io::Result<Vec<Process>> {
    let entries = std::fs::read_dir("/proc")?;
    let stats = entries.filter_map(|entry| std::fs::read_to_string(entry.ok()?.path().join("stat")).ok());
    Ok(stats.filter_map(|stat| parse_stat(&stat)).collect())
}

/// Reads pid, ppid, utime and stime: fields 1, 4, 14 and 15 of proc(5), counted from the name's closing bracket, as the
/// name may hold anything.
fn parse_stat(stat: &str) -> Option<Process> {
    let pid = stat.split(' ').next()?.parse().ok()?;
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let ticks = |ix: usize| fields.get(ix)?.parse::<f64>().ok();
    Some(Process { pid, parent: fields.get(1)?.parse().ok()?, ticks: ticks(11)? + ticks(12)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_stat_with_any_process_name() {
        let fields = "S 7 2 3 4 5 6 7 8 9 10 150 25 0 0";
        let expected = Process { pid: 42, parent: 7, ticks: 175.0 };
        assert_eq!(parse_stat(&format!("42 (a b) c) {fields}")), Some(expected));
        assert_eq!(parse_stat("42 (x) S 1"), None);
    }

    #[test]
    fn cpu_time_includes_descendants() {
        let pid = std::process::id();
        assert!(total_seconds(&[pid]).is_ok());
        assert!(total_seconds(&[1]).expect("init") >= total_seconds(&[pid]).expect("its descendant"));
        assert!(
            total_seconds(&[pid, u32::MAX]).expect_err("no such process").to_string().contains("4294967295")
        );
    }
}
