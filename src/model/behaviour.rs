//! What the embedded broker does differently for each `broker.camunda_version`.
//!
//! A test generates the table in docs/reference/camunda-versions.md from these rows:
//! `BEEGATE_UPDATE_DOCS=1 cargo test -p beegate-model manual`.

use super::release::Release;

macro_rules! behaviours {
    ($(#[doc = $text:literal] $name:ident: $since:ident, $without_version:literal;)*) => {
        /// Something that not every release does.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Behaviour {
            $(#[doc = $text] $name,)*
        }

        impl Behaviour {
            #[cfg(test)]
            const ALL: &[(Self, &str)] = &[$((Self::$name, $text),)*];

            /// Whether the broker does this with the chosen release, or without one.
            #[inline]
            pub fn applies(self, chosen: Option<Release>) -> bool {
                let (since, without_version) = match self {
                    $(Self::$name => (Release::$since, $without_version),)*
                };
                chosen.map_or(without_version, |release| release >= since)
            }
        }
    };
}

// Each row has the first release, and whether it applies without a version. `NEWEST` is no release.
behaviours! {
    /// beegate's extensions of FEEL and DMN
    Extensions: NEWEST, true;
    /// a boundary event needs an outgoing flow, as in patches before August 2025
    BoundaryNeedsFlow: NEWEST, true;
    /// a file needs its `targetNamespace`, and an event-based gateway its `outgoing` children
    CompleteXml: V8_6, false;
    /// a loop needs a waiting element other than a FEEL script task
    ScriptsDoNotWait: V8_6, false;
    /// a gateway evaluates its conditions from last to first
    ConditionsLastToFirst: V8_6, false;
    /// FEEL: `now()` has the zone id `GMT`
    NowHasZoneId: V8_6, false;
    /// fewer events catch an error or escalation from an interrupting event sub-process
    InterruptionEndsSearch: V8_6, false;
    /// a boundary event with the code precedes a catch-all event sub-process
    CodesBeforeCatchAll: V8_6, false;

    /// ad-hoc sub-processes
    AdHocSubProcesses: V8_7, true;
    /// `.rpa` files and linked resources
    LinkedResources: V8_7, true;
    /// FEEL: `is blank`, `partition`
    IsBlankAndPartition: V8_7, true;
    /// a gateway's condition that is no boolean raises an incident, instead of being false
    BooleanConditions: V8_7, true;
    /// a job needs retries before its incident can be resolved
    ResolutionNeedsRetries: V8_7, true;

    /// task listeners
    TaskListeners: V8_8, true;
    /// a candidate group's name becomes its id
    GroupNames: V8_8, true;
    /// input mappings without a source
    InputsWithoutSource: V8_8, true;
    /// FEEL: `fromAi`
    FromAi: V8_8, true;
    /// an ad-hoc sub-process may have a job worker, a completion condition and an output
    AdHocControl: V8_8, true;
    /// the variable `adHocSubProcessElements`
    AdHocElements: V8_8, true;
    /// migrating a token that waits at a joining gateway
    JoinMigration: V8_8, true;
    /// messages, signals, escalations, flows, data elements and embedded forms need an id
    RequiredIds: V8_8, true;
    /// an interrupting event sub-process directly in an ad-hoc sub-process is rejected
    NoAdHocInterruption: V8_8, true;
    /// a job that timed out is not pushed again
    NoPushAfterTimeout: V8_8, true;
    /// a loop needs a waiting element other than a link event
    LinksDoNotWait: V8_8, false;
    /// a loop needs a waiting element other than a business rule task that calls a decision
    DecisionsDoNotWait: V8_8, false;
    /// a process with running instances can be deleted
    DrainingDeletion: V8_8, false;
    /// evaluating an unknown decision gets 404 instead of 400
    DecisionNotFound: V8_8, false;
    /// a REST command with an unknown or newer field gets 400, if you chose the version yourself
    UnknownFieldsRejected: V8_8, false;

    /// conditional events
    ConditionalEvents: V8_9, true;
    /// migrating an active ad-hoc sub-process
    AdHocMigration: V8_9, true;
    /// migrating a job-based user task to a native one
    UserTaskConversion: V8_9, true;
    /// FEEL: `from json`, `to json`
    JsonFunctions: V8_9, true;
    /// FEEL reads a zone id in brackets, as in `Z[GMT]`
    BracketedZones: V8_9, true;
    /// ids, names, job types and file names have at most 32,768 characters
    LimitedNames: V8_9, true;
    /// the record `PROCESS_INSTANCE_CREATION CREATED` has no variables
    CreationOmitsVariables: V8_9, true;

    /// `beforeAll` and `cancel` listeners
    BeforeAllAndCancel: V8_10, true;
    /// a boundary event's correlation key sees the local variables of its activity
    BoundaryKeyInActivity: V8_10, false;
    /// a listener's own headers; ignored before
    ListenerHeaders: V8_10, true;
    /// `jobPriorityDefinition`; ignored before
    JobPriorities: V8_10, true;
    /// a call activity's `businessId`; ignored before
    CalledBusinessId: V8_10, true;
    /// an expression as a called decision's version tag; plain text before
    VersionTagExpressions: V8_10, true;
    /// FEEL: `camunda.processInstance`; null before
    InstanceContext: V8_10, true;
    /// any file as a resource
    GenericResources: V8_10, true;
    /// secrets
    Secrets: V8_10, true;
    /// agent instances
    Agents: V8_10, true;
    /// job priorities and agent definitions are validated, and public start forms are rejected
    StricterExtensions: V8_10, true;
    /// FEEL: `from base64`
    FromBase64: V8_10, true;
    /// a decision may name FEEL 1.5 as its language
    Feel15: V8_10, true;
    /// suspending or cancelling a terminating instance gets 409 instead of 404
    TerminatingConflicts: V8_10, true;
    /// searches show the job states `TIMEOUT_UPDATED` and `PRIORITY_UPDATED`
    UpdatedJobStates: V8_10, true;
    /// the record `JOB COMPLETED` has no variables
    CompletionOmitsVariables: V8_10, true;
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str =
        "| behaviour | first release with it | applies without a version |\n|---|---|---|\n";

    fn row((behaviour, text): &(Behaviour, &str)) -> String {
        let since = Release::ALL.iter().find(|release| behaviour.applies(Some(**release)));
        let since = since.map_or("none".to_owned(), Release::to_string);
        format!("|{text} | {since} | {} |", if behaviour.applies(None) { "yes" } else { "no" })
    }

    #[test]
    fn the_manual_has_the_table() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/camunda-versions.md");
        let page = std::fs::read_to_string(path).expect("the page");
        let (_, rest) = page.split_once(HEAD).expect("the table's head");
        let (written, _) = rest.split_once("\n\n").expect("the table's end");
        let rows = Vec::from_iter(Behaviour::ALL.iter().map(row)).join("\n");
        if std::env::var_os("BEEGATE_UPDATE_DOCS").is_some() {
            std::fs::write(path, page.replace(written, &rows)).expect("a writable page");
        } else {
            assert_eq!(written, rows, "run this test with BEEGATE_UPDATE_DOCS=1");
        }
    }
}
