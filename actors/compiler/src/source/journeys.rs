//! The syntax tree and reader of `journeys`.

use super::fields::Fields;
use super::{Located, Text, sections};
use crate::text::NodeKind;
use playbook::base::value::Value;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

sections! {
    /// One of `journeys`; `path` holds its steps. Journeys stored by early releases, which never ran them, have none.
    Journey {
        id: Text,
        #[serde(default)] entry: Entry,
        #[serde(default)] path: Vec<Step>,
        #[serde(default)] group: Option<Text>,
        #[serde(default)] worth: Option<Text>,
        #[serde(default)] purpose: Option<Text>,
        #[serde(default)] migrate: BTreeMap<String, Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")] use_case: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")] archived: Option<Located<bool>>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")] exit_on: Vec<Exit>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")] outcome: Option<Text>,
    }
    /// One of a journey's `exit_on`. Since `ClusterVersion::V2`.
    Exit { on: Option<Text>, when: Option<Text>, goal: Option<Text>, position: Located<()>, }
    /// One of a journey's `steps`; `does` lists the action keys that are present
    Step {
        id: Text, does: Vec<Text>, then: Option<Text>, otherwise: Option<Text>, offer: Option<Text>,
        on_accept: Option<After>, on_reject: Option<After>, on_ignore: Option<After>, on_capped: Option<After>,
        wait: Option<Wait>, branch: Vec<Branch>, message: Option<Message>, set_tag: BTreeMap<String, Located<Value>>,
        goal: Option<Text>, exit: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")] send: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")] order: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")] arbitrate: Option<Located<bool>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")] wait_in_doubt: Option<Located<bool>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")] answers: Vec<Answer>,
    }
    /// One of a step's `answers`; `words` are by language, which is empty for all. Since `ClusterVersion::V3`.
    Answer {
        words: BTreeMap<String, Vec<Text>>, range: Option<Located<[f64; 2]>>, then: Text,
        /// Since `ClusterVersion::V4`.
        #[serde(default, skip_serializing_if = "Option::is_none")] tag: Option<Text>,
    }
    /// A transition from an offer step, immediate or delayed
    After {
        after: Option<Text>, then: Text, max: Option<Located<i64>>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")] from: Option<Text>,
    }
    /// `wait` of a step
    Wait {
        length: Option<Text>, until: Option<Text>, event: Option<Text>, when: Option<Text>, timeout: Option<Text>,
        #[serde(rename = "place")] position: Located<()>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")] before: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")] after: Option<Text>,
    }
    /// One of a step's `branch`
    Branch { when: Option<Text>, then: Text, }
    /// `message` of a step
    Message {
        channel: Text, purpose: Text, content: Located<Value>,
        #[serde(default, skip_serializing_if = "Option::is_none")] only_while: Option<Text>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")] variants: Vec<Translation>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        claims_replies: Option<Located<bool>>,
    }
    /// One of a message's `variants`
    Translation { language: Text, content: Located<Value>, }
}

/// `entry` of a journey
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are the keys of the playbook, described in its reference")]
pub struct Entry {
    pub when: Option<Text>,
    pub on: Option<Text>,
    pub reentry: Option<Text>,
    pub key: Option<Text>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<Text>,
    #[serde(rename = "place")]
    pub position: Located<()>,
    /// Since `ClusterVersion::V2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub daily: Option<Text>,
    /// Since `ClusterVersion::V2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart: Option<Located<bool>>,
}

/// The keys that select a step's action.
const ACTIONS: [&str; 8] = ["offer", "wait", "branch", "message", "order", "set_tag", "goal", "exit"];

