//! Checks a channel of `kind: http`, and compiles its templates.

use super::context::CompileContext;
use crate::source::http_channel::{HttpKeys, ResponseRule as RawRule, TextMap};
use crate::source::{Channel as Raw, Text};
use crate::text::FilePosition;
use playbook::base::nearest::suggest;
use playbook::base::value::Name;
use playbook::base::version::ClusterVersion;
use playbook::http_channel::{
    Auth, Grant, HttpChannel, IdSource, OAuthClient, OPTED_OUT, RETRY, ReceiptMapping, ReplyMapping,
    ResponseRule, Segment, Syntax, Template,
};
use playbook::placeholder::{Filter, placeholders};

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/// The valid placeholders: the fields of a webhook's message or order, plus some that only templates have.
const PLACEHOLDERS: &str = "contact_id customer to line channel purpose offer content script attempt at expires_at \
    unsubscribe_url test order_id order journey data ordered_at secret numeric_id at_xmlrpc sms_coding \
    ttl_seconds ttl_minutes expires_at_unix";
/// The placeholders that have nested fields.
const WITH_FIELDS: [&str; 3] = ["content", "data", "secret"];
/// The statuses that a receipt may report.
const RESPONSES: [&str; 11] = [
    "sent",
    "delivered",
    "seen",
    "clicked",
    "failed",
    "expired",
    "cancelled",
    "bounced",
    "complained",
    OPTED_OUT,
    RETRY,
];
/// Headers that the HTTP client sets itself.
const RESERVED_HEADERS: [&str; 3] = ["content-length", "transfer-encoding", "connection"];

struct Compiler<'a, 'b> {
    label: &'a str,
    has_address: bool,
    cx: &'a mut CompileContext<'b>,
}

