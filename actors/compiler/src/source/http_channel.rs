//! The keys of a channel of `kind: http`.

use super::declare::{keys, maps};
use super::fields::Fields;
use super::{Located, Text};
use std::collections::BTreeMap;

maps! {
    /// The keys of a channel of `kind: http`.
    HTTP: HttpKeys => finish_http {
        /// With `http`: the request's method.
        method: Option<Text> = OneOf(&["GET", "POST", "PUT", "PATCH", "DELETE"]) => "POST";
        /// With `http`: request headers. `content-type` decides how values in `body` are escaped.
        headers: BTreeMap<String, Text> = Map(&Expression), title("map of templates");
        /// With `http`: the request's body. Default: the JSON that a webhook gets, or nothing for `GET` and `DELETE`.
        body: Option<Text> = Text, title("template");
        /// With `http`: authentication with the channel's secret. With `kafka`: [login by OAuth](../../how-to/read-from-kafka.md#sasl-and-tls).
        auth: Option<TextMap> = Object(&HTTP_AUTH);
        /// With `http`: the responses that mean "sent". Default: any 2xx.
        success: Option<ResponseRule> = Object(&HTTP_RULE);
        /// With `http`: the responses that mean "not sent, try again", such as a provider's errors of account and rate. Checked before `success`.
        ("retry") = Either(&Object(&HTTP_RULE), &List(&Object(&HTTP_RULE))), title("rule or list of rules");
        retry: Option<ResponseRule>;
        /// With `http`: where the response has the gateway's message id, for `receipts` and `replies`.
        message_id: Option<TextMap> = Object(&HTTP_MESSAGE_ID);
        /// With `http`: the fields of the gateway's calls to `/v1/channels/{id}/receipts`.
        ("receipts") = Object(&HTTP_RECEIPTS);
        receipts: Option<TextMap>;
        statuses: BTreeMap<String, Text>;
        /// With `http`: the fields of the gateway's calls to `/v1/channels/{id}/replies`.
        replies: Option<TextMap> = Object(&HTTP_REPLIES);
        /// With `http`: the responses that mean "this address does not exist", which blocklist it. Checked before `retry`.
        bounce: Option<ResponseRule> as omitted = Object(&HTTP_RULE);
        /// With `http`: the responses that fail only this message, without a retry or a blocklist entry. Checked before `retry`.
        fail: Vec<ResponseRule> as omitted = List(&Object(&HTTP_RULE));
        /// With `http`: the responses that mean "the recipient has opted out at the provider". They count as a STOP. Checked before `bounce`.
        opt_out: Option<ResponseRule> as omitted = Object(&HTTP_RULE);
        /// Since `ClusterVersion::V6`.
        retry_list: Vec<ResponseRule> as omitted;
    }

    HTTP_RULE: ResponseRule, label("a rule of fail") {
        /// One of these statuses. Default: any 2xx.
        status: Vec<Text> = List(&Int);
        /// The first 64 KiB of the body contain this text.
        body_contains: Option<Text> = Text;
        /// The body does not contain this text.
        body_lacks: Option<Text> = Text;
    }
}

keys! {
    HTTP_AUTH {
        /// The secret is the password, the token, the client secret, or the private key. Kafka takes only `oauth2` and `oauth2_jwt`.
        "kind" = OneOf(&["basic", "bearer", "oauth2", "oauth2_jwt"]), required;
        /// With `basic`: the user name.
        "user" = Text;
        /// With `oauth2` and `oauth2_jwt`: the token endpoint.
        "token_url" = Text;
        /// With `oauth2`: the client's id. With `oauth2_jwt`: the assertion's issuer.
        "client_id" = Text;
        /// With `oauth2`: how the client secret is sent.
        "client_auth" = OneOf(&["client_secret_basic", "client_secret_post"]) => "client_secret_basic";
        /// With `oauth2` and `oauth2_jwt`: space-separated scopes.
        "scope" = Text;
    }

    HTTP_MESSAGE_ID {
        /// A path in a JSON response: `messages.0.id`.
        "field" = Text;
        /// Instead of `field`: the text before the id.
        "after" = Text;
    }

    HTTP_RECEIPTS {
        /// The path of a list whose items have the other fields.
        "each" = Text;
        /// The field with the gateway's status.
        "status" = Text, required;
        /// From the gateway's status to `sent`, `delivered`, `seen`, `clicked`, `failed`, `expired`, `cancelled`, `bounced`, `complained`, `opted_out`, which is a failure and a STOP, or [`retry`](../delivery.md#failures-by-receipt). Other statuses are acknowledged and ignored.
        "statuses" = Map(&Expression), required, title("map of responses");
        /// The field with the gateway's message id.
        "message_id" = Text;
        /// The field with the customer's id.
        "customer" = Text;
        /// The field with the contact's id.
        "contact_id" = Text;
        /// The field with the address. Without `contact_id`, the receipt is for the last message to it.
        "address" = Text;
        /// The body that acknowledges a call. Default: empty.
        "response" = Text;
    }

    HTTP_REPLIES {
        /// The path of a list whose items have the other fields.
        "each" = Text;
        /// The field with the sender's address.
        "address" = Text, required;
        /// The field with the text.
        "text" = Text, required;
        /// The field with the reply's id, for deduplication.
        "id" = Text;
        /// The field with its time: RFC 3339, or a number since 1970. A reply without it counts from its arrival.
        "at" = Text;
        /// The field with the gateway's id of the message that it answers. A reply without it answers the latest one.
        "message_id" = Text;
        /// The body that acknowledges a call. Default: empty.
        "response" = Text;
    }
}

/// A map with those of its keys that are present, as texts.
pub type TextMap = Located<BTreeMap<String, Text>>;

fn finish_http(http: &mut HttpKeys, fields: &mut Fields<'_>) -> Option<()> {
    if fields.is_map("retry") {
        http.retry = fields.inner("retry").and_then(Fields::read);
    } else {
        for item in fields.list("retry") {
            http.retry_list
                .extend(fields.open_below("retry", item, "a rule of retry").and_then(Fields::read));
        }
    }

    if let Some(mut receipts) = fields.inner("receipts") {
        http.statuses = receipts.expressions("statuses");
        http.receipts = Some(receipts.into_texts());
    }
    Some(())
}
