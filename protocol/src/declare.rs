//! The macros that declare parts of native messages. The messages themselves have `message!`.
//!
//! With the feature `testing`, each declared type also gets a description and random values.

/// Declares an enum without fields, and its native encoding: the number before each variant.
macro_rules! enumeration {
    (
        $(#[$meta:meta])*
        pub enum $name:ident as $tag:ident {
            $($(#[$($attribute:tt)*])* $number:literal => $variant:ident,)+
        }
    ) => {
        $(#[$meta])*
        pub enum $name {
            $($(#[$($attribute)*])* $variant,)+
        }

        $crate::encode_enum! { $crate::native::Wire: $name as $tag { $($number => $variant),+ } }

        #[cfg(feature = "testing")]
        $crate::testing::describe_enum! {
            $name as $tag { $($(#[$($attribute)*])* $number => $variant,)+ }
        }
    };
}
pub(crate) use enumeration;

/// Declares a struct exactly as it is written, for a part whose encoding is implemented separately.
macro_rules! described {
    (
        $(#[$($attribute:tt)*])*
        pub struct $name:ident { $($fields:tt)* }
    ) => {
        $(#[$($attribute)*])*
        pub struct $name { $($fields)* }

        #[cfg(feature = "testing")]
        $crate::testing::describe_struct! { $(#[$($attribute)*])* $name { $($fields)* } }
    };
}
pub(crate) use described;
