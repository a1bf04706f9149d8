//! The places that take a table, and the paths in them.

use thalweg_operations::Failure;
use thalweg_tiering::{SimConditions, SimStore};
use thalweg_verdicts::table::export;

use super::fixture::{NAME, POINTER, append, create, creation_error, simulated, tables_of};
use crate::table::Tables;
use crate::table::folder::store_url;

#[tokio::test]
async fn prefix_in_use_is_refused_before_any_write() {
    let cases = [
        ("manifest.json", "it has a backup"),
        ("catalog/00001", "it is the store of tiered topics"),
        ("metadata/v1.metadata.json", "it is one table"),
        ("orders/manifest.json", "it has other files"),
        ("orders/catalog/00001", "it has other files"),
        ("orders/data/part-0.parquet", "it has other files"),
        ("orders/metadata/v1.metadata.json", "it has other files"),
        (POINTER, "it has the table of another program"),
    ];
    for (key, cause) in cases {
        let store = SimStore::new(0);
        store.set_object(key, Some("1".into()));
        let error = creation_error(&simulated(&store)).await;
        assert!(error.to_string().contains(cause), "{key}: {error}");
        assert_eq!(Failure::from(error).codes(), [export::FOREIGN_PREFIX.name].into());
        assert_eq!(store.counts().puts, 0);
    }
}

#[tokio::test]
async fn store_without_conditions_is_refused() {
    for conditions in [SimConditions::Ignored, SimConditions::Rejected] {
        let store = SimStore::new(0);
        store.set_conditions(conditions);
        let failure = Failure::from(creation_error(&simulated(&store)).await);
        assert_eq!(failure.codes(), [export::NO_CONDITIONS.name].into());
        assert!(store.keys().is_empty());
    }
}

#[tokio::test]
async fn only_an_empty_table_may_lack_its_pointer() {
    let store = SimStore::new(0);
    let tables = simulated(&store);
    create(&tables).await;
    store.set_object(POINTER, None);
    let mut table = create(&tables).await;
    append(&mut table, 1).await;
    store.set_object(POINTER, None);
    assert!(creation_error(&tables).await.to_string().contains("has lost its"));
    assert!(table.refresh().await.unwrap_err().to_string().contains("was deleted"));
}

#[tokio::test]
async fn moved_or_damaged_table_is_refused() {
    let store = SimStore::new(0);
    create(&simulated(&store)).await;
    let moved = Tables::on(std::sync::Arc::new(store.clone()), "s3://other");
    let error = moved.open(NAME).await.err().unwrap().to_string();
    assert!(error.contains("was written as s3://lake/topics/orders"), "{error}");
    let metadata = &store.keys()[0];
    store.set_object(metadata, Some("{".into()));
    assert!(creation_error(&simulated(&store)).await.to_string().contains("is damaged"));
    store.set_object(metadata, None);
    assert!(creation_error(&simulated(&store)).await.is_missing());
}

#[tokio::test]
async fn paths_have_the_forms_that_readers_open() {
    let folder = tempfile::tempdir().unwrap();
    let keys = folder.path().join("keys");
    let text = "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n\
        AZURE_STORAGE_ACCOUNT_NAME=firm\nAZURE_STORAGE_ACCOUNT_KEY=a2V5";
    std::fs::write(&keys, text).unwrap();
    let shown = |url| {
        let store = ["--store-endpoint", "http://127.0.0.1:1", "--store-credentials-file"];
        let words = [&["--to", url][..], &store, &[keys.to_str().unwrap()]].concat();
        tables_of(&words).ok().map(|tables| tables.shown())
    };
    assert_eq!(shown("file:///srv/my lake/").unwrap(), "file:///srv/my lake");
    assert_eq!(shown("s3://lake").unwrap(), "s3://lake");
    assert_eq!(shown("az://lake/a").unwrap(), "abfss://lake@firm.dfs.core.windows.net/a");
    assert_eq!(shown("file:///srv/my%20lake"), None);
    assert_eq!(shown("s3://lake/a/../b"), None);
}

#[test]
fn locations_of_catalogs_name_their_store() {
    let cases = [
        ("/srv/a:b", "file:///srv/a:b"),
        ("file:/srv/lake", "file:///srv/lake"),
        ("s3a://lake/a", "s3://lake/a"),
        ("gs://lake/a", "gs://lake/a"),
        ("abfss://lake@firm.dfs.core.windows.net/a", "az://lake/a"),
    ];
    for (location, url) in cases {
        assert_eq!(store_url(location), url);
    }
}
