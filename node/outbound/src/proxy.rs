//! The proxies that the environment names for webhooks, read once at the start and logged there.
//!
//! The variables mean what they mean to other programs: `HTTPS_PROXY` is for `https` addresses, `HTTP_PROXY`
//! for `http`, `ALL_PROXY` for those without one of their own, `NO_PROXY` lists hosts that are reached
//! directly. Small letters count too. This machine needs no proxy. The tunnel is in [`super::http_client`].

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

/// By which proxy an address is reached.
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

    /// Reads them by the names of their variables, and logs which are used and which can't be.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let set = |name: &str| {
            let names = [name.to_owned(), name.to_lowercase()];
            names.into_iter().find_map(|name| Some((variable(&name).filter(|text| !text.is_empty())?, name)))
        };
        let proxy = |addresses: &str, name: &str| {
            let (text, variable) = set(name).or_else(|| set("ALL_PROXY"))?;
            match parse(&text) {
                Ok(proxy) => {
                    let at = proxy.endpoint.to_string();
                    info!(
                        addresses,
                        proxy = at,
                        variable,
                        "webhooks go through the proxy of the environment"
                    );
                    Some(proxy)
                }
                Err(why) => {
                    warn!(
                        addresses,
                        variable, why, "webhooks connect directly: the environment's proxy is unusable"
                    );
                    None
                }
            }
        };
        let (http, https) = (proxy("http", "HTTP_PROXY"), proxy("https", "HTTPS_PROXY"));
        let direct = set("NO_PROXY").map(|(text, _)| text).unwrap_or_default();
        let direct = direct.split(',').map(|host| host.trim().to_lowercase());
        Proxies { http, https, direct: direct.filter(|host| !host.is_empty()).collect() }
    }

    /// The proxy for an address; `None`: it is reached directly.
    pub(super) fn for_endpoint(&self, endpoint: &Endpoint) -> Option<&Proxy> {
        let proxy = if endpoint.is_tls { &self.https } else { &self.http };
        let (proxy, host) = (proxy.as_ref()?, endpoint.host.as_str());
        let address: Option<IpAddr> = host.parse().ok();
        let is_here = host == "localhost" || address.is_some_and(|address| address.is_loopback());
        let is_direct = is_here || self.direct.iter().any(|listed| covers(listed, host, address));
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
    Ok(Proxy { endpoint: Endpoint::of(&url).ok_or(MALFORMED)?, authorization: basic_authorization(&url) })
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

/// Whether an entry of `NO_PROXY` covers a host: `*`, a host or domain with all that is below it, an address,
/// or a network such as `10.0.0.0/8`.
fn covers(listed: &str, host: &str, address: Option<IpAddr>) -> bool {
    if let (Some((network, bits)), Some(address)) = (listed.split_once('/'), address) {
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
    let domain = listed.trim_start_matches('*').trim_start_matches('.');
    listed == "*"
        || host == domain
        || (address.is_none() && host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.')))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(variables: &[(&str, &str)], url: &str, expected: Option<&str>) {
        let find = |name: &str| variables.iter().find(|(known, _)| *known == name);
        let proxies = Proxies::read(|name| find(name).map(|(_, value)| (*value).to_owned()));
        let endpoint = Endpoint::of(&url.parse().expect("a URL")).expect("an endpoint");
        let proxy = proxies.for_endpoint(&endpoint).map(|proxy| proxy.endpoint.host.as_str());
        assert_eq!(proxy, expected, "{url} with {variables:?}");
    }

    #[test]
    fn each_kind_of_address_has_the_proxy_of_its_own_variable() {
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
    fn hosts_without_a_proxy_and_this_machine_are_reached_directly() {
        let check = |listed: &str, host: &str, expected: Option<&str>| {
            let variables = [("HTTP_PROXY", "http://proxy:3128"), ("NO_PROXY", listed)];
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
