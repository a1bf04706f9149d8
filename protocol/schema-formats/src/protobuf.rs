//! Protobuf: payloads as JSON and back, and the identity and compatibility of schemas.
//!
//! The `syntax` of the schema's `files` is read into trees, and their types are linked in a
//! `catalog`, without the checks of `protoc`, which other registries do not make. The `prefix` of a
//! payload names its type. The `reader` turns the fields on the `wire` into JSON, and the `writer`
//! back. A registry's `linked` schema has the same catalog, so both agree on each type.

mod builtin;
mod catalog;
mod column_tree;
mod columns;
mod encoder;
mod example;
mod files;
mod linked;
mod prefix;
mod quantities;
mod reader;
mod syntax;
mod well_known;
mod wire;
mod writer;

use self::catalog::Catalog;
pub(crate) use self::encoder::ProtobufEncoder;
pub(crate) use self::linked::LinkedSchema;
use self::reader::ProtobufReader;
use crate::column_tree::{ColumnTree, TreeLimits};
use crate::error::short;
use crate::output::JsonWriter;
use crate::source::SchemaWithReferences;

pub struct ProtobufSchema(Catalog);

impl ProtobufSchema {
    pub(crate) fn compile(source: &SchemaWithReferences) -> Result<Self, String> {
        Catalog::link(&files::parse(source)?).map(Self)
    }

    pub(crate) fn fields_of(&self, message: &str) -> Vec<String> {
        let fields = self.0.message(message).into_iter().flat_map(|it| it.fields.values());
        fields.map(|field| field.name.clone()).collect()
    }

    pub(crate) fn message_name(&self, payload: &[u8]) -> Result<&str, String> {
        Ok(&prefix::split(&self.0, payload)?.0.name)
    }

    pub(crate) fn column_tree(&self, message: &str) -> Result<ColumnTree, String> {
        let message = self.0.message(message).ok_or("the schema has no such message")?;
        column_tree::of_message(&self.0, message, &mut TreeLimits::new())
    }

    pub(crate) fn decode(&self, payload: &[u8], output: &mut JsonWriter) -> Result<(), String> {
        let Self(catalog) = self;
        let (message, bytes) = prefix::split(catalog, payload)?;
        output.name_type(&message.name);
        ProtobufReader { catalog, output }.whole(message, bytes)
    }
}

/// The files that a Protobuf file imports directly, except those that are built in. No path leads
/// out of the folder in which the caller looks for it.
///
/// Needs the stack of [`on_compiler_thread`](crate::on_compiler_thread).
pub fn protobuf_imports(text: &str) -> Result<Vec<String>, String> {
    let paths = files::file(files::ROOT, text)?.imports.into_iter().map(|import| import.path);
    let paths: Vec<_> = paths.filter(|path| builtin::file(path).is_none()).collect();
    let is_plain = |part: &str| !matches!(part, "" | "." | "..") && !part.contains('\\');
    match paths.iter().find(|path| !path.split('/').all(is_plain)) {
        Some(path) => Err(format!(
            "the import {:?} needs a relative path without . or ..; nothing is fetched",
            short(path)
        )),
        None => Ok(paths),
    }
}
