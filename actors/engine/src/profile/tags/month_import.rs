//! Direct writes to monthly tags. The value belongs to its month, so it moves on to the next tag of the series like a counted one.

use crate::profile::ProfileMut;
use crate::profile::event::AppliedEvent;
use crate::state::TagWrite;
use crate::state::profile::derived_tags::months::MonthImport;
use playbook::affinity::tag_as_f64;
use playbook::{Derived, MonthSelector, Tag, TagValue};

impl ProfileMut<'_> {
    /// Returns `None`, without effect, unless the tag is monthly.
    pub(crate) fn import_month(
        &mut self,
        tag: &Tag,
        value: &TagValue,
        patch: &AppliedEvent<'_>,
    ) -> Option<TagWrite> {
        let Some(Derived::Months(selector)) = tag.derived else { return None };
        let AppliedEvent { playbook, local_now, .. } = patch;
        let import = MonthImport { selector, amount: tag_as_f64(value)?, at: patch.at };
        self.backdate_tag(tag, patch.at, local_now.now);
        if !self.derivations_mut().import_month(tag, import, local_now) {
            return Some(TagWrite::Ignored);
        }
        self.refresh_derived(tag, playbook, local_now);
        // A mean does not determine any single month.
        if matches!(selector, MonthSelector::Back(_)) {
            let series = playbook.month_series.iter().filter(|series| series.contains(&tag.number));
            for other in series.flatten().filter_map(|number| playbook.tags.get(number)) {
                if other.number == tag.number || !self.may_write_tag(other.number, playbook, local_now.now) {
                    continue;
                }
                // Only a change from the current value may trigger a journey.
                self.refresh_derived(other, playbook, local_now);
                if self.derivations_mut().import_month(other, import, local_now)
                    && self.refresh_derived(other, playbook, local_now)
                {
                    self.record_tag_change(other.number, playbook);
                }
            }
        }
        Some(TagWrite::Changed)
    }
}
