//! Clusters on the port for FDCAN of the STM32G474, and on one like that for `esp-hal`.

use crate::*;

quoring::transport::can::fdcan_port!(fdcan, withdraws from FDCAN1);

/// Returns the transport of a node on the port for FDCAN.
pub fn on_fdcan(setup: Setup, node: usize, port: Port) -> Link {
    setup.link(node, fdcan::Port::start(can::Fdcan::new(port), leak(fdcan::queues()), setup.can_config(), 2_000_000))
}

#[test]
fn the_port_for_fdcan_works_on_classic_can_and_with_29_bits() {
    let bench = Setup { is_extended: true, ..CLASSIC }.start_with(on_fdcan);
    assert_frames(bench.frames_of_command(16, Role::Leader), LEADER_COMMAND_FRAMES);
}

#[test]
fn the_port_of_the_stm32g474_runs_on_a_model_of_its_driver() {
    let (setup, usual) =
        (Setup { foreign: 30, is_one_future: true, states_data_rate: false, ..FD }, FD.sealed().start().idle().1);
    let example = include_str!("../../../drivers/examples/chips/stm32g474/src/main.rs");
    assert_eq!(setup.can_config(), CanConfig::standard(0x680, 500_000).with_fd());
    assert!(example.contains("CanConfig::standard(0x680, 500_000).with_fd()") && example.contains("BUS, 2_000_000)"));
    let bench = setup.sealed().start_with(on_fdcan);
    // As short as on the port of the model, so the frames switch to the faster bit rate.
    let (frames, share) = bench.idle();
    assert!(share < 1.1 * usual, "{share} % of the bus instead of {usual} %");
    assert_frames(frames, bench.setup.idle_frames());
    // Long commands take several frames, which must stay in order.
    (0..20).for_each(|number| _ = bench.leader().commit(&[number; 170]));
    let statuses = bench.each(|node| bench.can_status(node));
    assert!(statuses.iter().all(|status| status.incomplete + status.wrong_tags == 0), "{statuses:?}");
    bench.bus.wires().noise.destroyed = 50;
    let commands = bench.with_clients(|| {
        for node in bench.iter() {
            // The chip erases a page of its flash.
            bench.bus.controller(node.number).stalled_until = now() + ms(25);
            sleep(ms(500));
            bench.bus.controller(node.number).is_broken = true;
            sleep(ms(500));
            assert!(bench.can_status(node).bus_offs > 0);
            bench.power_off(node);
            sleep(ms(1500));
            node.reboot();
        }
    });
    assert!(commands > 100);
}

/// As the port for `esp-hal`: one mailbox, and the transport must use its clock to fill it.
#[test]
fn a_port_that_wakes_no_sender_is_almost_as_fast() {
    let bench = Setup { bit_rate: 250_000, ..CLASSIC }.start();
    for mut controller in (0..3).map(|node| bench.bus.controller(node)) {
        (controller.mailboxes, controller.wakes_sender) = (1, false);
    }
    assert_frames(bench.idle().0, bench.setup.idle_frames());
    assert!(bench.speed::<1>() > 0.7 * bench.setup.start().speed::<1>());
}

#[test]
fn the_port_for_fdcan_works_on_a_bus_that_needs_delay_compensation() {
    let bench = Setup { format: Format::Fd(5_000_000), ..FD }.start_with(|setup, node, port| {
        let port = fdcan::Port::start(can::Fdcan::new(port), leak(fdcan::queues()), setup.can_config(), 5_000_000);
        setup.link(node, port)
    });
    let share = crate::neighbours::disturbance(&bench, crate::neighbours::flood).share;
    assert!(share <= 25.0, "{share} % of the bus");
}

#[test]
fn the_port_for_fdcan_keeps_the_timing_of_the_program() {
    let bench = FD.start_with(|setup, node, port| {
        let mut can = can::Fdcan::new(port);
        can.set_config(can.config().set_timings(port.bus.bit_rate, 2_000_000));
        setup.link(node, fdcan::Port::start_with_own_timing(can, leak(fdcan::queues()), setup.can_config(), 2_000_000))
    });
    assert!(bench.idle().1 < 1.1 * FD.start().idle().1);
}

#[test]
fn the_port_for_fdcan_also_withdraws_the_frames_in_the_queue_of_its_driver() {
    crate::withdrawal::check(5, |port| {
        registers::connect(port);
        fdcan::Port::start(can::Fdcan::new(port), leak(fdcan::queues()), crate::withdrawal::BUS, 0)
    });
}

/// Frames on the bus of [`FD`]: an identifier, a length, and whether the frame may be classic.
pub const FORMATS: [(u16, usize, bool); 3] = [(0x202, 8, true), (0x202, 12, false), (0x680, 8, false)];

/// Returns the driver of a controller that is alone on a bus for CAN FD.
fn lone_driver() -> (&'static Bus, can::Fdcan) {
    reset_time();
    let bus = Bus::start(executor(), FD.bit_rate.into(), 0, 1);
    (bus, can::Fdcan::new(bus.attach(0, Controller::new(|_| true), FD.format)))
}

#[test]
fn the_port_for_fdcan_sends_the_short_frames_of_the_program_as_classic_ones_if_it_is_told_so() {
    fn check(mut port: impl CanPort + quoring::transport::can::Withdraw, is_told: bool) {
        for (id, len, may_be_classic) in FORMATS {
            let frame = CanFrame::new(standard(id), &vec![0; len]);
            assert!(port.poll_send(&mut Context::from_waker(Waker::noop()), &frame).is_ready());
            assert_eq!(can::HAS_WRITTEN_FD.get(), !(is_told && may_be_classic), "{frame:?}");
        }
    }
    let start = || fdcan::Port::start(lone_driver().1, leak(fdcan::queues()), FD.can_config(), 2_000_000);
    check(start(), false);
    check(start().with_classic_frames(), true);
}

#[test]
fn the_port_for_fdcan_keeps_the_filters_of_the_program() {
    let (bus, driver) = lone_driver();
    let (filter, action) = (can::FilterType::BitMask { filter: 0x181, mask: 0x7FF }, can::Action::StoreInFifo0);
    driver.set_standard_filter(can::StandardFilterSlot::_1, can::Filter { filter, action });
    let mut port = fdcan::Port::start(driver, leak(fdcan::queues()), FD.can_config(), 2_000_000);
    for (id, is_accepted) in [(0x181, true), (0x182, false), (0x680, true)] {
        bus.inject(CanFrame::new(standard(id), &[]));
        sleep(ms(5));
        assert_eq!(port.poll_receive(&mut Context::from_waker(Waker::noop())).is_ready(), is_accepted, "{id:#x}");
    }
}
