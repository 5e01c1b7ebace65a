//! The form of each kind of setting. Keys are those of an item's [view](super::view); `#` stands for a row of a list.

use super::Control::{
    Condition, Customers, Date, Duration, EventValue, Formula, Lines, List, MultiSelect, Number, Optional,
    Percent, Select, Text,
};
use super::Options::{self, Fixed};
use super::{Field, Group, Setting};

/// The title of the collapsed group.
pub(super) const MORE: &str = "More settings";
pub(super) const POLICY: (&str, &str) = ("Contact policy", "settings/contact-policy");
/// The page of the settings that have no editor of their own.
pub(super) const GENERAL: (&str, &str) = ("General", "settings/general");

#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    Setting {
        section: "tenant", noun: "general settings", list: GENERAL, required: &[], template: "",
        groups: &[("", &[
            ("name", "Company name", Text, "Customers see it when they unsubscribe."),
            ("country", "Country", Optional(Options::Countries), "Of phone numbers without a country code."),
            ("zone", "Time zone", Text, "Such as Europe/Berlin. Quiet hours and reports use it."),
            ("currency", "Currency", Text, "Of all prices, such as EUR."),
            ("links_url", "Address for links", Text,
                "Such as `https://go.example`, whose path `/l/` leads to Rapport. Without it no clicks are counted, and no message with an \
                 unsubscribe link is sent."),
            ("phone_tag", "Phone number is in", Optional(Options::TextAttributes), "New channels and uploads start with it."),
            ("email_tag", "E-mail address is in", Optional(Options::TextAttributes), "New channels and uploads start with it."),
        ])],
    },
    Setting {
        section: "languages", noun: "language settings", list: GENERAL, required: &[], template: "",
        groups: &[("", &[
            ("default", "Language of your texts", Optional(Options::Languages), "Customers without a translation get these."),
            ("tag", "Language is in", Optional(Options::TextAttributes),
                "As a code, such as de or pt-BR. Marketing needs consent to profiling for it, unless the attribute personalises texts."),
        ])],
    },
    Setting {
        section: "aliases", noun: "customer ID settings", list: GENERAL, required: &[], template: "",
        groups: &[("", &[
            ("kinds", "Your systems also identify customers by", MultiSelect(Fixed(&[("phone", "Phone number"), ("email", "E-mail address")])),
                "Different spellings of these then mean the same customer."),
            ("country", "Country", Optional(Options::Countries), ""),
        ])],
    },
    Setting {
        section: "approvals", noun: "approval rule for changes", list: GENERAL, required: &[], template: "",
        groups: &[("", &[("count", "Approvals for a change", Number, "By publishers other than its authors. Empty: none.")])],
    },
    Setting {
        section: "campaign_approvals", noun: "approval rule for campaigns", list: GENERAL, required: &[], template: "",
        groups: &[("", &[("count", "Approvals for a campaign", Number, "Require them for changes too, or one publisher can lift this.")])],
    },
    Setting {
        section: "pauses", noun: "sales pause", list: ("Sales pauses", "settings/pauses"), required: &[], template: "{}",
        groups: &[("What is suspended", &[
            ("purposes", "Purposes", MultiSelect(Options::Purposes), "None ticked: all but service and regulatory messages."),
            ("when", "Customers", Customers, ""),
        ])],
    },
    Setting {
        section: "call_reasons", noun: "call reason", list: ("Call reasons", "settings/call-reasons"), required: &["title"], template: "{}",
        groups: &[("On the agent's page", &[
            ("title", "Button", Text, "Such as Wants to cancel."),
            ("event", "A click sends the event", Optional(Options::Events), "Only an event without required fields."),
        ])],
    },
    Setting {
        section: "replies", noun: "reply keywords", list: ("Reply keywords", "settings/replies"), required: &[], template: "{}",
        groups: &[("Keywords, separated by commas", &[
            ("yes", "Accept the offer", List, "Such as YES, OK."),
            ("no", "Decline the offer", List, ""),
            ("stop", "Opt out", List, "STOP and other common words always work."),
            ("start", "Opt in again", List, ""),
            ("refused", "Answer if an acceptance is refused", Lines, "Empty: no answer."),
        ])],
    },
    Setting {
        section: "caps", noun: "frequency cap", list: POLICY, required: &["limit"],
        template: r#"{"match": "c.purpose == 'marketing'", "limit": 2, "window": {"rolling": "7d"}}"#,
        groups: &[
            ("Limit", &[
                ("limit", "At most", Number, ""),
                ("counts", "Counting", Select(Fixed(&[
                    ("reserved", "Messages sent"), ("shown", "Messages and impressions"), ("accepted", "Acceptances"),
                ])), ""),
                ("window.rolling", "Within", Duration, "Any period of this length, such as 7 days."),
                ("window.calendar", "Or per calendar", Optional(Fixed(PERIODS)), ""),
                ("subject", "Counted for", Select(Options::Subjects), ""),
            ]),
            ("Applies to", &[CHANNELS, PURPOSES]),
            (MORE, &[OFFER, FAMILY, CONDITION, ("reserve", "Keep the last contact for a priority of", Number, "")]),
        ],
    },
    Setting {
        section: "quiet_hours", noun: "quiet hours", list: POLICY, required: &[],
        template: r#"{"match": "c.purpose == 'marketing'", "local": ["21:00-08:00"]}"#,
        groups: &[
            ("Send nothing", &[
                ("from", "From", Text, "In the customer's local time, such as 21:00."),
                ("until", "Until", Text, ""),
                ("on_hit", "Messages that are due", Select(Fixed(&[
                    ("defer", "Wait until the end"), ("drop", "Are not sent"), ("switch_channel", "Try the next channel"),
                ])), ""),
                ("days", "Starting on", MultiSelect(Fixed(&[
                    ("mon", "Monday"), ("tue", "Tuesday"), ("wed", "Wednesday"), ("thu", "Thursday"),
                    ("fri", "Friday"), ("sat", "Saturday"), ("sun", "Sunday"),
                ])), "None ticked: every day."),
            ]),
            ("Applies to", &[CHANNELS, PURPOSES]),
            (MORE, &[
                ("local", "Further hours", List, "Such as 12:00-14:00."),
                ("holidays", "Holidays", List, "Quiet all day, such as 2027-12-25, 2027-12-26."),
                ("expire", "Longest wait", Duration, "Empty: 24 hours."),
                OFFER, FAMILY, CONDITION,
            ]),
        ],
    },
    Setting {
        section: "suppress", noun: "suppression rule", list: POLICY, required: &["then"],
        template: r#"{"on": "rejected", "count": 1, "scope": "offer", "then": "30d"}"#,
        groups: &[
            ("After", &[
                ("on", "Response", Select(Fixed(&[
                    ("rejected", "Rejected"), ("ignored", "Ignored"), ("clicked", "Clicked"), ("accepted", "Accepted"),
                    ("shown", "Shown first, without a click or a response"),
                ])), ""),
                ("match", "Only for offers where", Text, "A rule such as c.family != 'bundle'. Empty: all offers."),
                ("count", "Number of times", Number, "Empty: once."),
                ("within", "Within", Duration, "Such as 90 days. Empty: ever."),
                ("by", "Given by", Select(Fixed(&[("", "Anybody"), ("customer", "The customer"), ("agent", "An agent")])), ""),
            ]),
            ("Then", &[
                ("scope", "Suppress", Select(Fixed(&[
                    ("offer", "The offer"), ("family", "The offer's family"), ("group", "The offer's group"),
                    ("partner", "The partner's offers"), ("all", "All offers"),
                ])), ""),
                ("then", "Duration", Duration, "Such as 30 days, or forever."),
                ("channels", "Channels", MultiSelect(Options::Channels), "None ticked: all."),
            ]),
        ],
    },
    Setting {
        section: "context_weights", noun: "context weight", list: ("Strategy", "settings/strategy"), required: &[], template: "{}",
        groups: &[
            ("Weight", &[
                ("call_reason", "Reason for the call", Optional(Options::CallReasons), "Those of Settings → Call reasons."),
                ("when", "Applies when", Condition, "A rule such as c.channel == 'app'. It may be empty beside a reason."),
                ("weight", "Percent on top of the priority", Number, "Below 0 it lowers it."),
                ("first", "Comes first", Select(NO_YES), "Ahead of all other offers, except a pinned one."),
            ]),
            ("Applies to", &[
                ("group", "Only the offer group", Text, ""),
                ("family", "Only the offer family", Optional(Options::Families), ""),
                ("offer", "Only the offer", Optional(Options::Offers), ""),
            ]),
        ],
    },
    Setting {
        section: "holdouts", noun: "control group", list: POLICY, required: &["share"], template: r#"{"share": 0.05}"#,
        groups: &[
            ("Group", &[("share", "Share of customers", Percent, "They get no marketing, or none of what you choose below."), ADJUST_BY]),
            (MORE, &[OFFER, FAMILY, ("use_case", "Only the use case", Text, ""), PURPOSES, CONDITION, SALT]),
        ],
    },
    Setting {
        section: "calendar", noun: "calendar entry", list: POLICY, required: &["from", "to"], template: "{}",
        groups: &[("Period", &[
            ("from", "First day", Date, ""),
            ("to", "Last day", Date, ""),
            ("exclusive", "Other marketing waits", Select(NO_YES), ""),
            ("segment", "Customers", Customers, ""),
        ])],
    },
    Setting {
        section: "experiments", noun: "experiment", list: ("Experiments", "experiments"), required: &[], template: "",
        groups: &[
            ("Measurement", &[
                ("hypothesis", "Hypothesis", Lines, ""),
                ("kpi", "Success metric", Optional(Options::Metrics), ""),
                ("measure", "Measured as", Select(Fixed(&[("rate", "Share of customers"), ("amount", "Amount per customer")])), ""),
                ("margin", "Smallest relevant difference", Percent, ""),
                ("guardrails", "Guardrails", MultiSelect(Options::Metrics), "These must not get worse."),
                ADJUST_BY,
            ]),
            ("End", &[
                ("enabled", "Running", Select(YES_NO), ""),
                ("stop", "Stop automatically", Select(Fixed(&[
                    ("never", "Never"), ("harmful", "If a variant is worse"), ("decided", "When it is decided"),
                ])), ""),
                ("until", "Last day", Date, ""),
                ("contacts_max", "Contacts at most", Number, ""),
                ("budget", "Budget", Number, "In your currency."),
            ]),
            ("Participants", &[("share", "Share of customers", Percent, "Empty: all."), SALT, ("segment", "Customers", Customers, "")]),
        ],
    },
    Setting {
        section: "tags", noun: "attribute", list: ("Attributes", "settings/attributes"), required: &[],
        template: r#"{"type": "string"}"#,
        groups: &[
            ("Values", &[
                ("type", "Type", Select(Fixed(TYPES)), "Changing it later hides the stored values."),
                ("values", "Choices", List, "For a choice, such as bronze, silver, gold."),
                ("formula", "Computed as", Condition, "Such as `days_since(t.last_at)`. Empty: imports and events set it."),
                ("private", "Private", Select(NO_YES), "Rules may use a private attribute, but no text or agent sees it."),
                ("personalises", "Personalises texts", Select(NO_YES),
                    "For a name or a language: placeholders and translations use it without consent to profiling. Rules never do."),
            ]),
            (MORE, &[
                ("text", "Display name", Text, ""),
                ("min", "Smallest number", Number, "Give both limits, or neither."),
                ("max", "Largest number", Number, ""),
                ("money", "Is an amount of money", Select(NO_YES), ""),
                ("max_age", "Outdated after", Duration, "An older value counts as unknown."),
                ("since", "Events count from", Date, "Set for an indicator that was added while its events already arrived."),
                ("filled_from", "Filled from files since", Date, "The first day of the files. Until then it is unknown, or until its period has passed."),
                ("learn", "Models may use it", Select(YES_NO), ""),
                ("explain", "Reasons may name it", Select(YES_NO), "Customers see reasons in the app, and agents read them out."),
                ("group", "Listed under", Text, ""),
                ("owner_team", "Owning team", Text, ""),
                ("reason", "Reason for agents", Text, "Such as `you use {{ value }} MB`."),
                ("purposes", "Only for the purposes", MultiSelect(Options::Purposes), "None ticked: all."),
            ]),
        ],
    },
    Setting {
        section: "events", noun: "event", list: ("Events", "settings/events"), required: &[], template: "{}",
        groups: &[
            ("Its fields", &[
                ("fields.number", "Numbers", List, "Such as `amount, discount?`. A question mark makes a field optional."),
                ("fields.int", "Whole numbers", List, ""),
                ("fields.string", "Texts", List, ""),
                ("fields.bool", "Yes or no", List, ""),
                ("fields.time", "Times", List, ""),
            ]),
            ("Attribute change #", &[
                ("updates.#.tag", "Attribute #", Optional(Options::Attributes), ""),
                ("updates.#.operation", "Change #", Optional(Fixed(OPERATIONS)), ""),
                ("updates.#.value", "Value #", EventValue, "Choose one of its fields, or write a formula."),
                ("updates.#.window", "Period #", Duration, "Such as 30 days."),
                ("updates.#.days", "Or whole days #", Optional(Fixed(DAYS)), "Before today. Best for a sum or a count from daily files."),
                ("updates.#.per", "Or per calendar #", Optional(Fixed(PERIODS)), "In the customer's time zone."),
                ("updates.#.when", "Condition #", Condition, "Such as `data.amount >= 20`."),
            ]),
        ],
    },
    Setting {
        section: "lifecycle", noun: "life cycle", list: ("Life cycle", "settings/lifecycle"), required: &["tag", "stages"], template: "{}",
        groups: &[
            ("Stages", &[
                ("tag", "The stage is in", Optional(Options::TextAttributes), "An attribute with a choice of values."),
                ("stages", "Stages", List, "Its values, such as active, dormant. Customers begin in the first."),
                ("daily", "Daily round at", Text, "It makes the moves that depend on time. Empty: 06:00."),
            ]),
            ("Move #", &[
                ("moves.#.from", "From #", List, "One or more stages, or `any`."),
                ("moves.#.to", "To #", Text, "Clear all fields to remove the move."),
                ("moves.#.on", "On the event #", Optional(Options::Events), ""),
                ("moves.#.when", "Condition #", Condition, "Such as `days_since(t.last_at) >= 30`."),
            ]),
        ],
    },
    Setting {
        section: "outcomes", noun: "outcome", list: ("Outcomes", "settings/outcomes"), required: &[], template: "{}",
        groups: &[
            ("What counts", &[
                ("on", "Event", Optional(Options::Events), ""),
                ("from", "Or a file", Optional(Fixed(&[("purchases", "Imported purchases")])), "In place of an event."),
                ("on_stage", "Or reaching the stage", Optional(Options::Stages), "Such as dormant, for churn. It has no amount or worth."),
                ("within", "Within", Duration, "After the contact. Empty: 30 days."),
                ("better", "Aim", Select(Fixed(&[("more", "More of them"), ("less", "Fewer of them")])), ""),
                ("amount", "Amount", Optional(Options::Amounts), "The field with its size."),
                ("worth", "Worth", Formula, "What one gains or loses in money, such as 25 or `data.amount * 0.3`."),
            ]),
            (MORE, &[
                ("score", "Survey score", Optional(Fixed(&[("nps", "NPS, 0 to 10"), ("csat", "CSAT, 1 to 5")])), ""),
                ("when", "Condition", Condition, "Such as `data.amount >= 20`."),
            ]),
        ],
    },
    Setting {
        section: "orders", noun: "order", list: ("Orders", "settings/orders"), required: &[], template: "{}",
        groups: &[
            ("Fulfilment", &[
                ("to", "System", Optional(Options::Channels), "The channel that carries out the order."),
                ("voucher", "Or voucher pool", Text, ""),
                ("data", "Data", Lines, "One field on each line, such as `price: c.price`."),
                ("cost", "Cost per order", Formula, "In your currency, such as 1 or `data.amount * 0.1`."),
            ]),
            ("Messages to the customer", &[
                ("on_done.channel", "Confirm by", Optional(Options::Channels), ""),
                ("on_done.content.text", "Confirmation", Lines, "Sent once the order is done. `{{ order.price }}` reads a field of its data."),
                ("on_failed.channel", "Apologise by", Optional(Options::Channels), ""),
                ("on_failed.content.text", "Apology", Lines, "Sent once it has definitely failed."),
            ]),
            ("Limit for each customer", &[
                ("limit.count", "Orders at most", Number, "Empty: no limit."),
                ("limit.window.calendar", "Per calendar", Optional(Fixed(PERIODS)), ""),
                ("limit.window.rolling", "Or within", Duration, "Such as 7 days. Neither: ever."),
            ]),
            ("Budget for all customers", &[
                ("budget.amount", "Total cost at most", Number, "Empty: no budget."),
                ("budget.window.calendar", "Renewed every", Optional(Fixed(PERIODS)), "Not set: never."),
            ]),
            (MORE, &[
                ("done_when", "Done when the system", Select(Fixed(&[("reported", "Reports success"), ("taken", "Takes the order")])), ""),
                ("report_within", "Result due within", Duration, "Empty: 7 days."),
                ("recheck", "Refuse outdated acceptances", Select(YES_BY_DEFAULT), ""),
                ("release_on_failure", "Undo the sale after a failure", Select(YES_BY_DEFAULT), "Returns the stock, and permits another attempt."),
            ]),
        ],
    },
    Setting {
        section: "partners", noun: "partner", list: ("Partners", "settings/partners"), required: &[], template: "{}",
        groups: &[("Access", &[
            ("audience_min", "Smallest audience", Number, "None of its offers may target fewer customers."),
            ("tags", "Attributes that it may use", MultiSelect(Options::Attributes), ""),
        ])],
    },
    Setting {
        section: "layouts", noun: "layout", list: ("E-mail layouts", "settings/layouts"), required: &[], template: "{}",
        groups: &[("Frame", &[
            ("logo", "Logo URL", Text, "An image, shown 40 pixels high above each e-mail."),
            ("color", "Colour", Text, "Of buttons in e-mails, such as `#00aa55`."),
            ("footer", "Footer with postal address", Lines, "Your company's name and address, below each e-mail."),
            ("html", "HTML", Lines, "With `{{ content }}`, `{{ logo }}`, `{{ footer }}` and `{{ unsubscribe_link }}`. Empty: the built-in frame."),
        ])],
    },
    Setting {
        section: "channels", noun: "channel", list: ("Channels", "settings/channels"), template: r#"{"kind": "inbound"}"#,
        required: &["host", "system_id", "sender", "from", "url", "brokers", "topic", "path"],
        groups: &[],
    },
];

