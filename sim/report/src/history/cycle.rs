//! A cycle of dependencies as a picture, with the reason for each edge beside it.

use std::f64::consts::{PI, TAU};
use std::fmt::Write as _;

use netsplit_checkers::Edge;

use super::operations::Operations;
use super::{shortened, text};

/// Largest number of transactions that are drawn. The rest of a longer cycle is one node.
const MOST_NODES: usize = 12;
/// Half the width and half the height of a node.
const NODE: (f64, f64) = (54.0, 21.0);
/// Free space between a node and its arrows.
const CLEARANCE: f64 = 5.0;
/// Length of the head of an arrow.
const HEAD: f64 = 10.0;

/// The picture and the sentences.
pub(super) fn html(edges: &[Edge], operations: &Operations<'_>) -> String {
    let is_cut = edges.len() > MOST_NODES;
    let drawn = match is_cut {
        true => &edges[..MOST_NODES - 1],
        false => edges,
    };
    let ring = Ring::new(drawn.len() + usize::from(is_cut));
    let (mut picture, mut reasons) = (String::new(), String::new());
    for (place, edge) in drawn.iter().enumerate() {
        let (name, kind) = (operations.name(edge.from), text(edge.kind));
        let process = operations.process(edge.from);
        picture += &ring.node(place, &name, &process);
        picture += &ring.arrow(place, &kind);
        let _ = writeln!(
            reasons,
            "<li class=\"{kind}\"><code><b>{}</b> {}</code><p><b>{kind}</b> {}</p></li>",
            text(&name),
            text(&operations.text(edge.from)),
            text(&edge.text)
        );
    }
    if let Some(last) = edges.last().filter(|_| is_cut) {
        let more = format!("{} more", edges.len() - drawn.len());
        picture += &ring.node(drawn.len(), &more, "transactions");
        picture += &ring.arrow(drawn.len(), &text(last.kind));
        let _ = write!(
            reasons,
            "<li class=\"muted\">{more}, which <code>--json</code> lists</li>"
        );
    } else if let Some(first) = edges.first() {
        let name = text(&operations.name(first.from));
        let _ = write!(
            reasons,
            "<li><code><b>{name}</b> again, so no order fits</code></li>"
        );
    }
    let (x, y) = (ring.radii.0 + NODE.0 + 4.0, ring.radii.1 + NODE.1 + 4.0);
    format!(
        "<div class=\"cycle\"><svg role=\"img\" aria-label=\"cycle of dependencies\" text-anchor=\"middle\" \
         width=\"{w:.0}\" height=\"{h:.0}\" viewBox=\"-{x:.0} -{y:.0} {w:.0} {h:.0}\">\n{picture}</svg>\n<ol>\n{reasons}</ol></div>\n",
        w = 2.0 * x,
        h = 2.0 * y
    )
}

/// An ellipse around the origin, with nodes at equal angles, clockwise.
struct Ring {
    nodes: f64,
    radii: (f64, f64),
    /// Angle of the first node.
    start: f64,
}

impl Ring {
    fn new(nodes: usize) -> Ring {
        let radius = (nodes as f64 * 34.0).max(140.0);
        let (radii, start) = match nodes {
            ..=2 => ((radius, 66.0), PI),
            3 | 4 => ((radius, 110.0), -PI / 2.0),
            _ => ((radius, radius * 0.8), -PI / 2.0),
        };
        Ring {
            nodes: nodes.max(1) as f64,
            radii,
            start,
        }
    }

    /// The point of a node, or one between two.
    fn at(&self, place: f64) -> (f64, f64) {
        let (sin, cos) = (self.start + place * TAU / self.nodes).sin_cos();
        (self.radii.0 * cos, self.radii.1 * sin)
    }

    fn node(&self, place: usize, name: &str, below: &str) -> String {
        let (x, y) = self.at(place as f64);
        format!(
            "<g transform=\"translate({x:.1} {y:.1})\"><rect class=\"node\" x=\"-{}\" y=\"-{}\" width=\"{}\" height=\"{}\" rx=\"7\"/>\
             <text class=\"name\" y=\"-3\">{}</text><text y=\"13\">{}</text></g>\n",
            NODE.0,
            NODE.1,
            2.0 * NODE.0,
            2.0 * NODE.1,
            text(&shortened(name, 15)),
            text(&shortened(below, 16))
        )
    }

    /// The arrow from a node to the next: the part of the ellipse that neither covers.
    fn arrow(&self, place: usize, kind: &str) -> String {
        let ends = [place, place + 1].map(|node| self.at(node as f64));
        let is_free = |(x, y): &(f64, f64)| {
            let is_beside = |node: &(f64, f64)| {
                (x - node.0).abs() > NODE.0 + CLEARANCE || (y - node.1).abs() > NODE.1 + CLEARANCE
            };
            ends.iter().all(is_beside)
        };
        let points = (0..400).map(|step| self.at(place as f64 + f64::from(step) / 400.0));
        let points = Vec::from_iter(points.filter(is_free));
        let (Some(from), Some(tip)) = (points.first(), points.last()) else {
            return String::new();
        };
        let is_before_head = |it: &&(f64, f64)| (it.0 - tip.0).hypot(it.1 - tip.1) >= HEAD;
        let neck = points.iter().rfind(is_before_head).unwrap_or(from);
        let wing = ((tip.1 - neck.1) / 2.0, (neck.0 - tip.0) / 2.0);
        let (middle, width) = (points[points.len() * 19 / 40], kind.len() * 7 + 16);
        let point = |(x, y): (f64, f64)| format!("{x:.1} {y:.1}");
        format!(
            "<g class=\"{kind}\"><path class=\"arc\" d=\"M{}A{} 0 0 1 {}\"/><path class=\"head\" d=\"M{}L{}L{}z\"/>\
             <g transform=\"translate({})\"><rect class=\"pill\" x=\"-{}\" y=\"-10\" width=\"{width}\" height=\"20\" rx=\"10\"/>\
             <text class=\"kind\" y=\"4\">{kind}</text></g></g>\n",
            point(*from),
            point(self.radii),
            point(*neck),
            point(*tip),
            point((neck.0 + wing.0, neck.1 + wing.1)),
            point((neck.0 - wing.0, neck.1 - wing.1)),
            point(middle),
            width / 2
        )
    }
}
