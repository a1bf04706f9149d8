//! One behaviour suite for all stores, and the errors of each.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use tempfile::TempDir;
use thalweg_harness::http::{Listener, Request, Response, Server};
use thalweg_harness::s3::{BUCKET, CREDENTIALS, MockStoreFault, S3Mock};
use tokio::runtime::Handle;

use crate::store::ConditionSupport;
use crate::{
    Backend, Condition, Listed, ObjectListing, ObjectRange, SimFaults, SimStore, Store,
    StoreClient, StoreErrorKind, StoreOptions, StoreTimeouts,
};

async fn suite(store: &dyn Store) {
    let put = |key, text: &'static str, condition| store.put(key, text.into(), condition);
    assert_eq!(store.list("").await.unwrap(), ObjectListing::default());
    assert_eq!(
        store.get("a/x", ObjectRange::All).await.unwrap_err().cause,
        StoreErrorKind::Missing
    );
    for key in ["a/x", "a/sub/y", "a/b", "ab/z"] {
        put(key, "0123456789", Condition::Always).await.unwrap();
    }
    let parts = [
        (ObjectRange::All, "0123456789"),
        (ObjectRange::Range(2..5), "234"),
        (ObjectRange::Range(4..4), ""),
        (ObjectRange::Suffix(2), "89"),
        (ObjectRange::Suffix(99), "0123456789"),
    ];
    for (part, expected) in parts {
        let content = store.get("a/x", part).await.unwrap();
        assert_eq!((content.bytes, content.object_bytes), (Bytes::from(expected), 10));
    }
    for range in [8..11, 10..12, 20..30] {
        assert_eq!(
            store.get("a/x", ObjectRange::Range(range)).await.unwrap_err().cause,
            StoreErrorKind::Short
        );
    }
    let objects = ["b", "x"].map(|name| Listed { name: name.to_owned(), bytes: 10 }).to_vec();
    assert_eq!(
        store.list("a").await.unwrap(),
        ObjectListing { objects, folders: vec!["sub".to_owned()], temporary: Vec::new() }
    );
    assert_eq!(store.list("").await.unwrap().folders, ["a", "ab"]);

    let first = put("a/m", "one", Condition::Absent).await.unwrap();
    assert_eq!(
        put("a/m", "no", Condition::Absent).await.unwrap_err().cause,
        StoreErrorKind::Conflict
    );
    put("a/m", "second", Condition::Unchanged(first.clone())).await.unwrap();
    assert_eq!(
        put("a/m", "no", Condition::Unchanged(first.clone())).await.unwrap_err().cause,
        StoreErrorKind::Conflict
    );
    let read = store.get("a/m", ObjectRange::All).await.unwrap();
    assert_eq!(read.bytes, "second");
    put("a/m", "", Condition::Unchanged(read.version)).await.unwrap();
    for _ in 0..2 {
        store.delete("a/m").await.unwrap();
    }
    assert_eq!(
        put("a/m", "no", Condition::Unchanged(first)).await.unwrap_err().cause,
        StoreErrorKind::Conflict
    );
    assert_eq!(store.list("a").await.unwrap().objects.len(), 2);
    assert!(ConditionSupport::default().get(store).await.unwrap());
}

fn mocked() -> (S3Mock, TempDir, StoreOptions) {
    let mock = S3Mock::start().unwrap();
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("credentials");
    std::fs::write(&path, CREDENTIALS).unwrap();
    let options = StoreOptions {
        url: format!("s3://{BUCKET}/cluster/one"),
        endpoint: Some(mock.endpoint()),
        credentials_file: Some(path),
        ..StoreOptions::default()
    };
    (mock, folder, options)
}

#[tokio::test]
async fn simulated_store_passes_the_suite() {
    suite(&SimStore::new(1)).await;
}

#[tokio::test]
async fn folder_passes_the_suite_once_it_is_mounted() {
    let parent = TempDir::new().unwrap();
    let folder = parent.path().join("store");
    let url = format!("file://{}", folder.display());
    let store = Backend::open(&StoreOptions { url, ..StoreOptions::default() }).unwrap();
    let error = store.put("a/x", Bytes::new(), Condition::Always).await.unwrap_err();
    assert_eq!(error.cause, StoreErrorKind::NoFolder);
    std::fs::create_dir(folder).unwrap();
    suite(&store).await;
}

