//! TIM2 as the clock, the output timer, and the tick that withdraws frames.
//!
//! The 16-bit time driver of Embassy can lose time while an erase delays its interrupt. TIM2 has
//! 32 bits, and needs no interrupt to keep time.
//!
//! | channel | use |
//! |---|---|
//! | 1 | ends a sleep |
//! | 2 | output pin 0 |
//! | 3 | the tick |

use quoring_core::Duration;

use super::Stm32Chip;
use super::tim::{
    ARR, CCER, CCER_CC2E, CCMR1, CCR1, CCR2, CCR3, CNT, CR1, CR1_CEN, DIER, DIER_CC1IE, DIER_CC3IE, EGR, EGR_UG, HIGH,
    LOW, LOW_AT_MATCH, PSC, SR,
};
use crate::controller::{BoardTimer, TimerRegisters, TimerState};

const TIM2: u32 = 0x4000_0000;

/// The position of channel 2 in CCMR1.
const CHANNEL_2: u32 = 8;

const MEGAHERTZ: u32 = 1_000_000;

/// A handle for TIM2, which counts microseconds.
pub type Tim2<C> = BoardTimer<C>;

/// The state of TIM2.
pub type Tim2State = TimerState;

#[doc(hidden)]
impl<C: Stm32Chip> Tim2<C> {
    /// Starts the timer after its reset, with the pin off.
    ///
    /// # Panics
    /// If the timer cannot count microseconds with a clock of `hertz`.
    pub fn start(self, hertz: u32) {
        if hertz < MEGAHERTZ || !hertz.is_multiple_of(MEGAHERTZ) {
            super::refuse("TIM2 needs a clock of whole megahertz");
        }
        let chip = self.registers;
        chip.switch_off();
        chip.put(TIM2 + CCER, CCER_CC2E);
        chip.put(TIM2 + PSC, hertz / MEGAHERTZ - 1);
        chip.put(TIM2 + ARR, u32::MAX);
        chip.put(TIM2 + EGR, EGR_UG); // loads the prescaler
        chip.put(TIM2 + CR1, CR1_CEN);
        self.handle_interrupt();
        chip.put(TIM2 + DIER, DIER_CC1IE | DIER_CC3IE);
    }
}

#[doc(hidden)]
#[diagnostic::do_not_recommend]
impl<C: Stm32Chip> TimerRegisters for C {
    const STALL: Duration = C::FLASH.erase_stall();

    fn count(self) -> u32 {
        self.get(TIM2 + CNT)
    }

    fn set_alarm(self, count: u32) {
        self.put(TIM2 + CCR1, count);
    }

    fn set_tick(self, count: u32) {
        self.put(TIM2 + CCR3, count);
    }

    fn clear_interrupt(self) {
        self.put(TIM2 + SR, 0);
    }

    fn switch_on_until(self, count: u32) {
        self.put(TIM2 + CCR2, count);
        self.put(TIM2 + CCMR1, HIGH << CHANNEL_2);
        self.put(TIM2 + CCMR1, LOW_AT_MATCH << CHANNEL_2);
    }

    fn switch_off(self) {
        self.put(TIM2 + CCMR1, LOW << CHANNEL_2);
    }
}