/// The kinds of channel, each with its label and its own groups.
#[rustfmt::skip]
pub(super) const CHANNEL_KINDS: &[(&str, &str, &[Group])] = &[
    ("inbound", "App or website", &[]),
    ("smpp", "SMSC (SMPP)", &[
        ("Connection", &[
            ("host", "Host", Text, ""),
            ("port", "Port", Number, "Empty: 2775, or 3550 with TLS."),
            ("tls", "TLS", Select(NO_YES), ""),
            ("system_id", "System ID", Text, "The account's name."),
            ("sender", "Sender", Text, "A number, or a name of up to 11 characters. Customers can't reply STOP to a name."),
        ]),
        SENDING,
        (MORE, &[
            ("system_type", "System type", Text, ""),
            ("bind", "Bind as", Select(Fixed(&[("transceiver", "Transceiver"), ("separate", "Transmitter and receiver")])), ""),
            ("binds", "Number of binds", Number, "Empty: 1."),
            ("failover_host", "Failover host", Text, ""),
            ("alphabet", "Alphabet", Select(Fixed(&[("gsm", "GSM"), ("latin1", "Latin-1"), ("ascii", "ASCII")])), ""),
        ]),
    ]),
    ("smtp", "Mail relay (SMTP)", &[
        ("Connection", &[
            ("host", "Host", Text, ""),
            ("port", "Port", Number, "Empty: 587, 465 or 25, by the encryption."),
            ("tls", "Encryption", Select(Fixed(&[("starttls", "STARTTLS"), ("implicit", "TLS"), ("none", "None")])), ""),
            ("from", "Sender", Text, "Such as `Telco <news@telco.example>`."),
            ("user", "User", Text, "Empty: the sender's address."),
            ("layout", "Layout for plain offers", Optional(Options::Layouts), "Offers without an e-mail of their own get it, with its unsubscribe link."),
        ]),
        SENDING,
        (MORE, &[("reply_to", "Replies go to", Text, ""), ("return_path", "Bounces go to", Text, "")]),
    ]),
    ("webhook", "Webhook", &[("Connection", &[("url", "Webhook URL", Text, "Each message is posted there as JSON.")]), SENDING]),
    ("http", "HTTP API", &[
        ("Request", &[
            ("url", "URL", Text, "It may have placeholders, such as `{{ to }}`."),
            ("method", "Method", Select(Fixed(&[("POST", "POST"), ("GET", "GET"), ("PUT", "PUT"), ("PATCH", "PATCH")])), ""),
            ("success.body_contains", "Success text", Text, "The response must contain it. Empty: any 2xx status."),
            ("headers", "Headers", Lines, "One on each line, such as `x-api-key: {{ secret }}`."),
            ("body", "Body", Lines, "Empty: the message as JSON."),
        ]),
        ("Authentication", &[
            ("auth.kind", "Scheme", Optional(Fixed(&[
                ("basic", "User and password"), ("bearer", "Bearer token"), ("oauth2", "OAuth 2.0"), ("oauth2_jwt", "OAuth 2.0 with a JWT"),
            ])), ""),
            ("auth.user", "User", Text, ""),
            ("auth.token_url", "OAuth token endpoint", Text, ""),
            ("auth.client_id", "OAuth client ID", Text, ""),
            ("auth.scope", "OAuth scopes", Text, ""),
        ]),
        SENDING,
    ]),
    ("kafka", "Kafka", &[
        ("Connection", &[
            ("brokers", "Brokers", Text, "Such as `kafka-1:9092, kafka-2:9092`."),
            ("topic", "Topic", Text, ""),
            ("tls", "TLS", Select(NO_YES), ""),
            ("user", "User", Text, ""),
            ("mechanism", "SASL mechanism", Text, "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512."),
        ]),
        ("OAuth, instead of a user", &[
            ("auth.kind", "Scheme", Optional(Fixed(&[("oauth2", "OAuth 2.0"), ("oauth2_jwt", "OAuth 2.0 with a JWT")])), ""),
            ("auth.token_url", "OAuth token endpoint", Text, ""),
            ("auth.client_id", "OAuth client ID", Text, ""),
            ("auth.scope", "OAuth scopes", Text, ""),
        ]),
        SENDING,
    ]),
    ("file", "File", &[
        ("Destination", &[
            ("path", "File name", Text, "In the node's data directory."),
            ("columns", "CSV columns", List, "For a call list, such as to, offer, content.text. Empty: JSON lines."),
        ]),
        SENDING,
    ]),
];

