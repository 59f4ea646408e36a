//! Resources that are not plain UTF-8.

use std::path::Path;

use rusqlite::Connection;

use super::persistence::broker_in;
use super::process::send_to;
use beegate_model::CommandKind;
use beegate_wire::record::{Binary, DeploymentRecord, DeploymentResource, Record as _};

const TABLES: [&str; 2] = ["process-definitions", "decision-requirements"];

/// A process and a decision that declare this encoding.
fn models(encoding: &str) -> [String; 2] {
    let process = r#"<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
        targetNamespace="t"><process id="p" name="Prüfung" isExecutable="true">
        <startEvent id="s"/></process></definitions>"#;
    let decision = r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="g"
        name="Größe" namespace="t"><decision id="d" name="d">
        <literalExpression><text>1</text></literalExpression></decision></definitions>"#;
    [process, decision].map(|xml| format!(r#"<?xml version="1.0" encoding="{encoding}"?>{xml}"#))
}

fn indexed(dir: &Path) -> [String; 2] {
    let database = Connection::open(dir.join("search.db")).unwrap();
    TABLES.map(|table| {
        let sql = format!("SELECT xml FROM \"{table}\"");
        database.query_row(&sql, [], |row| row.get(0)).unwrap()
    })
}

#[tokio::test]
async fn a_model_is_indexed_as_utf8_even_if_an_earlier_release_has_garbled_it() {
    let latin = models("ISO-8859-1").map(|xml| Vec::from_iter(xml.chars().map(|c| c as u8)));
    let utf16 = models("UTF-16").map(|xml| {
        Vec::from_iter(format!("\u{feff}{xml}").encode_utf16().flat_map(u16::to_le_bytes))
    });
    for files in [latin, utf16] {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker_in(dir.path()).unwrap();
        let resources = ["p.xml", "d.dmn"].iter().zip(&files).map(|(name, content)| {
            let resource = Binary(content.clone().into());
            DeploymentResource { resource_name: (*name).to_owned(), resource }
        });
        let deployment = DeploymentRecord { resources: resources.collect(), ..Default::default() };
        send_to(&broker, 1, CommandKind::Deploy, -1, deployment.to_bytes()).await;
        broker.stop();
        assert_eq!(indexed(dir.path()), models("UTF-8"));

        for (table, content) in TABLES.iter().zip(&files) {
            let database = Connection::open(dir.path().join("search.db")).unwrap();
            let sql = format!("UPDATE \"{table}\" SET xml = ?");
            assert_eq!(database.execute(&sql, [String::from_utf8_lossy(content)]), Ok(1));
            drop(database);
            broker_in(dir.path()).unwrap().stop();
            assert_eq!(indexed(dir.path()), models("UTF-8"), "{table}");
        }
    }
}

#[tokio::test]
async fn forms_and_scripts_may_have_a_byte_order_mark() {
    let json = r#"{"id": "prüfung"}"#;
    let marked = format!("\u{feff}{json}");
    let utf16 = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes));
    for content in [marked.into_bytes(), utf16] {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker_in(dir.path()).unwrap();
        let resources = ["f.form", "s.rpa"].map(|name| {
            let resource = Binary(content.clone().into());
            DeploymentResource { resource_name: name.to_owned(), resource }
        });
        let deployment = DeploymentRecord { resources: resources.into(), ..Default::default() };
        send_to(&broker, 1, CommandKind::Deploy, -1, deployment.to_bytes()).await;
        broker.stop();
        let database = Connection::open(dir.path().join("search.db")).unwrap();
        let text = |sql| database.query_row(sql, [], |row| row.get::<_, String>(0)).unwrap();
        assert_eq!(text("SELECT schema FROM forms"), json);
        assert_eq!(text("SELECT resourceId FROM resources"), "prüfung");
    }
}
