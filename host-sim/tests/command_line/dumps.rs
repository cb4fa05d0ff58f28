//! Tests of `quoring inspect` and `quoring recover` with dumps as people and their tools make them.

use std::fs;
use std::num::NonZeroU32;

use quoring::store::LogStore;
use quoring::store::file::{FileLog, FileSize};
use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring_core::{LogIndex, NodeSet, Recovered, Term, WitnessRecord, WitnessVote};
use quoring_kit::node_id;
use quoring_ring::{DEFAULT_CRC32C, Kind};
use serde_json::{Value, json};

use super::common::{self, *};

const PAGE: usize = 1024;
const FLASH: Geometry = geometry(4, PAGE as u32, 6);
const SIZE: usize = 8 * PAGE;
/// The unique id of the chip.
const BOARD: NonZeroU32 = NonZeroU32::new(0xB0A2D).unwrap();
/// The address of the flash in files with addresses.
const BASE: u32 = 0x9000_F000;
/// The number of entries after which the log has wrapped around twice.
const WRAPPED: u64 = 200;

/// The address and the bytes of a record of a file.
type Piece<'b> = (u32, &'b [u8]);

/// Reads the log in a store, and claims it for the chip.
fn start(store: &mut impl LogStore) -> Recovered {
    let recovered = common::start(store);
    store.claim(BOARD).unwrap();
    recovered
}

/// Writes the entries up to `last`, with a snapshot after every 50.
fn fill<S: LogStore>(mut store: S, last: u64) -> S {
    start(&mut store);
    append(&mut store, [FIRST.records(CLUSTER, DEFAULT_CRC32C).to_vec()]);
    for index in 2..=last {
        append(&mut store, [record(Kind::Command, 3, index, 0, &[index as u8; 32])]);
        if index % 50 == 0 {
            save(&mut store, index, b"state");
            store.purge(LogIndex(index));
        }
        maintain(&mut store);
    }
    store
}

/// Returns the log of a node with the entries up to `last`.
fn filled(node: usize, geometry: Geometry, last: u64) -> Log {
    fill(log_of(node, MockFlash::new(geometry), 128), last)
}

/// Returns the flash of node 2.
fn flash(last: u64) -> Vec<u8> {
    filled(2, FLASH, last).medium().image().to_vec()
}

/// Checks that node 2 starts from this flash as the only voter, with one more entry after `last`.
fn check_continues(image: &[u8], last: u64) {
    let recovered = start(&mut log_of(2, MockFlash::from_image(FLASH, image), 128));
    assert_eq!((recovered.last, recovered.members().voters), (LogIndex(last + 1), NodeSet::from_bits(0b100)));
}

fn firmware(length: usize) -> Vec<u8> {
    quoring_kit::Random::new(1).bytes(length)
}

/// Returns one short setting, followed by erased bytes.
fn settings(length: usize) -> Vec<u8> {
    [&b"wifi=plant7"[..], &vec![0xFF; length - 11]].concat()
}

fn pieces(bytes: &[u8], size: usize) -> Vec<Piece<'_>> {
    (BASE..).step_by(size).zip(bytes.chunks(size)).collect()
}

fn line(mark: &str, bytes: &[u8], checksum: fn(u8) -> u8) -> String {
    let sum = checksum(bytes.iter().fold(0, |sum, byte| sum.wrapping_add(*byte)));
    format!("{mark}{}{sum:02X}\n", bytes.iter().map(|byte| format!("{byte:02X}")).collect::<String>())
}

