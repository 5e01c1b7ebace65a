//! Every form of the console, behind a load balancer that sends each request to the other node.
//!
//! The crawler follows one link of each shape, and presses each button that it finds, also on the pages that the buttons lead to.

use crate::fixture::{Setup, start};
use crate::{Reply, json};
use node_api::url::encode;
use std::cell::Cell;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use tests::harness::wait_until;

const STEPS_MAX: usize = 2_000;
const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
events: [{type: joined}]
channels: {sms: {kind: file, path: sent.ndjson}, desk: {kind: inbound}}
audiences: [{id: adults, title: Adults, match: "t.age >= 18"}]
caps: [{id: weekly, match: "c.channel == 'sms'", limit: 3, window: {rolling: 7d}}]
offers: [{id: pack, purpose: service, kind: service, value: {clv: "9"}, content: {sms: {text: Hello}, desk: {script: Hello}}}]
journeys: [{id: welcome, entry: {on: joined}, steps: [{id: greet, then: end, message: {channel: sms, purpose: service, content: {text: Hi}}}]}]
experiments: [{id: words, salt: w, arms: [{id: a, share: 0.5}, {id: b, share: 0.5, content: {pack: {sms: {text: Hey}}}}]}]
"#;

#[test]
#[ignore = "long"]
fn no_form_is_applied_twice_by_back_reload_or_a_second_click() {
    let site = FormSession::start();
    let first = ["/console/home", "/console/customers/ann"];
    let mut pages = VecDeque::from_iter(first.map(str::to_owned));
    let mut seen = BTreeSet::new();
    let mut presses = VecDeque::<Submission>::new();
    let mut applied = BTreeSet::new();
    for _ in 0..STEPS_MAX {
        if let Some(path) = pages.pop_front() {
            let (path, page) = site.open(&path);
            let html = String::from_utf8_lossy(&page.body);
            let links = html.split("<a ").skip(1).filter_map(|tag| attribute(&format!(" {tag}"), "href"));
            let links = links.filter_map(|link| link.split('#').next().map(str::to_owned));
            pages.extend(links.filter(|link| link.starts_with("/console/") && seen.insert(shape(link))));
            presses.extend(
                submissions_in(&path, &html).into_iter().filter(|press| seen.insert(press.name.clone())),
            );
            // A campaign is launched before other forms archive its offer.
            presses
                .make_contiguous()
                .sort_by_key(|press| !press.name.contains("/campaigns") || press.name.contains("Discard"));
        } else if let Some(press) = presses.pop_front() {
            pages.push_back(site.check(&press, &mut applied));
        }
    }
    assert!(pages.is_empty() && presses.is_empty(), "the crawl does not end: {seen:#?}");
    for area in ["offers", "campaigns", "customers", "operations", "settings"] {
        assert!(
            applied.iter().any(|name| name.contains(area)),
            "nothing changed in {area}: {applied:#?} of {seen:#?}"
        );
    }
    site.setup.cluster.stop().unwrap();
}

#[test]
fn simultaneous_submissions_share_one_result_that_is_private_and_expires() {
    let site = FormSession::start();
    let path = "/console/offers/id/pack";
    let body = "form=f&once=1&do=test&test_to=%2B491701234567";
    let clients = &site.setup.clients;
    let results = std::thread::scope(|scope| {
        let post = |at: usize| scope.spawn(move || clients[at].send("POST", path, &HEADERS, body.as_bytes()));
        [0, 1, 0, 1].map(post).map(|thread| thread.join().unwrap().headers["location"].clone())
    });
    assert!(results.iter().all(|result| *result == results[0]), "{results:?}");
    let page = String::from_utf8(site.open(&results[0]).1.body).unwrap();
    assert!(page.contains("Test message sent"), "{page}");
    assert_eq!(clients[0].send("GET", &results[0], &[("cookie", "rapport_form=other")], b"").status, 410);
    site.setup.site.clock.advance(Duration::from_secs(13 * 3_600));
    assert_eq!(site.open(&results[0]).1.status, 410);
    site.setup.cluster.stop().unwrap();
}

const HEADERS: [(&str, &str); 2] =
    [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];

struct FormSession {
    setup: Setup,
    request_count: Cell<usize>,
}

/// A button with its form, filled in.
struct Submission {
    name: String,
    page: String,
    action: String,
    body: String,
}

impl FormSession {
    fn start() -> FormSession {
        let setup = start(2);
        let upload = json!({"files": [{"name": "all.yaml", "text": PLAYBOOK}], "activate": true});
        let published = setup.clients[0].json("POST", "/v1/playbooks", &upload);
        assert!(published.status < 300, "{}", published.json());
        wait_until("both nodes have the playbook", || {
            setup.clients.iter().all(|it| it.get("/console/offers/id/pack").status == 200)
        });
        setup.clients[0].json(
            "PATCH",
            "/v1/customers/ann/tags",
            &json!({"source": "test", "set": {"age": 30}}),
        );
        FormSession { setup, request_count: Cell::new(0) }
    }

    fn send(&self, method: &str, path: &str, body: &str) -> Reply {
        let at = self.request_count.replace(self.request_count.get() + 1) % 2;
        self.setup.clients[at].send(method, path, &HEADERS, body.as_bytes())
    }

    /// Follows redirects, and returns where they end.
    fn open(&self, path: &str) -> (String, Reply) {
        let mut path = path.to_owned();
        for _ in 0..5 {
            let reply = self.send("GET", &path, "");
            let Some(next) = reply.headers.get("location") else { return (path, reply) };
            path.clone_from(next);
        }
        panic!("{path} redirects for ever");
    }

