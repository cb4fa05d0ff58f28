/* The output and the end of a program that measures: lines of a name and a number on UART 0. */
#include "mps2.h"

static inline void print(const char *text)
{
    UART(0)->divider = 16;
    UART(0)->control = UART_TX;
    for (; *text != '\0'; text++) {
        while (UART(0)->state & UART_TX_FULL) {}
        UART(0)->data = (uint8_t)*text;
    }
}

static inline void print_value(const char *name, uint32_t value)
{
    char digits[] = "          0\n", *first = &digits[11];
    do *--first = (char)('0' + value % 10); while ((value /= 10) != 0);
    print(name);
    print(first - 1);
}

/* Asks for a reset, which ends QEMU with `-no-reboot`. */
static inline void finish(const char *last_line)
{
    print(last_line);
    *(volatile uint32_t *)0xE000ED0Cu = 0x05FA0004;
    for (;;) {}
}

#define TEXT_OF(x) #x
#define LINE_OF(x) TEXT_OF(x)
#define CHECK(condition) \
    ((condition) ? (void)0 : finish("failed in line " LINE_OF(__LINE__) ": " #condition "\n"))
