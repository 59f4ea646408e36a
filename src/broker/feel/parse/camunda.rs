//! Checks that a text is in the subset of FEEL that Camunda parses.
//!
//! The grammar is the same from 8.6 to 8.10. Camunda's parser has no lexer and never revisits a
//! choice, so it rejects some texts for reasons that our parser cannot see: `order(1)` starts with
//! the keyword `or`. A parsing expression grammar has the same properties.

use std::cell::Cell;

use super::lexer::{continues_name, is_blank, starts_name};
use crate::error::FeelError;

/// Maximum recursion. It is above the parser's limit, which gives the better message.
const MAX_DEPTH: usize = 100;

/// Checks an expression.
pub(crate) fn expression(text: &str) -> Result<(), FeelError> {
    grammar::whole_expression(text, &Cell::new(0)).map_err(|error| rejected(text, &error))
}

/// Checks an input entry.
pub(crate) fn unary_tests(text: &str) -> Result<(), FeelError> {
    grammar::whole_entry(text, &Cell::new(0)).map_err(|error| rejected(text, &error))
}

fn rejected(text: &str, error: &peg::error::ParseError<peg::str::LineCol>) -> FeelError {
    let (before, rest) = text.split_at_checked(error.location.offset).unwrap_or((text, ""));
    let message = match rest.chars().take(20).collect::<String>() {
        found if found.is_empty() => "Camunda does not accept the end of the expression".to_owned(),
        found => format!("Camunda does not accept '{found}'"),
    };
    FeelError::Syntax { message, column: before.chars().count() + 1 }
}

peg::parser! {
    grammar grammar(depth: &Cell<usize>) for str {
        pub rule whole_expression() = _ expression() _
        pub rule whole_entry() = _ ("not" _ "(" _ tests() _ ")" / tests() / "-")? _

        rule _() = ([c if is_blank(c)] / "//" [^'\n']* / "/*" (!"*/" [_])* "*/")*
        rule comma() = _ "," _

        rule keyword() = "null" / "true" / "false" / "function" / "in" / "return" / "then"
            / "else" / "satisfies" / "and" / "or"
        // Camunda reads UTF-16 units, and no surrogate is a letter.
        rule letter() = [c if c <= '\u{ffff}' && continues_name(c)]
        rule word() = keyword() letter()+ / !keyword() &[c if starts_name(c)] letter()+
        rule words() = word() (" "+ word())+
        rule name() = word() / "`" [^'`']+ "`"
        rule property() = "time offset" / name()
        rule path() = property() ++ (_ "." _)
        rule string() = "\"" ("\\" [_] / [^'"'])* "\""
        rule digits() = ['0'..='9']+

        #[cache]
        rule expression() = enter() found:$(clause())? {?
            depth.set(depth.get() - 1);
            found.map(drop).ok_or("an expression")
        }
        rule enter() = {?
            if depth.get() == MAX_DEPTH {
                return Err("less nesting");
            }
            depth.set(depth.get() + 1);
            Ok(())
        }
        rule clause()
            = "if" _ expression() _ "then" _ expression() _ "else" _ expression()
            / "for" _ bindings() _ "return" _ expression()
            / ("some" / "every") _ bindings() _ "satisfies" _ expression()
            / term() ++ (_ ("or" / "and") _)
        rule bindings() = (name() _ "in" _ (sum() _ ".." _ sum() / value())) ++ comma()

        rule term() = sum() (_ comparison())? / simple_test()
        rule comparison()
            = (order() / "!=" / "=") _ sum()
            / "between" _ sum() _ "and" _ sum()
            / "instance" _ "of" _ type_name()
            / "in" _ ("(" _ tests() _ ")" / test())
        rule order() = "<=" / ">=" / "<" / ">"
        rule type_name() = "years and months duration" / "days and time duration"
            / "date and time" / "function" / path()

        rule tests() = test() ++ comma()
        rule test() = simple_test() / expression()
        rule simple_test() = order() _ sum() / range()
        rule range() = ['(' | ']' | '['] _ sum() _ ".." _ sum() _ [')' | '[' | ']']

        #[cache]
        rule sum() = (("-" _)? value()) ++ (_ ("**" / ['+' | '-' | '*' | '/']) _)
        #[cache]
        rule value() = operand() (_ "." _ property() / _ "[" _ expression() _ "]")*
        rule operand()
            = "@" _ string()
            / function_name() _ "(" _ arguments()? _ ")"
            / path()
            / "null" / "true" / "false" / "?" / string()
            / "-"? (digits() ("." digits())? / "." digits())
            / "[" _ expression() ** comma() _ "]"
            / "{" _ (key() _ ":" _ expression()) ** comma() _ "}"
            / "function" _ "(" _ parameter() ** comma() _ ")" _ expression()
            / "(" _ expression() _ ")"
        rule function_name() = words() / "and" / "or" / "date and time"
            / "years and months duration" / "get or else" / path()
        rule parameter() = words() / name()
        rule argument() = range() / expression()
        rule arguments() = (parameter() _ ":" _ argument()) ++ comma() / argument() ++ comma()
        rule key() = (_ [^'"' | '{' | '}' | ':' | ',' | '[' | ']' | '`'])+ / name() / string()
    }
}
