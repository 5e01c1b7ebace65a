//! The keys of `channels`, and of the other sections that deliver something.

use super::declare::FromFields;
use super::declare::{keys, maps};
use super::fields::Fields;
use super::http_channel::{HTTP, HTTP_AUTH, HttpKeys, TextMap};
use super::{Located, Text};
use std::collections::BTreeMap;

maps! {
    /// A channel.
    CHANNEL: Channel, including(&[&HTTP, &SERVER]) => finish_channel {
        /// `inbound` channels request decisions. The others send messages.
        kind: Text = OneOf(&["inbound", "webhook", "file", "kafka", "http", "smpp", "smtp"]), required;
        /// With `webhook` and `http`: address of the gateway. With `http` its path and query are a [template](../../how-to/call-an-http-system.md#templates).
        url: Option<Text> = Text;
        /// The provider that delivers the messages. Rules read it as `c.provider`. Default: the channel's name.
        provider: Option<Text> as omitted = Text;
        /// Where the customer's address is: `t.TAG`, `{alias: phone}` or `{alias: email}`. Default: the gateway looks it up.
        ("to") = Either(&Text, &Object(&ADDRESS_ALIAS));
        to: Option<Text> as omitted;
        to_alias: Option<Text> as omitted;
        /// With `file`: the file, in JSON lines unless it has `columns`.
        path: Option<Text> as omitted = Text;
        /// With `kafka`: `host:port`, comma-separated.
        brokers: Option<Text> as omitted = Text;
        /// With `kafka`: the topic.
        topic: Option<Text> as omitted = Text;
        /// With `kafka` and `smpp`: `true` or `false` (the default). With `smtp`: `starttls` (the default), `implicit` or `none`.
        tls: Option<Text> as omitted = Expression, title("text");
        /// With `kafka`: the SASL user name. The secret is then the password, and signs nothing. With `smtp`: the same, by default the address of `from`.
        user: Option<Text> as omitted = Text;
        /// With `kafka` and `user`: the SASL mechanism.
        mechanism: Option<Text> as omitted = OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "PLAIN";
        /// How long one attempt may take, 60s at most.
        timeout: Option<Text> as omitted = Text, title("duration") => "10s";
        /// Concurrent attempts on each node. With `file` and `kafka` at most 64.
        in_flight: Option<Located<i64>> as omitted = Int, min(1), max(1024) => 8;
        /// From the first attempt to the second: at least twice `timeout`.
        retry_first: Option<Text> as omitted = Text, title("duration") => "30s";
        /// Longest time between two attempts.
        retry_most: Option<Text> as omitted = Text, title("duration") => "15m";
        /// When an unsent message is abandoned, 24h at most.
        give_up_after: Option<Text> as omitted = Text, title("duration") => "24h";
        /// Messages per second, across all nodes. Default: unlimited.
        rate: Option<Located<i64>> as omitted = Int, min(1), max(100000);
        /// What a message costs, in the tenant's currency; for SMS, each part.
        cost: Option<Located<f64>> as omitted = Number;
        /// Whether its messages are SMS, billed by the part. Always with `smpp`, never with `smtp`. Default for other kinds: whether its name has the word `sms`.
        sms: Option<Located<bool>> as omitted = Flag;
        /// `at_most_once` never repeats an attempt that may have been sent, and lists it as unsent. It is the default for `smpp`, `smtp`, and an `http` channel that takes orders, and not available for `kafka`. `at_least_once` says that the other system removes duplicates.
        delivery: Option<Text> as omitted = OneOf(&["at_least_once", "at_most_once"]);
        /// With `webhook`, `http` and `smtp`: concurrent connections of all nodes together. Default: `in_flight` for each node.
        connections: Option<Located<i64>> as omitted = Int, min(1), max(100000);
        /// The share of hard bounces above which the channel is [paused](../../how-to/opt-outs-and-blocklists.md#bounce-surges). 1 never pauses it. Default: 0.3.
        bounces_max: Option<Located<f64>> as omitted = Number;
        http: Option<HttpKeys> as omitted;
        server: BTreeMap<String, Text> as omitted;
        /// With `smpp`: optional parameters of every text, such as `{"0x1400": "1101"}`. A content's own `tlvs` are added.
        tlvs: BTreeMap<String, Text> as omitted = Map(&Expression), title("map by tag");
        /// With `file`: writes [CSV](../../how-to/work-with-a-call-centre.md) with `customer`, `contact_id` and these fields.
        columns: Vec<Text> as omitted = List(&Text);
        /// An [opt-out notice](#footers) for its marketing messages: a text, or `{default: TEXT, de: TEXT}`.
        footer: BTreeMap<String, Text> as omitted = Either(&Text, &Map(&Text)), title("text or map by language");
        /// The least time between two marketing [questions](journeys.md#questions) to a customer, 6h at most. Default: `30m`.
        question_gap: Option<Text> as omitted = Text, title("duration");
        /// The login to Kafka. That of the kind `http` is in `http`.
        auth: Option<TextMap> as omitted;
    }

    FEED: Feed, named("feed") => finish_feed {
        /// Its name. A renamed feed starts again as a new one.
        id: Text = Text, required;
        /// How facts are delivered.
        ("kind") = OneOf(&["webhook", "file", "kafka", "parquet"]), required;
        /// Only these [types](../facts.md#fact-types), such as `decision`. Default: all.
        types: Vec<Text> = List(&Text), title("list of kinds of facts");
        /// With `webhook`: address of the receiver.
        ("url") = Text;
        /// With `file`: the file, in JSON lines. With `parquet`: the directory for [the files](../../how-to/query-with-sql.md).
        ("path") = Text;
        /// With `kafka`: `host:port`, comma-separated.
        ("brokers") = Text;
        /// With `kafka`: the topic.
        ("topic") = Text;
        /// With `kafka`: whether the brokers use TLS.
        ("tls") = Expression, title("true or false");
        /// With `kafka`: the SASL user name. The secret is then the password, and signs nothing.
        ("user") = Text;
        /// With `kafka` and `user`: the SASL mechanism.
        ("mechanism") = OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "PLAIN";
        /// With `kafka`: [login by OAuth](../../how-to/read-from-kafka.md#sasl-and-tls), with the keys of a channel's `auth`.
        ("auth") = Object(&HTTP_AUTH);
        /// How long one attempt may take, 60s at most.
        ("timeout") = Text, title("duration") => "10s";
        /// From a failed attempt to the next. Doubles with each further failure.
        ("retry_first") = Text, title("duration") => "1s";
        /// Longest time between two attempts, 1h at most.
        ("retry_most") = Text, title("duration") => "1m";
        /// The transport settings, which it shares with channels.
        way: Channel;
        /// Every node sends its own facts, in no common order.
        parallel: Option<Located<bool>> as omitted = Flag => false;
        /// With `parquet`: how long a fact waits for others to share its file, 10m at most.
        every: Option<Text> as omitted = Text, title("duration") => "30s";
    }

    PREFERRED_CHANNEL: PreferredChannel {
        /// A tag with the channel that the customer chose.
        tag: Option<Text> = Text, title("tag"), names("tags");
        /// Fallback channels, in order.
        order: Vec<Text> = List(&Expression), title("list of channels"), names("channels");
    }

    /// Words of one language. Case, accents and punctuation around them do not matter.
    REPLIES: Replies {
        /// Opt-out keywords, beside the built-in ones.
        stop: Vec<Text> = List(&Expression), title("list of texts");
        /// Accept the last offer sent by that channel.
        yes: Vec<Text> = List(&Expression), title("list of texts");
        /// Reject the last offer sent by that channel.
        no: Vec<Text> = List(&Expression), title("list of texts");
        /// Opt-in keywords: restore the consent that an opt-out keyword withdrew.
        start: Vec<Text> as omitted = List(&Expression), title("list of texts");
        /// The text sent, once per message, to a customer whose YES is refused. It has no placeholders.
        refused: Option<Text> as omitted = Text;
    }
}

