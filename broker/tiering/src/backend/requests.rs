//! The four requests, with the same behaviour for every kind of store.

use std::fs::{File, TryLockError};
use std::sync::{Arc, RwLock};
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, UpdateVersion};
use thalweg_safeguards::RwLockExt;

use super::bucket;
use super::failure::BackendFailure;
use super::folder::{FolderBackend, is_temporary, temporary_files};
use super::options::{Location, OpenError, StoreOptions};
use crate::store::{
    Condition, Listed, ObjectContent, ObjectListing, ObjectRange, ObjectVersion, Store, StoreError,
    StoreErrorKind, StoreFuture, StoreOperation,
};

const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// A real store. Makes one attempt without a deadline: use it through a
/// [`StoreClient`](crate::StoreClient).
pub struct Backend {
    options: StoreOptions,
    target: RwLock<Target>,
}

#[derive(Clone)]
enum Target {
    Bucket { store: Arc<dyn ObjectStore>, prefix: Path },
    Folder(Arc<FolderBackend>),
}

/// An object or a folder in a store.
struct Address {
    store: Arc<dyn ObjectStore>,
    path: Path,
    /// The top of a store that is a folder.
    root: Option<std::path::PathBuf>,
}

/// The new content of a file, with the lock on the old file. A deadline cancels a request, but not
/// the thread that writes and renames. That thread owns the content, and so keeps the lock.
struct LockedContent {
    bytes: Bytes,
    _lock: File,
}

impl AsRef<[u8]> for LockedContent {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Backend {
    /// Checks the options and reads their files, but does not use the store: a broker must start
    /// while its store is down.
    pub fn open(options: &StoreOptions) -> Result<Self, OpenError> {
        Ok(Self { options: options.clone(), target: RwLock::new(Target::open(options)?) })
    }

    /// Reads the credentials and the CAs again, and blocks meanwhile. After an error, the previous
    /// files stay in use.
    pub fn reload(&self) -> Result<(), OpenError> {
        // A folder has neither, and must keep what it knows about its mount.
        if let bucket @ Target::Bucket { .. } = Target::open(&self.options)? {
            *self.target.write_locked() = bucket;
        }
        Ok(())
    }

    /// The account of a container in Azure, which its URL lacks. Reads the credentials again.
    pub fn azure_account(&self) -> Result<String, OpenError> {
        bucket::azure_account(&self.options, &bucket::credentials(&self.options)?)
    }

    fn request<T, F>(
        &self,
        operation: StoreOperation,
        key: &str,
        run: impl FnOnce(Address) -> F + Send + 'static,
    ) -> StoreFuture<T>
    where
        F: Future<Output = Result<T, BackendFailure>> + Send,
    {
        let target = self.target.read_locked().clone();
        let key = key.to_owned();
        Box::pin(async move {
            let failed = |failure: BackendFailure| {
                StoreError::new(operation, &key, failure.cause, failure.detail)
            };
            let address = target.address(operation, &key).await.map_err(failed)?;
            run(address).await.map_err(failed)
        })
    }
}

/// Leaves out the store, whose `Debug` may show keys.
impl fmt::Debug for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backend").field("url", &self.options.url).finish_non_exhaustive()
    }
}

impl Store for Backend {
    fn put(&self, key: &str, bytes: Bytes, condition: Condition) -> StoreFuture<ObjectVersion> {
        self.request(StoreOperation::Put, key, |address| address.put(bytes, condition))
    }

    fn get(&self, key: &str, part: ObjectRange) -> StoreFuture<ObjectContent> {
        self.request(StoreOperation::Get, key, |address| address.get(part))
    }

    fn list(&self, folder: &str) -> StoreFuture<ObjectListing> {
        self.request(StoreOperation::List, folder, Address::list)
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        self.request(StoreOperation::Delete, key, Address::delete)
    }
}

impl Target {
    fn open(options: &StoreOptions) -> Result<Self, OpenError> {
        options.check_options_of_s3()?;
        Ok(match options.location()? {
            Location::Folder(root) => {
                Self::Folder(Arc::new(FolderBackend::new(root, options.skips_syncs)))
            }
            Location::Bucket { cloud, name, prefix } => {
                Self::Bucket { store: bucket::open(options, cloud, &name)?, prefix }
            }
        })
    }

