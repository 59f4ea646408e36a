//! Standard names for keys that were released under other names. Every source accepts both.

/// Each alias and the key that it sets.
pub(crate) const KEY_ALIASES: [(&str, &str); 2] = [
    ("fleet.admit_unauthenticated", "fleet.admit_unproven"),
    ("idempotency.late_response_timeout", "idempotency.patience"),
];

/// The key that a name sets.
pub(super) fn resolve(name: &str) -> &str {
    KEY_ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, key)| key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Layers};

    #[test]
    fn both_names_set_the_key_from_every_source() {
        for ((alias, key), value) in KEY_ALIASES.into_iter().zip(["true", "\"7s\""]) {
            let mut configs = Vec::new();
            for name in [alias, key] {
                let pair = |name: String| vec![(name, value.replace('"', ""))];
                let file = Some(("gate.toml".to_owned(), format!("{name} = {value}")));
                for layers in [
                    Layers { file, ..Layers::default() },
                    Layers { environment: pair(Config::variable(name)), ..Layers::default() },
                    Layers { command_line: pair(name.to_owned()), ..Layers::default() },
                ] {
                    let loaded = layers.load().expect("valid");
                    assert!(loaded.is_set(key) && loaded.warnings.is_empty(), "{layers:?}");
                    configs.push(loaded.config);
                }
            }
            configs.dedup();
            assert!(configs.len() == 1 && configs[0] != Config::defaults(), "{alias}");
        }
    }
}
