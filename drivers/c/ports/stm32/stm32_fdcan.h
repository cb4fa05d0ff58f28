/* The part of stm32_can.c for FDCAN. The G0 and G4 have a fixed message RAM layout. The H7 gets the
 * same one with longer receive FIFOs, in QUORING_STM32_CAN_WORDS of the memory that its
 * controllers share. On all chips, the memory of FDCAN2 follows that of FDCAN1. */

enum { ELEMENT = 72, STANDARD_FILTER = 0, EXTENDED_FILTER = 0x70, RX_FIFO = 0xB0 };

#ifdef QUORING_STM32H7
enum { CAN = 0x4000A000, RAM = 0x4000AC00, CAN_IRQ = 19, RX_FRAMES = 32, TX_FIFO = RX_FIFO + RX_FRAMES * ELEMENT };
enum { SECOND_CAN = 0x4000A400, SECOND_RAM = RAM + 4 * QUORING_STM32_CAN_WORDS, SECOND_CAN_IRQ = 20 };
enum { SIDFC = 0x84, XIDFC = 0x88, RXF0C = 0xA0, RXF1C = 0xB0, RXESC = 0xBC, TXESC = 0xC8 };
enum { RXF1S = 0xB4, RXF1A = 0xB8, IR_RF1N = 1 << 4, COMMAND_FRAMES = 5, COMMAND_FIFO = TX_FIFO + MAILBOXES * ELEMENT };
enum { PART_BEGIN = 0xFFFC, PART_SIZE = 0x3FFF << 16, REVISION_Y = 0x1003 };
enum { RXF0S = 0xA4, RXF0A = 0xA8, TXBRP = 0xCC, TXBAR = 0xD0, TXBTIE = 0xE0, IR_TC = 1 << 9, IR_BO = 1 << 25 };
#else
#ifdef QUORING_STM32G0
enum { RAM = 0x4000B400, SECOND_CAN_IRQ = 21 }; /* the controllers share their interrupt */
#else
enum { RAM = 0x4000A400, SECOND_CAN_IRQ = 86 };
#endif
enum { CAN = 0x40006400, CAN_IRQ = 21, TX_FIFO = 0x278 };
enum { RXF1S = 0x98, RXF1A = 0x9C, IR_RF1N = 1 << 3, COMMAND_FRAMES = 3, COMMAND_FIFO = 0x188, GFC_F1OM = 1 << 8 };
enum { SECOND_CAN = 0x40006800, SECOND_RAM = RAM + TX_FIFO + MAILBOXES * ELEMENT };
enum { RXF0S = 0x90, RXF0A = 0x94, TXBRP = 0xC8, TXBAR = 0xCC, TXBTIE = 0xDC, IR_TC = 1 << 7, IR_BO = 1 << 19 };
#endif

enum { DBTP = 0x0C, CCCR = 0x18, NBTP = 0x1C, PSR = 0x44, TDCR = 0x48, IR = 0x50, IE = 0x54 };
enum { ILS = 0x58, ILE = 0x5C, GFC = 0x80, TXBC = 0xC0, TXFQS = 0xC4 };
enum { CCCR_INIT = 1, CCCR_CCE = 1 << 1, CCCR_FDOE = 1 << 8, CCCR_BRSE = 1 << 9, DBTP_TDC = 1 << 23 };
enum { PSR_EP = 1 << 5, PSR_BO = 1 << 7, IR_RF0N = 1, RXF0S_FILL = 0x7F, TXFQS_FULL = 1 << 21 };
enum { GFC_REJECT_REMOTE = 0x03, GFC_REJECT_OTHERS = 0x28 };
enum { ELEMENT_XTD = 1 << 30, ELEMENT_BRS = 1 << 20, ELEMENT_FDF = 1 << 21 };

/* The payload size for each DLC. */
static const uint8_t sizes[16] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 12, 16, 20, 24, 32, 48, 64};

NOT_INLINED static uint32_t registers_of(controller_t controller) { return IS_SECOND(controller) ? SECOND_CAN : CAN; }
static uint32_t memory_of(controller_t controller) { return IS_SECOND(controller) ? SECOND_RAM : RAM; }

/* Returns an identifier as the memory stores it. */
static uint32_t encode(uint32_t id, uint8_t flags) { return flags & QUORING_CAN_EXTENDED ? ELEMENT_XTD | id : id << 18; }

