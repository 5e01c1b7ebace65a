//! Plots latency by percentile, with one line per operation and logarithmic axes.
//!
//! The x axis stretches the tail: 90 %, 99 % and 99.9 % are equally spaced.

use super::report::{LoadReport, OperationRow};
use std::fmt::Write;

const WIDTH: f64 = 860.0;
const HEIGHT: f64 = 460.0;
const MARGIN_LEFT: f64 = 70.0;
const MARGIN_RIGHT: f64 = 130.0;
const MARGIN_TOP: f64 = 30.0;
const MARGIN_BOTTOM: f64 = 50.0;
/// The rightmost percentile, as a number of nines: 99.999 %.
const NINES: f64 = 5.0;
const POINTS_PER_NINE: u32 = 40;
/// The Okabe-Ito palette, which is safe for red-green colour blindness.
const COLOURS: [&str; 6] = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9"];

pub fn render_svg(report: &LoadReport) -> String {
    let rows: Vec<&OperationRow> = report.rows.iter().filter(|row| !row.latency_us.is_empty()).collect();
    let lowest = rows.iter().map(|row| row.latency_us.min().max(1)).min().unwrap_or(1);
    let highest = rows.iter().map(|row| row.latency_us.max()).max().unwrap_or(10);
    let decades = ((lowest as f64).log10().floor(), (highest.max(lowest + 1) as f64).log10().ceil());
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" font-family=\"sans-serif\" \
         font-size=\"12\">\n<rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n"
    );
    draw_grid(&mut svg, decades);
    for (row, colour) in rows.into_iter().zip(COLOURS.into_iter().cycle()) {
        draw_line(&mut svg, row, colour, decades);
    }
    svg.push_str("</svg>\n");
    svg
}

fn x(nines: f64) -> f64 {
    MARGIN_LEFT + nines / NINES * (WIDTH - MARGIN_LEFT - MARGIN_RIGHT)
}

fn y(micros: f64, (from, to): (f64, f64)) -> f64 {
    HEIGHT
        - MARGIN_BOTTOM
        - (micros.max(1.0).log10() - from) / (to - from) * (HEIGHT - MARGIN_TOP - MARGIN_BOTTOM)
}

fn draw_grid(svg: &mut String, decades: (f64, f64)) {
    let bottom = HEIGHT - MARGIN_BOTTOM;
    let right = WIDTH - MARGIN_RIGHT;
    for (nines, label) in
        [(0.0, "0 %"), (1.0, "90 %"), (2.0, "99 %"), (3.0, "99.9 %"), (4.0, "99.99 %"), (5.0, "99.999 %")]
    {
        let tick_x = x(nines);
        let _ = writeln!(svg, "<path d=\"M{tick_x:.1} {MARGIN_TOP}V{bottom}\" stroke=\"#ddd\"/>");
        let _ = writeln!(
            svg,
            "<text x=\"{tick_x:.1}\" y=\"{}\" text-anchor=\"middle\">{label}</text>",
            bottom + 18.0
        );
    }
    let mut decade = decades.0;
    while decade <= decades.1 {
        let tick_y = y(10f64.powf(decade), decades);
        let label = match decade as i32 {
            ..3 => format!("{} µs", 10f64.powf(decade)),
            3..6 => format!("{} ms", 10f64.powf(decade - 3.0)),
            _ => format!("{} s", 10f64.powf(decade - 6.0)),
        };
        let _ = writeln!(svg, "<path d=\"M{MARGIN_LEFT} {tick_y:.1}H{right}\" stroke=\"#ddd\"/>");
        let _ = writeln!(
            svg,
            "<text x=\"{}\" y=\"{:.1}\" text-anchor=\"end\">{label}</text>",
            MARGIN_LEFT - 8.0,
            tick_y + 4.0
        );
        decade += 1.0;
    }
    let middle = (MARGIN_LEFT + right) / 2.0;
    let _ = writeln!(
        svg,
        "<text x=\"{middle}\" y=\"{}\" text-anchor=\"middle\">share of calls that were answered within</text>",
        HEIGHT - 10.0
    );
}

fn draw_line(svg: &mut String, row: &OperationRow, colour: &str, decades: (f64, f64)) {
    let mut points = String::new();
    let mut last_latency_us = 0.0;
    // With n samples, percentiles beyond 1 - 1/n have no data.
    let nines_max = (row.latency_us.len() as f64).log10().min(NINES);
    for step in 0..=(f64::from(POINTS_PER_NINE) * nines_max) as u32 {
        let nines = f64::from(step) / f64::from(POINTS_PER_NINE);
        last_latency_us = row.latency_us.value_at_percentile(100.0 * (1.0 - 10f64.powf(-nines))) as f64;
        let _ = write!(points, "{:.1},{:.1} ", x(nines), y(last_latency_us, decades));
    }
    let _ = writeln!(
        svg,
        "<polyline points=\"{}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"2\"/>",
        points.trim_end()
    );
    let x = x(nines_max) + 6.0;
    let y = y(last_latency_us, decades) + 4.0;
    let _ =
        writeln!(svg, "<text x=\"{x:.1}\" y=\"{y:.1}\" fill=\"{colour}\">{}</text>", row.operation.as_str());
}

#[cfg(test)]
mod tests {
    use super::super::report::tests::sample_report;
    use super::*;

    #[test]
    fn svg_is_well_formed_with_one_line_per_operation() {
        let svg = render_svg(&sample_report());
        assert_eq!(svg.matches("<polyline").count(), 1);
        assert!(svg.contains(">event</text>") && svg.contains(">1 ms</text>"), "{svg}");
        assert_eq!(svg.matches("<text").count(), svg.matches("</text>").count());
        assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
    }

    #[test]
    fn empty_report_draws_only_the_grid() {
        let svg = render_svg(&LoadReport { rows: Vec::new(), ..sample_report() });
        assert!(!svg.contains("<polyline") && !svg.contains("NaN"), "{svg}");
    }
}
