//! Decides by its options whose file beegate has found in one of Spring's default locations.

use super::document::{Kind, Setting};
use super::names::{self, JvmName};
use super::spelling::canonical;

/// No option has a longer name.
const NAME_MAX: usize = 200;

/// Whom settings belong to. Of several signs, the greatest counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Owner {
    /// Any Spring application, such as a worker.
    #[default]
    Application,
    /// One of Camunda's servers, but perhaps not of this cluster.
    Server,
    /// The JVM gateway that beegate replaces.
    Gateway,
}

impl Owner {
    pub(super) fn of_setting(kind: Kind, Setting { name, text, .. }: &Setting) -> Self {
        match names::jvm(name) {
            Some(JvmName::Key("cluster.initial_contact_points")) if !text.is_empty() => {
                Self::Gateway
            }
            Some(_) if kind == Kind::File => Self::of_option(name),
            _ => Self::Application,
        }
    }

    /// Finds the options of a file that cannot be parsed by the indentation of its lines.
    pub(super) fn of_broken_file(text: &str) -> Self {
        let mut owner = Self::Application;
        let mut parents: Vec<(usize, String)> = Vec::new();
        for line in text.lines().filter_map(|line| line.split('#').next()) {
            // The error may be the indentation of this very line.
            if canonical(line).contains("initialcontactpoints") {
                return Self::Gateway;
            }
            let Some((key, _)) = line.split_once([':', '=']) else { continue };
            let indent = key.len() - key.trim_start().len();
            parents.retain(|(outer, _)| *outer < indent);
            let name = format!("{}.{}", parents.last().map_or("", |(_, name)| name), key.trim());
            if names::jvm(&name).is_some() {
                owner = owner.max(Self::of_option(&name));
            }
            if name.len() < NAME_MAX {
                parents.push((indent, name));
            }
        }
        owner
    }

    fn of_option(name: &str) -> Self {
        match canonical(name) {
            name if name.starts_with("zeebegateway") => Self::Gateway,
            name if name.starts_with("zeebe") || name.starts_with("camunda") => Self::Server,
            _ => Self::Application,
        }
    }
}
