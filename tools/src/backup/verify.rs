//! `thalweg backup verify`: reads every file of a backup, and names all that are damaged or missing.

use std::path::PathBuf;

use clap::Args;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::count;

use super::folder::Folder;
use super::progress::Progress;
use super::segment::read_segment;
use super::summary::Summary;
use crate::console::Console;

/// Options of `thalweg backup verify`.
#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// The folder of the backup
    folder: PathBuf,
}

impl VerifyArgs {
    pub(super) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let (folder, manifest) = Folder::open_to_read(&self.folder)?;
        let progress = Progress::new(manifest.bytes(), console);
        let segments: Vec<_> = manifest.segments().collect();
        let problems = progress.each(&segments, |(topic, at, segment)| {
            let path = folder.segment(segment.run, *at, segment.base_offset);
            let read = read_segment(&path, segment, |batches| progress.advance(batches.len()));
            Ok(read.err().map(|it| format!("{}:{}: {}", topic.name, at.partition, it.into_text())))
        })?;
        let mut problems: Vec<String> = problems.into_iter().flatten().collect();
        let access = folder.read_access(&manifest).unwrap_or_else(|failure| {
            problems.push(failure.into_text());
            None
        });
        if problems.is_empty() {
            return Summary::of(&manifest, access.as_ref()).print("all checksums match", console);
        }
        for problem in &problems {
            console.note(problem);
        }
        Err(Failure::failed(format!(
            "{} of the backup cannot be restored\n  hint: if the cluster still runs, delete the damaged files and run \
             `thalweg backup create` again",
            count(problems.len(), "file")
        )))
    }
}
