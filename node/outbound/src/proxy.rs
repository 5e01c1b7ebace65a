//! Webhook proxies from environment variables, read and logged once at startup.
//!
//! The variables have their usual meaning: `HTTPS_PROXY` is for `https` URLs, `HTTP_PROXY` for `http`, `ALL_PROXY` is the fallback for
//! both, and `NO_PROXY` lists hosts that are reached directly. Lower-case names work too. Loopback addresses are never proxied. The tunnel
//! is in [`super::http_client`].

use super::connection::Endpoint;
use base64::prelude::{BASE64_STANDARD, Engine};
use percent_encoding::percent_decode_str;
use std::net::IpAddr;
use tracing::{info, warn};
use ureq_proto::http::{HeaderValue, Uri};

#[derive(Clone, Debug)]
pub(super) struct Proxy {
    pub endpoint: Endpoint,
    /// The value of `proxy-authorization`, if the proxy's URL has a user.
    pub authorization: Option<HeaderValue>,
}

/// Selects the proxy for a URL.
#[derive(Clone, Debug, Default)]
pub struct Proxies {
    http: Option<Proxy>,
    https: Option<Proxy>,
    /// Hosts, domains and networks that are reached directly, as `NO_PROXY` lists them.
    direct: Vec<String>,
}

impl Proxies {
    /// The proxies of this process's environment.
    pub fn from_env() -> Self {
        Proxies::read(|name| std::env::var(name).ok())
    }

    /// Reads the proxies through `variable`, and logs which are used and which are unusable.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let look_up = |name: &str| {
            let names = [name.to_owned(), name.to_lowercase()];
            names.into_iter().find_map(|name| Some((variable(&name).filter(|text| !text.is_empty())?, name)))
        };
        let proxy = |addresses: &str, name: &str| {
            let (text, variable) = look_up(name).or_else(|| look_up("ALL_PROXY"))?;
            match parse(&text) {
                Ok(proxy) => {
                    let endpoint = proxy.endpoint.to_string();
                    info!(
                        addresses,
                        proxy = endpoint,
                        variable,
                        "webhooks go through the proxy of the environment"
                    );
                    Some(proxy)
                }
                Err(reason) => {
                    warn!(
                        addresses,
                        variable,
                        why = reason,
                        "webhooks connect directly: the environment's proxy is unusable"
                    );
                    None
                }
            }
        };
        let http = proxy("http", "HTTP_PROXY");
        let https = proxy("https", "HTTPS_PROXY");
        let direct = look_up("NO_PROXY").map(|(text, _)| text).unwrap_or_default();
        let direct = direct.split(',').map(|host| host.trim().to_lowercase());
        Proxies { http, https, direct: direct.filter(|host| !host.is_empty()).collect() }
    }

    /// The proxy for an address; `None`: it is reached directly.
    pub(super) fn for_endpoint(&self, endpoint: &Endpoint) -> Option<&Proxy> {
        let proxy = if endpoint.is_tls { &self.https } else { &self.http };
        let proxy = proxy.as_ref()?;
        let host = endpoint.host.as_str();
        let address: Option<IpAddr> = host.parse().ok();
        let is_loopback = host == "localhost" || address.is_some_and(|address| address.is_loopback());
        let is_direct = is_loopback || self.direct.iter().any(|pattern| covers(pattern, host, address));
        (!is_direct).then_some(proxy)
    }
}

fn parse(text: &str) -> Result<Proxy, &'static str> {
    const MALFORMED: &str = "it is not a valid proxy address";
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    if scheme.to_lowercase().starts_with("socks") {
        return Err("SOCKS is not supported");
    }
    let url: Uri = format!("{scheme}://{rest}").parse().map_err(|_| MALFORMED)?;
    Ok(Proxy {
        endpoint: Endpoint::from_url(&url).ok_or(MALFORMED)?,
        authorization: basic_authorization(&url),
    })
}

