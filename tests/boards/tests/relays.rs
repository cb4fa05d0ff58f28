//! The C library on emulated Cortex-M3 boards: the example `relays`, and the macros for memory.

use crate::*;

/// The boards' time in which another one must drive the relays.
const TAKEOVER: Duration = Duration::from_secs(1);
/// The boards' time for everything else.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Enough commands to go around the pages of the log, so that a blank board needs a snapshot. Only
/// a long run takes the time.
const MANY: usize = 150;

/// The boards, and the relays that should be on.
struct Plant {
    rack: Rack,
    relays: u8,
}

impl Plant {
    /// Waits until one board drives the right relays, and returns it.
    fn driver(&mut self) -> Result<usize> {
        let is_right = |rack: &Rack| rack.output().is_some_and(|(_, relays)| relays == self.relays);
        self.rack.run_until("a board drives the right relays", TIMEOUT, is_right)?;
        Ok(self.rack.output().context("no board drives")?.0)
    }

    fn switch(&mut self, id: usize, relay: u8) -> Result<()> {
        self.rack.press(id, relay);
        self.relays ^= 1 << relay;
        self.driver()?;
        self.is_known_to(id)
    }

    /// Waits until the last relays that a board has logged are the right ones.
    fn is_known_to(&mut self, id: usize) -> Result<()> {
        let sign = |relay: u8| if self.relays >> relay & 1 == 1 { char::from(b'0' + relay) } else { '.' };
        let expected = format!("relays {}", String::from_iter([0, 1, 2, 3].map(sign)));
        let knows = |rack: &Rack| rack.console(id).lines().rfind(|line| line.starts_with("relays ")) == Some(&expected);
        self.rack.run_until(&format!("board {id} logs `{expected}`"), TIMEOUT, knows).map(drop)
    }

    /// Lets the board that drives fail, checks that another one takes over, and returns the first.
    fn lose_driver(&mut self, name: &str, fault: fn(&mut Rack, usize)) -> Result<usize> {
        let lost = self.driver()?;
        fault(&mut self.rack, lost);
        let has_moved = |rack: &Rack| rack.output().is_some_and(|(id, _)| id != lost);
        let time = self.rack.run_until("another board drives", TAKEOVER, has_moved)?;
        println!("board {lost} {name}: another one drives after {time:?}");
        let output = self.rack.output();
        ensure!(output.is_some_and(|(_, relays)| relays == self.relays), "it begins with other relays: {output:?}");
        Ok(lost)
    }
}

#[test]
#[ignore = "needs QEMU, CMake and arm-none-eabi-gcc"]
fn another_board_drives_the_relays_within_a_second() -> Result<()> {
    let image = c::for_test("lockstep")?;
    let mut plant = Plant { rack: Rack::start(image, number("SEED", 1))?, relays: 0 };
    for id in 0..BOARDS {
        plant.switch(id, id as u8)?;
    }

    let lost = plant.lose_driver("loses power", Rack::power_off)?;
    plant.switch((lost + 1) % BOARDS, 3)?;
    plant.rack.power_on(lost)?;
    plant.is_known_to(lost)?;
    plant.switch(lost, 0)?;

    // This board goes on running, so only the end of its lease keeps it from driving.
    let lost = plant.lose_driver("loses its cables", |rack, id| rack.unplugged = Some(id))?;
    plant.switch((lost + 1) % BOARDS, 1)?;
    plant.rack.unplugged = None;
    plant.is_known_to(lost)?;

    for count in 0..if is_long() { MANY } else { 0 } {
        plant.switch(count % BOARDS, (count % 4) as u8)?;
    }
    let lost = plant.lose_driver("loses power and flash", Rack::power_off)?;
    plant.rack.flashes[lost] = Flash::zeroed()?;
    plant.rack.power_on(lost)?;
    plant.is_known_to(lost)?;
    plant.switch(lost, 1)?;
    let console = plant.rack.console(lost);
    ensure!(!is_long() || console.contains("installed"), "the blank board needed no snapshot:\n{console}");

    // Now nothing but the flash has the relays.
    (0..BOARDS).for_each(|id| plant.rack.power_off(id));
    (0..BOARDS).try_for_each(|id| plant.rack.power_on(id))?;
    plant.driver()?;
    (0..BOARDS).try_for_each(|id| plant.is_known_to(id))
}

/// The image as a user builds it, which sleeps between interrupts and follows the host's clock.
#[test]
#[ignore = "needs QEMU, CMake and arm-none-eabi-gcc"]
fn a_board_without_cables_says_what_it_waits_for() -> Result<()> {
    let image = c::for_test("relays")?;
    let mut qemu = Qemu::printing(QEMU_ARM, &image, &["-M mps2-an385"], &[])?;
    wait::until("the board logs it", || {
        std::thread::sleep(Duration::from_millis(50));
        qemu.alive()?;
        Ok(qemu.output()?.find("waits for nodes 1, 2").map(drop))
    })
}

#[test]
#[ignore = "needs QEMU, CMake and arm-none-eabi-gcc"]
fn the_macros_of_the_header_bound_the_memory_of_a_node() -> Result<()> {
    let image = c::for_test("sizes")?;
    println!("the least values: {:#?}", c::measure(&image, &[])?);
    Ok(())
}

#[test]
#[ignore = "needs QEMU, CMake and arm-none-eabi-gcc"]
fn a_program_links_only_what_it_calls() -> Result<()> {
    let names = |image: &str| -> Result<String> {
        Ok(String::from_utf8_lossy(&std::fs::read(c::for_test(image)?)?).into_owned())
    };
    let least = names("least")?;
    let relays = names("relays")?;
    for part in ["siphash", "the flash is worn out", "stepped down"] {
        assert!(relays.contains(part), "`relays` lacks `{part}`");
        assert!(!least.contains(part), "`least` has `{part}`");
    }
    for part in ["advance_members", "advance_transfer", "advance_read", "stale_response", "check power, link"] {
        assert!(!least.contains(part), "`least` has `{part}`");
    }
    Ok(())
}
