//! Links the example programs of `drivers/examples/chips`, and measures their flash and RAM.
//!
//! ```text
//! chips [FOLDER...]            prints the table of the README there, by default with all examples
//! chips --check [FOLDER...]    fails if a number is more than 5 % above that table
//! chips --write [FOLDER...]    puts the numbers into that table
//! ```

#[cfg(unix)]
use {
    anyhow::{Context, Result, ensure},
    quoring_boards::{Image, Sizes, setup},
    quoring_results::{ALLOWED_GROWTH, has_grown},
    std::fs,
};

#[cfg(unix)]
const EXAMPLES: &str = "drivers/examples/chips";

#[cfg(not(unix))]
fn main() -> anyhow::Result<()> {
    anyhow::bail!("this program needs Linux or another Unix")
}

#[cfg(unix)]
fn main() -> Result<()> {
    let (flags, mut names): (Vec<_>, Vec<_>) = std::env::args().skip(1).partition(|word| word.starts_with('-'));
    let flag = flags.concat();
    ensure!(["", "--check", "--write"].contains(&&*flag), "usage: chips [--check | --write] [FOLDER...]");
    if names.is_empty() {
        let folders = fs::read_dir(setup::source(EXAMPLES))?.flatten().filter(|it| it.path().join("src").exists());
        names = folders.map(|folder| folder.file_name().display().to_string()).collect();
        names.sort();
    }
    let readme = setup::source(EXAMPLES).join("README.md");
    for name in names {
        let page = fs::read_to_string(&readme)?;
        let old = page.lines().find(|line| line.starts_with(&format!("| [`{name}`]")));
        let old = old.with_context(|| format!("the README has no row for {name}"))?;
        let cells: Vec<_> = old.rsplitn(4, '|').map(str::trim).collect();
        let (old_flash, old_ram): (u64, u64) = (cells[2].parse()?, cells[1].parse()?);
        let sizes = link(&name)?;
        let new = format!("{} | {} | {} |", cells[3], sizes.flash(), sizes.ram);
        println!("{new}");
        let grows = has_grown(sizes.flash(), old_flash) || has_grown(sizes.ram, old_ram);
        ensure!(
            flag != "--check" || !grows,
            "more than {ALLOWED_GROWTH} % above the README:\n{old}\nUpdate it with `chips --write`."
        );
        if flag == "--write" {
            fs::write(&readme, page.replace(old, &new))?;
        }
    }
    Ok(())
}

#[cfg(unix)]
fn link(name: &str) -> Result<Sizes> {
    // The firmware of the tests has this folder, too, so most procedural macros are built already.
    let (folder, images) = (format!("{EXAMPLES}/{name}"), setup::built("firmware"));
    let config = fs::read_to_string(setup::source(&folder).join(".cargo/config.toml"))?;
    let target = config.lines().find_map(|line| line.strip_prefix("target = ")).context("no target")?.trim_matches('"');
    setup::run(&mut setup::cargo("build", &folder, target, &images)?)?;
    Ok(Image::open(&images.join(target).join("release").join(name))?.sizes())
}