/// The header value for the percent-encoded `user:password` of a URL. `Debug` does not print it.
pub(super) fn basic_authorization(url: &Uri) -> Option<HeaderValue> {
    let (user_info, _) = url.authority()?.as_str().rsplit_once('@')?;
    let (user, password) = user_info.split_once(':').unwrap_or((user_info, ""));
    let credentials: Vec<u8> = percent_decode_str(&format!("{user}:{password}")).collect();
    let mut value = HeaderValue::try_from(format!("Basic {}", BASE64_STANDARD.encode(credentials))).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// Whether a `NO_PROXY` entry matches a host. An entry is `*`, a host or domain including its subdomains, an IP address, or a network such
/// as `10.0.0.0/8`.
fn covers(pattern: &str, host: &str, address: Option<IpAddr>) -> bool {
    if let (Some((network, bits)), Some(address)) = (pattern.split_once('/'), address) {
        return match (network.parse(), bits.parse::<u32>(), address) {
            (Ok(IpAddr::V4(network)), Ok(bits @ 0..=32), IpAddr::V4(address)) => {
                (network.to_bits() ^ address.to_bits()).checked_shr(32 - bits).unwrap_or(0) == 0
            }
            (Ok(IpAddr::V6(network)), Ok(bits @ 0..=128), IpAddr::V6(address)) => {
                (network.to_bits() ^ address.to_bits()).checked_shr(128 - bits).unwrap_or(0) == 0
            }
            _ => false,
        };
    }
    let domain = pattern.trim_start_matches('*').trim_start_matches('.');
    pattern == "*"
        || host == domain
        || (address.is_none() && host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.')))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(variables: &[(&str, &str)], url: &str, expected: Option<&str>) {
        let find = |name: &str| variables.iter().find(|(key, _)| *key == name);
        let proxies = Proxies::read(|name| find(name).map(|(_, value)| (*value).to_owned()));
        let endpoint = Endpoint::from_url(&url.parse().expect("a URL")).expect("an endpoint");
        let proxy = proxies.for_endpoint(&endpoint).map(|proxy| proxy.endpoint.host.as_str());
        assert_eq!(proxy, expected, "{url} with {variables:?}");
    }

    #[test]
    fn each_scheme_uses_its_own_proxy_variable() {
        let both = [("HTTP_PROXY", "http://plain:3128"), ("https_proxy", "http://me:secret@safe:3128")];
        check(&[], "https://sms.example/", None);
        check(&both, "http://sms.example/", Some("plain"));
        check(&both, "https://sms.example/", Some("safe"));
        check(&both[..1], "https://sms.example/", None);
        check(&[("ALL_PROXY", "any:3128"), both[0]], "https://sms.example/", Some("any"));
        check(&[("ALL_PROXY", "any:3128"), both[0]], "http://sms.example/", Some("plain"));
        check(&[("ALL_PROXY", "socks5://any:1080")], "https://sms.example/", None);
        check(&[("HTTPS_PROXY", "")], "https://sms.example/", None);
    }

    #[test]
    fn no_proxy_hosts_and_loopback_are_reached_directly() {
        let check = |no_proxy: &str, host: &str, expected: Option<&str>| {
            let variables = [("HTTP_PROXY", "http://proxy:3128"), ("NO_PROXY", no_proxy)];
            check(&variables, &format!("http://{host}:8080/sms"), expected);
        };
        ["localhost", "127.0.0.1", "[::1]"].iter().for_each(|host| check("", host, None));
        check("other.example, Sms.example", "sms.example", None);
        check("example", "sms.example", None);
        check(".example", "sms.example", None);
        check("*.example", "sms.example", None);
        check("s.example", "sms.example", Some("proxy"));
        check("*", "sms.example", None);
        check("10.0.0.0/8", "10.1.2.3", None);
        check("10.0.0.0/8", "11.1.2.3", Some("proxy"));
        check("0.0.0.0/0", "11.1.2.3", None);
        check("fd00::/8", "[fd12::1]", None);
        check("10.0.0.0/8", "sms.example", Some("proxy"));
    }
}
