//! Charts as inline SVG. Coordinates are percentages, so a chart fills any width and its text keeps its size.

use crate::formatting::{format_count, percent};
use crate::ui;
use maud::{Html, html};

/// Maximum labels on the horizontal axis, so that they fit on a phone.
const LABELS_MAX: usize = 5;

/// One column of a trend.
pub struct Point {
    pub label: String,
    pub value: f64,
    /// The ends of its confidence interval.
    pub interval: Option<[f64; 2]>,
}

/// What a column is shown with.
#[derive(Clone, Default)]
pub struct Annotation {
    /// The value that it is compared with, such as that of the previous period.
    pub previous: Option<f64>,
    /// The number of a note below the chart.
    pub mark: Option<usize>,
    pub is_unknown: bool,
}

/// A column chart. Callers should also show the values in a table, for screen readers.
pub fn columns(title: &str, points: &[Point], format: &dyn Fn(f64) -> String) -> Html {
    annotated_columns(title, points, &[], "", format)
}

/// A column chart with an annotation for each point.
pub fn annotated_columns(
    title: &str,
    points: &[Point],
    annotations: &[Annotation],
    previous_label: &str,
    format: &dyn Fn(f64) -> String,
) -> Html {
    let values = points.iter().flat_map(|point| point.interval.into_iter().flatten().chain([point.value]));
    let values = values.chain(annotations.iter().filter_map(|annotation| annotation.previous));
    let ticks = ticks(values.fold([0.0, 0.0], |[low, high], value| [value.min(low), value.max(high)]));
    let bottom = ticks[0];
    let top = ticks[ticks.len() - 1];
    let y = |value: f64| to_percentage((top - value) / (top - bottom));
    let slot = 1.0 / points.len().max(1) as f64;
    let width = (slot * 0.7).min(0.12);
    html! {
        figure.chart role="img" aria-label=(title) {
            svg.axis { @for tick in &ticks { text x="100%" y=(y(*tick)) dy="4" { (format(*tick)) } } }
            svg.plot {
                @for tick in &ticks { line.zero[*tick == 0.0] x1="0" x2="100%" y1=(y(*tick)) y2=(y(*tick)) {} }
                @for (index, point) in points.iter().enumerate() {
                    @let middle = (index as f64 + 0.5) * slot;
                    @let [left, centre, right] = [middle - width / 2.0, middle, middle + width / 2.0].map(to_percentage);
                    @let annotation = annotations.get(index).cloned().unwrap_or_default();
                    @if annotation.is_unknown {
                        rect.unknown x=(left) y="0" width=(to_percentage(width)) height="100%" { title { (point.label) ": unknown" } }
                    } @else {
                        @let height = to_percentage(point.value.abs() / (top - bottom));
                        rect x=(left) y=(y(point.value.max(0.0))) width=(to_percentage(width)) height=(height) {
                            title { (point.label) ": " (format(point.value)) }
                        }
                    }
                    @if let Some(previous) = annotation.previous {
                        line.previous x1=(left) x2=(right) y1=(y(previous)) y2=(y(previous)) { title { (previous_label) ": " (format(previous)) } }
                    }
                    @if let Some(number) = annotation.mark {
                        line.mark x1=(centre) x2=(centre) y1="0" y2="100%" {}
                        text.mark x=(centre) y="0" dy="-4" { (number) }
                    }
                    @if let Some([low, high]) = point.interval {
                        line.whisker x1=(centre) x2=(centre) y1=(y(low)) y2=(y(high)) {}
                    }
                    @if index.is_multiple_of(points.len().div_ceil(LABELS_MAX)) {
                        text x=(centre) y="100%" dy="18" { (point.label) }
                    }
                }
            }
        }
    }
}