    fn submit(&self, submission: &Submission) -> String {
        let reply = self.send("POST", &submission.action, &submission.body);
        assert_eq!(reply.status, 303, "{}", submission.name);
        reply.headers["location"].clone()
    }

    fn latest_audit_entry(&self, filter: &str) -> String {
        self.setup.site.clock.advance(Duration::from_millis(5));
        self.send("GET", &format!("/v1/audit?limit=1{filter}"), "").json()["entries"].to_string()
    }

    /// Presses, goes back, goes forward, and presses again. Returns the address of the result.
    fn check(&self, submission: &Submission, applied: &mut BTreeSet<String>) -> String {
        let before = self.latest_audit_entry("&changes=true");
        let (path, result) = self.open(&self.submit(submission));
        let after = self.latest_audit_entry("&changes=true");
        assert!(
            ![410, 500].contains(&result.status),
            "{}: {}",
            submission.name,
            String::from_utf8_lossy(&result.body)
        );
        self.open(&submission.page);
        let again = self.open(&path).1;
        assert!(
            !path.contains("submitted=") || again.body == result.body,
            "{} lost its page",
            submission.name
        );
        if result.status == 200 {
            let call = self.latest_audit_entry("");
            let second = self.submit(submission);
            assert_eq!(self.latest_audit_entry(""), call, "{} called the API again", submission.name);
            assert_eq!(self.open(&second).0, path, "{}", submission.name);
            applied.extend((before != after).then(|| submission.name.clone()));
        }
        assert_eq!(self.latest_audit_entry("&changes=true"), after, "{} was applied again", submission.name);
        path
    }
}

/// An address without its ids, and without the parts of its query that lead to no other form.
fn shape(address: &str) -> String {
    let (path, query) = address.split_once('?').unwrap_or((address, ""));
    let parts = Vec::from_iter(path.split('/'));
    let is_id = |at: usize| at > 0 && parts[at - 1] == "id" || at > 1 && parts[at - 2] == "edit";
    let kept = (0..parts.len()).filter(|at| !is_id(*at)).map(|at| parts[at]);
    let keys = ["offer=", "template=", "kind=", "step="].into_iter().filter(|key| query.contains(key));
    Vec::from_iter(kept.chain(keys)).join("/")
}

/// The console's HTML is regular enough to be read by splitting it.
fn submissions_in(page: &str, html: &str) -> Vec<Submission> {
    let mut presses = Vec::new();
    let forms = html.split("<form").skip(1).filter_map(|rest| rest.split("</form>").next());
    for form in forms.filter(|form| attribute(form, "method").as_deref() == Some("post")) {
        let action = attribute(form, "action").unwrap_or_else(|| page.to_owned());
        let fields = Vec::from_iter(form.match_indices('<').filter_map(|(at, _)| field(&form[at + 1..])));
        assert!(fields.iter().any(|field| field.starts_with("once=")), "{action} has no idempotency key");
        let step = html
            .split_once("aria-current=\"step\"")
            .map(|(before, _)| before.matches("class=\"done\"").count());
        for button in
            form.split("<button").skip(1).filter(|it| attribute(it, "type").as_deref() != Some("button"))
        {
            let [name, value] = ["name", "value"].map(|key| attribute(button, key).unwrap_or_default());
            let verb = value.split(':').next().unwrap();
            let is_confirmation = form.contains("name=\"confirmed\"");
            presses.push(Submission {
                name: format!("{} {:?} {verb} {step:?} {is_confirmation}", shape(&action), text_of(button)),
                page: page.to_owned(),
                action: action.clone(),
                body: format!("{}&{}={}", fields.join("&"), encode(&name), encode(&value)),
            });
        }
    }
    // A download does not leave its page.
    presses.retain(|press| !press.name.contains("Download"));
    presses
}

/// What the control at the start of `rest` submits. Fields that an action needs get a value.
fn field(rest: &str) -> Option<String> {
    let tag = rest.split('>').next()?;
    let name = attribute(rest, "name")?;
    let is_choice = tag.contains("type=\"radio\"") || tag.contains("type=\"checkbox\"");
    let value = match tag.split(' ').next()? {
        "input" if is_choice && name == "channel" => "sms".to_owned(),
        "input" if is_choice && !tag.contains(" checked") && !tag.contains(" required") => return None,
        "input" => attribute(rest, "value").unwrap_or_default(),
        "textarea" => text_of(rest),
        "select" => {
            let options = Vec::from_iter(rest.split("</select>").next()?.split("<option").skip(1));
            attribute(
                options.iter().find(|option| option.contains(" selected")).or(options.first())?,
                "value",
            )?
        }
        _ => return None,
    };
    let value = match name.as_str() {
        _ if !value.is_empty() => value.as_str(),
        "offer" => "pack",
        "test_to" => "+491701234567",
        "name" | "title" | "reason" | "draft_name" => "crawled",
        _ if tag.contains(" required") => "1",
        _ => "",
    };
    Some(format!("{}={}", encode(&name), encode(value)))
}

/// Of the tag that `rest` starts in.
fn attribute(rest: &str, name: &str) -> Option<String> {
    rest.split('>').next()?.split_once(&format!(" {name}=\""))?.1.split('"').next().map(unescape)
}

fn text_of(rest: &str) -> String {
    unescape(rest.split(['>', '<']).nth(1).unwrap_or_default().trim())
}

fn unescape(text: &str) -> String {
    text.replace("&quot;", "\"").replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
}
