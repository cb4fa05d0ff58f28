//! Sends one frame on a CAN interface of Linux that must arrive within half a second. The main
//! thread then hangs, and another one withdraws the frame if it still waits.
//!
//! ```text
//! cargo run -p quoring --example timed_frame -- INTERFACE
//! ```

#[cfg(target_os = "linux")]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    use std::{thread, time};

    use quoring::Duration;
    use quoring::clock::Clock;
    use quoring::clock::system::SystemClock;
    use quoring::mutex::CriticalSectionRawMutex as Mutex;
    use quoring::transport::can::{CanConfig, CanFrame, SharedPort, StandardId, WithdrawingSocketCan};

    const BUS: CanConfig = CanConfig::standard(0x680, 250_000);
    /// For the period of the thread, for the scheduler, and for the driver to stop.
    const LATENCY: Duration = Duration::from_millis(20);

    let interface = std::env::args().nth(1).ok_or("the argument is INTERFACE")?;
    let clock = SystemClock::new();
    let port = SharedPort::<Mutex, _, _>::new(WithdrawingSocketCan::open(&interface, BUS)?, clock, BUS, LATENCY);
    let port = &*Box::leak(Box::new(port));
    thread::spawn(|| {
        loop {
            port.withdraw_if_due();
            thread::sleep(time::Duration::from_millis(2));
        }
    });

    let drive = StandardId::new(0x202).ok_or("the identifier has 11 bits")?;
    port.send_until(&CanFrame::new(drive.into(), &[1]), clock.now() + Duration::from_millis(500))?;
    println!("sent");
    loop {
        thread::park();
    }
}

#[cfg(not(target_os = "linux"))]
fn main() -> Result<(), &'static str> {
    Err("only Linux has SocketCAN")
}
