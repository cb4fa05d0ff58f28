//! The DBC file of a cluster. It reserves the identifiers in a network plan, and names the fields
//! of single frames and of health frames. It cannot describe segments.

use std::fmt::Write;

use quoring::status::Cause;
use quoring::transport::can::CanListener;

use super::log::Identifier;

/// The bit with which the format marks a 29-bit identifier.
const EXTENDED: u32 = 1 << 31;

/// The frames of each priority.
const PRIORITIES: [&str; 4] = ["Election", "Single", "Entries", "Snapshot"];

/// A signal: its name with its role in multiplexing, its lowest bit, and its number of bits.
type Field = (&'static str, u8, u8);

/// The fields of a single frame, as `LINKS.md` draws them. Bit 0 tells which of them it has.
const SINGLE: [Field; 14] = [
    ("IsAnswer M", 0, 1),
    ("HasAppend m0", 2, 1),
    ("HasRound m0", 3, 1),
    ("AppendFlags m0", 4, 2),
    ("Receivers m0", 8, 8),
    ("Commit m0", 16, 8),
    ("Form m1", 1, 2),
    ("Receiver m1", 3, 3),
    ("Matched m1", 6, 6),
    ("Received m1", 12, 6),
    ("CreditLow m1", 18, 6),
    ("Round", 24, 4),
    ("Number", 28, 4),
    ("Check", 32, 32),
];

const HEALTH: [Field; 14] = [
    ("Node", 0, 3),
    ("Role", 3, 3),
    ("Version", 6, 2),
    ("IsFit", 8, 1),
    ("HoldsLease", 9, 1),
    ("UsesLease", 10, 1),
    ("Lasts", 11, 1),
    ("LastNode", 12, 4),
    ("Missing", 16, 8),
    ("Cause", 24, 8),
    ("CauseNodes", 32, 8),
    ("LastCause", 40, 8),
    ("LastCount", 48, 8),
    ("FrameIn16Bytes", 56, 8),
];

const ROLES: &str = r#"0 "FOLLOWER" 1 "PRE_CANDIDATE" 2 "CANDIDATE" 3 "LEADER" 4 "HALTED""#;

const SINGLE_COMMENT: &str = "Rounds and indices have only their low bits. An answer has Round only in forms 1 and \
                              2, Matched in all but 2, and Received in 0 and 1. Its other bits are credit.";
const SEGMENT_COMMENT: &str = "Hellos and segments, which `quoring watch --frames` decodes.";

/// The attribute by which tools know the format of a frame. They expect CAN FD at places 14 and 15.
const FORMATS: &str = concat!(
    r#"BA_DEF_ "BusType" STRING;
BA_DEF_ BO_ "VFrameFormat" ENUM "StandardCAN","ExtendedCAN","reserved","reserved","reserved","reserved","#,
    r#""reserved","reserved","reserved","reserved","reserved","reserved","reserved","reserved","#,
    r#""StandardCAN_FD","ExtendedCAN_FD";
BA_DEF_DEF_ "BusType" "CAN";
BA_DEF_DEF_ "VFrameFormat" "StandardCAN";
BA_ "BusType" "CAN FD";
"#
);
const FIRST_FD_FORMAT: u8 = 14;

/// The parts of the file, each of which must be complete before the next begins.
#[derive(Default)]
struct DbcSections {
    messages: String,
    comments: String,
    formats: String,
    values: String,
}

/// Returns the file for a cluster and, if it has them, for its health frames, which are classic.
pub(crate) fn file(first: Identifier, health: Option<Identifier>, is_fd: bool) -> String {
    let mut sections = DbcSections::default();
    for offset in 0..CanListener::IDENTIFIERS {
        let (priority, node) = (offset as usize / CanListener::NODES, offset as usize % CanListener::NODES);
        let is_single = PRIORITIES[priority] == "Single";
        let (fields, comment) = if is_single { (&SINGLE[..], SINGLE_COMMENT) } else { (&[][..], SEGMENT_COMMENT) };
        let bytes = if is_fd && !is_single { 64 } else { 8 };
        sections.add(first.plus(offset), PRIORITIES[priority], node, bytes, fields, comment);
        sections.name_format(first.plus(offset), FIRST_FD_FORMAT);
    }
    for (node, id) in (0..CanListener::NODES).filter_map(|node| Some((node, health?.plus(node as u32)))) {
        sections.add(id, "Health", node, 8, &HEALTH, "Sets of nodes have one bit for each. LastNode is 15 for none.");
        sections.name_format(id, 0);
        sections.name_values(id);
    }
    let nodes = String::from_iter((0..CanListener::NODES).map(|node| format!(" Quoring{node}")));
    let DbcSections { messages, comments, formats, values } = sections;
    let (keywords, attributes) =
        if is_fd { ("\tBA_DEF_\n\tBA_\n\tBA_DEF_DEF_\n", FORMATS.to_owned() + &formats) } else { Default::default() };
    let head = format!("VERSION \"\"\n\nNS_ :\n\tCM_\n\tVAL_\n{keywords}\nBS_:\n\nBU_:{nodes}");
    format!("{head}\n{messages}\n{comments}{attributes}{values}")
}

impl DbcSections {
    fn add(&mut self, id: Identifier, name: &str, node: usize, bytes: u8, fields: &[Field], comment: &str) {
        let _ = writeln!(self.messages, "\nBO_ {} Quoring{node}_{name}: {bytes} Quoring{node}", number(id));
        for (name, start, bits) in fields {
            let most = (1_u64 << bits) - 1;
            let _ = writeln!(self.messages, " SG_ {name} : {start}|{bits}@1+ (1,0) [0|{most}] \"\" Vector__XXX");
        }
        let _ = writeln!(self.comments, "CM_ BO_ {} \"{comment}\";", number(id));
    }

    /// `standard` is the place of the format for 11 bits in [`FORMATS`]. That for 29 bits follows.
    fn name_format(&mut self, id: Identifier, standard: u8) {
        let place = standard + u8::from(id.is_extended);
        let _ = writeln!(self.formats, "BA_ \"VFrameFormat\" BO_ {} {place};", number(id));
    }

    /// Names the roles and the causes in a health frame.
    fn name_values(&mut self, id: Identifier) {
        let causes = Vec::from_iter(Cause::ALL.iter().map(|(cause, name)| format!("{} \"{name}\"", cause.0))).join(" ");
        for (signal, names) in [("Role", ROLES), ("Cause", &causes), ("LastCause", &causes)] {
            let _ = writeln!(self.values, "VAL_ {} {signal} {names} ;", number(id));
        }
    }
}

const fn number(id: Identifier) -> u32 {
    if id.is_extended { id.number | EXTENDED } else { id.number }
}
