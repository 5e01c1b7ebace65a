//! A subscriber's phone, with which the visitor takes the place of one simulated customer.
//!
//! The page in `phone/` calls the public API, as any channel does. From the demo it gets only the SMS that the gateway has received.

use super::subscribers::README_CUSTOMER;
use super::world::World;
use crate::clock::Stopwatch;
use node::embedding::{Pages, Resource};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::time::Duration;

pub const PATH: &str = "/console/demo/phone";
const TEXTS_MAX: usize = 30;
/// How long the history rests after the visitor's last action.
const REST: Duration = Duration::from_secs(120);

/// The demo has one phone, which all its visitors share.
#[derive(Debug)]
pub struct Phone(Mutex<State>);

#[derive(Debug)]
struct State {
    customer: String,
    /// Oldest first.
    texts: VecDeque<Value>,
    last_use: Option<Stopwatch>,
}

impl Default for Phone {
    fn default() -> Phone {
        Phone(Mutex::new(State {
            customer: World::customer_id(README_CUSTOMER),
            texts: VecDeque::new(),
            last_use: None,
        }))
    }
}

impl Phone {
    /// The customer whom the simulation leaves to the visitor.
    pub fn customer(&self) -> String {
        self.0.lock().customer.clone()
    }

    pub fn is_in_use(&self) -> bool {
        self.0.lock().last_use.is_some_and(|last_use| last_use.elapsed() < REST)
    }

    /// Keeps an SMS to the phone's customer.
    pub fn receive(&self, contact_id: &str, text: &Value) {
        let texts = &mut self.0.lock().texts;
        if texts.len() == TEXTS_MAX {
            texts.pop_front();
        }
        texts.push_back(json!({"contact_id": contact_id, "text": text}));
    }

    /// Deletes the SMS of an erased customer.
    pub fn forget(&self, customer: &str) {
        let mut state = self.0.lock();
        if state.customer == customer {
            state.texts.clear();
        }
    }

    /// The customer and their SMS. A request that names a customer counts as a use, and passes the phone to them.
    fn inbox(&self, user: String) -> Value {
        let mut state = self.0.lock();
        if !user.is_empty() {
            if user != state.customer {
                state.texts.clear();
            }
            state.customer = user;
            state.last_use = Some(Stopwatch::start());
        }
        json!({"customer": state.customer, "texts": state.texts})
    }
}

impl Pages for Phone {
    fn get(&self, name: &str, parameter: &dyn Fn(&str) -> String) -> Option<Resource> {
        let (content_type, body) = match name {
            "phone" => {
                return Some(Resource::Page {
                    title: "A subscriber's phone",
                    html: include_str!("phone/phone.html"),
                });
            }
            "phone.css" => ("text/css; charset=utf-8", include_str!("phone/phone.css").to_owned()),
            "phone.js" => ("text/javascript; charset=utf-8", include_str!("phone/phone.js").to_owned()),
            "inbox" => ("application/json", self.inbox(parameter("user")).to_string()),
            _ => return None,
        };
        Some(Resource::File { content_type, body })
    }
}
