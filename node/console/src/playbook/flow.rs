//! Places the boxes and labels of a directed graph from top to bottom with dagre, and draws the lines between them.

use dagre::graph::{Graph, GraphOptions};
use dagre::layout::types::LabelPos;
use dagre::{EdgeLabel, LayoutOptions, NodeLabel};

/// Layout time grows superlinearly with the number of links. Sixty-four steps with four outcomes each stay below this limit.
const LINKS_MAX: usize = 260;
const MARGIN: f64 = 16.0;

/// Width and height, or x and y.
pub(super) type Size = (f64, f64);

/// An edge between two different nodes, with the size of its label. A pair of nodes has at most one in each direction.
#[derive(Clone, Copy)]
pub(super) struct Link {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) label: Size,
}

pub(super) struct GraphLayout {
    pub(super) size: Size,
    /// The centre of each node.
    pub(super) nodes: Vec<Size>,
    /// The centre of each label, and the line as an SVG path.
    pub(super) links: Vec<(Size, String)>,
}

/// `None` if the graph is too large.
#[allow(clippy::needless_pass_by_value, reason = "runs on another thread")]
pub(super) fn lay_out(sizes: Vec<Size>, links: Vec<Link>) -> Option<GraphLayout> {
    if links.len() > LINKS_MAX {
        return None;
    }

    let mut graph: Graph<NodeLabel, EdgeLabel> =
        Graph::with_options(GraphOptions { directed: true, multigraph: true, compound: true });
    let names = Vec::from_iter((0..sizes.len()).map(|index| format!("n{index:03}")));
    for (name, &(width, height)) in names.iter().zip(&sizes) {
        graph.set_node(name.clone(), Some(NodeLabel { width, height, ..NodeLabel::default() }));
    }
    for &Link { from, to, label: (width, height) } in &links {
        let label = EdgeLabel { width, height, labelpos: LabelPos::Center, ..EdgeLabel::default() };
        graph.set_edge(names[from].as_str(), names[to].as_str(), Some(label), None);
    }

    let options = LayoutOptions {
        nodesep: 20.0,
        edgesep: 14.0,
        ranksep: 44.0,
        marginx: MARGIN,
        marginy: MARGIN,
        tie_keep_first: true,
        ..LayoutOptions::default()
    };
    dagre::layout(&mut graph, Some(options));

    let centre = |name: &String| graph.node(name).and_then(|node| node.x.zip(node.y));
    let nodes: Vec<Size> = names.iter().map(centre).collect::<Option<_>>()?;
    let routes = links.iter().map(|link| graph.edge(&names[link.from], &names[link.to], None));
    let routes: Vec<&EdgeLabel> = routes.collect::<Option<_>>()?;
    let labels: Vec<Size> = routes.iter().map(|route| route.x.zip(route.y)).collect::<Option<_>>()?;

    let boxes =
        nodes.iter().zip(sizes.iter().copied()).chain(labels.iter().zip(links.iter().map(|link| link.label)));
    let boxes = Vec::from_iter(boxes);
    let row_height = |y: f64| {
        boxes
            .iter()
            .filter(|(position, _)| (position.1 - y).abs() < 1.0)
            .map(|(_, size)| size.1)
            .fold(0.0, f64::max)
    };

    // A line is vertical within each row and bends only between rows, so it crosses no box.
    let line = |link: &Link, route: &EdgeLabel| {
        let bends = route.points.get(1..route.points.len().checked_sub(1)?)?;
        let half = (nodes[link.to].1 - nodes[link.from].1).signum() / 2.0;
        let port = |node: usize, towards: f64| {
            let (x, y) = nodes[node];
            let max_offset = sizes[node].0 / 2.0 - 24.0;
            (x + ((towards - x) / 2.0).clamp(-max_offset, max_offset), y)
        };
        let start = port(link.from, bends.first()?.x);
        let end = port(link.to, bends.last()?.x);

        let mut last = (start.0, start.1 + half * sizes[link.from].1);
        let mut path = format!("M{:.0} {:.0}", last.0, last.1);
        let rows = bends
            .iter()
            .map(|bend| (bend.x, bend.y - half * row_height(bend.y), bend.y + half * row_height(bend.y)));
        let arrival = (end.0, end.1 - half * (row_height(end.1) + 12.0), end.1 - half * sizes[link.to].1);
        for (x, enter_y, exit_y) in rows.chain([arrival]) {
            let middle = f64::midpoint(last.1, enter_y);
            path += &format!("C{:.0} {middle:.0} {x:.0} {middle:.0} {x:.0} {enter_y:.0}V{exit_y:.0}", last.0);
            last = (x, exit_y);
        }
        Some(path)
    };
    let lines: Vec<String> =
        links.iter().zip(&routes).map(|(link, route)| line(link, route)).collect::<Option<_>>()?;

    let corners = boxes.iter().map(|((x, y), (width, height))| (x + width / 2.0, y + height / 2.0));
    let bends = routes.iter().flat_map(|route| &route.points).map(|point| (point.x, point.y));
    let (right, bottom) =
        corners.chain(bends).fold((0.0, 0.0), |(x, y): Size, point| (x.max(point.0), y.max(point.1)));
    let size = ((right + MARGIN).ceil(), (bottom + MARGIN).ceil());
    let links = labels.iter().copied().zip(lines).collect();
    Some(GraphLayout { size, nodes, links })
}
