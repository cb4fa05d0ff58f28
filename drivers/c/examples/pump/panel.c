#include "panel.h"

#include <string.h>

/* There is one panel, so its token never changes. */
enum { TOKEN = 1 };

enum { TRIES = 50 };

void panel_press(panel_t *panel, uint8_t key)
{
    panel->key = key;
    panel->has_number = false;
    panel->tries = key == STOP ? UINT32_MAX : TRIES;
}

/* A press gets its number from the next status. If that number turns up with another key, it has
 * gone to a press that was given up, and this one takes the next. */
bool panel_hear(panel_t *panel, const uint8_t status[STATUS_SIZE], uint32_t now_ms)
{
    quoring_device_hear(&panel->leader, status, now_ms);
    memcpy(panel->status, status, STATUS_SIZE);
    if (panel->key && panel->has_number && status[STATUS_NUMBER] == panel->number && status[STATUS_KEY] == panel->key) {
        panel->key = 0;
        return true;
    }
    panel->number = (uint8_t)(status[STATUS_NUMBER] + 1);
    panel->has_number = true;
    return false;
}

bool panel_frame(panel_t *panel, uint32_t now_ms, uint8_t press[KEY_SIZE])
{
    if (panel->tries == 0) panel->key = 0;
    else panel->tries--;
    press[KEY_NUMBER] = panel->number;
    press[KEY_KEY] = panel->key;
    return panel->key && panel->has_number && quoring_device_header(&panel->leader, TOKEN, now_ms, press);
}
