/* Frames on a byte stream, such as a UART. The bytes are those of `transport::serial`, so boards
 * with C and with Rust firmware understand each other:
 *
 *     0 | COBS(frame | CRC-32C) | 0
 *
 * COBS removes the zeros. Each run of up to 254 other bytes follows a code, which is its length
 * plus one. A code below 255 also stands for a zero after the run, except for the last code.
 */
#ifndef QUORING_SERIAL_H
#define QUORING_SERIAL_H

#include "quoring.h"

/* The most bytes on the line for a frame of `size` bytes. */
#define QUORING_SERIAL_BYTES(size) ((size) + 8 + (size) / 254)

/* The bytes of the buffer of a decoder for frames of up to `size` bytes. */
#define QUORING_SERIAL_BUFFER(size) ((size) + 4)

/* Writes a frame to `line`, which has QUORING_SERIAL_BYTES(size) bytes. Returns how many it used. */
static inline size_t quoring_serial_encode(const void *frame, size_t size, uint8_t *line)
{
    uint32_t crc = quoring_crc32c(0, frame, size);
    size_t code = 1, end = 2, i; /* the positions of the run's code and of its end */
    line[0] = 0;
    for (i = 0; i < size + 4; i++) {
        uint8_t byte = i < size ? ((const uint8_t *)frame)[i] : (uint8_t)(crc >> 8 * (i - size));
        if (end - code == 255) {
            line[code] = 255;
            code = end++;
        }
        if (byte == 0) {
            line[code] = (uint8_t)(end - code);
            code = end++;
        } else {
            line[end++] = byte;
        }
    }
    line[code] = (uint8_t)(end - code);
    line[end] = 0;
    return end + 1;
}

/* The decoder of one line. Set `buffer` and `size`, and all else to zero. */
typedef struct quoring_serial {
    uint8_t *buffer;
    size_t size;   /* of the buffer: QUORING_SERIAL_BUFFER(frame) */
    size_t length; /* of the frame so far; above `size` if it does not fit */
    uint8_t left;  /* bytes of the current run that are still to come */
    bool has_zero; /* whether a zero follows the current run */
} quoring_serial_t;

/* Takes the next byte from the line. If it completes an intact frame, returns the size of that
 * frame, which is in `buffer` until the next call. Otherwise returns 0. */
static inline size_t quoring_serial_decode(quoring_serial_t *serial, uint8_t byte)
{
    if (byte == 0) {
        size_t length = serial->left == 0 ? serial->length : 0;
        serial->length = 0;
        serial->left = 0;
        serial->has_zero = false;
        if (length <= 4 || length > serial->size) return 0;
        /* Any bytes that are followed by their CRC-32C have this CRC-32C. */
        return quoring_crc32c(0, serial->buffer, length) == 0x48674BC7u ? length - 4 : 0;
    }
    if (serial->left > 0) {
        serial->left--;
    } else {
        bool had_zero = serial->has_zero;
        serial->left = (uint8_t)(byte - 1);
        serial->has_zero = byte != 255;
        if (!had_zero) return 0;
        byte = 0;
    }
    if (serial->length < serial->size) serial->buffer[serial->length] = byte;
    if (serial->length <= serial->size) serial->length++;
    return 0;
}

#endif
