//! Tests of the explanations in `beegate instances describe`.

use harness::models::{collecting, repeated, script_task, user_task};

use crate::dev_process::{Dev, Folder, assert_has, loan, model, one_step};

#[test]
fn a_description_explains_the_instance() {
    let dev = Dev::start(&[]);
    let folder = Folder::new();
    loan().iter().for_each(|(name, content)| drop(folder.write(name, content)));
    dev.ok(&format!("deploy {}", folder.path()));
    let key = dev.ok(r#"start loan --variables {"loanId":"l-1","amount":200}"#);
    dev.ok("publish withdrawm --key l-1 --ttl 0s");
    let describe = format!("instances describe {}", key.trim());
    let text = dev.ok(&describe);
    for expected in [
        "  to large, not taken: amuont = 1000 is false\n    there is no variable amuont; did you mean amount?\n",
        "  to offer, taken: risk = \"low\" is true\n    risk = \"low\"\n",
        "  to refused, not taken: the default flow\n",
        "decision risk returned \"low\"\n  Amount = 200\n  rule 2 (low) matched\n",
        "No deployed process has a message named 'withdrawm'. Did you mean 'withdrawn'?",
        "loanId    CreateProcessInstance  \"l-1\"",
    ] {
        assert!(text.contains(expected), "{expected:?} is not in:\n{text}");
    }
    assert_eq!(dev.json(&describe)["explanation"]["gateways"]["items"][0]["elementId"], "route");
}

#[test]
fn nulls_from_scripts_and_mappings_are_explained() {
    let task = r#"<zeebe:script expression="=amuont * rate" resultVariable="fee"/><zeebe:ioMapping>
        <zeebe:input source="=2" target="rate"/><zeebe:input source="=order.totl" target="a.b"/>
        <zeebe:input source="=null" target="meant"/>
        <zeebe:input source="=if absent = null then 0 else 1" target="handled"/>
        <zeebe:output source="={x: rtae}" target="out"/></zeebe:ioMapping>"#;
    let (dev, _folder) = Dev::with(&[("p.bpmn", model("p", "scriptTask", task))]);
    let key = dev.instance("p", r#"{"amount":5,"order":{"total":1}}"#);
    let text = dev.ok(&format!("instances describe {key}"));
    for expected in [
        "step set a.b to null with order.totl\n      order = {\"total\":1}\n",
        "step set fee to null with amuont * rate\n",
        "there is no variable amuont; did you mean amount?\n      rate = 2\n",
        "step set out to {\"x\":null} with {x: rtae}\n      there is no variable rtae; did you mean rate?",
    ] {
        assert_has(&text, expected);
    }
    assert_eq!(text.matches("step set ").count(), 3, "{text}");
    assert!(!text.contains("NO_VARIABLE_FOUND"), "{text}");
}

#[test]
fn an_object_that_a_loop_misses_in_a_list_is_reported() {
    let open = "ordered[not(list contains(shipped, item))]";
    let each = collecting(open, true, "results", "item in shipped");
    let step = repeated(&script_task("step", "item", "result"), &each);
    let (dev, folder) = Dev::with(&[("p.bpmn", one_step("p", &step))]);
    let variables = r#"{"ordered":[{"s":1}],"shipped":[{"s":1}]}"#;
    let text = dev.ok(&format!("run {}/p.bpmn --variables {variables}", folder.path()));
    assert_has(&text, &format!(r#"step set a property to [{{"s":1}}] with {open}"#));
    assert_has(&text, "step set a property to false with item in shipped");
    assert_has(&text, "Write 'some y in list satisfies y = x'");
    let log = dev.process.err.until("item in shipped");
    assert_has(&log, &format!(r#"event=object_not_found process="p" expression="{open}""#));
}

#[test]
fn a_due_date_after_9999_names_the_limit() {
    let date = "=date and time(&quot;9999-12-31T00:00:00Z&quot;) + duration(&quot;P1D&quot;)";
    let step = user_task("step", &format!(r#"<zeebe:taskSchedule dueDate="{date}"/>"#));
    let (dev, _folder) = Dev::with(&[("p.bpmn", one_step("p", &step))]);
    let text = dev.ok(&format!("instances describe {}", dev.instance("p", "{}")));
    assert_has(&text, "to be a date up to the year 9999, but was '10000-01-01");
}
