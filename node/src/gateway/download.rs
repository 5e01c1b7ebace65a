//! Fetches a file by the way that webhooks take: the same proxies and authorities, and no redirects.

use crate::gateway::authorities::Authorities;
use crate::gateway::proxy::Proxies;
use crate::gateway::webhook::{WebhookOptions, open_agent};
use std::io::Read;
use std::time::Duration;
use tokio::sync::oneshot;

/// How long all of it may take.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The file at an address. On a thread of its own: a node that stops need not wait for a server that hangs.
///
/// # Errors
/// Why it can't be had, or that it has more than `bytes_max`.
pub async fn download(url: String, authorities: Authorities, bytes_max: usize) -> Result<Vec<u8>, String> {
    let (tell, told) = oneshot::channel();
    let thread = std::thread::Builder::new().name("download".to_owned());
    let begun = thread.spawn(move || drop(tell.send(fetch(&url, &authorities, bytes_max))));
    begun.map_err(|error| format!("no thread to fetch the file with: {error}"))?;
    told.await.map_err(|_| "the thread that fetches the file has ended".to_owned())?
}

fn fetch(url: &str, authorities: &Authorities, bytes_max: usize) -> Result<Vec<u8>, String> {
    let proxy = Proxies::read(|name| std::env::var(name).ok()).of_url(url);
    let agent = open_agent(WebhookOptions { timeout: TIMEOUT, in_flight_max: 1, proxy }, authorities);
    let mut response = agent.get(url).call().map_err(|error| format!("url can't be reached: {error}"))?;
    if response.status() != 200 {
        return Err(format!("url answers {}; name the address of the file itself", response.status()));
    }
    let mut bytes = Vec::new();
    let read = response.body_mut().as_reader().take(bytes_max as u64 + 1).read_to_end(&mut bytes);
    match read.map_err(|error| format!("the file broke off: {error}"))? <= bytes_max {
        true => Ok(bytes),
        false => Err(format!("the file has more than {bytes_max} bytes; divide it")),
    }
}
