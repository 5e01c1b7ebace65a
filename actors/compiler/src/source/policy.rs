//! The keys of the contact policy: caps, suppressions, times and weights.

use super::declare::{keys, maps};
use super::fields::Fields;
use super::{Located, Text};

maps! {
    /// A frequency cap.
    CAP: Cap, named("cap") => finish_cap {
        /// Its name.
        id: Text = Text, required;
        /// Which contacts count, such as `c.purpose == 'marketing'`.
        matches("match"): Text = Expression, required, title("rule");
        /// Whose contacts are counted together: those of a `customer`, of each `line` apart, of all customers (`offer_total`), or of customers who
        /// share an address, an account or a home: `{tag: t.<tag>}`.
        ("subject") = Either(&Text, &Object(&CAP_SUBJECT)), title("text or map") => "customer";
        subject: Option<Text>;
        /// Maximum number of contacts.
        limit: Located<i64> = Int, required;
        /// The time window. Only an `offer_total` or a cap on acceptances may omit it, and then never resets.
        ("window") = Object(&CAP_WINDOW);
        calendar: Option<Text>;
        rolling: Option<Text>;
        /// `reserved` counts outbound contacts. `shown` also counts inbound impressions. `accepted` counts
        /// acceptances, and is for `offer_total` and shared caps.
        counts: Option<Text> = OneOf(&["reserved", "shown", "accepted"]) => "reserved";
        /// Reserves the last contact for an offer whose priority is at least this.
        reserve: Option<Located<f64>> = Number;
    }

    /// A suppression.
    SUPPRESS: Suppress, label("a suppression") {
        /// The response. `shown` counts first places without a click or a response.
        on: Text = OneOf(&["rejected", "ignored", "clicked", "accepted", "shown"]), required;
        /// Only responses given by this party. Default: either.
        by: Option<Text> = OneOf(&["customer", "agent"]);
        /// After this many of them, 1 to 256.
        count: Option<Located<i64>> = Int => 1;
        /// The window in which responses are counted, 366 days at most. Default: unlimited.
        within: Option<Text> = Text, title("duration");
        /// Which offers are suppressed. `partner` means those of the same owner, unless that is `own`.
        scope: Text = OneOf(&["offer", "family", "group", "partner", "all"]), required;
        /// Where it is suppressed. Default: everywhere.
        channels: Vec<Text> = List(&Expression), title("list of channels"), names("channels");
        /// For how long: a duration, or `forever`.
        then: Text = Text, required, title("duration");
        /// Only responses to these offers, such as `c.family != 'bundle'`. It reads only the offer's fields. Default: all.
        matches("match"): Option<Text> as omitted = Expression, title("rule");
    }

    /// Quiet hours. They need `local` or `holidays`.
    QUIET_HOURS: QuietHours, label("quiet hours") {
        /// The contacts that they apply to.
        matches("match"): Text = Expression, required, title("rule");
        /// Hours of the day, such as `"21:00-08:00"`.
        local: Vec<Text> = List(&Expression), title("list of hours");
        /// Days on which they begin: `mon` to `sun`. Default: every day.
        days: Vec<Text> = List(&OneOf(&["mon", "tue", "wed", "thu", "fri", "sat", "sun"])), title("list of days");
        /// Dates that are quiet all day.
        holidays: Vec<Text> = List(&Expression), title("list of dates");
        /// `defer` decides again when they end, `drop` sends nothing, `switch_channel` tries the next channel.
        on_hit: Option<Text> = OneOf(&["defer", "drop", "switch_channel"]) => "defer";
        /// How long a deferred contact may wait.
        expire: Option<Text> = Text, title("duration") => "24h";
    }

    BEST_HOUR: BestHour {
        /// Which messages it applies to.
        matches("match"): Text = Expression, required, title("rule");
        /// Opened, clicked or accepted messages that must be known before the customer's own hour counts.
        looks_min: Option<Located<i64>> = Int => 5;
        /// Longest wait, 24h at most.
        within: Option<Text> = Text, title("duration") => "24h";
        /// Hour for all others, 0 to 23. Default: their messages are sent immediately.
        otherwise: Option<Located<i64>> = Int;
    }

    /// A campaign period.
    CALENDAR: CalendarEntry, named("calendar entry") {
        /// Offers name it in `campaign`.
        id: Text = Text, required;
        /// The customers it applies to. Default: everybody.
        segment: Option<Text> = Expression, title("rule");
        /// First day or moment.
        from: Text = Text, required, title("date");
        /// Last day (inclusive), or the time at which it ends.
        to: Text = Text, required, title("date");
        /// All other marketing is suppressed for these customers.
        exclusive: bool = Flag => false;
    }

    OFF_LIMITS: OffLimits {
        /// Contacts after which Rapport's marketing is suppressed. May read only the contact's own fields.
        matches("match"): Option<Text> = Expression, title("rule") => "c.kind == 'external'";
        /// How long marketing is suppressed after such a contact.
        lasts("for"): Text = Text, required, title("duration");
        /// How long other tools are asked to wait after a contact by Rapport. Default: as long as `for`.
        engaged_for: Option<Text> = Text, title("duration");
    }

    /// A pause.
    PAUSE: Pause, named("pause") {
        /// Its name.
        id: Text = Text, required;
        /// It lasts while this holds.
        when: Text = Expression, required, title("rule");
        /// What is suspended. Default: everything but `service` and `regulatory`.
        purposes: Vec<Text> = List(&Expression), title("list of purposes");
    }

    /// A weight for some offers. The weights of an offer add up.
    CONTEXT_WEIGHT: ContextWeight, label("a context weight") => finish_context_weight {
        /// The condition under which it applies.
        when: Text = Expression, required, title("rule");
        /// Only offers of this group.
        group: Option<Text> = Text;
        /// Only offers of this family.
        family: Option<Text> = Text;
        /// Only this offer.
        offer: Option<Text> = Text;
        /// Percent on top of the priority; below 0 it lowers it. Required without `first`.
        weight: Located<f64> = Number;
        /// Ranks these offers ahead of all others, except a pinned one.
        first: Option<Located<bool>> as omitted = Flag => false;
    }

    BLOCKLIST: Blocklist, named("blocklist") {
        /// Its name.
        id: Text = Text, required;
        /// The kind of its addresses.
        kind: Text = OneOf(&["phone", "email"]), required;
        /// With `phone`: the ISO 3166 country of national numbers, such as `DE`.
        country: Option<Text> = Text;
        /// The channels that it applies to. Each needs `to`.
        channels: Vec<Text> = List(&Text), required_later, names("channels");
        /// The purposes that it applies to. Default: all that need consent.
        purposes: Vec<Text> = List(&Text);
        /// Marketing on its channels waits while the last import is older than this. Default: the list never expires.
        max_age: Option<Text> = Text, title("duration");
    }
}

