//! The tables of `benches/reports/failover.md`.

use quoring::Duration;

use crate::switchover::Step;
use crate::{Measurement, Switchovers};

/// A table, whose first row is the head.
pub type Table = Vec<Vec<String>>;

/// A row of the report: its bus, the location of its log, and its settings.
pub type Row = (&'static str, &'static str, &'static str);

/// The sensor and the actuator take 2 % of a bus with 500 kbit/s.
pub const ROWS: [Row; 13] = [
    ("500 kbit/s, idle", "separate bank", "load=2 runs=1000"),
    ("500 kbit/s, idle", "shared bank", "load=2 background=0"),
    ("500 kbit/s, half full", "separate bank", "foreign=48 load=50 seconds=1800"),
    ("500 kbit/s, half full", "shared bank", "foreign=48 load=50 background=0"),
    ("500 kbit/s, half full", "separate bank, idle timeouts", "foreign=48 load=2 seconds=1800"),
    ("250 kbit/s, idle", "separate bank", "kbit=250 load=4"),
    ("250 kbit/s, idle", "shared bank", "kbit=250 load=4 background=0"),
    ("250 kbit/s, half full", "separate bank", "kbit=250 foreign=47 load=50"),
    ("250 kbit/s, half full", "shared bank", "kbit=250 foreign=47 load=50 background=0"),
    ("CAN FD, idle", "separate bank", "data_kbit=2000 load=2"),
    ("CAN FD, idle", "shared bank", "data_kbit=2000 load=2 background=0"),
    ("CAN FD, half full", "separate bank", "data_kbit=2000 foreign=48 load=50"),
    ("CAN FD, half full", "shared bank", "data_kbit=2000 foreign=48 load=50 background=0"),
];

/// The head of a column, and its cell for a measurement.
type Column = (&'static str, fn(&Measurement) -> String);

const GAPS: [Column; 12] = [
    ("timeout", |it| ms(it.timeout)),
    ("heartbeat", |it| ms(it.heartbeat)),
    ("power losses", |it| it.options.runs.to_string()),
    ("failover, median", |it| ms(it.failovers.gap().median)),
    ("failover, worst", |it| ms(it.failovers.gap().worst)),
    ("reported longest gap", |it| ms(it.longest_gap)),
    ("handover, median", |it| ms(it.handovers.gap().median)),
    ("handover, worst", |it| ms(it.handovers.gap().worst)),
    ("handovers given up", |it| format!("{} of {}", it.handovers.given_up(), it.options.handovers)),
    ("time without faults", |it| long_time(it.options.seconds)),
    ("gaps in that time", |it| it.needless_gaps.to_string()),
    ("idle load", |it| format!("{:.1} %", it.idle_load)),
];

const FAILOVER_PHASES: [Column; 7] = [
    ("detection", |it| median(&it.failovers, Step::PinOff, Step::PreVote)),
    ("pre-vote", |it| median(&it.failovers, Step::PreVote, Step::Vote)),
    ("vote", |it| median(&it.failovers, Step::Vote, Step::Leader)),
    ("first commit", |it| median(&it.failovers, Step::Leader, Step::Commit)),
    ("first lease", |it| median(&it.failovers, Step::Commit, Step::PinOn)),
    ("first output frame", |it| median(&it.failovers, Step::PinOn, Step::Frame)),
    ("gap until that frame, worst", |it| ms(it.failovers.between(Step::PinOff, Step::Frame).worst)),
];

const HANDOVER_PHASES: [Column; 7] = [
    ("old pin still on", |it| median(&it.handovers, Step::Begin, Step::PinOff)),
    ("successor is told", |it| median(&it.handovers, Step::PinOff, Step::Vote)),
    ("vote", |it| median(&it.handovers, Step::Vote, Step::Leader)),
    ("first commit", |it| median(&it.handovers, Step::Leader, Step::Commit)),
    ("first lease", |it| median(&it.handovers, Step::Commit, Step::PinOn)),
    ("first output frame", |it| median(&it.handovers, Step::PinOn, Step::Frame)),
    ("gap until that frame, worst", |it| ms(it.handovers.between(Step::PinOff, Step::Frame).worst)),
];

/// Returns the three tables with their names. Those of the phases have only one bit rate.
#[must_use]
pub fn tables(rows: &[(Row, Measurement)]) -> [(&'static str, Table); 3] {
    let bus = |(_, it): &(Row, Measurement)| (it.options.kbit, it.options.data_kbit);
    let of_first_bus = || rows.iter().filter(|row| bus(row) == bus(&rows[0]));
    [
        ("failover", table(&GAPS, rows.iter())),
        ("failover phases", table(&FAILOVER_PHASES, of_first_bus())),
        ("handover phases", table(&HANDOVER_PHASES, of_first_bus())),
    ]
}

fn table<'r>(columns: &[Column], rows: impl Iterator<Item = &'r (Row, Measurement)>) -> Table {
    let head = ["bus", "log"].into_iter().chain(columns.iter().map(|(head, _)| *head)).map(String::from).collect();
    let rows = rows.map(|((bus, log, _), measurement)| {
        [bus.to_string(), log.to_string()]
            .into_iter()
            .chain(columns.iter().map(|(_, cell)| cell(measurement)))
            .collect()
    });
    [head].into_iter().chain(rows).collect()
}

fn median(switchovers: &Switchovers, from: Step, to: Step) -> String {
    ms(switchovers.between(from, to).median)
}

fn ms(time: Duration) -> String {
    let ms = time.0 as f64 / 1000.0;
    format!("{ms:.*} ms", usize::from(ms < 20.0))
}

fn long_time(seconds: u32) -> String {
    match (seconds % 3600, seconds % 60) {
        (0, _) => format!("{} h", seconds / 3600),
        (_, 0) => format!("{} min", seconds / 60),
        _ => format!("{seconds} s"),
    }
}
