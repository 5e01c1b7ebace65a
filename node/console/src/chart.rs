//! Pictures of numbers, as SVG that fits light and dark pages: text takes the colour of the page.

use crate::formatting::{percent, picture, written};
use maud::{Markup, html};
use plotters::prelude::*;
use std::ops::Range;

const SIZE: (u32, u32) = (560, 200);
const BAR: RGBColor = RGBColor(59, 120, 207);
const LINE: RGBAColor = RGBAColor(128, 138, 155, 0.45);
/// Height of one row of a picture of intervals, and of the scale below.
const ROW_HEIGHT: u32 = 34;
const SCALE_HEIGHT: u32 = 40;

type DrawnFully = Result<(), DrawingAreaErrorKind<std::io::Error>>;

/// A share and where it lies in 95 of 100 cases.
pub struct Interval {
    /// Whose it is.
    pub name: String,
    /// The share.
    pub rate: f64,
    /// Its lower end.
    pub low: f64,
    /// Its upper end.
    pub high: f64,
}

/// A bar for each day. `told` says the same in words, for those who don't see it.
#[must_use]
pub fn days(days: &[(String, f64)], told: &str) -> Markup {
    let mut svg = String::new();
    let drawn = {
        let area = SVGBackend::with_string(&mut svg, SIZE).into_drawing_area();
        draw_days(&area, days).is_ok() && area.present().is_ok()
    };
    figure(svg, drawn, told)
}

fn draw_days(
    area: &DrawingArea<SVGBackend<'_>, plotters::coord::Shift>,
    days: &[(String, f64)],
) -> DrawnFully {
    let most = days.iter().map(|(_, value)| *value).fold(1.0, f64::max);
    let mut chart = ChartBuilder::on(area)
        .margin(8)
        .x_label_area_size(24)
        .y_label_area_size(52)
        .build_cartesian_2d(0.0..days.len().max(1) as f64, 0.0..most * 1.05)?;
    let label = |place: &f64| days.get(*place as usize).map_or_else(String::new, |(day, _)| day.clone());
    chart
        .configure_mesh()
        .disable_x_mesh()
        .light_line_style(TRANSPARENT)
        .bold_line_style(LINE)
        .axis_style(LINE)
        .x_labels(8)
        .y_labels(4)
        .x_label_formatter(&label)
        .y_label_formatter(&|value| written(*value))
        .label_style(("sans-serif", 13))
        .draw()?;
    let bar = |(place, (_, value)): (usize, &(String, f64))| {
        let left = place as f64;
        Rectangle::new([(left + 0.1, 0.0), (left + 0.9, *value)], BAR.filled())
    };
    chart.draw_series(days.iter().enumerate().map(bar))?;
    Ok(())
}

/// A line for each interval, with a dot where the share is.
#[must_use]
pub fn intervals(all: &[Interval], told: &str) -> Markup {
    let mut svg = String::new();
    let height = ROW_HEIGHT * u32::try_from(all.len()).unwrap_or(1) + SCALE_HEIGHT;
    let drawn = {
        let area = SVGBackend::with_string(&mut svg, (SIZE.0, height)).into_drawing_area();
        draw_intervals(&area, all).is_ok() && area.present().is_ok()
    };
    figure(svg, drawn, told)
}

fn draw_intervals(
    area: &DrawingArea<SVGBackend<'_>, plotters::coord::Shift>,
    all: &[Interval],
) -> DrawnFully {
    let most = all.iter().map(|one| one.high).fold(0.01, f64::max);
    let rows: Range<f64> = 0.0..all.len().max(1) as f64;
    let mut chart = ChartBuilder::on(area)
        .margin(8)
        .x_label_area_size(24)
        .y_label_area_size(170)
        .build_cartesian_2d(0.0..(most * 1.05).min(1.0), rows)?;
    chart
        .configure_mesh()
        .disable_y_mesh()
        .disable_y_axis()
        .light_line_style(TRANSPARENT)
        .bold_line_style(LINE)
        .axis_style(LINE)
        .x_labels(6)
        .x_label_formatter(&|share| percent(*share))
        .label_style(("sans-serif", 13))
        .draw()?;
    let height = |place: usize| (all.len() - place) as f64 - 0.5;
    let lines = all.iter().enumerate().map(|(place, one)| {
        let (low, high) = ((one.low, height(place)), (one.high, height(place)));
        PathElement::new(vec![low, high], BAR.stroke_width(5))
    });
    chart.draw_series(lines)?;
    let dots =
        all.iter().enumerate().map(|(place, one)| Circle::new((one.rate, height(place)), 7, BAR.filled()));
    chart.draw_series(dots)?;
    for (place, one) in all.iter().enumerate() {
        let name: String = one.name.chars().take(24).collect();
        let top = i32::try_from(place as u32 * ROW_HEIGHT).unwrap_or_default() + 18;
        area.draw(&Text::new(name, (8, top), ("sans-serif", 14)))?;
    }
    Ok(())
}

fn figure(svg: String, is_drawn: bool, told: &str) -> Markup {
    html! {
        @if is_drawn { figure.chart role="img" aria-label=(told) { (picture(svg)) } } @else { p { (told) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_picture_holds_each_name_as_text() {
        let one = Interval { name: "<b>control".to_owned(), rate: 0.05, low: 0.02, high: 0.1 };
        let drawn = intervals(&[one], "told").into_string();
        assert!(drawn.contains("&lt;b&gt;control") && drawn.contains("<circle"), "{drawn}");
        let drawn = days(&[("1 Dec".to_owned(), 3.0), ("2 Dec".to_owned(), 0.0)], "told").into_string();
        assert!(drawn.contains("1 Dec") && drawn.matches("<rect").count() >= 2, "{drawn}");
        assert!(!days(&[], "told").into_string().is_empty());
    }
}
