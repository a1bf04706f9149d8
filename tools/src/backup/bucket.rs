//! A backup in an object store. A store has no locks and cannot append. So conditional writes keep
//! two [runs](super::copy::Run) apart, and each line of the [journal](super::journal) is an object.
//!
//! 1. A run *claims* the next number: it adds that number to the manifest's file, if the file is
//!    still the version that it read.
//! 2. It writes only files with its number. It stops as soon as it finds a later claim.
//! 3. It stores its manifest, if the file still has its claim. So of two runs that overlap, only
//!    the later run commits.
//! 4. Only then it removes files, and never those of later runs. A later run begins with this
//!    manifest, and so needs no other file of earlier runs, however late the removal is.

use std::collections::HashSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use rustix::fs::Mode;
use thalweg_command::runtime::{Runtime, runtime};
use thalweg_operations::failure::Failure;
use thalweg_tiering::{
    Backend, Condition, ObjectContent, ObjectRange, ObjectVersion, Store, StoreClient, StoreError,
    StoreErrorKind, StoreFuture, StoreTimeouts,
};

use super::buffers::{FILE_BYTES_MAX, FileBuffer, FileBuffers};
use super::manifest::{Manifest, REPLACE_HINT, RunMarker, StoredManifest, last_run};
use super::medium::{FileError, LOST_AND_FOUND, MANIFEST_FILE, Medium, NewFile, run_of};
use super::watchdog::Watchdog;

const JOURNAL_FOLDER: &str = "journal";

/// The number of small requests that are under way at a time.
const REQUESTS_AT_ONCE: usize = 16;

/// A claim lies within these first bytes of the manifest's file.
const CLAIM_BYTES_MAX: usize = 256;

pub(super) struct Bucket {
    requests: Requests,
    /// The folder of a `file://` URL.
    path: Option<PathBuf>,
    /// The number of the last complete run when the backup was opened, or 0.
    last_run: u32,
    /// The highest number that any run had claimed by then.
    last_claim: u32,
    /// The condition for writing the claim: the manifest's file has not changed since it was
    /// opened.
    unchanged: Condition,
    own: OnceLock<OwnClaim>,
    buffers: FileBuffers,
}

struct OwnClaim {
    run: u32,
    version: ObjectVersion,
    /// The first bytes of the manifest's file with this claim.
    beginning: Bytes,
}

/// Sends requests to the store, and blocks until they end.
struct Requests {
    url: String,
    store: StoreClient,
    /// `None` unless the user has given `--timeout`. The deadlines of `store` always apply.
    watchdog: Option<Watchdog>,
    runtime: Runtime,
}

struct NewObject<'a> {
    bucket: &'a Bucket,
    name: String,
    buffer: FileBuffer,
}

impl Bucket {
    /// Opens a backup for another run, or begins a backup below an empty prefix. Writes nothing
    /// yet.
    pub(super) fn open_to_write(
        url: &str,
        backend: Backend,
        timeout: Option<Duration>,
    ) -> Result<(Self, Option<Manifest>), Failure> {
        let (bucket, manifest) = Self::open(url, backend, timeout)?;
        if bucket.path.is_some() {
            // The files hold records without their ACLs, and the keys of passwords.
            rustix::process::umask(Mode::RWXG | Mode::RWXO);
        }
        Ok((bucket, manifest))
    }

    /// Opens a complete backup. Needs no right to write.
    pub(super) fn open_to_read(url: &str, backend: Backend) -> Result<(Self, Manifest), Failure> {
        let (bucket, manifest) = Self::open(url, backend, None)?;
        let cause = match manifest {
            Some(manifest) => return Ok((bucket, manifest)),
            None if bucket.last_claim > 0 => {
                "its first run was interrupted, or has not ended yet; wait, or run `thalweg backup create` again"
            }
            None => "name the URL that `thalweg backup create` has written",
        };
        Err(Failure::failed(format!("{} has no complete backup: {cause}", bucket.requests.url)))
    }

