//! The macros that encode the fields of structs and enums in order.
//!
//! Both macros take a *format*: a trait with the items of [`Wire`](crate::native::Wire). The format
//! decides how each type of field is encoded, so messages and files can change separately.

/// Implements a format for structs: their fields, in the given order.
///
/// `= since 2 else DEFAULT` marks a field that version 2 has added. Earlier versions omit the
/// field, and decoding them gives the default.
#[macro_export]
macro_rules! encode_struct {
    (@bytes_min $bytes:expr) => { $bytes };
    (@bytes_min $bytes:expr, $since:literal) => { 0 };
    ($format:path: $($name:ident {
        $($field:ident: $kind:ty $(= since $since:literal else $default:expr)?),* $(,)?
    })+) => {$(
        impl $format for $name {
            const BYTES_MIN: usize = 0 $(
                + $crate::encode_struct!(@bytes_min <$kind as $format>::BYTES_MIN $(, $since)?)
            )*;

            fn encode(&self, writer: &mut $crate::codec::Writer) {
                // A struct may have no fields.
                let _ = &writer;
                $($(if writer.version() >= $since)? {
                    <$kind as $format>::encode(&self.$field, writer);
                })*
            }

            fn decode(
                reader: &mut $crate::codec::Reader,
                _what: &'static str,
            ) -> Result<Self, $crate::codec::DecodeError> {
                let _ = &reader;
                Ok(Self {
                    $($field: $(if reader.version() < $since { $default } else)? {
                        let what = concat!(stringify!($name), ".", stringify!($field));
                        <$kind as $format>::decode(reader, what)?
                    },)*
                })
            }
        }
    )+};
}

/// Implements a format for an enum: the variant's number as a big-endian integer of the given
/// type, then the variant's fields in the given order.
///
/// `as u8 + 2` states that the fields of every variant have at least 2 bytes, which tightens the
/// limit for the counts of lists.
#[macro_export]
macro_rules! encode_enum {
    ($format:path: $name:ident as $tag:ident $(+ $fields_bytes_min:literal)? {
        $($number:literal => $variant:ident $({ $($field:ident),* })? $(($value:ident))?),+ $(,)?
    }) => {
        impl $format for $name {
            const BYTES_MIN: usize = size_of::<$tag>() $(+ $fields_bytes_min)?;

            fn encode(&self, writer: &mut $crate::codec::Writer) {
                match self {
                    $(Self::$variant $({ $($field),* })? $(($value))? => {
                        writer.put(&$tag::to_be_bytes($number));
                        $($(<_ as $format>::encode($field, writer);)*)?
                        $(<_ as $format>::encode($value, writer);)?
                    })+
                }
            }

            fn decode(
                reader: &mut $crate::codec::Reader,
                what: &'static str,
            ) -> Result<Self, $crate::codec::DecodeError> {
                match $tag::from_be_bytes(reader.array(what)?) {
                    $($number => Ok(Self::$variant
                        $({ $($field: <_ as $format>::decode(
                            reader,
                            concat!(stringify!($variant), ".", stringify!($field)),
                        )?,)* })?
                        $((<_ as $format>::decode(
                            reader,
                            concat!(stringify!($variant), ".", stringify!($value)),
                        )?))?
                    ),)+
                    found => Err($crate::codec::DecodeError::Value { what, found: found.into() }),
                }
            }
        }
    };
}
