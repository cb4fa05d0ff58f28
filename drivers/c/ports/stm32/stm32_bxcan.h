/* The part of stm32_can.c for bxCAN. Each controller takes its first filter bank and its FIFO 0,
 * and for commands the next banks and its FIFO 1. */

#ifdef QUORING_STM32L4
enum { SECOND_TX_IRQ = 86, SECOND_RX0_IRQ = 87 };
#else
enum { SECOND_TX_IRQ = 63, SECOND_RX0_IRQ = 64 };
#endif
enum { CAN = 0x40006400, SECOND_CAN = 0x40006800, TX_IRQ = 19, RX0_IRQ = 20 };
enum { MCR = 0x00, MSR = 0x04, TSR = 0x08, RF0R = 0x0C, IER = 0x14, ESR = 0x18, BTR = 0x1C };
enum { TX_MAILBOX = 0x180, RX_MAILBOX = 0x1B0 };
enum { FMR = 0x200, FM1R = 0x204, FS1R = 0x20C, FFA1R = 0x214, FA1R = 0x21C, F0R1 = 0x240, F0R2 = 0x244 };
enum { MCR_INRQ = 1, MCR_TXFP = 1 << 2, MCR_RFLM = 1 << 3, MCR_ABOM = 1 << 6, MSR_INAK = 1, MSR_SLAK = 1 << 1 };
enum { TSR_ALL_RQCP = 0x010101, TSR_ALL_ABRQ = 0x808080, TSR_TME0 = 1 << 26, RF0R_FMP = 3, RF0R_RFOM = 1 << 5 };
enum { IER_TMEIE = 1, IER_FMPIE0 = 1 << 1, ESR_EPVF = 1 << 1, ESR_BOFF = 1 << 2 };
enum { ID_TXRQ = 1, ID_RTR = 1 << 1, ID_IDE = 1 << 2 };
enum { FMR_FINIT = 1, FMR_CAN2SB = 0x3F << 8, BANK_BYTES = 8, SECOND_BANK = 14 };
enum { LONGEST_JUMP = 4 }; /* the quanta that fit into SJW */

/* Frames leave in order, a full FIFO drops the newest one, and bus-off ends by itself. */
enum { MODE = MCR_TXFP | MCR_RFLM | MCR_ABOM };

static uint32_t registers_of(controller_t controller) { return IS_SECOND(controller) ? SECOND_CAN : CAN; }

/* Returns an identifier as mailboxes and filters store it. */
static uint32_t encode(uint32_t id, uint8_t flags) { return flags & QUORING_CAN_EXTENDED ? id << 3 | ID_IDE : id << 21; }

static void put_bits(uint32_t address, uint32_t mask, uint32_t bits) { put(address, (get(address) & ~mask) | bits); }

/* The first controller has the filters of both. Returns false if its clock is off. */
static bool set_filter(controller_t controller)
{
    driver_t *driver = driver_of(controller);
    const quoring_can_t *bus = &driver->bus;
    uint32_t bank = IS_SECOND(controller) ? SECOND_BANK : 0;
    uint32_t bit = 1u << bank;
    put_bits(CAN + FMR, FMR_FINIT, FMR_FINIT);
    /* A boot loader or HAL_CAN_ConfigFilter() may have given all banks to one controller. */
    if (CONTROLLERS == 2) put_bits(CAN + FMR, FMR_CAN2SB, SECOND_BANK << 8);
    else if (!(get(CAN + FMR) & FMR_CAN2SB)) put_bits(CAN + FMR, FMR_CAN2SB, 1 << 8);
    put_bits(CAN + FA1R, bit | driver->command_banks, 0);
    driver->command_banks = 0;
    put_bits(CAN + FM1R, bit, 0);   /* with a mask */
    put_bits(CAN + FS1R, bit, bit); /* of 32 bits */
    put_bits(CAN + FFA1R, bit, 0);
    put(CAN + F0R1 + bank * BANK_BYTES, driver->listener ? 0 : encode(bus->first_id, bus->flags));
    put(CAN + F0R2 + bank * BANK_BYTES, driver->listener ? ID_RTR : encode(QUORING_CAN_MASK, bus->flags) | ID_IDE | ID_RTR);
    put_bits(CAN + FA1R, bit, bit);
    put_bits(CAN + FMR, FMR_FINIT, 0);
    return !IS_SECOND(controller) || (get(CAN + FA1R) & bit);
}