pub(crate) fn intel_hex(pieces: &[Piece<'_>]) -> String {
    let lines = pieces.iter().map(|(address, data)| {
        let [a, b, c, d] = address.to_be_bytes();
        line(":", &[2, 0, 0, 4, a, b], u8::wrapping_neg)
            + &line(":", &[&[data.len() as u8, c, d, 0], *data].concat(), u8::wrapping_neg)
    });
    lines.collect::<String>() + ":00000001FF\n"
}

fn srec(pieces: &[Piece<'_>]) -> String {
    let bytes = |(address, data): &Piece<'_>| [&[data.len() as u8 + 5][..], &address.to_be_bytes(), data].concat();
    pieces.iter().map(|piece| line("S3", &bytes(piece), |sum| !sum)).collect::<String>() + "S70500000000FA\n"
}

fn words(numbers: &[u32]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn uf2(pieces: &[Piece<'_>]) -> Vec<u8> {
    let blocks = (0..).zip(pieces).flat_map(|(number, (address, data))| {
        let (size, count) = (data.len() as u32, pieces.len() as u32);
        let header = words(&[0x0A32_4655, 0x9E5D_5157, 0x2000, *address, size, number, count, 0xE48B_FF56]);
        [header, data.to_vec(), vec![0; 476 - data.len()], words(&[0x0AB1_6F30])].concat()
    });
    blocks.collect()
}

/// Returns an ELF file of 32 bits with one segment, whose virtual address is another one.
fn elf(bytes: &[u8]) -> Vec<u8> {
    let header = words(&[0x464C_457F, 0x0001_0101, 0, 0, 0x0028_0002, 1, 0, 52, 0, 0, 0x0020_0034, 1, 0]);
    let segment = words(&[1, 84, 0x2000_0000, BASE, bytes.len() as u32, bytes.len() as u32, 4, 4]);
    [&header, &segment, bytes].concat()
}

/// Returns an ELF object of 32 bits with one section and no segment.
fn elf_object(bytes: &[u8]) -> Vec<u8> {
    let size = bytes.len() as u32;
    let header = words(&[0x464C_457F, 0x0001_0101, 0, 0, 1, 1, 0, 0, 52 + size, 0, 52, 0x0028_0000, 2]);
    [&header, bytes, &[0; 40], &words(&[0, 1, 3, BASE, 52, size, 0, 0, 1, 0])].concat()
}

/// Returns these options, with `--format` for a dump that one of the functions above has written.
fn with_format(dump: &[u8], options: &str) -> String {
    let format = match dump {
        _ if options.contains("--format") => "",
        [b':', ..] => "--format hex",
        [b'S' | b's', b'0' | b'3', ..] => "--format srec",
        [b'U', b'F', b'2', ..] => "--format uf2",
        _ => "",
    };
    format!("{format} {options}")
}

fn inspect(dump: impl AsRef<[u8]>, options: &str) -> Value {
    common::inspect(&dump, &with_format(dump.as_ref(), options))
}

/// Continues the log of node 2 in a file with this name. Returns its bytes and the output.
fn recover(dump: impl AsRef<[u8]>, name: &str, options: &str) -> Result<(Vec<u8>, String), String> {
    let options = with_format(dump.as_ref(), options);
    write("dump", dump);
    let ended = recover_with_tag(format!("dump --voters 2 --output {name} {options}"));
    let Ok(changed) = fs::read(path(name)) else { return Err(ended.refused("").messages) };
    fs::remove_file(path(name)).unwrap();
    Ok((changed, ended.text(0)))
}

/// Checks that a dump has the same records and state as this flash. Returns the report.
#[track_caller]
fn check_same(flash: &[u8], dump: impl AsRef<[u8]>, options: &str) -> Value {
    let (expected, report) = (inspect(flash, ""), inspect(dump, options));
    assert_eq!(expected["can_start"], true, "{}", expected["result"]);
    for key in ["result", "state", "pages", "snapshots"] {
        assert_eq!(report[key], expected[key], "{key}");
    }
    report
}

/// Checks that both commands refuse a dump with these words, and do not advise to erase anything.
#[track_caller]
fn check_refused(dump: impl AsRef<[u8]>, options: &str, words: &str) {
    let options = &with_format(dump.as_ref(), options);
    let refusal = recover(dump, "new", options).unwrap_err();
    for text in [quoring(format!("inspect dump {options}")).text(1).lines().last().unwrap(), &refusal] {
        contains(text, words);
        assert!(["erase ", "empty log", "empty folder"].iter().all(|advice| !text.contains(advice)), "{text}");
    }
}

#[test]
fn one_log_dumped_in_ten_ways_has_the_same_entries_or_names_what_is_missing() {
    for last in [40, WRAPPED] {
        let log = flash(last);
        let chip = [firmware(4096), log.clone()].concat();
        let address = i64::from(BASE) + 4096;
        for (dump, offset) in [
            (log.clone(), 0),
            ([settings(16 << 10), log.clone()].concat(), 16 << 10),
            ([vec![0xFF; 1 << 20], log.clone()].concat(), 1 << 20),
            ([firmware(30_001), log.clone(), firmware(5000)].concat(), 30_001),
            (uf2(&pieces(&chip, 256)), address),
            (intel_hex(&pieces(&chip, 16)).into(), address),
            (srec(&pieces(&chip, 32)).into(), address),
            (elf(&chip), address),
            (log.repeat(2), 0),
        ] {
            let report = check_same(&log, dump, "");
            has(&report, json!({ "state": { "last": last }, "medium": { "offset": offset } }));
        }
        // Which part is missing is not certain without the offset, because free pages have no
        // header.
        check_refused(&log[..SIZE / 2], "", "a part of the log is missing: ");
        check_refused(&log[..SIZE / 2], "--offset 0", "a part of the log is missing: the image ends at byte 4096 of ");
    }
}

#[test]
fn the_flash_that_a_c_board_of_0_1_1_stored_is_found_in_each_kind_of_dump() {
    let log = include_bytes!("../../../tests/compat/0.1.1/stored/c-flash/node-0/image");
    let chip = [&firmware(6144)[..], log].concat();
    let mut written = pieces(&chip, 16);
    written.retain(|(_, bytes)| *bytes != [0xFF; 16]);
    for (dump, options) in [
        (chip.clone(), ""),
        (intel_hex(&pieces(&chip, 16)).into(), ""),
        (intel_hex(&pieces(&chip, 16)).into(), "--offset 0x90010800"),
        (intel_hex(&written).into(), "--gaps-erased"),
        (srec(&pieces(&chip, 16)).into(), ""),
        (uf2(&pieces(&chip, 256)), ""),
        (elf(&chip), ""),
        ([&log[..4096], &[0xFF; 4096], &log[4096..]].concat(), "--page 2k --sectors 0,2k,8k,10k,12k,14k,16k,18k"),
    ] {
        check_same(log, dump, options);
    }
}

/// Among these logs are some whose first or last page is erased, and some whose newest page is
/// full.
#[test]
fn recover_changes_only_pages_of_the_log_and_the_node_starts_from_them() {
    let (mut refusals, mut erased_first) = (0, 0);
    for last in (11..16).chain(62..110) {
        let log = flash(last);
        let before = [settings(4 * PAGE), settings(PAGE + 24), firmware(3000)][last as usize % 3].clone();
        let chip = [&before[..], &log, &settings(2 * PAGE)].concat();
        let offset = format!("--offset {:#x}", before.len());
        let (changed, _) = recover(&chip, "new", "").unwrap_or_else(|text| {
            refusals += 1;
            assert!(text.contains("needs the free page") && text.contains(&format!("{offset}.")), "{text}");
            recover(&chip, "new", &offset).unwrap()
        });
        let (start, end) = (before.len(), before.len() + SIZE);
        assert!(changed[..start] == chip[..start] && changed[end..] == chip[end..], "{last}");
        check_continues(&changed[start..end], last);
        erased_first += usize::from(log[..PAGE] == [0xFF; PAGE]);
    }
    assert!(refusals > 0 && erased_first > 0, "{refusals} refusals, {erased_first} erased first pages");
}

#[test]
fn a_wrong_offset_is_refused_with_the_right_one() {
    for last in [20, WRAPPED] {
        let chip = [settings(4 * PAGE), flash(last), settings(8 * PAGE)].concat();
        for offset in ["0", "3k", "0x1001", "0x1400", "0x4000"] {
            check_refused(&chip, &format!("--offset {offset}"), "try --offset 0x1000");
        }
    }
}

#[test]
fn a_log_whose_beginning_is_not_certain_is_read_but_written_only_in_a_copy_of_the_dump() {
    // Restarts fill the pages without entries, so the log wraps around without a snapshot.
    let mut log = filled(2, FLASH, 5);
    let mut uncertain = 0;
    for _ in 0..30 {
        for _ in 0..61 {
            append(&mut log, [record(Kind::Vote, 3, 0, 0x40, b"")]);
            maintain(&mut log);
        }
        let chip = [&[0xFF; 2 * PAGE], log.medium().image(), &[0xFF; 2 * PAGE]].concat();
        assert_eq!(inspect(&chip, "")["state"]["last"], 5);
        let (changed, _) = recover(&chip, "new", "").or_else(|_| recover(&chip, "new", "--offset 2k")).unwrap();
        check_continues(&changed[2 * PAGE..][..SIZE], 5);
        let refusal = recover(elf(&chip), "new", "").err();
        uncertain += usize::from(refusal.is_some_and(|text| text.contains("does not prove where the log begins")));
    }
    assert!(uncertain > 0);
}

#[test]
fn a_page_is_found_by_either_copy_of_its_header() {
    for (last, damaged) in [(5, 20), (5, 84), (WRAPPED, 20), (WRAPPED, PAGE + 84)] {
        let mut log = flash(last);
        log[damaged] ^= 4;
        assert_eq!(check_same(&log, [firmware(77), log.clone()].concat(), "")["medium"]["offset"], 77);
    }
}

#[test]
fn a_dump_that_begins_within_the_log_says_so() {
    let log = flash(WRAPPED);
    check_refused(&log[SIZE / 2..], "", "the log begins 4096 bytes before the image");
    check_refused(&log[6 * PAGE..], "", "there is a snapshot of node 2");
    check_refused([&flash(40)[PAGE..], &[0xFF; PAGE]].concat(), "", "the log begins 1024 bytes before the image");
}

#[test]
fn one_of_several_logs_is_chosen_with_its_offset() {
    let log = flash(WRAPPED);
    let of_another_node = filled(1, FLASH, 30).medium().image().to_vec();
    for (node, other) in [(1, of_another_node), (2, flash(30)), (2, flash(WRAPPED - 1))] {
        let chip = [other.clone(), log.clone()].concat();
        let choices = format!("--offset 0x0 for node {node} of cluster 0x0000f1a5, --offset 0x2000 for node 2");
        check_refused(&chip, "", &choices);
        check_same(&other, &chip, "--offset 0");
        let (changed, _) = recover(&chip, "new", "--offset 0x2000").unwrap();
        assert!(changed[..SIZE] == other);
        check_continues(&changed[SIZE..], WRAPPED);
    }
    assert!(recover(log.repeat(2), "new", "").unwrap_err().contains("--offset 0x0 or --offset 0x2000"));
}

#[test]
fn pages_in_sectors_of_different_sizes_are_changed_in_their_places() {
    let log = flash(WRAPPED);
    // In the second chip, only the sector before the last snapshot is larger.
    for sectors in [[1, 2, 3, 4, 8, 16, 24, 32], [1, 2, 3, 4, 5, 6, 7, 11]] {
        let chip_with = |log: &[u8]| {
            let mut chip = settings(40 * PAGE);
            for (sector, page) in sectors.iter().zip(log.chunks(PAGE)) {
                chip[sector * PAGE..][..PAGE].copy_from_slice(page);
            }
            chip
        };
        let chip = chip_with(&log);
        check_refused(&chip, "", "name all 8 pages with --page 1024 --sectors");
        check_refused(&chip, "--offset 1k", "name all 8 pages with --page 1024 --sectors");
        check_refused(&chip, "--page 1k --sectors 1k,2k,3k", "but --sectors names 3");
        let list = sectors.map(|sector| format!("{:#x}", sector * PAGE)).join(",");
        let options = format!("--page 0x400 --sectors {list}");
        check_same(&log, &chip, &options);
        let (changed, _) = recover(&chip, "new", &options).unwrap();
        let pages = sectors.map(|sector| &changed[sector * PAGE..][..PAGE]).concat();
        assert!(changed == chip_with(&pages));
        check_continues(&pages, WRAPPED);
        assert!(recover(elf(&chip), "new.bin", &options).unwrap_err().contains("name a .hex or .srec file"));
    }
}

#[test]
fn a_folder_with_small_pages_is_read_and_continued_as_a_folder_or_as_its_file() {
    for page in [1024, 1040, 2048, 4096] {
        let (folder, size) = (path(&page.to_string()), FileSize { page, log_pages: 6, snapshot_pages: 1 });
        let open = || FileLog::<128>::open(&folder, CLUSTER, node_id(2), size).unwrap();
        drop(fill(open(), 420));
        wait_for_locks(&folder);
        let (log, report) = (folder.join("log"), quoring(format!("inspect {page} --json --entries")).json(0));
        has(&report["state"], json!({ "last": 420, "snapshot": 400 }));
        let bytes = fs::read(&log).unwrap();
        assert_eq!(inspect(&bytes, ""), report);
        check_refused(&bytes[..5000], "", "the file ends at byte 5000");
        check_refused([&bytes[..8], &[3], &bytes[9..]].concat(), "", "format version 3, which a newer release");
        let (changed, _) = recover(&bytes, "new", "").unwrap();
        recover_with_tag(format!("{page} --voters 2")).text(0);
        assert_eq!(start(&mut open()).last, LogIndex(421));
        wait_for_locks(&folder);
        fs::write(&log, changed).unwrap();
        assert_eq!(start(&mut open()).last, LogIndex(421));
    }
}

/// About half of these seeds use leases, whose promise fills a unit that is otherwise blank.
#[test]
fn the_flash_of_a_simulated_node_is_not_taken_for_fram() {
    for seed in 1..=10 {
        let run = format!("replay --seed {seed} --nodes 2 --entries 300 --faults none --images flash --trace");
        let is_flash = quoring(run).text(0).contains("erased to");
        let report = quoring("inspect flash/node-1.bin --json").json(0);
        assert_eq!(report["medium"]["erased"].is_u64(), is_flash, "seed {seed}");
    }
}

#[test]
fn the_kind_of_memory_is_detected() {
    for (erased, ordered) in [(Some(0xFF), false), (Some(0x00), true), (None, true), (None, false)] {
        let log = filled(2, Geometry { erased, ordered, ..FLASH }, WRAPPED);
        let report = inspect([&firmware(2048), log.medium().image()].concat(), "");
        has(&report, json!({ "medium": { "erased": erased }, "state": { "last": WRAPPED } }));
    }
}

#[test]
fn records_are_read_in_any_order_and_as_any_editor_saves_them() {
    let log = flash(WRAPPED);
    let mut records = pieces(&log, 32);
    records.extend([(0, &[1, 2][..]), (0xFFFF_FFF0, &[3])]);
    records.reverse();
    for (text, format) in [(intel_hex(&records), "hex"), (srec(&records), "srec")] {
        let windows = format!("\u{FEFF}{}\r\n\u{1A}", text.replace('\n', " \r\n"));
        let utf16 = |bytes: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
        let (little, big) = (utf16(u16::to_le_bytes), utf16(u16::to_be_bytes));
        for dump in [text.to_lowercase().into(), text.repeat(2).into(), windows.into(), little, big] {
            check_same(&log, dump, &format!("--format {format}"));
        }
        write(&format!("dump.{}", format.to_uppercase()), &text);
        quoring(format!("inspect dump.{}", format.to_uppercase())).text(0);
        contains(&quoring("inspect dump").text(1), "be named .hex, .srec or .uf2");
        for offset in ["0x9000F000", "2415980544"] {
            check_same(&log, &text, &format!("--offset {offset}"));
        }
    }
    check_same(&log, uf2(&records), "");
    assert_eq!(check_same(&log, elf_object(&log), "")["medium"]["offset"], BASE);
    // These raw dumps only begin like a file with addresses.
    check_same(&log, [elf(&firmware(999)), log.clone()].concat(), "");
    check_same(&log, [uf2(&records[..2]), log.clone()].concat(), "--format raw");
    contains(&quoring("inspect dump").text(1), "the file begins like UF2");
}

#[test]
fn foreign_blocks_and_other_families_in_a_uf2_file_are_skipped() {
    let log = flash(WRAPPED);
    let blocks = uf2(&pieces(&log, 256));
    let mut other_family = uf2(&pieces(&firmware(2 * SIZE), 256));
    other_family.chunks_mut(512).for_each(|block| block[28] ^= 1);
    for foreign in [vec![0; 512], vec![0xFF; 4096], firmware(4096), other_family] {
        for at in [0, 1024, blocks.len()] {
            check_same(&log, [&blocks[..at], &foreign, &blocks[at..]].concat(), "--format uf2");
        }
    }
}

#[test]
fn a_damaged_or_incomplete_file_with_addresses_is_named_as_such() {
    let log = flash(WRAPPED);
    let (records, blocks) = (pieces(&log, 16), uf2(&pieces(&log, 256)));
    let (hex, srec) = (intel_hex(&records), srec(&records));
    check_refused(hex.replacen("51504C", "51504D", 1), "", "line 2 of the Intel HEX file is damaged: invalid checksum");
    check_refused(srec.replacen("51504C", "51504D", 1), "", "line 1 of the S-record file is damaged: its checksum");
    for file in [hex.as_bytes(), srec.as_bytes(), &elf(&log)] {
        check_refused(&file[..file.len() / 2], "", "file is cut off");
        check_refused(&file[..file.len() / 2], "--gaps-erased", "file is cut off");
    }
    check_refused([b"\xFF", hex.as_bytes()].concat(), "--format hex", "line 1 of the Intel HEX file is damaged");
    check_refused(&blocks[1..], "--format uf2", "the block at byte 0 of the UF2 file is damaged");
    check_refused(&elf(&log)[..60], "", "the ELF file is cut off or damaged");
    check_refused(&blocks[..5000], "", "the UF2 file has only 9 of its 32 blocks");
    check_refused([&blocks[..700], &blocks[701..]].concat(), "", "the block at byte 512 of the UF2 file is damaged");
    check_refused(
        intel_hex(&records[..256]),
        "--offset 0x9000f000",
        "the file has no data from address 0x90010000 to ",
    );
    let without_one = [&records[..20], &records[21..]].concat();
    check_refused(intel_hex(&without_one), "", "the file has no data from address 0x9000f140 to 0x9000f150");
    check_refused(hex + &intel_hex(&pieces(&flash(30), 16)), "", "two different contents");
}

#[test]
fn erased_bytes_that_a_tool_has_left_out_are_noted_and_must_be_confirmed_for_a_change() {
    let log = flash(WRAPPED);
    let mut records = pieces(&log, 16);
    records.retain(|(_, bytes)| *bytes != [0xFF; 16]);
    let chip = intel_hex(&records);
    contains(check_same(&log, &chip, "")["notes"][0].as_str().unwrap(), "these bytes are taken to be erased");
    assert!(recover(&chip, "new.bin", "").unwrap_err().contains("add --gaps-erased"));
    check_continues(&recover(&chip, "new.bin", "--gaps-erased").unwrap().0, WRAPPED);
}

#[test]
fn the_changed_log_of_a_file_with_addresses_is_written_alone_and_with_its_address() {
    let chip = [firmware(2048), flash(WRAPPED), settings(2048)].concat();
    let dump = uf2(&pieces(&chip, 256));
    let (raw, text) = recover(&dump, "new.bin", "").unwrap();
    assert!(text.contains("as raw bytes: write it to the flash at address 0x9000f800"), "{text}");
    check_continues(&raw, WRAPPED);
    assert!(recover(&dump, "new.elf", "").unwrap_err().contains("name a .bin, .hex or .srec file"));
    for (name, format) in [("new.HEX", "Intel HEX"), ("new.s37", "S-record"), ("new.uf2", "UF2")] {
        let (bytes, text) = recover(&dump, name, "").unwrap();
        assert!(text.contains(&format!("in the {format} format, from address 0x9000f800 on")), "{text}");
        let report = inspect(&bytes, "");
        has(&report["medium"], json!({ "format": format, "offset": 0x9000_F800_u32 }));
        has(&report, json!({ "state": { "continues_after_loss": true }, "notes": [] }));
        assert!(format != "UF2" || bytes.len() == 2 * SIZE && bytes[28..32] == words(&[0xE48B_FF56]));
    }
}

#[test]
fn a_file_that_is_no_log_is_refused_with_the_accepted_formats() {
    let log = flash(40);
    let rows = log.chunks(16).enumerate().map(|(row, bytes)| format!("{:08x}: {bytes:02x?}\n", 16 * row));
    let vote = WitnessVote { bootstrap_id: 7, term: Term(3), node: node_id(1) };
    let vote = WitnessRecord { vote, generation: 0, voted_generation: 0 }.encode(CLUSTER, DEFAULT_CRC32C);
    let vote_page = [&vote[..], &[0xFF; PAGE - 16]].concat();
    for (dump, words) in [
        ([b"\xFD7zXZ\0", &firmware(99)[..]].concat(), "unpack an archive"),
        ("Reading flash\r\nDone, 8192 bytes\r\n".into(), "must contain raw bytes or ELF"),
        (rows.collect::<String>().into(), "convert a hex dump"),
        (Vec::new(), "the image is empty"),
        (firmware(5000), "this is not a log: no page of a log was found"),
        ([&b"wifi=plant7"[..], &[0; 99]].concat(), "no page of a log was found"),
        (vote.repeat(2), "the vote of a witness, for node 1 in term 3"),
        ([firmware(4096), vote_page.repeat(2)].concat(), "the vote of a witness, for node 1 in term 3"),
        ([&firmware(99)[..], b"QUOREC1\0"].concat(), "quoring replay --recording"),
        (elf(&firmware(256)), "in this ELF file with data from address 0x9000f000 to 0x9000f100"),
    ] {
        check_refused(dump, "", words);
    }
    check_same(&log, [b"PK\x03\x04", &log[..]].concat(), "--offset 4");
}

#[test]
fn a_log_of_a_newer_format_or_with_damage_is_named_as_such() {
    // Newer firmware has written all pages, or the newest one.
    for pages in [0..3, 2..3] {
        let mut log = flash(35);
        for at in pages.flat_map(|page| [page * PAGE, page * PAGE + 64]) {
            log[at + 3] = 3;
            let checksum = DEFAULT_CRC32C(0, &log[at..at + 60]);
            log[at + 60..at + 64].copy_from_slice(&checksum.to_le_bytes());
        }
        for options in ["", "--offset 2k"] {
            check_refused([settings(2048), log.clone()].concat(), options, "format version 3, which a newer release");
        }
    }
    let mut log = flash(35);
    log[PAGE + 200] ^= 1;
    check_refused(log, "", "page 1 is damaged at byte 144");
}
