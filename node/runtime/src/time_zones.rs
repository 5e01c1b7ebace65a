//! The machine's time zone database, used where it is newer than the one that this program was built with.
//!
//! It is read once at startup, so local day boundaries never change while a node runs.

use playbook::base::zones::{active_tzdb_version, built_in_tzdb_version, install_zones};
use std::fs;
use std::path::Path;
use tracing::{info, warn};

/// The standard location of the database.
const DIRECTORY: &str = "/usr/share/zoneinfo";
/// The magic bytes of a compiled zone file.
const MAGIC: &[u8] = b"TZif";
/// Subdirectories with alternative copies of the whole database.
const SKIPPED_DIRS: [&str; 2] = ["posix", "right"];
/// Names have three parts at most: `America/Argentina/Salta`.
const DEPTH_MAX: usize = 3;

/// Chooses the database for the whole process. Only the first call has an effect.
pub fn choose_newest() {
    let dir = Path::new(DIRECTORY);
    if let Some(version) = version_in(dir).filter(|version| version.as_str() > built_in_tzdb_version()) {
        let mut zones = Vec::new();
        read_zones(dir, "", DEPTH_MAX, &mut zones);
        if install_zones(version.clone(), &zones) == 0 {
            warn!(version, "the machine's time zones can't be read: those built in are used");
        }
    }
    info!(version = active_tzdb_version(), "time zones");
}

/// Reads the database version from `+VERSION`, or from the first line of `tzdata.zi`.
fn version_in(dir: &Path) -> Option<String> {
    let read = |file: &str| fs::read_to_string(dir.join(file)).ok();
    let from_source = || Some(read("tzdata.zi")?.lines().next()?.strip_prefix("# version ")?.to_owned());
    let version = read("+VERSION").or_else(from_source)?.trim().to_owned();
    // A year and a letter.
    let year = version.trim_end_matches(|c: char| c.is_ascii_lowercase());
    let is_version = year.len() == 4 && year.parse::<u16>().is_ok() && version.len() > 4;
    is_version.then_some(version)
}

fn read_zones(dir: &Path, prefix: &str, depth_left: usize, zones: &mut Vec<(String, Vec<u8>)>) {
    let Ok(entries) = fs::read_dir(dir) else { return };
    for entry in entries.flatten() {
        let Ok(file) = entry.file_name().into_string() else { continue };
        let path = entry.path();
        let name = format!("{prefix}{file}");
        if path.is_dir() {
            if depth_left > 1 && !SKIPPED_DIRS.contains(&name.as_str()) {
                read_zones(&path, &format!("{name}/"), depth_left - 1, zones);
            }
        } else if let Ok(bytes) = fs::read(&path)
            && bytes.starts_with(MAGIC)
        {
            zones.push((name, bytes));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_a_year_and_a_letter_wherever_the_system_writes_it() {
        let dir = tempfile::tempdir().expect("a directory");
        let check = |file: &str, text: &str, expected: Option<&str>| {
            fs::write(dir.path().join(file), text).expect("written");
            assert_eq!(version_in(dir.path()).as_deref(), expected, "{file}: {text}");
        };
        assert_eq!(version_in(dir.path()), None);
        check("tzdata.zi", "# version 2031b\n# more\n", Some("2031b"));
        check("tzdata.zi", "# version unknown\n", None);
        check("+VERSION", "2031c\n", Some("2031c"));
        check("+VERSION", "2031", None);
    }

    #[test]
    fn every_zone_is_read_once_under_its_name() {
        let dir = tempfile::tempdir().expect("a directory");
        for (file, bytes) in [
            ("Europe/Berlin", "TZif2"),
            ("America/Argentina/Salta", "TZif2"),
            ("UTC", "TZif2"),
            ("right/Europe/Berlin", "TZif2"),
            ("zone.tab", "# names"),
        ] {
            let path = dir.path().join(file);
            fs::create_dir_all(path.parent().expect("a folder")).expect("created");
            fs::write(path, bytes).expect("written");
        }
        let mut zones = Vec::new();
        read_zones(dir.path(), "", DEPTH_MAX, &mut zones);
        let mut names: Vec<String> = zones.into_iter().map(|(name, _)| name).collect();
        names.sort();
        assert_eq!(names, ["America/Argentina/Salta", "Europe/Berlin", "UTC"]);
    }
}
