//! The two traits of a declared type, and the macros that implement them.
//!
//! The macros emit only constants and inline functions, so that the machine code is generated in
//! the test that uses it. All other packages wait for the build of this package.

use fastrand::Rng;

/// A type with a description of its native encoding.
pub trait Describe {
    /// The description.
    const SHAPE: &'static Shape;
}

/// A type with random values.
pub trait Sample {
    /// A random value; small values and limits are more frequent.
    fn sample(rng: &mut Rng) -> Self;
}

/// The lines of a doc comment.
pub type Doc = &'static [&'static str];

/// The form of a value on the wire.
#[derive(Debug)]
pub enum Shape {
    /// A type that the specification explains under this name.
    Plain(&'static str),
    /// A flag, and the value if it is present.
    Optional(&'static Shape),
    /// A count and that many elements.
    List(&'static Shape),
    /// Fields in order.
    Struct(Struct),
    /// The number of a variant.
    Enumeration(Enumeration),
}

/// A message or a part of a message.
#[derive(Debug)]
pub struct Struct {
    /// The name of the type.
    pub name: &'static str,
    /// Its doc comment.
    pub doc: Doc,
    /// The fields, in their order on the wire.
    pub fields: &'static [Field],
}

/// A field of a struct.
#[derive(Debug)]
pub struct Field {
    /// Its name.
    pub name: &'static str,
    /// Its doc comment.
    pub doc: Doc,
    /// The form of its value.
    pub shape: &'static Shape,
    /// The first version of the message that has the field.
    pub since: u16,
}

/// An enum whose variants have no fields.
#[derive(Debug)]
pub struct Enumeration {
    /// The name of the type.
    pub name: &'static str,
    /// The integer type of the numbers, such as `u8`.
    pub tag: &'static str,
    /// The variants, in the order of their declaration.
    pub variants: &'static [Variant],
}

/// A variant of an enum.
#[derive(Debug)]
pub struct Variant {
    /// Its name.
    pub name: &'static str,
    /// Its doc comment.
    pub doc: Doc,
    /// Its number on the wire.
    pub number: i32,
}

/// The text of a `doc` attribute. Any other attribute counts as an empty line.
macro_rules! doc_line {
    (doc = $line:literal) => {
        $line
    };
    ($($other:tt)*) => {
        ""
    };
}
pub(crate) use doc_line;

/// Implements [`Describe`] and [`Sample`] for a struct.
macro_rules! describe_struct {
    ($(#[$($attribute:tt)*])* $name:ident {
        $(
            $(#[doc = $doc:literal])* $(#[doc(hidden)])?
            pub $field:ident: $kind:ty $(= since $since:literal)?,
        )*
    }) => {
        impl $crate::testing::Describe for $name {
            const SHAPE: &'static $crate::testing::Shape =
                &$crate::testing::Shape::Struct($crate::testing::Struct {
                    name: stringify!($name),
                    doc: &[$($crate::testing::doc_line!($($attribute)*)),*],
                    fields: &[$($crate::testing::Field {
                        name: stringify!($field),
                        doc: &[$($doc),*],
                        shape: <$kind as $crate::testing::Describe>::SHAPE,
                        since: 0 $(+ $since)?,
                    }),*],
                });
        }

        impl $crate::testing::Sample for $name {
            #[inline]
            fn sample(rng: &mut fastrand::Rng) -> Self {
                // A struct may have no fields.
                let _ = &rng;
                Self { $($field: $crate::testing::Sample::sample(rng)),* }
            }
        }
    };
}
pub(crate) use describe_struct;

/// Implements [`Describe`] and [`Sample`] for an enum whose variants have no fields.
macro_rules! describe_enum {
    ($name:ident as $tag:ident {
        $($(#[$($attribute:tt)*])* $number:literal => $variant:ident,)+
    }) => {
        impl $crate::testing::Describe for $name {
            const SHAPE: &'static $crate::testing::Shape =
                &$crate::testing::Shape::Enumeration($crate::testing::Enumeration {
                    name: stringify!($name),
                    tag: stringify!($tag),
                    variants: &[$($crate::testing::Variant {
                        name: stringify!($variant),
                        doc: &[$($crate::testing::doc_line!($($attribute)*)),*],
                        number: $number,
                    }),+],
                });
        }

        impl $crate::testing::Sample for $name {
            #[inline]
            fn sample(rng: &mut fastrand::Rng) -> Self {
                let variants = [$(Self::$variant),+];
                variants[rng.usize(..variants.len())]
            }
        }
    };
}
pub(crate) use describe_enum;
