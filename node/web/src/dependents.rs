//! Objects that are stored outside the playbook but depend on it, such as campaign runs.

use crate::Core;
use crate::error::Problem;
use futures_util::future::LocalBoxFuture;
use node_api::uses::{Breakage, ItemUser, UsedSection};
use playbook::{Name, Playbook, Timestamp};

pub type Dependents = Vec<Box<dyn Dependent>>;

/// Reads a feature's dependents.
pub type DependentsHook = for<'a> fn(&'a Core) -> LocalBoxFuture<'a, Result<Dependents, Problem>>;

/// Reads the latest campaign runs that are not archived.
pub type RunsHook = for<'a> fn(&'a Core) -> LocalBoxFuture<'a, Result<Vec<RecentRun>, Problem>>;

pub struct RecentRun {
    pub id: String,
    /// Whether it may still send.
    pub is_open: bool,
    /// The offer, if it names exactly one.
    pub offer: Option<Name>,
}

/// An object that a valid playbook can still break.
pub trait Dependent: Send {
    /// Identifies the object in usage lists.
    fn user(&self) -> ItemUser;

    /// Whether it is a campaign run with several rounds.
    fn is_recurring(&self) -> bool {
        false
    }

    /// The items of a section that it uses.
    fn references(&self, section: UsedSection, playbook: &Playbook) -> Vec<Name>;

    /// The problems that would arise from `now` on if this playbook were active.
    fn problems(&self, playbook: &Playbook, now: Timestamp) -> Vec<Breakage>;
}

/// Reads the dependents of all features.
pub async fn read_all(core: &Core) -> Result<Dependents, Problem> {
    let mut dependents = Vec::new();
    for read in core.routes.features().iter().filter_map(|feature| feature.dependents) {
        dependents.extend(read(core).await?);
    }
    Ok(dependents)
}