keys! {
    CAP_SUBJECT {
        "tag" = Text, required, names("tags");
    }

    CAP_WINDOW {
        /// A calendar unit in the customer's zone; for several customers, in the tenant's.
        "calendar" = OneOf(&["day", "week", "month", "quarter"]);
        /// A rolling window. Not for `offer_total`.
        "rolling" = Text, title("duration");
    }

    PURPOSE {
        /// The lawful basis for customers who have neither consented nor objected.
        "default_basis" = OneOf(&["legitimate_interest", "contract", "legal_obligation", "vital_interests", "public_task"]), required;
    }
}

/// The prefix of a cap subject that names a tag.
pub(crate) const SHARED_TAG_PREFIX: &str = "t.";

/// The subject `{tag: household}` becomes `t.household`.
fn finish_cap(cap: &mut Cap, fields: &mut Fields<'_>) -> Option<()> {
    cap.subject = if fields.is_map("subject") {
        let [tag] = fields.flatten("subject");
        tag.map(|tag| {
            let id = tag.value.strip_prefix(SHARED_TAG_PREFIX).unwrap_or(&tag.value);
            Text { value: format!("{SHARED_TAG_PREFIX}{id}"), at: tag.at }
        })
    } else {
        fields.text("subject")
    };

    [cap.calendar, cap.rolling] = fields.flatten("window");
    // A global cap needs no window; the compiler reports the caps that do.
    if cap.subject.is_none() && !fields.is_map("window") {
        fields.report_missing("window");
    }
    Some(())
}

fn finish_context_weight(weight: &mut ContextWeight, fields: &mut Fields<'_>) -> Option<()> {
    let is_first = weight.first.as_ref().is_some_and(|first| first.value);
    if !is_first && fields.node("weight").is_none() {
        fields.report_missing("weight");
    }
    (is_first || weight.weight.is_written()).then_some(())
}
