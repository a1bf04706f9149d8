//! The content of a file with keys, certificates or a password.

use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::file_error::{FileError, Problem};

/// Leaves room for long revocation lists, and ends the reading of a device.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// The name and the content of a file. Comparing two readings tells whether the file has changed.
#[derive(Clone, PartialEq, Eq)]
pub struct KeyFile {
    name: String,
    content: Vec<u8>,
}

impl KeyFile {
    /// Takes the content from memory. Errors mention `name`.
    pub fn new(name: impl Into<String>, content: impl Into<Vec<u8>>) -> Self {
        Self { name: name.into(), content: content.into() }
    }

    /// Reads a file, and blocks meanwhile.
    pub fn read(path: &Path) -> Result<Self, FileError> {
        let name = path.display().to_string();
        let mut content = Vec::new();
        let length = File::open(path)
            .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut content))
            .map_err(|error| Problem::Unreadable(error.to_string()).of(&name))?;
        if length as u64 > FILE_BYTES_MAX {
            return Err(Problem::TooLarge.of(&name));
        }
        Ok(Self { name, content })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// The password or token in this file, without the byte order mark and the line ends that an
    /// editor adds. Spaces belong to the password.
    pub fn password(&self) -> Result<String, FileError> {
        let text = self.text();
        let line = text.trim_end_matches(['\r', '\n']);
        if line.contains(['\r', '\n', '\0', char::REPLACEMENT_CHARACTER]) {
            return Err(Problem::NotOneLine.of(&self.name));
        }
        Ok(line.to_owned())
    }

    pub(crate) fn read_password(path: Option<&Path>) -> Result<Option<String>, FileError> {
        path.map(|path| Self::read(path)?.password()).transpose()
    }

    pub(crate) fn content(&self) -> &[u8] {
        &self.content
    }

    /// Decodes UTF-8, or the UTF-16 with a byte-order mark that PowerShell writes. Invalid bytes
    /// become U+FFFD.
    pub fn text(&self) -> String {
        let (text, ..) = encoding_rs::UTF_8.decode(&self.content);
        text.into_owned()
    }
}

impl fmt::Debug for KeyFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyFile").field("name", &self.name).finish_non_exhaustive()
    }
}
