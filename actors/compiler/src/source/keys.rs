//! Every key of a playbook, declared once: the reader checks files against this, and `playbooks/schema.json` is generated from it.
//!
//! The comment on a key is its description in editors and in `docs/reference/playbook/README.md`. After a change, rewrite both:
//!
//! ```text
//! RAPPORT_WRITE_SCHEMA=1 cargo test -p compiler schema
//! RAPPORT_WRITE_PLAYBOOK_PAGE=1 cargo test -p ops key_tables
//! ```

use super::shape::Shape::{
    Any, Either, Expression, Flag, Int, List, Map, Number, Object, OneOf, OpenObject, Range, Text,
};
use super::shape::{Key, Keys};
use playbook::base::version::ClusterVersion;

/// `"key": shape, options => default as JSON;` where the options are methods of [`Key`].
macro_rules! keys {
    ($($(#[doc = $about:literal])* $name:ident {
        $($(#[doc = $doc:literal])* $(#[cfg($cfg:meta)])? $key:literal: $shape:expr $(, $option:ident $(($argument:expr))?)* $(=> $default:tt)?;)*
    })*) => {$(
        pub(super) static $name: Keys = Keys {
            description: concat!($($about),*),
            keys: &[$($(#[cfg($cfg)])? Key::new($key, $shape, concat!($($doc),*))$(.$option($($argument)?))*$(.default(stringify!($default)))?),*],
        };
    )*};
}

keys! {
    /// A file of a playbook. A playbook is a directory of such files; sections that are lists may be spread over files.
    PLAYBOOK {
        /// The company, its time zone and currency, and the tags with a special meaning.
        "tenant": Object(&TENANT);
        /// The KPI that decisions optimise.
        "kpi": Object(&KPI);
        /// Customer attributes.
        "tags": List(&Object(&TAG));
        /// Kinds of ids that are normalised, so that different spellings match.
        "aliases": List(&Object(&ALIAS));
        /// Events that are accepted, and the tags that they change.
        "events": List(&Object(&EVENT));
        /// Kafka topics and folders from which events are read.
        "sources": List(&Object(&SOURCE));
        /// Everything that a token of the role `web` may write.
        "web": Object(&WEB);
        /// Customer lifecycle stages and the transitions between them.
        "lifecycle": Object(&LIFECYCLE);
        /// Geofences, which the update `dwell` uses to detect presence.
        "fences": List(&Object(&FENCE));
        /// Named sets of customers, from a rule or an imported list. Rules read them by `in_audience('ID')`.
        "audiences": List(&Object(&AUDIENCE));
        /// The offer catalogue: offers, service messages and surveys.
        "offers": List(&Object(&OFFER));
        /// Tables of offers, and the defaults of offers that come over TMF620.
        "catalogues": List(&Object(&CATALOGUE)), since(ClusterVersion::V4);
        /// Texts that several offers and journeys share.
        "texts": List(&OpenObject(&SHARED_TEXT));
        /// HTML frames for e-mails.
        "layouts": List(&Object(&LAYOUT));
        /// Personalised plans, with volume and price computed by formula.
        "price_plans": List(&Object(&PRICE_PLAN));
        /// Which volumes suit a customer's usage. The first entry that matches an offer applies.
        "fit": List(&Object(&FIT));
        /// Groups of offers that are rolled out together: draft, pilot, then full scale.
        "use_cases": List(&Object(&USE_CASE));
        /// Partners, and what their offers may read. Once one is declared, all have to be.
        "partners": List(&Object(&PARTNER));
        /// Frequency caps.
        "caps": List(&Object(&CAP));
        /// Suppression of offers after a response, or after no response.
        "suppress": List(&Object(&SUPPRESS));
        /// Times at which customers are not contacted, in their local time.
        "quiet_hours": List(&Object(&QUIET_HOURS));
        /// Send-time optimisation: messages wait for the hour at which the customer usually engages.
        "best_hour": Object(&BEST_HOUR);
        /// Periods reserved for a campaign.
        "calendar": List(&Object(&CALENDAR));
        /// Keeps Rapport's marketing and other tools' campaigns from overlapping.
        "off_limits": Object(&OFF_LIMITS);
        /// Conditions that suspend selling, such as an open complaint.
        "pauses": List(&Object(&PAUSE));
        /// Weights that boost offers in some contexts, such as in a shop.
        "context_weights": List(&Object(&CONTEXT_WEIGHT));
        /// The [edition](README.md#editions), which selects defaults and how strictly the playbook is validated.
        "edition": Int, min(1), max(3), since(ClusterVersion::V2) => 1;
        /// Maximum number of offers of one family in a list.
        "family_max": Int => 3;
        /// How many people besides its author must approve the next playbook.
        "approvals": Int, min(0), max(5) => 0;
        /// How many people besides its authors must [approve a campaign](../../how-to/run-a-campaign.md#require-approval).
        "campaign_approvals": Int, min(0), max(5), since(ClusterVersion::V2) => 0;
        /// Has no effect.
        #[cfg(feature = "test-util")]
        "test_release": Int, since(ClusterVersion::TEST);
        /// Exploration: the share of decisions that try an offer other than the best one. Default: 10 %.
        "explore": Object(&EXPLORE);
        /// How responses update the offers' priors.
        "learning": Object(&LEARNING);
        /// Models that were trained elsewhere, as `rapport learning import` writes them.
        "models": List(&Object(&MODEL));
        /// Control groups: customers who get no marketing, to measure its incremental effect.
        "holdouts": List(&Object(&HOLDOUT));
        /// A/B tests with two or more arms.
        "experiments": List(&Object(&EXPERIMENT));
        /// Events that count as results, such as conversions, in reports.
        "outcomes": List(&Object(&OUTCOME));
        /// Customer groups by which reports are broken down, 20 at most.
        "segments": List(&Object(&SEGMENT));
        /// Multi-step customer journeys.
        "journeys": List(&Object(&JOURNEY));
        /// How customers are reached.
        "channels": Map(&Object(&CHANNEL)), title("map by channel");
        /// Lists of addresses that must not be contacted, such as a national do-not-disturb register.
        "blocklists": List(&Object(&BLOCKLIST));
        /// For opt-out markets: purposes that are permitted until the customer objects.
        "purposes": Map(&Object(&PURPOSE)), title("map by purpose");
        /// How billing is notified, in order, of issued and cancelled price plans. Default: billing queries the API.
        "billing": Object(&BILLING);
        /// Systems that receive the outbound event log ([facts](../../how-to/export-facts.md)) in order.
        "feeds": List(&Object(&FEED));
        /// Fulfilment requests to other systems.
        "orders": List(&Object(&ORDER));
        /// Pools of single-use voucher codes.
        "vouchers": List(&Object(&VOUCHER));
        /// Which channel `preferred` stands for.
        "preferred_channel": Object(&PREFERRED_CHANNEL);
        /// Keywords in customers' replies, by language.
        "replies": Map(&Object(&REPLIES)), title("map by language");
        /// Language and tone of texts.
        "languages": Object(&LANGUAGES);
    }

    TENANT {
        /// The company's name, for the unsubscribe page.
        "name": Text, since(ClusterVersion::V2);
        /// The ISO 3166 country of national phone numbers, where neither `aliases` nor a blocklist gives one.
        "country": Text, since(ClusterVersion::V2);
        /// The default IANA time zone, such as `Europe/Berlin`.
        "zone": Text => "UTC";
        /// The zone of imported dates and times without an offset, unless their mapping names one. In edition 2 it defaults to `zone`.
        "import_zone": Text, since(ClusterVersion::V2) => "UTC";
        /// ISO 4217 code of all prices.
        "currency": Text => "EUR";
        /// A `string` tag with the customer's own time zone: `Asia/Tokyo`, `Tokyo Standard Time` or `+09:00`. Other values are refused.
        "zone_tag": Text, title("tag");
        /// An `int` tag with the first day of the customer's billing month, otherwise the 1st.
        "bill_day_tag": Text, title("tag");
        /// The tag with the phone number. It only prefills the console's forms; a channel reads its own `to`.
        "phone_tag": Text, title("tag"), since(ClusterVersion::V2);
        /// The same for the e-mail address.
        "email_tag": Text, title("tag"), since(ClusterVersion::V2);
        /// The public URL of short links and unsubscribe links. The node option takes precedence, and staging uses only that.
        "links_url": Text, since(ClusterVersion::V2);
    }

    KPI {
        /// A key of the offers' `value`, such as `clv`. Offers are ranked by its formulas.
        "active": Text, required => "clv";
    }

    /// A tag.
    TAG {
        /// Letters, digits and `_`, a letter first. Rules write `t.<id>`.
        "id": Text, required;
        /// Type of its values.
        "type": OneOf(&["int", "number", "bool", "enum", "string", "time"]), required;
        /// The values of an `enum`.
        "values": List(&Expression), title("list of texts");
        /// A value older than this counts as missing.
        "max_age": Text, title("duration");
        /// The bounds of an `int` or `number`.
        "range": Range, title("two numbers");
        /// The group that it is listed under.
        "group": Text;
        /// The team that owns it.
        "owner_team": Text;
        /// Lawful basis (GDPR, article 6). Without one, consent to `profiling` covers the tag. Rules read no tag without this consent,
        /// whatever the basis.
        "basis": OneOf(&["consent", "contract", "legal_obligation", "vital_interests", "public_task", "legitimate_interest"]);
        /// With `basis: consent`: the purpose that the customer has to consent to.
        "consent": Text, title("purpose");
        /// Only offers of these purposes may read the tag. Default: all offers.
        "purposes": List(&Expression), title("list of purposes");
        /// Rules may read the tag. Texts, scripts and reasons never name it.
        "private": Flag => false;
        /// Placeholders and the choice of language read it without consent to profiling. Not for private, derived or model tags.
        "personalises": Flag, since(ClusterVersion::V3) => false;
        /// `false`: no model reads it, and no training set has it. Rules and affinities still do.
        "learn": Flag => true;
        /// An amount in the tenant's currency, written as 58.70.
        "money": Flag => false;
        /// Its display name. Default: the id with spaces for `_`.
        "text": Text;
        /// The reason shown to agents, with `{{ value }}`: "you use {{ value }} MB".
        "reason": Text;
        /// `text` and `reason` in other languages.
        "translations": Map(&Object(&TAG_TRANSLATION)), title("map by language");
    }

    /// A tag's texts in another language.
    TAG_TRANSLATION {
        /// As `text` of the tag.
        "text": Text;
        /// As `reason` of the tag.
        "reason": Text;
    }

    /// A kind of identifier.
    ALIAS {
        /// The kind of identifier.
        "kind": OneOf(&["email", "phone"]), required;
        /// With `phone`: the ISO 3166 country of national numbers, such as `DE`.
        "country": Text;
    }

    /// A type of event.
    EVENT {
        /// The `type` of the CloudEvent.
        "type": Text, required;
        /// Fields of type `number`, `int`, `bool`, `string` or `time`, followed by `?` if optional.
        "data": Map(&Expression), title("map of types");
        /// The updates that the event applies, in order.
        "updates": List(&Object(&UPDATE));
    }

    /// One change and its parameters.
    UPDATE {
        /// The tag to change. Every change but `own` and `disown` needs one.
        "tag": Text, title("tag");
        /// The tag gets this value, unless a newer one is known.
        "set": Expression, title("formula");
        /// The same as `set`.
        "last": Expression, title("formula");
        /// Adds to the number.
        "add": Expression, title("formula");
        /// Subtracts from the number, down to zero.
        "take": Expression, title("formula");
        /// The largest amount, ever or over `window`.
        "max": Expression, title("formula");
        /// The smallest amount, ever or over `window`.
        "min": Expression, title("formula");
        /// Counts events: ever, or over `window`, `per`, `month` or `months`.
        "count": Expression, title("`true`");
        /// Adds up amounts: ever, or over `window`, `per`, `month` or `months`.
        "sum": Expression, title("formula");
        /// The mean amount over `window`.
        "avg": Expression, title("formula");
        /// An exponentially decaying sum.
        "ewma": Expression, title("formula");
        /// Counts different values, ever or over `window`. Exact up to 128, then within about 7 %.
        "distinct": Expression, title("formula");
        /// The highest threshold of `at` that the sum of these amounts has passed in the period `per`.
        "crosses": Expression, title("formula");
        /// Counts events that come `within` some time of an event of this other type, over `window`.
        "near": Expression, title("event type");
        /// The customer has been in one geofence for this long.
        "dwell": Expression, title("duration");
        /// The tag loses its value. An older value that arrives later does not come back.
        "unset": Expression, title("`true`");
        /// The customer now owns the product with this name.
        "own": Expression, title("formula");
        /// The customer no longer owns the product.
        "disown": Expression, title("formula");
        /// Length of the sliding window.
        "window": Expression, title("duration");
        /// With `ewma`: the time in which the sum halves.
        "half_life": Expression, title("duration");
        /// With `sum` and `count`: one billing month. 0 is the present one, 1 the last complete one, up to 24.
        "month": Expression, title("whole number");
        /// With `sum` and `count`: the mean of this many complete billing months, 1 to 24, or of as many as there were.
        "months": Expression, title("whole number");
        /// With `sum`, `count` and `crosses`: the sum resets each `day`, `week`, `month` (billing month) or `quarter`, in the customer's zone.
        "per": Expression, title("unit of time");
        /// With `crosses`: the thresholds are percent of this number. Default: they are amounts.
        "of": Expression, title("formula");
        /// With `near`: the longest time between the two events, whichever comes first.
        "within": Expression, title("duration");
        /// With `near`: both events must agree in this, such as `data.cell`.
        "on": Expression, title("formula");
        /// With `dwell`: degrees north.
        "lat": Expression, title("formula");
        /// With `dwell`: degrees east.
        "lon": Expression, title("formula");
        /// With `dwell`: only geofences of this group.
        "fences": Expression, title("group");
        /// With `crosses`: the thresholds, in rising order.
        "at": List(&Expression), title("list of numbers");
        /// The change happens only when this holds. May read `data.*` and `event.time`.
        "when": Expression, title("rule");
    }

    /// A source of events.
    SOURCE {
        /// Its name.
        "id": Text, required;
        /// The kind of source.
        "kind": OneOf(&["kafka", "folder"]), required;
        /// Required with `kafka`: `host:port`, comma-separated.
        "brokers": Text;
        /// Required with `kafka`: the topic.
        "topic": Text;
        /// Required with `kafka`: the consumer group. No other system may use it.
        "group": Text;
        /// With `kafka`: the URL of a schema registry. Records are then Avro.
        "schema_registry": Text, since(ClusterVersion::V3);
        /// What the records are.
        "rows": OneOf(&["events", "tags", "consents", "aliases", "purchases"]), since(ClusterVersion::V3) => "events";
        /// Which records apply, by their fields: `data.kind == 'U'`. Others are skipped, and an unknown result rejects the record.
        "when": Expression, title("rule"), since(ClusterVersion::V3);
        /// What the fields of a record or the columns of a file mean. Default: records are CloudEvents, and columns are named like their fields.
        "mapping": Object(&RECORD_MAPPING);
        /// Whether a record for an unknown id creates a customer. An opt-out always does.
        "unknown_subjects": OneOf(&["create", "reject"]) => "create";
        /// The dead-letter topic for invalid records. Default: they are counted and logged.
        "dead_letter": Text;
        /// The SASL user name. The password is one of the node's secrets.
        "user": Text;
        /// The SASL mechanism.
        "mechanism": OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "PLAIN";
        /// With `kafka`: [login by OAuth](../../how-to/read-from-kafka.md#sasl-and-tls), with the keys of a channel's `auth`.
        "auth": Object(&HTTP_AUTH), since(ClusterVersion::V3);
        /// Whether the brokers use TLS.
        "tls": Flag => false;
        /// Required with `folder`: the folder, below the data directory or in `allowed_paths`.
        "path": Text;
        /// With `folder`: which files are read, with the wildcards `*` and `?`. It can name subfolders: `2*/*.csv`.
        "pattern": Text => "*";
        /// With `folder`: the node that reads it. Default: any node, so all have to mount it.
        "node": Text;
        /// With `folder`: how long a file has to be unchanged before it is read.
        "settle": Text, title("duration") => "5s";
        /// With `folder`: a suffix. With `.done`, `a.csv` waits for `a.csv.done`.
        "marker": Text;
        /// With `folder`: each file's last line, with `{count}` for its number of rows, and wildcards: `TRL;{count};*`.
        "trailer": Text;
        /// With `folder`: leading lines that are not rows.
        "skip_lines": Int, min(0) => 0;
        /// With `folder`: an alert fires when no file arrives for this long.
        "alert_after": Text, title("duration") => "25h";
    }

    RECORD_MAPPING {
        /// With `kafka`, instead of `columns`: a declared event type, if all records are of it; else the field that says the type.
        "type": Text, title("event type or field");
        /// With `type`: maps values of that field to event types.
        "types": Map(&Text), title("map of event types");
        /// The field or column with the customer's id. Default: the record's key, or the column `subject`.
        "customer": Text, title("field");
        /// With `type`: the field with the event's id. Default: topic, partition and offset.
        "id": Text, title("field");
        /// With `type`: the field with the time. Default: the record's time.
        "time": Text, title("field");
        /// The name of the sending system. Default: the source's id, or the topic for its events.
        "source": Text;
        /// With `type`: the field with the data, or each field of the data and where it is. Default: the whole record.
        "data": Either(&Text, &Map(&Any)), title("field, or map of fields");
        /// What each column or field becomes: `{field: NAME}`, `{tag: NAME}` or `skip`.
        "columns": Map(&Any), title("map");
        /// The same as the source's `when`, so that a mapping file can be pasted here.
        "when": Text, title("rule"), since(ClusterVersion::V4);
        /// Fields that have the same value in every row, such as `type`.
        "constants": Map(&Expression), title("map");
        /// With `folder`: `false` for files whose first line is a row.
        "header": Flag;
        /// With `header: false`: the names of the columns, in their order.
        "names": List(&Expression), title("list of texts");
        /// The IANA zone of times without an offset. Without it, `tenant.import_zone` applies, except with `type`.
        "zone": Text => "UTC";
        /// With `folder`: the character between cells. Default: detected.
        "separator": Text;
        /// With `folder`: such as `windows-1252`. Default: detected.
        "encoding": Text;
        /// With `folder`: `.` or `,`. Default: detected.
        "decimal": Text;
        /// Such as `DD.MM.YYYY`. Default: detected in a file.
        "dates": Text;
        /// Further words for true.
        "yes": List(&Expression), title("list of texts");
        /// Further words for false.
        "no": List(&Expression), title("list of texts");
    }

    LIFECYCLE {
        /// An `enum` tag that holds the stage.
        "tag": Text, required, title("tag");
        /// The stages: values of the tag, the first one first. 1 to 64.
        "stages": List(&Expression), title("list of texts");
        /// Transitions between stages. The first one that matches is taken.
        "moves": List(&Object(&LIFECYCLE_MOVE));
    }

    /// A transition between stages. It needs `on`, `when` or both.
    LIFECYCLE_MOVE {
        /// A stage, a list of stages, or `any`.
        "from": Either(&Text, &List(&Expression)), required, title("text or list");
        /// The new stage.
        "to": Text, required;
        /// Only with an event of this type.
        "on": Text, title("event type");
        /// Only when this holds. With `on`, it may read `data.*`.
        "when": Expression, title("rule");
    }

    /// A geofence.
    FENCE {
        /// Its name in tags.
        "id": Text, required;
        /// Degrees north.
        "lat": Number, required;
        /// Degrees east.
        "lon": Number, required;
        /// Radius in metres.
        "radius_m": Number, required;
        /// Such as `shops`. Updates name it in `fences`.
        "group": Text;
    }

    /// An offer, or any other message to a customer.
    CATALOGUE {
        /// Its name.
        "id": Text, required;
        /// The CSV file with its offers, relative to the playbook's directory.
        "file": Text;
        /// Instead of `file`: the offers come from a [connected catalogue](../../how-to/connect-a-catalogue.md).
        "from": OneOf(&["tmf620"]);
        /// Any keys of an offer except `id`. Texts may hold `{{ title }}`.
        "defaults": Map(&Any), title("map");
        /// Families that the playbook may name even while no offer has them.
        "families": List(&Expression), title("list of texts");
        /// The same for groups.
        "groups": List(&Expression), title("list of texts");
    }

    OFFER {
        /// Its name.
        "id": Text, required;
        /// Display name. Default: the id.
        "title": Text;
        /// `own`, or `partner:NAME`.
        "owner": Text => "own";
        /// Offers of one family replace each other, such as data plans. Default: the id.
        "family": Text;
        /// A wider grouping, for weights, levers and suppression.
        "group": Text;
        /// `nothing` hides itself and all offers that rank below it.
        "kind": OneOf(&["offer", "service", "retention", "info", "survey", "nothing"]) => "offer";
        /// Purpose of a contact. `service` and `regulatory` need no consent; nothing that sells may carry them.
        "purpose": Text => "marketing";
        /// Its entry in `calendar`.
        "campaign": Text;
        /// When the offer is available. Default: always.
        "valid": Object(&VALIDITY);
        /// In the tenant's currency.
        "price": Number;
        /// The value of an acceptance, by KPI. An offer without a value in the active KPI is worth 0.
        "value": Map(&Expression), title("map of formulas");
        /// Expected acceptance rate before any learning: under `default`, or by channel.
        "prior": Map(&Number), title("map of numbers") => {"default": 0.01};
        /// Customer attributes and purchases that change the propensity: each entry shifts the log-odds.
        "affinity": List(&Object(&AFFINITY));
        /// Percent on top of the priority. At -100 the offer comes last.
        "lever": Number => 0;
        /// Who may get the offer. All three must hold.
        "rules": Object(&RULES);
        /// Where it may be shown or sent. Default: everywhere.
        "channels": List(&Expression), title("list of channels");
        /// What is shown or sent: any fields, by channel (`app`), by placement in one (`"web:home_banner"`), or under `default`. Texts may hold
        /// `{{ t.<tag> }}` and `{{ price }}`. `{text: ID}` names an entry of `texts`.
        "content": Map(&Any), title("map by channel");
        /// The customer owns all of these.
        "requires": List(&Expression), title("list of offers");
        /// The customer owns none of these, and no list holds both.
        "excludes": List(&Expression), title("list of offers");
        /// The customer owns one of these, or accepted one.
        "follows": List(&Expression), title("list of offers");
        /// The parts of a bundle. Owning a part excludes the bundle, and vice versa.
        "components": List(&Expression), title("list of offers");
        /// The included volume, in the unit of the `fit` rule.
        "volume": Number;
        /// The offer is available near this place only.
        "place": Object(&PLACE);
        /// When the offer is available. Default: at any hour.
        "hours": List(&Object(&HOURS));
        /// Limits the offer to a time after something happened.
        "trigger": Object(&TRIGGER);
        /// What the partner pays. Shown beside the offer of a partner.
        "partner_pays": Number;
        /// The cost of an acceptance, for [figures](../results.md#figures-over-time).
        "cost": Number;
        /// The playbook is not applied when the rules leave fewer customers than this.
        "audience_min": Int => 0;
        /// Alternative texts for some customers. The most specific matching variant is used.
        "variants": List(&Object(&VARIANT));
        /// The entry of `price_plans` that personalises it.
        "price_plan": Text;
        /// Only customers whose journey offers it get the offer.
        "journey_only": Flag => false;
        /// Only campaigns that name the offer send it.
        "campaign_only": Flag, since(ClusterVersion::V2) => false;
        /// `false`: buying it is no feature, reason or segment condition. The same holds if its rules read a private tag.
        "learn": Flag, since(ClusterVersion::V3) => true;
        /// Its [goal](../results.md#goals): an entry of `outcomes`, or `accepted`.
        "outcome": Text, since(ClusterVersion::V3);
        /// Its entry in `use_cases`.
        "use_case": Text;
        /// The response window, 90 days at most: `14d`, or `{default: 14d, app: 24h}`. Default: 14 days for outbound messages, 24 hours
        /// for inbound impressions.
        "answer_within": Either(&Text, &Map(&Text)), title("duration or map by channel");
        /// The order that an acceptance places.
        "order": Text, title("order");
        /// How long a sale [makes an owner](../holdings.md#sales): a duration, or `forever`. Owners can't buy it again.
        "lasts": Text, title("duration"), since(ClusterVersion::V4) => "0s";
        /// Replaces `on_done` of the order that fulfils an acceptance.
        "on_done": Object(&ORDER_TEXT), since(ClusterVersion::V3);
        /// Replaces its `on_failed`.
        "on_failed": Object(&ORDER_TEXT), since(ClusterVersion::V3);
        /// Events accept the offer in place of a reply.
        "accepted_by": Object(&ACCEPTED_BY);
    }

    ACCEPTED_BY {
        /// The event type that counts.
        "event": Text, required;
        /// Which of these events count. It may read `data.*`.
        "when": Expression, title("rule");
        /// What each event adds, such as `data.amount`. A negative amount is a reversal. Default: each event adds 1.
        "sum": Expression, title("formula");
        /// The target of the sum, frozen when the offer is presented. Default: one event is enough.
        "at_least": Expression, title("formula");
        /// How long after delivery events count, 90 days at most. It replaces `answer_within`.
        "within": Text, required, title("duration");
        /// An event type that takes its amount back. `when` and `sum` read it too.
        "reversed_by": Text;
        /// Placed once when reversals take an accepted sum below its target.
        "on_reversal": Text, title("order");
    }

    VALIDITY {
        /// First day or moment.
        "from": Text, title("date");
        /// Last day (inclusive), or the time at which it ends.
        "to": Text, title("date");
    }

    /// A shift of the log-odds: by a curve over a number, when a tag equals a value, or after a purchase.
    AFFINITY {
        /// The tag to read; required without `bought`. A missing tag has no effect.
        "tag": Text, title("tag");
        /// Shifts when this product is among the customer's latest purchases. Instead of `tag`.
        "bought": Expression, title("product"), since(ClusterVersion::V3);
        /// Size of the shift: for one `scale`, or with `equals` or `bought` as a whole.
        "weight": Number, required;
        /// The value that shifts nothing, for a number.
        "center": Number;
        /// The step that shifts by one `weight`, for a number. Four steps at most count.
        "scale": Number;
        /// The share whose log-odds are taken off the curve; see below.
        "mean": Number => 0.5;
        /// Shifts only when the tag has this value. Instead of `center` and `scale`.
        "equals": Any;
    }

    RULES {
        /// Eligibility: may the customer have it?
        "eligible": Expression, title("rule");
        /// Applicability: is it relevant now?
        "applicable": Expression, title("rule");
        /// Suitability: is it right for this customer?
        "suitable": Expression, title("rule");
    }

    PLACE {
        /// Degrees north.
        "lat": Number, required;
        /// Degrees east.
        "lon": Number, required;
        /// Greatest distance from the place, in metres.
        "within_m": Number, required;
        /// Time zone of `hours`. Default: the tenant's.
        "zone": Text;
    }

    /// Opening hours.
    HOURS {
        /// Hours of the day, such as `"10:00-20:00"`.
        "local": List(&Expression), title("list of hours");
        /// `mon` to `sun`. Default: every day.
        "days": List(&OneOf(&["mon", "tue", "wed", "thu", "fri", "sat", "sun"])), title("list of days");
        /// Dates on which it is closed.
        "holidays": List(&Expression), title("list of dates");
    }

    TRIGGER {
        /// When it happened: `t.<tag>` of type `time`, or `c.<field>`.
        "at": Text, required;
        /// How long the offer is available after that.
        "lives": Text, required, title("duration");
    }

    /// Texts for a language, a tone, or both.
    VARIANT {
        /// For customers with this language.
        "language": Text;
        /// For customers with this tone.
        "tone": Text;
        /// Default: the offer's.
        "title": Text;
        /// As `content` of the offer.
        "content": Map(&Any), title("map by channel");
    }

    /// A text, by channel.
    SHARED_TEXT {
        /// Contents name it: `{text: ID}`. All other keys of the entry are channels, as in the `content` of an offer.
        "id": Text, required;
    }

    /// The frame of an e-mail.
    LAYOUT {
        /// Contents name it in `layout`.
        "id": Text, required;
        /// Contains `{{ content }}`, and may contain the slots `subject`, `logo`, `footer` and `unsubscribe_link`. Default: the
        /// built-in frame.
        "html": Text;
        /// The URL of an image.
        "logo": Text;
        /// Plain text, such as the sender's postal address.
        "footer": Text;
        /// The colour of buttons, such as `"#0a5"`.
        "color": Text, since(ClusterVersion::V2);
    }

    /// A price plan.
    PRICE_PLAN {
        /// Offers name it in `price_plan`.
        "id": Text, required;
        /// Unit of the volume, such as `GB`.
        "unit": Text, required;
        /// The included volume.
        "volume": Object(&PLAN_VOLUME), required;
        /// The price, in the tenant's currency.
        "price": Object(&PLAN_PRICE), required;
        /// How long the plan is valid, from the moment at which it was first shown.
        "lasts": Text, required, title("duration");
        /// How long the customer can accept it, at most as long as the plan `lasts`.
        "accept_within": Text, title("duration") => "7d";
    }

    PLAN_VOLUME {
        /// May read tags only.
        "formula": Expression, required, title("formula");
        /// Rounds to a multiple of this.
        "step": Number, required_later;
        /// The rounding mode.
        "round": OneOf(&["half_up", "up", "down"]) => "half_up";
        /// Smallest volume. Default: one `step`.
        "min": Number;
        /// Largest volume.
        "max": Number;
        /// Beyond `min` and `max`: `refuse` makes no plan, `clamp` takes the bound.
        "outside": OneOf(&["refuse", "clamp"]) => "refuse";
    }

    PLAN_PRICE {
        /// May read tags, and `c.volume`: the volume after rounding.
        "formula": Expression, required, title("formula");
        /// Rounds to a multiple of this. Default: to the currency's minor unit.
        "step": Number;
        /// The rounding mode.
        "round": OneOf(&["half_up", "up", "down"]) => "half_up";
        /// Lowest price.
        "min": Number => 0;
        /// Highest price.
        "max": Number;
        /// Beyond `min` and `max`: `refuse` makes no plan, `clamp` takes the bound.
        "outside": OneOf(&["refuse", "clamp"]) => "refuse";
    }

    /// A rule about volumes.
    FIT {
        /// What the customer uses, in the unit of the offers' `volume`. When it is missing, the offer is not shown.
        "usage": Expression, required, title("formula");
        /// The volume is at least this many times the usage.
        "min": Number => 0;
        /// The volume is at most this many times the usage.
        "max": Number => 1.5;
        /// Only for offers of this family.
        "family": Text;
        /// Only for offers of this group.
        "group": Text;
    }

    /// A use case.
    USE_CASE {
        /// Offers name it in `use_case`.
        "id": Text, required;
        /// `draft` reaches nobody, `pilot` a few customers, `scale` all.
        "stage": OneOf(&["draft", "pilot", "scale"]), required;
        /// Share of customers reached. Default: 0.05 for a `pilot` (0.2 at most), 1 at `scale`.
        "share": Number, min(0), max(1);
        /// The tags that its offers need.
        "tags": List(&Text), title("list of tags");
    }

    /// A partner.
    PARTNER {
        /// Offers name it in `owner: partner:ID`.
        "id": Text, required;
        /// The only tags that its rules, formulas, affinities and texts may read.
        "tags": List(&Expression), title("list of tags");
        /// `audience_min` of all its offers.
        "audience_min": Int => 0;
    }

    /// A frequency cap.
    CAP {
        /// Its name.
        "id": Text, required;
        /// Which contacts count, such as `c.purpose == 'marketing'`.
        "match": Expression, required, title("rule");
        /// Whose contacts are counted together: those of a `customer`, of each `line` apart, of all customers (`offer_total`), or of customers who
        /// share an address, an account or a home: `{tag: t.<tag>}`.
        "subject": Either(&Text, &Object(&CAP_SUBJECT)), title("text or map") => "customer";
        /// Maximum number of contacts.
        "limit": Int, required;
        /// The time window. Only an `offer_total` or a cap on acceptances may omit it, and then never resets.
        "window": Object(&CAP_WINDOW);
        /// `reserved` counts outbound contacts. `shown` also counts inbound impressions. `accepted` counts
        /// acceptances, and is for `offer_total` and shared caps.
        "counts": OneOf(&["reserved", "shown", "accepted"]) => "reserved";
        /// Reserves the last contact for an offer whose priority is at least this.
        "reserve": Number;
    }

    CAP_SUBJECT {
        "tag": Text, required;
    }

    CAP_WINDOW {
        /// A calendar unit in the customer's zone; for several customers, in the tenant's.
        "calendar": OneOf(&["day", "week", "month", "quarter"]);
        /// A rolling window. Not for `offer_total`.
        "rolling": Text, title("duration");
    }

    /// A suppression.
    SUPPRESS {
        /// The response. `shown` counts first places without a click or a response.
        "on": OneOf(&["rejected", "ignored", "clicked", "accepted", "shown"]), required,
            values_since(&[("shown", ClusterVersion::V3)]);
        /// Only responses given by this party. Default: either.
        "by": OneOf(&["customer", "agent"]);
        /// Only responses to these offers, such as `c.family != 'bundle'`. It reads only the offer's fields. Default: all.
        "match": Expression, title("rule"), since(ClusterVersion::V2);
        /// After this many of them, 1 to 256.
        "count": Int => 1;
        /// The window in which responses are counted, 366 days at most. Default: unlimited.
        "within": Text, title("duration");
        /// Which offers are suppressed. `partner` means those of the same owner, unless that is `own`.
        "scope": OneOf(&["offer", "family", "group", "partner", "all"]), required;
        /// Where it is suppressed. Default: everywhere.
        "channels": List(&Expression), title("list of channels");
        /// For how long: a duration, or `forever`.
        "then": Text, required, title("duration");
    }

    /// Quiet hours. They need `local` or `holidays`.
    QUIET_HOURS {
        /// The contacts that they apply to.
        "match": Expression, required, title("rule");
        /// Hours of the day, such as `"21:00-08:00"`.
        "local": List(&Expression), title("list of hours");
        /// Days on which they begin: `mon` to `sun`. Default: every day.
        "days": List(&OneOf(&["mon", "tue", "wed", "thu", "fri", "sat", "sun"])), title("list of days");
        /// Dates that are quiet all day.
        "holidays": List(&Expression), title("list of dates");
        /// `defer` decides again when they end, `drop` sends nothing, `switch_channel` tries the next channel.
        "on_hit": OneOf(&["defer", "drop", "switch_channel"]) => "defer";
        /// How long a deferred contact may wait.
        "expire": Text, title("duration") => "24h";
    }

    BEST_HOUR {
        /// Which messages it applies to.
        "match": Expression, required, title("rule");
        /// Opened, clicked or accepted messages that must be known before the customer's own hour counts.
        "looks_min": Int => 5;
        /// Longest wait, 24h at most.
        "within": Text, title("duration") => "24h";
        /// Hour for all others, 0 to 23. Default: their messages are sent immediately.
        "otherwise": Int;
    }

    /// A campaign period.
    CALENDAR {
        /// Offers name it in `campaign`.
        "id": Text, required;
        /// The customers it applies to. Default: everybody.
        "segment": Expression, title("rule");
        /// First day or moment.
        "from": Text, required, title("date");
        /// Last day (inclusive), or the time at which it ends.
        "to": Text, required, title("date");
        /// All other marketing is suppressed for these customers.
        "exclusive": Flag => false;
    }

    OFF_LIMITS {
        /// Contacts after which Rapport's marketing is suppressed. May read only the contact's own fields.
        "match": Expression, title("rule") => "c.kind == 'external'";
        /// How long marketing is suppressed after such a contact.
        "for": Text, required, title("duration");
        /// How long other tools are asked to wait after a contact by Rapport. Default: as long as `for`.
        "engaged_for": Text, title("duration");
    }

    /// A pause.
    PAUSE {
        /// Its name.
        "id": Text, required;
        /// It lasts while this holds.
        "when": Expression, required, title("rule");
        /// What is suspended. Default: everything but `service` and `regulatory`.
        "purposes": List(&Expression), title("list of purposes");
    }

    /// A weight for some offers. The weights of an offer add up.
    CONTEXT_WEIGHT {
        /// The condition under which it applies.
        "when": Expression, required, title("rule");
        /// Only offers of this group.
        "group": Text;
        /// Only offers of this family.
        "family": Text;
        /// Only this offer.
        "offer": Text;
        /// Percent on top of the priority; below 0 it lowers it. Required without `first`.
        "weight": Number;
        /// Ranks these offers ahead of all others, except a pinned one.
        "first": Flag, since(ClusterVersion::V3) => false;
    }

    EXPLORE {
        /// Share on the first day.
        "start": Number, required;
        /// Share from the end of `ramp` on.
        "steady": Number, required;
        /// Time from the first share to the second.
        "ramp": Text, required, title("duration");
    }

    LEARNING {
        /// `false` keeps the priors as they are written.
        "enabled": Flag => true;
        /// The weight of a prior, in impressions.
        "strength": Number => 200;
        /// Which [model tier](../models.md#model-tiers) scores the offers. `auto`: the highest healthy tier. `central`: the same, and a policy [may hold
        /// marketing back](../models.md#now-later-or-never).
        "model": OneOf(&["auto", "bayes", "interactions", "touchpoint", "central", "trees"]),
            values_since(&[#[cfg(feature = "test-util")] ("test_release", ClusterVersion::TEST)]) => "auto";
        /// What offers are ranked by. `acceptance`: propensity times value. `incremental`: the [effect of a contact](../models.md#incremental-value) on the
        /// `worth` of the outcomes, less its cost.
        "objective": OneOf(&["acceptance", "incremental"]) => "acceptance";
    }

    /// A model.
    MODEL {
        /// The tag that holds its score, of type `number`.
        "id": Text, required;
        /// The offer whose propensity it gives, instead of its affinities and its priors by channel.
        "for": Text;
        /// The time of the import, shown on its model card.
        "since": Text;
        /// What it reads: `TAG`, or `TAG=VALUE` for 1 where the tag has that value and 0 where it has another.
        "inputs": List(&Text), required_later;
        /// Each a sequence of nodes: a leaf value that is added, or a split followed by its left and right subtrees. `3<=7.5:l` goes left
        /// when input 3, counted from 0, is at most 7.5 or missing; with `:r` a missing input goes right, and with `:lz` and `:rz` zero
        /// counts as missing. `3|4=1:l` goes left when input 3 or 4 is 1.
        "trees": List(&Text), required_later;
        /// The base score that the trees are added to.
        "base": Number => 0;
        /// The sum times this gives the log-odds of the score. Default: the sum is the score.
        "sigmoid": Number;
        /// Floating-point precision: 32 or 64 bits.
        "bits": Int => 64;
    }

    /// A control group.
    HOLDOUT {
        /// Its name.
        "id": Text, required;
        /// Share of all customers, 0 to 1.
        "share": Number, required;
        /// Seeds the random assignment. A new salt selects a new group.
        "salt": Expression, required, title("text");
        /// The offers, journey messages and journey orders that the group does not get. May read only what `c` says of the offer. Default: everything but `service` and `regulatory`.
        "match": Expression, title("rule");
        /// Instead of `match`: the group does not get the offers of this use case, nor the marketing of its journeys.
        "use_case": Text;
        /// A tag that [narrows the intervals](../results.md#adjusting-for-earlier-behaviour). Adding it later needs a new salt.
        "adjust_by": Text, since(ClusterVersion::V3);
    }

    /// An experiment. Each customer stays in one arm.
    EXPERIMENT {
        /// Its name.
        "id": Text, required;
        /// Seeds the assignment of customers to arms. A new salt reassigns them.
        "salt": Expression, required, title("text");
        /// Share of customers who take part. Raising it only adds customers. Default: all.
        "share": Number;
        /// The same in percent. Give only one of the two.
        "ramp": Number;
        /// `false` stops the experiment at once.
        "enabled": Flag => true;
        /// Only customers for whom this holds take part. Default: everybody may.
        "segment": Expression, title("rule");
        /// The last day on which it applies.
        "until": Text, title("date");
        /// The experiment stops after this many contacts.
        "contacts_max": Int;
        /// The experiment stops when its contacts have cost this much, by the `cost` of their channels.
        "budget": Number;
        /// The hypothesis, quoted in the report.
        "hypothesis": Text;
        /// The primary metric: an entry of `outcomes`, `accepted` or `clicked`.
        "kpi": Text;
        /// Which figure of `kpi` decides: the share of customers with at least one (`rate`), or the `amount` per customer.
        "measure": OneOf(&["rate", "amount"]) => "rate";
        /// The smallest difference that matters, relative to the first arm: `0.05` is 5 %. Default: "the same" is no reason to stop.
        "margin": Number;
        /// Outcomes that must not get worse, in rate or in amount.
        "guardrails": List(&Expression), title("list of outcomes");
        /// A tag that [narrows the intervals](../results.md#adjusting-for-earlier-behaviour). Adding it later needs a new salt.
        "adjust_by": Text, since(ClusterVersion::V3);
        /// Its [stop rule](../results.md#stop-rules).
        "stop": OneOf(&["never", "harmful", "decided"]) => "never";
        /// The arms that are compared. Their shares add up to 1.
        "arms": List(&Object(&ARM));
    }

    /// An arm of an experiment.
    ARM {
        /// Its name.
        "id": Text, required;
        /// Share of the customers who take part, 0 to 1.
        "share": Number, required;
        /// Share of exploring decisions. Default: as `explore` says.
        "explore": Number;
        /// The first of these that may be shown comes first, 100 at most. Default: the best one does.
        "list": List(&Expression), title("list of offers");
        /// Added to the levers of some offers, 32 at most.
        "levers": List(&Object(&ARM_LEVER));
        /// Replaces the `content` of some offers, for an A/B test of texts: `{OFFER: {CHANNEL: {text: ...}}}`. `JOURNEY/STEP`
        /// names a message step.
        "content": Map(&Map(&Any)), title("map by offer and channel");
        /// Translations of `content`.
        "variants": List(&Object(&ARM_TRANSLATION));
    }

    /// An arm's texts in a language.
    ARM_TRANSLATION {
        /// For customers with this language.
        "language": Text, required;
        /// As `content` of the arm.
        "content": Map(&Map(&Any)), title("map by offer and channel");
    }

    /// A lever for some offers.
    ARM_LEVER {
        /// Percent.
        "lever": Number, required;
        /// Only offers of this group.
        "group": Text;
        /// Only offers of this family.
        "family": Text;
        /// Only this offer.
        "offer": Text;
    }

    /// An event that counts as an outcome.
    OUTCOME {
        /// Its name.
        "id": Text, required;
        /// The event.
        "on": Text, required, title("event type");
        /// Only while this holds. May read `data`.
        "when": Expression, title("rule");
        /// Its size, in any unit. May read `data`.
        "amount": Expression, title("formula");
        /// What it gains, or loses if negative, in the tenant's currency. Reports add it to the net incremental value. May read `data`.
        "worth": Expression, title("formula");
        /// The length of the outcome window, which starts at a customer's exposure. A year at most.
        "within": Text, title("duration") => "30d";
        /// Whether more or fewer of them are better.
        "better": OneOf(&["more", "less"]) => "more";
        /// The amount is an answer to a survey, 0 to 10 (`nps`) or 1 to 5 (`csat`).
        "score": OneOf(&["nps", "csat"]);
    }

    /// A segment.
    SEGMENT {
        /// Its name.
        "id": Text, required;
        /// Its members. Customers who do not consent to profiling are in no segment.
        "match": Expression, required, title("rule");
    }

    /// An audience. It needs `match` or `list`.
    AUDIENCE {
        /// Its name in `in_audience('ID')`: letters, digits, `_`, `-` and `.`.
        "id": Text, required;
        /// The membership rule. It may name other audiences.
        "match": Expression, title("rule");
        /// Its members are loaded by `rapport import audience`.
        "list": Flag => false;
        /// Its name on pages. Default: the id.
        "title": Text;
        /// The console no longer lists it as a choice. Rules that name it keep working.
        "archived": Flag => false;
    }

    /// A journey.
    JOURNEY {
        /// Its name.
        "id": Text, required;
        /// Who enters, and how often.
        "entry": Object(&ENTRY), required;
        /// Conditions that end the journey at any step, and cancel its queued messages. They are also checked before its offer is shown or accepted.
        "exit_on": List(&Object(&EXIT)), since(ClusterVersion::V2);
        /// The steps. The first one is the start, 64 at most.
        "steps": List(&Object(&STEP)), required_later;
        /// A customer is in one journey of a group at a time: in the one with the highest `worth`.
        "group": Text;
        /// `service` and `regulatory` read tags without consent to profiling.
        "purpose": Text => "marketing";
        /// What the journey is worth for a customer.
        "worth": Expression, title("formula");
        /// Moves customers who are on another version of the journey: from its step to a step of this one.
        "migrate": Map(&Text), title("map of steps");
        /// Its entry in `use_cases`.
        "use_case": Text;
        /// Its [goal](../results.md#goals): one of its own, an entry of `outcomes`, or `accepted`.
        "outcome": Text, since(ClusterVersion::V3);
        /// Closes the journey to new entries only.
        "archived": Flag => false;
    }

    ENTRY {
        /// Only customers for whom this holds. With `on`, it may read `data.*`.
        "when": Expression, title("rule");
        /// An event of this type triggers entry. Default: a change of a tag that `when` reads does.
        "on": Text, title("event type");
        /// Instead of `on`: `when` is evaluated for all customers at this time of each day, such as `10:00`, in the tenant's zone.
        "daily": Text, title("time of day"), since(ClusterVersion::V2);
        /// When a customer may re-enter: `never`, a duration, `per day`, `per week`, `per month`, `per quarter`, or `per key`.
        "reentry": Text => "never";
        /// An event that is older than this on arrival does not trigger entry.
        "within": Text, title("duration") => "1d";
        /// Each value of this, such as `data.order`, enters separately: once with `reentry: per key`, or as a duration or period allows.
        "key": Expression, title("formula");
        /// Permits re-entry. A new trigger replaces the running instance, and cancels its queued messages.
        "restart": Flag, since(ClusterVersion::V2) => false;
    }

    /// An exit condition.
    EXIT {
        /// An event of this type.
        "on": Text, title("event type"), since(ClusterVersion::V2);
        /// A rule that must hold. With `on`, it may read `data.*`.
        "when": Expression, title("rule"), since(ClusterVersion::V2);
        /// Records that this goal was reached.
        "goal": Text, since(ClusterVersion::V2);
    }

    /// A step: one action, and the step that follows.
    STEP {
        /// Its name. `end` is reserved.
        "id": Text, required;
        /// Makes an offer a candidate until the customer answers.
        "offer": Text, title("offer");
        /// The next step.
        "then": Text, title("step");
        /// The next step after a timeout, after an order that failed, when a message may not be sent, or when the tag of `until` holds no date. A
        /// message and a date continue at `then` without it.
        "else": Text, title("step");
        /// The next step after an acceptance.
        "on_accept": Either(&Text, &Object(&AFTER)), title("step") => "end";
        /// The next step after a rejection, or when the offer was rejected before.
        "on_reject": Either(&Text, &Object(&AFTER)), title("step") => "end";
        /// The next step without a response: `{after: 14d, then: STEP, max: 2, from: sent}`. `max` is how often, 1 to 100. `from` is
        /// `step` or `sent`.
        "on_ignore": Either(&Text, &Object(&AFTER)), title("map") => {"after": "90d", "then": "end"};
        /// With `offer`: sends it on this channel, or on the `preferred` one.
        "send": Text, title("channel");
        /// With `send`: `true` sends the offer only once it is the best one there; `false`, as soon as rules, consents and caps allow. Default:
        /// `true` in edition 1, `false` from edition 2.
        "arbitrate": Flag, since(ClusterVersion::V2);
        /// The next step once full caps have closed every channel to the offer: `{after: 1d, then: STEP}`. It follows after this time, even if
        /// the caps free up earlier.
        "on_capped": Either(&Text, &Object(&AFTER)), title("map");
        /// Waits for one of `for`, `until` and `event`.
        "wait": Object(&WAIT);
        /// Sends a message. Consents, caps and quiet hours apply.
        "message": Object(&MESSAGE);
        /// With `message`, instead of `then`: the [replies that it asks for](#questions), and where each leads. 32 at most.
        "answers": List(&Object(&ANSWER)), since(ClusterVersion::V3);
        /// Orders this and waits for the result: `then` when it is done, `else` when it failed. An order sent with the acceptance that led here is
        /// not placed twice.
        "order": Text, title("order");
        /// With `order`: if the order is in doubt, waits 30 days for its result and then ends the journey, instead of taking `else`. On by
        /// default in edition 3.
        "wait_in_doubt": Flag, since(ClusterVersion::V3);
        /// Sets tags that no event counts or derives; `null` removes one. May set the stage of `lifecycle`.
        "set_tag": Map(&Any), title("map of values");
        /// Records that this goal was reached.
        "goal": Text;
        /// Ends the journey and records this reason.
        "exit": Text;
        /// Takes the first branch whose rule holds. The last branch has no rule.
        "branch": List(&Object(&BRANCH));
    }

    /// A delayed transition.
    AFTER {
        "after": Text;
        "then": Text, required;
        "max": Int;
        "from": OneOf(&["step", "sent"]), since(ClusterVersion::V2);
    }

    WAIT {
        /// An event of this type.
        "event": Text, title("event type");
        /// With `event` or a rule: continues at `else` after this time.
        "timeout": Text, title("duration");
        /// A length of time.
        "for": Text, title("duration");
        /// A date, a tag or event field of type `time` (`t.trip_ends_at`, `data.due_at`), or a rule.
        "until": Expression, title("date, tag or rule");
        /// With a date in `until`: ends this much earlier. If the date is missing or past, the journey continues at `else`, or ends.
        "before": Text, title("duration"), since(ClusterVersion::V2);
        /// With a date in `until`: ends this much later. If the date is missing or that time is past, the journey continues at `else`, or at `then`.
        "after": Text, title("duration"), since(ClusterVersion::V2);
        /// With `event`: only an event for which this holds. May read `data.*`.
        "when": Expression, title("rule");
    }

    MESSAGE {
        /// A channel, or `preferred`.
        "channel": Text, required, title("channel");
        /// As `purpose` of an offer.
        "purpose": Text, required, title("purpose");
        /// What the channel shows: any fields, 4096 bytes at most each; or `{text: ID}`, which names an entry of `texts`.
        "content": Any, required, title("map");
        /// The message is sent only if this holds. Checked again at send time.
        "while": Expression, title("rule");
        /// Translations of `content`.
        "variants": List(&Object(&TRANSLATION));
        /// A YES or NO answers this message instead of an older offer. In edition 2, on by default if the next step waits for `rapport.reply`.
        "claims_replies": Flag, since(ClusterVersion::V2);
    }

    /// An answer. The last one may have neither `words` nor `range`, and then takes any other reply.
    ANSWER {
        /// Keywords, matched like YES: `[cancel]`, or by language, `{en: [cancel], de: [storno]}`.
        "words": Either(&List(&Expression), &Map(&List(&Expression))), title("list of texts");
        /// Whole numbers from the first to the second, such as `[0, 10]`.
        "range": Range, title("two numbers");
        /// The tag that stores the reply. A `string` takes any, an `int` or `number` numbers, a `bool` YES and NO, and an `enum` its values.
        "tag": Text, title("tag"), since(ClusterVersion::V4);
        /// The next step.
        "then": Text, required, title("step");
    }

    /// A message in a language.
    TRANSLATION {
        /// For customers with this language.
        "language": Text, required;
        /// As `content` of the message.
        "content": Any, required, title("map");
    }

    /// A branch.
    BRANCH {
        /// Default: always.
        "when": Expression, title("rule");
        /// The next step.
        "then": Text, required, title("step");
    }

    /// A channel.
    CHANNEL {
        /// `inbound` channels request decisions. The others send messages.
        "kind": OneOf(&["inbound", "webhook", "file", "kafka", "http", "smpp", "smtp"]), required;
        /// Where the customer's address is: `t.TAG`, `{alias: phone}` or `{alias: email}`. Default: the gateway looks it up.
        "to": Either(&Text, &Object(&ADDRESS_ALIAS));
        /// With `webhook` and `http`: address of the gateway. With `http` its path and query are a [template](../../how-to/call-an-http-system.md#templates).
        "url": Text;
        /// With `http`: the request's method.
        "method": OneOf(&["GET", "POST", "PUT", "PATCH", "DELETE"]) => "POST";
        /// With `http`: request headers. `content-type` decides how values in `body` are escaped.
        "headers": Map(&Expression), title("map of templates");
        /// With `http`: the request's body. Default: the JSON that a webhook gets, or nothing for `GET` and `DELETE`.
        "body": Text, title("template");
        /// With `http`: authentication with the channel's secret. With `kafka`: [login by OAuth](../../how-to/read-from-kafka.md#sasl-and-tls).
        "auth": Object(&HTTP_AUTH);
        /// With `http`: the responses that mean "sent". Default: any 2xx.
        "success": Object(&HTTP_RULE);
        /// With `http`: the responses that mean "not sent, try again". Checked before `success`.
        "retry": Object(&HTTP_RULE);
        /// With `http`: the responses that mean "this address does not exist", which blocklist it. Checked before `retry`.
        "bounce": Object(&HTTP_RULE);
        /// With `http`: the responses that mean "the recipient has opted out at the provider". They count as a STOP. Checked before `bounce`.
        "opt_out": Object(&HTTP_RULE), since(ClusterVersion::V4);
        /// With `http`: the responses that fail only this message, without a retry or a blocklist entry. Checked before `retry`.
        "fail": List(&Object(&HTTP_RULE)), since(ClusterVersion::V2);
        /// With `http`: where the response has the gateway's message id, for `receipts` and `replies`.
        "message_id": Object(&HTTP_MESSAGE_ID);
        /// With `http`: the fields of the gateway's calls to `/v1/channels/{id}/receipts`.
        "receipts": Object(&HTTP_RECEIPTS);
        /// With `http`: the fields of the gateway's calls to `/v1/channels/{id}/replies`.
        "replies": Object(&HTTP_REPLIES);
        /// `at_most_once` never repeats an attempt that may have been sent, and lists it as unsent. It is the default for `smpp` and `smtp` only, and not available for `kafka`.
        "delivery": OneOf(&["at_least_once", "at_most_once"]);
        /// The provider that delivers the messages. Rules read it as `c.provider`. Default: the channel's name.
        "provider": Text;
        /// With `file`: the file, in JSON lines unless it has `columns`.
        "path": Text;
        /// With `file`: writes [CSV](../../how-to/work-with-a-call-centre.md) with `customer`, `contact_id` and these fields.
        "columns": List(&Text), since(ClusterVersion::V2);
        /// With `kafka`: `host:port`, comma-separated.
        "brokers": Text;
        /// With `kafka`: the topic.
        "topic": Text;
        /// With `kafka` and `smpp`: `true` or `false` (the default). With `smtp`: `starttls` (the default), `implicit` or `none`.
        "tls": Expression, title("text");
        /// With `kafka`: the SASL user name. The secret is then the password, and signs nothing. With `smtp`: the same, by default the address of `from`.
        "user": Text;
        /// With `kafka` and `user`: the SASL mechanism.
        "mechanism": OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "PLAIN";
        /// How long one attempt may take, 60s at most.
        "timeout": Text, title("duration") => "10s";
        /// Concurrent attempts on each node. With `file` and `kafka` at most 64.
        "in_flight": Int, min(1), max(1024) => 8;
        /// With `webhook`, `http` and `smtp`: concurrent connections of all nodes together. Default: `in_flight` for each node.
        "connections": Int, min(1), max(100000);
        /// The share of hard bounces above which the channel is [paused](../../how-to/opt-outs-and-blocklists.md#bounce-surges). 1 never pauses it. Default: 0.3.
        "bounces_max": Number;
        /// Messages per second, across all nodes. Default: unlimited.
        "rate": Int, min(1), max(100000);
        /// From the first attempt to the second: at least twice `timeout`.
        "retry_first": Text, title("duration") => "30s";
        /// Longest time between two attempts.
        "retry_most": Text, title("duration") => "15m";
        /// When an unsent message is abandoned, 24h at most.
        "give_up_after": Text, title("duration") => "24h";
        /// What a message costs, in the tenant's currency; for SMS, each part.
        "cost": Number;
        /// The least time between two marketing [questions](journeys.md#questions) to a customer, 6h at most. Default: `30m` from edition 3, else `0s`.
        "question_gap": Text, title("duration"), since(ClusterVersion::V3);
        /// Whether its messages are SMS, billed by the part. Always with `smpp`, never with `smtp`. Default for other kinds: whether its name has the word `sms`.
        "sms": Flag;
        /// An [opt-out notice](#footers) for its marketing messages: a text, or `{default: TEXT, de: TEXT}`.
        "footer": Either(&Text, &Map(&Text)), title("text or map by language"), since(ClusterVersion::V3);
        /// With `smpp` and `smtp`: the host of the SMSC or relay.
        "host": Text;
        /// Its port. Default: 2775 or, with TLS, 3550 for `smpp`; 587, 465 or 25 for `smtp`, by `tls`.
        "port": Int, min(1), max(65535);
        /// With `smpp`: the account's name. Its password is the channel's secret.
        "system_id": Expression, title("text");
        /// With `smpp`: the system type, if the SMSC asks for one.
        "system_type": Expression, title("text");
        /// With `smpp`: the source address. A name of up to 11 characters, a short code, or a number.
        "sender": Expression, title("text");
        /// With `smpp`: the host to bind to when `host` fails.
        "failover_host": Text;
        /// Its port. Default: `port`.
        "failover_port": Int, min(1), max(65535);
        /// With `smpp`: `separate` opens a transmitter and a receiver for each of `binds`.
        "bind": OneOf(&["transceiver", "separate"]) => "transceiver";
        /// With `smpp`: the `service_type` of every text, up to 5 characters.
        "service_type": Expression, title("text");
        /// With `smpp`: the sender's type of number. Default: derived from `sender`.
        "source_ton": Int, min(0), max(6);
        /// With `smpp`: the sender's numbering plan. Default: derived from `sender`.
        "source_npi": Int, min(0), max(18);
        /// With `smpp`: the recipient's type of number. With 2 (national), numbers of the playbook's country lose their calling code.
        "destination_ton": Int, min(0), max(6) => 1;
        /// With `smpp`: the recipient's numbering plan.
        "destination_npi": Int, min(0), max(18) => 1;
        /// With `smpp`: a long text is submitted in parts with a user data header or SAR parameters, or whole.
        "concatenation": OneOf(&["udh", "sar", "message_payload"]) => "udh";
        /// With `smpp`: how many parts of a long text get a receipt.
        "part_receipts": OneOf(&["all", "one"]) => "all";
        /// With `smpp`: further statuses that blame the recipient, such as `["0x410"]`. Such a text is not retried.
        "permanent_statuses": List(&Expression), title("list of statuses");
        /// With `smpp`: binds of the whole cluster. `in_flight` is the window of each, and `rate` counts the parts of all.
        "binds": Int, min(1), max(64) => 1;
        /// With `smpp`: the time between two `enquire_link` requests.
        "keep_alive": Text, title("duration") => "30s";
        /// With `smpp`: how long the SMSC may try to deliver a text. It never tries into the customer's quiet hours, except with `none`, which leaves `validity_period` empty.
        "validity": Text, title("duration") => "24h";
        /// With `smpp`: the base in which the text of a receipt writes the message id.
        "receipt_ids": OneOf(&["auto", "hex", "decimal"]) => "auto";
        /// With `smpp`: what the SMSC means by `data_coding` 0.
        "alphabet": OneOf(&["gsm", "latin1", "ascii"]) => "gsm";
        /// With `smpp`: optional parameters of every text, such as `{"0x1400": "1101"}`. A content's own `tlvs` are added.
        "tlvs": Map(&Expression), title("map by tag");
        /// With `smtp`: the sender, such as `Telco <news@telco.example>`.
        "from": Text;
        /// With `smtp`: where replies go. Default: to `from`.
        "reply_to": Text;
        /// With `smtp`: the envelope sender, which gets delivery reports. Default: the address of `from`.
        "return_path": Text;
        /// With `smtp`: the layout for offers that have only a `default` content. Its `title` becomes the subject.
        "layout": Text, since(ClusterVersion::V2);
    }

    HTTP_AUTH {
        /// The secret is the password, the token, the client secret, or the private key. Kafka takes only `oauth2` and `oauth2_jwt`.
        "kind": OneOf(&["basic", "bearer", "oauth2", "oauth2_jwt"]), required;
        /// With `basic`: the user name.
        "user": Text;
        /// With `oauth2` and `oauth2_jwt`: the token endpoint.
        "token_url": Text;
        /// With `oauth2`: the client's id. With `oauth2_jwt`: the assertion's issuer.
        "client_id": Text;
        /// With `oauth2`: how the client secret is sent.
        "client_auth": OneOf(&["client_secret_basic", "client_secret_post"]) => "client_secret_basic";
        /// With `oauth2` and `oauth2_jwt`: space-separated scopes.
        "scope": Text;
    }

    HTTP_RULE {
        /// One of these statuses. Default: any 2xx.
        "status": List(&Int);
        /// The first 64 KiB of the body contain this text.
        "body_contains": Text;
        /// The body does not contain this text.
        "body_lacks": Text;
    }

    HTTP_MESSAGE_ID {
        /// A path in a JSON response: `messages.0.id`.
        "field": Text;
        /// Instead of `field`: the text before the id.
        "after": Text;
    }

    HTTP_RECEIPTS {
        /// The path of a list whose items have the other fields.
        "each": Text;
        /// The field with the gateway's status.
        "status": Text, required;
        /// From the gateway's status to `sent`, `delivered`, `seen`, `clicked`, `failed`, `expired`, `cancelled`, `bounced`, `complained` or `opted_out`, which is a failure and a STOP. Other statuses are acknowledged and ignored.
        "statuses": Map(&Expression), required, title("map of responses");
        /// The field with the gateway's message id.
        "message_id": Text;
        /// The field with the customer's id.
        "customer": Text;
        /// The field with the contact's id.
        "contact_id": Text;
        /// The field with the address. Without `contact_id`, the receipt is for the last message to it.
        "address": Text;
        /// The body that acknowledges a call. Default: empty.
        "response": Text;
    }

    HTTP_REPLIES {
        /// The path of a list whose items have the other fields.
        "each": Text;
        /// The field with the sender's address.
        "address": Text, required;
        /// The field with the text.
        "text": Text, required;
        /// The field with the reply's id, for deduplication.
        "id": Text;
        /// The field with its time: RFC 3339, or a number since 1970. A reply without it counts from its arrival.
        "at": Text, since(ClusterVersion::V4);
        /// The field with the gateway's id of the message that it answers. A reply without it answers the latest one.
        "message_id": Text, since(ClusterVersion::V4);
        /// The body that acknowledges a call. Default: empty.
        "response": Text;
    }

    ADDRESS_ALIAS {
        /// The customer's id if it is of this kind, or else the newest such alias.
        "alias": OneOf(&["phone", "email"]), required;
    }

    BLOCKLIST {
        /// Its name.
        "id": Text, required;
        /// The kind of its addresses.
        "kind": OneOf(&["phone", "email"]), required;
        /// With `phone`: the ISO 3166 country of national numbers, such as `DE`.
        "country": Text;
        /// The channels that it applies to. Each needs `to`.
        "channels": List(&Text), required_later;
        /// The purposes that it applies to. Default: all that need consent.
        "purposes": List(&Text);
        /// Marketing on its channels waits while the last import is older than this. Default: the list never expires.
        "max_age": Text, title("duration");
    }

    PURPOSE {
        /// The lawful basis for customers who have neither consented nor objected.
        "default_basis": OneOf(&["legitimate_interest", "contract", "legal_obligation", "vital_interests", "public_task"]), required;
    }

    BILLING {
        /// How messages are sent.
        "kind": OneOf(&["webhook", "file", "kafka"]), required;
        /// With `webhook`: address of the gateway.
        "url": Text;
        /// Not for billing.
        "provider": Text;
        /// With `file`: the file, in JSON lines.
        "path": Text;
        /// With `kafka`: `host:port`, comma-separated.
        "brokers": Text;
        /// With `kafka`: the topic.
        "topic": Text;
        /// With `kafka`: whether the brokers use TLS.
        "tls": Expression, title("true or false");
        /// With `kafka`: the SASL user name. The secret is then the password, and signs nothing.
        "user": Text;
        /// With `kafka` and `user`: the SASL mechanism.
        "mechanism": OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "PLAIN";
        /// With `kafka`: [login by OAuth](../../how-to/read-from-kafka.md#sasl-and-tls), with the keys of a channel's `auth`.
        "auth": Object(&HTTP_AUTH), since(ClusterVersion::V3);
        /// How long one attempt may take, 60s at most.
        "timeout": Text, title("duration") => "10s";
        /// Concurrent attempts on each node. With `file` and `kafka` at most 64.
        "in_flight": Int, min(1), max(1024) => 8;
        /// Rate limit in instructions per second, across all nodes.
        "rate": Int, min(1), max(100000);
        /// From the first attempt to the second: at least twice `timeout`.
        "retry_first": Text, title("duration") => "30s";
        /// Longest time between two attempts.
        "retry_most": Text, title("duration") => "15m";
        /// Not for billing, which is retried until it responds.
        "give_up_after": Text, title("duration");
        /// Not for billing.
        "cost": Number;
    }

    FEED {
        /// Its name. A renamed feed starts again as a new one.
        "id": Text, required;
        /// How facts are delivered.
        "kind": OneOf(&["webhook", "file", "kafka", "parquet"]), required;
        /// Only these [types](../facts.md#fact-types), such as `decision`. Default: all.
        "types": List(&Text), title("list of kinds of facts");
        /// With `webhook`: address of the receiver.
        "url": Text;
        /// With `file`: the file, in JSON lines. With `parquet`: the directory for [the files](../../how-to/query-with-sql.md).
        "path": Text;
        /// With `kafka`: `host:port`, comma-separated.
        "brokers": Text;
        /// With `kafka`: the topic.
        "topic": Text;
        /// With `kafka`: whether the brokers use TLS.
        "tls": Expression, title("true or false");
        /// With `kafka`: the SASL user name. The secret is then the password, and signs nothing.
        "user": Text;
        /// With `kafka` and `user`: the SASL mechanism.
        "mechanism": OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "PLAIN";
        /// With `kafka`: [login by OAuth](../../how-to/read-from-kafka.md#sasl-and-tls), with the keys of a channel's `auth`.
        "auth": Object(&HTTP_AUTH), since(ClusterVersion::V3);
        /// How long one attempt may take, 60s at most.
        "timeout": Text, title("duration") => "10s";
        /// From a failed attempt to the next. Doubles with each further failure.
        "retry_first": Text, title("duration") => "1s";
        /// Longest time between two attempts, 1h at most.
        "retry_most": Text, title("duration") => "1m";
        /// Every node sends its own facts, in no common order.
        "parallel": Flag => false;
        /// With `parquet`: how long a fact waits for others to share its file, 10m at most.
        "every": Text, title("duration") => "30s";
    }

    /// An order.
    ORDER {
        /// Offers and steps name it with `order`.
        "id": Text, required;
        /// A channel of kind `http`, `webhook`, `file` or `kafka`. Required without `voucher`.
        "to": Text, title("channel");
        /// Instead of `to`: the customer gets a code of this entry of `vouchers`.
        "voucher": Text, title("pool");
        /// Additional fields. Unknown values are omitted.
        "data": Map(&Expression), title("map of formulas");
        /// Whether the system has to report success, or only take the order.
        "done_when": OneOf(&["reported", "taken"]) => "reported";
        /// A taken order fails without a report in this time, 90 days at most.
        "report_within": Text, title("duration") => "7d";
        /// The cost of one order, for reports and `budget`. It reads the same values as `data`, except private tags.
        "cost": Expression, title("formula"), since(ClusterVersion::V2);
        /// The most orders for one customer, such as `{count: 3, window: {calendar: day}}`.
        "limit": Object(&ORDER_LIMIT), since(ClusterVersion::V2);
        /// The highest total `cost` for all customers, such as `{amount: 5000, window: {calendar: month}}`.
        "budget": Object(&ORDER_BUDGET), since(ClusterVersion::V2);
        /// Refuse an acceptance if its offer no longer applies. On by default in edition 2.
        "recheck": Flag, since(ClusterVersion::V2);
        /// After a definite failure, return the stock, cancel the price plan and lift the acceptance's suppression. On by default in edition 2.
        "release_on_failure": Flag, since(ClusterVersion::V2);
        /// A service message that is sent once when the order is done.
        "on_done": Object(&ORDER_TEXT), since(ClusterVersion::V3);
        /// A service message that is sent once when it has definitely failed.
        "on_failed": Object(&ORDER_TEXT), since(ClusterVersion::V3);
    }

    ORDER_TEXT {
        /// A channel, or `preferred`.
        "channel": Text, required, title("channel"), since(ClusterVersion::V3);
        /// As `content` of a message step. It reads the order's `data` as `order.FIELD`.
        "content": Any, required, title("map"), since(ClusterVersion::V3);
        /// Translations of `content`.
        "variants": List(&Object(&TRANSLATION)), since(ClusterVersion::V3);
    }

    ORDER_LIMIT {
        /// The number of orders, 100 at most.
        "count": Int, required, min(0), max(100);
        /// Orders count at the time of their triggering events. Without a window, the limit never resets.
        "window": Object(&CAP_WINDOW);
    }

    ORDER_BUDGET {
        /// In the tenant's currency.
        "amount": Number, required;
        /// Orders count when they are placed. Without a window, the budget never resets.
        "window": Object(&BUDGET_WINDOW);
    }

    BUDGET_WINDOW {
        /// A calendar unit in the tenant's zone.
        "calendar": OneOf(&["day", "week", "month", "quarter"]), required;
    }

    /// A pool of codes.
    VOUCHER {
        /// Orders name it with `voucher`.
        "id": Text, required;
        /// With fewer codes left, operators are warned.
        "warn_below": Int, min(0) => 100;
    }

    WEB {
        /// Event types that web pages may send, with all that these events update.
        "events": List(&Expression), title("list of event types");
        /// Tags that web pages may set and unset.
        "tags": List(&Expression), title("list of tags");
    }

    PREFERRED_CHANNEL {
        /// A tag with the channel that the customer chose.
        "tag": Text, title("tag");
        /// Fallback channels, in order.
        "order": List(&Expression), title("list of channels");
    }

    /// Words of one language. Case, accents and punctuation around them do not matter.
    REPLIES {
        /// Opt-out keywords, beside the built-in ones.
        "stop": List(&Expression), title("list of texts");
        /// Opt-in keywords: restore the consent that an opt-out keyword withdrew.
        "start": List(&Expression), title("list of texts");
        /// Accept the last offer sent by that channel.
        "yes": List(&Expression), title("list of texts");
        /// Reject the last offer sent by that channel.
        "no": List(&Expression), title("list of texts");
        /// The text sent, once per message, to a customer whose YES is refused. It has no placeholders.
        "refused": Text, since(ClusterVersion::V2);
    }

    LANGUAGES {
        /// The language of untranslated texts, for their numbers and dates.
        "default": Text => "en";
        /// How numbers without a filter are written: as in English, or as in the text's language. In edition 2 it defaults to `locale`.
        "separators": OneOf(&["english", "locale"]), since(ClusterVersion::V2) => "english";
        /// A tag with the customer's language. `language` in the request's context takes precedence.
        "tag": Text, title("tag");
        /// A tag with the customer's tone, such as `casual`.
        "tone_tag": Text, title("tag");
        /// Built-in phrases and formats, by language, or under `default` for all others.
        "words": Map(&Object(&WORDS)), title("map by language");
    }

    /// The built-in phrases and formats of a language.
    WORDS {
        /// Precedes the reasons in a script.
        "why_this": Text => "Why this:";
        /// In a script, precedes the channel and time at which the offer was already presented.
        "told_before": Text => "Already told:";
        /// The reason that cites a purchase. `{{ product }}` is the offer's title.
        "because_bought": Text, since(ClusterVersion::V3) => "Because you bought {{ product }}";
        /// How `true` is written.
        "yes": Text => "yes";
        /// How `false` is written.
        "no": Text => "no";
        /// Thousands separator.
        "thousands": Text => ",";
        /// Decimal separator.
        "decimal": Text => ".";
        /// The format of the `date` filter.
        "date": Text;
        /// The format of the `money` filter, with `#` for the amount.
        "money": Text;
    }
}