#[rustfmt::skip]
pub(super) const SENDING: Group = ("Sending", &[
    ("to", "Recipient's address", Select(Options::Addresses),
        "Automatic: the phone number for SMS, the e-mail address for e-mail, and otherwise the customer's ID."),
    ("cost", "Cost per message", Number, "In your currency; for SMS, per part."),
    ("footer", "Opt-out notice", Lines, "Added to each marketing message, such as Reply STOP to opt out."),
    ("translated_footers", "Its translations", Lines, "One on each line, such as `de: Abmelden mit STOP`."),
    ("rate", "Messages per second", Number, "Empty: no limit."),
    ("question_gap", "Time between marketing questions", Optional(Fixed(&[("0s", "None"), ("10m", "10 minutes"), ("30m", "30 minutes"), ("1h", "1 hour"), ("3h", "3 hours")])),
        "So that a YES has one meaning. Not set: 30 minutes."),
    ("delivery", "If delivery is in doubt", Optional(Fixed(&[("at_least_once", "Send again"), ("at_most_once", "Never repeat")])),
        "Not set: SMPP and SMTP never repeat a message; others do."),
    ("timeout", "Timeout", Duration, "Empty: 10 seconds."),
]);

#[rustfmt::skip]
pub(super) const TYPES: &[(&str, &str)] = &[
    ("string", "Text"), ("number", "Number"), ("int", "Whole number"), ("bool", "Yes or no"), ("enum", "Choice"), ("time", "Date and time"),
];

