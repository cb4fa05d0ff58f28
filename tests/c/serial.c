/* Messages on a byte stream: quoring_serial.h. */
#include <string.h>

#include "quoring_serial.h"
#include "world.h"

/* Passes bytes to a decoder, and returns the size of the last message that they complete. */
static size_t decode(quoring_serial_t *serial, const uint8_t *line, size_t count)
{
    size_t size = 0;
    while (count-- > 0) size = quoring_serial_decode(serial, *line++);
    return size;
}

/* The example of LINKS.md, which the tests of `transport::serial` use too. */
static void the_bytes_are_those_of_rust(void)
{
    static const uint8_t message[] = {0x11, 0x22, 0x00, 0x33};
    static const uint8_t expected[] = {0x00, 0x03, 0x11, 0x22, 0x06, 0x33, 0x1e, 0x43, 0xde, 0xf1, 0x00};
    uint8_t line[QUORING_SERIAL_BYTES(sizeof message)];
    CHECK(quoring_serial_encode(message, sizeof message, line) == sizeof expected);
    CHECK(memcmp(line, expected, sizeof expected) == 0);
}

static void messages_arrive_after_noise_and_damaged_ones_do_not(void)
{
    for (world.seed = 0; world.seed < 20000; world.seed++) {
        size_t size = 1 + (world.random = world.seed) % 800, count, i;
        uint32_t zeros = 1u << random_below(14);
        uint8_t *message = malloc(size), *line = malloc(QUORING_SERIAL_BYTES(size));
        quoring_serial_t serial = {0};
        serial.buffer = malloc(serial.size = QUORING_SERIAL_BUFFER(size));
        for (i = 0; i < size; i++) message[i] = random_below(zeros) ? (uint8_t)(1 + random_below(255)) : 0;
        count = quoring_serial_encode(message, size, line);
        CHECK(count % 64 != 0); /* the last packet of USB is short */
        for (i = random_below(1000); i > 0; i--) CHECK(!quoring_serial_decode(&serial, (uint8_t)random_below(256)));
        CHECK(decode(&serial, line, count) == size && memcmp(serial.buffer, message, size) == 0);
        serial.size--;
        CHECK(decode(&serial, line, count) == 0);
        serial.size++;
        line[1 + random_below((uint32_t)count - 2)] ^= (uint8_t)(1 << random_below(8));
        if (decode(&serial, line, count)) CHECK(memcmp(serial.buffer, message, size) == 0);
        free(message), free(line), free(serial.buffer);
    }
}

int main(void)
{
    the_bytes_are_those_of_rust();
    messages_arrive_after_noise_and_damaged_ones_do_not();
    return 0;
}
