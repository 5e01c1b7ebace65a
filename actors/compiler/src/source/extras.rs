//! The optional keys of an offer, and the sections that belong to them.

use super::catalogues::Membership;
use super::declare::maps;
use super::orders::{ORDER_TEXT, OrderText};
use super::{Located, Text};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use std::collections::BTreeMap;

maps! {
    /// The rarely used keys of an offer.
    EXTRAS: Extras {
        /// The customer owns all of these.
        requires: Vec<Text> = List(&Expression), title("list of offers"), names("offers");
        /// The customer owns none of these, and no list holds both.
        excludes: Vec<Text> = List(&Expression), title("list of offers"), names("offers");
        /// The customer owns one of these, or accepted one.
        follows: Vec<Text> = List(&Expression), title("list of offers"), names("offers");
        /// The parts of a bundle. Owning a part excludes the bundle, and vice versa.
        components: Vec<Text> = List(&Expression), title("list of offers"), names("offers");
        /// The included volume, in the unit of the `fit` rule.
        volume: Option<Located<f64>> = Number;
        /// The offer is available near this place only.
        place: Option<Box<Place>> = Object(&PLACE);
        /// When the offer is available. Default: at any hour.
        hours: Vec<OpenHours> = List(&Object(&HOURS));
        /// Limits the offer to a time after something happened.
        trigger: Option<Box<Trigger>> = Object(&TRIGGER);
        /// What the partner pays for a lead, which is a customer's first acceptance. The offer is then withheld from them; see `repeat_after`.
        partner_pays: Option<Located<f64>> = Number;
        /// The playbook is not applied when the rules leave fewer customers than this.
        audience_min: Option<Located<i64>> = Int => 0;
        /// Alternative texts for some customers. The most specific matching variant is used.
        variants: Vec<Variant> = List(&Object(&VARIANT));
        /// The entry of `price_plans` that personalises it.
        price_plan: Option<Text> as omitted = Text;
        /// Only customers whose journey offers it get the offer, and from a campaign only if that names it.
        journey_only: Option<Located<bool>> as omitted = Flag => false;
        /// Its entry in `use_cases`.
        use_case: Option<Text> as omitted = Text;
        /// The response window, 90 days at most: `14d`, or `{default: 14d, app: 24h}`. Default: 14 days for outbound messages, 24 hours
        /// for inbound impressions.
        answer_within: BTreeMap<String, Text> as omitted = Either(&Text, &Map(&Text)), title("duration or map by channel"), keyed_by("channels");
        /// The order that an acceptance places.
        order: Option<Text> as omitted = Text, title("order"), names("orders");
        /// The cost of an acceptance, for [figures](../results.md#figures-over-time).
        cost: Option<Located<f64>> as omitted = Number;
        /// Events accept the offer in place of a reply.
        accepted_by: Option<Box<AcceptedBy>> as omitted = Object(&ACCEPTED_BY);
        /// Only campaigns that name the offer send it.
        campaign_only: Option<Located<bool>> as omitted = Flag => false;
        /// `false`: buying it is no feature, reason or segment condition. The same holds if its rules read a private tag.
        learn: Option<Located<bool>> as omitted = Flag => true;
        /// Replaces `on_done` of the order that fulfils an acceptance.
        on_done: Option<Box<OrderText>> as omitted = Object(&ORDER_TEXT);
        /// Replaces its `on_failed`.
        on_failed: Option<Box<OrderText>> as omitted = Object(&ORDER_TEXT);
        /// Its [goal](../results.md#goals): an entry of `outcomes`, or `accepted`.
        outcome: Option<Text> as omitted = Text;
        /// How long a sale [makes an owner](../holdings.md#sales): a duration, or `forever`. Owners can't buy it again.
        lasts: Option<Text> as omitted = Text, title("duration") => "0s";
        catalogue: Option<Membership> as omitted;
        /// `family`: it [takes the place](#plans-that-replace-each-other) of the product of its family that the customer owns, and is worth only the difference.
        replaces: Option<Text> as omitted = OneOf(&["family", "nothing"]), since(ClusterVersion::V6) => "nothing";
        /// With `partner_pays`: a customer who has accepted gets the offer again after this long, as a new lead. Default: never.
        repeat_after: Option<Text> as omitted = Text, title("duration"), since(ClusterVersion::V7);
        /// The [time that `price` pays for](#prices-by-the-month): `day`, `week`, `month`, `year`, or a duration such as `28d`.
        period: Option<Text> as omitted = Text, title("period"), since(ClusterVersion::V7);
        /// Its [own figures](#specs), such as `{mb: 500, minutes: 100}`.
        specs: BTreeMap<String, Located<f64>> as omitted = Map(&Number), title("map of numbers"), since(ClusterVersion::V7);
    }

    ACCEPTED_BY: AcceptedBy {
        /// The event type that counts.
        event: Text = Text, required, names("events");
        /// Which of these events count. It may read `data.*`.
        when: Option<Text> = Expression, title("rule");
        /// What each event adds, such as `data.amount`. A negative amount is a reversal. Default: each event adds 1.
        sum: Option<Text> = Expression, title("formula");
        /// The target of the sum, frozen when the offer is presented. Default: one event is enough.
        at_least: Option<Text> = Expression, title("formula");
        /// How long after delivery events count, 90 days at most. It replaces `answer_within`.
        within: Text = Text, required, title("duration");
        /// An event type that takes its amount back. `when` and `sum` read it too.
        reversed_by: Option<Text> = Text, names("events");
        /// Placed once when reversals take an accepted sum below its target.
        on_reversal: Option<Text> = Text, title("order"), names("orders");
        /// What reaching the target [earns](#rewards), frozen with it. It may read `c.target`.
        reward: Option<Text> as omitted = Expression, title("formula"), since(ClusterVersion::V7);
    }

    PLACE: Place {
        /// Degrees north.
        lat: Located<f64> = Number, required;
        /// Degrees east.
        lon: Located<f64> = Number, required;
        /// Greatest distance from the place, in metres.
        within_m: Located<f64> = Number, required;
        /// Time zone of `hours`. Default: the tenant's.
        zone: Option<Text> = Text;
    }

    /// Opening hours.
    HOURS: OpenHours, label("hours") {
        /// Hours of the day, such as `"10:00-20:00"`.
        local: Vec<Text> = List(&Expression), title("list of hours");
        /// `mon` to `sun`. Default: every day.
        days: Vec<Text> = List(&OneOf(&["mon", "tue", "wed", "thu", "fri", "sat", "sun"])), title("list of days");
        /// Dates on which it is closed.
        holidays: Vec<Text> = List(&Expression), title("list of dates");
        #[serde(rename = "place")]
        position: Located<()>;
    }

    TRIGGER: Trigger {
        /// When it happened: `t.<tag>` of type `time`, or `c.<field>`.
        at: Text = Text, required;
        /// How long the offer is available after that.
        lives: Text = Text, required, title("duration");
    }

    /// Texts for a language, a tone, or both.
    VARIANT: Variant, label("a variant") {
        /// For customers with this language.
        language: Option<Text> = Text;
        /// For customers with this tone.
        tone: Option<Text> = Text;
        /// Default: the offer's.
        title: Option<Text> = Text;
        /// As `content` of the offer.
        content: BTreeMap<String, Located<Value>> = Map(&Any), title("map by channel"), keyed_by("channels");
        #[serde(rename = "place")]
        position: Located<()>;
    }

    /// A rule about volumes.
    FIT: Fit, label("a fit rule") {
        /// What the customer uses, in the unit of the offers' `volume`. When it is missing, the offer is not shown.
        usage: Text = Expression, required, title("formula");
        /// The volume is at least this many times the usage.
        min: Option<Located<f64>> = Number => 0;
        /// The volume is at most this many times the usage.
        max: Option<Located<f64>> = Number => 1.5;
        /// Only for offers of this family.
        family: Option<Text> = Text;
        /// Only for offers of this group.
        group: Option<Text> = Text;
        /// Compares this one of the offers' `specs` in place of their `volume`.
        spec: Option<Text> as omitted = Text, since(ClusterVersion::V7);
    }

    /// A partner.
    PARTNER: Partner, named("partner") {
        /// Offers name it in `owner: partner:ID`.
        id: Text = Text, required;
        /// The only tags that its rules, formulas, affinities and texts may read.
        tags: Vec<Text> = List(&Expression), title("list of tags"), names("tags");
        /// `audience_min` of all its offers.
        audience_min: Option<Located<i64>> = Int => 0;
    }

    LANGUAGES: Languages {
        /// A tag with the customer's language. `language` in the request's context takes precedence.
        tag: Option<Text> = Text, title("tag"), names("tags");
        /// A tag with the customer's tone, such as `casual`.
        tone_tag: Option<Text> = Text, title("tag"), names("tags");
        /// Built-in phrases and formats, by language, or under `default` for all others.
        words: BTreeMap<String, LocaleSettings> = Map(&Object(&WORDS)), title("map by language");
        /// The language of untranslated texts, for their numbers and dates.
        default: Option<Text> as omitted = Text => "en";
        /// How numbers without a filter are written: as in English, or as in the text's language.
        separators: Option<Text> as omitted = OneOf(&["english", "locale"]) => "locale";
    }

    /// The built-in phrases and formats of a language.
    WORDS: LocaleSettings {
        /// Precedes the reasons in a script.
        why_this: Option<Text> = Text => "Why this:";
        /// In a script, precedes the channel and time at which the offer was already presented.
        presented_before("told_before"): Option<Text> = Text => "Already told:";
        /// How `true` is written.
        yes: Option<Text> = Text => "yes";
        /// How `false` is written.
        no: Option<Text> = Text => "no";
        /// Thousands separator.
        thousands: Option<Text> = Text => ",";
        /// Decimal separator.
        decimal: Option<Text> = Text => ".";
        /// The format of the `date` filter.
        date: Option<Text> as omitted = Text;
        /// The format of the `money` filter, with `#` for the amount.
        money: Option<Text> as omitted = Text;
        /// The reason that cites a purchase. `{{ product }}` is the offer's title.
        because_bought: Option<Text> as omitted = Text => "Because you bought {{ product }}";
        /// The word that joins the last two reasons of a script, so that they form a sentence. Without it, semicolons separate them.
        and: Option<Text> as omitted = Text;
    }
}
