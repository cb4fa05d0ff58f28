/* The id of the machine, in the page behind those of the node. Its inverse follows it, and shows
 * that it is whole. */
#include "controller_parts.h"

enum { LISTENING_US = 3 * QCTL_SECOND, LONGEST_WAIT_US = 30 * QCTL_SECOND };

static uint32_t page_of_id(const quoring_flash_t *flash) { return (flash->log_pages + 2u * flash->snapshot_pages) * flash->page_size; }

/* Returns 0 on a blank board. */
static uint32_t load_cluster(void)
{
    const quoring_flash_t *flash = &qctl.config->flash;
    uint32_t words[2];
    int result = flash->read(flash->context, page_of_id(flash), words, sizeof words);
    return result == QUORING_OK && words[0] == ~words[1] ? words[0] : 0;
}

/* Returns whether to call a function of the flash again. */
static bool is_busy(int result, uint64_t begin_us)
{
    qctl_idle(qctl.config->additions.idle_context);
    return result == QUORING_BUSY && qctl_read_clock() - begin_us < LONGEST_WAIT_US;
}

int qctl_store_cluster(uint32_t cluster)
{
    const quoring_flash_t *flash = &qctl.config->flash;
    const uint32_t words[8] = {cluster, ~cluster}; /* the longest flash word */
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
    if (result != QUORING_OK || load_cluster() != cluster) return QUORING_E_FLASH;
    qctl.config->cluster = cluster;
    return QUORING_OK;
}

/* Takes the page of the id from the log, and reads it. */
static int open_page(void)
{
    quoring_flash_t *flash = &qctl.config->flash;
    if (!flash->read || !flash->write) return QUORING_E_CALLBACK;
    if (flash->log_pages == 0) return QUORING_E_LOG_SPACE;
    flash->log_pages--;
    qctl_service.is_id_loaded = true;
    qctl.config->cluster = load_cluster();
    return QUORING_OK;
}

/* A blank board joins the boards that have a log, and waits while they disagree: one of them is
 * from another machine. */
int qctl_find_cluster(void)
{
    int result = qctl_service.has_id_page && !qctl_service.is_id_loaded ? open_page() : QUORING_OK;
    if (result != QUORING_OK || qctl.config->cluster) return result;
    bool is_agreed = qctl_service.heard_cluster && qctl.now_us - qctl_service.heard_cluster_us >= LISTENING_US;
    return is_agreed ? qctl_store_cluster(qctl_service.heard_cluster) : QUORING_BUSY;
}
