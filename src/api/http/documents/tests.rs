//! Tests that run against both stores.

use std::assert_matches;

use bytes::Bytes;

use super::super::json::FromJson;
use super::document::{Content, Document, DocumentInfo, DocumentKey, StoreError};
use super::handler::{chunks, decoded};
use super::metadata::{ClientMetadata, Metadata};
use super::store::Store;
use beegate_config::{self as config, DocumentStore};
use beegate_model::DEFAULT_TENANT;

fn config(store: DocumentStore, directory: &str) -> config::Documents {
    let directory = directory.to_owned();
    config::Documents { store, directory, max_document_size: 10_000, max_total_size: 30_000 }
}

/// Runs `test` with a store of each kind.
fn with_stores<F: Future<Output = ()>>(test: impl Fn(Store) -> F) {
    let folder = tempfile::tempdir().expect("a folder");
    let inside = folder.path().join("documents");
    let path = inside.to_str().expect("a path");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    for kind in [DocumentStore::InMemory, DocumentStore::File] {
        let store = Store::open(&config(kind, path), None).expect("a store");
        runtime.block_on(test(store));
    }
    let entries = std::fs::read_dir(folder.path()).expect("readable");
    assert_eq!(entries.count(), 1, "nothing was written outside the store's directory");
}

fn metadata(text: &str) -> Metadata {
    let given = ClientMetadata::from_json(text).expect("readable");
    given.check(None, None).expect("valid")
}

fn at(id: &str) -> DocumentKey {
    DocumentKey { tenant: DEFAULT_TENANT.to_owned(), id: id.to_owned() }
}

async fn put(store: &Store, id: &str, text: &str, json: &str) -> Result<DocumentInfo, StoreError> {
    let mut draft = store.begin().await?;
    for chunk in text.as_bytes().chunks(7) {
        store.write(&mut draft, Bytes::copy_from_slice(chunk)).await?;
    }
    draft.finish().await?;
    store.commit(draft, at(id), metadata(json)).await
}

async fn content(document: Document) -> String {
    use futures::TryStreamExt;

    let bytes = match document.content {
        Content::Memory(bytes) => bytes.to_vec(),
        Content::File(file) => {
            let chunks = chunks(file, document.info.size, 5);
            let whole = chunks.try_fold(Vec::new(), |mut whole, chunk| async move {
                whole.extend_from_slice(&chunk);
                Ok(whole)
            });
            whole.await.expect("readable")
        }
    };
    String::from_utf8(bytes).expect("text")
}

