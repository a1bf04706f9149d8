//! The files of a journal: `journal/000.journal` and so on. Their numbers say nothing about the
//! order of their frames.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use super::checkpoint::JOURNAL_CHECKPOINT_FILE;
use super::frame::{FRAME_HEADER_BYTES, FrameEncoder, FrameHeader, FrameNumber, JournalId};
use crate::fs::{AlignedBuffer, File, FileSystem};

pub const JOURNAL_FOLDER: &str = "journal";

/// The last journal in which a start found damage. It is kept for administrators, and never read
/// again.
pub(crate) const DAMAGED_JOURNAL_FOLDER: &str = "journal.damaged";

const EXTENSION: &str = "journal";

/// The size of one write of zeros. A frame may have to wait for such a write.
const FILL_BYTES: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileNumber(pub(super) usize);

impl FileNumber {
    pub(super) fn of(path: &Path) -> Option<Self> {
        path.file_stem()?.to_str()?.parse().ok().map(Self)
    }
}

/// Shows the name of the file.
impl fmt::Display for FileNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:03}.{EXTENSION}", self.0)
    }
}

#[derive(Debug)]
pub(crate) struct JournalFiles {
    pub(super) fs: Arc<dyn FileSystem>,
    /// The log directory.
    pub(super) dir: PathBuf,
}

impl JournalFiles {
    pub(crate) fn new(fs: &Arc<dyn FileSystem>, dir: &Path) -> Self {
        Self { fs: Arc::clone(fs), dir: dir.to_owned() }
    }

    pub(super) fn folder(&self) -> PathBuf {
        self.dir.join(JOURNAL_FOLDER)
    }

    fn path(&self, number: FileNumber) -> PathBuf {
        self.folder().join(number.to_string())
    }

    /// `None` if the file is missing.
    pub(super) fn length(&self, number: FileNumber) -> io::Result<Option<u64>> {
        match self.fs.open(&self.path(number)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            file => file?.length().map(Some),
        }
    }

    /// The journal of the frame at the beginning of a file.
    pub(super) fn journal_of(&self, number: FileNumber) -> Option<JournalId> {
        let mut header = [0; FRAME_HEADER_BYTES];
        self.fs.open(&self.path(number)).ok()?.read_at(0, &mut header).ok()?;
        FrameHeader::journal_of(&header)
    }

    /// Creates a file of zeros, and syncs it with its name. The caller syncs the name of the
    /// folder.
    pub(super) fn create(&self, number: FileNumber, bytes: usize) -> io::Result<()> {
        let path = self.path(number);
        self.fs.create_folder(&self.folder())?;
        if !self.fs.exists(&path) {
            self.fs.create(&path)?;
        }
        let file = self.open_to_write(number)?;
        write_zeros(&*file, 0..bytes)?;
        file.sync()?;
        self.fs.sync_folder(&self.folder())
    }

    /// Overwrites old frames durably. The file keeps an empty frame 0 at its beginning, which no
    /// replay applies, so that a start can still tell to which journal the file belongs.
    pub(super) fn erase(
        &self,
        id: JournalId,
        number: FileNumber,
        mut bytes: Range<usize>,
    ) -> io::Result<()> {
        let file = self.open_to_write(number)?;
        if bytes.start == 0 {
            let mut encoder = FrameEncoder::default();
            encoder.begin(0);
            let frame = encoder.finish(id, FrameNumber(0));
            file.write_at(0, &[frame])?;
            bytes.start = frame.len();
        }
        write_zeros(&*file, bytes)?;
        file.sync()
    }

    pub(super) fn open_to_write(&self, number: FileNumber) -> io::Result<Arc<dyn File>> {
        self.fs.open_direct(&self.path(number))
    }

    pub(super) fn list(&self) -> io::Result<Vec<PathBuf>> {
        if !self.fs.exists(&self.folder()) {
            return Ok(Vec::new());
        }
        let mut paths = self.fs.list(&self.folder())?;
        paths.retain(|path| path.extension().is_some_and(|it| it == EXTENSION));
        Ok(paths)
    }

    /// Keeps the files under another name, in place of an earlier damaged journal.
    pub(crate) fn set_aside(&self) -> io::Result<()> {
        let aside = self.dir.join(DAMAGED_JOURNAL_FOLDER);
        if self.fs.exists(&aside) {
            self.fs.remove_folder(&aside)?;
        }
        self.fs.rename(&self.folder(), &aside)
    }

    /// Removes a journal that is out of use. Files that remain do no harm, because the next journal
    /// has another id.
    pub(crate) fn remove(&self) {
        let checkpoint = self.dir.join(JOURNAL_CHECKPOINT_FILE);
        if self.fs.exists(&checkpoint) {
            drop(self.fs.remove(&checkpoint));
        }
        if self.fs.exists(&self.folder()) {
            drop(self.fs.remove_folder(&self.folder()));
        }
    }
}

fn write_zeros(file: &dyn File, bytes: Range<usize>) -> io::Result<()> {
    let mut zeros = AlignedBuffer::default();
    zeros.make_room(FILL_BYTES.min(bytes.len()));
    let end = bytes.end;
    for position in bytes.step_by(FILL_BYTES) {
        file.write_at(position as u64, &[&zeros[..FILL_BYTES.min(end - position)]])?;
    }
    Ok(())
}
