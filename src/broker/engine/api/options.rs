//! The rules of execution that are configurable.

/// All are off by default, as in Camunda.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProcessOptions {
    /// Whether input mappings are evaluated one by one, instead of as one FEEL context.
    pub ordered_inputs: bool,
    /// The same for output mappings.
    pub ordered_outputs: bool,
    /// Whether a gateway's conditions count in the order of the file, whatever the release.
    pub conditions_in_file_order: bool,
    /// Whether a process may have only one running root instance per business id.
    pub unique_business_ids: bool,
}
