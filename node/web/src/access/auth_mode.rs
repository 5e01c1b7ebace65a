//! Whether a node requires authentication.
//!
//! This depends on the options, on whether the store requires tokens, and on whether the port is loopback-only. A store that
//! predates tokens stays open until an operator enables authentication, so that an upgrade locks nobody out.

use node_runtime::options::AccessMode;

playbook::string_enum! {
    /// Which requests need a token.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum AuthMode {
        /// No request needs a token.
        Open = "open",
        /// The port is loopback-only, and local programs need no token. Proxied requests do.
        Loopback = "loopback",
        /// Every request needs a token.
        Required = "tokens",
    }
}

impl AuthMode {
    pub fn new(mode: AccessMode, store_requires_tokens: bool, is_loopback: bool) -> Self {
        match (mode, store_requires_tokens, is_loopback) {
            (AccessMode::Open, ..) | (AccessMode::Auto, false, _) => AuthMode::Open,
            (AccessMode::Auto, true, true) => AuthMode::Loopback,
            (AccessMode::Auto, true, false) | (AccessMode::Tokens, ..) => AuthMode::Required,
        }
    }

    /// A warning for the operator if the mode is insecure.
    pub fn warning(self, mode: AccessMode) -> Option<&'static str> {
        match (self, mode) {
            (AuthMode::Open, AccessMode::Open) => Some(
                "anyone who reaches the HTTP port may read, change and erase everything (access: open): \
                 allow only your proxy to reach it",
            ),
            (AuthMode::Open, _) => Some(
                "anyone who reaches the HTTP port may read, change and erase everything: this store \
                 predates authentication. Issue tokens, then enable authentication with `rapport access \
                 close`",
            ),
            (AuthMode::Loopback | AuthMode::Required, _) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_store_trusts_only_loopback_and_an_old_store_stays_open() {
        let check = |mode, store_requires_tokens, is_loopback, expected| {
            let auth_mode = AuthMode::new(mode, store_requires_tokens, is_loopback);
            assert_eq!(auth_mode, expected, "{mode:?} {store_requires_tokens} {is_loopback}");
            assert_eq!(auth_mode.warning(mode).is_some(), auth_mode == AuthMode::Open);
        };
        check(AccessMode::Auto, true, true, AuthMode::Loopback);
        check(AccessMode::Auto, true, false, AuthMode::Required);
        check(AccessMode::Auto, false, true, AuthMode::Open);
        check(AccessMode::Auto, false, false, AuthMode::Open);
        for (store_requires_tokens, is_loopback) in
            [(true, true), (true, false), (false, true), (false, false)]
        {
            check(AccessMode::Open, store_requires_tokens, is_loopback, AuthMode::Open);
            check(AccessMode::Tokens, store_requires_tokens, is_loopback, AuthMode::Required);
        }
    }
}
