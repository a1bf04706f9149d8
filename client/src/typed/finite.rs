//! Writes a value as JSON, unless it has NaN or an infinity. `serde_json` would write such a number
//! as `null`, which a reader takes for `None` or for a default.

use serde::ser::{self, Serialize, Serializer};
use serde_json::Error;

pub(super) fn to_json<T: Serialize>(value: &T) -> Result<Vec<u8>, Error> {
    let json = serde_json::to_vec(value)?;
    if json.windows(4).any(|word| word == b"null") {
        value.serialize(FiniteCheck)?;
    }
    Ok(json)
}

/// A serializer that writes nothing, and fails at a number that is not finite.
struct FiniteCheck;

/// Defines methods that return `$result`, whatever their arguments are.
macro_rules! accept {
    ($result:expr => $output:ty: $($method:ident($($argument:ty),*)),+) => {$(
        fn $method(self $(, _: $argument)*) -> Result<$output, Error> {
            Ok($result)
        }
    )+};
}

/// Defines methods that check their last argument, which is a part of the value.
macro_rules! check_part {
    ($receiver:ty: $($method:ident($($argument:ty),*)),+) => {$(
        fn $method<T>(self: $receiver, $(_: $argument,)* part: &T) -> Result<(), Error>
        where
            T: Serialize + ?Sized,
        {
            part.serialize(FiniteCheck)
        }
    )+};
}

impl Serializer for FiniteCheck {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    fn serialize_f32(self, number: f32) -> Result<(), Error> {
        self.serialize_f64(f64::from(number))
    }

    fn serialize_f64(self, number: f64) -> Result<(), Error> {
        if number.is_finite() {
            return Ok(());
        }
        Err(ser::Error::custom(format!("it has the number {number}, which is not finite")))
    }

    accept! { () => ():
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64),
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64),
        serialize_i128(i128), serialize_u128(u128), serialize_bool(bool), serialize_char(char),
        serialize_str(&str), serialize_bytes(&[u8]), serialize_none(), serialize_unit(),
        serialize_unit_struct(&'static str),
        serialize_unit_variant(&'static str, u32, &'static str)
    }

    accept! { Self => Self:
        serialize_seq(Option<usize>),
        serialize_tuple(usize),
        serialize_tuple_struct(&'static str, usize),
        serialize_tuple_variant(&'static str, u32, &'static str, usize),
        serialize_map(Option<usize>),
        serialize_struct(&'static str, usize),
        serialize_struct_variant(&'static str, u32, &'static str, usize)
    }

    check_part! { Self:
        serialize_some(),
        serialize_newtype_struct(&'static str),
        serialize_newtype_variant(&'static str, u32, &'static str)
    }
}

/// Implements the traits for values that have several parts.
macro_rules! check_parts {
    ($($compound:ident { $($methods:tt)+ })+) => {$(
        impl ser::$compound for FiniteCheck {
            type Ok = ();
            type Error = Error;

            check_part! { &mut Self: $($methods)+ }
            accept! { () => (): end() }
        }
    )+};
}

check_parts! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key(), serialize_value() }
    SerializeStruct { serialize_field(&'static str) }
    SerializeStructVariant { serialize_field(&'static str) }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::to_json;

    #[derive(serde::Serialize)]
    enum Reading {
        Level(f32),
        Range { ends: Vec<Option<f64>> },
    }

    #[test]
    fn only_numbers_that_are_not_finite_are_refused() {
        let nested = |reading: Reading| to_json(&(u128::MAX, BTreeMap::from([("a", reading)])));
        let range = |end: f64| nested(Reading::Range { ends: vec![None, Some(end)] });
        assert!(range(0.5).unwrap().ends_with(b"[null,0.5]}}}]"));
        for refused in [range(f64::NAN), nested(Reading::Level(f32::NEG_INFINITY))] {
            let error = refused.unwrap_err();
            assert!(error.to_string().contains("not finite"), "{error}");
        }
    }
}
