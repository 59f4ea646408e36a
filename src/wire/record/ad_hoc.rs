//! Ad-hoc sub-processes (8.8).

use super::define::record;
use super::document::Document;

record! {
    /// An element of an ad-hoc sub-process to activate.
    pub struct ActivateElement {
        element_id: String = "elementId";
        variables: Document = "variables" or Document::empty();
    }

    /// Activation of elements of an ad-hoc sub-process.
    pub struct AdHocInstructionRecord {
        ad_hoc_sub_process_instance_key: i64 = "adHocSubProcessInstanceKey" or -1;
        activate_elements: Vec<ActivateElement> = "activateElements" or Vec::new();
        cancel_remaining_instances: bool = "cancelRemainingInstances" or false;
    }
}
