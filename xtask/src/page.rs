//! Tests the web pages in Chromium with the tours in `tests/interop/python/page`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use xtask::program;

use crate::gateway::{self, Backend, Gateway};
use crate::interop::proxies::Proxy;
use crate::interop::tours::{Target, interpreter, point, python, script, url};
use crate::{cache, run, skipped};

/// The admin token of the protected gateway. It is only used in this test and is not a secret.
const TOKEN: &str = "page-tour-token-0123456789";

/// Tests the admin page of one gateway without a token and one with, then tests the process page on
/// the second, whose broker is still empty.
pub fn run_tour() -> Result<()> {
    if skipped(browser())? {
        return Ok(());
    }
    let artifacts = artifacts()?;
    let python = python()?;
    let binary = gateway::build()?;
    let open = Gateway::start(&binary, Backend::Embedded, &[], cache()?.join("page-open.log"))?;
    let token = format!("admin.token={TOKEN}");
    let log = cache()?.join("page-guarded.log");
    // The conditions of loan.bpmn overlap, and the broker would try the last one first.
    let settings = [&token, "broker.conditions_in_file_order=true"];
    let guarded = Gateway::start(&binary, Backend::Embedded, &settings, log)?;
    let mut tour = script(&python, "page/page_tour.py");
    point(&mut tour, &Target::beegate(&open));
    tour.env("TEST_PAGE_GUARDED", url(guarded.admin))
        .env("TEST_PAGE_TOKEN", TOKEN)
        .env("TEST_ARTIFACTS", &artifacts);
    run(&mut tour)?;
    for name in [
        "page/processes_tour.py",
        "page/explanations_tour.py",
        "page/instance_tour.py",
        "page/fidelity_tour.py",
        "page/actions_tour.py",
        "page/completion_tour.py",
        "page/input_tour.py",
        "page/counts_tour.py",
        "page/statements_tour.py",
        "page/releases_tour.py",
        "page/login_tour.py",
    ] {
        let mut tour = script(&python, name);
        point(&mut tour, &Target::beegate(&guarded));
        tour.env("TEST_PAGE_TOKEN", TOKEN).env("TEST_BINARY", &binary);
        run(tour.env("TEST_ARTIFACTS", &artifacts))?;
    }
    if !skipped(program("nginx"))? {
        let (_nginx, [_, port]) = Proxy::nginx([&open, &open])?;
        let mut tour = script(&python, "page/proxy_tour.py");
        point(&mut tour, &Target::beegate(&open));
        run(tour.env("TEST_PROXY_PORT", port.to_string()).env("TEST_ARTIFACTS", &artifacts))?;
    }
    guarded.stop()?;
    open.stop()?;
    for name in ["page/trouble_tour.py", "page/map_tour.py", "page/admin_tour.py"] {
        let mut tour = script(&python, name);
        run(tour.env("TEST_BINARY", &binary).env("TEST_ARTIFACTS", &artifacts))?;
    }
    Ok(())
}

/// Runs the commands and the processes page with the searches of some releases, or of all.
pub fn run_through_relay(releases: &[String]) -> Result<()> {
    if skipped(browser())? {
        return Ok(());
    }
    let mut python = interpreter(Path::new("python3"));
    python.args(["-m", "searches"]).args(releases);
    // The commands run in a folder of their own.
    run(python
        .env("TEST_BINARY", gateway::build()?.canonicalize()?)
        .env("TEST_ARTIFACTS", artifacts()?))
}

/// Saves the images of the manual in a folder.
pub fn screenshots(folder: &Path) -> Result<()> {
    browser()?;
    let mut script = script(Path::new("python3"), "page/screenshots.py");
    run(script.env("TEST_BINARY", gateway::build()?.canonicalize()?).env("TEST_ARTIFACTS", folder))
}

/// Where screenshots go: to `TEST_ARTIFACTS`, or next to the logs in the cache.
pub fn artifacts() -> Result<PathBuf> {
    match std::env::var_os("TEST_ARTIFACTS") {
        Some(folder) => Ok(folder.into()),
        None => Ok(cache()?.join("page")),
    }
}

/// Fails if the browser or its driver is missing.
pub fn browser() -> Result<()> {
    for program in ["chromium", "chromedriver"] {
        Command::new(program).arg("--version").output().with_context(|| {
            format!("the page's tour needs {program} (Debian: chromium, chromium-driver)")
        })?;
    }
    Ok(())
}
