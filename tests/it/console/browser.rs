//! Chromium, driven over WebDriver on loopback.

use crate::harness::node::free_port;
use crate::harness::{Client, tools, until};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value as Json, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

/// Under this name WebDriver hands out elements.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";
/// It asks nobody but the node.
const FLAGS: [&str; 9] = [
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
];
/// What a page may weigh with all it loads, before it is packed.
const PAGE_BYTES_MAX: f64 = 300_000.0;
/// A desk's screen, and a phone's.
pub const SCREENS: [(&str, u32, u32); 2] = [("desk", 1280, 900), ("phone", 412, 900)];

/// Notes in a page that it is left: the browser begins with that some time after it has told of the click.
const NOTE_LEAVING: &str = "window.isLeft = false;
    addEventListener('submit', event => { window.isLeft = !event.defaultPrevented });
    addEventListener('click', event => { window.isLeft ||= !event.defaultPrevented && !!event.target.closest('a[href]') });
    addEventListener('hashchange', () => { window.isLeft = false });";
/// What WebDriver says of a part of a page that has not come yet, or has just been replaced.
const NOT_THERE: [&str; 2] = ["no such element", "stale element reference"];

/// A browser with one window. Ends with the test.
pub struct Browser {
    driver: Child,
    client: Client,
    session: String,
    server: String,
    checks: String,
    _profile: TempDir,
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Errors mean that it has ended already.
        let _ = self.client.try_json("DELETE", &self.session, &json!({}));
        let _ = self.driver.kill();
        let _ = self.driver.wait();
    }
}