/* A frame that is on the bus is finished, but not repeated. */
static void empty_mailboxes(controller_t controller) { put(registers_of(controller) + TSR, TSR_ALL_ABRQ); }

/* The mailboxes would keep their frames, which would leave after the next start, however late. */
static bool stop_controller(controller_t controller)
{
    uint32_t can = registers_of(controller);
    put(can + IER, 0);
    empty_mailboxes(controller);
    put(can + MCR, MODE | MCR_INRQ);
    return reaches(can + MSR, MSR_INAK | MSR_SLAK, MSR_INAK);
}

/* It does not wait for the end of the initialization, which needs an idle bus. */
static refusal_t start_controller(controller_t controller, uint32_t clock_hz)
{
    uint32_t can = registers_of(controller);
    const quoring_can_t *bus = &driver_of(controller)->bus;
    if (bus->flags & QUORING_CAN_FD) return NO_CAN_FD;
    timing_t bit = find_timing(clock_hz, bus->bit_rate, 17000 / SAMPLE_POINT, SAMPLE_POINT, IS_SAMPLE_POINT_STATED);
    if (bit.prescaler == 0 || bit.prescaler > 1024) return NO_BIT_TIMING;
    uint32_t jump = bit.after < LONGEST_JUMP ? bit.after : LONGEST_JUMP;
    put(can + BTR, (jump - 1) << 24 | (bit.after - 1) << 20 | (bit.before - 1) << 16 | (bit.prescaler - 1));
    if (!set_filter(controller)) return CAN_IS_OFF;
    enable_interrupt(IS_SECOND(controller) ? SECOND_TX_IRQ : TX_IRQ);
    enable_interrupt(IS_SECOND(controller) ? SECOND_RX0_IRQ : RX0_IRQ);
    put(can + IER, IER_TMEIE | IER_FMPIE0);
    put(can + MCR, MODE);
    return NO_REFUSAL;
}

static void acknowledge_interrupt(controller_t controller) { put(registers_of(controller) + TSR, TSR_ALL_RQCP); }

/* The interrupt stays raised while a frame waits, so the CPU never leaves a handler that ignores it. */
static bool has_ignored_frame(controller_t controller)
{
    (void)controller;
    return false;
}

static bool take_frame(controller_t controller, uint32_t fifo, quoring_can_frame_t *frame, uint8_t *flags)
{
    uint32_t control = registers_of(controller) + RF0R + 4 * fifo;
    uint32_t mailbox = registers_of(controller) + RX_MAILBOX + 16 * fifo;
    /* The last frame shows until its mailbox is released. The next one interrupts again. */
    uint32_t status = get(control);
    if (!(status & RF0R_FMP) || (status & RF0R_RFOM)) return false;
    uint32_t identifier = get(mailbox);
    uint8_t code = get(mailbox + 4) & 15;
    *flags = identifier & ID_IDE ? QUORING_CAN_EXTENDED : 0;
    frame->id = identifier >> (identifier & ID_IDE ? 3 : 21);
    frame->size = code < 8 ? code : 8;
    get_data(mailbox + 8, frame);
    put(control, RF0R_RFOM);
    return true;
}

/* Returns one bit for each mailbox in which a frame waits. */
NOT_INLINED static uint32_t full_mailboxes(controller_t controller) { return ~get(registers_of(controller) + TSR) / TSR_TME0 & 7; }

static uint32_t identifier_in(controller_t controller, uint32_t number)
{
    return get(registers_of(controller) + TX_MAILBOX + 16 * number) & ~(uint32_t)ID_TXRQ;
}

static bool give_frame(controller_t controller, const quoring_can_frame_t *frame, uint8_t flags)
{
    for (uint32_t number = 0; number < MAILBOXES; number++) {
        if (full_mailboxes(controller) >> number & 1) continue;
        uint32_t mailbox = registers_of(controller) + TX_MAILBOX + 16 * number;
        put(mailbox + 4, frame->size);
        put_data(mailbox + 8, frame, 8);
        put(mailbox, encode(frame->id, flags) | ID_TXRQ);
        return true;
    }
    return false;
}