    fn open(
        url: &str,
        backend: Backend,
        timeout: Option<Duration>,
    ) -> Result<(Self, Option<Manifest>), Failure> {
        let runtime = runtime()?;
        let handle = runtime.handle().clone();
        let backend: Arc<dyn Store> = Arc::new(backend);
        let watchdog = timeout.map(|timeout| Watchdog { store: Arc::clone(&backend), timeout });
        let mut timeouts = StoreTimeouts::default();
        timeouts.total = timeouts.total.max(timeout.unwrap_or_default());
        let store = StoreClient::on(handle, backend, timeouts, None);
        let requests =
            Requests { url: url.trim_end_matches('/').to_owned(), store, watchdog, runtime };
        let (StoredManifest { manifest, claim }, unchanged) =
            if let Some((stored, version)) = requests.read_manifest()? {
                (stored, Condition::Unchanged(version))
            } else {
                requests.check_is_empty()?;
                (StoredManifest::default(), Condition::Absent)
            };
        let path = url.strip_prefix("file://").map(PathBuf::from);
        let last_run = last_run(manifest.as_ref());
        let last_claim = claim.map_or(0, |it| it.run).max(last_run);
        let own = OnceLock::new();
        let buffers = FileBuffers::default();
        Ok((Self { requests, path, last_run, last_claim, unchanged, own, buffers }, manifest))
    }

    fn own(&self) -> &OwnClaim {
        self.own.get().expect("a run begins with its claim")
    }

    /// Fails if a later run has claimed the backup.
    fn check_claim(&self) -> Result<(), Failure> {
        let beginning = &self.own().beginning;
        match self.requests.get(MANIFEST_FILE, ObjectRange::Range(0..beginning.len() as u64)) {
            Ok(found) if found.bytes == beginning => Ok(()),
            Err(error) if error.cause != StoreErrorKind::Short => {
                Err(self.requests.failure(&error))
            }
            _ => Err(self.requests.overtaken()),
        }
    }

    fn put_manifest(&self, text: Bytes, condition: Condition) -> Result<ObjectVersion, Failure> {
        self.requests.put(MANIFEST_FILE, text, condition).map_err(|error| match error.cause {
            StoreErrorKind::Conflict => self.requests.overtaken(),
            _ => self.requests.failure(&error),
        })
    }

    fn put_file(&self, name: &str, bytes: Bytes) -> Result<(), Failure> {
        let failure = |error| self.requests.failure(&error);
        self.check_claim()?;
        match self.requests.put(name, bytes.clone(), Condition::Absent) {
            Err(error) if error.cause == StoreErrorKind::Conflict => {}
            stored => return stored.map(drop).map_err(failure),
        }
        // This run has written the file before, and has begun the copy of its partition again. A
        // later run could adopt the old file from the journal. So remove its line first, and
        // overwrite the file only if no later run has begun.
        self.requests.all([self.requests.store.delete(&journal_key(name))])?;
        self.check_claim()?;
        self.requests.put(name, bytes, Condition::Always).map(drop).map_err(failure)
    }

    /// The keys of the journal's lines whose runs are in a range.
    fn journal_keys(&self, runs: impl Fn(u32) -> bool) -> Result<Vec<String>, Failure> {
        let lines = self.requests.all([self.requests.store.list(JOURNAL_FOLDER)])?;
        let lines = lines.into_iter().flat_map(|it| it.objects).map(|it| it.name);
        let is_wanted = |name: &String| name.split('_').next().and_then(run_of).is_some_and(&runs);
        Ok(lines.filter(is_wanted).map(|name| format!("{JOURNAL_FOLDER}/{name}")).collect())
    }

