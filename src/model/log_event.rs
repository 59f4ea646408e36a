//! Log statements that name each field once, for both the message and `log`'s key-value pairs.

/// Logs `event=NAME` and its fields: `event!(Warn, "job_lost", key, cause = quoted(error))`.
///
/// | field | in the message |
/// |---|---|
/// | `key`, `key = value` | `key=value` |
/// | `key = quoted(value)` | `key="value"` |
/// | `key = escaped(value)` | as `Debug` prints it; for strings that clients choose |
///
/// The key-value pair always has the plain value. `event!(Warn as Significance::Fault, …)` adds a
/// [`Significance`](crate::Significance). The calling crate must depend on `log`.
#[macro_export]
macro_rules! event {
    ($level:ident, $name:literal) => {
        ::log::log!(::log::Level::$level, concat!("event=", $name))
    };
    ($level:ident $(as $significance:expr)?, $name:literal, $($fields:tt)+) => {
        if ::log::Level::$level <= ::log::max_level() {
            $crate::event!(@next [$level $($significance)?] ["event=", $name] [] $($fields)+)
        }
    };
    (@next [$level:ident $($significance:expr)?] [$($text:tt)*] [$($key:ident $value:ident)*]) => {
        ::log::log!(
            ::log::Level::$level,
            $(($crate::Significance::KEY) = $crate::Significance::code($significance),)?
            $($key:% = $value),*;
            concat!($($text)*), $($value),*
        )
    };
    (@next $level:tt $text:tt $done:tt $key:ident = quoted($value:expr) $(, $($rest:tt)*)?) => {
        $crate::event!(@add $level $text $done $key "=\"{}\"" $value; $($($rest)*)?)
    };
    (@next $level:tt $text:tt $done:tt $key:ident = escaped($value:expr) $(, $($rest:tt)*)?) => {
        $crate::event!(@add $level $text $done $key "={:?}" $value; $($($rest)*)?)
    };
    (@next $level:tt $text:tt $done:tt $key:ident = $value:expr $(, $($rest:tt)*)?) => {
        $crate::event!(@add $level $text $done $key "={}" $value; $($($rest)*)?)
    };
    (@next $level:tt $text:tt $done:tt $key:ident $(, $($rest:tt)*)?) => {
        $crate::event!(@add $level $text $done $key "={}" $key; $($($rest)*)?)
    };
    (@add $level:tt [$($text:tt)*] [$($done:tt)*] $key:ident $form:tt $value:expr; $($rest:tt)*) => {
        // Evaluates the value once, and keeps its temporaries alive.
        match &$value {
            value => $crate::event!(
                @next $level [$($text)*, " ", stringify!($key), $form] [$($done)* $key value] $($rest)*
            ),
        }
    };
}
