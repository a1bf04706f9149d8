//! Marks: random numbers that let the cluster distinguish a log directory from an older copy of it.
//!
//! ```text
//!     marks 5    add_mark(7): marks 5 7    the broker registers with 7    keep_mark(7): marks 7
//! ```
//!
//! Invariant: even if a start is interrupted, the directory has the mark that is in the metadata. A
//! restored snapshot or a cloned machine does not have it, once another start has registered.

use thalweg_foundation::MutexExt;
use thalweg_protocol::ClusterId;

use super::error::OpenDirError;
use super::identity::Properties;
use super::last_stop::trust_page_cache;
use super::open::LogDir;

/// The maximum number of marks, left by starts that got no response to their registration.
const MARKS_MAX: usize = 64;

impl LogDir {
    /// The marks, oldest first.
    pub fn marks(&self) -> Vec<u64> {
        self.properties.locked().marks.clone()
    }

    /// Stores the random number `mark` durably, before each registration. Returns the mark to
    /// register with. If there are too many marks, this is an older one: none can be removed before
    /// the metadata has a later one.
    pub fn add_mark(&self, mark: u64) -> Result<u64, OpenDirError> {
        let mut marks = self.marks();
        if marks.len() >= MARKS_MAX
            && let Some(newest) = marks.last()
        {
            return Ok(*newest);
        }
        marks.push(mark);
        self.change_properties(|properties| Properties { marks, ..properties })?;
        Ok(mark)
    }

    /// Removes all other marks after the registration with `mark` has succeeded. The controller
    /// then knows what the last stop may have lost.
    pub fn keep_mark(&self, mark: u64) -> Result<(), OpenDirError> {
        if self.marks() != [mark] {
            self.change_properties(|properties| Properties { marks: vec![mark], ..properties })?;
        }
        if !self.is_offline() {
            trust_page_cache(&*self.fs, &self.path, self.directory_id());
        }
        Ok(())
    }

    /// How often the cluster was recovered from a copy of its metadata, as far as this directory
    /// knows.
    pub fn recovery(&self) -> u32 {
        self.properties.locked().recovery
    }

    /// Stores the number of recoveries durably. Metadata with a smaller number is outdated.
    pub fn set_recovery(&self, recovery: u32) -> Result<(), OpenDirError> {
        if recovery <= self.recovery() {
            return Ok(());
        }
        self.change_properties(|properties| Properties { recovery, ..properties })
    }

    /// Another cluster whose brokers took this one for one of theirs.
    pub fn claimed_by(&self) -> Option<ClusterId> {
        self.properties.locked().claimed_by
    }

    /// Stores durably that brokers of `cluster` took this one for one of theirs.
    pub fn set_claimed_by(&self, cluster: ClusterId) -> Result<(), OpenDirError> {
        self.change_properties(|stored| Properties { claimed_by: Some(cluster), ..stored })
    }

    /// Gives the directory to a new cluster, which knows nothing of the former cluster's recoveries
    /// and addresses.
    pub fn move_to_cluster(&self, cluster: ClusterId) -> Result<(), OpenDirError> {
        self.change_properties(|mut properties| {
            properties.identity.cluster = Some(cluster);
            Properties { recovery: 0, claimed_by: None, ..properties }
        })
    }

    /// Replaces `meta.properties` durably. As with every checkpoint, the reserve provides space on
    /// a full disk, and a failure changes the directory's state.
    pub(super) fn change_properties(
        &self,
        change: impl FnOnce(Properties) -> Properties,
    ) -> Result<(), OpenDirError> {
        let stored = {
            let mut properties = self.properties.locked();
            let changed = change(properties.clone());
            let store = || changed.store(&*self.fs, &self.path);
            let stored = self.with_reserve(OpenDirError::is_full, store);
            stored.map(|()| *properties = changed)
        };
        stored.inspect_err(|error| {
            if let OpenDirError::Unusable { source, .. } = error {
                self.failed("cannot write meta.properties", source);
            }
        })
    }
}
