//! Protobuf payloads as JSON.
//!
//! A schema is a file with many message types, so a payload begins with the path to its type: the
//! number of indexes and the indexes, as zigzag varints. A single 0 stands for the first type.

mod builtin;

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message as _;
use prost_reflect::prost::encoding::decode_varint;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor, SerializeOptions};
use protox::Compiler;
use protox::file::{File, FileResolver, GoogleFileResolver};

use crate::error::cause;
use crate::output::{DepthLimit, Output};
use crate::source::Source;

/// The name of the schema's own file, which a registry does not store.
const ROOT: &str = "registered-schema.proto";

/// The parser of options recurses at each bracket without a limit. A file cannot nest more deeply
/// than it has brackets, and the compiler's stack has room for this number.
const BRACKETS_MAX: usize = 10_000;

/// Fields have the names of the schema and also appear with default values, so that a search for
/// `quantity=0` finds them.
const JSON: SerializeOptions = SerializeOptions::new()
    .use_proto_field_name(true)
    .skip_default_fields(false)
    .stringify_64_bit_integers(false);

pub(crate) struct ProtobufSchema {
    file: FileDescriptor,
    /// Indexes count the declared types. The type of a map's entries is declared only in a compiled
    /// file, or in text that was generated from a compiled file.
    declares_map_entries: bool,
}

impl ProtobufSchema {
    pub(crate) fn compile(source: &Source) -> Result<Self, String> {
        let imports = source.imports.iter().map(|it| (it.name.clone(), it.text.clone()));
        let files = imports.chain([(ROOT.to_owned(), source.text.clone())]).collect();
        let mut compiler = Compiler::with_file_resolver(Files(files));
        compiler.open_file(ROOT).map_err(cause)?;
        let file = compiler.descriptor_pool().get_file_by_name(ROOT);
        Ok(Self {
            file: file.expect("the compiler has opened the file"),
            declares_map_entries: source.text.contains("map_entry")
                || STANDARD.decode(&source.text).is_ok(),
        })
    }

    pub(crate) fn decode(&self, mut payload: &[u8], output: &mut Output) -> Result<(), String> {
        let descriptor = self.message_type(&mut payload);
        let descriptor = descriptor.ok_or("the message indexes name no type of the schema")?;
        let message = DynamicMessage::decode(descriptor, payload).map_err(cause)?;
        // The library limits the depth of a message, but begins to count anew in each `Any`.
        let mut serializer = serde_json::Serializer::with_formatter(output, DepthLimit::default());
        message.serialize_with_options(&mut serializer, &JSON).map_err(cause)
    }

    fn message_type(&self, payload: &mut &[u8]) -> Option<MessageDescriptor> {
        let count = read_index(payload)?;
        let first = if count == 0 { 0 } else { read_index(payload)? };
        let mut message = self.file.messages().nth(first)?;
        for _ in 1..count {
            let is_declared =
                |child: &MessageDescriptor| self.declares_map_entries || !child.is_map_entry();
            let child = message.child_messages().filter(is_declared).nth(read_index(payload)?);
            message = child?;
        }
        Some(message)
    }
}

/// Reads a zigzag varint, in which odd numbers are negative.
fn read_index(payload: &mut &[u8]) -> Option<usize> {
    let zigzag = decode_varint(payload).ok().filter(|zigzag| zigzag.is_multiple_of(2))?;
    usize::try_from(zigzag / 2).ok()
}

/// The files of one schema by their names. No import reads the disk.
struct Files(HashMap<String, String>);

impl FileResolver for Files {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        // Google's own files come first, because the library relies on their exact fields.
        GoogleFileResolver::new().open_file(name).or_else(|missing| {
            let text = self.0.get(name).cloned().or_else(|| builtin::file(name));
            parse(name, &text.ok_or(missing)?)
        })
    }
}

/// Some clients register a compiled file in Base64, and some registries return it unchanged.
fn parse(name: &str, text: &str) -> Result<File, protox::Error> {
    let compiled = STANDARD.decode(text).ok();
    let bytes = compiled.as_deref().unwrap_or(text.as_bytes());
    if bytes.iter().filter(|byte| b"{<[".contains(byte)).count() > BRACKETS_MAX {
        return Err(protox::Error::new(format!("{name} has more than {BRACKETS_MAX} brackets")));
    }
    if compiled.is_none() {
        return File::from_source(name, text);
    }
    let file = FileDescriptorProto::decode(bytes).map_err(protox::Error::new)?;
    let name = Some(name.to_owned());
    Ok(File::from_file_descriptor_proto(FileDescriptorProto { name, ..file }))
}
