//! The manual's pages: resolves their links, and runs a page's `sh` blocks in an empty folder.
//!
//! A `json` block is the output of the block before it. One marked `json eventually` may take several runs of that block.
//! Of one marked `json example`, only the fields and their types are compared.
//! A `text typed` block is typed into the terminal of the page's server, which runs until the page starts another.
//! A `yaml` block that begins with `# FILE.yaml` is saved as that file. A `cd` that ends a block holds for those after it.

use crate::harness::node::free_ports;
use crate::harness::wait::Deadline;
use crate::harness::{Client, binary};
use crate::root;
use serde_json::Value as Json;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

/// A command that serves until the page ends.
pub struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub fn run_page(page: &str) {
    run_text(page, &fs::read_to_string(root().join(page)).expect("a page"));
}

/// Runs a part of a page. It starts in a folder of the directory that is returned.
pub fn run_text(page: &str, text: &str) -> TempDir {
    let home = tempfile::tempdir().expect("a directory");
    let mut dir = home.path().join("start");
    fs::create_dir(&dir).expect("a folder");
    // The nodes of a demo take consecutive ports.
    let address = format!("127.0.0.1:{}", free_ports(4));
    let text = text.replace("127.0.0.1:8080", &address);
    let fenced = text.split("\n```").skip(1).step_by(2);
    let blocks = Vec::from_iter(fenced.map(|block| block.split_once('\n').expect("a block with lines")));
    let mut server: Option<Server> = None;
    let mut checked = 0;
    for (at, (kind, script)) in blocks.iter().enumerate() {
        if *kind == "text typed" {
            let terminal = server.as_mut().and_then(|server| server.0.stdin.as_mut()).expect("a server");
            writeln!(terminal, "{script}").expect("the server reads its input");
        }
        let file_name = script.lines().next().and_then(|line| line.strip_prefix("# "));
        if let Some(name) = file_name.filter(|name| *kind == "yaml" && name.ends_with(".yaml")) {
            fs::write(dir.join(name), script).expect("written");
        }
        if *kind != "sh" {
            continue;
        }

        let script = script
            .replace("cargo run --release -- demo", "rapport demo --customers 200 --days 1 --offers 100")
            .replace("docs/samples ", &format!("'{}' ", root().join("docs/samples").display()));
        let is_run = |line: &&str| !line.starts_with("cargo install") && !line.starts_with("./tests/run");
        let script = Vec::from_iter(script.lines().filter(is_run)).join("\n");
        if script.starts_with("rapport node --") || script.starts_with("rapport demo ") {
            drop(server.take());
            server = Some(serve(&binary::path(), &dir, &script, &address));
            continue;
        }
        let expected = blocks.get(at + 1).filter(|block| block.0.starts_with("json"));
        let deadline = Deadline::after_s(120);
        loop {
            let output = shell(&dir, &script).env("RAPPORT_SERVER", format!("http://{address}")).output();
            let output = output.expect("bash runs");
            let [stdout, stderr] =
                [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
            let seen = format!("{page}:\n{script}\nprinted\n{stdout}\n{stderr}");
            let wanted =
                expected.map(|block| serde_json::from_str::<Json>(block.1).expect("JSON in the page"));
            let is_example = expected.is_some_and(|block| block.0 == "json example");
            let [wanted, printed] = [wanted, serde_json::from_str(&stdout).ok()]
                .map(|json| if is_example { json.map(shape) } else { json });
            if output.status.success() && (wanted.is_none() || printed == wanted) {
                break;
            }
            assert!(expected.is_some_and(|block| block.0 == "json eventually"), "{seen}");
            deadline.pause(&seen);
        }
        checked += usize::from(expected.is_some());
        if let Some(folder) = script.lines().last().and_then(|line| line.strip_prefix("cd ")) {
            dir.push(folder);
        }
    }
    assert!(checked > 0, "{page} shows no output to compare");
    home
}

/// Blanks texts and numbers, and keeps the first item of each list.
fn shape(json: Json) -> Json {
    match json {
        Json::Object(fields) => fields.into_iter().map(|(key, value)| (key, shape(value))).collect(),
        Json::Array(items) => items.into_iter().take(1).map(shape).collect(),
        Json::String(_) => "".into(),
        Json::Number(_) => 0.into(),
        other => other,
    }
}

/// Any failure ends the script, an HTTP error included.
pub fn shell(dir: &Path, script: &str) -> Command {
    shell_with(&binary::path(), dir, script)
}

/// Like [`shell`], with this program as `rapport`.
pub fn shell_with(program: &Path, dir: &Path, script: &str) -> Command {
    let prelude =
        r#"rapport() { "$PROGRAM" "$@"; }; curl() { command curl --fail --noproxy '*' --max-time 60 "$@"; }"#;
    let mut command = Command::new("bash");
    command.args(["-euo", "pipefail", "-c", &format!("{prelude}\n{script}")]);
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("RAPPORT_")) {
        command.env_remove(name);
    }
    // The demo keeps its data in a temporary directory, and is killed before it can remove that.
    command.env("PROGRAM", program).env("TMPDIR", dir).current_dir(dir).stdin(Stdio::null());
    command
}

/// Starts a `rapport node` or `rapport demo` command line, and waits until it is ready.
pub fn serve(program: &Path, dir: &Path, line: &str, address: &str) -> Server {
    let log = dir.join("log");
    let client = Client::new(&format!("http://{address}"));
    let file = File::create(&log).expect("a log");
    let mut command = shell_with(
        program,
        dir,
        &format!("{} --http {address}", line.replacen("rapport", r#"exec "$PROGRAM""#, 1)),
    );
    command.stdin(Stdio::piped());
    let mut server =
        Server(command.stdout(file.try_clone().expect("a log")).stderr(file).spawn().expect("bash runs"));
    let deadline = Deadline::after_s(240);
    loop {
        let output = fs::read_to_string(&log).expect("a log");
        let is_playing = line.contains(" demo ") && !output.contains("The demo is ready");
        if !is_playing && client.try_get("/readyz").is_ok_and(|reply| reply.status == 200) {
            return server;
        }
        assert!(server.0.try_wait().expect("our own child").is_none(), "{line} ended: {output}");
        deadline.pause(line);
    }
}

/// Whether the page or heading is there that `page` links to.
pub fn link_resolves(page: &Path, link: &str) -> bool {
    let (file, heading) = link.split_once('#').map_or((link, None), |(file, heading)| (file, Some(heading)));
    let target = if file.is_empty() { page.to_owned() } else { page.parent().expect("a folder").join(file) };
    match heading {
        None => target.exists(),
        Some(heading) => {
            let text = fs::read_to_string(&target).unwrap_or_default();
            text.lines().filter(|line| line.starts_with('#')).any(|line| anchor(line) == heading)
        }
    }
}

pub fn anchor(heading: &str) -> String {
    let kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
    let text: String = heading.trim_start_matches('#').trim().to_lowercase().chars().filter(kept).collect();
    text.replace(' ', "-")
}
