//! The typed columns that a schema gives to its values.
//!
//! | schema | column |
//! |---|---|
//! | a record, an array, a map | a struct, a list, a map with strings as keys |
//! | a union of `null` and one type | that type |
//! | other unions, recursion, empty records, anything below 20 levels | JSON text |

/// The most columns of a tree, at all levels together.
pub const COLUMNS_MAX: usize = 2000;

/// The most nested structs, lists and maps. A table describes its columns in JSON, whose readers
/// limit the depth.
const DEPTH_MAX: usize = 20;

/// A column, with the columns in it. Any value may be null.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnTree {
    /// The number under which a [sink](crate::ColumnSink) gets the values. Its owner sets it.
    pub index: usize,
    pub kind: ColumnType,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnType {
    Scalar(ScalarType),
    /// Has at least one field.
    Struct(Vec<(String, ColumnTree)>),
    List(Box<ColumnTree>),
    /// The keys and the values.
    Map(Box<[ColumnTree; 2]>),
}

/// A sink gets all times in microseconds. `unit_micros` is the unit that the payload has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScalarType {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    /// Has at most 38 digits.
    Decimal {
        precision: u32,
        scale: u32,
    },
    String,
    /// The name of an enum's value, or its number if it has no name.
    Symbol,
    Json,
    Bytes,
    /// The days since 1970.
    Date,
    TimeOfDay {
        unit_micros: u32,
    },
    Timestamp {
        unit_micros: u32,
    },
    /// Has no time zone.
    LocalTimestamp {
        unit_micros: u32,
    },
}

/// Limits the size and the depth of a tree, and ends recursion. A `K` identifies a schema's type.
pub(crate) struct TreeLimits<K> {
    /// The types around the current column.
    ancestors: Vec<K>,
    columns: usize,
}

impl<K: PartialEq> TreeLimits<K> {
    pub(crate) const fn new() -> Self {
        Self { ancestors: Vec::new(), columns: 0 }
    }

    pub(crate) fn scalar(&mut self, scalar: ScalarType) -> Result<ColumnTree, String> {
        self.column(ColumnType::Scalar(scalar))
    }

    /// The struct, list or map that `build` returns, or else JSON text.
    pub(crate) fn nested(
        &mut self,
        identity: K,
        build: impl FnOnce(&mut Self) -> Result<ColumnType, String>,
    ) -> Result<ColumnTree, String> {
        if self.ancestors.len() == DEPTH_MAX || self.ancestors.contains(&identity) {
            return self.scalar(ScalarType::Json);
        }
        self.ancestors.push(identity);
        let kind = build(self)?;
        self.ancestors.pop();
        match kind {
            ColumnType::Struct(fields) if fields.is_empty() => self.scalar(ScalarType::Json),
            kind => self.column(kind),
        }
    }

    pub(crate) fn map_of(&mut self, values: ColumnTree) -> Result<ColumnType, String> {
        Ok(ColumnType::Map(Box::new([self.scalar(ScalarType::String)?, values])))
    }

    fn column(&mut self, kind: ColumnType) -> Result<ColumnTree, String> {
        if self.columns == COLUMNS_MAX {
            return Err(format!("the schema needs more than {COLUMNS_MAX} columns"));
        }
        self.columns += 1;
        Ok(ColumnTree { index: 0, kind })
    }
}
