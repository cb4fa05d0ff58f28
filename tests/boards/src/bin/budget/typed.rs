//! The costs of the feature `typed` on a Cortex-M3.

use crate::*;

pub(crate) fn rows(_: Extent) -> Result<Vec<Row>> {
    let flash = |firmware: Firmware| anyhow::Ok(Image::open(&firmware.for_cortex_m3().build()?)?.sizes().flash());
    let added = flash(Firmware::SMALL.with("typed"))? - flash(Firmware::SMALL)?;
    let mut rows = vec![Row::new("a small typed state: added flash", added)];

    let options = ["-M mps2-an385", "-semihosting-config enable=on,target=native"];
    let printed = Qemu::start(QEMU_ARM, &Firmware::TYPED_STACK.for_test()?, &options, &[])?.wait_for_output()?;
    // The image prints a figure for each replica, and the larger one counts.
    let mut largest = BTreeMap::<_, u64>::new();
    for line in printed.lines() {
        let (name, bytes) = line.split_once(": ").context("a line without a figure")?;
        let figure = largest.entry(name).or_default();
        *figure = bytes.parse::<u64>()?.max(*figure);
    }
    rows.extend(largest.into_iter().map(|(name, bytes)| Row::new(format!("a typed state of 2 kB: {name}"), bytes)));
    Ok(rows)
}
