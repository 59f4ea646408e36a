//! Draws the manual's chart from the polling table, so that both show the same figures.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};

use crate::run::rounded;
use crate::sections::polling::loads::{self, Load};
use crate::sections::polling::{HEADER, PER_SECOND, RESPONSE_SECONDS};

/// Lines of the table, by their partitions and load, each with the two lines of its label. They
/// include those that beegate loses.
const LOADS: [(&str, Load, [&str; 2]); 7] = [
    ("30", loads::LIGHT_MIX, ["20 jobs a second", "30 job types"]),
    ("30", loads::BUSY_MIX, ["1,000 jobs a second", "30 job types"]),
    ("30", loads::MANY_WORKERS, ["1 job a second", "20 Java workers"]),
    ("3", loads::BURSTS, ["Bursts of 20 slow jobs", "1 Java worker"]),
    ("3", loads::SLOW_JOBS, ["120 slow jobs a second", "10 Java workers"]),
    ("30", loads::FEW_SLOW_JOBS, ["12 jobs a second, 1 % take 10 s", "1 Java worker"]),
    ("30", loads::IDLE_MIX, ["No jobs", "30 job types"]),
];

const WIDTH: usize = 750;
const FIRST_ROW: usize = 118;
const ROW_HEIGHT: usize = 52;
/// Where the bars of the commands and of the pick-up times begin.
const COLUMNS: [usize; 2] = [240, 505];
const LONGEST_BAR: f64 = 160.0;

/// The same figure for beegate and for the model.
type Pair = [f64; 2];

/// The figures of a line of the table.
struct Line {
    commands: Pair,
    /// The mean, because a median hides stalls. `None` for a load without jobs.
    pick_up: Option<Pair>,
}

pub fn path() -> PathBuf {
    xtask::root().join("docs/images/polling.svg")
}

/// The chart as SVG.
pub fn draw(table: &str) -> Result<String> {
    let mut rows = String::new();
    for (index, (partitions, load, [name, detail])) in LOADS.into_iter().enumerate() {
        let y = FIRST_ROW + index * ROW_HEIGHT;
        rows += &format!("  <path class=\"rule\" d=\"M20 {y}H{}\"/>\n", WIDTH - 20);
        rows += &text("name", 20, y + 22, name);
        rows += &text("note", 20, y + 39, &format!("{detail}, {partitions} partitions"));
        let Line { commands, pick_up } = figures(find(table, partitions, load.name)?)?;
        if let Some(pick_up) = pick_up {
            rows += &bars(COLUMNS[0], y, commands, rounded);
            rows += &bars(COLUMNS[1], y, pick_up, |value| format!("{value:.0} ms"));
        } else {
            rows += &bars(COLUMNS[0], y, commands, |value| format!("{value:.0} a second"));
        }
    }
    Ok(frame(&rows))
}

/// The part of the table that the manual shows: the chart's lines, and the largest backlog.
pub fn excerpt(table: &str) -> Result<String> {
    let mut lines = vec![HEADER];
    for (partitions, load, _) in LOADS {
        lines.push(find(table, partitions, load.name)?);
    }
    lines.extend(table.lines().rfind(|line| line.contains(loads::BACKLOG.name)));
    Ok(lines.join("\n"))
}

fn find<'a>(table: &'a str, partitions: &str, load: &str) -> Result<&'a str> {
    let start = format!("| {partitions} | {load} |");
    let line = table.lines().find(|line| line.starts_with(&start));
    line.with_context(|| format!("no line for `{load}` on {partitions} partitions"))
}

fn figures(line: &str) -> Result<Line> {
    let number = |cell: &str| cell.trim_end_matches(PER_SECOND).parse::<f64>();
    let cells: Vec<&str> = line.split('|').map(str::trim).collect();
    let ["", _, _, ours, model, _, _, _, _, our_ms, model_ms, ..] = cells[..] else {
        bail!("too few cells in `{line}`");
    };
    let pick_up = if our_ms.is_empty() { None } else { Some([number(our_ms)?, number(model_ms)?]) };
    Ok(Line { commands: [number(ours)?, number(model)?], pick_up })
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
    let height = end + 52;
    let [fastest, slowest] = RESPONSE_SECONDS.map(|seconds| seconds * 1e3);
    let title = "Polling for jobs: load on the brokers, and time until a worker starts a job";
    let setting = format!(
        "Measured with simulated workers, and stub brokers that respond in {fastest:.0} to \
         {slowest:.0} ms. Each pair of bars has its own scale."
    );
    let model = "The model is written from the JVM gateway's source. It is not that program.";
    let around = [
        text("title", 20, 32, title),
        bar("ours", 20, 48, 24, "beegate"),
        bar("model", 120, 48, 24, "a model of the JVM gateway"),
        text("name", COLUMNS[0], FIRST_ROW - 26, "Commands to brokers per job"),
        text("note", COLUMNS[0], FIRST_ROW - 10, "fewer is better"),
        text("name", COLUMNS[1], FIRST_ROW - 26, "Time until a worker starts the job"),
        text("note", COLUMNS[1], FIRST_ROW - 10, "mean, shorter is better"),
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
        let mut table =
            format!("| {size} | the mix, idle | 270/s | 135/s | 2.00 |{}\n", " |".repeat(9));
        for (_, load, _) in &LOADS[..6] {
            table += &format!(
                "| {size} | {} | {commands} | | 1 | 2 | | 55.0 | 1100 | | 3 | 4 | |\n",
                load.name
            );
        }
        table
    }

    #[test]
    fn the_bars_show_the_figures_of_their_cluster() {
        let chart = draw(&(table("3", "7.00 | 7.00") + &table("30", "2.50 | 10.0")));
        let chart = chart.unwrap();
        for (class, x, y, length, label) in [
            ("ours", 240, 128, 40, "2.50"),
            ("model", 240, 146, 160, "10.0"),
            ("model", 505, 146, 160, "1100 ms"),
            ("ours", 240, 284, 160, "7.00"),
            ("model", 240, 458, 80, "135 a second"),
        ] {
            assert!(chart.contains(&bar(class, x, y, length, label)), "{label} in {chart}");
        }
    }

    #[test]
    fn the_excerpt_has_only_the_lines_of_the_chart() {
        let excerpt = excerpt(&(table("3", "7.00 | 7.00") + &table("30", "2.50 | 10.0"))).unwrap();
        let sizes: Vec<_> = excerpt.lines().skip(2).map(|line| line[2..4].trim()).collect();
        assert_eq!(sizes, ["30", "30", "30", "3", "3", "30", "30"]);
    }

    #[test]
    fn a_missing_row_is_an_error() {
        assert!(draw(&table("3", "2.50 | 10.0")).is_err());
    }
}
