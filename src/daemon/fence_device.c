/* What fencing needs of this machine: the operator's fence_hook, the state of the network links,
 * and the id of the boot. cluster/members/fence.c decides when the hook runs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/env.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/cluster/pair.h"
#include "tessera/sys/interfaces.h"

enum { FENCE_THREADS = 2 };

struct fence_device {
    struct daemon *d;
    struct fence_hook hook;
    char peer_link[16], client_link[16]; /* interfaces; "": unknown */
};

/* An interface may lose its addresses with its carrier, so we find it while the hosts meet. */
static void find_links(struct fence_device *f)
{
    const struct config *cfg = reload_current(f->d);
    const struct host_addresses *a = &f->d->host.addresses;
    char virtual_url[sizeof(a->virtual_url)];
    virtual_ip_url(cfg, virtual_url, sizeof(virtual_url));
    bool virtual = virtual_url[0] != '\0' && strcmp(cfg->virtual_ip_interface, "none") != 0;
    interface_of(a->raft_address, f->peer_link);
    interface_of((virtual ? virtual_url : a->api_url) + strlen("https://"), f->client_link);
    if (virtual && cfg->virtual_ip_interface[0] != '\0') {
        (void)str_copy(f->client_link, sizeof(f->client_link), cfg->virtual_ip_interface);
    }
}

static enum link_loss link_loss(void *arg)
{
    const struct fence_device *f = daemon_of(arg)->fence_device;
    if (f->client_link[0] != '\0' && strcmp(f->client_link, f->peer_link) != 0 &&
        !interface_has_link(f->client_link)) {
        return LINK_LOST_CLIENTS;
    }
    return f->peer_link[0] != '\0' && !interface_has_link(f->peer_link) ? LINK_LOST_PEER
                                                                        : LINK_LOST_NONE;
}

static void fence(void *arg, struct fence_call *call)
{
    struct fence_device *f = daemon_of(arg)->fence_device;
    if (!call->off && call->unless_stamp == 0 && link_loss(arg) == LINK_LOST_NONE) {
        find_links(f);
    }
    fence_hook_start(&f->hook, call);
}

static void read_boot(char out[PAIR_BOOT_TEXT])
{
    FILE *f = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (f == NULL || fgets(out, PAIR_BOOT_TEXT, f) == NULL) {
        out[0] = '\0';
    }
    out[strspn(out, "0123456789abcdef-")] = '\0';
    if (f != NULL) {
        (void)fclose(f);
    }
}

int fence_device_open(struct local_host *h, struct pair_options *options, struct err *err)
{
    struct daemon *d = daemon_of(h);
    struct fence_device *f = d->fence_device = calloc(1, sizeof(*f));
    bool fences = d->cfg.fence_hook[0] != '\0';
    if (f == NULL || (fences && thread_pool_new("fence", FENCE_THREADS, &f->hook.pool) != 0)) {
        return err_set(err, TSR_ENOMEM, "cannot start threads");
    }
    f->d = d;
    f->hook.loop = d->control;
    f->hook.program = d->cfg.fence_hook;
    f->hook.options_file = d->cfg.fence_options_file;
    f->hook.timeout_ms = (uint64_t)d->cfg.fence_timeout_ms;
    struct err flaw = {0};
    if (fences && (fence_hook_check_kind(&f->hook, &flaw) != 0 ||
                   fence_hook_check_time(&f->hook, &flaw) != 0)) {
        log_warn("daemon", "fence_hook: %s", flaw.msg);
    }
    options->fence = fences ? fence : NULL;
    options->fence_cuts_power = fences && fence_hook_cuts_power(&f->hook);
    options->link_loss = link_loss;
    read_boot(options->boot);
    return 0;
}

void fence_device_free(struct daemon *d)
{
    if (d->fence_device != NULL) {
        thread_pool_free(d->fence_device->hook.pool);
        free(d->fence_device);
    }
}
