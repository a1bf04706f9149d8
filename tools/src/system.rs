//! The calls of the command line that differ between Linux and macOS.

use std::fs::Metadata;
use std::os::unix::fs::{FileTypeExt, MetadataExt};

use rustix::process::Pid;

/// Buffers are often freed on another thread than the thread that allocated them; this allocator is
/// the fastest at that.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Whether `poll` reports the end of this file. On macOS it does not for a named pipe, which has a
/// device, unlike other pipes.
pub(crate) fn polls_end_of(file: &Metadata) -> bool {
    cfg!(target_os = "linux") || !file.file_type().is_fifo() || file.dev() == 0
}

/// Whether `parent` has only adopted this process, because the process that started it has ended.
/// False if that cannot be told.
pub(crate) fn is_adopted_by(parent: Pid) -> bool {
    // On macOS only the first process adopts, and it runs no tests.
    if !cfg!(target_os = "linux") {
        return parent.is_init();
    }
    let own = Lineage::of(rustix::process::getpid());
    own.zip(Lineage::of(parent)).is_some_and(|(own, parent)| own.is_adopted_by(parent))
}

/// The ids of a process on Linux. It inherits its group and its session, unless it leads them.
#[derive(Clone, Copy, Debug)]
struct Lineage {
    process: i32,
    group: i32,
    session: i32,
}

impl Lineage {
    /// Reads `/proc`, because rustix cannot return the id 0 of a leader outside of a container.
    fn of(process: Pid) -> Option<Self> {
        let process = process.as_raw_nonzero().get();
        let status = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
        // The state and the parent come between the program's name and the group.
        let mut fields = status.rsplit_once(") ")?.1.split(' ').skip(2);
        let mut next = || fields.next()?.parse().ok();
        Some(Self { process, group: next()?, session: next()? })
    }

    /// A shell puts the commands of a pipeline into a group other than its own. So another group
    /// counts only for the first process, which often shares the only session of a container.
    const fn is_adopted_by(self, parent: Self) -> bool {
        let has_foreign_session = self.session != self.process && self.session != parent.session;
        let has_foreign_group = self.group != self.process && self.group != parent.group;
        has_foreign_session || (has_foreign_group && parent.process == 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adopted_process_has_the_ids_of_another_parent() {
        let lineage = |[process, group, session]: [i32; 3]| Lineage { process, group, session };
        for (case, own, parent, is_adopted) in [
            ("a test", [30, 20, 10], [20, 20, 10], false),
            ("a pipeline", [30, 29, 10], [10, 10, 10], false),
            ("a session of its own", [30, 30, 30], [20, 20, 10], false),
            ("a test that is the first process", [30, 1, 1], [1, 1, 1], false),
            ("an orphan", [30, 20, 10], [1, 1, 1], true),
            ("an orphan on a desktop", [30, 20, 10], [5, 5, 5], true),
            ("an orphan in a container", [30, 7, 1], [1, 1, 1], true),
        ] {
            assert_eq!(lineage(own).is_adopted_by(lineage(parent)), is_adopted, "{case}");
        }
    }
}
