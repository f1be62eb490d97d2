#include "tessera/sys/arrivals.h"

#include <netinet/tcp.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "sys/virtual_ip/moving.h"
#include "tessera/sys/interfaces.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct api_arrivals {
    unsigned port;
    bool has_address;
    uint8_t address[NETWORK_ADDRESS];
    uint64_t any_ms, virtual_ms; /* 0: never */
} api;

void arrivals_watch(const char *address)
{
    const char *colon = strrchr(address, ':');
    bool own = interfaces_owner(address) == ADDRESS_OWN;
    pthread_mutex_lock(&lock);
    api.port = colon != NULL ? (unsigned)strtoul(colon + 1, NULL, 10) : 0;
    api.has_address = own && network_address(address, api.address);
    pthread_mutex_unlock(&lock);
}

void arrivals_note(int fd)
{
    struct tcp_info info = {0};
    uint8_t address[NETWORK_ADDRESS];
    unsigned port = transfers_remote_info(fd, &info) ? moving_local_end(fd, address) : 0;
    if (port == 0) {
        return;
    }
    bool is_virtual = moving_is_here(address);
    pthread_mutex_lock(&lock);
    if (is_virtual) {
        api.any_ms = api.virtual_ms = moving_now_ms();
    } else if (port == api.port &&
               (!api.has_address || memcmp(address, api.address, sizeof(address)) == 0)) {
        api.any_ms = moving_now_ms();
    }
    pthread_mutex_unlock(&lock);
}

static uint64_t age_of(uint64_t at_ms)
{
    uint64_t age_ms = moving_now_ms() - at_ms;
    return at_ms != 0 && age_ms < ARRIVALS_LONG_AGO_MS ? age_ms : ARRIVALS_LONG_AGO_MS;
}

struct arrival_ages arrivals_ages(void)
{
    pthread_mutex_lock(&lock);
    struct api_arrivals seen = api;
    pthread_mutex_unlock(&lock);
    if (moving_has_full_queue(seen.port)) {
        return (struct arrival_ages){0};
    }
    return (struct arrival_ages){age_of(seen.any_ms), age_of(seen.virtual_ms)};
}
