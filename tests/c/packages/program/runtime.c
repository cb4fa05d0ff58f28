/* The functions that a compiler expects, for boards without a C library. The libraries of Quoring
 * have their own `memcpy` and others, which must not collide with these. */
#include <stddef.h>
#include <stdint.h>

void *memmove(void *to, const void *from, size_t size)
{
    uint8_t *target = to;
    const uint8_t *source = from;
    if (target < source)
        while (size--) *target++ = *source++;
    else
        while (size--) target[size] = source[size];
    return to;
}

void *memcpy(void *to, const void *from, size_t size) { return memmove(to, from, size); }

void *memset(void *to, int byte, size_t size)
{
    while (size--) ((uint8_t *)to)[size] = (uint8_t)byte;
    return to;
}

int memcmp(const void *left, const void *right, size_t size)
{
    for (const uint8_t *a = left, *b = right; size--; a++, b++)
        if (*a != *b) return *a - *b;
    return 0;
}

/* The libgcc for lx106 leaves these to the ROM of the ESP8266. */
#if defined(__XTENSA__)
uint64_t __udivdi3(uint64_t dividend, uint64_t divisor)
{
    uint64_t rest = 0;
    for (int bit = 0; bit < 64; bit++) {
        rest = rest << 1 | dividend >> 63;
        dividend <<= 1;
        if (rest >= divisor) rest -= divisor, dividend |= 1;
    }
    return dividend;
}

uint32_t __udivsi3(uint32_t dividend, uint32_t divisor) { return (uint32_t)__udivdi3(dividend, divisor); }
uint32_t __umodsi3(uint32_t dividend, uint32_t divisor) { return dividend - __udivsi3(dividend, divisor) * divisor; }

uint64_t __muldi3(uint64_t left, uint64_t right)
{
    uint64_t product = 0;
    for (; right; right >>= 1, left <<= 1)
        if (right & 1) product += left;
    return product;
}
#endif
