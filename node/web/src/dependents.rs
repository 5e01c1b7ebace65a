//! What a feature stores outside the playbook and depends on it, such as a campaign run.

use crate::Core;
use crate::error::Problem;
use futures_util::future::LocalBoxFuture;
use node_api::uses::{Breakage, ItemUser, UsedSection};
use playbook::{Name, Playbook, Timestamp};

pub type Dependents = Vec<Box<dyn Dependent>>;

/// Reads a feature's dependents.
pub type DependentsHook = for<'a> fn(&'a Core) -> LocalBoxFuture<'a, Result<Dependents, Problem>>;

/// Something that a valid playbook can still break.
pub trait Dependent: Send {
    /// How lists name it.
    fn user(&self) -> ItemUser;

    /// The items of a section that it uses.
    fn references(&self, section: UsedSection, playbook: &Playbook) -> Vec<Name>;

    /// What would go wrong from `now` on if this playbook were active.
    fn problems(&self, playbook: &Playbook, now: Timestamp) -> Vec<Breakage>;
}

/// Those of all features.
pub async fn read_all(core: &Core) -> Result<Dependents, Problem> {
    let mut all = Vec::new();
    for read in core.routes.features().iter().filter_map(|feature| feature.dependents) {
        all.extend(read(core).await?);
    }
    Ok(all)
}
