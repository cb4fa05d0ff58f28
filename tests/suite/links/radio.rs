//! The transport over packet radios.

use embassy_sync::channel::Channel;
use quoring::transport::radio::{PacketRadio, Radio};

use crate::fragments::in_fragments;
use crate::*;

/// The air between three radios.
struct Air {
    /// The packets that each radio has heard.
    heard: [Channel<NoopRawMutex, Vec<u8>, 4>; 3],
    /// A radio hears nothing unless a task waits for a packet.
    listens: [Cell<bool>; 3],
    unheard: Cell<usize>,
}

fn air() -> &'static Air {
    leak(Air { heard: [const { Channel::new() }; 3], listens: Default::default(), unheard: 0.into() })
}

struct Device(usize, &'static Air);

/// Switches the receiver off when it is dropped.
struct Listening(&'static Cell<bool>);

impl Drop for Listening {
    fn drop(&mut self) {
        self.0.set(false);
    }
}

impl PacketRadio for Device {
    type Error = ();

    async fn send(&mut self, packet: &[u8]) -> Result<(), ()> {
        let Self(own, air) = *self;
        assert!(!air.listens[own].get(), "the receiver is off");
        executor().sleep(Duration(500)).await;
        for other in (0..3).filter(|other| *other != own) {
            let is_heard = air.listens[other].get() && air.heard[other].try_send(packet.to_vec()).is_ok();
            air.unheard.update(|count| count + usize::from(!is_heard));
        }
        Ok(())
    }

    async fn receive(&mut self, buffer: &mut [u8]) -> Result<usize, ()> {
        let Self(own, air) = *self;
        let listening = Listening(&air.listens[own]);
        listening.0.set(true);
        let packet = air.heard[own].receive().await;
        buffer[..packet.len()].copy_from_slice(&packet);
        Ok(packet.len())
    }
}

/// First with whole messages, then with short packets.
#[test]
fn three_radios_that_cannot_hear_while_they_send_are_a_cluster() {
    let (airs, radio) = ([air(), air()], |own, air| Radio::<NoopRawMutex, _, 2>::new(Device(own, air)));
    elect_and_commit::<0>([0, 1, 2].map(|own| Boxed::new(radio(own, airs[0]))));
    assert!(airs[0].unheard.get() > 0, "some packets come while the receiver is off");
    reset_time();
    elect_and_commit::<0>([0, 1, 2].map(|own| in_fragments::<125>(radio(own, airs[1]), own)));
}

/// The task that receives runs more often than the one that sends.
#[test]
fn a_packet_to_send_goes_before_the_receiver() {
    let air = air();
    let radio = Radio::<NoopRawMutex, _, 2>::new(Device(0, air));
    let mut buffer = [0; 8];
    let mut receiving = pin!(radio.receive(&mut buffer));
    assert!(poll_once(receiving.as_mut()).is_pending());
    let mut sending = Box::pin(radio.send(node_id(1), b"packet"));
    assert!(poll_once(sending.as_mut()).is_pending());
    assert_eq!(ready(receiving.as_mut()), None);
    assert!(!air.listens[0].get(), "the receiver leaves the device to the packet");
    drop(sending);
    assert_eq!(ready(receiving), None);
    assert!(air.listens[0].get(), "a packet that is dropped gives it back");
}
