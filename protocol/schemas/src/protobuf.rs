//! Protobuf: payloads as JSON and back, and the identity and compatibility of schemas.
//!
//! A library parses the schema's `files`. For payloads, their types are linked in a `catalog`,
//! without the checks of `protoc`, which other registries do not make. The `prefix` of a payload
//! names its type. The `reader` turns the fields on the `wire` into JSON, and the `writer` back.
//!
//! For a registration, the `linker` lets a library make those checks, behind a `guard`. The
//! `printer` writes the result as text, which is the same for all spellings of a schema.

mod builtin;
mod catalog;
mod compatibility;
mod files;
mod guard;
mod linker;
mod options;
mod prefix;
mod printer;
mod reader;
mod well_known;
mod wire;
mod writer;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::FileDescriptor;

use self::catalog::{Catalog, MessageId};
use self::linker::Linker;
use self::reader::Reader;
use self::writer::Writer;
use crate::error::Misfit;
use crate::finding::Finding;
use crate::output::Output;
use crate::source::{SCHEMA_BYTES_MAX, SOURCE_BYTES_MAX, Source};
use crate::value::Json;

pub struct ProtobufSchema(Catalog);

impl ProtobufSchema {
    pub(crate) fn compile(source: &Source) -> Result<Self, String> {
        Catalog::link(&files::parse(source)?).map(Self)
    }

    pub(crate) fn decode(&self, payload: &[u8], output: &mut Output) -> Result<(), String> {
        let Self(catalog) = self;
        let (message, bytes) = prefix::split(catalog, payload)?;
        output.name_type(&message.name, false);
        Reader { catalog, output }.whole(message, bytes)
    }
}

pub(crate) struct ProtobufEncoder {
    catalog: Catalog,
    message: MessageId,
    prefix: Vec<u8>,
}

impl ProtobufEncoder {
    pub(crate) fn compile(source: &Source, message: Option<&str>) -> Result<Self, String> {
        let catalog = Catalog::link(&files::parse(source)?)?;
        let (message, prefix) = prefix::choose(&catalog, message)?;
        Ok(Self { catalog, message, prefix })
    }

    pub(crate) fn encode(&self, value: &Json) -> Result<Vec<u8>, Misfit> {
        let (catalog, mut payload) = (&self.catalog, self.prefix.clone());
        Writer { catalog }.message(&catalog[self.message], value, &mut payload)?;
        Ok(payload)
    }
}

/// A schema that `protoc` would accept.
pub(crate) struct LinkedSchema {
    file: FileDescriptor,
    /// The descriptor in Base64. Its messages have the indexes that they have in the source.
    pub(crate) serialized: String,
    pub(crate) was_descriptor: bool,
}

impl LinkedSchema {
    /// Also returns the printed text. The schema is compiled from that text, so that a text which
    /// is stored is known to compile.
    pub(crate) fn compile(source: &Source) -> Result<(Self, String), String> {
        let mut linker = Linker::new(&source.imports);
        let given = linker.link(&source.text)?;
        let bytes_max = if given.is_compiled { SCHEMA_BYTES_MAX } else { SOURCE_BYTES_MAX };
        let text = printer::print(&given, bytes_max)?;
        let printed = linker.link(&text).map_err(|error| format!("as printed text: {error}"))?;
        if printer::indexes(&given.file, |it| given.has_index(it))
            != printer::indexes(&printed.file, |_| true)
        {
            return Err(
                "no text declares the schema's groups and messages in this order".to_owned()
            );
        }
        let serialized = STANDARD.encode(printed.file.encode_to_vec());
        Ok((Self { file: printed.file, serialized, was_descriptor: given.is_compiled }, text))
    }

    pub(crate) fn check_reading(&self, writer: &Self) -> Vec<Finding> {
        compatibility::check(&self.file, &writer.file)
    }
}

/// The files that a Protobuf file imports directly, except those that are built in.
///
/// Needs the stack of [`on_compiler_thread`](crate::on_compiler_thread).
pub fn protobuf_imports(text: &str) -> Result<Vec<String>, String> {
    let mut imports = files::file(files::ROOT, text)?.descriptor.dependency;
    imports.retain(|name| files::known(name).is_none());
    Ok(imports)
}
