//! A channel of `kind: http`: request templates, response classification and callback mappings.
//!
//! For rendering and sending, see `node_delivery::kinds`.

use crate::address_forms::PhoneStyle;
use crate::base::value::Name;
use crate::placeholder::{Filter, Piece, pieces};
use std::collections::BTreeMap;

/// How an HTTP system is called.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpChannel {
    /// In upper case.
    pub method: &'static str,
    /// The URL as configured, for the allowlist and the audit log. Its host has no placeholder.
    pub address: Name,
    pub url: Template,
    /// By name in lower case.
    pub headers: Vec<(Name, Template)>,
    /// `None`: the message as JSON, unless the method is `GET` or `DELETE`.
    pub body: Option<Template>,
    /// How the node authenticates.
    pub auth: Option<Auth>,
    /// Responses that mean "sent".
    pub success: ResponseRule,
    /// Responses that mean "not sent, try again".
    pub retry: Vec<ResponseRule>,
    /// Responses that mean "this address does not exist".
    pub bounce: Option<ResponseRule>,
    /// Responses that mean "the recipient has opted out".
    pub opt_out: Option<ResponseRule>,
    /// Responses that mean "this message cannot be sent", while others can.
    pub fail: Vec<ResponseRule>,
    /// Where the response has the gateway's id of the message.
    pub message_id: Option<IdSource>,
    /// How receipts are read.
    pub receipts: Option<ReceiptMapping>,
    /// How replies are read.
    pub replies: Option<ReplyMapping>,
}

impl HttpChannel {
    /// The preset `kind: webhook`: the message is posted as JSON, and any 2xx status is a success.
    pub fn webhook(url: Name) -> Self {
        HttpChannel {
            method: "POST",
            url: Template(vec![Segment::Literal(Name::clone(&url))]),
            address: url,
            headers: Vec::new(),
            body: None,
            auth: None,
            success: ResponseRule::default(),
            retry: Vec::new(),
            bounce: None,
            opt_out: None,
            fail: Vec::new(),
            message_id: None,
            receipts: None,
            replies: None,
        }
    }

    /// The URLs that the channel calls.
    pub fn addresses(&self) -> impl Iterator<Item = &Name> {
        let token_url = match &self.auth {
            Some(Auth::OAuth2(client)) => Some(&client.token_url),
            _ => None,
        };
        [&self.address].into_iter().chain(token_url)
    }

    /// The names of all its placeholders.
    pub fn placeholders(&self) -> impl Iterator<Item = &str> {
        let templates = self.headers.iter().map(|(_, value)| value).chain([&self.url]).chain(&self.body);
        templates.flat_map(|template| &template.0).filter_map(|segment| match segment {
            Segment::Literal(_) => None,
            Segment::Value { name, .. } => Some(&**name),
        })
    }

    /// Whether the channel's secret is a credential. Otherwise it signs the body.
    pub fn sends_secret(&self) -> bool {
        self.auth.is_some() || self.placeholders().any(|name| name == "secret")
    }
}

/// A kind of authentication. The password, token or client secret is the channel's secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Auth {
    /// RFC 7617.
    Basic { user: Name },
    /// RFC 6750.
    Bearer,
    /// An access token of RFC 6749.
    OAuth2(OAuthClient),
}

/// A client of an OAuth 2.0 authorization server. Its secret is one of the node's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OAuthClient {
    pub token_url: Name,
    pub id: Name,
    pub scope: Option<Name>,
    pub grant: Grant,
}

/// How an OAuth 2.0 client gets its access token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// Client credentials, by Basic authentication.
    SecretBasic,
    /// Client credentials, in the form.
    SecretPost,
    /// A signed assertion (RFC 7523, section 2.1).
    Jwt,
}

/// A condition on a response. All of its parts must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResponseRule {
    /// Empty: any 2xx.
    pub statuses: Vec<u16>,
    pub body_contains: Option<Name>,
    pub body_lacks: Option<Name>,
}

/// The location of the message id in a response body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IdSource {
    /// A dotted JSON path.
    Field(Name),
    /// The word that follows this text.
    After(Name),
}

/// The status of a receipt whose message failed because its recipient has opted out.
pub const OPTED_OUT: &str = "opted_out";
/// The status of a receipt, and the reason of a `failed` response, that mean "not sent, try again".
pub const RETRY: &str = "retry";

