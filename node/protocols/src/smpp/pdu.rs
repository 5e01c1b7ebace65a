//! Encodes and decodes the protocol data units (PDUs) of SMPP 3.4 that a client needs.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use playbook::Timestamp;
use playbook::protocols::SmppAccount;

pub const GENERIC_NACK: u32 = RESPONSE;
pub const BIND_RECEIVER: u32 = 0x01;
pub const BIND_TRANSMITTER: u32 = 0x02;
pub const SUBMIT_SM: u32 = 0x04;
pub const DELIVER_SM: u32 = 0x05;
pub const UNBIND: u32 = 0x06;
pub const BIND_TRANSCEIVER: u32 = 0x09;
pub const ENQUIRE_LINK: u32 = 0x15;
pub const ALERT_NOTIFICATION: u32 = 0x102;
pub const DATA_SM: u32 = 0x103;
/// Set in the command id of a response.
pub const RESPONSE: u32 = 0x8000_0000;

pub const OK: u32 = 0x00;
pub const INVALID_LENGTH: u32 = 0x02;
pub const INVALID_COMMAND: u32 = 0x03;
pub const NOT_BOUND: u32 = 0x04;
pub const QUEUE_FULL: u32 = 0x14;
pub const THROTTLED: u32 = 0x58;
/// Asks the SMSC to deliver a message again later.
pub const TRY_LATER: u32 = 0x64;
/// Tells the SMSC that a message can never be processed.
pub const REJECTED: u32 = 0x65;
/// Statuses that are about one text or its recipient, so that another attempt would get them too.
pub const PERMANENT: [u32; 4] = [0x01, 0x0B, 0x65, 0x66];
/// Statuses that vendors define: for a barred number at one SMSC, and for an outage or an empty account at another.
pub const VENDOR_SPECIFIC: std::ops::RangeFrom<u32> = 0x400..;

/// The bit of `esm_class` that says that the message begins with a user data header.
pub const HAS_HEADER: u8 = 0x40;
/// The type of number (TON) of an international number.
pub const INTERNATIONAL: u8 = 1;
/// The TON of a number without its calling code.
pub const NATIONAL: u8 = 2;

const HEAD_BYTES: usize = 16;
/// The largest `message_payload`, and room for the other fields.
const PDU_BYTES_MAX: usize = 66 << 10;
pub const MESSAGE_PAYLOAD: u16 = 0x0424;

/// A PDU with an unparsed body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pdu {
    pub command: u32,
    pub status: u32,
    pub sequence: u32,
    pub body: Bytes,
}

impl Pdu {
    /// Takes the first PDU off `input` if all of it is there. After an error the stream can't be read any further.
    pub fn take(input: &mut BytesMut) -> Result<Option<Pdu>, String> {
        let Some(length) = input.first_chunk().map(|length| u32::from_be_bytes(*length) as usize) else {
            return Ok(None);
        };
        if !(HEAD_BYTES..=PDU_BYTES_MAX).contains(&length) {
            return Err(format!("the server announced a PDU of {length} bytes; check host, port and tls"));
        }
        if input.len() < length {
            return Ok(None);
        }
        let mut body = input.split_to(length).freeze();
        let [_, command, status, sequence] = [(); 4].map(|()| body.get_u32());
        Ok(Some(Pdu { command, status, sequence, body }))
    }

    pub fn write(&self, out: &mut Vec<u8>) {
        for number in [(HEAD_BYTES + self.body.len()) as u32, self.command, self.status, self.sequence] {
            out.put_u32(number);
        }
        out.put_slice(&self.body);
    }

    /// The response to this request.
    pub fn response(&self, status: u32) -> Pdu {
        let message_id: &[u8] = if matches!(self.command, DELIVER_SM | DATA_SM) { b"\0" } else { b"" };
        let command = if status == INVALID_COMMAND { GENERIC_NACK } else { self.command | RESPONSE };
        Pdu { command, status, sequence: self.sequence, body: Bytes::from_static(message_id) }
    }
}

/// A human-readable description of a status.
pub fn describe(status: u32) -> String {
    let meaning = match status {
        0x01 => "ESME_RINVMSGLEN: the text is too long",
        NOT_BOUND => "ESME_RINVBNDSTS: not bound",
        0x05 => "ESME_RALYBND: the account has no free bind",
        0x08 => "ESME_RSYSERR: system error",
        0x0A => "ESME_RINVSRCADR: check sender",
        0x0B => "ESME_RINVDSTADR: invalid number",
        0x0D => "ESME_RBINDFAIL: check system_id, the channel's secret and binds",
        0x0E => "ESME_RINVPASWD: check the channel's secret",
        0x0F => "ESME_RINVSYSID: check system_id",
        QUEUE_FULL => "ESME_RMSGQFUL: its queue is full",
        THROTTLED => "ESME_RTHROTTLED: lower the channel's rate",
        0x62 => "ESME_RINVEXPIRY: invalid validity period",
        0xC3 => "ESME_RMISSINGOPTPARAM: check tlvs",
        0x15 => "ESME_RINVSERTYP: check service_type",
        0x48 | 0x49 => "check source_ton and source_npi",
        0x50 | 0x51 => "check destination_ton and destination_npi",
        _ => "see the SMSC's manual",
    };
    format!("status {status:#010x} ({meaning})")
}

