//! Tests of the explanations in `beegate instances describe`.

use crate::dev_process::{Dev, Folder};

#[test]
fn a_description_explains_the_instance() {
    let (dev, folder) = (Dev::start(&[]), Folder::new());
    folder.write("loan.bpmn", include_str!("../interop/resources/page/loan.bpmn"));
    folder.write("risk.dmn", include_str!("../interop/resources/page/risk.dmn"));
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
