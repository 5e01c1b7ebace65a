//! The operations of a benchmark and their relative frequencies.

use crate::rng::Rng;

playbook::string_enum! {
    /// A kind of call. Reports list them in this order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Operation {
        /// One event.
        Event = "event",
        /// A batch of events for many customers, as NDJSON.
        Bulk = "bulk",
        /// An inbound decision request.
        Inbound = "inbound",
        /// An outbound decision request, which reserves a contact.
        Outbound = "outbound",
        /// A customer's response to a recent decision.
        Response = "response",
        /// The 360-degree view.
        View = "view",
    }
}

/// Operations with their shares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mix(Vec<(Operation, u32)>);

/// A share is a whole number up to this: enough for one in a million.
const SHARE_MAX: u32 = 1_000_000;

impl Mix {
    /// Parses a mix such as `event=70,inbound=20`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut shares: Vec<(Operation, u32)> = Vec::new();
        for part in text.split(',').map(str::trim) {
            let (name, share) = part.split_once('=').ok_or_else(|| format!("{part:?} is not NAME=SHARE"))?;
            let parsed = Operation::from_name(name);
            let operation = parsed.ok_or_else(|| {
                let names = Operation::ALL.map(Operation::as_str).join(", ");
                format!("unknown request type {name:?}; use one of {names}")
            })?;
            if shares.iter().any(|(other, _)| *other == operation) {
                return Err(format!("{name} is listed twice"));
            }
            let share: u32 = share.parse().ok().filter(|share| *share <= SHARE_MAX).ok_or_else(|| {
                format!("the share of {name} must be a whole number up to {SHARE_MAX}, not {share:?}")
            })?;
            shares.push((operation, share));
        }
        shares.retain(|(_, share)| *share > 0);
        if shares.is_empty() { Err("every share is 0".to_owned()) } else { Ok(Mix(shares)) }
    }

    /// Picks an operation with probability proportional to its share.
    pub fn sample(&self, rng: &mut Rng) -> Operation {
        rng.pick_weighted(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_shares_and_reports_errors() {
        let check =
            |text: &str, expected: Result<&[(Operation, u32)], &str>| match (Mix::parse(text), expected) {
                (Ok(mix), Ok(shares)) => assert_eq!(mix.0, shares, "{text}"),
                (Err(error), Err(fragment)) => assert!(error.contains(fragment), "{text}: {error}"),
                (result, _) => panic!("{text}: {result:?}"),
            };
        check("event=70, inbound=20", Ok(&[(Operation::Event, 70), (Operation::Inbound, 20)]));
        check("event=1,view=0", Ok(&[(Operation::Event, 1)]));
        check("event", Err("NAME=SHARE"));
        check("events=1", Err("use one of event, bulk"));
        check("event=1,event=2", Err("twice"));
        check("event=-1", Err("whole number"));
        check("view=0", Err("every share is 0"));
        check("", Err("NAME=SHARE"));
    }
}
