//! The customer's side of each universal holdout, and its results by calendar period.
//!
//! The whole programme has no exposure: every assigned customer counts, decided for or not. A customer's totals are kept for each month,
//! quarter and year, because the variance of a longer period can't be derived from shorter ones.

use super::{AssignedGroup, CountedPlace, ExposureContext, ReportOutcome, Results};
use crate::customer::fact::FactFields;
use playbook::base::day::{Day, Period};
use playbook::base::value::Name;

/// Days after its end for which a period takes late events.
const LATE_DAYS: i32 = 35;

/// The id under which a period of a universal holdout is counted.
pub fn period_id(holdout: &str, period: Period) -> String {
    format!("{holdout}@{period}")
}

impl Results {
    /// Whether [`Results::assign`] can change nothing any more.
    pub fn is_assigned_for_good(&self, holdout: &str) -> bool {
        self.has_diverged(holdout) && self.programme.iter().any(|place| *place.id == *holdout)
    }

    /// Assigns the customer to a side of a universal holdout. Its segments follow its attributes until it is first treated or held out.
    pub fn assign(&mut self, dealt: &AssignedGroup, coming: ExposureContext<'_>) -> Vec<FactFields> {
        if !self.programme.iter().any(|place| place.id == dealt.id) {
            // The place of the earlier rule ends here.
            self.places.retain(|place| !place.is(dealt.kind, &dealt.id, 0));
            let place = CountedPlace::new(dealt, coming);
            let counts = place.entries();
            self.programme.push(place);
            return counts;
        }
        let mut counts = Vec::new();
        let moved =
            |place: &&mut CountedPlace| holdout_of(place) == &*dealt.id && place.segments != coming.segments;
        for place in self.programme.iter_mut().filter(moved) {
            counts.extend(place.retraction());
            place.segments = coming.segments.to_vec();
            counts.extend(place.entries());
        }
        counts
    }

    /// Credits something that happened on `day` to the whole time and to its open periods, under these holdouts.
    pub fn credit_programme(
        &mut self,
        holdouts: &[&Name],
        [day, today]: [Day; 2],
        happening: ReportOutcome<'_>,
    ) -> Vec<FactFields> {
        let open_from = today.plus(-LATE_DAYS).number();
        self.programme.retain(|place| place.last_day.is_none_or(|last| last >= open_from));
        let mut counts = Vec::new();
        for holdout in holdouts {
            let is_whole = |place: &CountedPlace| place.id == **holdout && place.day <= day.number();
            let Some(whole) = self.programme.iter().position(is_whole) else { continue };
            counts.push(self.programme[whole].credit(happening));
            for period in Period::around(day).into_iter().filter(|one| one.last().number() >= open_from) {
                let days = [period.first(), period.last()].map(Day::number);
                counts.push(self.period_mut(whole, &period_id(holdout, period), days).credit(happening));
            }
        }
        counts
    }

    /// The survivor's side decides how the customer is treated from now on, so the other's results move there.
    pub(super) fn absorb_programme(&mut self, other: &Results) -> Vec<FactFields> {
        let mut counts = Vec::new();
        for place in &other.programme {
            let Some(whole) = self.programme.iter().position(|own| *own.id == *holdout_of(place)) else {
                counts.extend(place.retraction());
                continue;
            };
            let kept = match place.last_day {
                Some(last_day) => self.period_mut(whole, &place.id, [place.day, last_day]),
                None => &mut self.programme[whole],
            };
            counts.extend(kept.replace(place, &|_| true));
        }
        counts
    }

    fn period_mut(&mut self, whole: usize, id: &str, days: [i32; 2]) -> &mut CountedPlace {
        let ix = self.programme.iter().position(|place| *place.id == *id).unwrap_or_else(|| {
            self.programme.push(self.programme[whole].for_period(id.into(), days));
            self.programme.len() - 1
        });
        &mut self.programme[ix]
    }
}

fn holdout_of(place: &CountedPlace) -> &str {
    let of_period = place.last_day.and_then(|_| place.id.rsplit_once('@'));
    of_period.map_or(&place.id, |(holdout, _)| holdout)
}
