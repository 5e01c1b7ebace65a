//! Compiles the settings of `smpp` and `smtp` channels.

use super::context::CompileContext;
use crate::source::{Channel as Raw, Source, Text};
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::value::Name;
use playbook::base::version::ClusterVersion;
use playbook::channels::{Channel, Destination};
use playbook::protocols::{
    Alphabet, Concatenation, Mailbox, ReceiptIds, Smpp, SmppAccount, Smtp, SmtpTls, TLV_BYTES_MAX,
    smpp_number, tlv_tag,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Keys specific to SMPP; those specific to SMTP follow.
const SMPP_KEYS: [&str; 18] = [
    "system_id",
    "system_type",
    "sender",
    "binds",
    "keep_alive",
    "receipt_ids",
    "alphabet",
    "failover_host",
    "failover_port",
    "bind",
    "service_type",
    "source_ton",
    "source_npi",
    "destination_ton",
    "destination_npi",
    "concatenation",
    "part_receipts",
    "permanent_statuses",
];
const SMTP_KEYS: [&str; 4] = ["from", "reply_to", "return_path", "layout"];
/// Maximum binds per account, above what any SMSC allows.
const BINDS_MAX: u32 = 64;
/// SMSCs close a bind after a minute or more of silence.
const KEEP_ALIVE_MS: i64 = 30_000;

/// The destination of a channel of kind `smpp`.
pub fn smpp(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<Destination> {
    let mut settings = Settings { raw, label, cx };
    let is_tls = settings.keyword("tls", &[("false", false), ("true", true)]);
    let (host, port) = settings.server(if is_tls { 3550 } else { 2775 });

    let ascii = |max: usize| {
        move |text: &str| {
            let is_valid =
                (1..=max).contains(&text.len()) && text.bytes().all(|byte| matches!(byte, b' '..=b'~'));
            is_valid.then(|| Name::from(text))
        }
    };
    let system_id = settings.required("system_id", "give up to 15 ASCII characters", ascii(15));
    let system_type = settings.optional("system_type", "give up to 12 ASCII characters", ascii(12));
    let sender =
        settings.required("sender", "give a number, or a name of up to 11 ASCII characters", |text| {
            let is_number = text.strip_prefix('+').unwrap_or(text).bytes().all(|byte| byte.is_ascii_digit());
            ascii(if is_number { 20 } else { 11 })(text)
        });

    let binds_max = raw.rate.as_ref().map_or(BINDS_MAX, |rate| rate.value.clamp(1, BINDS_MAX.into()) as u32);
    let binds = settings.optional("binds", &format!("give a number from 1 to {binds_max}"), |text| {
        text.parse().ok().filter(|binds| (1..=binds_max).contains(binds))
    });

    let id_formats = [("auto", ReceiptIds::Auto), ("hex", ReceiptIds::Hex), ("decimal", ReceiptIds::Decimal)];
    let receipt_ids = settings.keyword("receipt_ids", &id_formats);
    let alphabets = [("gsm", Alphabet::Gsm), ("latin1", Alphabet::Latin1), ("ascii", Alphabet::Ascii)];
    let alphabet = settings.keyword("alphabet", &alphabets);

    let keep_alive_ms = settings.duration("keep_alive", KEEP_ALIVE_MS);
    let sends_validity = settings.get("validity").is_none_or(|text| text.value != "none");

    let failover = settings.failover(port);
    let has_separate_binds = settings.keyword("bind", &[("transceiver", false), ("separate", true)]);
    let service_type = settings.optional("service_type", "give up to 5 ASCII characters", ascii(5));
    let source_type = settings.address_type("source", sender_type(sender.as_deref().unwrap_or_default()));
    let destination_type = settings.address_type("destination", [1, 1]);

    let concatenation = settings.keyword("concatenation", &Concatenation::NAMES);
    let has_receipt_per_part = settings.keyword("part_receipts", &[("all", true), ("one", false)]);
    let permanent_statuses: Option<Vec<u32>> =
        settings.optional("permanent_statuses", "give error statuses such as 0x410", |list| {
            list.split(", ").map(|status| smpp_number(status).filter(|status| *status != 0)).collect()
        });

    let mut tlvs = Vec::new();
    for (tag, value) in &raw.tlvs {
        if let Some(number) = tlv_tag(tag)
            && value.value.len() <= TLV_BYTES_MAX
        {
            tlvs.push((number, value.value.as_str().into()));
        } else {
            let fix = format!("give a tag from 0x0000 to 0xffff and up to {TLV_BYTES_MAX} bytes of text");
            cx.error(value.at, format!("{label}: {tag} in tlvs is not a valid optional parameter"), fix);
        }
    }

    let account = SmppAccount {
        host: host?,
        port,
        failover,
        has_separate_binds,
        is_tls,
        system_id: system_id?,
        system_type: system_type.unwrap_or_default(),
        binds: binds.unwrap_or(1),
        keep_alive_ms,
        receipt_ids,
        alphabet,
    };
    Some(Destination::Smpp(Arc::new(Smpp {
        account,
        sender: sender?,
        tlvs,
        service_type: service_type.unwrap_or_default(),
        source_type,
        destination_type,
        sends_validity,
        concatenation,
        has_receipt_per_part,
        permanent_statuses: permanent_statuses.unwrap_or_default(),
    })))
}

/// The usual TON and NPI of a name, a short code, a national number or an international one.
fn sender_type(sender: &str) -> [u8; 2] {
    let digits = sender.trim_start_matches('+');
    if digits.bytes().all(|byte| byte.is_ascii_digit()) {
        if sender.len() <= 8 && digits == sender {
            [3, 0]
        } else if digits.starts_with('0') {
            [0, 1]
        } else {
            [1, 1]
        }
    } else {
        [5, 0]
    }
}

/// The destination of a channel of kind `smtp`.
pub fn smtp(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<Destination> {
    let mut settings = Settings { raw, label, cx };
    let modes = [("starttls", SmtpTls::StartTls), ("implicit", SmtpTls::Implicit), ("none", SmtpTls::None)];
    let tls = settings.keyword("tls", &modes);
    let (host, port) = settings.server(match tls {
        SmtpTls::None => 25,
        SmtpTls::StartTls => 587,
        SmtpTls::Implicit => 465,
    });
    let fix = "write news@telco.example or \"Telco <news@telco.example>\", with the address in ASCII";
    let mailbox = |text: &str| Mailbox::parse(text).filter(|mailbox| mailbox.address.is_ascii());
    let from = settings.required("from", fix, mailbox);
    let reply_to = settings.optional("reply_to", fix, mailbox);
    let return_path = settings.optional("return_path", fix, mailbox);
    let user = settings.optional("user", "give the name of the account at the relay", |text| {
        (!text.is_empty() && !text.contains(char::is_control)).then(|| Name::from(text))
    });
    if let Some(user) = raw.user.as_ref().filter(|_| tls == SmtpTls::None) {
        cx.warning(
            "plain_text_login",
            user.at,
            format!("{label} sends its password unencrypted"),
            "set tls to starttls or implicit",
        );
    }
    let host = host?;
    let from = from?;
    let user = user.unwrap_or_else(|| from.address.clone());
    let return_path = return_path.unwrap_or_else(|| from.clone()).address;
    Some(Destination::Smtp(Arc::new(Smtp { host, port, tls, user, from, reply_to, return_path })))
}

/// Reports keys that belong to another channel kind, orders sent to a message-only channel, and conflicting settings for a shared SMPP
/// account.
pub fn check(source: &Source, channels: &BTreeMap<Name, Channel>, cx: &mut CompileContext<'_>) {
    let mut accounts = BTreeMap::new();
    for (name, raw) in &source.channels {
        let Some(channel) = channels.get(name.as_str()) else { continue };
        let kind = raw.kind.value.as_str();
        let tlvs = raw.tlvs.values().take(1).map(|value| ("tlvs", value));
        for (key, value) in raw.server.iter().map(|(key, value)| (key.as_str(), value)).chain(tlvs) {
            let is_allowed = match kind {
                "smpp" => !SMTP_KEYS.contains(&key),
                _ if key == "validity" => {
                    cx.require_version(value.at, "validity outside SMPP", ClusterVersion::V7);
                    !channel.inbound_only && !channel.orders_only
                }
                "smtp" => !SMPP_KEYS.contains(&key) && key != "tlvs",
                _ => false,
            };
            if !is_allowed {
                cx.error(value.at, format!("channel {name} of kind {kind} has no {key}"), "remove it");
            }
        }
        if channel.orders_only && matches!(kind, "smpp" | "smtp") {
            let message = format!("channel {name} of kind {kind} sends messages, and can't take orders");
            cx.error(raw.kind.at, message, "send the order to a channel of another kind");
        }
        let Some(adapter) = &channel.adapter else { continue };
        let Some(Destination::Smpp(smpp)) = &adapter.destination else { continue };
        let settings = (&smpp.account, adapter.in_flight_max, adapter.rate, adapter.timeout_ms);
        let (first, first_settings) = *accounts.entry(smpp.account.id()).or_insert((name, settings));
        if first_settings != settings {
            let message =
                format!("channels {first} and {name} share an SMPP account, with different settings");
            let fix = "give both the same tls, system_type, binds, in_flight, rate, timeout, keep_alive, \
                       bind, failover_host, failover_port, receipt_ids and alphabet";
            cx.error(raw.kind.at, message, fix);
        }
    }
}

/// Reads one channel's settings and reports invalid ones.
struct Settings<'a, 'b> {
    raw: &'a Raw,
    label: &'a str,
    cx: &'a mut CompileContext<'b>,
}

impl<'a> Settings<'a, '_> {
    fn get(&self, key: &str) -> Option<&'a Text> {
        match key {
            "tls" => self.raw.tls.as_ref(),
            "user" => self.raw.user.as_ref(),
            _ => self.raw.server.get(key),
        }
    }

    fn optional<T>(&mut self, key: &str, fix: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let text = self.get(key)?;
        let parsed = parse(&text.value);
        if parsed.is_none() {
            self.cx.error(text.at, format!("{}: {key} is {:?}", self.label, text.value), fix);
        }
        parsed
    }

    fn required<T>(&mut self, key: &str, fix: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        if self.get(key).is_none() {
            self.cx.error(self.raw.kind.at, format!("{} lacks {key}", self.label), format!("add {key}"));
        }
        self.optional(key, fix, parse)
    }

    /// The first of `choices` is the default.
    fn keyword<T: Copy>(&mut self, key: &str, choices: &[(&'static str, T)]) -> T {
        let label = format!("{key} of {}", self.label);
        self.get(key).and_then(|text| self.cx.keyword(text, label, choices)).unwrap_or(choices[0].1)
    }

    fn duration(&mut self, key: &str, default_ms: i64) -> i64 {
        let Some(text) = self.get(key) else { return default_ms };
        let ms = self.cx.duration(text, self.label).unwrap_or(default_ms);
        if !(1_000..=CONTACT_TTL_MS).contains(&ms) {
            self.cx.error(text.at, format!("{}: {key} is {}", self.label, text.value), "give 1s to 24h");
        }
        ms
    }

    /// The TON and NPI of the source or the destination.
    fn address_type(&mut self, side: &str, default: [u8; 2]) -> [u8; 2] {
        [("ton", 6, default[0]), ("npi", 18, default[1])].map(|(field, max, default)| {
            let parse = |text: &str| text.parse::<u8>().ok().filter(|number| *number <= max);
            self.optional(&format!("{side}_{field}"), &format!("give 0 to {max}"), parse).unwrap_or(default)
        })
    }

    fn server(&mut self, default_port: u16) -> (Option<Name>, u16) {
        self.host_and_port(["host", "port"], default_port)
    }

    fn failover(&mut self, default_port: u16) -> Option<(Name, u16)> {
        let keys = ["failover_host", "failover_port"];
        keys.iter().find_map(|key| self.get(key))?;
        let (host, port) = self.host_and_port(keys, default_port);
        Some((host?, port))
    }

    fn host_and_port(&mut self, [host, port]: [&str; 2], default_port: u16) -> (Option<Name>, u16) {
        let fix = format!("give a host name or an IP address, and the port under {port}");
        let host = self.required(host, &fix, |text| {
            let is_name =
                !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c));
            (is_name || text.parse::<std::net::IpAddr>().is_ok()).then(|| Name::from(text.to_lowercase()))
        });
        let port = self.optional(port, "give a number from 1 to 65535", |text| {
            text.parse().ok().filter(|port| *port > 0)
        });
        (host, port.unwrap_or(default_port))
    }
}
