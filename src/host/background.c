#include "tessera/host/background.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

struct file_change {
    struct work work;
    struct fs *fs;
    char data_dir[PATH_BYTES];
    const char *name;
    const char *member; /* to remove; NULL: the whole file becomes @value */
    json_t *value;
};

static int remove_member(const struct file_change *change)
{
    json_auto_t *object = host_files_read_json(change->fs, change->data_dir, change->name);
    if (object == NULL) {
        return TSR_EIO;
    }
    (void)json_object_del(object, change->member);
    return host_files_write_json(change->fs, change->data_dir, change->name, object);
}

static void change_run(struct work *work)
{
    struct file_change *change = container_of(work, struct file_change, work);
    int rv = change->member != NULL
                 ? remove_member(change)
                 : host_files_write_json(change->fs, change->data_dir, change->name, change->value);
    if (rv != 0) {
        bool removes = change->member == NULL && change->value == NULL;
        log_warn("daemon", "%s cannot be %s: %s", change->name, removes ? "removed" : "written",
                 err_text(rv));
    }
    json_decref(change->value);
    free(change);
}

static void submit(const struct local_host *h, const char *name, const char *member, json_t *value)
{
    struct file_change *change = tsr_need(malloc(sizeof(*change)));
    *change = (struct file_change){.work = {.run = change_run},
                                   .fs = h->env.fs,
                                   .name = name,
                                   .member = member,
                                   .value = value};
    (void)str_copy(change->data_dir, sizeof(change->data_dir), h->cfg->data_dir);
    pool_submit(h->env.pools.files, &change->work);
}

void background_store(const struct local_host *h, const char *name, const json_t *value)
{
    submit(h, name, NULL, value != NULL ? tsr_need(json_deep_copy(value)) : NULL);
}

void background_remove_member(const struct local_host *h, const char *name, const char *member)
{
    submit(h, name, member, NULL);
}
