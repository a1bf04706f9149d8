//! `thalweg man`: the man pages of the packages, generated from the definition of the command line.

use std::path::Path;

use thalweg_operations::failure::Failure;

/// Writes a page for the command and for each of its subcommands, such as `thalweg-topic-create.1`.
pub(crate) fn write_pages(command: clap::Command, folder: &Path) -> Result<(), Failure> {
    let written =
        std::fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(command, folder));
    written.map_err(|error| {
        Failure::failed(format!("cannot write man pages into {}: {error}", folder.display()))
    })
}