#[rustfmt::skip]
pub(super) const OPERATIONS: &[(&str, &str)] = &[
    ("set", "Set to the value"), ("add", "Add the value"), ("take", "Subtract the value"), ("count", "Count the events"),
    ("sum", "Sum of the values"), ("avg", "Average value"), ("max", "Largest value"), ("min", "Smallest value"),
    ("median", "Usual value (median)"), ("most", "Most frequent value"), ("gap", "Usual days between events"),
    ("unset", "Clear"), ("own", "Owns the product"), ("disown", "No longer owns the product"),
];

const DAYS: &[(&str, &str)] = &[
    ("1", "Yesterday"),
    ("7", "7 days"),
    ("14", "14 days"),
    ("28", "28 days"),
    ("30", "30 days"),
    ("60", "60 days"),
    ("90", "90 days"),
];
const PERIODS: &[(&str, &str)] =
    &[("day", "Day"), ("week", "Week"), ("month", "Month"), ("quarter", "Quarter")];
const NO_YES: Options = Fixed(&[("false", "No"), ("true", "Yes")]);
const YES_BY_DEFAULT: Options = Fixed(&[("", "Default (yes)"), ("true", "Yes"), ("false", "No")]);
const YES_NO: Options = Fixed(&[("true", "Yes"), ("false", "No")]);
const CHANNELS: Field = ("match.channel", "Channels", MultiSelect(Options::Channels), "None ticked: all.");
const PURPOSES: Field = ("match.purpose", "Purposes", MultiSelect(Options::Purposes), "None ticked: all.");
const OFFER: Field = ("match.offer", "Only the offer", Optional(Options::Offers), "");
const FAMILY: Field = ("match.family", "Only the offer family", Optional(Options::Families), "");
const CONDITION: Field = ("match.rest", "Further condition", Condition, "In the rule language.");
const ADJUST_BY: Field = (
    "adjust_by",
    "Adjust results by",
    Optional(Options::Covariates),
    "An attribute that predicts results, such as earlier revenue, gives a verdict sooner. Choosing it later selects new groups.",
);
const SALT: Field = ("salt", "Random seed", Text, "Another one selects other customers.");
