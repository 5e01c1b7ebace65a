//! What was changed in the files of a playbook, as `git apply` takes it.

use super::PlaybookFiles;
use similar::TextDiff;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long the shortest way from one text to the other is looked for. A longer one says the same.
const LOOK_MAX: Duration = Duration::from_secs(1);
/// No file has this name.
const NO_FILE: &str = "/dev/null";

/// A patch that makes `after` of `before`; empty when they are the same.
pub fn patch(before: &PlaybookFiles, after: &PlaybookFiles) -> String {
    let [old, new] = [before, after]
        .map(|files| files.iter().map(|(name, text)| (&**name, &**text)).collect::<BTreeMap<_, _>>());
    let mut names: Vec<&str> = old.keys().chain(new.keys()).copied().collect();
    names.sort_unstable();
    names.dedup();
    names
        .into_iter()
        .map(|name| patch_of_file(name, old.get(name).copied(), new.get(name).copied()))
        .collect()
}

fn patch_of_file(name: &str, before: Option<&str>, after: Option<&str>) -> String {
    let heads = [("a", before), ("b", after)]
        .map(|(side, text)| text.map_or_else(|| NO_FILE.to_owned(), |_| path(&format!("{side}/{name}"))));
    let [old, new] =
        [before, after].map(|text| text.unwrap_or_default().split_inclusive('\n').collect::<Vec<&str>>());
    let mut config = TextDiff::configure();
    let difference = config.newline_terminated(true).timeout(LOOK_MAX).diff_slices(&old, &new);
    difference.unified_diff().header(&heads[0], &heads[1]).to_string()
}

/// A path as git writes it: what could end the line stands in quotes, and a name with blanks ends with a tab.
fn path(path: &str) -> String {
    if path.chars().any(|letter| letter.is_control() || matches!(letter, '"' | '\\')) {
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

    fn files(all: &[(&str, &str)]) -> PlaybookFiles {
        all.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
    }

    #[test]
    fn a_patch_holds_each_change_with_three_lines_around() {
        let lines = |changed: &str| format!("1\n2\n3\n4\n{changed}\n6\n7\n8\n9\n");
        let before = files(&[("a.yaml", &lines("5")), ("b.yaml", "same\n")]);
        let after = files(&[("a.yaml", &lines("five")), ("b.yaml", "same\n")]);
        let expected = "--- a/a.yaml\n+++ b/a.yaml\n@@ -2,7 +2,7 @@\n 2\n 3\n 4\n-5\n+five\n 6\n 7\n 8\n";
        assert_eq!(patch(&before, &after), expected);
        assert_eq!(patch(&before, &before), "");
    }

    #[test]
    #[ignore = "needs git"]
    fn git_applies_a_patch_whatever_files_are_called_and_end_with() {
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
