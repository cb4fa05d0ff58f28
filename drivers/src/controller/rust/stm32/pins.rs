//! The output pins: the first one on TIM2, and up to four further ones on TIM3.
//!
//! TIM3 only ends pins, so it needs no interrupt. It has the same clock as TIM2, but 16 bits.

use quoring_core::{Duration, Instant};
use quoring_ports::Clock;

use super::tim::{ARR, CCER, CCER_CC1E, CCMR1, CCR1, CNT, CR1, CR1_CEN, EGR, EGR_UG, HIGH, LOW, LOW_AT_MATCH, PSC};
use super::{Stm32Chip, Tim2};

const TIM3: u32 = 0x4000_0400;

const TICK_MICROS: u32 = 100;

/// The most ticks between a reading of TIM3 and the matching one of TIM2.
const SKEW: u16 = 2;

/// Longer than a match can be early: by the skew, and by one tick each for the rounding, the
/// prescaler's phase and the output's delay.
const SHORTEST_DRIVE: Duration = Duration((SKEW as u64 + 5) * TICK_MICROS as u64);

/// Less than a period of the counter.
const LONGEST_DRIVE: Duration = Duration::from_secs(6);

/// A handle for TIM3, which ends the pins from number 1 on.
#[derive(Clone, Copy, Debug)]
pub struct Tim3<C> {
    chip: C,
    clock: Tim2<C>,
    /// The channel of each pin, from 0.
    channels: &'static [u8],
}

impl<C: Stm32Chip> Tim3<C> {
    /// Creates a handle for pins on these channels, which count from 0.
    ///
    /// # Panics
    /// At compile time, if two pins have the same channel.
    pub const fn new(chip: C, clock: Tim2<C>, channels: &'static [u8]) -> Self {
        assert!(channels.len() <= 4, "`outputs` takes at most five pins");
        let (mut rest, mut used) = (channels, 0);
        while let [channel, others @ ..] = rest {
            assert!(used & 1 << *channel == 0, "two pins of `outputs` are on the same channel of TIM3");
            (rest, used) = (others, used | 1 << *channel);
        }
        Self { chip, clock, channels }
    }

    /// Starts the timer after its reset, with all pins off. [`Tim2::start`] has checked `hertz`.
    pub fn start(self, hertz: u32) {
        let chip = self.chip;
        for &channel in self.channels {
            self.set_mode(channel.into(), LOW);
            chip.put(TIM3 + CCER, chip.get(TIM3 + CCER) | CCER_CC1E << (4 * channel));
        }
        chip.put(TIM3 + PSC, hertz / (1_000_000 / TICK_MICROS) - 1);
        chip.put(TIM3 + ARR, u16::MAX.into());
        chip.put(TIM3 + EGR, EGR_UG); // loads the prescaler
        chip.put(TIM3 + CR1, CR1_CEN);
    }

    /// Keeps a pin on until `end`, but for at most 6 s. The timer then switches it off without the
    /// processor, up to 1 ms early. Returns whether there is a pin with this number.
    pub fn drive_until(self, number: u8, end: Instant) -> bool {
        let Some(&channel) = self.channels.get(usize::from(number).wrapping_sub(1)) else { return false };
        let channel = u32::from(channel);
        critical_section::with(|_| {
            let (count, now) = self.read();
            let end = end.min(now + LONGEST_DRIVE);
            if now + SHORTEST_DRIVE < end {
                // The output may change only at the end of the matching tick.
                let ticks = (end.0 - now.0) as u32 / TICK_MICROS - 1;
                self.chip.put(TIM3 + CCR1 + 4 * channel, count.wrapping_add(ticks as u16).into());
                self.set_mode(channel, HIGH);
                self.set_mode(channel, LOW_AT_MATCH);
            }
            // A match that was missed would come again only after 6.5 s.
            if self.clock.now() + SHORTEST_DRIVE >= end {
                self.set_mode(channel, LOW);
            }
        });
        true
    }

    /// Returns the counter, and a time at which it had reached that value.
    fn read(self) -> (u16, Instant) {
        // An erase can stall the processor between the readings.
        loop {
            let (count, now) = (self.chip.get(TIM3 + CNT) as u16, self.clock.now());
            if (self.chip.get(TIM3 + CNT) as u16).wrapping_sub(count) <= SKEW {
                return (count, now);
            }
        }
    }

    /// Rewrites the other channel of the register with its own mode, which has no effect.
    fn set_mode(self, channel: u32, mode: u32) {
        let (register, shift) = (TIM3 + CCMR1 + 4 * (channel / 2), 8 * (channel % 2));
        self.chip.put(register, self.chip.get(register) & !(0xFF << shift) | mode << shift);
    }
}

/// Connects the pins of `output` or `outputs` to their timers. TIM2 must run.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_start_pins {
    ($p:ident, [] []) => {};
    ($p:ident, [] [$first:ident]) => {
        $crate::__stm32_start_pins!($p, [$first] [])
    };
    ($p:ident, [$first:ident] []) => {
        $crate::__stm32_start_pins!(@ $p.$first, TIM2, ::embassy_stm32::timer::Ch2)
    };
    ($p:ident, [] [$first:ident $($further:ident)+]) => {
        $crate::__stm32_start_pins!($p, [$first] []);
        let _owned = $p.TIM3;
        ::embassy_stm32::rcc::enable_and_reset::<::embassy_stm32::peripherals::TIM3>();
        FURTHER_PINS.start(::embassy_stm32::rcc::frequency::<::embassy_stm32::peripherals::TIM3>().0);
        $($crate::__stm32_start_pins!(@ $p.$further, TIM3, _);)+
    };
    (@ $p:ident.$pin:ident, $timer:ident, $channel:ty) => {{
        use ::embassy_stm32::{gpio::OutputType, peripherals, timer::simple_pwm::PwmPin};
        // Dropping the pin would disconnect it from the timer.
        ::core::mem::forget(PwmPin::<peripherals::$timer, $channel>::new($p.$pin, OutputType::PushPull));
    }};
    ($($other:tt)*) => {
        ::core::compile_error!("give either `output` or `outputs`")
    };
}

/// Defines `FURTHER_PINS` if there are any, or drives one of them.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_further_pins {
    (static []) => {};
    (static [$($pin:ident)+]) => {
        static FURTHER_PINS: $crate::controller::stm32::Tim3<Chip> = {
            use ::embassy_stm32::peripherals;
            use ::embassy_stm32::timer::{TimerChannel, TimerPin};

            const fn channel_of<P: TimerPin<peripherals::TIM3, C>, C: TimerChannel>() -> u8 {
                C::CHANNEL as u8
            }
            $crate::controller::stm32::Tim3::new(Chip, TIMER, &[$(channel_of::<peripherals::$pin, _>()),+])
        };
    };
    (drive [], $number:ident, $end:ident) => {
        false
    };
    (drive [$($pin:ident)+], $number:ident, $end:ident) => {
        FURTHER_PINS.drive_until($number, $end)
    };
}
