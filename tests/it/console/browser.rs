//! Chromium, driven over WebDriver on loopback. Tests find things by the words that people see.

use crate::harness::node::free_port;
use crate::harness::{Client, tools, until};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value as Json, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// Under this name WebDriver hands out elements.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";
/// It asks nobody but the node.
const FLAGS: [&str; 10] = [
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--hide-scrollbars",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
];
/// What a page may weigh with all it loads, before it is packed.
const PAGE_BYTES_MAX: f64 = 300_000.0;
/// A desk's screen, and a phone's.
const SCREENS: [(&str, u32, u32); 2] = [("desk", 1360, 900), ("phone", 390, 844)];
/// Each look at a page costs the browser a script, so the pause between two grows to this.
const PAUSE_MS_MAX: u64 = 200;
/// Looks before a test gives up: about a minute.
const LOOKS_MAX: u64 = 300;
/// Functions that find elements by their words.
const FIND: &str = include_str!("find.js");

/// Flags a page when navigation begins, which is some time after the browser confirms the click.
const NOTE_LEAVING: &str = "window.isLeft = false;
    addEventListener('submit', event => { window.isLeft = !event.defaultPrevented });
    addEventListener('click', event => { window.isLeft ||= !event.defaultPrevented && !!event.target.closest('a[href]:not([download])') });
    addEventListener('hashchange', () => { window.isLeft = false });";

