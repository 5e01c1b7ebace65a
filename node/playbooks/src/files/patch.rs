//! Unified diffs of a playbook's files, for `git apply`.

use crate::PlaybookFiles;
use similar::TextDiff;
use std::collections::BTreeMap;
use std::time::Duration;

/// The time limit for finding a minimal diff. After it, the diff is longer but still correct.
const DIFF_TIMEOUT: Duration = Duration::from_secs(1);
/// The path that stands for a missing file.
const NO_FILE: &str = "/dev/null";

/// A patch that turns `before` into `after`; empty if they are equal.
pub fn patch(before: &PlaybookFiles, after: &PlaybookFiles) -> String {
    let [old, new] = [before, after]
        .map(|files| files.iter().map(|(name, text)| (&**name, &**text)).collect::<BTreeMap<_, _>>());
    let mut names: Vec<&str> = old.keys().chain(new.keys()).copied().collect();
    names.sort_unstable();
    names.dedup();
    names.into_iter().map(|name| file_patch(name, old.get(name).copied(), new.get(name).copied())).collect()
}

fn file_patch(name: &str, before: Option<&str>, after: Option<&str>) -> String {
    if before == after {
        return String::new();
    }

    let headers = [("a", before), ("b", after)].map(|(side, text)| {
        text.map_or_else(|| NO_FILE.to_owned(), |_| quote_path(&format!("{side}/{name}")))
    });
    let [old, new] =
        [before, after].map(|text| text.unwrap_or_default().split_inclusive('\n').collect::<Vec<&str>>());
    let mut config = TextDiff::configure();
    let difference = config.newline_terminated(true).timeout(DIFF_TIMEOUT).diff_slices(&old, &new);
    difference.unified_diff().header(&headers[0], &headers[1]).to_string()
}

/// Formats a path as git does: quoted if it has special characters, and followed by a tab if it has spaces.
fn quote_path(path: &str) -> String {
    if path.chars().any(|ch| ch.is_control() || matches!(ch, '"' | '\\')) {
        let quoted = |byte: u8| match byte {
            b'"' | b'\\' => format!("\\{}", char::from(byte)),
            b' '..=b'~' => char::from(byte).to_string(),
            _ => format!("\\{byte:03o}"),
        };
        return format!("\"{}\"", path.bytes().map(quoted).collect::<String>());
    }
    if path.contains(' ') { format!("{path}\t") } else { path.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::process::Command;

    fn files(contents: &[(&str, &str)]) -> PlaybookFiles {
        contents.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
    }

    #[test]
    fn patch_has_three_lines_of_context() {
        let lines = |changed: &str| format!("1\n2\n3\n4\n{changed}\n6\n7\n8\n9\n");
        let before = files(&[("a.yaml", &lines("5")), ("b.yaml", "same\n")]);
        let after = files(&[("a.yaml", &lines("five")), ("b.yaml", "same\n")]);
        let expected = "--- a/a.yaml\n+++ b/a.yaml\n@@ -2,7 +2,7 @@\n 2\n 3\n 4\n-5\n+five\n 6\n 7\n 8\n";
        assert_eq!(patch(&before, &after), expected);
        assert_eq!(patch(&before, &before), "");
    }

    #[test]
    fn git_applies_patches_with_unusual_file_names_and_endings() {
        ::tests::needs!("git");
        let before = files(&[
            ("offers/data m.yaml", "a: 1\r\nb: 2\r\n"),
            ("say \"hi\".yaml", "c: 3"),
            ("gone.yaml", "d: 4\n"),
            ("ä.yaml", "e: 5\n"),
        ]);
        let after = files(&[
            ("offers/data m.yaml", "a: 1\r\nb: 3\r\n"),
            ("say \"hi\".yaml", "c: 4"),
            ("new.yaml", "f: 6\n"),
            ("ä.yaml", "e: 5"),
        ]);
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("offers")).unwrap();
        before.iter().for_each(|(name, text)| fs::write(dir.path().join(name), text).unwrap());
        let file = dir.path().join("change.patch");
        fs::write(&file, patch(&before, &after)).unwrap();
        let git = Command::new("git").args(["apply", "change.patch"]).current_dir(dir.path()).status();
        let applied = git.expect("git runs");
        assert!(applied.success(), "{}", fs::read_to_string(&file).unwrap());
        for (name, text) in &after {
            assert_eq!(fs::read_to_string(dir.path().join(name)).unwrap(), *text, "{name}");
        }
        assert!(!dir.path().join("gone.yaml").exists());
    }
}
