//! The tables of the benchmarks page, and the sections that measure their rows.

pub mod broker;
mod caller;
mod calls;
pub mod compare;
mod connections;
mod cost;
pub mod growth;
mod idle;
mod latency;
pub mod polling;
mod scaling;
mod sizes;

use anyhow::Result;

use crate::run::Run;

/// A name, and a function that returns lines of Markdown.
type Section = (&'static str, fn(&Run) -> Result<Vec<String>>);

/// A table. Its name is also that of its marker in the page.
pub struct Table {
    pub name: &'static str,
    pub header: &'static str,
    pub sections: &'static [Section],
}

pub const TABLES: [Table; 9] = [
    Table { name: "polling", header: polling::HEADER, sections: &[("polling", polling::rows)] },
    Table { name: "tls", header: cost::HEADER, sections: &[("tls", calls::tls)] },
    Table {
        name: "costs",
        header: cost::HEADER,
        sections: &[
            ("hop", calls::hop),
            ("search", calls::search),
            ("instances", broker::instances),
            ("backlog", broker::backlog),
            ("memory", broker::memory),
            ("loop", broker::long_loop),
        ],
    },
    Table {
        name: "connections",
        header: cost::HEADER,
        sections: &[("connections", connections::rows)],
    },
    Table {
        name: "idle-connections",
        header: connections::MEMORY_HEADER,
        sections: &[("idle-connections", connections::memory)],
    },
    Table {
        name: "sizes",
        header: sizes::HEADER,
        sections: &[
            ("fleets", sizes::gateways::fleets),
            ("teams", sizes::gateways::teams),
            ("lookups", sizes::lookups::definitions),
            ("stored", sizes::embedded::stored),
            ("models", sizes::embedded::models),
            ("growth", growth::rows),
        ],
    },
    Table {
        name: "latency",
        header: latency::HEADER,
        sections: &[
            ("neighbours", latency::neighbours),
            ("payloads", latency::payloads),
            ("stall", latency::stall),
        ],
    },
    Table { name: "idle", header: idle::HEADER, sections: &[("idle", idle::rows)] },
    Table { name: "scaling", header: scaling::HEADER, sections: &[("scaling", scaling::rows)] },
];

/// The names of all tables and sections.
pub fn names() -> Vec<&'static str> {
    let of = |table: &Table| [table.name].into_iter().chain(table.sections.iter().map(|s| s.0));
    let mut names: Vec<_> = TABLES.iter().flat_map(of).collect();
    names.dedup();
    names
}
