//! What the embedded broker does differently for each `broker.camunda_version`.
//!
//! A test generates the table in docs/reference/camunda-versions.md from these rows:
//! `TEST_UPDATE_DOCS=1 cargo test -p beegate-model manual`.

use super::release::Release;

macro_rules! behaviours {
    ($(#[doc = $text:literal] $name:ident: $since:ident;)*) => {
        /// Something that not every release does.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Behaviour {
            $(#[doc = $text] $name,)*
        }

        impl Behaviour {
            #[cfg(test)]
            const ALL: &[(Self, &str)] = &[$((Self::$name, $text),)*];

            /// Whether the broker does this when it follows a release.
            #[inline]
            pub fn applies(self, release: Release) -> bool {
                let since = match self {
                    $(Self::$name => Release::$since,)*
                };
                release >= since
            }
        }
    };
}

// Each row has the first release with the behaviour.
behaviours! {
    /// ad-hoc sub-processes
    AdHocSubProcesses: V8_7;
    /// `.rpa` files and linked resources
    LinkedResources: V8_7;
    /// FEEL: `is blank`, `partition`
    IsBlankAndPartition: V8_7;
    /// a gateway's condition that is no boolean raises an incident, instead of being false
    BooleanConditions: V8_7;

    /// task listeners
    TaskListeners: V8_8;
    /// a candidate group's name becomes its id
    GroupNames: V8_8;
    /// input mappings without a source
    InputsWithoutSource: V8_8;
    /// FEEL: `fromAi`
    FromAi: V8_8;
    /// an ad-hoc sub-process may have a job worker, a completion condition and an output
    AdHocControl: V8_8;
    /// the variable `adHocSubProcessElements`
    AdHocElements: V8_8;
    /// migrating a token that waits at a joining gateway
    JoinMigration: V8_8;
    /// messages, signals, escalations, flows, data elements and embedded forms need an id
    RequiredIds: V8_8;
    /// an interrupting event sub-process directly in an ad-hoc sub-process is rejected
    NoAdHocInterruption: V8_8;
    /// a job that timed out is not pushed again
    NoPushAfterTimeout: V8_8;
    /// a loop needs a waiting element other than a link event
    LinksDoNotWait: V8_8;
    /// a loop needs a waiting element other than a business rule task that calls a decision
    DecisionsDoNotWait: V8_8;
    /// a process with running instances can be deleted
    DrainingDeletion: V8_8;
    /// evaluating an unknown decision gets 404 instead of 400
    DecisionNotFound: V8_8;
    /// a REST command with an unknown or newer field gets 400
    UnknownFieldsRejected: V8_8;
    /// DMN checks the types `date and time`, `days and time duration` and `years and months duration`
    FeelTypeNames: V8_8;

    /// conditional events
    ConditionalEvents: V8_9;
    /// migrating an active ad-hoc sub-process
    AdHocMigration: V8_9;
    /// migrating a job-based user task to a native one
    UserTaskConversion: V8_9;
    /// FEEL: `from json`, `to json`
    JsonFunctions: V8_9;
    /// FEEL reads a zone id in brackets, as in `Z[GMT]`
    BracketedZones: V8_9;
    /// ids, names, job types and file names have at most 32,768 characters
    LimitedNames: V8_9;
    /// the record `PROCESS_INSTANCE_CREATION CREATED` has no variables
    CreationOmitsVariables: V8_9;
    /// deleting a draining process again gets 200 instead of 409
    RepeatedDeletion: V8_9;

    /// `beforeAll` and `cancel` listeners
    BeforeAllAndCancel: V8_10;
    /// a boundary event's correlation key sees the local variables of its activity
    BoundaryKeyInActivity: V8_10;
    /// a listener's own headers; ignored before
    ListenerHeaders: V8_10;
    /// `jobPriorityDefinition`; ignored before
    JobPriorities: V8_10;
    /// a call activity's `businessId`; ignored before
    CalledBusinessId: V8_10;
    /// an expression as a called decision's version tag; plain text before
    VersionTagExpressions: V8_10;
    /// FEEL: `camunda.processInstance`; null before
    InstanceContext: V8_10;
    /// any file as a resource
    GenericResources: V8_10;
    /// secrets
    Secrets: V8_10;
    /// agent instances
    Agents: V8_10;
    /// job priorities and agent definitions are validated, and public start forms are rejected
    StricterExtensions: V8_10;
    /// FEEL: `from base64`
    FromBase64: V8_10;
    /// a decision may name FEEL 1.5 as its language
    Feel15: V8_10;
    /// suspending or cancelling a terminating instance gets 409 instead of 404
    TerminatingConflicts: V8_10;
    /// searches show the job states `TIMEOUT_UPDATED` and `PRIORITY_UPDATED`
    UpdatedJobStates: V8_10;
    /// the record `JOB COMPLETED` has no variables
    CompletionOmitsVariables: V8_10;
    /// a call activity that propagates nothing keeps the child's variables as local ones
    LocalChildVariables: V8_10;
    /// a decision that several others require is evaluated and listed once
    SharedRequirements: V8_10;
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str = "| behaviour | first release with it |\n|---|---|\n";

    fn row((behaviour, text): &(Behaviour, &str)) -> String {
        let since = Release::ALL.iter().find(|release| behaviour.applies(**release));
        format!("|{text} | {} |", since.expect("a release has it"))
    }

    #[test]
    fn the_manual_has_the_table() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/camunda-versions.md");
        let page = std::fs::read_to_string(path).expect("the page");
        let (_, rest) = page.split_once(HEAD).expect("the table's head");
        let (written, _) = rest.split_once("\n\n").expect("the table's end");
        let rows = Vec::from_iter(Behaviour::ALL.iter().map(row)).join("\n");
        if std::env::var_os("TEST_UPDATE_DOCS").is_some() {
            std::fs::write(path, page.replace(written, &rows)).expect("a writable page");
        } else {
            assert_eq!(written, rows, "run this test with TEST_UPDATE_DOCS=1");
        }
    }
}