#[tokio::test]
async fn file_of_an_interrupted_write_is_listed_and_deleted() {
    let folder = TempDir::new().unwrap();
    let url = format!("file://{}", folder.path().display());
    let store = Backend::open(&StoreOptions { url, ..StoreOptions::default() }).unwrap();
    store.put("a/x", Bytes::new(), Condition::Always).await.unwrap();
    std::fs::write(folder.path().join("a/x#1"), "records").unwrap();
    let listing = store.list("a").await.unwrap();
    assert_eq!((listing.objects.len(), listing.temporary), (1, vec!["x#1".to_owned()]));
    store.delete("a/x#1").await.unwrap();
    assert_eq!(std::fs::read_dir(folder.path().join("a")).unwrap().count(), 1);
}

#[tokio::test]
async fn mount_point_takes_no_writes_in_place_of_the_store() {
    let parent = TempDir::new().unwrap();
    let folder = parent.path().join("store");
    let unmounted = parent.path().join("unmounted");
    std::fs::create_dir(&folder).unwrap();
    let url = format!("file://{}", folder.display());
    let store = Backend::open(&StoreOptions { url, ..StoreOptions::default() }).unwrap();
    let put = |key| store.put(key, Bytes::new(), Condition::Always);
    put("catalog/1").await.unwrap();
    assert_eq!(store.list("catalog").await.unwrap().objects.len(), 1);

    std::fs::rename(&folder, &unmounted).unwrap();
    std::fs::create_dir(&folder).unwrap();
    store.reload().unwrap();
    assert_eq!(store.list("catalog").await.unwrap(), ObjectListing::default());
    for key in ["topic/0/object", "catalog/2"] {
        assert_eq!(put(key).await.unwrap_err().cause, StoreErrorKind::NoFolder);
    }
    // The remedy for a store that is lost for good.
    std::fs::create_dir(folder.join("catalog")).unwrap();
    put("catalog/2").await.unwrap();
}

#[tokio::test]
async fn mock_of_s3_passes_the_suite() {
    let (mock, _folder, options) = mocked();
    let store = StoreClient::start(
        Arc::new(Backend::open(&options).unwrap()),
        StoreTimeouts::default(),
        None,
    )
    .unwrap();
    suite(&store).await;
    assert!(mock.keys().iter().all(|key| key.starts_with("cluster/one/")));
    for number in 0..150 {
        store.put(&format!("many/{number}"), Bytes::new(), Condition::Always).await.unwrap();
    }
    assert_eq!(store.list("many").await.unwrap().objects.len(), 150);
    assert!(mock.connections() < 10, "connections are reused");
}

#[tokio::test]
async fn strict_bucket_needs_the_proxy_its_host_name_and_encryption() {
    let (mock, _folder, options) = mocked();
    mock.set_fault(MockStoreFault::Strict);
    let options = StoreOptions {
        endpoint: Some(mock.endpoint().replace("127.0.0.1", "localhost")),
        proxy: Some(mock.endpoint()),
        bucket_in_host: true,
        encryption: Some("aws:kms".to_owned()),
        kms_key: Some("alias/logs".to_owned()),
        ..options
    };
    suite(&Backend::open(&options).unwrap()).await;
    for lacking in [
        StoreOptions { bucket_in_host: false, ..options.clone() },
        StoreOptions { encryption: None, kms_key: None, ..options.clone() },
    ] {
        let refused =
            Backend::open(&lacking).unwrap().put("x", Bytes::new(), Condition::Always).await;
        assert_eq!(refused.unwrap_err().cause, StoreErrorKind::Denied);
    }
    let folder = StoreOptions { url: "file:///store".to_owned(), ..options };
    assert_eq!(Backend::open(&folder).unwrap_err().option, "bucket_in_host");
}

#[test]
#[ignore = "needs SeaweedFS"]
fn seaweedfs_passes_the_suite() {
    let variable = |name| std::env::var(format!("THALWEG_TEST_S3_{name}")).ok();
    let Some(url) = variable("URL") else {
        // The script starts the server, and runs this test again with the variables.
        let mut script =
            std::process::Command::new(thalweg_harness::golden::folder("scripts/seaweedfs.sh"));
        script.arg(std::env::current_exe().unwrap());
        let output = script.args(["--ignored", "seaweedfs_passes_the_suite"]).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        return assert!(output.status.success() && text.contains("1 passed"), "{text}");
    };
    let endpoint = Some(variable("ENDPOINT").unwrap());
    let credentials_file = Some(variable("CREDENTIALS_FILE").unwrap().into());
    let backend =
        Backend::open(&StoreOptions { url, endpoint, credentials_file, ..StoreOptions::default() });
    let store =
        StoreClient::start(Arc::new(backend.unwrap()), StoreTimeouts::default(), None).unwrap();
    tokio::runtime::Runtime::new().unwrap().block_on(suite(&store));
}

