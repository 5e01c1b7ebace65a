//! The keys that describe the company and its customers: tags, and the events that change them.

use super::declare::{keys, maps};
use super::fields::Fields;
use super::{Located, Text};
use playbook::base::version::ClusterVersion;
use std::collections::BTreeMap;

maps! {
    TENANT: Tenant {
        /// The default IANA time zone, such as `Europe/Berlin`.
        zone: Option<Text> = Text => "UTC";
        /// ISO 4217 code of all prices.
        currency: Option<Text> = Text => "EUR";
        /// A `string` tag with the customer's own time zone: `Asia/Tokyo`, `Tokyo Standard Time` or `+09:00`. Other values are refused.
        zone_tag: Option<Text> = Text, title("tag"), names("tags");
        /// An `int` tag with the first day of the customer's billing month, otherwise the 1st.
        bill_day_tag: Option<Text> = Text, title("tag"), names("tags");
        /// The zone of imported dates and times without an offset, unless their mapping names one. Default: `zone`.
        import_zone: Option<Text> as omitted = Text;
        /// The company's name, for the unsubscribe page.
        name: Option<Text> as omitted = Text;
        /// The ISO 3166 country of national phone numbers, where neither `aliases` nor a blocklist gives one.
        country: Option<Text> as omitted = Text;
        /// The tag with the phone number. It only prefills the console's forms; a channel reads its own `to`.
        phone_tag: Option<Text> as omitted = Text, title("tag"), names("tags");
        /// The same for the e-mail address.
        email_tag: Option<Text> as omitted = Text, title("tag"), names("tags");
        /// The public URL of short links and unsubscribe links. The node option takes precedence, and staging uses only that.
        links_url: Option<Text> as omitted = Text;
    }

    /// A tag.
    TAG: Tag, named("tag") => finish_tag {
        /// Letters, digits and `_`, a letter first. Rules write `t.<id>`.
        id: Text = Text, required, names("tags");
        /// Type of its values.
        kind("type"): Text = OneOf(&["int", "number", "bool", "enum", "string", "time"]), required;
        /// The values of an `enum`.
        values: Vec<Text> = List(&Expression), title("list of texts");
        /// A value older than this counts as missing.
        max_age: Option<Text> = Text, title("duration");
        /// Rules may read the tag. Texts, scripts and reasons never name it.
        private: bool = Flag => false;
        /// Its display name. Default: the id with spaces for `_`.
        text: Option<Text> = Text;
        /// The reason shown to agents, with `{{ value }}`: "you use {{ value }} MB".
        reason: Option<Text> = Text;
        /// `text` and `reason` in other languages.
        translations: Option<BTreeMap<String, TranslatedTagTexts>> = Map(&Object(&TAG_TRANSLATION)), title("map by language");
        /// Lawful basis (GDPR, article 6). Without one, consent to `profiling` covers the tag. Rules read no tag without this consent,
        /// whatever the basis.
        basis: Option<Text> as omitted = OneOf(&["consent", "contract", "legal_obligation", "vital_interests", "public_task", "legitimate_interest"]);
        /// With `basis: consent`: the purpose that the customer has to consent to.
        consent: Option<Text> as omitted = Text, title("purpose");
        /// Only offers of these purposes may read the tag. Default: all offers.
        purposes: Vec<Text> as omitted = List(&Expression), title("list of purposes");
        /// An amount in the tenant's currency, written as 58.70.
        money: Option<Located<bool>> as omitted = Flag => false;
        /// The bounds of an `int` or `number`.
        range: Option<Located<[f64; 2]>> as omitted = Range, title("two numbers");
        /// The group that it is listed under.
        group: Option<Text> as omitted = Text;
        /// The team that owns it.
        owner_team: Option<Text> as omitted = Text;
        /// `false`: no model reads it, and no training set has it. Rules and affinities still do.
        learn: Option<Located<bool>> as omitted = Flag => true;
        /// Placeholders and the choice of language read it without consent to profiling. Not for private, derived or model tags.
        personalises: Option<Located<bool>> as omitted = Flag => false;
        /// `false`: no reason, script or talking point names it. Models and rules still read it, and so may a text's placeholder.
        explain: Option<Located<bool>> as omitted = Flag => true;
        /// The value of this `string` is a product that the customer holds, such as their [present plan](../holdings.md#plans).
        owns: Option<Located<bool>> as omitted = Flag, since(ClusterVersion::V7) => false;
        /// [Computes](#formula-tags) the tag from other tags and the clock.
        formula: Option<Text> as omitted = Expression, title("formula"), since(ClusterVersion::V7);
        /// For a [new indicator](#new-indicators): the day from which events count as they arrive. It is missing until its window is covered.
        since: Option<Text> as omitted = Text, title("date"), since(ClusterVersion::V7);
        /// With `since`: the first day of the files that have filled it.
        filled_from: Option<Text> as omitted = Text, title("date"), since(ClusterVersion::V7);
    }

    /// A tag's texts in another language.
    TAG_TRANSLATION: TranslatedTagTexts {
        /// As `text` of the tag.
        text: Option<Text> = Text;
        /// As `reason` of the tag.
        reason: Option<Text> = Text;
    }

    /// A kind of identifier.
    ALIAS: Alias, label("a kind of alias") {
        /// The kind of identifier.
        kind: Text = OneOf(&["email", "phone"]), required;
        /// With `phone`: the ISO 3166 country of national numbers, such as `DE`.
        country: Option<Text> = Text;
    }

    /// A type of event.
    EVENT: Event, named("event") {
        /// The `type` of the CloudEvent.
        id("type"): Text = Text, required;
        /// Fields of type `number`, `int`, `bool`, `string` or `time`, followed by `?` if optional.
        data: BTreeMap<String, Text> = Map(&Expression), title("map of types");
        /// The updates that the event applies, in order.
        updates: Vec<Update> = List(&Object(&UPDATE));
    }

    /// One change and its parameters.
    UPDATE: Update, label("an update"), including(&[&UPDATE_OPERATIONS, &UPDATE_PARAMETERS]) => finish_update {
        /// The tag to change. Every change but `own` and `disown` needs one.
        tag: Option<Text> = Text, title("tag"), names("tags");
        changes: BTreeMap<String, Text>;
        terms: BTreeMap<String, Text>;
        /// With `crosses`: the thresholds, in rising order.
        at: Vec<Text> = List(&Expression), title("list of numbers");
        /// The change happens only when this holds. May read `data.*` and `event.time`.
        when: Option<Text> = Expression, title("rule");
        #[serde(rename = "place")]
        position: Located<()>;
    }

    WEB: Web {
        /// Event types that web pages may send, with all that these events update.
        events: Vec<Text> = List(&Expression), title("list of event types"), names("events");
        /// Tags that web pages may set and unset.
        tags: Vec<Text> = List(&Expression), title("list of tags"), names("tags");
    }

    LIFECYCLE: LifeCycle {
        /// An `enum` tag that holds the stage.
        tag: Text = Text, required, title("tag"), names("tags");
        /// The stages: values of the tag, the first one first. 1 to 64.
        stages: Vec<Text> = List(&Expression), title("list of texts");
        /// Transitions between stages. The first one that matches is taken.
        moves: Vec<Move> = List(&Object(&LIFECYCLE_MOVE));
        /// When the daily round starts, in the tenant's zone. It makes the moves that depend on time, and counts the stages.
        daily: Option<Text> as omitted = Text, title("time of day"), since(ClusterVersion::V7) => "06:00";
    }

    /// A transition between stages. It needs `on`, `when` or both.
    LIFECYCLE_MOVE: Move, label("a move") {
        /// A stage, a list of stages, or `any`.
        from: Vec<Text> = Either(&Text, &List(&Expression)), required, title("text or list");
        /// The new stage.
        to: Text = Text, required;
        /// Only with an event of this type.
        on: Option<Text> = Text, title("event type"), names("events");
        /// Only when this holds. With `on`, it may read `data.*`.
        when: Option<Text> = Expression, title("rule");
    }

    /// A reason for a call. Since `ClusterVersion::V6`.
    CALL_REASON: CallReason, named("call reason") {
        /// The value of `c.reason` in the decisions of such a call.
        id: Text = Text, required;
        /// The button on the agent's page.
        title: Text = Text, required;
        /// An event without data that a click sends. Agents can send no other.
        event: Option<Text> = Text, names("events");
    }

    /// A geofence.
    FENCE: Fence, named("fence") {
        /// Its name in tags.
        id: Text = Text, required;
        /// Degrees north.
        lat: Located<f64> = Number, required;
        /// Degrees east.
        lon: Located<f64> = Number, required;
        /// Radius in metres.
        radius_m: Located<f64> = Number, required;
        /// Such as `shops`. Updates name it in `fences`.
        group: Option<Text> = Text;
    }

    /// An audience. It needs `match` or `list`.
    AUDIENCE: Audience, named("audience") {
        /// Its name in `in_audience('ID')`: letters, digits, `_`, `-` and `.`.
        id: Text = Text, required;
        /// The membership rule. It may name other audiences.
        matches("match"): Option<Text> = Expression, title("rule");
        /// Its members are loaded by `rapport import audience`.
        list: bool = Flag => false;
        /// Its name on pages. Default: the id.
        title: Option<Text> as omitted = Text;
        /// The console no longer lists it as a choice. Rules that name it keep working.
        archived: Option<Located<bool>> as omitted = Flag => false;
    }
}