impl Browser {
    /// Starts one that reads the pages of a node. A test that calls this is marked `#[ignore = "needs browser"]`.
    pub fn start(server: &str) -> Browser {
        let port = free_port();
        let driver = Command::new("chromedriver")
            .arg(format!("--port={port}"))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("chromedriver runs");
        let client = Client::new(&format!("http://127.0.0.1:{port}"));
        until("chromedriver to answer", || {
            client.try_get("/status").ok().filter(|reply| reply.status == 200)
        });
        let profile = tempfile::tempdir().expect("a temporary directory");
        let mut flags: Vec<String> = FLAGS.map(str::to_owned).to_vec();
        flags.push(format!("--user-data-dir={}", profile.path().display()));
        let wanted = json!({"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": flags}}}});
        let session = client.json("POST", "/session", &wanted).ok();
        let session = format!("/session/{}", session["value"]["sessionId"].as_str().expect("a session"));
        let (server, checks) = (server.to_owned(), checks());
        Browser { driver, client, session, server, checks, _profile: profile }
    }

    fn ask(&self, method: &str, what: &str, body: &Json) -> Json {
        let reply = self.client.json(method, &format!("{}{what}", self.session), body);
        assert_eq!(reply.status, 200, "{method} {what} {body}: {reply}");
        reply.json()["value"].take()
    }

    /// The same of an element; `None`: it is not there just now.
    fn ask_of_element(&self, what: &str, body: &Json) -> Option<Json> {
        let reply = self.client.json("POST", &format!("{}{what}", self.session), body);
        let value = reply.json()["value"].take();
        if NOT_THERE.iter().any(|error| value["error"] == *error) {
            return None;
        }
        assert_eq!(reply.status, 200, "{what} {body}: {reply}");
        Some(value)
    }

    /// Opens a page of the node.
    pub fn open(&self, path: &str) {
        self.ask("POST", "/url", &json!({"url": format!("{}{path}", self.server)}));
    }

    /// The path and query of the page.
    pub fn place(&self) -> String {
        let url = self.run("return location.pathname + location.search");
        url.as_str().expect("text").to_owned()
    }

    /// Sets the size of the window.
    pub fn resize(&self, width: u32, height: u32) {
        self.ask("POST", "/window/rect", &json!({"width": width, "height": height}));
    }

    /// Runs a script in the page.
    pub fn run(&self, script: &str) -> Json {
        self.ask("POST", "/execute/sync", &json!({"script": script, "args": []}))
    }

    /// Waits until an expression is true of the page. Between two pages nothing is.
    fn until_true(&self, what: &str, expression: &str) {
        let script = json!({"script": format!("return {expression}"), "args": []});
        until(what, || {
            let reply = self.client.json("POST", &format!("{}/execute/sync", self.session), &script);
            (reply.json()["value"] == true).then_some(())
        });
    }

    /// The text of the whole page, as people see it.
    pub fn text(&self) -> String {
        self.run("return document.body?.innerText ?? ''").as_str().expect("text").to_owned()
    }

    /// Waits until the page says these words.
    pub fn until_says(&self, words: &str) {
        self.until_true(
            &format!("the page to say {words:?}; it says {}", self.text()),
            &format!("document.body.innerText.toLowerCase().includes({})", json!(words.to_lowercase())),
        );
    }

    /// Does something with the first element that is found, as soon as there is one.
    fn act_on(&self, by: &str, what: &str, action: &str, body: &Json) {
        until(&format!("the page to have {what}"), || {
            let found = self.ask_of_element("/element", &json!({"using": by, "value": what}))?;
            let element = found[ELEMENT].as_str().expect("an element");
            self.ask_of_element(&format!("/element/{element}/{action}"), body)
        });
    }

    /// Ends when the page that the click leads to is there.
    fn click_on(&self, by: &str, what: &str) {
        self.run(NOTE_LEAVING);
        self.act_on(by, what, "click", &json!({}));
        self.until_true(
            &format!("the page after {what}"),
            "!window.isLeft && document.readyState === 'complete'",
        );
    }

    /// Clicks on the first thing that a selector finds.
    pub fn click(&self, selector: &str) {
        self.click_on("css selector", selector);
    }

    /// Clicks on the first button, link or summary with these words.
    pub fn press(&self, words: &str) {
        let path = format!("//main//*[self::button or self::a or self::summary][contains(., {words:?})]");
        self.click_on("xpath", &path);
    }

    /// Fills a field anew.
    pub fn fill(&self, selector: &str, text: &str) {
        self.act_on("css selector", selector, "clear", &json!({}));
        self.act_on("css selector", selector, "value", &json!({"text": text}));
    }

    /// What a public tool finds wrong for people who see, hear or move less: nothing serious.
    pub fn is_accessible(&self) {
        let script = "const done = arguments[arguments.length - 1];
            axe.run({resultTypes: ['violations']}).then(found => done(found.violations
              .filter(one => ['serious', 'critical'].includes(one.impact))
              .map(one => one.id + ': ' + one.nodes.map(node => node.html).join(' | '))));";
        self.run(&self.checks);
        let found = self.ask("POST", "/execute/async", &json!({"script": script, "args": []}));
        assert_eq!(found, json!([]), "{}", self.place());
    }

    /// Looks at the page on every screen: it is accessible, and nothing sticks out. RAPPORT_TEST_PICTURES=DIR keeps pictures.
    pub fn look(&self, name: &str) {
        for (screen, width, height) in SCREENS {
            self.resize(width, height);
            let sticks_out = self.run("return document.documentElement.scrollWidth - innerWidth");
            assert!(sticks_out.as_i64() <= Some(0), "{name} is {sticks_out} pixels too wide for a {screen}");
            self.is_accessible();
            let weight = self.run(
                "return ['navigation', 'resource'].flatMap(kind => performance.getEntriesByType(kind))
                   .reduce((sum, one) => sum + one.decodedBodySize, 0)",
            );
            assert!(
                weight.as_f64().is_some_and(|bytes| bytes < PAGE_BYTES_MAX),
                "{name} weighs {weight} bytes"
            );
            if let Some(dir) = std::env::var_os("RAPPORT_TEST_PICTURES") {
                self.picture(&PathBuf::from(dir).join(format!("{name}-{screen}.png")), width);
            }
        }
        self.resize(SCREENS[0].1, SCREENS[0].2);
    }

    fn picture(&self, file: &Path, width: u32) {
        let height = self.run("return document.documentElement.scrollHeight").as_u64().expect("a number");
        self.resize(width, u32::try_from(height.clamp(600, 6_000)).expect("a small number") + 150);
        let picture = self.ask("GET", "/screenshot", &json!({}));
        let bytes = BASE64_STANDARD.decode(picture.as_str().expect("text")).expect("a picture");
        fs::write(file, bytes).expect("a place for pictures");
    }
}

/// The script of axe-core.
fn checks() -> String {
    fs::read_to_string(tools::npm_install("browser").join("node_modules/axe-core/axe.min.js"))
        .expect("axe-core")
}
