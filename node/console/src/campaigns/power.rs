//! Estimates in a campaign's review how large an effect its control group can detect.

use crate::formatting::{format_count, format_decimal};
use maud::{Html, html};
use playbook::statistics::difference::planned_detectable_effect;

/// The audience's own rate is unknown beforehand, so the estimate covers the usual range.
const BASELINE_PERCENTS: [f64; 3] = [1.0, 5.0, 20.0];
/// Few campaigns triple a rate of 5 %.
const USUAL_EFFECT_MAX: f64 = 0.1;

/// A note on one round that contacts `treated` customers. It is empty without a control group.
pub(super) fn note(treated: f64, control_share: Option<f64>) -> Html {
    let Some(share) = control_share.filter(|share| *share > 0.0 && treated > 0.0) else { return html! {} };
    let sizes = [treated, treated * share / (1.0 - share)].map(|size| size.round() as u64);
    let rises = BASELINE_PERCENTS.into_iter().filter_map(|baseline| {
        let detected = baseline + 100.0 * planned_detectable_effect(baseline / 100.0, sizes)?;
        (detected < 100.0).then(|| format!("from {baseline} to {}\u{a0}%", format_decimal(detected, 1)))
    });
    let rises = Vec::from_iter(rises);
    let is_too_small = planned_detectable_effect(0.05, sizes).is_none_or(|effect| effect > USUAL_EFFECT_MAX);
    html! {
        p.quiet {
            @if is_too_small { strong { "The control group is too small to show a usual effect. " } }
            "With about " (format_count(sizes[1])) " in the control group, one round "
            @if rises.is_empty() { "cannot detect any effect." }
            @else { "can detect that an outcome rises " (rises.join(", or ")) ". Smaller effects will be inconclusive." }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::note;

    #[test]
    fn the_note_depends_on_the_size_of_the_control_group() {
        assert!(note(90_000.0, Some(0.1)).into_string().contains("from 5 to 6."));
        assert!(note(9.0, Some(0.1)).into_string().contains("cannot detect"));
        assert_eq!(
            [200.0, 90_000.0].map(|size| note(size, Some(0.1)).into_string().contains("too small")),
            [true, false]
        );
        assert!(crate::ui::is_empty(&note(90_000.0, None)));
    }
}
