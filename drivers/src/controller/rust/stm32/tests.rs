mod clocks;
mod messages;
mod pins;
mod timed;

use std::vec::Vec;

use super::banks::*;
use super::*;
use crate::controller::{FlashTiming, IdMask};
use crate::transport::can::{ExtendedId, Id, StandardId};

const G0: u8 = 0;
const G4: u8 = 1;
const H7: u8 = 2;

const PROGRAM: Range<u32> = 0x0800_0000..0x0802_8000;

/// A chip with these registers. All others read as 0.
#[derive(Clone, Copy)]
struct Fixed<const FAMILY: u8, const HAS_SEPARATE_BANK: bool = false>(&'static [(u32, u32)]);

impl<const FAMILY: u8, const HAS_SEPARATE_BANK: bool> Stm32Chip for Fixed<FAMILY, HAS_SEPARATE_BANK> {
    const FAMILY: Stm32Family = [Stm32Family::G0, Stm32Family::G4, Stm32Family::H7][FAMILY as usize];
    const FLASH: FlashTiming = Self::FAMILY.flash_timing(HAS_SEPARATE_BANK);

    fn get(self, address: u32) -> u32 {
        self.0.iter().find(|(at, _)| *at == address).map_or(0, |(_, value)| *value)
    }

    fn put(self, _: u32, _: u32) {}

    fn barrier(self) {}
}

fn select<C: Stm32Chip>(chip: C, address: u32) -> Option<u32> {
    Banks::of(chip).unwrap().select(C::FAMILY, address)
}

fn refusal(chip: impl Stm32Chip, log: Range<u32>) -> &'static str {
    refusal_with(chip, log, PROGRAM)
}

fn refusal_with(chip: impl Stm32Chip, log: Range<u32>, program: Range<u32>) -> &'static str {
    Stm32Flash::new(chip, log, &program).err().unwrap_or("none")
}

#[test]
fn an_erase_of_a_g0_names_the_physical_bank() {
    let one = Fixed::<G0>(&[(FLASH_KIB, 256), (OPTR, G0_NSWAP_BANK)]);
    let two = Fixed::<G0>(&[(FLASH_KIB, 256), (OPTR, G0_DUAL_BANK | G0_NSWAP_BANK)]);
    let swapped = Fixed::<G0>(&[(FLASH_KIB, 256), (OPTR, G0_DUAL_BANK)]);
    assert_eq!(select(one, 0x0803_A000), Some(116 << 3));
    assert_eq!(select(two, 0x0803_A000), Some(1 << 13 | (256 + 52) << 3));
    assert_eq!(select(swapped, 0x0803_A000), Some(52 << 3));
    assert_eq!(select(swapped, 0x0800_0800), Some(1 << 13 | 257 << 3));
}

#[test]
fn a_small_g474_has_a_gap_between_its_banks() {
    let chip = Fixed::<G4>(&[(FLASH_KIB, 256), (OPTR, G4_DBANK), (G4_IDCODE, G47X_G48X)]);
    assert_eq!(select(chip, 0x0802_0000), None);
    assert_eq!(select(chip, 0x0804_0800), Some(1 << 11 | 1 << 3));
    let swapped = Fixed::<G4>(&[(FLASH_KIB, 512), (OPTR, G4_DBANK), (G4_IDCODE, G47X_G48X), (G4_MEMRMP, G4_FB_MODE)]);
    assert_eq!(select(swapped, 0x0804_0800), Some(1 << 3));
}

#[test]
fn a_log_in_a_wrong_place_is_refused() {
    let g0 = Fixed::<G0>(&[(FLASH_KIB, 256)]);
    assert_eq!(refusal(g0, 0x0802_8000..0x0804_0000), "none");
    assert!(refusal(g0, 0x0802_7800..0x0804_0000).contains("overlaps"));
    assert!(refusal(g0, 0x0803_A000..0x0804_0800).contains("outside"));
    let g4 = Fixed::<G4>(&[(FLASH_KIB, 512), (G4_IDCODE, G47X_G48X)]);
    assert!(refusal(g4, 0x0807_0000..0x0808_0000).contains("DBANK"));
    let h7 = Fixed::<H7>(&[(H7_FLASH_KIB, 2048), (H7_IDCODE, H74X_H75X)]);
    assert_eq!(refusal(h7, 0x0810_0000..0x0820_0000), "none");
    assert!(refusal(h7, 0x0804_0000..0x0810_0000).contains("would stall"));
    assert!(refusal(Fixed::<H7>(&[(H7_FLASH_KIB, 1024)]), 0x0804_0000..0x0810_0000).contains("second flash bank"));
}

/// The second bank of these chips starts at 0x0804_0000.
fn check_separate_bank(chip: impl Stm32Chip) {
    let (first, second) = (0x0803_0000..0x0804_0000, 0x0807_0000..0x0808_0000);
    assert_eq!(refusal_with(chip, second.clone(), 0x0800_0000..0x0804_0000), "none");
    assert!(refusal_with(chip, second, 0x0800_0000..0x0804_0001).contains("would stall"));
    assert_eq!(refusal_with(chip, first.clone(), 0x0804_0000..0x0808_0000), "none");
    assert!(refusal(chip, first).contains("would stall"));
    assert_eq!(refusal(chip, 0x0804_0000..0x0804_3000), "none");
    assert!(refusal(chip, 0x0803_F800..0x0804_3000).contains("both flash banks"));
}

