//! What the demo keeps beside the node's data, so that a restart can resume it. Everything else follows from the seed.

use super::behaviour::{Contract, Customer};
use super::world::{Settings, World};
use crate::error::{Failure, file_failure};
use playbook::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Write};
use std::net::SocketAddr;
use std::path::Path;

const FILE_NAME: &str = "demo.json";

/// The content of `demo.json`.
#[derive(Serialize, Deserialize)]
pub struct Saved {
    pub settings: Settings,
    /// The end of the history.
    pub end: Timestamp,
    /// Whether the whole history has been played.
    pub is_complete: bool,
    /// Where the playbook's channels lead; `None`: to files.
    pub gateway: Option<SocketAddr>,
    /// The contracts that are not simply running, by the customer's number.
    pub contracts: BTreeMap<u32, Contract>,
}

impl Saved {
    /// Returns `None` for a directory without the file.
    pub fn read(data_dir: &Path) -> Result<Option<Saved>, Failure> {
        let path = data_dir.join(FILE_NAME);
        match std::fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes)
                .map_err(|error| Failure::Failed(format!("{} is damaged: {error}", path.display()))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(file_failure("read", &path, &error)),
        }
    }

    pub fn write(&self, data_dir: &Path) -> Result<(), Failure> {
        write_json(data_dir, FILE_NAME, self)
    }

    /// Records the state of a customer's contract. Returns whether it has changed.
    pub fn record(&mut self, customer: &Customer) -> bool {
        let contract = customer.contract();
        let previous = if contract == Contract::Running {
            self.contracts.remove(&customer.subscriber.number)
        } else {
            self.contracts.insert(customer.subscriber.number, contract)
        };
        previous.unwrap_or(Contract::Running) != contract
    }

    /// All customers, with their contracts as recorded.
    pub fn restore_customers(&self, world: &World) -> Vec<Customer> {
        let mut customers = Customer::all(world);
        for customer in &mut customers {
            customer.restore(
                self.contracts.get(&customer.subscriber.number).copied().unwrap_or(Contract::Running),
            );
        }
        customers
    }
}

/// Replaces a file in the data directory atomically.
pub fn write_json(data_dir: &Path, name: &str, value: &impl Serialize) -> Result<(), Failure> {
    let path = data_dir.join(name);
    let replace = || -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(data_dir)?;
        file.write_all(&serde_json::to_vec(value)?)?;
        file.as_file().sync_all()?;
        file.persist(&path)?;
        Ok(())
    };
    replace().map_err(|error| file_failure("write", &path, &error))
}