pub(super) fn journey(fields: &mut Fields<'_>) -> Option<Journey> {
    let id = fields.id("id", "journey");
    let entry = match fields.inner("entry") {
        Some(mut entry) => {
            let position = Located { value: (), at: entry.position() };
            let when = entry.expression("when");
            let on = entry.text("on");
            let daily = entry.text("daily");
            let reentry = entry.text("reentry");
            let key = entry.expression("key");
            let within = entry.text("within");
            let restart = entry.flag("restart");
            entry.close();
            Entry { when, on, daily, reentry, key, within, position, restart }
        }
        None => Entry::default(),
    };
    let group = fields.text("group");
    let worth = fields.expression("worth");
    let purpose = fields.text("purpose");
    let steps = fields.nested("steps", "a step", step);
    if steps.is_empty() {
        fields.report_missing("steps");
    }
    let migrate = fields.expressions("migrate");
    let use_case = fields.text("use_case");
    let archived = fields.flag("archived");
    let exit_on = fields.nested("exit_on", "an exit condition", |exit| {
        let position = Located { value: (), at: exit.position() };
        Some(Exit { on: exit.text("on"), when: exit.expression("when"), goal: exit.text("goal"), position })
    });
    let outcome = fields.text("outcome");
    Some(Journey {
        id: id?,
        entry,
        path: steps,
        group,
        worth,
        purpose,
        migrate,
        use_case,
        archived,
        exit_on,
        outcome,
    })
}

fn step(fields: &mut Fields<'_>) -> Option<Step> {
    let id = fields.id("id", "step");
    let actions = ACTIONS.into_iter().filter_map(|action| {
        let node = fields.node(action)?;
        Some(Located { value: action.to_owned(), at: node.at })
    });
    let actions: Vec<Text> = actions.collect();
    let then = fields.text("then");
    let otherwise = fields.text("else");
    let offer = fields.text("offer");
    let send = fields.text("send");
    let arbitrate = fields.flag("arbitrate");
    let [on_accept, on_reject, on_ignore, on_capped] =
        ["on_accept", "on_reject", "on_ignore", "on_capped"].map(|key| after(fields, key));
    let wait = fields.inner("wait").map(wait);
    let branch = fields.nested("branch", "a branch", |branch| {
        let when = branch.expression("when");
        let then = branch.text("then");
        Some(Branch { when, then: then? })
    });
    let message = fields.inner("message").and_then(message);
    let answers = fields.nested("answers", "an answer", |answer| {
        let words = answer.texts_by_language("words");
        let range = answer.range("range");
        Some(Answer { words, range, tag: answer.text("tag"), then: answer.text("then")? })
    });
    let tags = fields.values("set_tag");
    let order = fields.text("order");
    let wait_in_doubt = fields.flag("wait_in_doubt");
    let goal = fields.text("goal");
    let exit = fields.text("exit");
    Some(Step {
        id: id?,
        does: actions,
        then,
        otherwise,
        offer,
        on_accept,
        on_reject,
        on_ignore,
        on_capped,
        wait,
        branch,
        message,
        set_tag: tags,
        goal,
        exit,
        send,
        order,
        arbitrate,
        wait_in_doubt,
        answers,
    })
}

/// Reads a transition: a step id, or a map with a delay and a step id.
fn after(fields: &mut Fields<'_>, key: &'static str) -> Option<After> {
    match &fields.node(key)?.kind {
        NodeKind::Map(_) => {
            let mut inner = fields.inner(key)?;
            let after = inner.text("after");
            let then = inner.text("then");
            let max = inner.int("max");
            let from = inner.text("from");
            inner.close();
            Some(After { after, then: then?, max, from })
        }
        _ => Some(After { after: None, then: fields.text(key)?, max: None, from: None }),
    }
}

fn wait(mut wait: Fields<'_>) -> Wait {
    let position = Located { value: (), at: wait.position() };
    let length = wait.text("for");
    let until = wait.expression("until");
    let event = wait.text("event");
    let when = wait.expression("when");
    let timeout = wait.text("timeout");
    let before = wait.text("before");
    let after = wait.text("after");
    wait.close();
    Wait { length, until, event, when, timeout, position, before, after }
}

fn message(mut message: Fields<'_>) -> Option<Message> {
    let channel = message.text("channel");
    let purpose = message.text("purpose");
    let content = message.value("content");
    let only_while = message.expression("while");
    let variants = translations(&mut message);
    let claims_replies = message.flag("claims_replies");
    message.close();
    Some(Message {
        channel: channel?,
        purpose: purpose?,
        content: content?,
        only_while,
        variants,
        claims_replies,
    })
}

pub(super) fn translations(message: &mut Fields<'_>) -> Vec<Translation> {
    message.nested("variants", "a variant", |variant| {
        let language = variant.text("language");
        let content = variant.value("content");
        Some(Translation { language: language?, content: content? })
    })
}
