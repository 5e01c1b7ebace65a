//! Latency by percentile as a picture: one line an operation, both axes by powers of ten.
//!
//! To the right are the rare slow calls: 90 %, 99 %, 99.9 % lie at equal distances.

use super::report::{LoadReport, OperationRow};
use std::fmt::Write;

const WIDTH: f64 = 860.0;
const HEIGHT: f64 = 460.0;
const LEFT: f64 = 70.0;
const RIGHT: f64 = 130.0;
const TOP: f64 = 30.0;
const BOTTOM: f64 = 50.0;
/// The rightmost percentile: all but one call in 100,000.
const NINES: f64 = 5.0;
/// Points of a line for each further nine.
const POINTS: u32 = 40;
/// The Okabe-Ito palette, which is safe for red-green colour blindness.
const COLOURS: [&str; 6] = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9"];

/// The picture as SVG.
pub fn of(report: &LoadReport) -> String {
    let rows: Vec<&OperationRow> = report.rows.iter().filter(|row| !row.latency_us.is_empty()).collect();
    let lowest = rows.iter().map(|row| row.latency_us.min().max(1)).min().unwrap_or(1);
    let highest = rows.iter().map(|row| row.latency_us.max()).max().unwrap_or(10);
    let decades = ((lowest as f64).log10().floor(), (highest.max(lowest + 1) as f64).log10().ceil());
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" font-family=\"sans-serif\" \
         font-size=\"12\">\n<rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n"
    );
    grid(&mut svg, decades);
    for (row, colour) in rows.into_iter().zip(COLOURS.into_iter().cycle()) {
        line(&mut svg, row, colour, decades);
    }
    svg.push_str("</svg>\n");
    svg
}

fn x(nines: f64) -> f64 {
    LEFT + nines / NINES * (WIDTH - LEFT - RIGHT)
}

fn y(micros: f64, (from, to): (f64, f64)) -> f64 {
    HEIGHT - BOTTOM - (micros.max(1.0).log10() - from) / (to - from) * (HEIGHT - TOP - BOTTOM)
}

fn grid(svg: &mut String, decades: (f64, f64)) {
    let (bottom, end) = (HEIGHT - BOTTOM, WIDTH - RIGHT);
    for (nines, name) in
        [(0.0, "0 %"), (1.0, "90 %"), (2.0, "99 %"), (3.0, "99.9 %"), (4.0, "99.99 %"), (5.0, "99.999 %")]
    {
        let at = x(nines);
        let _ = writeln!(svg, "<path d=\"M{at:.1} {TOP}V{bottom}\" stroke=\"#ddd\"/>");
        let _ =
            writeln!(svg, "<text x=\"{at:.1}\" y=\"{}\" text-anchor=\"middle\">{name}</text>", bottom + 18.0);
    }
    let mut decade = decades.0;
    while decade <= decades.1 {
        let at = y(10f64.powf(decade), decades);
        let name = match decade as i32 {
            ..3 => format!("{} µs", 10f64.powf(decade)),
            3..6 => format!("{} ms", 10f64.powf(decade - 3.0)),
            _ => format!("{} s", 10f64.powf(decade - 6.0)),
        };
        let _ = writeln!(svg, "<path d=\"M{LEFT} {at:.1}H{end}\" stroke=\"#ddd\"/>");
        let _ = writeln!(
            svg,
            "<text x=\"{}\" y=\"{:.1}\" text-anchor=\"end\">{name}</text>",
            LEFT - 8.0,
            at + 4.0
        );
        decade += 1.0;
    }
    let middle = (LEFT + end) / 2.0;
    let _ = writeln!(
        svg,
        "<text x=\"{middle}\" y=\"{}\" text-anchor=\"middle\">share of calls that were answered within</text>",
        HEIGHT - 10.0
    );
}

fn line(svg: &mut String, row: &OperationRow, colour: &str, decades: (f64, f64)) {
    let mut points = String::new();
    let mut last = 0.0;
    // Beyond the share that one call makes there is nothing to draw.
    let nines_max = (row.latency_us.len() as f64).log10().min(NINES);
    for step in 0..=(f64::from(POINTS) * nines_max) as u32 {
        let nines = f64::from(step) / f64::from(POINTS);
        last = row.latency_us.value_at_percentile(100.0 * (1.0 - 10f64.powf(-nines))) as f64;
        let _ = write!(points, "{:.1},{:.1} ", x(nines), y(last, decades));
    }
    let _ = writeln!(
        svg,
        "<polyline points=\"{}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"2\"/>",
        points.trim_end()
    );
    let (x, y) = (x(nines_max) + 6.0, y(last, decades) + 4.0);
    let _ =
        writeln!(svg, "<text x=\"{x:.1}\" y=\"{y:.1}\" fill=\"{colour}\">{}</text>", row.operation.as_str());
}

#[cfg(test)]
mod tests {
    use super::super::report::tests::sample;
    use super::*;

    #[test]
    fn the_picture_has_a_line_for_each_operation_and_is_well_formed() {
        let svg = of(&sample());
        assert_eq!(svg.matches("<polyline").count(), 1);
        assert!(svg.contains(">event</text>") && svg.contains(">1 ms</text>"), "{svg}");
        assert_eq!(svg.matches("<text").count(), svg.matches("</text>").count());
        assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
    }

    #[test]
    fn a_run_without_answers_is_a_grid() {
        let svg = of(&LoadReport { rows: Vec::new(), ..sample() });
        assert!(!svg.contains("<polyline") && !svg.contains("NaN"), "{svg}");
    }
}