#[tokio::test]
async fn failures_of_s3_name_their_cause() {
    let (mock, _folder, options) = mocked();
    let store = Arc::new(Backend::open(&options).unwrap());
    for (fault, cause) in [
        (MockStoreFault::Deny, StoreErrorKind::Denied),
        (MockStoreFault::Throttle, StoreErrorKind::Throttled),
        (MockStoreFault::Full, StoreErrorKind::Full),
    ] {
        mock.set_fault(fault);
        assert_eq!(store.put("x", Bytes::new(), Condition::Always).await.unwrap_err().cause, cause);
    }
    mock.set_fault(MockStoreFault::Hang);
    let timeouts = StoreTimeouts { attempt: Duration::from_millis(50), total: Duration::ZERO };
    let client = StoreClient::on(Handle::current(), store, timeouts, None);
    assert_eq!(client.list("catalog").await.unwrap_err().cause, StoreErrorKind::TimedOut);
    mock.set_fault(MockStoreFault::None);
    let other = Backend::open(&StoreOptions { url: "s3://other".to_owned(), ..options }).unwrap();
    assert_eq!(other.get("x", ObjectRange::All).await.unwrap_err().cause, StoreErrorKind::NoBucket);
}

/// A store at `url` with this credentials file, whose server answers with `respond`.
fn scripted(url: &str, credentials: &str, respond: fn(&Request) -> Response) -> (Server, Backend) {
    let server = Listener::bind().unwrap().serve(None, move |request| {
        let mut response = respond(request);
        response.headers.push(("Connection", "close".to_owned()));
        response
    });
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("credentials");
    std::fs::write(&path, credentials).unwrap();
    let options = StoreOptions {
        url: url.to_owned(),
        endpoint: Some(format!("http://{}", server.address)),
        credentials_file: Some(path),
        ..StoreOptions::default()
    };
    (server, Backend::open(&options).unwrap())
}

#[tokio::test]
async fn refused_head_request_names_its_cause() {
    let (_server, store) = scripted("s3://bucket", CREDENTIALS, |request| {
        let has_body = request.method != "HEAD";
        let body = if has_body { "<Error><Code>ExpiredToken</Code></Error>" } else { "" };
        Response::text(400, body.to_owned())
    });
    for part in [ObjectRange::Range(0..0), ObjectRange::Suffix(1), ObjectRange::All] {
        assert_eq!(store.get("x", part).await.unwrap_err().cause, StoreErrorKind::Expired);
    }
}

#[tokio::test]
async fn refused_deletion_within_a_batch_names_its_cause() {
    let credentials = "AZURE_STORAGE_ACCOUNT_NAME=account\nAZURE_STORAGE_ACCOUNT_KEY=a2V5\n";
    let (_server, store) = scripted("az://container", credentials, |request| {
        let exists = String::from_utf8_lossy(&request.body).contains("/kept");
        let (status, code) =
            if exists { (403, "AuthorizationFailure") } else { (404, "BlobNotFound") };
        let part = format!(
            "--b\r\nContent-Type: application/http\r\nContent-ID: 0\r\n\r\nHTTP/1.1 {status} X\r\n\r\n\
             <Error><Code>{code}</Code></Error>\r\n--b--\r\n"
        );
        let mut response = Response::text(202, part);
        response.headers.push(("Content-Type", "multipart/mixed; boundary=b".to_owned()));
        response
    });
    let error = store.delete("kept").await.unwrap_err();
    assert_eq!(error.cause, StoreErrorKind::Denied);
    assert_eq!(error.detail, "status 403 AuthorizationFailure");
    store.delete("missing").await.unwrap();
}

