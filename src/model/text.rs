//! Rules for text that others wrote and that ends up on a terminal.

/// Whether a terminal or log viewer would act on this character instead of showing it: control
/// characters, line separators, and the characters that reorder bidirectional text.
#[must_use]
pub fn controls_terminal(c: char) -> bool {
    let bidi = matches!(
        c,
        '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    );
    c.is_control() || bidi || matches!(c, '\u{2028}' | '\u{2029}')
}
