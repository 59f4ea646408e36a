//! The names that pip and npm have for the platform of a Rust target.

/// A platform that releases are built for.
pub struct Platform {
    /// Node's `process.platform` and `process.arch`.
    pub in_node: &'static str,
    /// The platform tags of a wheel, separated by dots and sorted, as in its file name.
    pub wheel_tags: &'static str,
}

impl Platform {
    /// The platform of a target triple.
    pub fn of(target: &str) -> Option<Self> {
        // A static binary suits both C libraries. The versions of macOS are the oldest that Rust
        // builds for.
        let (in_node, wheel_tags) = match target {
            "x86_64-unknown-linux-musl" => {
                ("linux-x64", "manylinux_2_17_x86_64.musllinux_1_1_x86_64")
            }
            "aarch64-unknown-linux-musl" => {
                ("linux-arm64", "manylinux_2_17_aarch64.musllinux_1_1_aarch64")
            }
            "x86_64-apple-darwin" => ("darwin-x64", "macosx_10_12_x86_64"),
            "aarch64-apple-darwin" => ("darwin-arm64", "macosx_11_0_arm64"),
            "x86_64-pc-windows-gnu" => ("win32-x64", "win_amd64"),
            _ => return None,
        };
        Some(Self { in_node, wheel_tags })
    }

    /// The file name of the binary.
    pub fn program(&self) -> &'static str {
        if self.in_node.starts_with("win32") { "beegate.exe" } else { "beegate" }
    }
}