    /// Readers hold no lock, so a file may be missing because a run has ended meanwhile.
    fn file_error(&self, error: &StoreError) -> FileError {
        if !matches!(error.cause, StoreErrorKind::Missing | StoreErrorKind::Short) {
            return FileError::Interrupted(self.requests.failure(error));
        }
        match self.requests.read_manifest() {
            Ok(Some((now, _))) if last_run(now.manifest.as_ref()) != self.last_run => {
                FileError::Interrupted(Failure::failed(format!(
                    "another run has updated {} meanwhile: repeat the command, and let no run end before it does",
                    self.requests.url
                )))
            }
            Ok(_) => FileError::Unusable(self.requests.failure(error)),
            Err(failure) => FileError::Interrupted(failure),
        }
    }
}

impl Medium for Bucket {
    fn shown(&self) -> String {
        self.requests.url.clone()
    }

    fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    fn file_bytes_max(&self) -> u64 {
        FILE_BYTES_MAX as u64
    }

    fn buffers_files(&self) -> bool {
        true
    }

    fn size(&self, name: &str) -> Result<u64, FileError> {
        let found = self.requests.get(name, ObjectRange::Range(0..0));
        found.map(|it| it.object_bytes).map_err(|error| self.file_error(&error))
    }

    fn read(&self, name: &str, range: Range<u64>, buffer: &mut Vec<u8>) -> Result<(), FileError> {
        let found = self.requests.get(name, ObjectRange::Range(range));
        buffer.extend_from_slice(&found.map_err(|error| self.file_error(&error))?.bytes);
        Ok(())
    }

    fn claim(&self, former: Option<&Manifest>) -> Result<Option<u32>, Failure> {
        let claim = RunMarker::new(self.last_claim.saturating_add(1));
        let text = Bytes::from(claim.encode(former));
        let beginning = Bytes::copy_from_slice(&text[..text.len().min(CLAIM_BYTES_MAX)]);
        let version = self.put_manifest(text, self.unchanged.clone())?;
        Ok(Some(self.own.get_or_init(|| OwnClaim { run: claim.run, version, beginning }).run))
    }

    fn create(&self, name: &str) -> Result<Box<dyn NewFile + '_>, Failure> {
        Ok(Box::new(NewObject { bucket: self, name: name.to_owned(), buffer: self.buffers.take() }))
    }

    fn read_journal(&self) -> Result<Vec<Vec<u8>>, Failure> {
        let keys = self.journal_keys(|run| self.last_run < run && run < self.own().run)?;
        let read = |key: &String| -> StoreFuture<Vec<u8>> {
            let found = self.requests.store.get(key, ObjectRange::All);
            Box::pin(async move {
                match found.await {
                    Err(error) if error.cause == StoreErrorKind::Missing => Ok(Vec::new()),
                    found => Ok(found?.bytes.to_vec()),
                }
            })
        };
        self.requests.all(keys.iter().map(read))
    }

    fn add_to_journal(&self, name: &str, line: String) -> Result<(), Failure> {
        let stored = self.requests.put(&journal_key(name), line.into(), Condition::Always);
        stored.map(drop).map_err(|error| self.requests.failure(&error))
    }

    /// Removes nothing, because a later run may have begun, and may use other files.
    fn trim(&self, _: &HashSet<String>, _: String) -> Result<(), Failure> {
        Ok(())
    }

    fn commit(&self, manifest: &Manifest) -> Result<(), Failure> {
        let claimed = Condition::Unchanged(self.own().version.clone());
        self.put_manifest(manifest.encode().into(), claimed).map(drop)
    }

    fn remove_unused(&self, used: &HashSet<String>) -> Result<(), Failure> {
        let store = &self.requests.store;
        let is_over = |run| run <= self.own().run;
        let top = self.requests.all([store.list("")])?.into_iter().flat_map(|it| it.folders);
        let mut folders: Vec<String> =
            top.filter(|folder| run_of(folder).is_some_and(is_over)).collect();
        let mut unused = self.journal_keys(is_over)?;
        while !folders.is_empty() {
            let listings = self.requests.all(folders.iter().map(|it| store.list(it)))?;
            for (folder, listing) in std::mem::take(&mut folders).iter().zip(listings) {
                let files =
                    listing.objects.iter().map(|object| format!("{folder}/{}", object.name));
                unused.extend(files.filter(|name| !used.contains(name)));
                folders.extend(listing.folders.iter().map(|name| format!("{folder}/{name}")));
            }
        }
        self.requests.all(unused.iter().map(|key| store.delete(key))).map(drop)
    }
}

