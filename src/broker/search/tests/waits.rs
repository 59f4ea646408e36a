//! Wait states of elements.

use super::*;
use beegate_wire::record::Document;
use harness::models::{
    boundary, catch, end, message, on_condition, on_signal, on_timer, process_with, receive_task,
    signal, user_task,
};

/// The process `all`, which waits in every way at once.
pub fn model() -> String {
    let body = [
        start("s"),
        gateway("parallel", "f"),
        task("job", "work"),
        user_task("person", r#"<zeebe:taskSchedule dueDate="2027-02-01T00:00:00Z"/>"#),
        receive_task("message", "paid"),
        catch("timer", &on_timer("timeDuration", "PT1M")),
        catch("signal", &on_signal("go")),
        catch("condition", &on_condition("=x > 1")),
        boundary("late", "job", true, &on_timer("timeDuration", "PT1H")),
        end("e"),
        flows("late>e, s>f>job, f>person, f>message, f>timer, f>signal, f>condition"),
    ];
    process_with("all", &body.concat(), &(message("paid", "=order") + &signal("go")))
}

#[tokio::test]
async fn each_wait_state_is_listed_with_its_details_until_it_ends() {
    let mut fixture = Fixture::new(10);
    fixture.deploy(&model());
    let record = ProcessInstanceCreationRecord {
        bpmn_process_id: "all".to_owned(),
        variables: document("order", "o-1"),
        ..ProcessInstanceCreationRecord::default()
    };
    fixture.command(CommandKind::CreateProcessInstance, Key::NONE, record.to_bytes());
    let search = "element-instances/wait-states/search";
    let sorted = json!({"sort": [{"field": "elementId"}]});
    let waits = fixture.items(search, sorted).await;
    let mut visibility: Vec<_> =
        waits.iter().map(|it| json!([it["elementId"], it["elementType"], it["details"]])).collect();
    for (at, key) in [(1, "jobKey"), (3, "taskKey")] {
        let key = visibility[at][2].as_object_mut().unwrap().remove(key).unwrap();
        assert!(key.as_str().unwrap().parse::<i64>().is_ok(), "{key}");
    }
    let expected = json!([
        ["condition", "INTERMEDIATE_CATCH_EVENT",
         {"waitStateType": "CONDITION", "expression": "=x > 1", "events": []}],
        ["job", "SERVICE_TASK", {"waitStateType": "JOB", "jobType": "work", "jobKind": "BPMN_ELEMENT",
         "listenerEventType": null, "retries": 3}],
        ["message", "RECEIVE_TASK",
         {"waitStateType": "MESSAGE", "messageName": "paid", "correlationKey": "o-1"}],
        ["person", "USER_TASK", {"waitStateType": "USER_TASK", "dueDate": "2027-02-01T00:00:00.000Z"}],
        ["signal", "INTERMEDIATE_CATCH_EVENT", {"waitStateType": "SIGNAL", "signalName": "go"}],
        ["timer", "INTERMEDIATE_CATCH_EVENT",
         {"waitStateType": "TIMER", "dueDate": fixture.now + 60_000, "repetitions": 1}],
    ]);
    assert_eq!(json!(visibility), expected);
    assert_eq!(waits[0]["bpmnProcessId"], "all");
    assert_eq!(waits[0]["rootProcessInstanceKey"], waits[0]["processInstanceKey"]);

    // Time passes, and the variable is set.
    fixture.now += 60_000;
    fixture.engine.handle(Millis(fixture.now), Input::Tick, &mut Vec::new());
    let record = beegate_wire::record::VariableDocumentRecord {
        scope_key: waits[0]["processInstanceKey"].as_str().unwrap().parse().unwrap(),
        variables: Document::from_msgpack(b"\x81\xa1x\x05"[..].into()).unwrap(),
        ..Default::default()
    };
    fixture.command(CommandKind::SetVariables, Key::NONE, record.to_bytes());
    let timers = json!({"filter": {"waitStateType": {"$in": ["TIMER", "CONDITION"]}}});
    assert!(fixture.items(search, timers).await.is_empty());
    let path = format!("process-instances/{}/statistics/wait-states", record.scope_key);
    let counts = fixture.items(&path, Json::Null).await;
    let expected = ["job", "message", "person", "signal"]
        .map(|id| json!({"elementId": id, "waitingCount": 1}));
    assert_eq!(counts, expected);
}
