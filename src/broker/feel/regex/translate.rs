//! The translation of a Java pattern into one for `fancy-regex` that needs no flags.
//!
//! The library limits only backtracking: a loop that succeeds is free, and `(?=.*x)` runs one at
//! every position. So each iteration gets a [`TICK`], and the limit then bounds all work.

use std::collections::HashMap;

use super::source::{Flags, Problem, Result, Source, unquoted, unsupported};
use super::{anchors, classes};
use crate::model::budget::Budget;

/// Maximum length of a pattern, in bytes. Compiling costs far more than the length suggests.
const MAX_PATTERN: usize = 1_000;
/// Steps charged for translating a pattern, and for each of its bytes.
const SETUP_STEPS: usize = 100;
const STEPS_PER_BYTE: usize = 8;
/// Matches the empty string, after backtracking once.
const TICK: &str = "(?:(?!)|)";

// Java has five line terminators, for which `T` stands. Its `$` also matches before a final one.
const LINE_START: &str = r"(?<![^T])(?!\z|(?<=\r)\n)";
const LINE_END: &str = r"(?![^T])(?!(?<=\r)\n)";
const LAST_LINE_END: &str = r"(?=(?:\r\n|[T])?\z)(?!(?<=\r)\n)";
/// The outline of what only looks at the text.
const NOTHING: &str = "(?:)";

/// A pattern for the library.
#[derive(Default)]
pub(super) struct Translated {
    pub pattern: String,
    /// A pattern that needs no backtracking, and matches at least wherever that one does.
    pub outline: String,
    /// Whether the outline also matches elsewhere.
    pub is_outline_wider: bool,
    /// The number of capturing groups.
    pub groups: u32,
    /// The numbers of the named groups.
    pub names: HashMap<String, usize>,
    /// How many characters it can test between two backtracks, without its back-references.
    pub length: usize,
    /// The number of back-references.
    pub references: usize,
    /// How they ignore case, if any does.
    pub fold: Option<fn(char) -> char>,
}

/// An open group.
struct Group {
    /// Its offset in the translation.
    start: usize,
    /// Its offset in the outline.
    outline_start: usize,
    outer_flags: Flags,
    is_look_ahead: bool,
    is_look_behind: bool,
}

/// The translation of a character, a class, an anchor or a back-reference.
struct Piece {
    pattern: String,
    outline: String,
}

impl Piece {
    /// A piece that needs no backtracking.
    fn plain(pattern: String) -> Piece {
        Piece { outline: pattern.clone(), pattern }
    }
}

/// What a quantifier would repeat.
struct Atom {
    /// Its offset in the translation.
    start: usize,
    is_group: bool,
}

struct Translator<'a> {
    source: Source<'a>,
    out: Translated,
    open: Vec<Group>,
    needs_marks: bool,
}

/// Translates a pattern with the flags of FEEL's functions.
pub(super) fn translate(
    pattern: &str,
    flags: &str,
    needs_marks: bool,
    budget: &mut Budget,
) -> Result<Translated> {
    if pattern.len() > MAX_PATTERN {
        return unsupported(&format!("a length above {MAX_PATTERN} bytes"));
    }
    budget.steps(SETUP_STEPS + pattern.len() * STEPS_PER_BYTE)?;
    let mut source = Source { rest: &unquoted(pattern), flags: Flags::default() };
    for letter in "ismx".chars() {
        source.flags.set(letter, flags.contains(letter))?;
    }
    // The first tick also keeps the library from handing the pattern to an engine without limits.
    let out = Translated { pattern: format!("{TICK}(?:"), ..Translated::default() };
    let mut this = Translator { source, out, open: Vec::new(), needs_marks };
    let mut atom = None;
    while this.source.peek().is_some() {
        atom = this.token(atom, budget)?;
    }
    if !this.open.is_empty() {
        return Err(Problem::Invalid);
    }
    this.out.pattern.push(')');
    Ok(this.out)
}

