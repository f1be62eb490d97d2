/* New volumes. The request that creates one is not idempotent, and its answer may be lost. So each
 * request carries a random order number, which is stored here first and is used until its volume
 * has a record. That number proves that this machine created the volume, and exposes duplicates. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agents/volume/connector.h"
#include "agents/volume/device.h"
#include "agents/volume/host.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"

enum { LATE_ANSWER_S = 3, PAUSE_S = 3600, REFUSALS_MAX = 10 };

static const char *state_file(const struct volume_host *h, const char *name, char out[VOLUME_PATH])
{
    (void)snprintf(out, VOLUME_PATH, "%s/.state/%s", h->settings.mount_dir, name);
    return out;
}

struct order {
    char file[VOLUME_PATH];
    char number[UUID_TEXT + 1]; /* empty: no request is open */
};

static int order_read(const struct volume_host *h, struct order *order, struct err *err)
{
    char_auto_t *text = NULL;
    size_t size;
    order->number[0] = '\0';
    int rv =
        fs_read_file(fs_real(), state_file(h, "order", order->file), VOLUME_TEXT, &text, &size);
    if (rv == 0 && uuid_valid(text)) {
        (void)str_copy(order->number, sizeof(order->number), text);
    }
    if (rv != 0 && rv != TSR_ENOENT && rv != TSR_ETOOBIG) {
        return err_set(err, rv, "%s cannot be read: %s", order->file, err_text(rv));
    }
    return 0;
}

static int order_open(struct order *order, struct err *err)
{
    uint8_t random[16];
    if (order->number[0] != '\0') {
        return 0;
    }
    if (getentropy(random, sizeof(random)) != 0) {
        return err_set(err, TSR_EIO, "the system has no random numbers");
    }
    uuid_format(random, order->number);
    int rv = fs_write_file(fs_real(), order->file, order->number, UUID_TEXT);
    return rv == 0 ? 0 : err_set(err, rv, "%s cannot be written: %s", order->file, err_text(rv));
}

static void order_close(struct order *order)
{
    (void)unlink(order->file);
    order->number[0] = '\0';
}

/* --- the pause after an unusable volume ------------------------------------------------------- */

/* The service may lack room only for a moment, so it gets several tries before a pause. */
static bool is_refused_often(const struct volume_host *h)
{
    char path[VOLUME_PATH], number[24];
    char_auto_t *text = NULL;
    size_t size;
    int64_t count = 0;
    if (fs_read_file(fs_real(), state_file(h, "refused", path), VOLUME_TEXT, &text, &size) == 0) {
        (void)str_to_i64(text, 0, REFUSALS_MAX, &count);
    }
    if (count + 1 >= REFUSALS_MAX) {
        return true;
    }
    (void)snprintf(number, sizeof(number), "%lld", (long long)count + 1);
    (void)fs_write_file(fs_real(), path, number, strlen(number));
    return false;
}

void volumes_note_unusable(const struct volume_host *h, const struct err *cause)
{
    char path[VOLUME_PATH];
    if (cause->code == TSR_ENOTSUP || is_refused_often(h)) {
        (void)fs_write_file(fs_real(), state_file(h, "unusable", path), cause->msg,
                            strlen(cause->msg));
    }
}

static bool is_before(struct timespec a, struct timespec b)
{
    return a.tv_sec != b.tv_sec ? a.tv_sec < b.tv_sec : a.tv_nsec < b.tv_nsec;
}

int volumes_check_pause(const struct volume_host *h, struct err *err)
{
    char path[VOLUME_PATH];
    char_auto_t *cause = NULL;
    struct stat failure, config;
    size_t size;
    if (stat(state_file(h, "unusable", path), &failure) != 0 || stat(h->config, &config) != 0 ||
        !is_before(config.st_ctim, failure.st_mtim) ||
        llabs(time(NULL) - failure.st_mtime) >= PAUSE_S ||
        fs_read_file(fs_real(), path, ERR_MSG_SIZE, &cause, &size) != 0) {
        return 0;
    }
    return err_set(err, TSR_ENOTSUP,
                   "new volume (tried hourly, or by `tessera volume grow --add`): %s", cause);
}

/* --- finding -------------------------------------------------------------------------------- */

static void describe_order(const struct volume_settings *s, char out[VOLUME_PATH])
{
    (void)snprintf(out, VOLUME_PATH, "size=%lldGiB type=%s zone=%s", (long long)s->size_gib,
                   s->type, s->zone);
}

bool volume_is_as_wanted(const struct volume_host *h, const struct volume *v)
{
    char wanted[VOLUME_PATH];
    describe_order(&h->settings, wanted);
    return h->settings.count_max > 0 && (v->ordered[0] == '\0' || strcmp(v->ordered, wanted) == 0);
}

static struct volume *add_new(struct volume_host *h, const char *id)
{
    struct volume *v = records_add(&h->settings, &h->volumes, id, VOLUME_NEW);
    describe_order(&h->settings, v->ordered);
    return v;
}

static bool has_order(const json_t *volume, const char *number)
{
    return number[0] != '\0' && strcmp(cinder_metadata(volume, "tessera_order"), number) == 0;
}

static bool is_fulfilled(const struct volume_host *h, const json_t *all, const char *number)
{
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *volume = json_array_get(all, i);
        if (has_order(volume, number) && records_find(h->volumes, json_str(volume, "id")) != NULL) {
            return true;
        }
    }
    return false;
}

