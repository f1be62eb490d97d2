/* Opens the part that makes the virtual IP follow the lease (cluster/endpoint/). */
#include "host/parts.h"
#include "tessera/base/scoped.h"
#include "tessera/host/background.h"
#include "tessera/host/settings.h"

/* A takeover restarts the process, and the dead holder cannot report its clients again. */
static const char clients_file[] = "clients.json";

void host_endpoint_save_clients(const struct local_host *h)
{
    const json_t *heard = endpoint_heard_clients(h->endpoint);
    if (json_object_size(heard) > 0) {
        background_store(h, clients_file, heard);
    }
}

static void load_clients(struct local_host *h)
{
    enum { FILE_MAX = 4 << 20 };
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, h->cfg->data_dir, clients_file);
    if (fs_read_file(h->env.fs, path, FILE_MAX, &text, &size) == 0) {
        json_auto_t *heard = json_parse(text, size);
        endpoint_inherit_clients(h->endpoint, heard);
    }
    (void)fs_unlink(h->env.fs, path);
}

int host_endpoint_open(struct local_host *h, struct err *err)
{
    const struct config *cfg = h->cfg;
    struct endpoint_options o = {.loop = h->env.control,
                                 .pool = h->env.pools.endpoint,
                                 .hook_pool = h->env.pools.hook,
                                 .net = h->env.virtual_ip,
                                 .url = h->addresses.virtual_url,
                                 .drain_timeout_ms = &cfg->drain_timeout_ms,
                                 .hook = cfg->endpoint_hook,
                                 .host_name = h->files.me.name,
                                 .host_url = h->addresses.api_url,
                                 .cluster_id = h->files.me.cluster_id};
    settings_virtual_ips(cfg, &o);
    int rv = endpoint_new(&o, &h->endpoint);
    if (rv != 0) {
        return err_set(err, rv, "cannot start threads");
    }
    load_clients(h);
    return 0;
}
