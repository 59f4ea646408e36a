//! Measures how the cost of a creation scales with calls in flight, connections, partitions and
//! payload size.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::Result;

use crate::load::{Call, Client, Rig};
use crate::root;

const PLOT: &str = "docs/development/scaling.svg";
const ROUNDS: usize = 5;
/// The rig shares the gateway's cores, so 16,000 calls wait longer than the defaults allow.
const SETTINGS: &[&str] =
    &["limits.max_queue_time=0s", "limits.in_flight=20000", "limits.in_flight_per_partition=20000"];

#[derive(Clone, Copy)]
struct Shape {
    in_flight: usize,
    connections: usize,
    partitions: usize,
    bytes: usize,
}

/// The reference, which is measured alternately with every other shape.
const REFERENCE: Shape = Shape { in_flight: 128, connections: 8, partitions: 3, bytes: 1_000 };

/// The varied parameter, its values, and the shape for each value.
type Series = (&'static str, [usize; 5], fn(usize) -> Shape);

const SERIES: [Series; 5] = [
    ("calls in flight", [1, 10, 100, 1_000, 10_000], |in_flight| Shape {
        in_flight,
        connections: (in_flight / 500).max(8),
        ..REFERENCE
    }),
    ("connections", [1, 10, 100, 300, 1_000], |connections| Shape {
        connections,
        in_flight: connections.max(500),
        ..REFERENCE
    }),
    ("connections with 16 calls each", [1, 10, 100, 300, 1_000], |connections| Shape {
        connections,
        in_flight: 16 * connections,
        ..REFERENCE
    }),
    ("partitions", [1, 8, 32, 100, 254], |partitions| Shape { partitions, ..REFERENCE }),
    ("KB of variables", [0, 1, 10, 100, 1_000], |kb| Shape {
        bytes: kb * 1_000,
        in_flight: if kb < 1_000 { 128 } else { 16 },
        ..REFERENCE
    }),
];

/// Prints a table and plots it.
pub fn run(binary: &Path) -> Result<()> {
    let mut reference = Loaded::start(binary, REFERENCE)?;
    let mut plot = String::from(concat!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1200 250" font-family="sans-serif" font-size="12" text-anchor="middle">"#,
        "\n<rect width=\"1200\" height=\"250\" fill=\"white\"/>\n",
    ));
    for (index, (name, values, shape)) in SERIES.into_iter().enumerate() {
        let mut points = Vec::new();
        for value in values {
            let mut loaded = Loaded::start(binary, shape(value))?;
            let ratios = (0..ROUNDS).map(|_| Ok(loaded.cost()? / reference.cost()?));
            let mut ratios = ratios.collect::<Result<Vec<f64>>>()?;
            ratios.sort_by(f64::total_cmp);
            points.push((value, ratios[ROUNDS / 2]));
        }
        let cells: Vec<_> =
            points.iter().map(|(value, ratio)| format!("{value}: **{ratio:.1}**")).collect();
        println!("| {name} | {} |", cells.join(" | "));
        draw(&mut plot, 240 * index + 30, name, &points)?;
    }
    Ok(std::fs::write(root().join(PLOT), plot + "</svg>\n")?)
}

struct Loaded {
    clients: Vec<Client>,
    rig: Rig,
    /// Calls per client and round.
    calls: usize,
}

impl Loaded {
    fn start(binary: &Path, shape: Shape) -> Result<Self> {
        let rig = Rig::start(binary, shape.partitions.try_into()?, shape.bytes, SETTINGS)?;
        let mut clients = rig.clients(Call::Create, shape.in_flight, shape.connections)?;
        let calls = (10_000 / (1 + shape.bytes / 10_000) / shape.in_flight).clamp(4, 3_000);
        rig.run(&mut clients, calls)?;
        Ok(Self { clients, rig, calls })
    }

    fn cost(&mut self) -> Result<f64> {
        self.rig.cost(&mut self.clients, self.calls)
    }
}

/// One panel, with ratios on a logarithmic scale and the reference as a dashed line.
fn draw(plot: &mut String, left: usize, name: &str, points: &[(usize, f64)]) -> Result<()> {
    let height = |ratio: f64| (170.0 - 60.0 * ratio.log10()).round();
    writeln!(
        plot,
        r#"<path d="M{left} {}h180" stroke="gray" stroke-dasharray="3"/>"#,
        height(1.0)
    )?;
    writeln!(plot, r#"<text x="{}" y="240" font-weight="bold">{name}</text>"#, left + 90)?;
    let mut line = String::new();
    for (step, &(value, ratio)) in points.iter().enumerate() {
        let (x, y) = (left + 45 * step, height(ratio));
        write!(line, "{x},{y} ")?;
        writeln!(
            plot,
            r#"<text x="{x}" y="{}">{ratio:.1}</text><text x="{x}" y="220">{value}</text>"#,
            y - 8.0
        )?;
    }
    Ok(writeln!(
        plot,
        r#"<polyline points="{line}" fill="none" stroke="darkorange" stroke-width="2"/>"#
    )?)
}
