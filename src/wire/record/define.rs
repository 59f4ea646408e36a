//! The macro that turns a property table into a struct with its codec.

/// Defines a record: `field: Type = "property" or <default>;`, or `= "property";` where the
/// protocol gives no default. After `+` come properties that older brokers do not know: they are written
/// only where they are not the default.
macro_rules! record {
    ($($(#[$meta:meta])* pub struct $name:ident {
        $($(#[$fmeta:meta])* $field:ident: $ty:ty = $property:literal $(or $default:expr)?;)*
        $(+ {
            $($(#[$nmeta:meta])* $newer:ident: $nty:ty = $nproperty:literal or $ndefault:expr;)*
        })?
    })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $($(#[$fmeta])* #[doc = concat!("Property `", $property, "`.")] pub $field: $ty,)*
            $($($(#[$nmeta])* #[doc = concat!("Property `", $nproperty, "`.")] pub $newer: $nty,)*)?
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $crate::record::define::initial!($ty $(, $default)?),)* $($($newer: $ndefault,)*)? }
            }
        }

        impl $crate::record::Property for $name {
            fn write(&self, out: &mut $crate::msgpack::Writer) {
                let newer = 0 $($(+ usize::from($crate::record::define::says::<$nty>(&self.$newer, $ndefault)))*)?;
                out.map([$($property),*].len() + newer);
                $(
                    out.str($property);
                    $crate::record::Property::write(&self.$field, out);
                )*
                $($(
                    if $crate::record::define::says::<$nty>(&self.$newer, $ndefault) {
                        out.str($nproperty);
                        $crate::record::Property::write(&self.$newer, out);
                    }
                )*)?
            }

            fn encoded_len(&self) -> usize {
                // Known when this is compiled.
                const COUNT: usize = [$($property),*].len();
                const NAMES: usize = 0 $(+ $crate::msgpack::str_len($property.len()))*;
                let newer = 0 $($(+ usize::from($crate::record::define::says::<$nty>(&self.$newer, $ndefault)))*)?;
                $crate::msgpack::list_header_len(COUNT + newer)
                    + NAMES
                    $(+ $crate::record::Property::encoded_len(&self.$field))*
                    $($(+ match $crate::record::define::says::<$nty>(&self.$newer, $ndefault) {
                        false => 0,
                        true => $crate::msgpack::str_len($nproperty.len())
                            + $crate::record::Property::encoded_len(&self.$newer),
                    })*)?
            }

            fn read(
                input: &mut $crate::msgpack::Reader<'_>,
            ) -> Result<Self, $crate::DecodeError> {
                $(let mut $field: Option<$ty> = None;)*
                $($(let mut $newer: Option<$nty> = None;)*)?
                let mut left = input.map()?;
                // Brokers write all properties in the declared order: one comparison for each.
                $(
                    if left > 0 && input.name_if($property) {
                        let value = <$ty as $crate::record::Property>::read(input)
                            .map_err(|e| e.in_property($property))?;
                        $field = Some(value);
                        left -= 1;
                    }
                )*
                for _ in 0..left {
                    match input.str_bytes()? {
                        $(name if name == $property.as_bytes() => {
                            let value = <$ty as $crate::record::Property>::read(input)
                                .map_err(|e| e.in_property($property))?;
                            $field = Some(value);
                        })*
                        $($(name if name == $nproperty.as_bytes() => {
                            let value = <$nty as $crate::record::Property>::read(input)
                                .map_err(|e| e.in_property($nproperty))?;
                            $newer = Some(value);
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
                    $($($newer: $newer.unwrap_or_else(|| $ndefault),)*)?
                })
            }
        }

        impl $crate::record::Record for $name {}
    )*};
}

/// Whether a property has to be written that older brokers do not know.
pub(super) fn says<T: PartialEq>(value: &T, default: T) -> bool {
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
        return Err($crate::DecodeError::MissingProperty { property: $property })
    };
    ($property:literal, $ty:ty, $default:expr) => {
        $default
    };
}

pub(super) use {absent, initial, record};
