//! The rows of the table of goals.

use crate::run::{goal_cells, median, ratios, rounded, spread};

pub const HEADER: &str = "\
| CPU time of | measured | reference | ratio | goal | met |
|---|---:|---:|---:|---:|---|";

/// A row for two CPU times in µs, with one value per turn.
pub fn row(name: &str, measured: &[f64], reference: &[f64], goal: f64) -> String {
    let [time, reference_time] = [measured, reference].map(|turns| match median(turns) {
        micros @ ..10_000.0 => format!("{} µs", rounded(micros)),
        micros => format!("{} ms", rounded(micros / 1e3)),
    });
    let ratios = ratios(measured, reference);
    let goal = goal_cells(median(&ratios), goal);
    format!("| {name} | {time} | {reference_time} | {} | {goal} |", spread(&ratios))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_median_ratio_decides_whether_a_goal_is_met() {
        let row = |goal| super::row("x", &[20.0, 30.0, 90.0], &[20.0, 20.0, 30.0], goal);
        assert_eq!(row(1.5), "| x | 30.0 µs | 20.0 µs | 1.50 (1.00–3.00) | 1.5 | yes |");
        assert!(row(1.4).ends_with("| 1.4 | no |"));
    }
}