static void lay_out_memory(controller_t controller)
{
    uint32_t can = registers_of(controller);
    uint32_t ram = memory_of(controller);
    const quoring_can_t *bus = &driver_of(controller)->bus;
    const uint32_t by_mask = 2u << 30;
    uint32_t filtering = GFC_REJECT_REMOTE | (driver_of(controller)->listener ? 0 : GFC_REJECT_OTHERS);
    /* The memory has error correction, so each word is written before the controller reads it. */
    for (uint32_t at = 0; at < TX_FIFO + MAILBOXES * ELEMENT; at += 4) put(ram + at, 0);
    if (bus->flags & QUORING_CAN_EXTENDED) {
        const uint32_t to_fifo = 1u << 29;
        put(ram + EXTENDED_FILTER, to_fifo | bus->first_id);
        put(ram + EXTENDED_FILTER + 4, by_mask | QUORING_CAN_MASK);
    } else {
        const uint32_t to_fifo = 1u << 27;
        put(ram + STANDARD_FILTER, by_mask | to_fifo | bus->first_id << 16 | (QUORING_CAN_MASK & 0x7FF));
    }
#ifdef QUORING_STM32H7
    uint32_t offset = ram - RAM;
    put(can + GFC, filtering);
    put(can + SIDFC, 1 << 16 | (offset + STANDARD_FILTER));
    put(can + XIDFC, 1 << 16 | (offset + EXTENDED_FILTER));
    put(can + RXF0C, RX_FRAMES << 16 | (offset + RX_FIFO));
    put(can + TXBC, MAILBOXES << 24 | (offset + TX_FIFO));
    put(can + RXESC, 7); /* elements for 64 bytes */
    put(can + TXESC, 7);
#else
    put(can + GFC, 1 << 24 | 1 << 16 | filtering); /* one filter of each kind */
    put(can + TXBC, 0);                            /* a FIFO, not a queue by priority */
#endif
}

static bool set_data_rate(controller_t controller, uint32_t clock_hz)
{
    uint32_t can = registers_of(controller);
    const quoring_can_t *bus = &driver_of(controller)->bus;
    timing_t bit = find_timing(clock_hz, bus->data_bit_rate, 33000 / DATA_SAMPLE_POINT, DATA_SAMPLE_POINT, IS_DATA_SAMPLE_POINT_STATED);
    if (bit.prescaler == 0 || bit.prescaler > 32) return false;
    /* Fast bits are shorter than the delay of the transceiver, which the controller can measure. */
    uint32_t compensation = bit.prescaler <= 2 ? DBTP_TDC : 0;
    put(can + TDCR, compensation ? bit.prescaler * (1 + bit.before) << 8 : 0);
    uint32_t segments = (bit.before - 1) << 8 | (bit.after - 1) << 4 | (bit.after - 1);
    put(can + DBTP, compensation | (bit.prescaler - 1) << 16 | segments);
    return true;
}

#ifdef QUORING_STM32H7

/* Returns whether a register of FDCAN2 describes a part of the memory that begins below `end`. */
static bool has_part_below(uint32_t at, uint32_t end)
{
    uint32_t part = get(SECOND_CAN + at);
    return (part & PART_SIZE) != 0 && (part & PART_BEGIN) < end;
}

/* Returns whether other code has given FDCAN2 any memory below `end`. */
static bool is_other_below(uint32_t end)
{
    static const uint8_t parts[] = {SIDFC, XIDFC, RXF0C, RXF1C, TXBC};
    for (uint32_t number = 0; CONTROLLERS == 1 && number < sizeof parts; number++) {
        if (has_part_below(parts[number], end)) return true;
    }
    return false;
}

/* The older revisions have an erratum for two controllers (ES0392). It is only a warning, because
 * the program may never run both at the same time. */
static void check_revision(controller_t controller)
{
    uint32_t id = get(DBGMCU_IDC);
    bool is_old = (id & 0xFFF) == H74X_H75X && id >> 16 <= REVISION_Y;
    if (is_old && (IS_SECOND(controller) || is_other_below(UINT32_MAX))) warn_of(OLD_REVISION);
}

#endif

/* Access to the configuration empties all FIFOs. It keeps the format of the frames. */
static bool stop_controller(controller_t controller)
{
    uint32_t can = registers_of(controller);
    const driver_t *driver = driver_of(controller);
    uint32_t mode = get(can + CCCR) & (CCCR_FDOE | CCCR_BRSE);
    put(can + CCCR, mode | CCCR_INIT);
    bool is_stopped = reaches(can + CCCR, CCCR_INIT, CCCR_INIT);
    if (driver->take_command && (get(can + RXF1S) & RXF0S_FILL)) driver->on_overrun();
    put(can + CCCR, mode | CCCR_INIT | CCCR_CCE);
    return is_stopped;
}

