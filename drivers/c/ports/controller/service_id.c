/* The flash page with the machine id, which follows the node's pages. */
#include "controller_parts.h"

enum { LONGEST_WAIT_US = 30 * QCTL_SECOND };

static uint32_t page_of_id(const quoring_flash_t *flash) { return (flash->log_pages + 2u * flash->snapshot_pages) * flash->page_size; }

/* Returns whether to call a function of the flash again. */
static bool is_busy(int result, uint64_t begin_us)
{
    qctl_idle(qctl.config->additions.idle_context);
    return result == QUORING_BUSY && qctl_read_clock() - begin_us < LONGEST_WAIT_US;
}

int qctl_store_cluster(uint32_t cluster)
{
    const quoring_flash_t *flash = &qctl.config->flash;
    uint32_t words[8] = {0}, stored; /* the longest flash word */
    quoring_service_id_page(cluster, (uint8_t *)words);
    uint64_t begin_us = qctl_read_clock();
    int result = QUORING_OK;
    if (flash->erase) {
        do result = flash->erase(flash->context, page_of_id(flash));
        while (is_busy(result, begin_us));
    }
    if (result == QUORING_OK) result = flash->write(flash->context, page_of_id(flash), words, sizeof words);
    if (result == QUORING_OK && flash->sync) {
        do result = flash->sync(flash->context);
        while (is_busy(result, begin_us));
    }
    if (result == QUORING_OK) result = quoring_service_load_id(qctl.config, &stored);
    if (result != QUORING_OK || stored != cluster) return QUORING_E_FLASH;
    qctl.config->cluster = cluster;
    return QUORING_OK;
}

/* The flash is read once more, because it may have failed at the start. */
int qctl_adopt_cluster(uint32_t cluster)
{
    int result = quoring_service_load_id(qctl.config, &qctl.config->cluster);
    return result != QUORING_OK || qctl.config->cluster ? result : qctl_store_cluster(cluster);
}

/* Reserves the id page from the log's pages, and reads it. */
static int open_page(void)
{
    quoring_flash_t *flash = &qctl.config->flash;
    if (!flash->read || !flash->write) return QUORING_E_CALLBACK;
    if (flash->log_pages == 0) return QUORING_E_LOG_SPACE;
    flash->log_pages--;
    qctl_service.is_id_loaded = true;
    return quoring_service_load_id(qctl.config, &qctl.config->cluster);
}

int qctl_find_cluster(void)
{
    int result = qctl_service.has_id_page && !qctl_service.is_id_loaded ? open_page() : QUORING_OK;
    return result != QUORING_OK || qctl.config->cluster ? result : QUORING_BUSY;
}
