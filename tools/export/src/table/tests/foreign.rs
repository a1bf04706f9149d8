//! Commits to a foreign catalog.

use iceberg::spec::{
    MAIN_BRANCH, Operation, PrimitiveType, Snapshot, SnapshotReference, SnapshotRetention, Summary,
    TableMetadata, TableMetadataBuilder,
};
use thalweg_safeguards::MutexExt;

use super::fixture::{
    NAME, append, create, creation_error, next_number, next_rows, numbers, schema, tables_of,
};
use super::mock_catalog::{CommitFault, MockCatalog, SECRET};
use crate::table::{Commit, Tables};

fn tables_in(catalog: &MockCatalog, words: &[&str]) -> Tables {
    let place = ["--catalog", &catalog.url, "--catalog-namespace", "lake.topics"];
    tables_of(&[&place, words].concat()).unwrap()
}

/// Adds a snapshot with the same rows.
fn merge(builder: TableMetadataBuilder, table: &TableMetadata) -> TableMetadataBuilder {
    let parent = table.current_snapshot().unwrap();
    let snapshot = Snapshot::builder()
        .with_snapshot_id(table.next_sequence_number())
        .with_parent_snapshot_id(Some(parent.snapshot_id()))
        .with_sequence_number(table.next_sequence_number())
        .with_timestamp_ms(table.last_updated_ms())
        .with_manifest_list(parent.manifest_list())
        .with_summary(Summary { operation: Operation::Replace, ..parent.summary().clone() })
        .build();
    builder.set_branch_snapshot(snapshot, MAIN_BRANCH).unwrap()
}

fn merge_and_expire(builder: TableMetadataBuilder, table: &TableMetadata) -> TableMetadataBuilder {
    let earlier: Vec<_> = table.snapshots().map(|it| it.snapshot_id()).collect();
    merge(builder, table).remove_snapshots(&earlier)
}

#[tokio::test]
async fn namespace_and_table_are_created_and_gain_columns() {
    let catalog = MockCatalog::start().await;
    let tables = tables_in(&catalog, &[]);
    assert!(tables.names().await.unwrap().is_empty());
    assert!(tables.open(NAME).await.unwrap().is_none());
    let mut table = create(&tables).await;
    let wider = schema(&[(9, "total", PrimitiveType::Int), (1, "number", PrimitiveType::Long)]);
    let mut change = next_rows(&table, 2).await.unwrap();
    change.schema = Some(wider.clone());
    assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
    assert_eq!(table.schema().as_struct(), wider.as_struct());
    assert_eq!(tables.names().await.unwrap(), [NAME]);
    assert_eq!(numbers(&tables).await, [0, 1]);
}

#[tokio::test]
async fn append_goes_on_top_of_the_owners_merge() {
    let catalog = MockCatalog::start().await;
    let tables = tables_in(&catalog, &[]);
    let mut table = create(&tables).await;
    append(&mut table, 1).await;
    catalog.state.locked().change(merge_and_expire);
    append(&mut table, 1).await;
    catalog.state.locked().change(merge_and_expire);
    assert!(!table.refresh().await.unwrap());
    assert_eq!(numbers(&tables).await, [0, 1]);
}

#[tokio::test]
async fn rollback_is_refused_also_behind_a_later_snapshot() {
    let catalog = MockCatalog::start().await;
    let mut table = create(&tables_in(&catalog, &[])).await;
    append(&mut table, 1).await;
    let first = table.metadata().current_snapshot().unwrap().snapshot_id();
    append(&mut table, 1).await;
    let branch = SnapshotReference::new(first, SnapshotRetention::branch(None, None, None));
    catalog.state.locked().change(|builder, _| builder.set_ref(MAIN_BRANCH, branch).unwrap());
    let change = next_rows(&table, 1).await.unwrap();
    assert!(table.commit(&change).await.unwrap_err().to_string().contains("rolled back"));
    catalog.state.locked().change(merge);
    assert!(table.refresh().await.unwrap_err().to_string().contains("rolled back"));
}

#[tokio::test]
async fn second_exporter_loses_also_behind_a_merge() {
    let catalog = MockCatalog::start().await;
    let tables = tables_in(&catalog, &[]);
    let mut winner = create(&tables).await;
    let mut loser = create(&tables).await;
    append(&mut winner, 2).await;
    catalog.state.locked().change(merge_and_expire);
    let change = next_rows(&loser, 3).await.unwrap();
    assert_eq!(loser.commit(&change).await.unwrap(), Commit::Conflict);
    assert_eq!(numbers(&tables).await, [0, 1]);
}

