//! Signing in with a browser: it goes to the provider, comes back with a code, and the node gets a token for the code.
//!
//! Only who began can end it, by a proof that never leaves the node and its browser (PKCE, RFC 7636). So the node needs no secret: its
//! client at the provider is public, and is called like the audience. Leaves out the browser.

use super::SignOn;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use node_outbound::http_client::Request;
use ring::digest::{SHA256, digest};

/// What a browser brings back from the provider.
pub struct BroughtCode {
    /// The code.
    pub code: String,
    /// What its [`challenge`] was made of.
    pub proof: String,
    /// Where the provider sent the browser.
    pub back_to: String,
}

/// What the provider may know of a proof beforehand.
#[must_use]
pub fn challenge(proof: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, proof.as_bytes()))
}

impl SignOn {
    /// The provider, as people know it: its host.
    #[must_use]
    pub fn host(&self) -> &str {
        let rest = self.issuer.split_once("://").map_or(self.issuer.as_str(), |(_, rest)| rest);
        rest.split(['/', ':']).next().unwrap_or_default()
    }

    /// Our name at the provider.
    #[must_use]
    pub fn client(&self) -> &str {
        &self.audience
    }

    /// Where browsers sign in.
    ///
    /// # Errors
    /// The provider can't be asked.
    pub async fn entrance(&self) -> Result<String, String> {
        self.discover("authorization_endpoint").await
    }

    /// The token for a code: of those that the provider gives the first that says a role.
    ///
    /// # Errors
    /// Why there is none.
    pub async fn token_for(&self, brought: BroughtCode) -> Result<String, String> {
        let url = self.discover("token_endpoint").await?;
        let form = form_urlencoded::Serializer::new(String::new())
            .append_pair("grant_type", "authorization_code")
            .append_pair("code", &brought.code)
            .append_pair("redirect_uri", &brought.back_to)
            .append_pair("client_id", &self.audience)
            .append_pair("code_verifier", &brought.proof)
            .finish();
        let request =
            Request::builder().method("POST").header("content-type", "application/x-www-form-urlencoded");
        let answer = self.fetch_json(&url, request, form.as_bytes()).await?;
        let mut why = "it gives no token".to_owned();
        for token in ["access_token", "id_token"].iter().filter_map(|kind| answer[*kind].as_str()) {
            match self.check(token).await {
                Ok(known) if known.role.is_some() => return Ok(token.to_owned()),
                Ok(_) => why = "its token names no role of this node".to_owned(),
                Err(_) => {}
            }
        }
        Err(why)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_challenge_is_made_as_the_standard_has_it() {
        // The example of RFC 7636, appendix B.
        let made = challenge("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk");
        assert_eq!(made, "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
    }
}
