//! The macro that turns a property table into a struct with its codec.

/// Defines a record: `field: Type = "property" or <default>;`, or `= "property";` if the protocol
/// has no default. The properties after `+` were added after 8.6, and are written only if they
/// differ from their default.
macro_rules! record {
    ($($(#[$meta:meta])* pub struct $name:ident {
        $($(#[$fmeta:meta])* $field:ident: $ty:ty = $property:literal $(or $default:expr)?;)*
        $(+ {
            $($(#[$nmeta:meta])* $added:ident: $nty:ty = $nproperty:literal or $ndefault:expr;)*
        })?
    })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $($(#[$fmeta])* #[doc = concat!("Property `", $property, "`.")] pub $field: $ty,)*
            $($($(#[$nmeta])* #[doc = concat!("Property `", $nproperty, "`.")] pub $added: $nty,)*)?
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $crate::record::define::initial!($ty $(, $default)?),)* $($($added: $ndefault,)*)? }
            }
        }

        impl $crate::record::property::Property for $name {
            fn write(&self, out: &mut $crate::msgpack::Writer) {
                let added = 0 $($(+ usize::from($crate::record::define::is_set::<$nty>(&self.$added, $ndefault)))*)?;
                out.map([$($property),*].len() + added);
                $(
                    out.str($property);
                    $crate::record::property::Property::write(&self.$field, out);
                )*
                $($(
                    if $crate::record::define::is_set::<$nty>(&self.$added, $ndefault) {
                        out.str($nproperty);
                        $crate::record::property::Property::write(&self.$added, out);
                    }
                )*)?
            }

            fn encoded_len(&self) -> usize {
                // Computed at compile time.
                const COUNT: usize = [$($property),*].len();
                const NAMES: usize = 0 $(+ $crate::msgpack::str_len($property.len()))*;
                let added = 0 $($(+ usize::from($crate::record::define::is_set::<$nty>(&self.$added, $ndefault)))*)?;
                $crate::msgpack::list_header_len(COUNT + added)
                    + NAMES
                    $(+ $crate::record::property::Property::encoded_len(&self.$field))*
                    $($(+ match $crate::record::define::is_set::<$nty>(&self.$added, $ndefault) {
                        false => 0,
                        true => $crate::msgpack::str_len($nproperty.len())
                            + $crate::record::property::Property::encoded_len(&self.$added),
                    })*)?
            }

            fn read(
                input: &mut $crate::msgpack::Reader<'_>,
            ) -> Result<Self, $crate::error::DecodeError> {
                Self::read_after(input, None)
            }

            fn read_after(
                input: &mut $crate::msgpack::Reader<'_>,
                previous: Option<&Self>,
            ) -> Result<Self, $crate::error::DecodeError> {
                $(let mut $field: Option<$ty> = None;)*
                $($(let mut $added: Option<$nty> = None;)*)?
                let mut left = input.map()?;
                // Brokers write all properties in the declared order: one comparison for each.
                $(
                    if left > 0 && input.name_if($property) {
                        let previous = previous.map(|record| &record.$field);
                        let value = <$ty as $crate::record::property::Property>::read_after(input, previous)
                            .map_err(|e| e.in_property($property))?;
                        $field = Some(value);
                        left -= 1;
                    }
                )*
                for _ in 0..left {
                    match input.str_bytes()? {
                        $(name if name == $property.as_bytes() => {
                            let previous = previous.map(|record| &record.$field);
                            let value = <$ty as $crate::record::property::Property>::read_after(input, previous)
                                .map_err(|e| e.in_property($property))?;
                            $field = Some(value);
                        })*
                        $($(name if name == $nproperty.as_bytes() => {
                            let value = <$nty as $crate::record::property::Property>::read(input)
                                .map_err(|e| e.in_property($nproperty))?;
                            $added = Some(value);
                        })*)?
                        name => {
                            if !name.is_ascii() {
                                input.checked(name)?;
                            }
                            input.skip()?;
                        }
                    }
                }
                Ok(Self {
                    $($field: match $field {
                        Some(value) => value,
                        None => $crate::record::define::absent!($property, $ty $(, $default)?),
                    },)*
                    $($($added: $added.unwrap_or_else(|| $ndefault),)*)?
                })
            }
        }

        impl $crate::record::property::Record for $name {}
    )*};
}

/// Whether a property that was added after 8.6 has to be written.
pub(super) fn is_set<T: PartialEq>(value: &T, default: T) -> bool {
    *value != default
}

macro_rules! initial {
    ($ty:ty) => {
        <$ty>::default()
    };
    ($ty:ty, $default:expr) => {
        $default
    };
}

macro_rules! absent {
    ($property:literal, $ty:ty) => {
        return Err($crate::error::DecodeError::MissingProperty { property: $property })
    };
    ($property:literal, $ty:ty, $default:expr) => {
        $default
    };
}

pub(super) use {absent, initial, record};
