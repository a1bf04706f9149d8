//! Resolves the names and options of a file and its imports, with the checks of `protoc`.

use std::collections::{HashMap, HashSet};

use prost::Message as _;
use prost_reflect::{
    DescriptorError, DescriptorPool, DynamicMessage, FileDescriptor, MessageDescriptor,
};
use prost_types::FileDescriptorProto;

use super::files::{self, File, ROOT};
use super::guard::Guard;
use super::wire::{self, Wire};
use crate::error::{cause, short};
use crate::source::Import;

/// The library follows each chain of public imports, and their number can grow exponentially.
const PUBLIC_CHAINS_MAX: usize = 1000;

/// The numbers of fields in `google/protobuf/descriptor.proto`.
const FILE_NAME: u32 = 1;
const FILE_MESSAGES: i32 = 4;
const FILE_SOURCE_INFO: u32 = 9;
const MESSAGE_FIELDS: i32 = 2;
const MESSAGE_MESSAGES: i32 = 3;

pub(super) struct Linker<'a> {
    imports: &'a [Import],
    /// Has the imports that were needed so far.
    pool: DescriptorPool,
    guard: Guard,
    /// For each import, the chains of public imports that begin there; `None` until it is linked.
    chains: HashMap<String, Option<usize>>,
}

pub(super) struct Linked {
    pub(super) file: FileDescriptor,
    pub(super) is_compiled: bool,
    declared_entries: HashSet<String>,
}

impl Linked {
    /// Whether the message indexes of records count this type. They skip the types that a parser
    /// makes up for `map<K, V>`.
    pub(super) fn has_index(&self, message: &MessageDescriptor) -> bool {
        self.is_compiled
            || !message.is_map_entry()
            || self.declared_entries.contains(message.full_name())
    }
}

impl<'a> Linker<'a> {
    pub(super) fn new(imports: &'a [Import]) -> Self {
        let chains = HashMap::from([(ROOT.to_owned(), None)]);
        Self { imports, pool: DescriptorPool::new(), guard: Guard::default(), chains }
    }

    /// Links a file with its imports. Only the imports stay in the linker.
    pub(super) fn link(&mut self, text: &str) -> Result<Linked, String> {
        let root = files::file(ROOT, text)?;
        self.add_imports(&root.descriptor)?;
        let (mut pool, mut guard) = (self.pool.clone(), self.guard.clone());
        guard.file(&root.descriptor)?;
        let file = add(&mut pool, &root)?;
        check_options(&file)?;
        let declared_entries = guard.declared_entries;
        Ok(Linked { file, is_compiled: root.compiled.is_some(), declared_entries })
    }

    /// Returns the number of the chains of public imports that begin at the file.
    fn add_imports(&mut self, file: &FileDescriptorProto) -> Result<usize, String> {
        let public: HashSet<_> = file.public_dependency.iter().collect();
        let (mut seen, mut chains) = (HashSet::new(), 1);
        for (name, index) in file.dependency.iter().zip(0..) {
            if !seen.insert(name) {
                return Err(format!("{} imports {} twice", short(file.name()), short(name)));
            }
            let inner = self.add_import(name)?;
            chains += if public.contains(&index) { inner } else { 0 };
        }
        if chains > PUBLIC_CHAINS_MAX || file.public_dependency.len() > seen.len() {
            return Err(format!("{} has too many public imports", short(file.name())));
        }
        Ok(chains)
    }

    fn add_import(&mut self, name: &str) -> Result<usize, String> {
        if let Some(chains) = self.chains.get(name) {
            return chains.ok_or_else(|| format!("{} imports itself", short(name)));
        }
        self.chains.insert(name.to_owned(), None);
        let given = self.imports.iter().find(|import| import.name == name);
        let file = match (given, files::known(name)) {
            // Decoders and the library rely on the exact fields of Google's files.
            (_, Some(known)) if given.is_none() || name.starts_with("google/protobuf/") => known,
            (Some(import), _) => {
                let file = files::file(name, &import.text)?;
                self.guard.file(&file.descriptor).map_err(|it| format!("{}: {it}", short(name)))?;
                file
            }
            (None, _) => {
                return Err(format!("{} is imported, but no reference has that name", short(name)));
            }
        };
        let chains = self.add_imports(&file.descriptor)?;
        add(&mut self.pool, &file)?;
        self.chains.insert(name.to_owned(), Some(chains));
        Ok(chains)
    }
}

/// Leaves out the positions in the text, which the library would search once for each mistake.
fn add(pool: &mut DescriptorPool, file: &File) -> Result<FileDescriptor, String> {
    let (descriptor, name) = (&file.descriptor, file.descriptor.name());
    let encoded = file.compiled.clone().unwrap_or_else(|| descriptor.encode_to_vec());
    let (mut rest, mut bytes) = (&encoded[..], Vec::new());
    while !rest.is_empty() {
        let start = rest;
        if wire::read(&mut rest).map_err(cause)?.0 != FILE_SOURCE_INFO {
            bytes.extend_from_slice(&start[..start.len() - rest.len()]);
        }
    }
    Wire::Bytes(name.as_bytes()).write(FILE_NAME, &mut bytes);
    pool.decode_file_descriptor_proto(&bytes[..]).map_err(|error| explain(descriptor, &error))?;
    pool.get_file_by_name(name).ok_or_else(|| format!("{} was not linked", short(name)))
}

/// The library panics when it is asked for options whose bytes do not fit their declarations.
fn check_options(file: &FileDescriptor) -> Result<(), String> {
    let find =
        |pool: &DescriptorPool| pool.get_message_by_name("google.protobuf.FileDescriptorProto");
    let schema = find(file.parent_pool()).or_else(|| find(&DescriptorPool::global()));
    let decoded = DynamicMessage::decode(schema.ok_or("no descriptors")?, &*file.encode_to_vec());
    decoded.map(drop).map_err(|error| cause(format!("an option is invalid: {error}")))
}

/// Names the line of a mistake in a text, and the message or field in a descriptor.
fn explain(file: &FileDescriptorProto, error: &DescriptorError) -> String {
    let path = error.path().filter(|_| error.file() == Some(file.name())).unwrap_or_default();
    let locations = file.source_code_info.iter().flat_map(|info| &info.location);
    let around = locations.filter(|it| !it.path.is_empty() && path.starts_with(&it.path));
    let place = match around.max_by_key(|location| location.path.len()).map(|it| &it.span[..]) {
        Some([line, column, ..]) => format!(":{}:{}", i64::from(*line) + 1, i64::from(*column) + 1),
        _ => declaration(file, path).map(|name| format!(": {name}")).unwrap_or_default(),
    };
    cause(format!("{}{place}: {error}", file.name()))
}

fn declaration(file: &FileDescriptorProto, path: &[i32]) -> Option<String> {
    let position = |index: i32| usize::try_from(index).ok();
    let (&[[FILE_MESSAGES, index], ref inner @ ..], _) = path.as_chunks::<2>() else { return None };
    let mut message = file.message_type.get(position(index)?)?;
    let mut names = vec![message.name()];
    for &[part, index] in inner {
        if part != MESSAGE_MESSAGES {
            let field = message.field.get(position(index)?).filter(|_| part == MESSAGE_FIELDS);
            names.extend(field.map(prost_types::FieldDescriptorProto::name));
            break;
        }
        message = message.nested_type.get(position(index)?)?;
        names.push(message.name());
    }
    Some(names.join("."))
}
