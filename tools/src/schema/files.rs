//! Reads a schema's file, and the files that a Protobuf schema imports.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};

use clap::Args;
use thalweg_operations::failure::Failure;
use thalweg_operations::schemas::{self, FormatName, NewSchema};
use thalweg_operations::text;
use thalweg_registry_client::{
    IMPORTS_MAX, SchemaFormat, VersionName, on_compiler_thread, protobuf_imports,
};

/// The options that name a schema and its references.
#[derive(Clone, Debug, Args)]
pub(super) struct SchemaFiles {
    /// The file with the schema; - is standard input
    file: PathBuf,
    /// The format (default: Avro for .avsc, Protobuf for .proto, JSON Schema for .json)
    #[arg(long, value_enum)]
    format: Option<FormatName>,
    /// A registered schema that the file uses under this name; may be given several times (default
    /// version: the latest)
    #[arg(long = "reference", value_name = "NAME=SUBJECT[@VERSION]", value_parser = schemas::reference)]
    references: Vec<(String, VersionName)>,
    /// A folder with the imports of a Protobuf file, each of which gets its path as its subject;
    /// may be given several times (default: the file's folder, then the current folder)
    #[arg(short = 'I', long = "import-path", value_name = "FOLDER")]
    import_paths: Vec<PathBuf>,
}

/// The schemas that are read so far, and the names of the imports that were met.
#[derive(Default)]
struct Found {
    schemas: Vec<NewSchema>,
    imports: HashSet<String>,
}

impl SchemaFiles {
    /// Each schema comes after its imports, so the last schema is that of `subject`.
    pub(super) async fn read(&self, subject: &str) -> Result<Vec<NewSchema>, Failure> {
        let format = self.format()?;
        let subject = subject.to_owned();
        if format != SchemaFormat::Protobuf {
            let text = text::read_file(&self.file)?;
            let references = self.references.clone();
            return Ok(vec![NewSchema { subject, format, text, references }]);
        }
        let files = self.clone();
        let read = on_compiler_thread(move || {
            let mut found = Found::default();
            files.read_protobuf(&files.file, subject, &mut found).map(|()| found.schemas)
        });
        read.await.map_err(Failure::failed)?
    }

    fn format(&self) -> Result<SchemaFormat, Failure> {
        let extension = self.file.extension().map(OsStr::to_ascii_lowercase);
        let by_name = match extension.as_deref().and_then(OsStr::to_str) {
            Some("avsc") => Some(FormatName::Avro),
            Some("proto") => Some(FormatName::Protobuf),
            Some("json") => Some(FormatName::Json),
            _ => None,
        };
        self.format.or(by_name).map(Into::into).ok_or_else(|| {
            Failure::usage(format!(
                "the format of {} is unknown: add --format avro, protobuf or json",
                text::name(&self.file)
            ))
        })
    }

    /// An import without a file refers to the subject with its path, which must exist.
    fn read_protobuf(
        &self,
        file: &Path,
        subject: String,
        found: &mut Found,
    ) -> Result<(), Failure> {
        let failed = |problem: String| Failure::failed(format!("{}: {problem}", text::name(file)));
        let text = text::read_file(file)?;
        let mut references = Vec::new();
        for import in protobuf_imports(&text).map_err(failed)? {
            if let Some(given) = self.references.iter().find(|(name, _)| *name == import) {
                references.push(given.clone());
                continue;
            }
            let is_new = found.imports.insert(import.clone());
            if found.imports.len() > IMPORTS_MAX {
                return Err(failed(format!("a schema may import at most {IMPORTS_MAX} files")));
            }
            let target = VersionName::new(&import, None);
            if let Some(path) = self.find(&import) {
                let imported = target.seen_from(&subject).subject;
                if is_new {
                    self.read_protobuf(&path, imported, found)?;
                } else if !found.schemas.iter().any(|it| it.subject == imported) {
                    return Err(failed(format!("its import {import} leads back to this file")));
                }
            }
            references.push((import, target));
        }
        found.schemas.push(NewSchema { subject, format: SchemaFormat::Protobuf, text, references });
        Ok(())
    }

    /// As with `protoc`, an import cannot leave its folder.
    fn find(&self, import: &str) -> Option<PathBuf> {
        let is_inside =
            Path::new(import).components().all(|part| matches!(part, Component::Normal(_)));
        let defaults = [self.file.parent().map_or_default(Path::to_owned), PathBuf::new()];
        let folders = if self.import_paths.is_empty() { &defaults[..] } else { &self.import_paths };
        folders.iter().map(|folder| folder.join(import)).find(|path| is_inside && path.is_file())
    }
}
