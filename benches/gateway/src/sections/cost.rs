//! The rows of the table of costs.

use crate::run::{median, ratios, rounded, spread};

pub const HEADER: &str = "\
| CPU time of | measured | reference | ratio |
|---|---:|---:|---:|";

/// A row for two CPU times in µs, with one value per turn.
pub fn row(name: &str, measured: &[f64], reference: &[f64]) -> String {
    let [time, reference_time] = [measured, reference].map(|turns| match median(turns) {
        micros @ ..10_000.0 => format!("{} µs", rounded(micros)),
        micros => format!("{} ms", rounded(micros / 1e3)),
    });
    let ratios = ratios(measured, reference);
    format!("| {name} | {time} | {reference_time} | {} |", spread(&ratios))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_row_has_the_medians_and_the_ratios_of_the_turns() {
        let row = super::row("x", &[20.0, 30.0, 90.0], &[20.0, 20.0, 30.0]);
        assert_eq!(row, "| x | 30.0 µs | 20.0 µs | 1.50 (1.00–3.00) |");
    }
}
