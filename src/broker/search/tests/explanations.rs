//! What is explained about an instance after a modification, a migration or a suspension.

use super::*;
use beegate_wire::record::{
    ActivateInstruction, MappingInstruction, MessageRecord, ProcessInstanceMigrationRecord,
    ProcessInstanceModificationRecord, TerminateInstruction,
};
use harness::models::{
    end, gateway, message, process_with, receive_task, sub_process, throwing_end,
};

impl Fixture {
    /// A key of the newest item that matches a filter.
    async fn newest(&self, collection: &str, filter: Json, field: &str) -> Key {
        let found = self.items(&format!("{collection}/search"), json!({"filter": filter})).await;
        Key(found.last().expect("an item")[field].as_str().unwrap().parse().unwrap())
    }

    async fn instance(&self) -> Key {
        self.newest("process-instances", json!({}), "processInstanceKey").await
    }

    async fn complete(&mut self, element: &str) {
        let job = self.newest("jobs", json!({"elementId": element}), "jobKey").await;
        self.command(CommandKind::CompleteJob, job, JobRecord::default().to_bytes());
    }

    async fn move_token(&mut self, from: &str, to: Option<&str>) {
        let from = json!({"elementId": from});
        let Key(from) = self.newest("element-instances", from, "elementInstanceKey").await;
        let activate = |id: &str| ActivateInstruction {
            element_id: id.to_owned(),
            ..ActivateInstruction::default()
        };
        let instance = self.instance().await;
        let record = ProcessInstanceModificationRecord {
            process_instance_key: instance.0,
            terminate_instructions: vec![TerminateInstruction { element_instance_key: from }],
            activate_instructions: to.map(activate).into_iter().collect(),
            ..ProcessInstanceModificationRecord::default()
        };
        self.command(CommandKind::ModifyProcessInstance, instance, record.to_bytes());
    }

    async fn migrate_at(&mut self, element: &str) {
        let target = self.newest("process-definitions", json!({}), "processDefinitionKey").await;
        let instance = self.instance().await;
        let record = ProcessInstanceMigrationRecord {
            process_instance_key: instance.0,
            target_process_definition_key: target.0,
            mapping_instructions: vec![MappingInstruction {
                source_element_id: element.to_owned(),
                target_element_id: element.to_owned(),
            }],
        };
        self.command(CommandKind::MigrateProcessInstance, instance, record.to_bytes());
    }

    /// The elements whose jobs the test case completes, or why there is none.
    async fn test_case(&self) -> String {
        let path = format!("process-instances/{}/test-case", self.instance().await);
        let file: Json = match self.query(&path, Json::Null).await {
            ApiResponse::JsonText(file) => serde_json::from_str(&file).unwrap(),
            ApiResponse::Problem(409, _, detail) => {
                return detail.split_once(": ").unwrap().1.to_owned();
            }
            other => panic!("{other:?}"),
        };
        let instructions = file["testCases"][0]["instructions"].as_array().unwrap().iter();
        Vec::from_iter(instructions.filter_map(|it| it["jobSelector"]["elementId"].as_str()))
            .join(" ")
    }

    fn publish_payment(&mut self) {
        let message = MessageRecord {
            name: "payment".to_owned(),
            correlation_key: "o-1".to_owned(),
            ..MessageRecord::default()
        };
        self.command(CommandKind::PublishMessage, Key::NONE, message.to_bytes());
    }

    async fn last_reason(&self) -> Json {
        self.items("published-messages/search", json!({})).await.pop().unwrap()["reason"].take()
    }
}

/// A model with the tasks `a` and `b`, and further elements.
fn two_tasks(paths: &str, more: &str) -> String {
    let body = [&start("s"), &task("a", "a"), &task("b", "b"), more, &flows(paths)];
    process("order", &body.concat())
}

fn started(model: &str) -> Fixture {
    let mut fixture = Fixture::new(10);
    fixture.deploy(model);
    fixture.create("o-1");
    fixture
}

#[tokio::test]
async fn a_token_that_was_moved_back_prevents_a_test_case_unless_it_only_restarted_its_element() {
    let mut fixture = started(&two_tasks("s>a>b", ""));
    fixture.move_token("a", Some("a")).await;
    fixture.complete("a").await;
    fixture.complete("b").await;
    assert_eq!(fixture.test_case().await, "a b");

    fixture.create("o-2");
    fixture.complete("a").await;
    fixture.move_token("b", Some("a")).await;
    fixture.complete("a").await;
    fixture.complete("b").await;
    assert_eq!(fixture.test_case().await, "a token was put on 'a' without a sequence flow");
}