/// The body of a bind request of any kind.
pub fn bind(account: &SmppAccount, password: &[u8]) -> Bytes {
    let system_id = account.system_id.as_bytes();
    let system_type = account.system_type.as_bytes();
    // Version 3.4, and no address range.
    [system_id, password, system_type, b"\x34\0\0\0"].join(&0).into()
}

/// The `submit_sm` fields that all parts of a text share.
pub struct Submit<'a> {
    pub sender: &'a str,
    pub source_type: [u8; 2],
    /// Digits only.
    pub number: &'a str,
    pub destination_type: [u8; 2],
    pub service_type: &'a str,
    pub valid_until: Option<Timestamp>,
    pub wants_receipt: bool,
    pub esm_class: u8,
    pub data_coding: u8,
    pub tlvs: &'a [(u16, String)],
}

/// The content of one `submit_sm`.
pub struct Part {
    /// At most 255 bytes.
    pub short_message: Vec<u8>,
    pub tlvs: Vec<(u16, Vec<u8>)>,
}

impl Submit<'_> {
    /// The body of the `submit_sm` of one part.
    pub fn body(&self, part: &Part) -> Bytes {
        let digits = self.sender.trim_start_matches('+');
        let sender = if digits.bytes().all(|byte| byte.is_ascii_digit()) { digits } else { self.sender };
        let validity = self.valid_until.map(|at| at.to_jiff().strftime("%Y%m%d%H%M%S000+").to_string());
        let fields: [&[u8]; 10] = [
            self.service_type.as_bytes(),
            &[0, self.source_type[0], self.source_type[1]],
            sender.as_bytes(),
            &[0, self.destination_type[0], self.destination_type[1]],
            self.number.as_bytes(),
            &[0, self.esm_class, 0, 0, 0],
            validity.as_ref().map_or("", |time| &time[2..]).as_bytes(),
            &[0, self.wants_receipt.into(), 0, self.data_coding, 0],
            &[part.short_message.len() as u8],
            &part.short_message,
        ];
        let mut body = fields.concat();
        let common = self.tlvs.iter().map(|(tag, value)| (tag, value.as_bytes()));
        for (tag, value) in common.chain(part.tlvs.iter().map(|(tag, value)| (tag, value.as_slice()))) {
            body.put_u16(*tag);
            body.put_u16(value.len() as u16);
            body.put_slice(value);
        }
        body.into()
    }
}

/// A `deliver_sm` or `data_sm`: a receipt or a customer's text.
#[derive(Debug, Default)]
pub struct Deliver {
    pub source_type: u8,
    pub source: String,
    pub destination: String,
    pub esm_class: u8,
    pub data_coding: u8,
    /// `short_message`, or else `message_payload`.
    pub data: Bytes,
    pub tlvs: Vec<(u16, Bytes)>,
}

impl Deliver {
    /// Returns `None` if a mandatory field is truncated. A truncated optional parameter is skipped.
    pub fn parse(pdu: &Pdu) -> Option<Deliver> {
        let body = &mut pdu.body.clone();
        let mut message = Deliver::default();
        let _service_type = c_string(body);
        (message.source_type, message.source) = (take(body, 2)?[0], c_string(body));
        (_, message.destination) = (take(body, 2)?, c_string(body));
        message.esm_class = take(body, 1)?[0];
        if pdu.command == DATA_SM {
            message.data_coding = take(body, 2)?[1];
        } else {
            let _protocol_priority_and_times = (take(body, 2)?, c_string(body), c_string(body));
            let fields = take(body, 5)?;
            (message.data_coding, message.data) = (fields[2], take(body, fields[4].into())?);
        }
        while let Some(mut head) = take(body, 4) {
            let tag = head.get_u16();
            let Some(value) = take(body, head.get_u16().into()) else { break };
            message.tlvs.push((tag, value));
        }
        if message.data.is_empty() {
            message.data = message.tlv(MESSAGE_PAYLOAD).unwrap_or_default();
        }
        Some(message)
    }

    pub fn tlv(&self, tag: u16) -> Option<Bytes> {
        self.tlvs.iter().find(|(other, _)| *other == tag).map(|(_, value)| value.clone())
    }
}

/// Consumes a string that ends at a NUL byte or at the end of the input.
pub fn c_string(bytes: &mut Bytes) -> String {
    let text = bytes.split_to(bytes.iter().position(|byte| *byte == 0).unwrap_or(bytes.len()));
    take(bytes, 1);
    String::from_utf8_lossy(&text).into_owned()
}

fn take(bytes: &mut Bytes, count: usize) -> Option<Bytes> {
    (bytes.len() >= count).then(|| bytes.split_to(count))
}