/// A scatter plot of labelled `[x, y]` percentages, with the diagonal on which both are equal.
pub fn scatter([x_label, y_label]: [&str; 2], dots: &[(String, [f64; 2])]) -> Html {
    let ticks = ticks([0.0, dots.iter().flat_map(|dot| dot.1).fold(0.0, f64::max)]);
    let top = ticks[ticks.len() - 1];
    let x = |value: f64| to_percentage(value / top);
    let y = |value: f64| to_percentage(1.0 - value / top);
    let labels = Vec::from_iter(dots.iter().map(|dot| &*dot.0)).join("; ");
    html! {
        figure.chart.agreement role="img" aria-label=(labels) {
            svg.axis {
                text x="100%" y="0" dy="-16" { (y_label) }
                @for tick in &ticks { text x="100%" y=(y(*tick)) dy="4" { (tick) "\u{a0}%" } }
            }
            svg.plot {
                @for tick in &ticks {
                    line.zero[*tick == 0.0] x1="0" x2="100%" y1=(y(*tick)) y2=(y(*tick)) {}
                    text x=(x(*tick)) y="100%" dy="18" { (tick) "\u{a0}%" }
                }
                text x="50%" y="100%" dy="36" { (x_label) }
                line.diagonal x1="0" y1="100%" x2="100%" y2="0" {}
                @for (label, [x_value, y_value]) in dots { circle cx=(x(*x_value)) cy=(y(*y_value)) r="5" { title { (label) } } }
            }
        }
    }
}

/// A confidence interval around a line at zero, with a dot at the estimate. `class` colours it.
pub fn interval(value: f64, [low, high]: [f64; 2], class: &str) -> Html {
    let extent = low.abs().max(high.abs()).max(f64::MIN_POSITIVE);
    let x = |value: f64| to_percentage(0.5 + 0.46 * value / extent);
    html! {
        svg class={ "interval " (class) } aria-hidden="true" {
            line.zero x1="50%" x2="50%" y1="0" y2="100%" {}
            line.range x1=(x(low)) x2=(x(high)) y1="50%" y2="50%" {}
            circle cx=(x(value)) cy="50%" r="4" {}
        }
    }
}

/// A bar for each step, with its share of the first.
pub fn funnel(steps: &[(&str, u64)]) -> Html {
    let row = |(index, (label, count)): (usize, &(&str, u64))| {
        let first = Some(steps[0]).filter(|(_, total)| index > 0 && total >= count && *total > 0);
        let share = first.map(|(name, total)| {
            format!(" ({} of {})", percent(*count as f64 / total as f64), name.to_lowercase())
        });
        ((*label).to_owned(), *count as f64, format_count(*count) + &share.unwrap_or_default())
    };
    ui::bars(&Vec::from_iter(steps.iter().enumerate().map(row)))
}

fn to_percentage(share: f64) -> String {
    format!("{:.2}%", share * 100.0)
}

/// At least two round integer ticks that span a range which includes zero.
fn ticks([low, high]: [f64; 2]) -> Vec<f64> {
    let rough = ((high - low) / 4.0).max(1.0);
    let unit = 10_f64.powf(rough.log10().floor());
    let step = [1.0, 2.0, 5.0].into_iter().find(|factor| factor * unit >= rough).unwrap_or(10.0) * unit;
    let first = (low / step).floor() as i32;
    (first..=((high / step).ceil() as i32).max(first + 1)).map(|tick| f64::from(tick) * step).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_axis_has_round_ticks_around_zero() {
        assert_eq!(ticks([0.0, 0.0]), [0.0, 1.0]);
        assert_eq!(ticks([0.0, 73.0]), [0.0, 20.0, 40.0, 60.0, 80.0]);
        assert_eq!(ticks([-120.0, 900.0]), [-500.0, 0.0, 500.0, 1_000.0]);
    }

    #[test]
    fn a_point_with_y_above_x_is_above_the_diagonal() {
        let svg = scatter(["Predicted", "Accepted"], &[("A band".to_owned(), [10.0, 40.0])]).into_string();
        assert!(svg.contains(r#"cx="25.00%" cy="0.00%""#), "{svg}");
    }

    #[test]
    fn labels_are_escaped_and_negative_values_extend_below_zero() {
        let point = Point { label: "<b>May".to_owned(), value: -1.0, interval: Some([-2.0, 2.0]) };
        let svg = columns("Value", &[point], &|value| value.to_string()).into_string();
        assert!(svg.contains("&lt;b&gt;May") && svg.contains(r#"y="50.00%" width="12.00%" height="25.00%""#));
        assert!(!columns("Value", &[], &|value| value.to_string()).into_string().contains("<rect"));
    }
}