/// A browser with one window. Ends with the test.
pub struct Browser {
    driver: Child,
    client: Client,
    session: String,
    server: String,
    checks: String,
    profile: TempDir,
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
    /// Starts one that reads the pages of a node. A test that calls this begins with `needs!("browser")`.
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
        let options = json!({"goog:chromeOptions": {"args": flags}, "timeouts": {"script": 60_000}});
        let wanted = json!({"capabilities": {"alwaysMatch": options}});
        let session = client.json("POST", "/session", &wanted).ok();
        let session = format!("/session/{}", session["value"]["sessionId"].as_str().expect("a session"));
        let server = server.to_owned();
        let checks = checks();
        let browser = Browser { driver, client, session, server, checks, profile };
        browser.resize(SCREENS[0].1, SCREENS[0].2);
        browser
    }

    fn send_command(&self, method: &str, endpoint: &str, body: &Json) -> Json {
        let reply = self.client.json(method, &format!("{}{endpoint}", self.session), body);
        assert_eq!(reply.status, 200, "{method} {endpoint} {body}: {reply}");
        reply.json()["value"].take()
    }

    /// The same where it may fail, as everything does between two pages.
    fn try_command(&self, endpoint: &str, body: &Json) -> Option<Json> {
        let reply = self.client.json("POST", &format!("{}{endpoint}", self.session), body);
        (reply.status == 200).then(|| reply.json()["value"].take())
    }

    fn devtools(&self, command: &str, parameters: &Json) {
        self.send_command("POST", "/goog/cdp/execute", &json!({"cmd": command, "params": parameters}));
    }

    /// Opens a page of the node.
    pub fn open(&self, path: &str) {
        self.send_command("POST", "/url", &json!({"url": format!("{}{path}", self.server)}));
    }

    /// Uses the browser's `back`, `forward` or `refresh`.
    pub fn navigate(&self, button: &str) {
        self.send_command("POST", &format!("/{button}"), &json!({}));
    }

    /// WebDriver answers the question itself, so this asks the page whether it would raise it.
    pub fn warns_before_leaving(&self) -> bool {
        self.run("return dispatchEvent(new Event('beforeunload', {cancelable: true}))") == false
    }

    /// Shows a document that is not the console's, such as a received mail.
    pub fn show_html(&self, html: &str) {
        let file = self.profile.path().join("shown.html");
        fs::write(&file, html).expect("a temporary file");
        self.send_command("POST", "/url", &json!({"url": format!("file://{}", file.display())}));
    }

    /// Waits until the visible preview of a mail has these words.
    pub fn see_in_preview(&self, text: &str) {
        let frames = "all(document, 'iframe').filter(isShown)";
        self.until_value(&format!(
            "{frames}.some(one => one.contentDocument.body.innerText.includes({}))",
            json!(text)
        ));
    }

    /// The path and query of the page.
    pub fn current_path(&self) -> String {
        let url = self.run("return location.pathname + location.search");
        url.as_str().expect("text").to_owned()
    }

    /// Sets the size of the page's viewport.
    pub fn resize(&self, width: u32, height: u32) {
        let screen = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.devtools("Emulation.setDeviceMetricsOverride", &screen);
    }

    /// From now on the pages' own scripts do not load.
    pub fn block_scripts(&self) {
        self.devtools("Network.enable", &json!({}));
        self.devtools("Network.setBlockedURLs", &json!({"urls": ["*.js*"]}));
    }

    /// Runs a script in the page.
    pub fn run(&self, script: &str) -> Json {
        self.send_command("POST", "/execute/sync", &json!({"script": script, "args": []}))
    }

    /// The text of the whole page, as people see it.
    pub fn text(&self) -> String {
        self.run("return document.body?.innerText ?? ''").as_str().expect("text").to_owned()
    }

    fn wait<T>(&self, description: &str, probe: &dyn Fn() -> Option<T>) -> T {
        let found = (1..=LOOKS_MAX).find_map(|count| {
            probe().or_else(|| {
                std::thread::sleep(Duration::from_millis(PAUSE_MS_MAX.min(10 * count)));
                None
            })
        });
        found.unwrap_or_else(|| {
            panic!(
                "waited in vain for {description} at {}, which says:\n{}",
                self.current_path(),
                self.text()
            )
        })
    }

    /// The value of an expression that may use [`FIND`], unless it is null or false.
    fn evaluate(&self, expression: &str) -> Option<Json> {
        let script = json!({"script": format!("{FIND}\nreturn {expression}"), "args": []});
        self.try_command("/execute/sync", &script).filter(|value| !value.is_null() && *value != false)
    }

    fn until_value(&self, expression: &str) -> Json {
        self.wait(expression, &|| self.evaluate(expression))
    }

    /// Waits until the page says these words, in any case.
    pub fn see(&self, text: &str) {
        self.until_value(&format!("plain(document.body.innerText).includes(plain({}))", json!(text)));
    }

    /// Does something with the element that an expression finds, as soon as there is one.
    fn act_on(&self, element: &str, action: &str, body: &Json) {
        self.wait(&format!("{action} on {element}"), &|| {
            let found = self.evaluate(element)?;
            self.try_command(&format!("/element/{}/{action}", found[ELEMENT].as_str()?), body)
        });
    }

    /// Ends when the page that the click leads to is there.
    fn click_on(&self, element: &str) {
        self.run(NOTE_LEAVING);
        self.act_on(element, "click", &json!({}));
        self.until_value("!window.isLeft && document.readyState === 'complete' && !all(document, 'fieldset[aria-busy]').length");
    }

    fn type_in(&self, element: &str, text: &str) {
        // What must be typed into a date field depends on the browser's locale.
        if self.until_value(&format!("setDate({element}, {})", json!(text))) == "no date" {
            self.act_on(element, "clear", &json!({}));
            self.act_on(element, "value", &json!({"text": text}));
        }
    }

    /// Clicks on what a selector finds, on pages that are not the console's.
    pub fn click(&self, selector: &str) {
        self.click_on(&format!("document.querySelector({})", json!(selector)));
    }

    /// Fills the field that a selector finds, on pages that are not the console's.
    pub fn fill_selected(&self, selector: &str, text: &str) {
        self.type_in(&format!("document.querySelector({})", json!(selector)), text);
    }

    /// Follows an item of the side menu, which on a phone has to be opened first.
    pub fn go(&self, item: &str) {
        if self.evaluate("pressable('Menu', document.querySelector('.top'))").is_some() {
            self.click_on("pressable('Menu', document.querySelector('.top'))");
        }
        self.click_on(&format!("pressable({}, document.querySelector('nav'))", json!(item)));
    }

    /// Clicks on a button, link or summary of the page's content.
    pub fn press(&self, text: &str) {
        self.press_in("", text);
    }

    /// The same in the smallest part of the page that has the words of `context`.
    pub fn press_in(&self, context: &str, text: &str) {
        self.click_on(&format!("find(pressable, {}, {})", json!(context), json!(text)));
    }

    /// Replaces the text of the field with this label. Of several, the last is taken.
    pub fn fill(&self, label: &str, text: &str) {
        self.fill_in("", label, text);
    }

    pub fn fill_in(&self, context: &str, label: &str, text: &str) {
        self.type_in(&field(context, label), text);
    }

    /// Chooses an option of a list, or of a group of radio buttons or check boxes.
    pub fn choose(&self, label: &str, option: &str) {
        self.choose_in("", label, option);
    }

    pub fn choose_in(&self, context: &str, label: &str, option: &str) {
        self.click_on(&format!("find(choice, {}, {})", json!(context), json!([label, option])));
    }

    /// Clicks on a check box or a radio button.
    pub fn tick(&self, label: &str) {
        self.click_on(&field("", label));
    }

    pub fn upload(&self, label: &str, file: &Path) {
        self.act_on(&field("", label), "value", &json!({"text": file}));
    }

    /// What a field holds.
    pub fn value(&self, label: &str) -> String {
        self.until_text(&format!("{}?.value", field("", label)))
    }

    /// Waits for an error at a field.
    pub fn error_at(&self, label: &str) -> String {
        self.until_text(&format!(
            "{}?.closest('.field').querySelector('.error')?.innerText",
            field("", label)
        ))
    }

    /// The file behind a link.
    pub fn download(&self, text: &str) -> String {
        let link = format!("find(pressable, '', {})", json!(text));
        self.until_text(&format!("{link} && fetch({link}.href).then(answer => answer.text())"))
    }

    fn until_text(&self, expression: &str) -> String {
        self.until_value(expression).as_str().expect("text").to_owned()
    }

    /// Asserts that the accessibility checker finds no serious violations.
    fn assert_accessible(&self) {
        let script = "const done = arguments[arguments.length - 1];
            axe.run({iframes: false, resultTypes: ['violations']}).then(found => done(found.violations
              .filter(one => ['serious', 'critical'].includes(one.impact))
              .map(one => one.id + ': ' + one.nodes.map(node => node.html).join(' | '))));";
        self.run(&self.checks);
        let found = self.send_command("POST", "/execute/async", &json!({"script": script, "args": []}));
        assert_eq!(found, json!([]), "{}", self.current_path());
    }

    /// The page is accessible and light, and nothing sticks out on any screen. Keeps pictures as [`Browser::screenshot`] does.
    pub fn check_page(&self, name: &str) {
        self.screenshot(name);
        self.assert_accessible();
        let weight = self.run(
            "return ['navigation', 'resource'].flatMap(kind => performance.getEntriesByType(kind))
               .filter(one => one.initiatorType !== 'fetch').reduce((sum, one) => sum + one.decodedBodySize, 0)",
        );
        assert!(weight.as_f64().is_some_and(|bytes| bytes < PAGE_BYTES_MAX), "{name} weighs {weight} bytes");
        self.on_every_screen(&|screen, _| {
            let excess = self.run("const { scrollWidth, clientWidth } = document.documentElement; return scrollWidth - clientWidth");
            assert!(excess.as_i64() <= Some(0), "{name} is {excess} pixels too wide for a {screen}");
        });
    }

    /// With `RAPPORT_TEST_PICTURES=DIR`, keeps a picture of the page on each screen.
    pub fn screenshot(&self, name: &str) {
        let Some(dir) = std::env::var_os("RAPPORT_TEST_PICTURES").map(PathBuf::from) else { return };
        fs::create_dir_all(&dir).expect("a place for pictures");
        self.on_every_screen(&|screen, width| {
            self.resize(width, self.pixels("document.documentElement.scrollHeight").min(6_000));
            let picture = self.send_command("GET", "/screenshot", &json!({}));
            let bytes = BASE64_STANDARD.decode(picture.as_str().expect("text")).expect("a picture");
            fs::write(dir.join(format!("{name}-{screen}.png")), bytes).expect("a place for pictures");
        });
    }

    /// `look` gets the screen's name and width.
    fn on_every_screen(&self, inspect: &dyn Fn(&str, u32)) {
        let before = (self.pixels("innerWidth"), self.pixels("innerHeight"));
        for (screen, width, height) in SCREENS {
            self.resize(width, height);
            inspect(screen, width);
        }
        self.resize(before.0, before.1);
    }

    fn pixels(&self, expression: &str) -> u32 {
        serde_json::from_value(self.run(&format!("return {expression}"))).expect("a number of pixels")
    }
}

/// An expression that finds a field by its label.
fn field(context: &str, label: &str) -> String {
    format!("find(field, {}, {})", json!(context), json!(label))
}

/// The script of axe-core.
fn checks() -> String {
    fs::read_to_string(tools::npm_install("browser").join("node_modules/axe-core/axe.min.js"))
        .expect("axe-core")
}