impl NewFile for NewObject<'_> {
    fn append(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.buffer.append(bytes);
        Ok(())
    }

    fn close(self: Box<Self>) -> Result<(), Failure> {
        self.bucket.put_file(&self.name, Bytes::from_owner(self.buffer))
    }
}

impl Requests {
    fn wait<T>(&self, reply: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
        self.runtime.block_on(async {
            let Some(watchdog) = &self.watchdog else { return reply.await };
            tokio::select! {
                biased;
                result = reply => result,
                error = watchdog.outage() => Err(error),
            }
        })
    }

    fn get(&self, key: &str, part: ObjectRange) -> Result<ObjectContent, StoreError> {
        self.wait(self.store.get(key, part))
    }

    fn put(
        &self,
        key: &str,
        bytes: Bytes,
        condition: Condition,
    ) -> Result<ObjectVersion, StoreError> {
        self.wait(self.store.put(key, bytes, condition))
    }

    /// The results of several requests, in order.
    fn all<T>(&self, replies: impl IntoIterator<Item = StoreFuture<T>>) -> Result<Vec<T>, Failure> {
        let all = stream::iter(replies).buffered(REQUESTS_AT_ONCE).try_collect();
        self.wait(all).map_err(|error| self.failure(&error))
    }

    fn read_manifest(&self) -> Result<Option<(StoredManifest, ObjectVersion)>, Failure> {
        // A request for no bytes has a short deadline, so a store that hangs is noticed soon.
        let probed = self.get(MANIFEST_FILE, ObjectRange::Range(0..0));
        let found = match probed.and_then(|_| self.get(MANIFEST_FILE, ObjectRange::All)) {
            Err(error) if error.cause == StoreErrorKind::Missing => return Ok(None),
            found => found.map_err(|error| self.failure(&error))?,
        };
        let stored = StoredManifest::decode(&String::from_utf8_lossy(&found.bytes));
        let stored = stored.map_err(|failure| {
            failure.map_text(|cause| format!("{}/{MANIFEST_FILE} {cause}", self.url))
        })?;
        Ok(Some((stored, found.version)))
    }

    /// For a prefix without a manifest's file.
    fn check_is_empty(&self) -> Result<(), Failure> {
        let top = self.wait(self.store.list("")).map_err(|it| self.failure(&it))?;
        let url = &self.url;
        if top.objects.iter().any(|it| it.name == MANIFEST_FILE) {
            Err(self.overtaken())
        } else if top.folders.iter().any(|it| run_of(it).is_some()) {
            let cause = format!("the backup in {url} has lost its {MANIFEST_FILE}");
            Err(Failure::failed(cause).with_hint(REPLACE_HINT))
        } else if top.objects.is_empty() && top.folders.iter().all(|it| it == LOST_AND_FOUND) {
            Ok(())
        } else {
            Err(Failure::failed(format!(
                "{url} is neither empty nor a backup: a backup needs a prefix of its own, also beside the store of tiered topics"
            )))
        }
    }

    fn failure(&self, error: &StoreError) -> Failure {
        Failure::failed(format!("{}: {error}", self.url))
    }

    fn overtaken(&self) -> Failure {
        Failure::failed(format!(
            "another `thalweg backup create` has taken over {}, so this command has stopped: start only one run at a time",
            self.url
        ))
    }
}

/// The object with the journal's line about a file.
fn journal_key(name: &str) -> String {
    format!("{JOURNAL_FOLDER}/{}.json", name.replace('/', "_"))
}