/// Compiles the channel with the URL `address`. The result is incomplete if errors were reported.
pub fn compile(address: Name, raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> HttpChannel {
    let has_address = raw.to.is_some() || raw.to_alias.is_some();
    let mut compiler = Compiler { label, has_address, cx };
    let mut channel = HttpChannel::webhook(address);
    if let Some(url) = &raw.url {
        channel.url = compiler.url(url);
    }
    if let Some(keys) = &raw.http {
        compiler.request(keys, &mut channel);
        channel.auth = keys.auth.as_ref().and_then(|auth| compiler.auth(auth));
        channel.success = keys.success.as_ref().map(|rule| compiler.rule(rule)).unwrap_or_default();
        channel.retry = keys.retry.iter().chain(&keys.retry_list).map(|rule| compiler.rule(rule)).collect();
        if channel.retry.contains(&ResponseRule::default()) {
            compiler.error(raw.kind.at, "retry is empty", "add status or body_contains");
        }
        channel.opt_out =
            keys.opt_out.as_ref().map(|rule| compiler.failure_rule("opt_out", rule, raw.kind.at));
        channel.bounce = keys.bounce.as_ref().map(|rule| compiler.failure_rule("bounce", rule, raw.kind.at));
        if channel.bounce.is_some() && !has_address {
            compiler.error(raw.kind.at, "bounce has no address to blocklist", "add to: t.TAG");
        }
        channel.fail =
            keys.fail.iter().map(|rule| compiler.failure_rule("fail", rule, raw.kind.at)).collect();
        channel.message_id = keys.message_id.as_ref().and_then(|source| compiler.id_source(source));
        channel.receipts = keys.receipts.as_ref().and_then(|fields| compiler.receipts(fields, keys));
        channel.replies = keys.replies.as_ref().and_then(|fields| compiler.replies(fields, keys));
    }
    channel
}

/// Compiles the key `auth` of something other than an HTTP channel.
pub fn auth(raw: &TextMap, label: &str, cx: &mut CompileContext<'_>) -> Option<Auth> {
    Compiler { label, has_address: false, cx }.auth(raw)
}

fn get(map: &TextMap, key: &str) -> Option<Name> {
    map.value.get(key).map(name)
}

fn name(text: &Text) -> Name {
    text.value.as_str().into()
}

impl Compiler<'_, '_> {
    fn error(&mut self, at: FilePosition, message: &str, fix: &str) {
        self.cx.error(at, format!("{}: {message}", self.label), fix);
    }

    fn url(&mut self, url: &Text) -> Template {
        let authority = url.value.split_once("://").and_then(|(_, rest)| rest.split(['/', '?']).next());
        if authority.is_some_and(|authority| authority.contains("{{")) {
            let fix = "use placeholders in the path and the query only, and auth for a password";
            self.error(url.at, "the host of url has a placeholder", fix);
        }
        let template = self.template(url, Syntax::Url);
        let is_invalid = |ch: char| !ch.is_ascii_graphic() || "\"<>#`".contains(ch);
        if template.0.iter().any(|part| matches!(part, Segment::Literal(text) if text.contains(is_invalid))) {
            self.error(
                url.at,
                "url has a character that URLs can't have",
                "percent-encode it: a space is %20",
            );
        }
        template
    }

    fn request(&mut self, keys: &HttpKeys, channel: &mut HttpChannel) {
        if let Some(method) = &keys.method {
            let upper = Text { value: method.value.to_uppercase(), at: method.at };
            channel.method =
                self.cx.keyword(&upper, self.label, &METHODS.map(|name| (name, name))).unwrap_or("POST");
        }
        let mut content_type = None;
        for (header, value) in &keys.headers {
            let header = header.to_lowercase();
            let is_token = |ch: char| ch.is_ascii_alphanumeric() || "-_.".contains(ch);
            if header.is_empty() || !header.chars().all(is_token) || RESERVED_HEADERS.contains(&&*header) {
                self.error(value.at, &format!("the header {header:?} can't be set"), "remove or rename it");
            } else if value.value.contains(char::is_control) {
                self.error(
                    value.at,
                    &format!("the header {header} has a line break"),
                    "write it on one line",
                );
            } else if header == "authorization" && keys.auth.is_some() {
                self.error(value.at, "it has both auth and the header authorization", "remove one of them");
            } else if header == "content-type" {
                content_type = Some(value.value.as_str());
            }
            channel.headers.push((header.into(), self.template(value, Syntax::Header)));
        }
        let Some(body) = &keys.body else { return };
        if matches!(channel.method, "GET" | "DELETE") {
            self.error(body.at, &format!("{} has no body", channel.method), "remove body, or use POST");
        }
        if content_type.is_none() {
            let fix = "add headers: {content-type: application/json}, or text/xml, or \
                       application/x-www-form-urlencoded: it decides how values are escaped";
            self.error(body.at, "body has no content type", fix);
        }
        channel.body = Some(self.template(body, Syntax::from_content_type(content_type.unwrap_or_default())));
    }

    fn template(&mut self, text: &Text, syntax: Syntax) -> Template {
        self.cx.check_filters(&text.value, text.at, &self.label);
        for placeholder in placeholders(&text.value) {
            if placeholder.name == "ttl_minutes" {
                self.cx.require_version(text.at, "the placeholder ttl_minutes", ClusterVersion::V7);
            }
            let valid_names = || PLACEHOLDERS.split_whitespace();
            let is_known = match placeholder.name.split_once('.') {
                Some((root, field)) => WITH_FIELDS.contains(&root) && !field.is_empty(),
                None => valid_names().any(|name| name == placeholder.name),
            };
            let is_supported = |filter: Filter<'_>| matches!(filter, Filter::Default(_) | Filter::Phone(_));
            if !is_known && placeholder.name.contains('|') || !placeholder.filters().all(is_supported) {
                let fix = "use default: 'TEXT', or phone: with 'e164', 'digits' or 'national'";
                self.error(text.at, &format!("a filter of {} is not known", placeholder.source), fix);
            } else if !is_known {
                let names = Vec::from_iter(valid_names());
                let otherwise = format!("use content.FIELD, data.FIELD or {}", names.join(", "));
                let fix = suggest(placeholder.name, names, &otherwise);
                self.error(text.at, &format!("the placeholder {} is not known", placeholder.name), &fix);
            } else if placeholder.name == "to" && !self.has_address {
                self.error(
                    text.at,
                    "it uses {{ to }} and has no address",
                    "add to: t.TAG or to: {alias: phone}",
                );
            }
        }
        Template::parse(&text.value, syntax).unwrap_or_else(|| {
            self.error(text.at, "a placeholder is not closed", "end it with }}");
            Template(Vec::new())
        })
    }

    fn auth(&mut self, auth: &TextMap) -> Option<Auth> {
        let kinds = ["basic", "bearer", "oauth2", "oauth2_jwt"].map(|kind| (kind, kind));
        let kind = self.cx.keyword(auth.value.get("kind")?, self.label, &kinds)?;
        let methods =
            [("client_secret_basic", Grant::SecretBasic), ("client_secret_post", Grant::SecretPost)];
        let method =
            auth.value.get("client_auth").and_then(|text| self.cx.keyword(text, self.label, &methods));
        if method.is_some() && kind != "oauth2" {
            self.error(auth.at, &format!("auth of kind {kind} has no client_auth"), "remove it");
        }
        let grant = if kind == "oauth2_jwt" { Grant::Jwt } else { method.unwrap_or(Grant::SecretBasic) };
        let mut require = |key: &str| {
            get(auth, key).or_else(|| {
                self.error(auth.at, &format!("auth of kind {kind} lacks {key}"), &format!("add {key}"));
                None
            })
        };
        match kind {
            "basic" => Some(Auth::Basic { user: require("user")? }),
            "bearer" => Some(Auth::Bearer),
            _ => {
                let token_url = require("token_url")?;
                let client_id = require("client_id")?;
                if !token_url.starts_with("https://") && !token_url.starts_with("http://") {
                    self.error(auth.at, "token_url is not a URL", "begin with http:// or https://");
                } else {
                    super::channels::check_url(
                        &token_url,
                        auth.at,
                        &format!("{}: token_url", self.label),
                        self.cx,
                    );
                }
                Some(Auth::OAuth2(OAuthClient { token_url, id: client_id, scope: get(auth, "scope"), grant }))
            }
        }
    }

    fn rule(&mut self, rule: &RawRule) -> ResponseRule {
        let status = |text: &Text| {
            let status = text.value.parse::<u16>().ok().filter(|status| (200..600).contains(status));
            if status.is_none() {
                self.error(text.at, &format!("{} is not an HTTP status", text.value), "give 200 to 599");
            }
            status
        };
        ResponseRule {
            statuses: rule.status.iter().filter_map(status).collect(),
            body_contains: rule.body_contains.as_ref().map(name),
            body_lacks: rule.body_lacks.as_ref().map(name),
        }
    }

    fn id_source(&mut self, source: &TextMap) -> Option<IdSource> {
        match (get(source, "field"), get(source, "after")) {
            (Some(field), None) => Some(IdSource::Field(field)),
            (None, Some(text)) => Some(IdSource::After(text)),
            _ => {
                self.error(source.at, "message_id needs field or after", "give one of them");
                None
            }
        }
    }

    /// Checks the paths of the form `A | B`.
    fn check_alternatives(&mut self, mapping: &TextMap) {
        for (key, paths) in &mapping.value {
            if key == "response" || !paths.value.contains('|') {
                continue;
            }

            if paths.value.split('|').any(|path| path.trim().is_empty()) {
                let message = format!("{}: {key} has an empty alternative", self.label);
                self.cx.report_unknown_name(paths.at, message, "write a path on each side of |");
            }
        }
    }

    /// Warns of a mapping that picks an item of a list by its position. If all its paths lead into the first item of one list, returns
    /// the mapping for every item.
    fn generalise_list_paths(&mut self, raw: &TextMap) -> TextMap {
        let mut mapping = raw.clone();
        let mut paths: Vec<&mut Text> =
            mapping.value.iter_mut().filter(|(key, _)| *key != "response").map(|(_, path)| path).collect();
        let first_item =
            paths.iter().find_map(|path| Some(format!("{}.0.", path.value.rsplit_once(".0.")?.0)));
        let Some(prefix) = first_item.filter(|_| !raw.value.contains_key("each")) else { return mapping };
        let list = prefix.replace(".0.", ".").trim_end_matches('.').to_owned();
        let message = format!("{}: the mapping names only the first item of {list}", self.label);
        self.cx.warning(
            "first_item_only",
            raw.at,
            message,
            format!("add each: {list}, and make the paths relative to an item"),
        );
        if paths.iter().all(|path| path.value.starts_with(&prefix) && !path.value.contains('|')) {
            for path in &mut paths {
                path.value.replace_range(..prefix.len(), "");
            }
            mapping.value.insert("each".to_owned(), Text { value: list, at: raw.at });
        }
        mapping
    }

    fn failure_rule(&mut self, key: &str, raw: &RawRule, at: FilePosition) -> ResponseRule {
        let rule = self.rule(raw);
        if rule.statuses.is_empty() && rule.body_contains.is_none() {
            self.error(at, &format!("{key} would match ordinary responses"), "add status or body_contains");
        }
        rule
    }

    fn replies(&mut self, fields: &TextMap, keys: &HttpKeys) -> Option<ReplyMapping> {
        self.check_alternatives(fields);
        self.check_message_id("replies", fields, keys);
        let fields = &self.generalise_list_paths(fields);
        Some(ReplyMapping {
            list_path: get(fields, "each"),
            address: get(fields, "address")?,
            text: get(fields, "text")?,
            id: get(fields, "id"),
            at: get(fields, "at"),
            message_id: get(fields, "message_id"),
            response: get(fields, "response").unwrap_or_default(),
        })
    }

    fn check_message_id(&mut self, key: &str, fields: &TextMap, keys: &HttpKeys) {
        if fields.value.contains_key("message_id") && keys.message_id.is_none() {
            let fix = "add message_id: {field: NAME} or {after: TEXT} to the channel";
            self.error(fields.at, &format!("{key} use a message id that is not read from the response"), fix);
        }
    }

    fn receipts(&mut self, fields: &TextMap, keys: &HttpKeys) -> Option<ReceiptMapping> {
        self.check_alternatives(fields);
        let fields = &self.generalise_list_paths(fields);
        let [customer, contact_id, address, message_id] =
            ["customer", "contact_id", "address", "message_id"].map(|key| get(fields, key));
        if message_id.is_none() && address.is_none() && (customer.is_none() || contact_id.is_none()) {
            let fix = "add message_id, or address, or customer and contact_id";
            self.error(fields.at, "receipts do not identify their message", fix);
        }
        self.check_message_id("receipts", fields, keys);
        if let Some(retry) = keys.statuses.values().find(|response| response.value == RETRY) {
            self.cx.require_version(retry.at, "the status retry", ClusterVersion::V7);
        }
        let choices = RESPONSES.map(|response| (response, response));
        let mapped = |(status, response): (&String, &Text)| {
            Some((Name::from(status.as_str()), self.cx.keyword(response, self.label, &choices)?))
        };
        let statuses = keys.statuses.iter().filter_map(mapped).collect();
        let status = get(fields, "status")?;
        let response = get(fields, "response").unwrap_or_default();
        Some(ReceiptMapping {
            list_path: get(fields, "each"),
            customer,
            contact_id,
            address,
            message_id,
            status,
            statuses,
            response,
        })
    }
}
