//! Draws the README's chart from the polling table, so that both show the same figures.

use std::path::PathBuf;

use anyhow::{Context as _, Result};

use crate::sections::polling::{COST_PER_JOB, COST_PER_SECOND, PICK_UP, ROUND_TRIP_SECONDS};

/// The cluster that the chart shows: the middle one of the table.
const PARTITIONS: u16 = 30;
const BROKERS: u16 = 10;
/// Loads of the table, each with the two lines of its label. beegate loses the last one.
const LOADS: [(&str, [&str; 2]); 5] = [
    ("the mix, 20 jobs a second", ["20 jobs a second", "30 job types, 3 workers each"]),
    ("the mix, 1000 jobs a second", ["1,000 jobs a second", "30 job types, 3 workers each"]),
    ("20 pollers, 1 job a second", ["1 job a second", "20 workers of one job type"]),
    (
        "20 pollers with own tokens, 100 jobs a second",
        ["100 jobs a second", "20 workers with separate tokens"],
    ),
    ("the mix, idle", ["No jobs", "30 job types, 3 workers each"]),
];

const WIDTH: usize = 750;
const FIRST_ROW: usize = 118;
const ROW_HEIGHT: usize = 52;
/// Where the bars of the commands and of the pick-up times begin.
const COLUMNS: [usize; 2] = [240, 505];
const LONGEST_BAR: f64 = 160.0;

/// The same figure for beegate and for the model.
type Pair = [f64; 2];

/// A line of the table, with the cells that it leaves to the lines above.
struct Line<'a> {
    size: &'a str,
    load: &'a str,
    figure: &'a str,
    values: [&'a str; 2],
}

pub fn path() -> PathBuf {
    xtask::root().join("docs/images/polling.svg")
}

/// The chart as SVG.
pub fn draw(table: &str) -> Result<String> {
    let lines = lines(table);
    let mut rows = String::new();
    for (index, (load, [name, detail])) in LOADS.into_iter().enumerate() {
        let y = FIRST_ROW + index * ROW_HEIGHT;
        rows += &format!("  <path class=\"rule\" d=\"M20 {y}H{}\"/>\n", WIDTH - 20);
        rows += &text("name", 20, y + 22, name);
        rows += &text("note", 20, y + 39, detail);
        if let Ok(commands) = find(&lines, load, COST_PER_SECOND) {
            rows += &bars(COLUMNS[0], y, commands, |value| format!("{value:.0} a second"));
            continue;
        }
        let commands = find(&lines, load, COST_PER_JOB)?;
        rows += &bars(COLUMNS[0], y, commands, |value| format!("{value:.1}"));
        let pick_up = find(&lines, load, PICK_UP)?.map(|trips| trips * ROUND_TRIP_SECONDS * 1e3);
        rows += &bars(COLUMNS[1], y, pick_up, |value| format!("{value:.0} ms"));
    }
    Ok(frame(&rows))
}

fn lines(table: &str) -> Vec<Line<'_>> {
    let (mut lines, mut size, mut load) = (Vec::new(), "", "");
    for line in table.lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        if let ["", own_size, own_load, figure, _lower_bound, ours, model, ""] = cells[..] {
            size = if own_size.is_empty() { size } else { own_size };
            load = if own_load.is_empty() { load } else { own_load };
            lines.push(Line { size, load, figure, values: [ours, model] });
        }
    }
    lines
}

