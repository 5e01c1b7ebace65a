//! Geofences, such as shops and airports. A multi-level grid makes the cost of a look-up independent of their number.

use super::extras::GeoCircle;
use crate::base::sort::SharedSort;
use crate::base::value::Name;
use std::collections::HashMap;

/// The maximum radius of a geofence, in metres. Anything larger is a region rather than a place.
pub const RADIUS_M_MAX: f64 = 50_000.0;
/// Fences lie between these latitudes: nearer to the poles the cells of the grid become slivers.
pub const LAT_MAX: f64 = 85.0;
/// Hysteresis against position jitter: a customer leaves at this multiple of the radius plus [`EXIT_MARGIN_M`].
const EXIT_RADIUS_FACTOR: f64 = 1.2;
const EXIT_MARGIN_M: f64 = 50.0;
/// Metres of a degree of latitude, rounded down so that a cell is never too small.
const DEGREE_M: f64 = 110_500.0;
/// The smallest cells, degrees: about a kilometre. Each level has cells four times as large.
const CELL_DEGREES_MIN: f64 = 0.01;
const LEVELS: usize = 4;

/// A circular geofence.
#[derive(Debug)]
pub struct Fence {
    /// Unique in the playbook.
    pub id: Name,
    /// The centre, with the radius in `within_m`.
    pub area: GeoCircle,
    /// A category to which tag updates can restrict their lookup.
    pub group: Option<Name>,
}

/// A geofence near a point.
#[derive(Clone, Copy, Debug)]
pub struct NearbyFence<'a> {
    pub fence: &'a Fence,
    /// The point is within the radius, not just within the hysteresis margin.
    pub inside: bool,
}

/// All fences of a playbook.
#[derive(Debug, Default)]
pub struct Fences {
    all: Vec<Fence>,
    /// One grid per cell size. A geofence is listed in every cell that it touches, at the first level whose cells are at least as large as
    /// its exit radius.
    levels: [HashMap<(i32, i32), Vec<u32>>; LEVELS],
}

impl Fence {
    /// The exit radius in metres.
    pub fn exit_radius_m(&self) -> f64 {
        self.area.within_m * EXIT_RADIUS_FACTOR + EXIT_MARGIN_M
    }
}

impl Fences {
    /// Builds the grid index.
    pub fn new(all: Vec<Fence>) -> Self {
        let mut levels: [HashMap<(i32, i32), Vec<u32>>; LEVELS] = Default::default();
        for (ix, fence) in all.iter().enumerate() {
            let lat_radius = fence.exit_radius_m() / DEGREE_M;
            let fits = |level: &usize| cell_degrees(*level) >= lat_radius;
            let level = (0..LEVELS).find(fits).unwrap_or(LEVELS - 1);
            let cell = cell_degrees(level);
            let lon_radius = lat_radius / (fence.area.lat.abs() + lat_radius).min(89.0).to_radians().cos();
            for row in row(fence.area.lat - lat_radius, cell)..=row(fence.area.lat + lat_radius, cell) {
                for (west, east) in
                    split_at_antimeridian(fence.area.lon - lon_radius, fence.area.lon + lon_radius)
                {
                    for column in column(west, cell)..=column(east, cell) {
                        levels[level].entry((row, column)).or_default().push(ix as u32);
                    }
                }
            }
        }
        Fences { all, levels }
    }

    /// All fences, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = &Fence> {
        self.all.iter()
    }

    /// The geofences whose exit radius contains the point, nearest first, optionally restricted to a group.
    pub fn find_nearby(&self, lat: f64, lon: f64, group: Option<&str>) -> Vec<NearbyFence<'_>> {
        let near = |ix: u32| {
            let fence = &self.all[ix as usize];
            let is_in_group = group.is_none_or(|group| fence.group.as_deref() == Some(group));
            let distance_m = fence.area.distance_m(lat, lon);
            (is_in_group && distance_m <= fence.exit_radius_m())
                .then_some((distance_m, NearbyFence { fence, inside: distance_m <= fence.area.within_m }))
        };
        let mut found: Vec<(f64, NearbyFence<'_>)> = self.candidates(lat, lon).filter_map(near).collect();
        found.shared_sort_by(|(left_m, left), (right_m, right)| {
            left_m.total_cmp(right_m).then_with(|| left.fence.id.cmp(&right.fence.id))
        });
        found.into_iter().map(|(_, nearby)| nearby).collect()
    }

    /// The geofences that share a cell with the point. Only these need a distance check.
    fn candidates(&self, lat: f64, lon: f64) -> impl Iterator<Item = u32> + '_ {
        self.levels.iter().enumerate().flat_map(move |(level, cells)| {
            let cell = cell_degrees(level);
            cells.get(&(row(lat, cell), column(lon, cell))).into_iter().flatten().copied()
        })
    }
}