static int bus_state(controller_t controller)
{
    uint32_t can = registers_of(controller);
    if (get(can + MCR) & MCR_INRQ) return QUORING_BUS_OFF; /* other code has stopped it */
    uint32_t status = get(can + ESR);
    return status & ESR_BOFF ? QUORING_BUS_OFF : status & ESR_EPVF ? QUORING_BUS_PASSIVE : QUORING_BUS_ACTIVE;
}

/* ---- FIFO 1, for commands -------------------------------------------------------------------- */

enum { RF1R = RF0R + 4, RF0R_FOVR = 1 << 4, IER_FMPIE1 = 1 << 4, RX1_IRQ = RX0_IRQ + 1, SECOND_RX1_IRQ = SECOND_RX0_IRQ + 1 };

/* Without RFLM, a full FIFO replaces its last frame by the newest one, which may be a STOP. */
static void open_command_fifo(controller_t controller)
{
    uint32_t can = registers_of(controller);
    /* Frames from before the last start must not become commands now. */
    for (uint32_t frame = 0; frame < MAILBOXES; frame++) {
        put(can + RF1R, RF0R_RFOM | RF0R_FOVR);
        reaches(can + RF1R, RF0R_RFOM, 0);
    }
    put_bits(can + MCR, MCR_RFLM, 0);
    enable_interrupt(IS_SECOND(controller) ? SECOND_RX1_IRQ : RX1_IRQ);
    put_bits(can + IER, IER_FMPIE1, IER_FMPIE1);
}

/* Gives the filter for all data frames 16 bits, so that it loses against any filter of 32 bits. */
static void demote_filter(uint32_t bank)
{
    const uint32_t without_rtr = 1u << 4 << 16;
    put_bits(CAN + FS1R, 1u << bank, 0);
    put(CAN + F0R1 + bank * BANK_BYTES, without_rtr);
    put(CAN + F0R2 + bank * BANK_BYTES, without_rtr);
}

/* Returns false if no bank is free. The filter for one identifier is a list, because that wins
 * against the mask that accepts all frames. */
static bool add_command_filter(controller_t controller, uint32_t id, uint32_t mask, uint8_t flags)
{
    driver_t *driver = driver_of(controller);
    uint32_t first = IS_SECOND(controller) ? SECOND_BANK : 0, bank = first + 1;
    if (!driver->take_command) open_command_fifo(controller);
    while (driver->command_banks >> bank & 1) bank++;
    uint32_t bit = 1u << bank;
    /* Other code may run CAN2, from which the port takes only banks that are off. */
    bool is_of_other = bank == (get(CAN + FMR) & FMR_CAN2SB) >> 8;
    if (bank == first + SECOND_BANK || (is_of_other && (get(CAN + FA1R) & bit))) return false;
    put_bits(CAN + FMR, FMR_FINIT, FMR_FINIT);
    if (is_of_other) put_bits(CAN + FMR, FMR_CAN2SB, (bank + 1) << 8);
    bool is_list = mask == all_bits(flags);
    if (!is_list) demote_filter(first);
    put_bits(CAN + FM1R, bit, is_list ? bit : 0);
    put_bits(CAN + FS1R, bit, bit);
    put_bits(CAN + FFA1R, bit, bit);
    put(CAN + F0R1 + bank * BANK_BYTES, encode(id, flags));
    put(CAN + F0R2 + bank * BANK_BYTES, is_list ? encode(id, flags) : encode(mask, flags) | ID_IDE | ID_RTR);
    put_bits(CAN + FA1R, bit, bit);
    put_bits(CAN + FMR, FMR_FINIT, 0);
    driver->command_banks |= bit;
    return true;
}

static void remove_command_filters(controller_t controller) { set_filter(controller); }

static bool take_command(controller_t controller, quoring_can_frame_t *frame, uint8_t *flags)
{
    uint32_t control = registers_of(controller) + RF1R;
    if (get(control) & RF0R_FOVR) {
        put(control, RF0R_FOVR);
        driver_of(controller)->on_overrun();
    }
    return take_frame(controller, 1, frame, flags);
}
