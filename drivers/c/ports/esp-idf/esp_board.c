/* Clock, chip id and partition. */
#include "esp_mac.h"
#include "esp_partition.h"
#include "esp_random.h"
#include "esp_timer.h"

#include "../common/quoring_port.h"
#include "quoring_esp.h"

/* Most errors of ESP-IDF are positive. */
static int translate(esp_err_t error) { return error == ESP_OK ? QUORING_OK : QUORING_E_FLASH; }

static int read_flash(void *partition, uint32_t offset, void *bytes, size_t size)
{
    return translate(esp_partition_read(partition, offset, bytes, size));
}

static int write_flash(void *partition, uint32_t offset, const void *bytes, size_t size)
{
    return translate(esp_partition_write(partition, offset, bytes, size));
}

/* It blocks, because no task runs during an erase anyway. */
static int erase_flash(void *context, uint32_t offset)
{
    const esp_partition_t *partition = context;
    return translate(esp_partition_erase_range(partition, offset, partition->erase_size));
}

static uint64_t now_us(void *context)
{
    (void)context;
    return (uint64_t)esp_timer_get_time();
}

int quoring_esp_open(quoring_config_t *config, const char *partition_label)
{
    static uint8_t address[8]; /* chips with 802.15.4 have eight bytes */
    if (!partition_label) return QUORING_E_ARGUMENT; /* it would match the first partition */
    const esp_partition_t *partition =
        esp_partition_find_first(ESP_PARTITION_TYPE_DATA, ESP_PARTITION_SUBTYPE_ANY, partition_label);
    /* Erased flash would not read as 0xFF through the cipher. */
    if (!partition || partition->encrypted) return QUORING_E_FLASH;
    config->flash.context = (void *)partition;
    config->flash.page_size = partition->erase_size;
    config->flash.word_size = 4;
    config->flash.read = read_flash;
    config->flash.write = write_flash;
    config->flash.erase = erase_flash;
    if (esp_efuse_mac_get_default(address) == ESP_OK) {
        config->chip_id = address;
        config->chip_id_size = sizeof address;
    }
    esp_fill_random(&config->random, sizeof config->random);
    config->now_us = now_us;
    int result = quoring_divide_pages(&config->flash, partition->size / partition->erase_size);
    return result == QUORING_OK ? quoring_task_open(config) : result;
}