    async fn address(
        self,
        operation: StoreOperation,
        key: &str,
    ) -> Result<Address, BackendFailure> {
        let parse = |key: &str| Path::parse(key).map_err(object_store::Error::from);
        match self {
            Self::Bucket { store, prefix } => {
                Ok(Address { store, path: parse(&format!("{prefix}/{key}"))?, root: None })
            }
            Self::Folder(folder) => {
                let path = parse(key)?;
                blocking(move || {
                    folder.check(operation)?;
                    let root = folder.root.clone();
                    let store = LocalFileSystem::new_with_prefix(&root)?;
                    let store = store.with_fsync(!folder.skips_syncs);
                    let store = Arc::new(store.with_automatic_cleanup(true));
                    Ok(Address { store, path, root: Some(root) })
                })
                .await
            }
        }
    }
}

impl Address {
    async fn put(
        self,
        bytes: Bytes,
        condition: Condition,
    ) -> Result<ObjectVersion, BackendFailure> {
        let is_update = matches!(condition, Condition::Unchanged(_));
        let written = match (condition, self.file()) {
            (Condition::Always, _) => self.write(bytes, PutMode::Overwrite).await,
            (Condition::Absent, _) => self.write(bytes, PutMode::Create).await,
            (Condition::Unchanged(ObjectVersion { tag, generation }), None) => {
                self.write(
                    bytes,
                    PutMode::Update(UpdateVersion { e_tag: tag, version: generation }),
                )
                .await
            }
            (Condition::Unchanged(expected), Some(path)) => {
                self.replace_file(path, bytes, expected).await
            }
        };
        written.map_err(|failure| match failure.cause {
            StoreErrorKind::Missing if is_update => {
                BackendFailure { cause: StoreErrorKind::Conflict, ..failure }
            }
            _ => self.without_object(failure),
        })
    }

    async fn write(&self, bytes: Bytes, mode: PutMode) -> Result<ObjectVersion, BackendFailure> {
        let written = self.store.put_opts(&self.path, bytes.into(), mode.into()).await?;
        Ok(ObjectVersion { tag: written.e_tag, generation: written.version })
    }

    /// A file system cannot compare and rename at once, so conditional writers exclude each other
    /// with a lock on the file that they replace. NFS shows a lock to other machines only if it is
    /// on a file that is open for writing.
    async fn replace_file(
        &self,
        path: std::path::PathBuf,
        bytes: Bytes,
        expected: ObjectVersion,
    ) -> Result<ObjectVersion, BackendFailure> {
        let lock = lock(path).await?;
        if version_of(&self.store.head(&self.path).await?) != expected {
            return Err(BackendFailure::new(StoreErrorKind::Conflict, ""));
        }
        self.write(Bytes::from_owner(LockedContent { bytes, _lock: lock }), PutMode::Overwrite)
            .await
    }

    async fn get(self, part: ObjectRange) -> Result<ObjectContent, BackendFailure> {
        let short = |meta: &ObjectMeta| {
            BackendFailure::new(StoreErrorKind::Short, format!("{} bytes", meta.size))
        };
        let range = match &part {
            ObjectRange::All => None,
            ObjectRange::Range(range) if !range.is_empty() => Some(range.clone()),
            // No store accepts an empty range, and Azure accepts no suffix.
            ObjectRange::Range(_) | ObjectRange::Suffix(_) => {
                let meta = self.head().await?;
                let range = part.within(meta.size).ok_or_else(|| short(&meta))?;
                if range.is_empty() {
                    return Ok(ObjectContent {
                        bytes: Bytes::new(),
                        object_bytes: meta.size,
                        version: version_of(&meta),
                    });
                }
                Some(range)
            }
        };
        let options = GetOptions { range: range.map(Into::into), ..GetOptions::default() };
        let response = match self.store.get_opts(&self.path, options).await {
            Ok(response) => response,
            // The library has no error of its own for a range that begins behind the end of a file.
            Err(error @ object_store::Error::Generic { .. }) if self.root.is_some() => {
                let meta = self.store.head(&self.path).await?;
                return Err(part.within(meta.size).map_or_else(|| short(&meta), |_| error.into()));
            }
            Err(error) => return Err(error.into()),
        };
        let meta = response.meta.clone();
        let range = part.within(meta.size).ok_or_else(|| short(&meta))?;
        let bytes = response.bytes().await?;
        if bytes.len() as u64 != range.end - range.start {
            return Err(BackendFailure::new(
                StoreErrorKind::Failed,
                "the response has the wrong length",
            ));
        }
        Ok(ObjectContent { bytes, object_bytes: meta.size, version: version_of(&meta) })
    }