fn find(lines: &[Line<'_>], load: &str, figure: &str) -> Result<Pair> {
    let size = format!("{PARTITIONS}, {BROKERS}");
    let line = lines.iter().find(|it| it.size == size && it.load == load && it.figure == figure);
    let [ours, model] = line.with_context(|| format!("no {figure} for `{load}`"))?.values;
    Ok([ours.parse()?, model.parse()?])
}

fn text(class: &str, x: usize, y: usize, text: &str) -> String {
    format!("  <text class=\"{class}\" x=\"{x}\" y=\"{y}\">{text}</text>\n")
}

fn bar(class: &str, x: usize, y: usize, length: usize, label: &str) -> String {
    let bar = format!("class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{length}\" height=\"14\"");
    format!("  <rect {bar}/>\n{}", text("value", x + length + 6, y + 11, label))
}

/// Each pair has its own scale, because the loads differ by orders of magnitude.
fn bars(x: usize, y: usize, [ours, model]: Pair, label: fn(f64) -> String) -> String {
    let length = |value: f64| (LONGEST_BAR * value / ours.max(model)).ceil() as usize;
    bar("ours", x, y + 10, length(ours), &label(ours))
        + &bar("model", x, y + 28, length(model), &label(model))
}

/// Puts the headings, the legend and the notes around the rows.
fn frame(rows: &str) -> String {
    let end = FIRST_ROW + LOADS.len() * ROW_HEIGHT;
    let (height, round_trip) = (end + 52, ROUND_TRIP_SECONDS * 1e3);
    let title = "Polling for jobs: load on the brokers, and time until a worker has its job";
    let setting = format!(
        "Measured against stub brokers with {PARTITIONS} partitions, which respond in \
         {round_trip:.0} ms. Each pair of bars has its own scale."
    );
    let model = "The model is written from the JVM gateway's source. It is not that program.";
    let around = [
        text("title", 20, 32, title),
        bar("ours", 20, 48, 24, "beegate"),
        bar("model", 120, 48, 24, "a model of the JVM gateway"),
        text("name", COLUMNS[0], FIRST_ROW - 26, "Commands to brokers per job"),
        text("note", COLUMNS[0], FIRST_ROW - 10, "fewer is better"),
        text("name", COLUMNS[1], FIRST_ROW - 26, "Time until a worker has the job"),
        text("note", COLUMNS[1], FIRST_ROW - 10, "median, shorter is better"),
        text("note", 20, end + 20, &setting),
        text("note", 20, end + 37, model),
    ]
    .concat();
    format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" role="img">
  <title>{title}</title>
  <style>
    text {{ font: 12px Helvetica, Arial, sans-serif; fill: #1f2328 }}
    .title {{ font-size: 15px; font-weight: bold }}
    .name {{ font-size: 13px; font-weight: bold }}
    .note {{ fill: #57606a }}
    .ours {{ fill: #e3a008 }}
    .model {{ fill: #35679e }}
    .rule {{ stroke: #d0d7de }}
  </style>
  <!-- Its own background keeps the chart legible in any theme. -->
  <rect width="{WIDTH}" height="{height}" rx="8" fill="#f6f8fa"/>
{around}{rows}</svg>
"##
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A table in which every load has these cells for beegate and the model.
    fn table(size: &str, commands: &str) -> String {
        let mut table = format!("| {size} | the mix, idle | {COST_PER_SECOND} | | 270 | 135 |\n");
        for (load, _) in &LOADS[..4] {
            table += &format!("| | {load} | {COST_PER_JOB} | 3.00 | {commands} |\n");
            table += &format!("| | | {PICK_UP} | 1.00 | 1.10 | 22.0 |\n");
        }
        table
    }

    #[test]
    fn the_bars_show_the_figures_of_one_cluster() {
        let chart = draw(&(table("3, 3", "7.00 | 7.00") + &table("30, 10", "2.50 | 10.0")));
        let chart = chart.unwrap();
        for (class, x, y, length, label) in [
            ("ours", 240, 128, 40, "2.5"),
            ("model", 240, 146, 160, "10.0"),
            ("model", 505, 146, 160, "1100 ms"),
            ("model", 240, 354, 80, "135 a second"),
        ] {
            assert!(chart.contains(&bar(class, x, y, length, label)), "{label} in {chart}");
        }
    }

    #[test]
    fn a_missing_row_is_an_error() {
        assert!(draw(&table("3, 3", "2.50 | 10.0")).is_err());
    }
}