static refusal_t start_controller(controller_t controller, uint32_t clock_hz)
{
    uint32_t can = registers_of(controller);
    const quoring_can_t *bus = &driver_of(controller)->bus;
#ifdef QUORING_STM32H7
    /* STM32CubeMX gives both controllers the same memory unless it is told otherwise. */
    if (is_other_below(4 * QUORING_STM32_CAN_WORDS)) return CAN_MEMORY_IS_TAKEN;
    check_revision(controller);
#endif
    timing_t bit = find_timing(clock_hz, bus->bit_rate, 256, SAMPLE_POINT, IS_SAMPLE_POINT_STATED);
    if (bit.prescaler == 0 || bit.prescaler > 512) return NO_BIT_TIMING;
    put(can + NBTP, (bit.after - 1) << 25 | (bit.prescaler - 1) << 16 | (bit.before - 1) << 8 | (bit.after - 1));
    uint32_t mode = bus->flags & QUORING_CAN_FD ? CCCR_FDOE : 0;
    if (mode != 0 && bus->data_bit_rate > bus->bit_rate) {
        if (!set_data_rate(controller, clock_hz)) return NO_BIT_TIMING;
        mode |= CCCR_BRSE;
    }
    put(can + CCCR, CCCR_INIT | CCCR_CCE | mode);
    lay_out_memory(controller);
    put(can + TXBTIE, (1 << MAILBOXES) - 1);
    put(can + IE, IR_RF0N | IR_TC | IR_BO);
    put(can + ILS, 0); /* all causes take the first line */
    put(can + ILE, 1);
    enable_interrupt(IS_SECOND(controller) ? SECOND_CAN_IRQ : CAN_IRQ);
    put(can + CCCR, mode);
    return reaches(can + CCCR, CCCR_INIT, 0) ? NO_REFUSAL : CAN_IS_OFF;
}

/* The controller stops at bus-off, and recovers only when it is started again. This function does
 * that by the state, because HAL_FDCAN_IRQHandler() clears the flag of the interrupt. A controller
 * that other code has stopped counts as off, and stays so. */
static int bus_state(controller_t controller)
{
    uint32_t can = registers_of(controller);
    uint32_t status = get(can + PSR);
    uint32_t control = get(can + CCCR);
    if ((status & PSR_BO) && (control & (CCCR_INIT | CCCR_CCE)) == CCCR_INIT) put(can + CCCR, control - CCCR_INIT);
    if ((status & PSR_BO) || (control & CCCR_INIT)) return QUORING_BUS_OFF;
    return status & PSR_EP ? QUORING_BUS_PASSIVE : QUORING_BUS_ACTIVE;
}

static void acknowledge_interrupt(controller_t controller)
{
    uint32_t can = registers_of(controller);
    put(can + IR, get(can + IR));
    bus_state(controller);
}

/* Returns whether a handler has cleared the flag of a frame, but has left the frame in the FIFO. */
static bool has_ignored_frame(controller_t controller)
{
    uint32_t can = registers_of(controller);
    return (get(can + RXF0S) & RXF0S_FILL) && !(get(can + IR) & IR_RF0N);
}

static bool take_frame(controller_t controller, uint32_t fifo, quoring_can_frame_t *frame, uint8_t *flags)
{
    uint32_t can = registers_of(controller) + fifo * (RXF1S - RXF0S);
    uint32_t status = get(can + RXF0S);
    if ((status & RXF0S_FILL) == 0) return false;
    uint32_t index = status >> 8 & 0x3F;
    uint32_t element = memory_of(controller) + RX_FIFO + fifo * (COMMAND_FIFO - RX_FIFO) + index * ELEMENT;
    uint32_t identifier = get(element);
    uint32_t format = get(element + 4);
    *flags = (identifier & ELEMENT_XTD ? QUORING_CAN_EXTENDED : 0) | (format & ELEMENT_FDF ? QUORING_CAN_FD : 0);
    frame->id = (identifier & 0x1FFFFFFF) >> (identifier & ELEMENT_XTD ? 0 : 18);
    frame->size = sizes[format >> 16 & 15];
    if (!(format & ELEMENT_FDF) && frame->size > 8) frame->size = 8;
    get_data(element + 8, frame);
    put(can + RXF0A, index);
    return true;
}

/* Returns one bit for each mailbox in which a frame waits. */
static uint32_t full_mailboxes(controller_t controller) { return get(registers_of(controller) + TXBRP); }

static uint32_t identifier_in(controller_t controller, uint32_t number) { return get(memory_of(controller) + TX_FIFO + number * ELEMENT); }

