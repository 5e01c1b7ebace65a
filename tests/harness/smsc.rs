//! A real SMSC on loopback: npm's `smpp`, steered through `tests/servers/smsc/smsc.js`. Its tests need `npm`.

use super::node::free_port;
use super::{Client, tools, until};
use serde_json::{Value as Json, json};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// An SMSC with one account. Killed when dropped.
pub struct Smsc {
    child: Child,
    control: Client,
    /// The SMPP port.
    pub port: u16,
}

/// A text that the SMSC has accepted, with its parts joined.
#[derive(Clone, Debug)]
pub struct Submitted {
    /// Digits, without a plus sign.
    pub to: String,
    /// The text of the parts received so far.
    pub text: String,
    /// The parts as `smsc.js` records them.
    pub parts: Vec<Json>,
}

impl Smsc {
    /// Starts an SMSC with these `settings` of `smsc.js`, such as `{"binds": 1, "receipts": "after"}`.
    pub fn start(settings: &Json) -> Smsc {
        Smsc::start_with_tls(settings, None)
    }

    /// Like [`Self::start`], with the key and certificate from [`tools::certificates`].
    pub fn start_with_tls(settings: &Json, certificates: Option<&Path>) -> Smsc {
        let port = free_port();
        let control = free_port();
        let child = Command::new("node")
            .arg(tools::npm_install("servers/smsc").join("smsc.js"))
            .args([port.to_string(), control.to_string()])
            .args(certificates.iter().flat_map(|dir| [dir.join("node.key"), dir.join("node.pem")]))
            .stdout(Stdio::null())
            .spawn()
            .expect("Node.js runs");
        let mut smsc = Smsc { child, control: Client::new(&format!("http://127.0.0.1:{control}")), port };
        until("the SMSC to start", || match smsc.child.try_wait().expect("our own child") {
            Some(status) => panic!("the SMSC ended by itself, {status}"),
            None => smsc.control.try_json("POST", "/settings", settings).ok(),
        });
        smsc
    }

    /// The YAML keys of a channel to this SMSC, without braces, `to` and `sender`.
    pub fn channel(&self) -> String {
        format!("kind: smpp, host: 127.0.0.1, port: {}, system_id: rapport", self.port)
    }

    /// Runs one of the `commands` of `smsc.js`.
    pub fn command(&self, path: &str, body: &Json) -> Json {
        self.control.json("POST", path, body).ok()
    }

    /// Reads a counter: `binds` (current), `binds_max`, `binds_refused`, `unbinds`, `parts`, `unacknowledged` and so on.
    pub fn count(&self, name: &str) -> u64 {
        self.command("/counts", &json!({}))[name].as_u64().expect("a count")
    }

    /// The texts so far, in the order of their first parts. One that was submitted twice is listed twice.
    pub fn texts(&self) -> Vec<Submitted> {
        let mut texts = Vec::<Submitted>::new();
        for part in self.command("/parts", &json!({})).as_array().expect("a list") {
            let to = part["to"].as_str().unwrap();
            let text = part["text"].as_str().unwrap();
            let is_same_text = |submitted: &&mut Submitted| {
                submitted.to == to && submitted.parts[0]["reference"] == part["reference"]
            };
            match texts.iter_mut().rfind(is_same_text).filter(|_| part["number"] != 1) {
                Some(submitted) => {
                    submitted.text.push_str(text);
                    submitted.parts.push(part.clone());
                }
                None => texts.push(Submitted { to: to.into(), text: text.into(), parts: vec![part.clone()] }),
            }
        }
        texts
    }

    /// Delivers a receipt such as `DELIVRD` or `UNDELIV` for each part of a text, and waits until they are acknowledged.
    pub fn receipt(&self, text: &Submitted, state: &str) {
        for part in &text.parts {
            self.command("/receipt", &json!({"id": part["id"], "stat": state}));
        }
    }

    /// Delivers a customer's text, and waits until it is acknowledged. `from` has no plus sign.
    pub fn reply(&self, from: &str, text: &str) {
        self.command("/reply", &json!({"from": from, "to": "1234", "text": text}));
    }
}

impl Drop for Smsc {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
