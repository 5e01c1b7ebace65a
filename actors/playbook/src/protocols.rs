//! The settings of channels of kind `smpp` and `smtp`. The protocols themselves are in `node/protocols`.

use crate::base::value::Name;

/// The maximum length of an optional SMPP parameter's value.
pub const TLV_BYTES_MAX: usize = 1_024;

/// A channel that submits texts to an SMSC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Smpp {
    /// Channels with the same [`SmppAccount::id`] have equal accounts, and share the binds.
    pub account: SmppAccount,
    /// The source address: a name, a short code or a number.
    pub sender: Name,
    /// Optional parameters of every text, by tag.
    pub tlvs: Vec<(u16, Name)>,
    /// Empty for the SMSC's default service.
    pub service_type: Name,
    /// The sender's type of number (TON) and numbering plan (NPI).
    pub source_type: [u8; 2],
    /// The recipient's TON and NPI.
    pub destination_type: [u8; 2],
    /// Whether texts have a `validity_period`.
    pub sends_validity: bool,
    pub concatenation: Concatenation,
    /// False if one receipt covers all parts of a text.
    pub has_receipt_per_part: bool,
    /// Additional statuses that mean a permanent failure for the recipient.
    pub permanent_statuses: Vec<u32>,
}

crate::string_enum! {
    /// How a text of several parts is submitted.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Concatenation {
        /// Each part with a user data header.
        Udh = "udh",
        /// Each part with the `sar_*` optional parameters.
        Sar = "sar",
        /// Whole, in `message_payload`. The SMSC splits it.
        Payload = "message_payload",
    }
}

/// An account at an SMSC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SmppAccount {
    pub host: Name,
    pub port: u16,
    /// The host and port to try if the primary fails.
    pub failover: Option<(Name, u16)>,
    /// Whether each bind is a transmitter and a receiver, instead of a transceiver.
    pub has_separate_binds: bool,
    pub is_tls: bool,
    pub system_id: Name,
    pub system_type: Name,
    pub binds: u32,
    pub keep_alive_ms: i64,
    pub receipt_ids: ReceiptIds,
    pub alphabet: Alphabet,
}

impl SmppAccount {
    /// The hosts and ports, in order of preference.
    pub fn servers(&self) -> impl Iterator<Item = (&str, u16)> {
        let failover = self.failover.as_ref().map(|(host, port)| (&**host, *port));
        [(&*self.host, self.port)].into_iter().chain(failover)
    }

    /// Identifies the account: `system_id@host:port`.
    pub fn id(&self) -> String {
        format!("{}@{}:{}", self.system_id, self.host, self.port)
    }
}

/// The base in which an SMSC's receipts write message ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiptIds {
    /// Accept either base.
    Auto,
    Hex,
    Decimal,
}

/// The SMSC's default alphabet, for `data_coding` 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alphabet {
    /// GSM 03.38, one septet in each byte.
    Gsm,
    /// ISO 8859-1.
    Latin1,
    /// US-ASCII.
    Ascii,
}

/// The tag of an optional SMPP parameter, written as `0x1400` or `5120`.
pub fn tlv_tag(text: &str) -> Option<u16> {
    smpp_number(text)?.try_into().ok()
}

/// A number in decimal, or in hexadecimal after `0x`.
pub fn smpp_number(text: &str) -> Option<u32> {
    text.strip_prefix("0x").map_or_else(|| text.parse(), |hex| u32::from_str_radix(hex, 16)).ok()
}

/// A channel that sends mail through a relay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Smtp {
    pub host: Name,
    pub port: u16,
    pub tls: SmtpTls,
    pub user: Name,
    pub from: Mailbox,
    pub reply_to: Option<Mailbox>,
    pub return_path: Name,
}

/// How the connection to a relay is encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SmtpTls {
    /// Unencrypted.
    None,
    /// After the command `STARTTLS`, which the relay has to offer.
    StartTls,
    /// From the first byte.
    Implicit,
}

/// An e-mail address with a display name. Neither has control characters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mailbox {
    /// May be empty.
    pub name: Name,
    /// Safe to put between angle brackets.
    pub address: Name,
}

impl Mailbox {
    /// Reads `news@telco.example` or `Telco <news@telco.example>`.
    pub fn parse(text: &str) -> Option<Mailbox> {
        let text = text.trim();
        let (name, address) =
            text.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')).unwrap_or(("", text));
        let is_part = |part: &str| {
            !part.is_empty() && !part.contains(|c: char| c.is_whitespace() || "<>()[]\\,;:@\"".contains(c))
        };
        let (local, domain) = address.split_once('@')?;
        (is_part(local) && is_part(domain) && !text.contains(char::is_control))
            .then(|| Mailbox { name: name.trim().trim_matches('"').into(), address: address.into() })
    }

    /// The part after the `@`.
    pub fn domain(&self) -> &str {
        self.address.rsplit('@').next().unwrap_or_default()
    }
}
