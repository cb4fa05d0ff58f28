//! Random combinations of faults.

use crate::*;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Condition {
    Normal,
    Off,
    Paused,
    Unplugged,
}

/// A cluster with the condition of each board, so that its faults can be ended.
struct FaultyCluster(Cluster, Vec<Condition>);

impl FaultyCluster {
    /// Causes a fault of one of seven kinds at random boards.
    fn cause_fault(&mut self, kind: u8) -> Result<()> {
        let (Cluster { rng, switch, .. }, voters) = (&mut self.0, self.1.len());
        let (node, other) = (rng.usize(..voters), rng.usize(..voters));
        match kind {
            0 => self.set_condition(node, Condition::Off)?,
            1 => self.set_condition(node, Condition::Paused)?,
            2 => self.set_condition(node, Condition::Unplugged)?,
            3 => switch.cut(node, other),
            4 => switch.isolate(&[node, other]),
            5 => {
                let [lost, duplicated, corrupted, reordered] = [(); 4].map(|()| rng.u32(..80));
                let delay = Duration::from_micros(rng.u64(..5000));
                switch.set_faults(Faults { lost, duplicated, corrupted, reordered, delay, ..Faults::default() });
            }
            _ => (0..voters).try_for_each(|node| self.set_condition(node, Condition::Off))?,
        }
        Ok(())
    }

    fn set_condition(&mut self, node: usize, condition: Condition) -> Result<()> {
        let Self(cluster, conditions) = self;
        match std::mem::replace(&mut conditions[node], condition) {
            former if former == condition => return Ok(()),
            Condition::Off => cluster.power_on(node)?,
            Condition::Paused => cluster.resume(node)?,
            Condition::Unplugged => cluster.connect(node, Cable::Plugged)?,
            Condition::Normal => {}
        }
        match condition {
            Condition::Normal => {}
            Condition::Off => cluster.power_off(node),
            Condition::Paused => cluster.pause(node)?,
            Condition::Unplugged => cluster.connect(node, Cable::Unplugged)?,
        }
        Ok(())
    }
}

/// Some kinds of faults occur at the same time, then all end, several times. `SEED` selects other
/// kinds.
#[test]
#[ignore = "needs QEMU"]
fn simultaneous_faults_lose_no_acknowledged_write() -> Result<()> {
    let (cluster, voters) = largest_cluster(51)?;
    let mut faulty = FaultyCluster(cluster, vec![Condition::Normal; voters]);
    for _ in 0..rounds(2, 4) {
        for _ in 0..4 {
            let kind = faulty.0.rng.u8(..7);
            faulty.cause_fault(kind)?;
            faulty.0.run_for_up_to(600)?;
        }
        faulty.0.switch.heal();
        (0..voters).try_for_each(|node| faulty.set_condition(node, Condition::Normal))?;
        faulty.0.run_until_acknowledged(10)?;
    }
    faulty.0.check_agreement()
}
