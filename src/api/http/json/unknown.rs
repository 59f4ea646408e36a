//! The fields of a request body that its endpoint does not have.

/// How many fields of one request are noted, and how many characters of a name. Clients choose both.
const FIELDS_MAX: usize = 8;
const NAME_MAX: usize = 64;

/// An unknown field.
#[derive(Debug)]
pub(in crate::http) struct UnknownField {
    /// Its name, after those of the fields that contain it: `result.deny`.
    pub(in crate::http) path: String,
    /// The fields that its object has.
    known: Vec<&'static str>,
}

impl UnknownField {
    /// The field that the client may have meant.
    pub(in crate::http) fn similar(&self) -> Option<String> {
        beegate_model::text::similar(self.path.rsplit('.').next()?, self.known.iter().copied())
            .map(str::to_owned)
    }
}

/// The unknown fields of a value.
#[derive(Debug, Default)]
pub(in crate::http) struct Unknown(pub(in crate::http) Vec<UnknownField>);

impl Unknown {
    /// Adds a field that is not among the `known` ones.
    pub(in crate::http) fn add(
        &mut self,
        name: &str,
        known: impl IntoIterator<Item = &'static str>,
    ) {
        if self.0.len() < FIELDS_MAX {
            let path = name.chars().take(NAME_MAX).collect();
            self.0.push(UnknownField { path, known: known.into_iter().collect() });
        }
    }

    /// Takes over those of a nested value, whose path is `prefix`.
    pub(in crate::http) fn take_from(&mut self, nested: &mut Self, prefix: &str) {
        for mut field in nested.0.drain(..).take(FIELDS_MAX - self.0.len()) {
            if !prefix.is_empty() {
                field.path.insert(0, '.');
                field.path.insert_str(0, prefix);
            }
            self.0.push(field);
        }
    }
}