#[tokio::test]
async fn commit_of_properties_alone_is_guarded() {
    let catalog = MockCatalog::start().await;
    let tables = tables_in(&catalog, &[]);
    let mut first = create(&tables).await;
    let mut second = create(&tables).await;
    let mut skip = first.change(Operation::Append);
    skip.properties.insert("next".to_owned(), "5".to_owned());
    assert_eq!(first.commit(&skip).await.unwrap(), Commit::Done);
    let rows = next_rows(&second, 2).await.unwrap();
    assert_eq!(second.commit(&rows).await.unwrap(), Commit::Conflict);

    append(&mut second, 2).await;
    let mut skip = first.change(Operation::Append);
    skip.properties.insert("next".to_owned(), "6".to_owned());
    assert_eq!(first.commit(&skip).await.unwrap(), Commit::Conflict);
    assert_eq!(next_number(&first), 7);
    assert_eq!(numbers(&tables).await, [5, 6]);
}

#[tokio::test]
async fn unclear_commits_count_once() {
    let catalog = MockCatalog::start().await;
    let tables = tables_in(&catalog, &[]);
    let mut table = create(&tables).await;
    catalog.state.locked().fault = Some(CommitFault::Unconfirmed);
    append(&mut table, 1).await;
    assert!(catalog.state.locked().fault.is_none());
    for lands_first in [true, false] {
        catalog.state.locked().fault = Some(CommitFault::Late);
        let change = next_rows(&table, 1).await.unwrap();
        assert!(table.commit(&change).await.unwrap_err().is_transient());
        assert!(!lands_first || catalog.state.locked().apply_late());
        catalog.state.locked().change(merge_and_expire);
        assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
        assert!(lands_first || !catalog.state.locked().apply_late());
    }
    assert_eq!(numbers(&tables).await, [0, 1, 2]);
}

#[tokio::test]
async fn column_of_the_owner_is_a_conflict() {
    let catalog = MockCatalog::start().await;
    let mut table = create(&tables_in(&catalog, &[])).await;
    let with = |name| schema(&[(1, "number", PrimitiveType::Long), (2, name, PrimitiveType::Int)]);
    let mut change = next_rows(&table, 1).await.unwrap();
    change.schema = Some(with("ours"));
    catalog.state.locked().change(|builder, _| builder.add_current_schema(with("theirs")).unwrap());
    assert_eq!(table.commit(&change).await.unwrap(), Commit::Conflict);
    assert_eq!(table.schema().as_struct(), with("theirs").as_struct());
}

#[tokio::test]
async fn other_table_or_store_is_refused() {
    let catalog = MockCatalog::start().await;
    let tables = tables_in(&catalog, &[]);
    catalog.state.locked().is_elsewhere = true;
    assert!(creation_error(&tables).await.to_string().contains("but not for the exporter"));
    let ours = ["thalweg.commit".to_owned()];
    catalog.state.locked().change(|builder, _| builder.remove_properties(&ours).unwrap());
    assert!(creation_error(&tables).await.to_string().contains("the table of another program"));
}

#[tokio::test]
async fn tokens_are_renewed_and_never_shown() {
    let catalog = MockCatalog::start().await;
    let file = catalog.folder.path().join("login");
    let with_login = |text: &str| {
        std::fs::write(&file, text).unwrap();
        tables_in(&catalog, &["--catalog-credentials-file", file.to_str().unwrap()])
    };
    catalog.state.locked().token = Some("secret-1".to_owned());
    for wrong in ["token=wrong-secret", "credential=id:wrong-secret"] {
        let error = creation_error(&with_login(wrong)).await;
        assert!(!error.is_transient() && !error.to_string().contains("secret"), "{error}");
    }
    let mut table = create(&with_login(&format!("# Ours\ncredential=id:{SECRET}\n"))).await;
    catalog.state.locked().token = Some("secret-2".to_owned());
    append(&mut table, 1).await;
    std::fs::write(&file, "token=secret-3").unwrap();
    catalog.state.locked().token = Some("secret-3".to_owned());
    append(&mut table, 1).await;

    catalog.state.locked().fault = Some(CommitFault::Forbidden);
    let change = next_rows(&table, 1).await.unwrap();
    let error = table.commit(&change).await.unwrap_err().to_string();
    assert!(error.contains("(403 Forbidden): no: Bearer TOKEN"), "{error}");
}

/// None of these options causes a request.
#[tokio::test]
async fn unsafe_options_are_refused_without_their_secrets() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("login");
    let refusal = |url: &str, login: &str| {
        std::fs::write(&file, login).unwrap();
        let words = ["--catalog", url, "--catalog-credentials-file", file.to_str().unwrap()];
        let message = tables_of(&words).err().unwrap().into_wording().to_string();
        assert!(!message.contains(SECRET), "{message}");
        message
    };
    let remote = "http://catalog.invalid";
    assert!(refusal(remote, "token=a").contains("--store-allow-cleartext"));
    assert!(tables_of(&["--catalog", remote, "--store-allow-cleartext"]).is_ok());
    assert!(refusal(&format!("http://a:{SECRET}@localhost"), "token=a").contains("no user"));
    assert!(refusal("http://localhost", SECRET).contains("line 1"));
    let login = format!("credential=a:{SECRET}\noauth2-server-uri={remote}");
    assert!(refusal("http://[::1]", &login).contains("oauth2-server-uri: http://"));
}
