//! The simulated disk as a file system: operations on names, folders and locks.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, MutexGuard};

use super::super::file_system::{File, FileSystem, Space, WholeSync, too_large};
use super::content::FileContent;
use super::disk::SimDisk;
use super::file::SimFile;
use super::folder::{NodeId, SimulatedFolder};
use super::state::{FileSystemState, Inode, ROOT, error, names_of};

/// The size of a disk without a configured capacity.
const CAPACITY_BYTES: u64 = 1 << 40;

impl SimDisk {
    fn sync_everything(&self) -> io::Result<()> {
        let hook = self.running()?.plan.during_sync.clone();
        if let Some(hook) = hook {
            hook();
        }
        let mut state = self.running()?;
        if !state.meet_sync()? {
            return Err(io::Error::other("planned failure of a sync"));
        }
        for node in state.nodes.values_mut() {
            match node {
                Inode::File { content, .. } => {
                    let flight = content.begin_sync();
                    content.land(&flight);
                }
                Inode::Folder(folder) => folder.sync(),
            }
        }
        state.collect();
        Ok(())
    }

    fn opened(&self, mut state: MutexGuard<'_, FileSystemState>, node: NodeId) -> Arc<dyn File> {
        if let Some(Inode::File { opened, .. }) = state.nodes.get_mut(&node) {
            *opened += 1;
        }
        let generation = state.generation;
        drop(state);
        Arc::new(SimFile::new(self.clone(), node, generation))
    }
}

impl FileSystem for SimDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let mut state = self.running()?;
        state.meet_open(path)?;
        let (parent, name) = state.place(path)?;
        if state.folder(parent, path)?.live().contains_key(name) {
            return Err(error(io::ErrorKind::AlreadyExists, path));
        }
        state.take_inode()?;
        let content = FileContent::default();
        let node = state.add(Inode::File { content, opened: 0 });
        state.folder_mut(parent, path)?.add(name, node);
        Ok(self.opened(state, node))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let mut state = self.running()?;
        state.meet_open(path)?;
        let node = state.find(path)?;
        state.content(node)?;
        Ok(self.opened(state, node))
    }

    fn read_small(&self, path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
        let mut state = self.running()?;
        state.meet_open(path)?;
        let node = state.find(path)?;
        let bytes = state.content(node)?.live();
        if bytes.len() > bytes_max {
            return Err(too_large(path, bytes_max));
        }
        Ok(bytes.to_vec())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.running()?;
        let (parent, name) = state.place(path)?;
        let node = state.find(path)?;
        state.content(node)?;
        if state.plan.failing_removals > 0 {
            state.plan.failing_removals -= 1;
            state.stats.removals_failed += 1;
            return Err(io::Error::other("planned failure of a removal"));
        }
        state.folder_mut(parent, path)?.remove(name);
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.running()?;
        let node = state.find(from)?;
        let (parent, from_name) = state.place(from)?;
        let (to_parent, to_name) = state.place(to)?;
        if parent != to_parent {
            return Err(error(io::ErrorKind::CrossesDevices, to));
        }
        let replaced = state.folder(parent, from)?.live().get(to_name).copied();
        if replaced == Some(node) {
            return Ok(());
        }
        // No caller replaces folders, so this does not support replacing an empty one either.
        if replaced.is_some_and(|replaced| state.is_folder(replaced)) {
            return Err(error(io::ErrorKind::DirectoryNotEmpty, to));
        }
        if replaced.is_some() && state.is_folder(node) {
            return Err(error(io::ErrorKind::NotADirectory, to));
        }
        if state.plan.renames_left == Some(0) {
            state.stats.refused_as_full += 1;
            return Err(error(io::ErrorKind::StorageFull, to));
        }
        state.plan.renames_left = state.plan.renames_left.map(|left| left - 1);
        state.folder_mut(parent, from)?.rename(from_name, to_name, node);
        Ok(())
    }

    fn create_folder(&self, path: &Path) -> io::Result<()> {
        let mut state = self.running()?;
        let mut at = ROOT;
        for name in names_of(path) {
            let found = state.folder(at, path)?.live().get(name).copied();
            if let Some(node) = found {
                at = node;
            } else {
                state.take_inode()?;
                let node = state.add(Inode::Folder(SimulatedFolder::default()));
                state.folder_mut(at, path)?.add(name, node);
                at = node;
            }
        }
        state.folder(at, path)?;
        Ok(())
    }

    fn remove_folder(&self, path: &Path) -> io::Result<()> {
        let mut state = self.running()?;
        state.meet_open(path)?;
        let (parent, name) = state.place(path)?;
        let node = state.find(path)?;
        state.folder(node, path)?;
        let mut folders = vec![node];
        // Each deletion may survive a crash on its own, so the folder may exist again with half of
        // its files.
        while let Some(node) = folders.pop() {
            if let Some(Inode::Folder(folder)) = state.nodes.get_mut(&node) {
                folders.extend(folder.live().values());
                let names: Vec<_> = folder.live().keys().cloned().collect();
                for name in names {
                    folder.remove(&name);
                }
            }
        }
        state.folder_mut(parent, path)?.remove(name);
        Ok(())
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let mut state = self.running()?;
        state.meet_open(path)?;
        if state.plan.passing_lists > 0 {
            state.plan.passing_lists -= 1;
        } else if state.plan.failing_lists > 0 {
            state.plan.failing_lists -= 1;
            state.stats.lists_failed += 1;
            return Err(io::Error::other("planned failure of a list"));
        }
        let node = state.find(path)?;
        state.stats.lists += 1;
        let names = state.folder(node, path)?.live().keys();
        Ok(names.map(|name| path.join(name)).collect())
    }

    fn exists(&self, path: &Path) -> bool {
        self.running().is_ok_and(|state| state.find(path).is_ok())
    }

    fn sync_folder(&self, path: &Path) -> io::Result<()> {
        let mut state = self.running()?;
        state.meet_open(path)?;
        let node = state.find(path)?;
        state.folder(node, path)?;
        if !state.meet_sync()? {
            return Err(io::Error::other("planned failure of a folder's sync"));
        }
        state.folder_mut(node, path)?.sync();
        state.stats.folder_syncs += 1;
        state.collect();
        Ok(())
    }

    fn whole_sync(
        &self,
        _dir: &Path,
        _paths: &[PathBuf],
        _dirty_bytes_max: u64,
    ) -> Option<WholeSync> {
        let disk = self.clone();
        Some(Box::new(move || disk.sync_everything()))
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let state = self.running()?;
        state.find(path)?;
        let total = state.capacity.unwrap_or(CAPACITY_BYTES);
        let used = state.capacity.map_or(0, |_| state.used());
        let free = total.saturating_sub(used);
        Ok(Space { total, free, reserved: 0, free_inodes: state.plan.free_inodes })
    }

    fn page_cache_id(&self, _path: &Path) -> Option<String> {
        Some(format!("boot {}", self.state().stats.crashes))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        if !self.exists(path) {
            self.create(path)?;
        }
        let mut state = self.running()?;
        if !state.locks.insert(path.to_owned()) {
            return Err(error(io::ErrorKind::WouldBlock, path));
        }
        Ok(Box::new(Lock {
            disk: self.clone(),
            generation: state.generation,
            path: path.to_owned(),
        }))
    }
}

struct Lock {
    disk: SimDisk,
    generation: u64,
    path: PathBuf,
}

impl Drop for Lock {
    fn drop(&mut self) {
        let mut state = self.disk.state();
        if state.generation == self.generation {
            state.locks.remove(&self.path);
        }
    }
}