impl Translator<'_> {
    /// Translates the next token, and returns what a quantifier after it would repeat.
    fn token(&mut self, before: Option<Atom>, budget: &mut Budget) -> Result<Option<Atom>> {
        let start = self.out.pattern.len();
        let flags = self.source.flags;
        let piece = match self.source.take()? {
            sign @ ('*' | '+' | '?' | '{') => return self.repeat(before, sign).map(|()| None),
            '(' => return self.open_group().map(|()| None),
            ')' => {
                let group = self.open.pop().ok_or(Problem::Invalid)?;
                self.source.flags = group.outer_flags;
                self.out.pattern.push(')');
                self.out.outline.push(')');
                if group.is_look_ahead || group.is_look_behind {
                    self.out.is_outline_wider = true;
                    self.out.outline.replace_range(group.outline_start.., NOTHING);
                }
                return Ok(Some(Atom { start: group.start, is_group: true }));
            }
            '|' => {
                self.out.pattern.push('|');
                self.out.outline.push('|');
                return Ok(None);
            }
            '.' if flags.dot_matches_all => Piece::plain("(?s:.)".to_owned()),
            '.' => Piece::plain(self.with_terminators("[^T]")),
            '^' if flags.multiline => self.line_anchor(LINE_START, anchors::LINE_START),
            '^' => Piece::plain(r"\A".to_owned()),
            '$' if flags.multiline => self.line_anchor(LINE_END, anchors::LINE_END),
            '$' => self.line_anchor(LAST_LINE_END, anchors::LAST_LINE_END),
            '[' => Piece::plain(classes::class(&mut self.source, budget)?),
            '\\' => self.escape(budget)?,
            c => Piece::plain(classes::literal(c, flags, budget)?),
        };
        self.out.pattern.push_str(&piece.pattern);
        self.out.outline.push_str(&piece.outline);
        self.out.is_outline_wider |= piece.outline == NOTHING;
        self.out.length += 1;
        Ok(Some(Atom { start, is_group: false }))
    }

    fn line_anchor(&self, template: &str, outline: &str) -> Piece {
        let outline = if self.source.flags.unix_lines { NOTHING } else { outline };
        Piece { pattern: self.with_terminators(template), outline: outline.to_owned() }
    }

    fn with_terminators(&self, template: &str) -> String {
        if self.source.flags.unix_lines {
            // A carriage return is then an ordinary character.
            return template.replace(r"\r", r"[^\s\S]").replace('T', "\n");
        }
        template.replace('T', &String::from_iter(anchors::TERMINATORS))
    }

    fn is_in_look_behind(&self) -> bool {
        self.open.iter().any(|group| group.is_look_behind)
    }

    /// Translates a quantifier after its first character.
    fn repeat(&mut self, atom: Option<Atom>, sign: char) -> Result<()> {
        let (min, max) = match sign {
            '*' => (0, None),
            '+' => (1, None),
            '?' => (0, Some(1)),
            _ => self.bounds()?,
        };
        let atom = match atom {
            Some(atom) => atom,
            None if sign == '{' => return unsupported("a count that repeats nothing"),
            None => return Err(Problem::Invalid),
        };
        let is_lazy = self.source.skip('?');
        let is_possessive = !is_lazy && self.source.skip('+');
        self.out.is_outline_wider |= is_possessive;
        let mut tick = TICK;
        if self.is_in_look_behind() {
            let Some(max) = max.filter(|max| *max == 1 || !atom.is_group) else {
                return unsupported("a look-behind with *, + or a repeated group");
            };
            // The library reads a look-behind backwards, which it cannot do with a tick.
            tick = "";
            self.out.length = self.out.length.saturating_add(max as usize);
        }
        let body = self.out.pattern.split_off(atom.start);
        let max = max.map(|max| max.to_string()).unwrap_or_default();
        let lazy = if is_lazy { "?" } else { "" };
        let repeated = format!("(?:{tick}{body}){{{min},{max}}}{lazy}");
        self.out.pattern += &if is_possessive { format!("(?>{repeated})") } else { repeated };
        self.out.outline += &format!("{{{min},{max}}}{lazy}");
        Ok(())
    }

    /// Reads `2}`, `2,}` or `2,5}`.
    fn bounds(&mut self) -> Result<(u32, Option<u32>)> {
        const MAX: u32 = i32::MAX as u32;
        if !self.source.rest.starts_with(|c: char| c.is_ascii_digit()) {
            return Err(Problem::Invalid);
        }
        let min = self.source.number(10, usize::MAX, MAX)?;
        let mut max = Some(min);
        if self.source.skip(',') {
            max = self.source.number(10, usize::MAX, MAX).ok();
        }
        if !self.source.skip('}') || max.is_some_and(|max| max < min) {
            return Err(Problem::Invalid);
        }
        Ok((min, max))
    }

    /// Translates the start of a group after its `(`.
    fn open_group(&mut self) -> Result<()> {
        let outer_flags = self.source.flags;
        let opening = if !self.source.skip('?') {
            self.capture()?
        } else if self.source.skip('=') {
            "(?="
        } else if self.source.skip('!') {
            "(?!"
        } else if self.source.skip('>') {
            self.out.is_outline_wider = true;
            "(?>"
        } else if !self.source.skip('<') {
            if self.set_flags()? == ')' {
                return Ok(());
            }
            "(?:"
        } else if self.source.skip('=') {
            "(?<="
        } else if self.source.skip('!') {
            "(?<!"
        } else {
            let name = self.name()?;
            if self.out.names.insert(name, self.out.groups as usize + 1).is_some() {
                return Err(Problem::Invalid);
            }
            self.capture()?
        };
        self.open.push(Group {
            start: self.out.pattern.len(),
            outline_start: self.out.outline.len(),
            outer_flags,
            is_look_ahead: matches!(opening, "(?=" | "(?!"),
            is_look_behind: opening.starts_with("(?<"),
        });
        self.out.pattern.push_str(opening);
        self.out.outline.push_str(if opening == "(" { "(" } else { "(?:" });
        Ok(())
    }

    fn capture(&mut self) -> Result<&'static str> {
        self.out.groups += 1;
        self.out.length += 1;
        Ok("(")
    }

    /// Applies flags such as `i-s`, and returns the `:` or `)` after them.
    fn set_flags(&mut self) -> Result<char> {
        let mut is_on = true;
        loop {
            match self.source.take()? {
                end @ (':' | ')') => return Ok(end),
                '-' if is_on => is_on = false,
                letter => self.source.flags.set(letter, is_on)?,
            }
        }
    }

    /// Reads the name of a group, and its `>`.
    fn name(&mut self) -> Result<String> {
        let name = self.source.until('>')?;
        let is_valid = name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.chars().all(|c| c.is_ascii_alphanumeric());
        is_valid.then(|| name.to_owned()).ok_or(Problem::Invalid)
    }

    /// Translates an escape after its backslash.
    fn escape(&mut self, budget: &mut Budget) -> Result<Piece> {
        let letter = self.source.take_exact()?;
        if let Some(class) = classes::predefined(&mut self.source, letter)? {
            return Ok(Piece::plain(class));
        }
        match letter {
            'A' | 'z' => Ok(Piece::plain(format!(r"\{letter}"))),
            'Z' => Ok(self.line_anchor(LAST_LINE_END, anchors::LAST_LINE_END)),
            'R' => Ok(Piece::plain("(?:\r\n|[\n-\r\u{85}\u{2028}\u{2029}])".to_owned())),
            'b' if self.source.rest.starts_with("{g") => unsupported(r"\b{g}"),
            'b' | 'B' if self.source.flags.unicode_classes => {
                Ok(Piece::plain(format!(r"\{letter}")))
            }
            'b' => Ok(Piece { pattern: self.word_boundary(), outline: anchors::BOUNDARY.into() }),
            'B' => {
                let pattern = format!("(?!{})", self.word_boundary());
                Ok(Piece { pattern, outline: anchors::NO_BOUNDARY.into() })
            }
            'G' | 'X' => unsupported(&format!(r"\{letter}")),
            'k' if self.source.skip('<') => {
                let name = self.name()?;
                let number = *self.out.names.get(&name).ok_or(Problem::Invalid)?;
                self.reference(number)
            }
            '1'..='9' => {
                let mut number = u32::from(letter) - u32::from('0');
                // Further digits belong to the number as long as such a group exists.
                while let Some(longer) = self.source.digit(number, 10, self.out.groups) {
                    number = longer;
                }
                self.reference(number as usize)
            }
            _ => {
                let c = self.source.escaped(letter)?;
                classes::literal(c, self.source.flags, budget).map(Piece::plain)
            }
        }
    }

    /// Java's words consist of `\w`, and of the combining marks after any letter or digit.
    fn word_boundary(&self) -> String {
        let mut after_word = "(?<=[0-9A-Za-z_])".to_owned();
        let mut before_word = "(?=[0-9A-Za-z_])".to_owned();
        if self.needs_marks {
            after_word += r"|(?<=[\p{L}\p{Nd}\p{Mn}]\p{Mn})";
            before_word += r"|(?<=[\p{L}\p{Nd}\p{Mn}])(?=\p{Mn})";
        }
        format!("(?>(?:{after_word})(?!{before_word})|(?!{after_word})(?:{before_word}))")
    }

    fn reference(&mut self, number: usize) -> Result<Piece> {
        if self.is_in_look_behind() {
            return unsupported("a back-reference in a look-behind");
        }
        self.out.references += 1;
        self.out.is_outline_wider = true;
        let outline = "(?s:.*)".to_owned();
        let Flags { ignores_case, unicode_case, .. } = self.source.flags;
        if !ignores_case {
            return Ok(Piece { pattern: format!(r"(?:\{number})"), outline });
        }
        self.out.fold = Some(if unicode_case { fold_unicode } else { |c| c.to_ascii_lowercase() });
        Ok(Piece { pattern: format!(r"(?i:\{number})"), outline })
    }
}

fn fold_unicode(c: char) -> char {
    let mut upper = c.to_uppercase();
    // The upper case of `ß` has two letters.
    let upper = if upper.len() == 1 { upper.next().unwrap_or(c) } else { c };
    upper.to_lowercase().next().unwrap_or(upper)
}
