//! Every function and operator is charged for the work that grows with its operands.
//!
//! Each is evaluated at a size and at ten times that size. Work is measured in allocated bytes. For
//! those that only read their operands, the charge itself must grow.

use beegate_model::Millis;

use super::run;
use crate::{Budget, Context, Expression, builtins};

const SIZE: usize = 30;
/// What a step may allocate: four items of a list, or a context of two entries.
const BYTES_PER_STEP: u64 = 400;
/// Allows for charges that are rounded down.
const FREE_BYTES: u64 = 2_000;

/// Operands that grow with `n`.
const OPERANDS: [(&str, &str); 16] = [
    ("text", r#"string join(for i in 1..n return "0123456789")"#),
    ("numbers", "for i in 1..n return n - i / 4"),
    ("texts", "[text, text]"),
    ("entries", "context(for i in 1..n return {key: string(i), value: i})"),
    ("pairs", "for i in 1..n return {key: \"k\", value: i}"),
    ("lists", "for i in 1..n return []"),
    ("contexts", "[entries, entries]"),
    ("empties", "for i in 1..n return {}"),
    ("flags", "for i in 1..n return null"),
    ("span", "{same: function(a) a, span: same([1..text])}.span"),
    ("json", "to json(numbers)"),
    ("groups", r#"string join(for i in 1..n return "$1")"#),
    ("huge", r#"number("1e" + string(min(n * 20, 6000)))"#),
    ("two", "2"),
    ("pattern", r#""(x?)0""#),
    ("less", "function(a, b) b > a"),
];

fn operands(size: usize) -> Context {
    let mut variables = Context::from_iter([("n".to_owned(), size.into())]);
    for (name, text) in OPERANDS {
        let value = run(text, &variables).expect(name);
        assert!(!value.is_null(), "{name}");
        variables.insert(name.to_owned(), value);
    }
    variables
}

struct Cost {
    steps: u64,
    bytes: u64,
}

fn cost(text: &str, variables: &Context) -> Cost {
    let expression = Expression::parse_feel(text).expect(text);
    let mut budget = Budget::default();
    // Work that ends in an error counts too.
    let evaluate = || drop(expression.evaluate_within(variables, Millis(0), &mut budget));
    let bytes = allocation_counter::measure(evaluate).bytes_total;
    Cost { steps: budget.used() as u64, bytes }
}

fn assert_allocations_are_charged(expressions: impl Iterator<Item = String>) {
    let small = operands(SIZE);
    let large = operands(SIZE * 10);
    let uncharged = |text: String| {
        let before = cost(&text, &small);
        let after = cost(&text, &large);
        let steps = after.steps.saturating_sub(before.steps);
        let bytes = after.bytes.saturating_sub(before.bytes);
        (bytes > steps * BYTES_PER_STEP + FREE_BYTES)
            .then(|| format!("{text}: {bytes} more bytes for {steps} more steps"))
    };
    let uncharged: Vec<String> = expressions.filter_map(uncharged).collect();
    assert!(uncharged.is_empty(), "{}", uncharged.join("\n"));
}

/// Calls of a function with `count` arguments. Longer calls try fewer combinations.
fn calls(name: &'static str, count: usize) -> Vec<String> {
    let all = OPERANDS.map(|(name, _)| name);
    let mut lists = vec![Vec::new()];
    for position in 0..count {
        let choices = match (position, count) {
            (0, _) => &all[..],
            (1, 2) => &["text", "numbers", "texts", "entries", "span", "two", "pattern", "less"],
            (1, _) => &["text", "two", "pattern"],
            (2, _) => &["text", "groups", "two"],
            _ => &["text"],
        };
        let extend = |list: &Vec<&'static str>| {
            choices.iter().map(|choice| [list.as_slice(), &[*choice]].concat()).collect::<Vec<_>>()
        };
        lists = lists.iter().flat_map(extend).collect();
    }
    lists.iter().map(|arguments| format!("{name}({})", arguments.join(", "))).collect()
}

#[test]
fn every_function_is_charged_for_what_it_allocates() {
    assert_allocations_are_charged(builtins::all().flat_map(|builtin| {
        let mut counts: Vec<usize> = builtin.forms.iter().map(|form| form.len()).collect();
        counts.extend(builtin.variadic.then(|| counts[0] + 1));
        counts.sort_unstable();
        counts.dedup();
        counts.into_iter().flat_map(|count| calls(builtin.name, count))
    }));
}

#[test]
fn every_operator_is_charged_for_what_it_allocates() {
    let forms = [
        "A + B",
        "A - B",
        "A * B",
        "A / B",
        "A ** B",
        "A = B",
        "A != B",
        "A < B",
        "A <= B",
        "A > B",
        "A >= B",
        "A and B",
        "A or B",
        "A in B",
        "A between B and B",
        "A[B]",
        "{f: function(a) a, r: f([2..B])}",
        "[A, B]",
        "{a: A, b: B}",
        "-A",
        "A.key",
        "A instance of list<number>",
        "if A then 1 else 2",
        "for i in A return i",
        "some i in A satisfies i",
        "every i in A satisfies i",
        "{a: A, f: function() a}",
        "{f: function(a: list<number>) a, r: f(A)}",
    ];
    let mut expressions = std::collections::BTreeSet::new();
    for form in forms {
        for (left, _) in OPERANDS {
            for right in [left, "text", "numbers", "two"] {
                expressions.insert(form.replace('A', left).replace('B', right));
            }
        }
    }
    assert_allocations_are_charged(expressions.into_iter());
}

#[test]
fn reading_without_allocating_is_charged() {
    let small = operands(100);
    let large = operands(1_000);
    let readers = [
        "text = text",
        "text < text",
        "text between text and text",
        "text in span",
        "text in [span]",
        "text in (span or span)",
        "numbers = numbers",
        "entries = entries",
        "span = span",
        "0 in numbers",
        "numbers instance of list<number>",
        "lists instance of list<list<Any>>",
        "{f: function(a: list<number>) 1, r: f(numbers)}",
        "all(flags)",
        "any(flags)",
        "min(numbers)",
        "max(text, text)",
        "sum(numbers)",
        "concatenate(lists)",
        "context merge(empties)",
        "flatten(lists)",
        "list contains(numbers, 0)",
        "list contains(texts, text)",
        "index of(numbers, 0)",
        "get value(entries, texts)",
        "get value(entries, text)",
        "before(span, span)",
        "contains(text, text)",
        "string length(text)",
        "is blank(text)",
        "matches(text, \"x\")",
        "string join(flags)",
        "replace(\"0\", pattern, groups)",
        "date(text)",
    ];
    let is_free = |text: &&str| cost(text, &large).steps < cost(text, &small).steps + 30;
    assert_eq!(readers.into_iter().filter(is_free).collect::<Vec<_>>(), [""; 0]);
}

/// With equal keys the result is small, so its size does not pay for the hashing.
#[test]
fn an_entry_of_context_costs_more_than_reading_its_key_and_value() {
    let variables = operands(1_000);
    let reading = cost("count(pairs.key) + count(pairs.value)", &variables);
    assert!(cost("context(pairs)", &variables).steps > 2 * reading.steps);
}