#[test]
fn a_document_can_be_read_until_it_is_deleted() {
    with_stores(|store| async move {
        let long = "0123456789".repeat(900);
        for (id, text) in [("a", ""), ("../../b", "hello"), ("ü/\0", long.as_str())] {
            let stored = put(&store, id, text, r#"{"fileName":"f","x":[1, 2]}"#).await;
            let stored = stored.expect("stored");
            let read = store.read(&at(id)).await.expect("there");
            assert_eq!(read.info.hash, stored.hash);
            assert_eq!(read.info.metadata, stored.metadata);
            assert_eq!(content(read).await, text, "{id}");
            let again = put(&store, id, "other", "{}").await;
            assert_matches!(again, Err(StoreError::Exists));
            store.delete(&at(id)).await.expect("deleted");
            assert_matches!(store.read(&at(id)).await, Err(StoreError::NotFound));
            assert_matches!(store.delete(&at(id)).await, Err(StoreError::NotFound));
        }
        let hello = put(&store, "hash", "hello", "{}").await.expect("stored");
        let sha256 = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";
        assert_eq!((hello.hash.as_str(), hello.size), (sha256, 5));
    });
}

#[test]
fn expired_documents_are_hidden_and_can_be_replaced() {
    with_stores(|store| async move {
        let past = r#"{"expiresAt":"2020-01-01T00:00:00Z"}"#;
        put(&store, "a", "old", past).await.expect("stored");
        assert_matches!(store.read(&at("a")).await, Err(StoreError::NotFound));
        put(&store, "a", "new", r#"{"expiresAt":"2999-01-01T00:00:00Z"}"#).await.expect("stored");
        assert_eq!(content(store.read(&at("a")).await.expect("there")).await, "new");
        store.sweep().await.expect("swept");
        assert_eq!(content(store.read(&at("a")).await.expect("still there")).await, "new");
    });
}

#[test]
fn a_download_from_memory_keeps_the_space_of_its_deleted_document() {
    with_stores(|store| async move {
        let text = "x".repeat(9_000);
        for id in ["1", "2", "3"] {
            put(&store, id, &text, "{}").await.expect("space for three");
        }
        let download = store.read(&at("1")).await.expect("stored");
        store.delete(&at("1")).await.expect("deleted");
        if let Content::Memory(_) = download.content {
            assert_matches!(put(&store, "4", &text, "{}").await, Err(StoreError::Full(_)));
        }
        drop(download);
        put(&store, "4", &text, "{}").await.expect("freed space");
    });
}

#[test]
fn limits_are_enforced_and_deleting_frees_space() {
    with_stores(|store| async move {
        let large = "x".repeat(10_001);
        let refused = put(&store, "large", &large, "{}").await;
        assert_matches!(refused, Err(StoreError::TooLarge(10_000)));
        let half = &large[..9_000];
        for id in ["1", "2", "3"] {
            put(&store, id, half, "{}").await.expect("space for three");
        }
        let refused = put(&store, "4", half, "{}").await;
        assert_matches!(refused, Err(StoreError::Full(30_000)));
        store.sweep().await.expect("swept");
        assert_matches!(put(&store, "4", half, "{}").await, Err(StoreError::Full(_)));
        store.delete(&at("2")).await.expect("deleted");
        put(&store, "4", half, "{}").await.expect("freed space");
        // Expired documents free their space without waiting for the next sweep.
        store.delete(&at("1")).await.expect("deleted");
        let past = r#"{"expiresAt":"2020-01-01T00:00:00Z"}"#;
        put(&store, "old", half, past).await.expect("space");
        put(&store, "5", half, "{}").await.expect("space of the expired document");
        // Even empty documents use space.
        let mut count = 0;
        while put(&store, &format!("empty-{count}"), "", "{}").await.is_ok() {
            count += 1;
        }
        assert!((1..20).contains(&count), "{count} empty documents");
    });
}

#[test]
fn simultaneous_uploads_share_the_space_of_an_expired_document() {
    with_stores(|store| async move {
        let text = "x".repeat(8_000);
        let past = r#"{"expiresAt":"2020-01-01T00:00:00Z"}"#;
        for (id, json) in [("1", "{}"), ("2", "{}"), ("old", past)] {
            put(&store, id, &text, json).await.expect("space for three");
        }
        let mut first = store.begin().await.expect("a draft");
        let mut second = store.begin().await.expect("a draft");
        let chunk = Bytes::from(vec![b'x'; 4_000]);
        let both = futures::future::try_join(
            store.write(&mut first, chunk.clone()),
            store.write(&mut second, chunk),
        );
        both.await.expect("space for both");
    });
}

#[test]
fn files_outlive_their_gateway_and_are_shared() {
    let folder = tempfile::tempdir().expect("a folder");
    let config = config(DocumentStore::File, folder.path().to_str().expect("a path"));
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let one = Store::open(&config, None).expect("a store");
        let other = Store::open(&config, None).expect("a store");
        put(&one, "a", "hello", "{}").await.expect("stored");
        assert_eq!(content(other.read(&at("a")).await.expect("there")).await, "hello");
        assert_matches!(put(&other, "a", "x", "{}").await, Err(StoreError::Exists));
        drop((one, other));
        let next = Store::open(&config, None).expect("a store");
        assert_eq!(content(next.read(&at("a")).await.expect("there")).await, "hello");
        next.delete(&at("a")).await.expect("deleted");
    });
    drop(runtime);
    let left = std::fs::read_dir(folder.path()).expect("readable").count();
    assert_eq!(left, 0, "drafts and deleted documents leave nothing behind");
}

#[test]
fn tenants_are_isolated() {
    with_stores(|store| async move {
        let of = |tenant: &str| DocumentKey { tenant: tenant.to_owned(), id: "invoice".to_owned() };
        for tenant in ["a", "b", DEFAULT_TENANT] {
            let mut draft = store.begin().await.expect("space");
            let text = Bytes::from(format!("of {tenant}"));
            store.write(&mut draft, text).await.expect("written");
            draft.finish().await.expect("complete");
            store.commit(draft, of(tenant), Metadata::default()).await.expect("stored");
        }
        assert_eq!(content(store.read(&of("b")).await.expect("there")).await, "of b");
        store.delete(&of("b")).await.expect("deleted");
        assert_matches!(store.read(&of("b")).await, Err(StoreError::NotFound));
        assert_eq!(content(store.read(&of("a")).await.expect("still there")).await, "of a");
        let default = store.read(&at("invoice")).await.expect("there");
        assert_eq!(content(default).await, format!("of {DEFAULT_TENANT}"));
    });
}

