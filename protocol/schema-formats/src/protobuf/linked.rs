//! A Protobuf schema as a registry needs it.
//!
//! After the `checks`, the `printer` writes the schema as a text that is the same for all its
//! spellings, and that keeps its `indexes`. The `serializer` writes its descriptor. Both interpret
//! the `options` that have a declaration.

mod checks;
mod compatibility;
mod indexes;
mod options;
mod printer;
mod serializer;
mod unit;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use self::indexes::Folding;
use self::printer::ProtobufStyle;
use self::unit::LinkedFile;
use crate::finding::Incompatibility;
use crate::source::{SCHEMA_BYTES_MAX, SOURCE_BYTES_MAX, SchemaWithReferences};

pub(crate) struct LinkedSchema {
    unit: LinkedFile,
    /// The descriptor in Base64. Its messages have the indexes that they have in the source.
    pub(crate) serialized: String,
}

impl LinkedSchema {
    /// Also returns the printed text. The descriptor is compiled from that text, so that a text
    /// which is stored is known to compile.
    pub(crate) fn compile(source: &SchemaWithReferences) -> Result<(Self, String), String> {
        let unit = LinkedFile::link(source)?;
        let is_compiled = unit.files.own().compiled_name.is_some();
        let bytes_max = if is_compiled { SCHEMA_BYTES_MAX } else { SOURCE_BYTES_MAX };
        let printed = source.with_text(printer::print(&unit, ProtobufStyle::Complete, bytes_max)?);
        let relinked =
            LinkedFile::link(&printed).map_err(|error| format!("as printed text: {error}"))?;
        if indexes::of(&unit.catalog) != indexes::of(&relinked.catalog) {
            return Err(
                "no text declares the schema's groups and messages in this order".to_owned()
            );
        }
        let serialized = STANDARD.encode(serializer::serialize(&relinked)?);
        Ok((Self { unit, serialized }, printed.text))
    }

    pub(crate) fn name_bytes(&self) -> usize {
        self.unit.catalog.name_bytes()
    }

    pub(crate) fn was_descriptor(&self) -> bool {
        self.unit.files.own().compiled_name.is_some()
    }

    pub(crate) fn normalized(&self) -> Result<String, String> {
        let folding = Folding::of_sender(self.unit.files.own());
        printer::print(&self.unit, ProtobufStyle::Normalized(folding), SCHEMA_BYTES_MAX)
    }

    /// The normalized text of a compiler's descriptor, with further entry types written as `map<K,
    /// V>`, as in its source text. `None` if that makes no difference.
    pub(crate) fn uncompiled(&self) -> Option<String> {
        if Folding::of_sender(self.unit.files.own()) == Folding::All {
            return None;
        }
        let style = ProtobufStyle::Normalized(Folding::Unambiguous);
        let text = printer::print(&self.unit, style, SCHEMA_BYTES_MAX).ok()?;
        (text != self.normalized().ok()?).then_some(text)
    }

    pub(crate) fn without_extensions(&self) -> Result<String, String> {
        printer::print(&self.unit, ProtobufStyle::WithoutExtensions, SOURCE_BYTES_MAX)
    }

    pub(crate) fn has_indexes_of(&self, other: &Self) -> bool {
        indexes::of(&self.unit.catalog) == indexes::of(&other.unit.catalog)
    }

    pub(crate) fn field_names(&self) -> Vec<String> {
        let messages = &self.unit.files.root().scope.messages;
        messages.iter().flat_map(|it| &it.fields).map(|field| field.name.clone()).collect()
    }

    pub(crate) fn check_reading(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::check(&self.unit, &writer.unit)
    }
}
