//! The macro that declares messages.

/// Declares messages and the structures in them, with their wire format: the fields in order.
///
/// The versions of a field are written as in Kafka's schemas, in brackets after its type, with the
/// first version in which it can be null, and the number of a tagged field. A default follows if it
/// is neither zero nor empty nor null.
///
/// ```text
/// pub replica_id: BrokerId [4-14] = -1,
/// pub topics: Option<Vec<MetadataTopic>> [0+, null 1+],
/// pub cluster_id: Option<String> [12+, tag 0],
/// ```
///
/// A version that lacks a field ignores its value when encoding, and gives the default when
/// decoding.
macro_rules! message {
    ($(
        $(#[$meta:meta])*
        pub struct $name:ident {
            $(
                $(#[$field_meta:meta])*
                pub $field:ident: $kind:ty
                    $([
                        $min:literal $(+)? $(- $max:literal)?
                        $(, null $null_min:literal +)?
                        $(, tag $tag:literal)?
                    ])?
                    $(= $default:literal)?,
            )*
        }
    )+) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "Kafka's documentation explains most fields by their names")]
        pub struct $name {
            $($(#[$field_meta])* pub $field: $kind,)*
        }

        impl $crate::kafka::Wire for $name {
            const SHAPE: $crate::kafka::Shape = $crate::kafka::Shape::Struct(&[
                $($crate::kafka::Field {
                    name: stringify!($field),
                    shape: <$kind as $crate::kafka::Wire>::SHAPE,
                    versions: message!(@versions [$($min $(, $max)?)?]),
                    null_from: message!(@null_from $kind, [$($($null_min)?)?]),
                    tag: message!(@option [$($($tag)?)?]),
                    default: message!(@option [$(stringify!($default))?]),
                },)*
            ]);

            const BYTES_MIN: usize = 0 $(+ message!(@bytes_min $kind, [$($min $(, $max)?)?]))*;

            fn absent() -> Self {
                Self { $($field: message!(@default $kind, [$($default)?]),)* }
            }

            $(message!(@throttle $field);)*

            fn encode(&self, writer: &mut $crate::codec::Writer) {
                $(message!(
                    @encode writer, self.$field,
                    [$($min $(, $max)?)?], [$($($null_min)?)?], [$($($tag)?)?]
                );)*
                if writer.is_flexible() {
                    #[allow(unused_mut, reason = "most structures have no tagged fields")]
                    let mut tagged = $crate::kafka::wire::TaggedFields::default();
                    $(message!(
                        @encode_tagged writer, tagged, self.$field, $kind,
                        [$($min $(, $max)?)?], [$($default)?], [$($($tag)?)?]
                    );)*
                    tagged.encode(writer);
                }
            }

            fn decode(
                reader: &mut $crate::codec::Reader,
                _what: &'static str,
            ) -> Result<Self, $crate::codec::DecodeError> {
                let mut message = Self::absent();
                $(message!(
                    @decode reader, message.$field,
                    concat!(stringify!($name), ".", stringify!($field)),
                    [$($min $(, $max)?)?], [$($($null_min)?)?], [$($($tag)?)?]
                );)*
                if reader.is_flexible() {
                    let what = stringify!($name);
                    $crate::kafka::wire::decode_tagged_fields(reader, what, &mut |_tag, _reader| {
                        $(message!(
                            @decode_tagged _tag, _reader, message.$field,
                            concat!(stringify!($name), ".", stringify!($field)),
                            [$($min $(, $max)?)?], [$($($tag)?)?]
                        );)*
                        Ok(false)
                    })?;
                }
                Ok(message)
            }
        }

        impl $crate::kafka::wire::Structure for $name {}

        impl Default for $name {
            fn default() -> Self {
                $crate::kafka::Wire::absent()
            }
        }
    )+};

    (@throttle throttle_time_ms) => {
        fn throttle_time_ms(&mut self) -> Option<&mut i32> {
            Some(&mut self.throttle_time_ms)
        }
    };
    (@throttle $field:ident) => {};

    (@versions []) => { $crate::kafka::Versions { min: 0, max: u16::MAX } };
    (@versions [$min:literal]) => { $crate::kafka::Versions { min: $min, max: u16::MAX } };
    (@versions [$min:literal, $max:literal]) => {
        $crate::kafka::Versions { min: $min, max: $max }
    };

    (@null_from $kind:ty, []) => { message!(@null_from $kind, [0]) };
    (@null_from $kind:ty, [$min:literal]) => {
        if <$kind as $crate::kafka::Wire>::NULLABLE { Some($min) } else { None }
    };

    (@option []) => { None };
    (@option [$value:expr]) => { Some($value) };

    (@bytes_min $kind:ty, []) => { <$kind as $crate::kafka::Wire>::BYTES_MIN };
    (@bytes_min $kind:ty, [$min:literal]) => {
        $crate::kafka::wire::bytes_min_since::<$kind>($min)
    };
    (@bytes_min $kind:ty, [$min:literal, $max:literal]) => { 0 };

    (@default $kind:ty, []) => { <$kind as $crate::kafka::Wire>::absent() };
    (@default $kind:ty, [$default:literal]) => {
        <$kind as $crate::kafka::wire::Literal>::literal($default)
    };

    // Whether the version of the reader or writer has the field.
    (@has $bytes:ident, []) => { true };
    (@has $bytes:ident, [$min:literal]) => { ($min..).contains(&$bytes.version()) };
    (@has $bytes:ident, [$min:literal, $max:literal]) => {
        ($min..=$max).contains(&$bytes.version())
    };

    (@encode $writer:ident, $value:expr, $range:tt, $null:tt, [$tag:literal]) => {};
    (@encode $writer:ident, $value:expr, $range:tt, [], []) => {
        if message!(@has $writer, $range) {
            $crate::kafka::Wire::encode(&$value, $writer);
        }
    };
    (@encode $writer:ident, $value:expr, $range:tt, [$null_min:literal], []) => {
        if $writer.version() >= $null_min {
            message!(@encode $writer, $value, $range, [], []);
        } else if message!(@has $writer, $range) {
            $crate::kafka::wire::encode_not_null($value.as_ref(), $writer);
        }
    };

    (
        @encode_tagged $writer:ident, $tagged:ident, $value:expr, $kind:ty,
        $range:tt, $default:tt, []
    ) => {};
    (
        @encode_tagged $writer:ident, $tagged:ident, $value:expr, $kind:ty,
        $range:tt, $default:tt, [$tag:literal]
    ) => {
        if message!(@has $writer, $range) {
            $tagged.add($writer.version(), $tag, &$value, &message!(@default $kind, $default));
        }
    };

    (@decode $reader:ident, $value:expr, $what:expr, $range:tt, $null:tt, [$tag:literal]) => {};
    (@decode $reader:ident, $value:expr, $what:expr, $range:tt, [], []) => {
        if message!(@has $reader, $range) {
            $value = $crate::kafka::Wire::decode($reader, $what)?;
        }
    };
    (@decode $reader:ident, $value:expr, $what:expr, $range:tt, [$null_min:literal], []) => {
        if $reader.version() >= $null_min {
            message!(@decode $reader, $value, $what, $range, [], []);
        } else if message!(@has $reader, $range) {
            $value = $crate::kafka::wire::decode_not_null($reader, $what)?;
        }
    };

    (@decode_tagged $tag:ident, $reader:ident, $value:expr, $what:expr, $range:tt, []) => {};
    (
        @decode_tagged $tag:ident, $reader:ident, $value:expr, $what:expr,
        $range:tt, [$number:literal]
    ) => {
        if $tag == $number && message!(@has $reader, $range) {
            $value = $crate::kafka::Wire::decode($reader, $what)?;
            return Ok(true);
        }
    };
}
pub(super) use message;
