//! Parses the files of a schema. No import reads the disk.

use std::collections::HashSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use prost_types::FileDescriptorProto;
use protox::file::{File as SourceFile, FileResolver as _, GoogleFileResolver};

use super::builtin;
use crate::error::cause;
use crate::source::Source;

/// The name of the schema's own file, which a registry does not store.
pub(super) const ROOT: &str = "registered-schema.proto";

/// The parser of options recurses at each bracket without a limit. A file cannot nest more deeply
/// than it has brackets, and the compiler's stack has room for this number.
const BRACKETS_MAX: usize = 10_000;

/// The files with the types that have a JSON form of their own. An `Any` may hold those types
/// without an import.
const WELL_KNOWN: [&str; 7] =
    ["any", "duration", "empty", "field_mask", "struct", "timestamp", "wrappers"];

pub(super) struct File {
    pub(super) descriptor: FileDescriptorProto,
    /// The bytes of the descriptor, if the registry has the file in that form. Only the bytes have
    /// the values of custom options.
    pub(super) compiled: Option<Vec<u8>>,
}

pub(super) struct Files {
    /// If several files define a name, the first file counts. Google's files come first, because
    /// the reader relies on their exact fields.
    pub(super) all: Vec<File>,
    /// The position of the file whose types the prefix of a payload names.
    pub(super) root: usize,
}

/// Skips an import that is missing or unusable: many imports only declare options, and otherwise
/// the fields with their types are shown raw.
pub(super) fn parse(source: &Source) -> Result<Files, String> {
    let well_known = WELL_KNOWN.map(|name| format!("google/protobuf/{name}.proto"));
    let mut all: Vec<File> = well_known.iter().filter_map(|name| known(name)).collect();
    let root = all.len();
    all.push(file(ROOT, &source.text)?);
    all.extend(source.imports.iter().filter_map(|import| file(&import.name, &import.text).ok()));

    let mut seen: HashSet<_> = all.iter().map(|it| it.descriptor.name().to_owned()).collect();
    let mut wanted: Vec<_> = all.iter().flat_map(|it| it.descriptor.dependency.clone()).collect();
    while let Some(name) = wanted.pop() {
        if seen.insert(name.clone())
            && let Some(file) = known(&name)
        {
            wanted.extend_from_slice(&file.descriptor.dependency);
            all.push(file);
        }
    }
    Ok(Files { root: exported(&all, &all[root].descriptor).unwrap_or(root), all })
}

/// For Confluent's serializers, a file with only a public import stands for the imported file.
fn exported(all: &[File], root: &FileDescriptorProto) -> Option<usize> {
    let ([], [index]) = (&root.message_type[..], &root.public_dependency[..]) else { return None };
    let name = root.dependency.get(usize::try_from(*index).ok()?)?;
    all.iter().position(|file| file.descriptor.name() == name)
}

/// A file that serializers import without registering it.
pub(super) fn known(name: &str) -> Option<File> {
    match GoogleFileResolver::new().open_file(name) {
        Ok(google) => Some(File { descriptor: google.into(), compiled: None }),
        Err(_) => file(name, &builtin::file(name)?).ok(),
    }
}

/// Some clients register a compiled file in Base64, and some registries return it unchanged.
pub(super) fn file(name: &str, text: &str) -> Result<File, String> {
    let compiled = STANDARD.decode(text.trim_ascii()).ok();
    let mut descriptor = if let Some(bytes) = &compiled {
        let neither = |error| cause(format!("{name} is Base64, but no descriptor: {error}"));
        FileDescriptorProto::decode(&bytes[..]).map_err(neither)?
    } else if text.matches(['{', '<', '[']).count() > BRACKETS_MAX {
        return Err(format!("{name} has more than {BRACKETS_MAX} brackets"));
    } else {
        SourceFile::from_source(name, text).map_err(|error| explain(&error))?.into()
    };
    descriptor.name = Some(name.to_owned());
    Ok(File { descriptor, compiled })
}

/// Only the error's format for debugging has the line and the column. For an import of a URL or of
/// an absolute path, the parser has the same message as for a wrong name of a group.
fn explain(error: &protox::Error) -> String {
    let import =
        "invalid group name or import; an import needs a relative path, nothing is fetched";
    cause(format!("{error:?}").replace("invalid group name", import))
}