#[tokio::test]
async fn a_terminated_element_prevents_a_test_case_unless_the_model_terminated_it() {
    let fork = gateway("parallel", "f");
    let mut fixture = started(&two_tasks("s>f>a, f>b", &fork));
    fixture.move_token("b", None).await;
    fixture.complete("a").await;
    assert_eq!(fixture.test_case().await, "a token was removed from 'b'");

    let terminate = throwing_end("e", "<bpmn:terminateEventDefinition/>");
    let mut fixture = started(&two_tasks("s>f>a>e, f>b", &(fork + &terminate)));
    fixture.complete("a").await;
    assert_eq!(fixture.test_case().await, "a");
}

#[tokio::test]
async fn a_loop_becomes_a_test_case() {
    let count = loop_step("count", "if n = null then 1 else n + 1", "n");
    let more = [count, choice("again", "b"), when("again", "a", "=n = 1")].concat();
    let mut fixture = started(&two_tasks("s>a>count>again>b", &more));
    for element in ["a", "a", "b"] {
        fixture.complete(element).await;
    }
    assert_eq!(fixture.test_case().await, "a a b");
}

#[tokio::test]
async fn a_migration_prevents_a_test_case_unless_only_the_start_came_before() {
    let mut fixture = started(&two_tasks("s>a>b", ""));
    fixture.complete("a").await;
    fixture.deploy(&two_tasks("s>a>b>e", &end("e")));
    fixture.migrate_at("b").await;
    fixture.complete("b").await;
    assert_eq!(fixture.test_case().await, "it was migrated after 'a'; run it again");

    fixture.create("o-2");
    fixture.deploy(&two_tasks("s>a>b>done", &end("done")));
    fixture.migrate_at("a").await;
    fixture.complete("a").await;
    fixture.complete("b").await;
    assert_eq!(fixture.test_case().await, "a b");
}

#[tokio::test]
async fn a_sub_process_without_a_step_before_a_migration_allows_a_test_case() {
    let inner = sub_process("sub", &[start("in"), end("out"), flows("in>out")].concat());
    let mut fixture = started(&two_tasks("s>sub>a>b", &inner));
    fixture.deploy(&two_tasks("s>sub>a>b>e", &(inner + &end("e"))));
    fixture.migrate_at("a").await;
    fixture.complete("a").await;
    fixture.complete("b").await;
    assert_eq!(fixture.test_case().await, "a b");
}

#[tokio::test]
async fn a_gateway_before_a_migration_prevents_a_test_case_only_if_it_is_gone() {
    let with_gateway = |id: &str, more: &str| {
        two_tasks(&format!("s>{id}>a>b"), &(gateway("exclusive", id) + more))
    };
    for (id, expected) in [("g", "a b"), ("other", "it was migrated after 'g'; run it again")] {
        let mut fixture = started(&with_gateway("g", ""));
        fixture.deploy(&with_gateway(id, &(end("e") + &flows("b>e"))));
        fixture.migrate_at("a").await;
        fixture.complete("a").await;
        fixture.complete("b").await;
        assert_eq!(fixture.test_case().await, expected);
    }
}

#[tokio::test]
async fn a_suspension_is_the_reason_of_a_missed_message_only_if_the_instance_waited() {
    let body = [start("s"), receive_task("paid", "payment"), task("a", "a"), flows("s>paid>a")];
    let model = process_with("order", &body.concat(), &message("payment", "=order"));
    let mut fixture = started(&model);
    let instance = fixture.instance().await;
    let record = ProcessInstanceRecord::default().to_bytes();
    fixture.command(CommandKind::SuspendProcessInstance, instance, record.clone());
    fixture.publish_payment();
    assert_eq!(fixture.last_reason().await, "SUSPENDED");
    fixture.command(CommandKind::ResumeProcessInstance, instance, record.clone());
    assert_eq!(fixture.last_reason().await, "NOT_ACCEPTED");

    // The subscription is resumed in the next tick.
    fixture.engine.handle(Millis(fixture.now), Input::Tick, &mut Vec::new());
    fixture.publish_payment();
    assert_eq!(fixture.last_reason().await, Json::Null);
    fixture.command(CommandKind::SuspendProcessInstance, instance, record);
    fixture.publish_payment();
    assert_eq!(fixture.last_reason().await, "TOO_LATE");
}