/// The paths of the fields in a gateway's delivery receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceiptMapping {
    /// The path of a list. The other paths are relative to its items.
    pub list_path: Option<Name>,
    pub customer: Option<Name>,
    pub contact_id: Option<Name>,
    pub address: Option<Name>,
    pub message_id: Option<Name>,
    pub status: Name,
    /// Maps the gateway's statuses to the names of response kinds.
    pub statuses: BTreeMap<Name, &'static str>,
    /// The body that acknowledges a callback.
    pub response: Name,
}

/// The paths of the fields in an inbound reply from a gateway.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplyMapping {
    /// The path of a list. The other paths are relative to its items.
    pub list_path: Option<Name>,
    pub address: Name,
    pub text: Name,
    pub id: Option<Name>,
    pub at: Option<Name>,
    /// The gateway's id of the message that is answered.
    pub message_id: Option<Name>,
    /// The body that acknowledges a callback.
    pub response: Name,
}

/// A text with placeholders, each with the escaping for its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Template(pub Vec<Segment>);

/// A part of a template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Segment {
    /// Sent as it is.
    Literal(Name),
    Value {
        name: Name,
        default: Option<Name>,
        phone: Option<PhoneStyle>,
        escape: Escape,
    },
}

/// The syntax of a template, which determines its escaping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    Url,
    Header,
    Json,
    Form,
    Xml,
    Plain,
}

/// The context that a placeholder's value is escaped for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Escape {
    /// In the path of a URL.
    Path,
    /// In a query or a form.
    Query,
    /// In the query of a URL that is itself a parameter, such as the address of a callback.
    NestedQuery,
    /// In the value of a header.
    Header,
    /// Between the quotes of a JSON string.
    JsonString,
    /// Elsewhere in JSON: the value keeps its type.
    JsonValue,
    /// In XML text or an attribute.
    Xml,
    /// In a CDATA section.
    Cdata,
    /// In plain text.
    None,
}

impl Template {
    /// Returns `None` if a placeholder is not closed.
    pub fn parse(text: &str, syntax: Syntax) -> Option<Template> {
        let mut before = String::new();
        let segment = |piece| match piece {
            Piece::Literal(literal) => {
                before.push_str(literal);
                Some(Segment::Literal(literal.into()))
            }
            Piece::Placeholder(placeholder) => Some(Segment::Value {
                name: placeholder.name.into(),
                default: placeholder.default.map(Name::from),
                phone: placeholder.filters().find_map(|filter| match filter {
                    Filter::Phone(style) => Some(style),
                    _ => None,
                }),
                escape: syntax.escape_after(&before),
            }),
            Piece::Unclosed => None,
        };
        pieces(text).map(segment).collect::<Option<_>>().map(Template)
    }
}

impl Syntax {
    /// The syntax of a body with this content type.
    pub fn from_content_type(content_type: &str) -> Syntax {
        match content_type.to_ascii_lowercase().split(';').next().unwrap_or_default() {
            essence if essence.contains("json") => Syntax::Json,
            essence if essence.contains("xml") => Syntax::Xml,
            essence if essence.contains("urlencoded") => Syntax::Form,
            _ => Syntax::Plain,
        }
    }

    /// `before` is the literal text before a placeholder. Escaped values never change the context.
    fn escape_after(self, before: &str) -> Escape {
        let in_query = |query: &str| {
            let parameter = query.rsplit('&').next().unwrap_or_default().to_ascii_lowercase();
            let is_nested = parameter.contains("%3a%2f%2f") && parameter.contains("%3f");
            if is_nested { Escape::NestedQuery } else { Escape::Query }
        };
        match self {
            Syntax::Url => before.split_once('?').map_or(Escape::Path, |(_, query)| in_query(query)),
            Syntax::Form => in_query(before),
            Syntax::Header => Escape::Header,
            Syntax::Json => {
                let quotes = before.replace("\\\\", "").replace("\\\"", "").matches('"').count();
                if quotes % 2 == 1 { Escape::JsonString } else { Escape::JsonValue }
            }
            Syntax::Xml if before.rfind("<![CDATA[") > before.rfind("]]>") => Escape::Cdata,
            Syntax::Xml => Escape::Xml,
            Syntax::Plain => Escape::None,
        }
    }
}
