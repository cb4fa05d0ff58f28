//! The sizes and instructions of a node on a chip.

use crate::*;

#[test]
#[ignore = "needs a build for a Cortex-M3"]
fn a_node_uses_one_static_of_about_8_kib() -> Result<()> {
    let image = Firmware::MPS2.with("open").build()?;
    let image = Image::open(&image)?;
    let code = image.code();
    let of = |part: Part| -> u64 { code.iter().filter(|(owner, _)| owner.0 == part).map(|(_, bytes)| bytes).sum() };
    assert!(of(Part::Unknown) * 100 < image.sizes().text, "{} bytes have no owner", of(Part::Unknown));
    assert!(of(Part::Core) > of(Part::Wire) && of(Part::Drivers) > of(Part::Ring) && of(Part::Ring) > 0);
    assert!((7 << 10..10 << 10).contains(&image.symbol("MEMORY")?.1), "the report has the exact size");
    Ok(())
}
