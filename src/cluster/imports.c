/* An import runs on one host, and nobody is waiting for it on a connection. If that host dies, the
 * image would stay in `importing` for ever. So once a second the leader checks all running imports.
 *
 * An import whose host is gone or unknown is assigned to another host with the next epoch,
 * once. That host claims it and starts over. If that host is lost, too, the import fails, and the
 * image returns to `queued` with a message. Staged data that nobody imported in time, and tasks
 * that ended two days ago, are deleted.
 *
 * Invariant: a round begins only when all commands of the previous one have an outcome, so it never
 * decides twice about one import. It submits at most IMPORT_INFLIGHT_MAX commands about images, and
 * one about tasks. */
#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/imports.h"
#include "cluster/imports_private.h"
#include "cluster/internal.h"
#include "cluster/leading.h"
#include "cluster/staged.h"
#include "cluster/upload_sessions.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"
#include "tessera/cluster/host.h"
#include "tessera/model/image_status.h"
#include "tessera/meta.h"
#include "tessera/sys/expiry.h"

enum {
    IMPORT_EVERY_MS = 1000,
    EXPIRE_EVERY_MS = 60000,
    EXPIRE_BATCH = 100,
    IMPORT_INFLIGHT_MAX = 16,
    IMPORT_EPOCHS_MAX = 2,
};

struct imports *imports_new(void)
{
    struct imports *imports = tsr_need(calloc(1, sizeof(*imports)));
    staged_ages_init(&imports->staged);
    return imports;
}

static void done(struct cluster *c, void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg;
    (void)status; /* refused: the import was over, or we will look at it again */
    (void)result;
    (void)err;
    tsr_assert(c->imports->in_flight > 0);
    c->imports->in_flight--;
}

static void send(struct cluster *c, json_t *command)
{
    if (command != NULL) {
        tsr_assert(c->imports->in_flight <= IMPORT_INFLIGHT_MAX);
        c->imports->in_flight++;
        cluster_submit_verdict(c, command, done, NULL);
    }
}

static bool may_run(const struct placement_host *hosts, size_t count, size_t i, uint64_t but)
{
    return hosts[i].id != but && fitness_suits(DUTY_RUN_WORK, &hosts[i], hosts, count);
}

/* Chooses a host that may run an import, other than @but. The load of the hosts
 * is not known here, so the image's id spreads the imports. 0: none. */
static uint64_t runner_choose(const struct placement_host *hosts, size_t count, uint64_t but,
                              const char *id)
{
    size_t fit = 0, want = 0;
    for (size_t i = 0; i < count; i++) {
        fit += may_run(hosts, count, i, but);
    }
    if (fit == 0) {
        return 0;
    }
    for (const char *p = id; *p != 0; p++) {
        want = want * 31 + (unsigned char)*p;
    }
    want %= fit;
    for (size_t i = 0; i < count; i++) {
        if (may_run(hosts, count, i, but) && want-- == 0) {
            return hosts[i].id;
        }
    }
    return 0;
}

/* Whether the host that has an import will not finish it. A record that cannot be read is no
 * evidence of that, so the import then stays where it is. */
static bool cannot_run(struct cluster *c, struct meta_view *view, uint64_t id)
{
    json_auto_t *record = NULL;
    int rv = meta_host_get(view, id, &record);
    if (rv != 0) {
        return rv == TSR_ENOENT;
    }
    struct host host = host_decode(record);
    return health_gone(c, &host) || (host.state == HOST_DOWN && health_flaps(c, id));
}

static void lost_import(struct cluster *c, const json_t *image, const struct placement_host *hosts,
                        size_t count)
{
    const json_t *session = json_obj(image, "session");
    const char *id = json_str_or(image, "id", ""), *task = json_str_or(session, "task", "");
    int64_t epoch = json_int(session, "epoch", 0);
    uint64_t next = runner_choose(hosts, count, (uint64_t)json_int(session, "host", 0), id);
    if (epoch >= IMPORT_EPOCHS_MAX) {
        log_info("cluster", "import of image=%s task=%s fails: its second host is down, too", id,
                 task);
        send(c, meta_mark_routine(json_pack(
                    "{s:s,s:s,s:s,s:I,s:s}", "op", "import.fail", "id", id, "task", task, "epoch",
                    (json_int_t)epoch, "message",
                    "The import was interrupted twice because the hosts that ran it stopped. "
                    "Start it again.")));
    } else if (next != 0) {
        log_info("cluster", "import of image=%s task=%s goes to host=%llu", id, task,
                 (unsigned long long)next);
        send(c, json_pack("{s:s,s:s,s:s,s:I,s:I}", "op", "import.assign", "id", id, "task", task,
                          "host", (json_int_t)next, "epoch", (json_int_t)epoch + 1));
    }
    /* otherwise no host is suitable now; a later round finds one, or its own host comes back */
}

static void lost_imports(struct cluster *c, struct meta_view *view)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    json_auto_t *images = json_array();
    json_t *image;
    size_t count = 0, i;
    upload_sessions_images(view, image_status_name(IMAGE_IMPORTING), images);
    json_array_foreach(images, i, image)
    {
        const json_t *session = json_obj(image, "session");
        if (c->imports->in_flight >= IMPORT_INFLIGHT_MAX || json_str(session, "task") == NULL ||
            !cannot_run(c, view, (uint64_t)json_int(session, "host", 0))) {
            continue;
        }
        count = count != 0 ? count : health_hosts(c, hosts);
        lost_import(c, image, hosts, count);
    }
}