static void resume_controller(controller_t controller)
{
    uint32_t can = registers_of(controller);
    put(can + CCCR, get(can + CCCR) & (CCCR_FDOE | CCCR_BRSE));
    reaches(can + CCCR, CCCR_INIT, 0);
}

/* The frames of a FIFO cannot be canceled, but a stop drops them. */
static void empty_mailboxes(controller_t controller)
{
    stop_controller(controller);
    resume_controller(controller);
}

static bool give_frame(controller_t controller, const quoring_can_frame_t *frame, uint8_t flags)
{
    uint32_t can = registers_of(controller);
    uint32_t status = get(can + TXFQS);
    if (status & TXFQS_FULL) return false;
    uint32_t index = status >> 16 & 0x1F;
    uint32_t element = memory_of(controller) + TX_FIFO + index * ELEMENT;
    uint32_t code = 0;
    while (sizes[code] < frame->size) code++;
    put(element, encode(frame->id, flags));
    put(element + 4, code << 16 | (flags & QUORING_CAN_FD ? ELEMENT_FDF | ELEMENT_BRS : 0));
    put_data(element + 8, frame, sizes[code]);
    put(can + TXBAR, 1u << index);
    return true;
}

/* ---- FIFO 1, for commands -----------------------------------------------------------------------
 * Their filters follow the cluster's. A filter that is 0 is off. */

enum { STANDARD_FILTERS = 28, EXTENDED_FILTERS = 8 };

/* The FIFO overwrites its oldest frame, because the newest one may be a STOP. */
static void open_command_fifo(controller_t controller)
{
    uint32_t can = registers_of(controller);
    stop_controller(controller);
#ifdef QUORING_STM32H7
    const uint32_t overwrites = 1u << 31;
    uint32_t offset = memory_of(controller) - RAM;
    for (uint32_t at = 0; at < COMMAND_FRAMES * ELEMENT; at += 4) put(RAM + offset + COMMAND_FIFO + at, 0);
    put(can + SIDFC, STANDARD_FILTERS << 16 | (offset + STANDARD_FILTER));
    put(can + XIDFC, EXTENDED_FILTERS << 16 | (offset + EXTENDED_FILTER));
    put(can + RXF1C, overwrites | COMMAND_FRAMES << 16 | (offset + COMMAND_FIFO));
    put(can + RXESC, 0x77);
#else
    put(can + GFC, EXTENDED_FILTERS << 24 | STANDARD_FILTERS << 16 | GFC_F1OM | GFC_REJECT_REMOTE);
#endif
    put(can + IE, get(can + IE) | IR_RF1N);
    resume_controller(controller);
}

/* Returns false if no filter is free. */
static bool add_command_filter(controller_t controller, uint32_t id, uint32_t mask, uint8_t flags)
{
    const uint32_t by_mask = 2u << 30, to_fifo = 2;
    bool is_extended = flags & QUORING_CAN_EXTENDED;
    uint32_t filter = memory_of(controller) + (is_extended ? EXTENDED_FILTER : STANDARD_FILTER);
    uint32_t end = memory_of(controller) + (is_extended ? RX_FIFO : EXTENDED_FILTER);
    if (!driver_of(controller)->take_command) open_command_fifo(controller);
    do {
        filter += is_extended ? 8 : 4;
        if (filter == end) return false;
    } while (get(filter) != 0);
    /* The first word switches the filter on. */
    if (is_extended) put(filter + 4, by_mask | mask);
    put(filter, is_extended ? to_fifo << 29 | (id & 0x1FFFFFFF) : by_mask | to_fifo << 27 | (id & 0x7FF) << 16 | mask);
    return true;
}

static void remove_command_filters(controller_t controller)
{
    for (uint32_t at = STANDARD_FILTER + 4; at < EXTENDED_FILTER; at += 4) put(memory_of(controller) + at, 0);
    for (uint32_t at = EXTENDED_FILTER + 8; at < RX_FIFO; at += 8) put(memory_of(controller) + at, 0);
}

/* A full FIFO loses its oldest frame, because the controller may be overwriting it. That also
 * reveals an overrun, for which the overwrite mode has no flag. */
static bool take_command(controller_t controller, quoring_can_frame_t *frame, uint8_t *flags)
{
    uint32_t can = registers_of(controller);
    for (uint32_t status; ((status = get(can + RXF1S)) & RXF0S_FILL) == COMMAND_FRAMES;) {
        put(can + RXF1A, status >> 8 & 0x3F);
        driver_of(controller)->on_overrun();
    }
    return take_frame(controller, 1, frame, flags);
}