static int take(struct volume_host *h, const json_t *all, const json_t *volume,
                const struct order *order, struct err *err)
{
    const char *id = json_str(volume, "id");
    bool is_copy =
        json_str(volume, "source_volid") != NULL || json_str(volume, "snapshot_id") != NULL;
    bool is_new = strcmp(cinder_metadata(volume, "tessera_state"), "new") == 0;
    if (is_copy || !host_owns(h, volume) || records_find(h->volumes, id) != NULL) {
        return 0;
    }
    if (is_new && is_fulfilled(h, all, cinder_metadata(volume, "tessera_order"))) {
        return cinder_delete(&h->cinder, id, err);
    }
    bool ordered = is_new && has_order(volume, order->number);
    return record_save(
        ordered ? add_new(h, id) : records_add(&h->settings, &h->volumes, id, VOLUME_IN_USE), err);
}

static int discover(struct volume_host *h, struct order *order, struct err *err)
{
    json_auto_t *all = NULL;
    int rv = cinder_list(&h->cinder, "volumes/detail", &all, err);
    for (size_t i = 0; rv == 0 && i < json_array_size(all); i++) {
        rv = take(h, all, json_array_get(all, i), order, err);
    }
    if (rv == 0 && is_fulfilled(h, all, order->number)) {
        order_close(order);
    }
    return rv;
}

int volumes_discover(struct volume_host *h, struct err *err)
{
    struct order order;
    int rv = order_read(h, &order, err);
    if (rv != 0) {
        return rv;
    }
    rv = discover(h, &order, err);
    if (rv == 0 && order.number[0] != '\0') { /* the service may still work on the request */
        (void)sleep(LATE_ANSWER_S);
        rv = discover(h, &order, err);
    }
    return rv;
}

/* --- creating ------------------------------------------------------------------------------- */

/* The number at the end of the name, which is only for people. */
static int64_t next_serial(const struct volume_host *h)
{
    int64_t next = 1, serial;
    for (const struct volume *v = h->volumes; v != NULL; v = v->next) {
        const char *dash = strrchr(json_str_or(v->cloud, "name", ""), '-');
        if (dash != NULL && str_to_i64(dash + 1, next, INT32_MAX, &serial) == 0) {
            next = serial + 1;
        }
    }
    return next;
}

static json_t *request_of(const struct volume_host *h, const struct order *order)
{
    const struct volume_settings *s = &h->settings;
    json_t *metadata = host_metadata(h, "new");
    json_t *name = json_sprintf("tessera-%.8s-%s-%lld", h->cluster,
                                json_str_or(h->daemon, "host", ""), (long long)next_serial(h));
    (void)json_set_str(metadata, "tessera_order", order->number);
    return json_pack("{s:{s:I,s:o,s:o,s:s*,s:s*}}", "volume", "size", (json_int_t)s->size_gib,
                     "name", name, "metadata", metadata, "volume_type",
                     s->type[0] != '\0' ? s->type : NULL, "availability_zone",
                     s->zone[0] != '\0' ? s->zone : NULL);
}

static int create(struct volume_host *h, struct order *order, struct err *err)
{
    json_auto_t *answer = NULL;
    bool repeated = order->number[0] != '\0';
    int rv = order_open(order, err);
    if (rv == 0) {
        rv = cinder_call(&h->cinder, "POST", request_of(h, order), &answer, err, "volumes");
    }
    const char *id = json_str_or(json_obj(answer, "volume"), "id", "");
    struct volume *v = uuid_valid(id) ? add_new(h, id) : NULL;
    if (rv != 0 && err_http_status(rv) < 500 && !repeated) {
        order_close(order);
    }
    if (v == NULL) {
        return rv != 0 ? rv : err_set(err, TSR_EPROTO, "the service names no id for it");
    }
    rv = record_save(v, err);
    if (rv != 0) {
        return rv;
    }
    order_close(order);
    rv = reconcile_volume(h, v, err);
    if (rv != 0) {
        return rv;
    }
    return repeated ? discover(h, order, err) : rv;
}

int volumes_add(struct volume_host *h, struct err *err)
{
    struct order order;
    int rv = order_read(h, &order, err);
    if (rv != 0) {
        return rv;
    }
    rv = connector_check(&h->settings, NULL, err);
    if (rv != 0) {
        return err_wrap(err, rv, "new volume");
    }
    rv = create(h, &order, err);
    if (rv != 0) {
        return err_wrap(err, rv, "new volume");
    }
    return 0;
}

/* --- formatting ----------------------------------------------------------------------------- */

int volume_format(struct volume_host *h, struct volume *v, struct err *err)
{
    char path[VOLUME_PATH];
    tsr_assert(record_is_unformatted(v->stage));
    v->size_gib = json_int(v->cloud, "size", 0);
    int rv = device_await_size(record_device(v), v->size_gib, err);
    if (rv != 0) {
        return rv;
    }
    rv = device_format(record_device(v), v->id, err);
    if (rv != 0) {
        return rv;
    }
    (void)unlink(state_file(h, "unusable", path));
    (void)unlink(state_file(h, "refused", path));
    volume_say(v, "was created with %lld GiB", (long long)v->size_gib);
    return record_enter(v, VOLUME_IN_USE, err);
}
