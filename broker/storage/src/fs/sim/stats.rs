//! Counters of events on a simulated disk, so that a test can fail if its planned fault never
//! happened.

use std::ops::AddAssign;

macro_rules! counters {
    ($($(#[$doc:meta])* $field:ident,)+) => {
        /// Counts since the disk was created, including crashes. A page is 512 B or 4 KiB,
        /// depending on the crash.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct SimStats { $($(#[$doc])* pub $field: u64,)+ }

        impl AddAssign for SimStats {
            fn add_assign(&mut self, other: Self) {
                $(self.$field += other.$field;)+
            }
        }
    };
}

counters! {
    /// Power failures.
    crashes,
    /// Ends of the process that kept the page cache.
    kills,
    /// Dirty pages kept by a crash.
    pages_kept,
    /// Dirty pages dropped by a crash.
    pages_dropped,
    /// Pages of which a crash kept only the first bytes.
    pages_torn,
    /// Files whose change of length a crash dropped completely.
    lengths_dropped,
    /// Files whose length after a crash was between the synced and the live one.
    lengths_between,
    /// Changes of names kept by a crash.
    entries_kept,
    /// Changes of names dropped by a crash.
    entries_dropped,
    /// Successful syncs of files.
    file_syncs,
    /// Successful syncs of folders.
    folder_syncs,
    /// Planned failures of syncs.
    syncs_failed,
    /// Sectors of 512 B that a failed sync marked clean without writing them.
    sectors_lost_by_failed_sync,
    /// Such sectors that a kill then dropped from the page cache, too, except those of removed
    /// files.
    sectors_evicted,
    /// Successful writes.
    writes,
    /// Planned failures of writes, at any byte.
    writes_failed,
    /// Writes and preallocations rejected for lack of space.
    refused_as_full,
    /// Rejected writes of which a part was written.
    writes_cut_as_full,
    /// Successful listings of folders.
    lists,
    /// Planned failures of listing a folder.
    lists_failed,
    /// Planned failures of deletions.
    removals_failed,
    /// Opens that got no descriptor.
    opens_refused,
    /// Creations of files and folders that got no inode.
    inodes_refused,
    /// Pages that were detached from their file while the stuck receiver held them.
    held_pages_detached,
    bits_flipped,
}