#[test]
fn a_separate_bank_contains_the_whole_log_and_no_code() {
    check_separate_bank(Fixed::<G0, true>(&[(FLASH_KIB, 512), (OPTR, G0_NSWAP_BANK)]));
    check_separate_bank(Fixed::<G4, true>(&[(FLASH_KIB, 512), (OPTR, G4_DBANK), (G4_IDCODE, G47X_G48X)]));
}

#[test]
fn swapped_banks_are_separate_at_the_same_addresses() {
    check_separate_bank(Fixed::<G0, true>(&[(FLASH_KIB, 512)]));
    let g4 = &[(FLASH_KIB, 512), (OPTR, G4_DBANK), (G4_IDCODE, G47X_G48X), (G4_MEMRMP, G4_FB_MODE)];
    check_separate_bank(Fixed::<G4, true>(g4));
}

#[test]
fn a_separate_bank_needs_two_banks() {
    let (log, small) = (0x0803_A000..0x0804_0000, 0x0800_0000..0x0802_0000);
    let two = Fixed::<G0, true>(&[(FLASH_KIB, 256), (OPTR, G0_DUAL_BANK)]);
    assert_eq!(refusal_with(two, log.clone(), small.clone()), "none");
    assert!(refusal(two, log.clone()).contains("would stall"));
    assert!(refusal_with(Fixed::<G0, true>(&[(FLASH_KIB, 256)]), log.clone(), small.clone()).contains("one bank"));
    let g491 = Fixed::<G4, true>(&[(FLASH_KIB, 512), (OPTR, G4_DBANK), (G4_IDCODE, 0x479)]);
    assert!(refusal_with(g491, log, small).contains("one bank"));
}

#[test]
fn only_a_shared_bank_adds_an_erase_to_the_latency_of_withdrawal() {
    assert_eq!(Tim2::<Fixed<G0, false>>::LATENCY.0, 45_000);
    assert_eq!(Tim2::<Fixed<G4, false>>::LATENCY.0, 29_500);
    assert_eq!(Tim2::<Fixed<G4, true>>::LATENCY.0, 3000);
    assert_eq!(Tim2::<Fixed<H7, false>>::LATENCY.0, 3000);
}

/// Returns the slots as the hardware would store them: whether extended, the id and the mask.
fn slots_for(filters: &[IdMask]) -> Vec<(bool, u32, u32)> {
    let mut slots = std::collections::BTreeMap::new();
    assign_fifos(&mut core::iter::empty(), &mut filters.iter().copied(), |slot, is_extended, id, mask, _| {
        assert!((1..if is_extended { 8 } else { 28 }).contains(&slot));
        slots.insert((is_extended, slot), (is_extended, id, mask));
    });
    slots.into_values().collect()
}

fn standard(id: u16, mask: u32) -> IdMask {
    IdMask { id: Id::Standard(StandardId::new(id).unwrap()), mask }
}

#[test]
fn each_filter_gets_a_slot_with_its_mask() {
    assert_eq!(
        slots_for(&[standard(0x182, 0x7FF), standard(0x6C0, 0x7F0)]),
        [(false, 0x182, 0x7FF), (false, 0x6C0, 0x7F0)]
    );
}

#[test]
fn commands_get_fifo_0_however_many_they_are_and_other_frames_fifo_1() {
    let extended = |raw| IdMask { id: Id::Extended(ExtendedId::new(raw).unwrap()), mask: 0x1FFF_FFFF };
    for (commands, others) in (0..12).flat_map(|commands| (0..12).map(move |others| (commands, others))) {
        let (commands, others) = (0x100..0x100 + commands, 0x200..0x200 + others);
        let mut slots = [None; 8];
        assign_fifos(
            &mut commands.clone().map(extended),
            &mut others.clone().map(extended),
            |slot, _, id, mask, fifo| {
                slots[usize::from(slot)] = Some((id, mask, fifo));
            },
        );
        let fifo_of = |raw| slots.iter().flatten().find(|(id, mask, _)| (id ^ raw) & mask == 0).map(|slot| slot.2);
        assert!(slots[0].is_none() && commands.map(fifo_of).all(|fifo| fifo == Some(0)));
        assert!(others.map(fifo_of).all(|fifo| fifo == Some(1)));
    }
}

#[test]
fn with_too_many_filters_the_last_slot_accepts_all() {
    let extended = |raw| IdMask { id: Id::Extended(ExtendedId::new(raw).unwrap()), mask: 0x1FFF_FFFF };
    assert_eq!(slots_for(&(1..=7).map(extended).collect::<Vec<_>>()).last(), Some(&(true, 7, 0x1FFF_FFFF)));
    assert_eq!(slots_for(&(1..=8).map(extended).collect::<Vec<_>>()).last(), Some(&(true, 0, 0)));
    assert_eq!(slots_for(&(1..=40).map(|id| standard(id, 0x7FF)).collect::<Vec<_>>()).last(), Some(&(false, 0, 0)));
}