/// Format 1, as gateways without tenants wrote it.
#[tokio::test]
async fn documents_without_a_tenant_field_still_open() {
    use std::os::unix::fs::PermissionsExt;

    let folder = tempfile::tempdir().expect("a folder");
    let name = "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb";
    let old = folder.path().join(name);
    std::fs::create_dir(&old).expect("created");
    let mode =
        |path: &std::path::Path| path.metadata().expect("there").permissions().mode() & 0o777;
    std::fs::set_permissions(&old, PermissionsExt::from_mode(0o755)).expect("changed");
    std::fs::write(old.join("content"), "hello").expect("written");
    let descriptor = r#"{"id":"a","size":5,"hash":"2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824","room":540,"metadata":{"content_type":"text/plain","file_name":"f.txt","expires_at":null,"more":[["x","1"]]}}"#;
    std::fs::write(old.join("metadata.json"), descriptor).expect("written");
    let config = config(DocumentStore::File, folder.path().to_str().expect("a path"));
    let store = Store::open(&config, None).expect("a store");
    let read = store.read(&at("a")).await.expect("there");
    assert_eq!(
        read.info.metadata,
        metadata(r#"{"contentType":"text/plain","fileName":"f.txt","x":1}"#)
    );
    assert_eq!(content(read).await, "hello");
    assert_eq!(mode(&old), 0o700, "others cannot read it any more");
    let theirs = DocumentKey { tenant: "a".to_owned(), id: "a".to_owned() };
    assert_matches!(store.read(&theirs).await, Err(StoreError::NotFound));
    put(&store, "new", "hello", "{}").await.expect("stored");
    for entry in std::fs::read_dir(folder.path()).expect("readable").flatten() {
        let path = entry.path();
        let is_old = entry.file_name() == name;
        assert_eq!(mode(&path), 0o700);
        assert!(
            is_old
                || (mode(&path.join("content")), mode(&path.join("metadata.json")))
                    == (0o600, 0o600)
        );
    }
}

#[tokio::test]
async fn a_full_store_rejects_without_a_scan() {
    let folder = tempfile::tempdir().expect("a folder");
    let config = config(DocumentStore::File, folder.path().to_str().expect("a path"));
    let store = Store::open(&config, None).expect("a store");
    let later = r#"{"expiresAt":"2999-01-01T00:00:00Z"}"#;
    for id in ["1", "2", "3"] {
        put(&store, id, &"x".repeat(9_000), later).await.expect("space for three");
    }
    // A scan of the directory would find it empty.
    for entry in std::fs::read_dir(folder.path()).expect("readable").flatten() {
        std::fs::remove_dir_all(entry.path()).expect("removed");
    }
    let refused = put(&store, "4", &"x".repeat(9_000), "{}").await;
    assert_matches!(refused, Err(StoreError::Full(_)));
    store.sweep().await.expect("swept");
    put(&store, "4", &"x".repeat(9_000), "{}").await.expect("space");
}

#[test]
fn ids_in_paths_are_decoded() {
    assert_eq!(decoded("a%2Fb%c3%BC").expect("text"), "a/bü");
    for wrong in ["%", "%2", "%zz", "%ff"] {
        assert!(decoded(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn the_default_store_keeps_documents_in_the_data_directory() {
    let data = tempfile::tempdir().expect("a folder");
    let open =
        || Store::open(&config(DocumentStore::Auto, ""), Some(data.path())).expect("a store");
    let first = open();
    assert!(!data.path().join("documents").exists(), "created for the first document");
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        put(&first, "invoice", "text", "{}").await.expect("stored");
        let next = open();
        assert_eq!(content(next.read(&at("invoice")).await.expect("kept")).await, "text");
        assert_eq!(next.name(), Some("in-memory"));
    });
}

#[test]
fn clearing_deletes_all_documents_and_frees_their_space() {
    with_stores(async |store| {
        let text = "x".repeat(9_000);
        for id in ["a", "b", "c"] {
            put(&store, id, &text, "{}").await.expect("stored");
        }
        assert_matches!(put(&store, "d", &text, "{}").await, Err(StoreError::Full(_)));
        store.clear().await.expect("cleared");
        assert_matches!(store.read(&at("a")).await, Err(StoreError::NotFound));
        put(&store, "d", &text, "{}").await.expect("stored");
    });
}

#[tokio::test]
async fn a_reopened_store_counts_its_documents_and_keeps_no_other_files() {
    let folder = tempfile::tempdir().expect("a folder");
    let config = config(DocumentStore::File, folder.path().to_str().expect("a path"));
    let store = Store::open(&config, None).expect("a store");
    let text = "x".repeat(9_000);
    // The last one needs the space of the expired one.
    for (id, year) in [("1", 2999), ("2", 2020), ("3", 2999), ("4", 2999)] {
        let metadata = format!(r#"{{"expiresAt":"{year}-01-01T00:00:00Z"}}"#);
        put(&store, id, &text, &metadata).await.expect("stored");
    }
    let store = Store::open(&config, None).expect("a store");
    assert_matches!(put(&store, "5", &text, "{}").await, Err(StoreError::Full(_)));
    let entries = || std::fs::read_dir(folder.path()).expect("readable").count();
    harness::eventually("only three documents remain", || entries() == 3).await;
}
