//! Whether a node requires authentication.
//!
//! This depends on the options, on whether the store requires tokens, and on whether the port is loopback-only. A store that
//! predates tokens stays open until an operator enables authentication, so that an upgrade locks nobody out.

use node_runtime::options::AccessMode;

playbook::word_enum! {
    /// Who may come without a token.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum AuthMode {
        /// Everybody.
        Open = "open",
        /// Programs of this machine, which alone reach the port. Who comes through a proxy needs a token.
        Machine = "loopback",
        /// Nobody.
        Closed = "tokens",
    }
}

impl AuthMode {
    pub fn of(mode: AccessMode, store_is_closed: bool, is_loopback: bool) -> Self {
        match (mode, store_is_closed, is_loopback) {
            (AccessMode::Open, ..) | (AccessMode::Auto, false, _) => AuthMode::Open,
            (AccessMode::Auto, true, true) => AuthMode::Machine,
            (AccessMode::Auto, true, false) | (AccessMode::Tokens, ..) => AuthMode::Closed,
        }
    }

    /// What an operator should know of it; `None`: nothing.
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
            (AuthMode::Machine | AuthMode::Closed, _) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_store_is_open_to_its_own_machine_and_an_old_one_as_it_was() {
        let check = |mode, store_is_closed, is_loopback, expected| {
            let auth_mode = AuthMode::of(mode, store_is_closed, is_loopback);
            assert_eq!(auth_mode, expected, "{mode:?} {store_is_closed} {is_loopback}");
            assert_eq!(auth_mode.warning(mode).is_some(), auth_mode == AuthMode::Open);
        };
        check(AccessMode::Auto, true, true, AuthMode::Machine);
        check(AccessMode::Auto, true, false, AuthMode::Closed);
        check(AccessMode::Auto, false, true, AuthMode::Open);
        check(AccessMode::Auto, false, false, AuthMode::Open);
        for (store_is_closed, is_loopback) in [(true, true), (true, false), (false, true), (false, false)] {
            check(AccessMode::Open, store_is_closed, is_loopback, AuthMode::Open);
            check(AccessMode::Tokens, store_is_closed, is_loopback, AuthMode::Closed);
        }
    }
}
