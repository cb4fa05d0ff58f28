/* The text of each setup error and warning. They are linked only if the program asks for one. */
#include "stm32_chip.h"

const char *quoring_stm32_refusal(void)
{
    switch ((refusal_t)quoring_stm32_last_refusal) {
    case NO_REFUSAL:
        break;
    case ODD_TIMER_CLOCK:
        return "the clock of TIM2 must be whole megahertz";
    case TIMER_IS_OFF:
        return "the timer does not run: enable the clock of TIM2, and on the F1 that of TIM3";
    case TIMER_IS_TAKEN:
        return "TIM2, or on the F1 TIM3, gives the HAL its tick: give the HAL another time base";
    case NO_TIMER_HANDLER:
        return "the handler of TIM2 must call quoring_stm32_timer_interrupt() whatever the flags say, and interrupts must be on";
    case NO_WHOLE_PAGES:
        return "the range is not whole pages of this chip, or the port does not know the chip or its option for banks";
    case ONE_BANK:
        return "the flash has one bank: set the option DBANK or DUAL_BANK if the chip has it, or use quoring_stm32_flash()";
    case LOG_IN_LOWER_BANK:
        return "the log begins in the lower bank: move all of it to the upper bank";
    case PROGRAM_IN_UPPER_BANK:
        return "the program reaches into the log's bank: limit FLASH in the linker script to the lower bank";
    case WRONG_PROGRAM_END:
        return "`program_end` is not the end of the image in flash: with STM32CubeMX, pass _sidata + (_edata - _sdata)";
    case NO_NMI_HANDLER:
        return "NMI_Handler must begin with `if (quoring_stm32_nmi()) return;`";
    case CAN_IS_OFF:
        return "the CAN controller does not respond: enable its clock, and for CAN2 that of CAN1, and assign its pins";
    case NO_CAN_HANDLER:
        return "a handler of CAN does not call quoring_stm32_can_interrupt(): the HAL's function is not enough";
    case NO_BIT_TIMING:
        return "the clock of CAN must be a multiple of each bit rate, 8 times as high or more, and fit a stated sample point";
    case NO_CAN_FD:
        return "this chip has no CAN FD: leave out QUORING_CAN_FD";
    case CAN_MEMORY_IS_TAKEN:
        return "FDCAN2 uses the memory of FDCAN1: set its `MessageRAMOffset` to QUORING_STM32_CAN_WORDS";
    case OLD_REVISION:
        return "warning: up to revision Y, this chip can read wrong data while both FDCAN run: use only one, or take revision V";
    case NO_LISTENER:
        return "start the bus of the command inputs with a listener before you add their filters";
    case NO_FREE_FILTER:
        return "the CAN controller has too few filters for the command inputs: let several commands share an identifier";
    case NO_PIN_TIMER:
#ifdef QUORING_STM32F1
        return "the F1 has only one timed pin, because its clock needs TIM3";
#else
        return "the timer of the pins does not run: enable the clock of TIM3";
#endif
    case PIN_TIMER_IS_TAKEN:
        return "TIM3 gives the HAL its tick: give the HAL another time base";
    }
    return NULL;
}