/// On NFS, another machine sees only this lock, and no lock on a folder.
#[tokio::test]
async fn replacement_waits_for_the_lock_on_its_file() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("file://{}", folder.path().display());
    let store = Backend::open(&StoreOptions { url, ..StoreOptions::default() }).unwrap();
    let first = store.put("a/x", "first".into(), Condition::Absent).await.unwrap();
    let other_writer = std::fs::File::open(folder.path().join("a/x")).unwrap();
    other_writer.lock().unwrap();
    let mut late = store.put("a/x", "late".into(), Condition::Unchanged(first));
    assert!(tokio::time::timeout(Duration::from_millis(300), &mut late).await.is_err());
    store.put("a/x", "of the other writer".into(), Condition::Always).await.unwrap();
    drop(other_writer);
    assert_eq!(late.await.unwrap_err().cause, StoreErrorKind::Conflict);
}

/// Otherwise a writer that was paused beyond its deadline would replace the next writer's object.
#[test]
fn cancelled_replacement_keeps_its_lock_until_it_ends() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("file://{}", folder.path().display());
    let store = Backend::open(&StoreOptions { url, ..StoreOptions::default() }).unwrap();
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.max_blocking_threads(1).enable_all().build().unwrap().block_on(async {
        let first = store.put("x", "first".into(), Condition::Absent).await.unwrap();
        let other_writer = std::fs::File::open(folder.path().join("x")).unwrap();
        let mut replacement = store.put("x", "second".into(), Condition::Unchanged(first));
        // Each poll queues one step behind the pause. The steps find the folder, lock the file,
        // compare the version, and write.
        let pause = || {
            let (resume, paused) = std::sync::mpsc::channel::<()>();
            tokio::task::spawn_blocking(move || paused.recv());
            resume
        };
        let queued_steps = || tokio::task::spawn_blocking(|| ());
        for _ in 0..3 {
            let resume = pause();
            assert!((&mut replacement).now_or_never().is_none());
            drop(resume);
            queued_steps().await.unwrap();
        }
        let resume = pause();
        assert!((&mut replacement).now_or_never().is_none());
        drop(replacement);
        assert!(other_writer.try_lock().is_err());
        drop(resume);
        queued_steps().await.unwrap();
        assert_eq!(std::fs::read(folder.path().join("x")).unwrap(), b"second");
        other_writer.try_lock().unwrap();
    });
}

#[tokio::test]
async fn google_compares_generations() {
    let key = r#"{"private_key":"","private_key_id":"","client_email":"","disable_oauth":true}"#;
    let (_server, store) = scripted("gs://bucket/prefix", key, |request| {
        let generation = match request.header("x-goog-if-generation-match") {
            _ if request.path != "/bucket/prefix/x" => return Response::text(400, String::new()),
            Some("0") => "7",
            Some("7") => "8",
            _ => return Response::text(412, String::new()),
        };
        let mut response = Response::text(200, String::new());
        response.headers.push(("ETag", "tag".to_owned()));
        response.headers.push(("x-goog-generation", generation.to_owned()));
        response
    });
    let put = |condition| store.put("x", Bytes::new(), condition);
    let first = put(Condition::Absent).await.unwrap();
    let second = put(Condition::Unchanged(first)).await.unwrap();
    assert_eq!(
        put(Condition::Unchanged(second)).await.unwrap_err().cause,
        StoreErrorKind::Conflict
    );
}

#[tokio::test]
async fn credentials_are_reloaded_and_never_shown() {
    let (_mock, _folder, options) = mocked();
    let write = |text| std::fs::write(options.credentials_file.as_ref().unwrap(), text).unwrap();
    write("AWS_ACCESS_KEY_ID=hidden\nAWS_SECRET_ACCESS_KEY=hidden");
    let store = Backend::open(&options).unwrap();
    let error = store.list("").await.unwrap_err();
    assert_eq!(error.cause, StoreErrorKind::Denied);
    assert!(!format!("{error} {error:?} {store:?}").contains("hidden"));
    write(CREDENTIALS);
    store.reload().unwrap();
    write("");
    assert_eq!(store.reload().unwrap_err().option, "credentials_file");
    store.list("").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn repeated_write_is_no_conflict_with_itself() {
    let store = SimStore::new(1);
    store.set_faults(SimFaults { refused: 20, unconfirmed: 30, late: 10, damaged: 0 });
    let client =
        StoreClient::on(Handle::current(), Arc::new(store.clone()), StoreTimeouts::default(), None);
    for number in 0..30 {
        client.put(&number.to_string(), "mine".into(), Condition::Absent).await.unwrap();
    }
    assert!(store.counts().gets > 0 && store.apply_late());
    assert_eq!(
        client.put("0", "other".into(), Condition::Absent).await.unwrap_err().cause,
        StoreErrorKind::Conflict
    );
}