    /// The response to HEAD has no body, and so no error code. If its status is ambiguous, a GET of
    /// one byte finds the cause.
    async fn head(&self) -> Result<ObjectMeta, BackendFailure> {
        let failure = match self.store.head(&self.path).await {
            Ok(meta) => return Ok(meta),
            Err(error) => BackendFailure::from(error),
        };
        if !matches!(
            failure.cause,
            StoreErrorKind::Rejected | StoreErrorKind::Denied | StoreErrorKind::Conflict
        ) {
            return Err(failure);
        }
        let repeated = self.store.get_range(&self.path, 0..1).await.err().map(BackendFailure::from);
        // An empty object has no first byte.
        Err(repeated.filter(|repeated| repeated.cause != StoreErrorKind::Short).unwrap_or(failure))
    }

    async fn list(self) -> Result<ObjectListing, BackendFailure> {
        // First, because a temporary file may become an object meanwhile.
        let temporary = match self.file() {
            Some(folder) => blocking(move || temporary_files(&folder)).await?,
            None => Vec::new(),
        };
        let listed = self.store.list_with_delimiter(Some(&self.path)).await;
        let listed = listed.map_err(|error| self.without_object(error.into()))?;
        let name = |path: &Path| path.filename().map(str::to_owned);
        let object = |object: &ObjectMeta| {
            Some(Listed { name: name(&object.location)?, bytes: object.size })
        };
        // Consoles create an empty object with the name of a folder.
        let objects =
            listed.objects.iter().filter(|it| it.location != self.path).filter_map(object);
        let folders = listed.common_prefixes.iter().filter_map(name).collect();
        Ok(ObjectListing { objects: objects.collect(), folders, temporary }.sorted())
    }

    async fn delete(self) -> Result<(), BackendFailure> {
        if let Some(file) = self.file().filter(|_| self.path.filename().is_some_and(is_temporary)) {
            let remove = move || match std::fs::remove_file(file) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err((&error).into()),
                _ => Ok(()),
            };
            return blocking(remove).await;
        }
        match self.store.delete(&self.path).await.map_err(BackendFailure::from) {
            Err(failure) if failure.cause != StoreErrorKind::Missing => Err(failure),
            _ => Ok(()),
        }
    }

    /// The place in the file system; `None` in a bucket.
    fn file(&self) -> Option<std::path::PathBuf> {
        self.root.as_ref().map(|root| root.join(self.path.as_ref()))
    }

    /// Corrects the failure of a request that needs no existing object.
    fn without_object(&self, failure: BackendFailure) -> BackendFailure {
        match (failure.cause, &self.root) {
            (StoreErrorKind::Missing, None) => {
                BackendFailure { cause: StoreErrorKind::NoBucket, ..failure }
            }
            // A deletion has removed an empty folder meanwhile.
            (StoreErrorKind::Missing, Some(_)) => {
                BackendFailure { cause: StoreErrorKind::Failed, ..failure }
            }
            _ => failure,
        }
    }
}

/// Polls, because the holder may be a paused process, for which no thread should wait.
async fn lock(path: std::path::PathBuf) -> Result<File, BackendFailure> {
    let failure = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => BackendFailure::new(StoreErrorKind::Missing, ""),
        _ => BackendFailure::from(&error),
    };
    loop {
        let path = path.clone();
        let attempt = move || {
            let file = File::options().write(true).open(path).map_err(failure)?;
            match file.try_lock() {
                Ok(()) => Ok(Some(file)),
                Err(TryLockError::WouldBlock) => Ok(None),
                Err(TryLockError::Error(error)) => Err(failure(error)),
            }
        };
        if let Some(file) = blocking(attempt).await? {
            return Ok(file);
        }
        tokio::time::sleep(LOCK_PAUSE).await;
    }
}

fn version_of(meta: &ObjectMeta) -> ObjectVersion {
    ObjectVersion { tag: meta.e_tag.clone(), generation: meta.version.clone() }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, BackendFailure> + Send + 'static,
) -> Result<T, BackendFailure> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|_| BackendFailure::new(StoreErrorKind::Failed, "the request was stopped"))?
}