keys! {
    UPDATE_OPERATIONS {
        /// The tag gets this value, unless a newer one is known.
        "set" = Expression, title("formula");
        /// The same as `set`.
        "last" = Expression, title("formula");
        /// Adds to the number.
        "add" = Expression, title("formula");
        /// Subtracts from the number, down to zero.
        "take" = Expression, title("formula");
        /// The largest amount, ever or over `window`, or the latest time ever.
        "max" = Expression, title("formula");
        /// The smallest amount, ever or over `window`, or the earliest time ever.
        "min" = Expression, title("formula");
        /// Counts events: ever, or over `window`, `days`, `per`, `month` or `months`.
        "count" = Expression, title("`true`");
        /// Adds up amounts: ever, or over `window`, `days`, `per`, `month` or `months`.
        "sum" = Expression, title("formula");
        /// The mean amount over `window`.
        "avg" = Expression, title("formula");
        /// An exponentially decaying sum.
        "ewma" = Expression, title("formula");
        /// Counts different values, ever or over `window`. Exact up to 128, then within about 7 %.
        "distinct" = Expression, title("formula");
        /// The highest threshold of `at` that the sum of these amounts has passed in the period `per`.
        "crosses" = Expression, title("formula");
        /// Counts events that come `within` some time of an event of this other type, over `window`.
        "near" = Expression, title("event type"), names("events");
        /// The customer has been in one geofence for this long.
        "dwell" = Expression, title("duration");
        /// The tag loses its value. An older value that arrives later does not come back.
        "unset" = Expression, title("`true`");
        /// The customer now owns the product with this name.
        "own" = Expression, title("formula");
        /// The customer no longer owns the product.
        "disown" = Expression, title("formula");
        /// The median amount over `window`.
        "median" = Expression, title("formula"), since(ClusterVersion::V7);
        /// The most frequent value over `window`. Of equally frequent ones, the latest.
        "most" = Expression, title("formula"), since(ClusterVersion::V7);
        /// The median number of days from one day with such events to the next, over `window`.
        "gap" = Expression, title("`true`"), since(ClusterVersion::V7);
    }

    UPDATE_PARAMETERS {
        /// Length of the sliding window.
        "window" = Expression, title("duration");
        /// With `ewma`: the time in which the sum halves.
        "half_life" = Expression, title("duration");
        /// With `sum` and `count`: one billing month. 0 is the present one, 1 the last complete one, up to 24.
        "month" = Expression, title("whole number");
        /// With `sum` and `count`: the mean of this many complete billing months, 1 to 24, or of as many as there were.
        "months" = Expression, title("whole number");
        /// With `sum`, `count` and `crosses`: the sum resets each `day`, `week`, `month` (billing month) or `quarter`, in the customer's zone.
        "per" = Expression, title("unit of time");
        /// With `crosses`: the thresholds are percent of this number. Default: they are amounts.
        "of" = Expression, title("formula");
        /// With `near`: the longest time between the two events, whichever comes first.
        "within" = Expression, title("duration");
        /// With `near`: both events must agree in this, such as `data.cell`.
        "on" = Expression, title("formula");
        /// With `dwell`: degrees north.
        "lat" = Expression, title("formula");
        /// With `dwell`: degrees east.
        "lon" = Expression, title("formula");
        /// With `dwell`: only geofences of this group.
        "fences" = Expression, title("group");
        /// With `sum` and `count`: this many complete days before today in the customer's zone, 1 to 92.
        "days" = Expression, title("whole number"), since(ClusterVersion::V7);
    }
}

fn finish_tag(tag: &mut Tag, _: &mut Fields<'_>) -> Option<()> {
    tag.translations.take_if(|translations| translations.is_empty());
    Some(())
}

fn finish_update(update: &mut Update, fields: &mut Fields<'_>) -> Option<()> {
    update.changes = fields.texts_of(&UPDATE_OPERATIONS);
    update.terms = fields.texts_of(&UPDATE_PARAMETERS);
    Some(())
}
