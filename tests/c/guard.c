/* Runs the calls in guard.txt. */
#include <stdio.h>
#include <string.h>

#include "quoring_guard.h"
#include "world.h"

static quoring_guard_t guard;
static quoring_device_t device;

static uint32_t number_of(const uint8_t *bytes, int size)
{
    uint32_t number = 0;
    for (int at = 0; at < size; at++) number = number << 8 | bytes[at];
    return number;
}

/* Returns the result of a call, or its last number if it has none. */
static uint32_t call(const char *name, uint32_t first, uint32_t second, uint32_t last)
{
    uint8_t bytes[] = {(uint8_t)(second >> 24), (uint8_t)(second >> 16), (uint8_t)(second >> 8), (uint8_t)second};
    if (strcmp(name, "accept") == 0) return quoring_guard_accept(&guard, bytes, first);
    if (strcmp(name, "live") == 0) return quoring_guard_is_live(&guard, first);
    if (strcmp(name, "header") == 0) return quoring_device_header(&device, second, first, bytes) ? number_of(bytes, 4) : 0;
    if (strcmp(name, "time") == 0) {
        quoring_guard_time(&guard, first, bytes);
        return number_of(bytes, 3);
    }
    if (strcmp(name, "start") == 0) quoring_guard_start(&guard, (uint16_t)first, (uint16_t)second, last);
    else if (strcmp(name, "hear") == 0) quoring_device_hear(&device, bytes + 1, first);
    else if (strcmp(name, "forget") == 0) memset(&device, 0, sizeof device);
    else CHECK(!"a known call");
    return last;
}

int main(void)
{
    FILE *file = fopen("tests/c/guard.txt", "r");
    CHECK(file);
    int calls = 0;
    for (char line[128], name[16]; fgets(line, sizeof line, file);) {
        long long first, second, last;
        if (line[0] == '#' || line[0] == '\n') continue;
        CHECK(sscanf(line, "%15s %lli %lli %lli", name, &first, &second, &last) == 4);
        bool is_right = call(name, (uint32_t)first, (uint32_t)second, (uint32_t)last) == last;
        if (!is_right) fputs(line, stderr);
        CHECK(is_right);
        calls++;
    }
    CHECK(calls > 50);
    return fclose(file);
}
