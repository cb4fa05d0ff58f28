//! The QEMU plugin in `tests/boards/plugin`, which counts instructions and simulates power cuts.
//! Its documentation describes its options and its report.

use crate::*;

/// The marker that an image executes after each applied entry.
pub const APPLIED: u8 = 0x51;

/// The files of the plugin for one run of a board.
#[derive(Debug)]
pub struct Probe(TempDir);

/// What the plugin has seen.
#[derive(Default, Debug)]
pub struct Report {
    /// The markers in the order of their execution, each with the number of instructions before it.
    pub markers: Vec<(u8, u64)>,
    /// The lengths of runs of stores to consecutive words of the window.
    pub runs: Vec<u64>,
    /// The address and the number of instructions of each block.
    pub blocks: Vec<(u64, u64)>,
    /// The numbers of the blocks in the order of their execution.
    pub trace: Vec<u32>,
}

impl Probe {
    pub fn new() -> Result<Self> {
        Ok(Self(tempfile::tempdir()?))
    }

    /// Returns the option of QEMU that loads the plugin. Each of `options` begins with a comma.
    pub fn option(&self, options: &str) -> String {
        static PLUGIN: LazyLock<PathBuf> = LazyLock::new(|| build().expect("the plugin can be built"));
        let (plugin, folder) = (PLUGIN.display(), self.0.path().display());
        let trace = if options.contains(",to=") { format!(",trace={folder}/trace") } else { String::new() };
        format!("-plugin file={plugin},out={folder}/report{trace}{options}")
    }

    /// Reads the report after QEMU has quit normally.
    pub fn report(&self) -> Result<Report> {
        let trace = fs::read(self.0.path().join("trace")).unwrap_or_default();
        let trace = trace.as_chunks().0.iter().map(|number| u32::from_le_bytes(*number)).collect();
        let mut report = Report { trace, ..Report::default() };
        let hexadecimal = |word| u64::from_str_radix(word, 16);
        for line in fs::read_to_string(self.0.path().join("report")).context("there is no report")?.lines() {
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["marker", hint, total] => report.markers.push((hexadecimal(hint)?.try_into()?, total.parse()?)),
                ["run", stores] => report.runs.push(stores.parse()?),
                ["block", address, length] => report.blocks.push((hexadecimal(address)?, length.parse()?)),
                _ => bail!("the report has the line `{line}`"),
            }
        }
        Ok(report)
    }
}

fn build() -> Result<PathBuf> {
    // Use a separate folder: cargo may hold the lock of the one in which it built this program.
    let folder = setup::built("probe");
    let host = setup::run(Command::new("rustc").args(["--print", "host-tuple"]))?;
    setup::run(setup::cargo("build", "tests/boards/plugin", host.trim(), &folder)?.arg("--locked"))?;
    Ok(folder.join(host.trim()).join("release/libquoring_probe.so"))
}