/* Whether the import of another image reads the staged data of @id, or may do so. */
static bool is_being_read(struct meta_view *view, const char *id)
{
    json_auto_t *images = json_array();
    if (meta_images_by_status(view, image_status_name(IMAGE_IMPORTING), images) != 0) {
        return true;
    }
    for (size_t i = 0; i < json_array_size(images); i++) {
        const char *task_id = json_str(json_obj(json_array_get(images, i), "session"), "task");
        json_auto_t *task = NULL;
        int rv = task_id != NULL ? meta_dir_get(view, DIR_TASK, task_id, &task) : TSR_ENOENT;
        const json_t *method = json_obj(json_obj(json_obj(task, "input"), "import_req"), "method");
        if ((rv != 0 && rv != TSR_ENOENT) ||
            strcmp(json_str_or(method, "staged_image", ""), id) == 0) {
            return true;
        }
    }
    return false;
}

/* An image that was made only to hold an archive is deleted with that. The batch fails as a whole
 * if the image has got other data meanwhile. */
static json_t *unstage_command(struct meta_view *view, const char *id, int64_t at)
{
    json_auto_t *image = NULL;
    json_t *unstage =
        json_pack("{s:s,s:s,s:I}", "op", "image.unstage", "id", id, "at", (json_int_t)at);
    if (meta_image_get(view, id, &image) != 0 ||
        json_str(json_obj(image, "props"), "tessera_staging_only") == NULL ||
        json_bool(image, "protected", false)) {
        return unstage;
    }
    json_t *delete = meta_mark_routine(json_pack("{s:s,s:s}", "op", "image.delete", "id", id));
    return meta_mark_routine(
        json_pack("{s:s,s:[o,o]}", "op", "batch", "commands", unstage, delete));
}

/* Deletes staged data that nobody has imported within stage_life_ms. A wrong wall clock must not
 * delete it early, so its age is how long this leader has seen it (staged.h). */
static void old_staged(struct cluster *c, struct meta_view *view)
{
    struct imports *imports = c->imports;
    json_auto_t *images = json_array();
    json_t *image;
    size_t i;
    upload_sessions_images(view, image_status_name(IMAGE_UPLOADING), images);
    staged_ages_begin(&imports->staged);
    json_array_foreach(images, i, image)
    {
        int64_t at = json_int(json_obj(image, "staged"), "at", -1);
        const char *id = json_str_or(image, "id", "");
        if (at >= 0 &&
            staged_ages_due(&imports->staged, id, at, leading_ms(c), c->o.stage_life_ms) &&
            imports->in_flight < IMPORT_INFLIGHT_MAX && !is_being_read(view, id)) {
            log_info("cluster", "staged data of image=%s was not imported in time", id);
            send(c, unstage_command(view, id, at));
        }
    }
    staged_ages_end(&imports->staged);
}

/* task.expire goes by the date. So a task that a wrong clock has dated ahead first gets another. */
static json_t *expire_command(json_t *over, int64_t now_us)
{
    json_t *commands = json_array(), *ids = json_array(), *task;
    size_t i;
    json_array_foreach(over, i, task)
    {
        const char *id = json_str_or(task, "id", "");
        if (expiry_is_future(json_int(task, "expires_at", 0), now_us)) {
            json_set_int(task, "expires_at", 0);
            json_array_append_new(commands,
                                  json_pack("{s:s,s:s,s:s,s:O}", "op", "dir.put", "kind",
                                            dir_kind_name(DIR_TASK), "id", id, "value", task));
        }
        json_array_append_new(ids, json_string(id));
    }
    json_t *expire = json_pack("{s:s,s:o}", "op", "task.expire", "ids", ids);
    if (json_array_size(commands) == 0) {
        json_decref(commands);
        return expire;
    }
    json_array_append_new(commands, expire);
    return json_pack("{s:s,s:o}", "op", "batch", "commands", commands);
}

/* Deletes the records of tasks that have expired. There may be many, so each call reads one slice
 * of them, and the next call continues behind it. */
static void old_tasks(struct cluster *c, struct meta_view *view)
{
    struct imports *imports = c->imports;
    json_auto_t *tasks = NULL, *over = json_array();
    json_t *task;
    size_t i;
    if (meta_dir_list(view, DIR_TASK, "", imports->task_after, EXPIRE_BATCH, &tasks) != 0) {
        return;
    }
    bool end = json_array_size(tasks) < EXPIRE_BATCH;
    json_array_foreach(tasks, i, task)
    {
        const char *id = json_str_or(task, "id", "");
        int64_t end_us = json_int(task, "expires_at", INT64_MAX);
        if (expiry_is_over(c->o.loop, end_us, end_us - json_int(task, "updated_at", 0))) {
            json_array_append(over, task);
        }
        (void)str_copy(imports->task_after, sizeof(imports->task_after), id);
    }
    if (end) {
        imports->task_after[0] = 0;
    }
    if (json_array_size(over) > 0) {
        send(c, expire_command(over, loop_wall_us(c->o.loop)));
    }
}

void imports_duty(struct cluster *c)
{
    struct imports *imports = c->imports;
    meta_view_auto_t *view = NULL;
    uint64_t now = cluster_now(c);
    if (now < imports->next_ms || imports->in_flight > 0 || meta_view_open(c->o.meta, &view) != 0) {
        return;
    }
    imports->next_ms = now + IMPORT_EVERY_MS;
    lost_imports(c, view);
    if (now >= imports->expire_ms) {
        uint64_t life = c->o.stage_life_ms;
        imports->expire_ms = now + (life != 0 && life < EXPIRE_EVERY_MS ? life : EXPIRE_EVERY_MS);
        if (life != 0) {
            old_staged(c, view);
        }
    }
    old_tasks(c, view);
}

void imports_forget(struct cluster *c)
{
    staged_ages_free(&c->imports->staged);
}
