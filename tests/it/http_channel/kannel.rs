//! The manual's recipe against a real Kannel, with `fakesmsc` as its SMSC.

use super::{Program, add, contact_state, deliver, gateway_token, home, recipe};
use crate::harness::node::free_port;
use crate::harness::{Client, until};
use std::fs::{self, File};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

impl Program {
    fn start(name: &str, arguments: &[&str], dir: &Path) -> Program {
        let log = File::create(dir.join(format!("{name}.log"))).unwrap();
        let mut command = Command::new(name);
        command.args(arguments).current_dir(dir).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        Program(command.spawn().unwrap())
    }
}

#[test]
fn kannel_sends_texts_and_brings_back_receipts_and_a_stop() {
    tests::needs!("bearerbox", "smsbox", "fakesmsc");
    let [admin, boxes, smsc, sendsms, http] = [(); 5].map(|()| free_port());
    let local = |text: String| {
        let text = text.replace("kannel.example:13013", &format!("127.0.0.1:{sendsms}"));
        text.replace("rapport.example:8080", &format!("127.0.0.1:{http}"))
    };
    let home = home(&local(recipe("### Kannel", "yaml")), "").listening_at(format!("127.0.0.1:{http}"));
    let node = home.start();
    let dir = home.path();
    let token = gateway_token(&node);
    fs::write(dir.join("secrets/sms"), "pass&word").unwrap();
    fs::write(dir.join("secrets/sms.callback"), &token).unwrap();
    let groups = local(recipe("### Kannel", "ini")).replace("PASSWORD", "pass&word").replace("TOKEN", &token);
    let configuration = format!(
        "group = core\nadmin-port = {admin}\nadmin-interface = 127.0.0.1\nadmin-password = none\n\
         smsbox-port = {boxes}\nsmsbox-interface = 127.0.0.1\ndlr-storage = internal\n\n\
         group = smsc\nsmsc = fake\nsmsc-id = fake\nport = {smsc}\nour-host = 127.0.0.1\n\n\
         group = smsbox\nbearerbox-host = 127.0.0.1\nsendsms-port = {sendsms}\nsendsms-interface = 127.0.0.1\n\
         mo-recode = true\n\n{groups}"
    );
    fs::write(dir.join("kannel.conf"), configuration).unwrap();
    let status = Client::new(&format!("http://127.0.0.1:{admin}"));
    let status_has = |text: &str| {
        let has = |body: Vec<u8>| String::from_utf8_lossy(&body).contains(text).then_some(());
        until(text, || has(status.try_get("/status.txt").ok()?.body));
    };
    let _bearerbox = Program::start("bearerbox", &["kannel.conf"], dir);
    status_has("Status: running");
    let _smsbox = Program::start("smsbox", &["kannel.conf"], dir);
    status_has("smsbox:");
    until("smsbox to listen", || TcpStream::connect(("127.0.0.1", sendsms)).ok());
    let port = smsc.to_string();
    let phones =
        |count, text| Program::start("fakesmsc", &["-H", "127.0.0.1", "-r", &port, "-m", count, text], dir);
    let receiving = phones("0", "1 2 text unused");
    status_has("(online");

    for (customer, number, note, arrives) in [
        ("ann", "+491701234567", "1+1 & 5€", "<4711 +491701234567 text 1+1 & 5€>"),
        ("bob", "+491707654321", "Пр", "<4711 +491707654321 ucs-2 %04%1F%04%40>"),
    ] {
        add(&node, customer, number, note);
        deliver(&node, customer, "sms");
        until(arrives, || {
            fs::read_to_string(dir.join("fakesmsc.log")).ok().filter(|log| log.contains(arrives))
        });
        contact_state(&node, customer, "delivered");
    }

    drop(receiving);
    status_has("(re-connecting");
    let _sending = phones("1", "+491701234567 4711 text STOP");
    let consents =
        |customer| node.client().get(&format!("/v1/customers/{customer}/consents")).ok().to_string();
    until("the opt-out", || consents("ann").contains("withdrawn").then_some(()));
    assert!(!consents("bob").contains("withdrawn"));
    assert!(!node.log().contains("pass&word") && !node.log().contains(&token));
}