fn cell_degrees(level: usize) -> f64 {
    CELL_DEGREES_MIN * 4_f64.powi(level as i32)
}

fn row(lat: f64, cell: f64) -> i32 {
    lat.div_euclid(cell) as i32
}

fn column(lon: f64, cell: f64) -> i32 {
    lon.div_euclid(cell) as i32
}

/// Splits a longitude range at the antimeridian.
fn split_at_antimeridian(west: f64, east: f64) -> impl Iterator<Item = (f64, f64)> {
    let beyond_west = (west < -180.0).then_some((west + 360.0, 180.0));
    let beyond_east = (east > 180.0).then_some((-180.0, east - 360.0));
    [Some((west.max(-180.0), east.min(180.0))), beyond_west, beyond_east].into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn fence(n: usize, lat: f64, lon: f64, within_m: f64) -> Fence {
        Fence { id: format!("f{n}").into(), area: GeoCircle { lat, lon, within_m }, group: None }
    }

    fn grid_lookup(fences: &Fences, lat: f64, lon: f64) -> Vec<(String, bool)> {
        let nearby = fences.find_nearby(lat, lon, None);
        let mut found: Vec<(String, bool)> =
            nearby.iter().map(|nearby| (nearby.fence.id.to_string(), nearby.inside)).collect();
        found.sort();
        found
    }

    fn linear_scan(fences: &Fences, lat: f64, lon: f64) -> Vec<(String, bool)> {
        let near = |fence: &&Fence| fence.area.distance_m(lat, lon) <= fence.exit_radius_m();
        let to_result =
            |fence: &Fence| (fence.id.to_string(), fence.area.distance_m(lat, lon) <= fence.area.within_m);
        let mut matches: Vec<(String, bool)> = fences.all.iter().filter(near).map(to_result).collect();
        matches.sort();
        matches
    }

    proptest! {
        #[test]
        fn the_grid_agrees_with_a_linear_scan(
            circles in proptest::collection::vec((-84.9..84.9f64, -180.0..180.0f64, 10.0..RADIUS_M_MAX), 1..40),
            points in proptest::collection::vec((0..40usize, -0.8..0.8f64, -0.8..0.8f64), 1..40),
        ) {
            let fences =
                Fences::new(circles.iter().enumerate().map(|(n, (lat, lon, m))| fence(n, *lat, *lon, *m)).collect());
            for (n, north, east) in points {
                let (lat, lon, _) = circles[n % circles.len()];
                let lon = (lon + east + 180.0).rem_euclid(360.0) - 180.0;
                let lat = (lat + north).clamp(-85.0, 85.0);
                prop_assert_eq!(grid_lookup(&fences, lat, lon), linear_scan(&fences, lat, lon), "at {} {}", lat, lon);
            }
        }
    }

    #[test]
    fn a_geofence_can_cross_the_antimeridian() {
        let fences = Fences::new(vec![fence(0, 0.0, 179.999, 1000.0), fence(1, 0.0, -179.999, 40_000.0)]);
        for lon in [180.0, -180.0, 179.9999, -179.9999] {
            assert_eq!(grid_lookup(&fences, 0.0, lon).len(), 2, "{lon}");
        }
    }

    #[test]
    fn a_lookup_checks_few_of_ten_thousand_geofences() {
        let grid = |side: usize| {
            let point = |n: usize| (47.0 + (n / side) as f64 * 0.05, 6.0 + (n % side) as f64 * 0.05);
            let fences =
                (0..side * side).map(|n| fence(n, point(n).0, point(n).1, 100.0 + (n % 40) as f64 * 50.0));
            Fences::new(fences.collect())
        };
        let max_candidates = |fences: &Fences, side: usize| {
            let points = (0..2000).map(|n| {
                (47.0 + (n % 50) as f64 * side as f64 / 1000.0, 6.0 + (n / 50) as f64 * side as f64 / 800.0)
            });
            points.map(|(lat, lon)| fences.candidates(lat, lon).count()).max().unwrap_or(0)
        };
        let few = max_candidates(&grid(10), 10);
        let many = max_candidates(&grid(100), 100);
        assert!(many <= few + 2 && many < 20, "{few} candidates among 100 geofences, {many} among 10,000");
    }
}
