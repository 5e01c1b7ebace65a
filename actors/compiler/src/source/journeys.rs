//! The keys of `journeys`. Journeys stored by early releases, which never ran them, have no steps.

use super::declare::maps;
use super::fields::Fields;
use super::{Located, Text};
use playbook::base::value::Value;
use std::collections::BTreeMap;

maps! {
    /// A journey.
    JOURNEY: Journey, named("journey") => finish_journey {
        /// Its name.
        id: Text = Text, required;
        /// Who enters, and how often.
        ("entry") = Object(&ENTRY), required;
        #[serde(default)]
        entry: Entry;
        /// The steps. The first one is the start, 64 at most.
        #[serde(default)]
        path("steps"): Vec<Step> = List(&Object(&STEP)), required_later;
        /// A customer is in one journey of a group at a time: in the one with the highest `worth`.
        #[serde(default)]
        group: Option<Text> = Text;
        /// What the journey is worth for a customer.
        #[serde(default)]
        worth: Option<Text> = Expression, title("formula");
        /// `service` and `regulatory` read tags without consent to profiling.
        #[serde(default)]
        purpose: Option<Text> = Text => "marketing";
        /// Moves customers who are on another version of the journey: from its step to a step of this one.
        #[serde(default)]
        migrate: BTreeMap<String, Text> = Map(&Text), title("map of steps");
        /// Its entry in `use_cases`.
        use_case: Option<Text> as omitted = Text;
        /// Closes the journey to new entries only.
        archived: Option<Located<bool>> as omitted = Flag => false;
        /// Conditions that end the journey at any step, and cancel its queued messages. They are also checked before its offer is shown or accepted.
        exit_on: Vec<Exit> as omitted = List(&Object(&EXIT));
        /// Its [goal](../results.md#goals): one of its own, an entry of `outcomes`, or `accepted`.
        outcome: Option<Text> as omitted = Text;
    }

    ENTRY: Entry {
        /// Only customers for whom this holds. With `on`, it may read `data.*`.
        when: Option<Text> = Expression, title("rule");
        /// An event of this type triggers entry. Default: a change of a tag that `when` reads does.
        on: Option<Text> = Text, title("event type"), names("events");
        /// When a customer may re-enter: `never`, a duration, `per day`, `per week`, `per month`, `per quarter`, or `per key`.
        reentry: Option<Text> = Text => "never";
        /// Each value of this, such as `data.order`, enters separately: once with `reentry: per key`, or as a duration or period allows.
        key: Option<Text> = Expression, title("formula");
        /// An event that is older than this on arrival does not trigger entry.
        within: Option<Text> as omitted = Text, title("duration") => "1d";
        #[serde(rename = "place")]
        position: Located<()>;
        /// Instead of `on`: `when` is evaluated for all customers at this time of each day, such as `10:00`, in the tenant's zone.
        daily: Option<Text> as omitted = Text, title("time of day");
        /// Permits re-entry. A new trigger replaces the running instance, and cancels its queued messages.
        restart: Option<Located<bool>> as omitted = Flag => false;
    }

    /// An exit condition.
    EXIT: Exit, label("an exit condition") {
        /// An event of this type.
        on: Option<Text> = Text, title("event type"), names("events");
        /// A rule that must hold. With `on`, it may read `data.*`.
        when: Option<Text> = Expression, title("rule");
        /// Records that this goal was reached.
        goal: Option<Text> = Text;
        position: Located<()>;
    }

    /// A step: one action, and the step that follows.
    STEP: Step, named("step"), label("a step") => finish_step {
        /// Its name. `end` is reserved.
        id: Text = Text, required;
        /// The action keys that are present.
        does: Vec<Text>;
        /// The next step.
        then: Option<Text> = Text, title("step");
        /// The next step after a timeout, after an order that failed, when a message may not be sent, or when the tag of `until` holds no date. A
        /// message and a date continue at `then` without it.
        otherwise("else"): Option<Text> = Text, title("step");
        /// Makes an offer a candidate until the customer answers.
        offer: Option<Text> = Text, title("offer"), names("offers");
        /// The next step after an acceptance.
        on_accept: Option<After> = Either(&Text, &Object(&AFTER)), title("step"), shorthand_for("then") => "end";
        /// The next step after a rejection, or when the offer was rejected before.
        on_reject: Option<After> = Either(&Text, &Object(&AFTER)), title("step"), shorthand_for("then") => "end";
        /// The next step without a response: `{after: 14d, then: STEP, max: 2, from: sent}`. `max` is how often, 1 to 100. `from` is
        /// `step` or `sent`.
        on_ignore: Option<After> = Either(&Text, &Object(&AFTER)), title("map"), shorthand_for("then") => {"after": "90d", "then": "end"};
        /// The next step once full caps have closed every channel to the offer: `{after: 1d, then: STEP}`. It follows after this time, even if
        /// the caps free up earlier.
        on_capped: Option<After> = Either(&Text, &Object(&AFTER)), title("map"), shorthand_for("then");
        /// Waits for one of `for`, `until` and `event`.
        wait: Option<Wait> = Object(&WAIT);
        /// Takes the first branch whose rule holds. The last branch has no rule.
        branch: Vec<Branch> = List(&Object(&BRANCH));
        /// Sends a message. Consents, caps and quiet hours apply.
        message: Option<Message> = Object(&MESSAGE);
        /// Sets tags that no event counts or derives; `null` removes one. May set the stage of `lifecycle`.
        set_tag: BTreeMap<String, Located<Value>> = Map(&Any), title("map of values"), keyed_by("tags");
        /// Records that this goal was reached.
        goal: Option<Text> = Text;
        /// Ends the journey and records this reason.
        exit: Option<Text> = Text;
        /// With `offer`: sends it on this channel, or on the `preferred` one.
        send: Option<Text> as omitted = Text, title("channel"), names("channels");
        /// Orders this and waits for the result: `then` when it is done, `else` when it failed. An order sent with the acceptance that led here is
        /// not placed twice.
        order: Option<Text> as omitted = Text, title("order"), names("orders");
        /// With `send`: `true` sends the offer only once it is the best one there; `false`, as soon as rules, consents and caps allow.
        /// Default: `false`.
        arbitrate: Option<Located<bool>> as omitted = Flag;
        /// With `order`: if the order is in doubt, waits 30 days for its result and then ends the journey, instead of taking `else`. On by
        /// default.
        wait_in_doubt: Option<Located<bool>> as omitted = Flag;
        /// With `message`, instead of `then`: the [replies that it asks for](#questions), and where each leads. 32 at most.
        answers: Vec<Answer> as omitted = List(&Object(&ANSWER));
    }

    /// A delayed transition.
    AFTER: After {
        after: Option<Text> = Text;
        then: Text = Text, required;
        max: Option<Located<i64>> = Int;
        from: Option<Text> as omitted = OneOf(&["step", "sent"]);
    }

    WAIT: Wait {
        /// A length of time.
        length("for"): Option<Text> = Text, title("duration");
        /// A date, a tag or event field of type `time` (`t.trip_ends_at`, `data.due_at`), or a rule.
        until: Option<Text> = Expression, title("date, tag or rule");
        /// An event of this type.
        event: Option<Text> = Text, title("event type"), names("events");
        /// With `event`: only an event for which this holds. May read `data.*`.
        when: Option<Text> = Expression, title("rule");
        /// With `event` or a rule: continues at `else` after this time.
        timeout: Option<Text> = Text, title("duration");
        #[serde(rename = "place")]
        position: Located<()>;
        /// With a date in `until`: ends this much earlier. If the date is missing or past, the journey continues at `else`, or ends.
        before: Option<Text> as omitted = Text, title("duration");
        /// With a date in `until`: ends this much later. If the date is missing or that time is past, the journey continues at `else`, or at `then`.
        after: Option<Text> as omitted = Text, title("duration");
    }

    MESSAGE: Message {
        /// A channel, or `preferred`.
        channel: Text = Text, required, title("channel"), names("channels");
        /// As `purpose` of an offer.
        purpose: Text = Text, required, title("purpose");
        /// What the channel shows: any fields, 4096 bytes at most each; or `{text: ID}`, which names an entry of `texts`.
        content: Located<Value> = Any, required, title("map");
        /// The message is sent only if this holds. Checked again at send time.
        only_while("while"): Option<Text> as omitted = Expression, title("rule");
        /// Translations of `content`.
        variants: Vec<Translation> as omitted = List(&Object(&TRANSLATION));
        /// A YES or NO answers this message instead of an older offer. On by default if the next step waits for `rapport.reply`.
        claims_replies: Option<Located<bool>> as omitted = Flag;
    }

    /// An answer. The last one may have neither `words` nor `range`, and then takes any other reply.
    ANSWER: Answer, label("an answer") {
        /// Keywords, matched like YES: `[cancel]`, or by language, `{en: [cancel], de: [storno]}`.
        words: BTreeMap<String, Vec<Text>> = Either(&List(&Expression), &Map(&List(&Expression))), title("list of texts");
        /// Whole numbers from the first to the second, such as `[0, 10]`.
        range: Option<Located<[f64; 2]>> = Range, title("two numbers");
        /// The next step.
        then: Text = Text, required, title("step");
        /// The tag that stores the reply. A `string` takes any, an `int` or `number` numbers, a `bool` YES and NO, and an `enum` its values.
        tag: Option<Text> as omitted = Text, title("tag"), names("tags");
    }

    /// A message in a language.
    TRANSLATION: Translation, label("a variant") {
        /// For customers with this language.
        language: Text = Text, required;
        /// As `content` of the message.
        content: Located<Value> = Any, required, title("map");
    }

    /// A branch.
    BRANCH: Branch, label("a branch") {
        /// Default: always.
        when: Option<Text> = Expression, title("rule");
        /// The next step.
        then: Text = Text, required, title("step");
    }
}

/// The keys that select a step's action.
const ACTIONS: [&str; 8] = ["offer", "wait", "branch", "message", "order", "set_tag", "goal", "exit"];

/// A journey without an entry stays, so that its steps are checked too.
fn finish_journey(journey: &mut Journey, fields: &mut Fields<'_>) -> Option<()> {
    fields.read_into("entry", &mut journey.entry);
    if journey.path.is_empty() {
        fields.report_missing("steps");
    }
    Some(())
}

fn finish_step(step: &mut Step, fields: &mut Fields<'_>) -> Option<()> {
    for action in ACTIONS {
        step.does.extend(fields.node(action).map(|node| Text { value: action.to_owned(), at: node.at }));
    }
    Some(())
}
