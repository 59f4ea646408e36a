//! The configuration reference that the binary prints.

use crate::process::{beegate, run};

#[test]
fn the_printed_reference_is_a_valid_file_that_sets_every_key_to_its_default() {
    let folder = tempfile::tempdir().expect("a folder");
    let print = |flag| {
        let (code, output, errors) = run(beegate().current_dir(&folder).arg(flag));
        assert_eq!(code, 0, "{errors}");
        output
    };
    let values = |printed: &str| -> Vec<String> {
        printed.lines().filter_map(|line| Some(line.split_once(" # ")?.0.to_owned())).collect()
    };
    let defaults = print("--print-config");
    std::fs::write(folder.path().join("config.toml"), print("--print-defaults")).expect("writes");
    let from_file = print("--print-config");
    assert_eq!(values(&from_file), values(&defaults));
    assert_eq!(from_file.matches(" # config.toml:").count(), values(&defaults).len());
}