keys! {
    /// The keys of the kinds `smpp` and `smtp`.
    SERVER {
        /// With `smpp` and `smtp`: the host of the SMSC or relay.
        "host" = Text;
        /// Its port. Default: 2775 or, with TLS, 3550 for `smpp`; 587, 465 or 25 for `smtp`, by `tls`.
        "port" = Int, min(1), max(65535);
        /// With `smpp`: the account's name. Its password is the channel's secret.
        "system_id" = Expression, title("text");
        /// With `smpp`: the system type, if the SMSC asks for one.
        "system_type" = Expression, title("text");
        /// With `smpp`: the source address. A name of up to 11 characters, a short code, or a number.
        "sender" = Expression, title("text");
        /// With `smpp`: the host to bind to when `host` fails.
        "failover_host" = Text;
        /// Its port. Default: `port`.
        "failover_port" = Int, min(1), max(65535);
        /// With `smpp`: `separate` opens a transmitter and a receiver for each of `binds`.
        "bind" = OneOf(&["transceiver", "separate"]) => "transceiver";
        /// With `smpp`: the `service_type` of every text, up to 5 characters.
        "service_type" = Expression, title("text");
        /// With `smpp`: the sender's type of number. Default: derived from `sender`.
        "source_ton" = Int, min(0), max(6);
        /// With `smpp`: the sender's numbering plan. Default: derived from `sender`.
        "source_npi" = Int, min(0), max(18);
        /// With `smpp`: the recipient's type of number. With 2 (national), numbers of the playbook's country lose their calling code.
        "destination_ton" = Int, min(0), max(6) => 1;
        /// With `smpp`: the recipient's numbering plan.
        "destination_npi" = Int, min(0), max(18) => 1;
        /// With `smpp`: a long text is submitted in parts with a user data header or SAR parameters, or whole.
        "concatenation" = OneOf(&["udh", "sar", "message_payload"]) => "udh";
        /// With `smpp`: how many parts of a long text get a receipt.
        "part_receipts" = OneOf(&["all", "one"]) => "all";
        /// With `smpp`: further statuses that blame the recipient, such as `["0x410"]`. Such a text is not retried.
        "permanent_statuses" = List(&Expression), title("list of statuses");
        /// With `smpp`: binds of the whole cluster. `in_flight` is the window of each, and `rate` counts the parts of all.
        "binds" = Int, min(1), max(64) => 1;
        /// With `smpp`: the time between two `enquire_link` requests.
        "keep_alive" = Text, title("duration") => "30s";
        /// How long the gateway may try to deliver a message. Its [deadline](../delivery.md#the-deadline-of-a-message) is never in the customer's quiet hours. With `smpp`, `none` leaves `validity_period` empty.
        "validity" = Text, title("duration") => "24h";
        /// With `smpp`: the base in which the text of a receipt writes the message id.
        "receipt_ids" = OneOf(&["auto", "hex", "decimal"]) => "auto";
        /// With `smpp`: what the SMSC means by `data_coding` 0.
        "alphabet" = OneOf(&["gsm", "latin1", "ascii"]) => "gsm";
        /// With `smtp`: the sender, such as `Telco <news@telco.example>`.
        "from" = Text;
        /// With `smtp`: where replies go. Default: to `from`.
        "reply_to" = Text;
        /// With `smtp`: the envelope sender, which gets delivery reports. Default: the address of `from`.
        "return_path" = Text;
        /// With `smtp`: the layout for offers that have only a `default` content. Its `title` becomes the subject.
        "layout" = Text;
    }

    ADDRESS_ALIAS {
        /// The customer's id if it is of this kind, or else the newest such alias.
        "alias" = OneOf(&["phone", "email"]), required;
    }

    BILLING {
        /// How messages are sent.
        "kind" = OneOf(&["webhook", "file", "kafka"]), required;
        /// With `webhook`: address of the gateway.
        "url" = Text;
        /// Not for billing.
        "provider" = Text;
        /// With `file`: the file, in JSON lines.
        "path" = Text;
        /// With `kafka`: `host:port`, comma-separated.
        "brokers" = Text;
        /// With `kafka`: the topic.
        "topic" = Text;
        /// With `kafka`: whether the brokers use TLS.
        "tls" = Expression, title("true or false");
        /// With `kafka`: the SASL user name. The secret is then the password, and signs nothing.
        "user" = Text;
        /// With `kafka` and `user`: the SASL mechanism.
        "mechanism" = OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) => "PLAIN";
        /// With `kafka`: [login by OAuth](../../how-to/read-from-kafka.md#sasl-and-tls), with the keys of a channel's `auth`.
        "auth" = Object(&HTTP_AUTH);
        /// How long one attempt may take, 60s at most.
        "timeout" = Text, title("duration") => "10s";
        /// Concurrent attempts on each node. With `file` and `kafka` at most 64.
        "in_flight" = Int, min(1), max(1024) => 8;
        /// Rate limit in instructions per second, across all nodes.
        "rate" = Int, min(1), max(100000);
        /// From the first attempt to the second: at least twice `timeout`.
        "retry_first" = Text, title("duration") => "30s";
        /// Longest time between two attempts.
        "retry_most" = Text, title("duration") => "15m";
        /// Not for billing, which is retried until it responds.
        "give_up_after" = Text, title("duration");
        /// Not for billing.
        "cost" = Number;
    }
}

/// Billing and feeds are read as channels too. They declare fewer keys, and no recipient.
fn finish_channel(channel: &mut Channel, fields: &mut Fields<'_>) -> Option<()> {
    if !fields.declares("to") {
        return fields.read_into("auth", &mut channel.auth).then_some(());
    }

    if fields.is_map("to") {
        [channel.to_alias] = fields.flatten("to");
    } else {
        channel.to = fields.text("to");
    }
    channel.server = fields.texts_of(&SERVER);
    channel.http = fields.included();

    let has_only_auth = fields.count_written(&HTTP) == 1 && fields.is_map("auth");
    if has_only_auth && channel.kind.value == "kafka" {
        channel.auth = channel.http.take().and_then(|keys| keys.auth);
    }
    Some(())
}

fn finish_feed(feed: &mut Feed, fields: &mut Fields<'_>) -> Option<()> {
    feed.way = Channel::from_fields(fields)?;
    Some(())
}
