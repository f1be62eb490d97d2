/* A restore, a forced recovery and a takeover begin a new generation in two steps.
 *
 * First host.json is written with the generation and `forking`. That one write decides it.
 *
 * The next start runs fork_finish, before any thread, port or image directory is open. It makes
 * this host the only voter, applies one batch to the store, and removes `forking`. The batch
 * records the generation, tells all hosts to keep data that the records do not explain, and marks
 * the other hosts as left behind. A restore adds the commands of restore.json. So no part of a host
 * ever runs on the state of the backup itself. After a crash the next start repeats what is
 * missing. */
#include "tessera/host/fork.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "host/parts.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/base/log.h"
#include "tessera/base/raft_id.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/cluster/superseded.h"
#include "tessera/consensus/pair.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/events.h"
#include "tessera/model/warning_codes.h"

/* --- beginning ------------------------------------------------------------------------------ */

int fork_guard(struct fs *fs, const char *data_dir, const struct host_files *f)
{
    char path[PATH_BYTES];
    path_join(path, data_dir, "raft");
    return f->lineage.count > 0 ? consensus_mark_forked(fs, path) : 0;
}

void fork_prepare(struct local_host *h, struct host_files *f, struct generation next)
{
    uint8_t random[16];
    tsr_assert(next.restored + next.takeover + next.rollback <= 1); /* it has one cause */
    tsr_assert(!next.rollback || (next.index == 0 && next.term == 0));
    loop_random(h->env.control, random, sizeof(random));
    next.host = f->me.host_id;
    next.at_us = loop_wall_us(h->env.control);
    if (!next.restored && !next.rollback) { /* it is the operator's choice between the two sides */
        struct consensus_pair pair;
        consensus_pair(h->consensus, &pair);
        next.overrides = pair.superseded_by != 0 ? pair.takeover : 0;
        next.overridden_host = raft_id_host(pair.superseded_by);
    }
    lineage_fork(&f->lineage, next, random);
    f->forking = true;
}

/* --- the batch ------------------------------------------------------------------------------ */

static int leave_hosts(const struct local_host *h, struct meta_view *view, json_t *commands)
{
    hosts_auto_t *hosts = NULL;
    int rv = hosts_load_in(view, &hosts);
    if (rv != 0) {
        return rv;
    }
    hosts_each_record(host, hosts) {
        uint64_t id = host->id;
        if (id != h->files.me.host_id) {
            (void)json_array_append_new(commands, generation_leave_behind(host));
        }
        /* Uploads would otherwise wait for a second replica until the host has been silent. */
        if (!h->files.lineage.list[0].restored && host->state != HOST_LEFT) {
            (void)json_array_append_new(
                commands, json_pack("{s:s,s:I,s:s}", "op", "host.state", "id", (json_int_t)id,
                                    "state", id == h->files.me.host_id ? "up" : "down"));
        }
    }
    return 0;
}

/* They would fetch their data from other servers again. */
static int end_imports(struct meta_view *view, json_t *commands)
{
    json_auto_t *images = json_array();
    json_t *image;
    size_t i;
    int rv = meta_images_by_status(view, image_status_name(IMAGE_IMPORTING), images);
    json_array_foreach(images, i, image)
    {
        const json_t *session = json_obj(image, "session");
        (void)json_array_append_new(
            commands,
            json_pack("{s:s,s:s,s:s,s:I,s:s}", "op", "import.fail", "id",
                      json_str_or(image, "id", ""), "task", json_str_or(session, "task", ""),
                      "epoch", (json_int_t)json_int(session, "epoch", 0), "message",
                      "A drill does not resume the imports of its backup."));
    }
    return rv;
}

static int add_restore(const struct local_host *h, struct meta_view *view, json_t *commands)
{
    json_auto_t *file = host_files_read_json(h->env.fs, h->cfg->data_dir, "restore.json");
    int rv = json_array_extend(commands, json_arr(file, "commands")) == 0 ? 0 : TSR_ECORRUPT;
    return rv == 0 && h->files.lineage.drill ? end_imports(view, commands) : rv;
}

/* Leaves @commands empty if an earlier start has applied them. */
static int make_commands(const struct local_host *h, struct meta_view *view, json_t *commands)
{
    const struct lineage *own = &h->files.lineage;
    struct lineage recorded = {0};
    json_auto_t *entry = NULL;
    int rv = meta_dir_get(view, DIR_GENERATION, "current", &entry);
    (void)lineage_parse(entry, &recorded); /* otherwise it is replaced */
    if ((rv != 0 && rv != TSR_ENOENT) || strcmp(lineage_id(&recorded), lineage_id(own)) == 0) {
        return rv;
    }
    (void)json_array_append_new(commands, json_pack("{s:s,s:s,s:s,s:o}", "op", "dir.put", "kind",
                                                    dir_kind_name(DIR_GENERATION), "id", "current",
                                                    "value", lineage_json(own)));
    rv = leave_hosts(h, view, commands);
    return rv == 0 && own->list[0].restored ? add_restore(h, view, commands) : rv;
}

static int submit(struct local_host *h, json_t *command)
{
    size_t size = 0;
    int code = 0;
    json_set_int(command, "born", (int64_t)consensus_applied(h->consensus)); /* as meta_submit */
    char_auto_t *text = json_text(command, &size);
    int rv = text != NULL ? consensus_recover_submit(h->consensus, text, size, &code) : TSR_ENOMEM;
    return rv == 0 && code != 0 ? TSR_ECORRUPT : rv;
}

static int apply_batch(struct local_host *h)
{
    struct meta_view *view = NULL;
    json_t *commands = json_array();
    json_auto_t *batch = json_pack("{s:s,s:o}", "op", "batch", "commands", commands);
    int rv = batch != NULL ? meta_view_open(h->meta, &view) : TSR_ENOMEM;
    if (rv == 0) {
        rv = make_commands(h, view, commands);
        meta_view_close(view);
    }
    return rv == 0 && json_array_size(commands) > 0 ? submit(h, batch) : rv;
}

/* The batch's events are only in memory, and this process ends before it leads. */
static int store_events(struct local_host *h)
{
    struct meta_view *view = NULL;
    int rv = meta_view_open(h->meta, &view);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *memory = meta_events_memory(view), *command = NULL;
    rv = memory != NULL ? meta_events_command(h->meta, view, NULL, memory,
                                              loop_wall_us(h->env.control), &command)
                        : TSR_EIO;
    meta_view_close(view);
    return command != NULL ? submit(h, command) : rv;
}

int fork_finish(struct local_host *h, struct err *err)
{
    const struct generation *g = &h->files.lineage.list[0];
    char path[PATH_BYTES];
    tsr_assert(h->files.forking && h->cluster == NULL); /* nothing runs on the former state */
    int rv = local_host_open_facts(h, err);
    damage_set(&h->damage, "", ""); /* this generation has no other host that could help */
    if (rv != 0) {
        return rv;
    }
    if ((rv = consensus_recover(h->consensus)) == 0 && (rv = apply_batch(h)) == 0) {
        if (store_events(h) != 0) {
            log_warn("daemon", "the events of the %s cannot be stored", generation_cause(g));
        }
        h->files.forking = false;
        rv = local_host_store_files(h);
    }
    if (rv != 0) {
        return err_set(err, rv, "the %s cannot be completed: %s", generation_cause(g),
                       err_text(rv));
    }
    path_join(path, h->cfg->data_dir, "restore.json");
    (void)fs_unlink(h->env.fs, path); /* nothing reads it any more */
    log_info("daemon", "generation %s begins with a %s at index %llu", g->id, generation_cause(g),
             (unsigned long long)g->index);
    return 0;
}

/* --- afterwards ----------------------------------------------------------------------------- */

void fork_note_images(const struct local_host *h)
{
    char noted[GENERATION_ID_TEXT];
    const char *id = lineage_id(&h->files.lineage);
    chunk_home_generation(&h->env.images, noted, sizeof(noted));
    if (strcmp(noted, id) == 0) {
        return;
    }
    int rv = chunk_home_set_generation(&h->env.images, id);
    if (rv != 0) { /* the next start tries again */
        log_warn("daemon", "the generation cannot be noted in %s: %s", h->env.images.dir,
                 err_text(rv));
    }
}

int drill_settings(const struct lineage *lineage, struct config *cfg, struct err *err)
{
    static const char *const off[][2] = {
        {"virtual_ip", ""},
        {"endpoint_hook", ""},
        {"fence_hook", ""},
        {"webhook_url", ""},
        {"public_endpoint", ""},
        {"internal_endpoint", ""},
        {"keystone_keep_admin_url", "no"},
    };
    int rv = 0;
    for (size_t i = 0; rv == 0 && lineage->drill && i < array_len(off); i++) {
        rv = config_set(cfg, off[i][0], off[i][1], err);
    }
    return rv;
}

/* @remedy NULL: that of the code. */
static void warn(json_t *warnings, const char *code, const char *text, const char *remedy)
{
    (void)json_array_append_new(
        warnings, json_pack("{s:s,s:s,s:s*}", "code", code, "text", text, "remedy", remedy));
}

/* What to do first, if the @count hosts that were left behind can have a quorum of their own. */
static const char *advise_start(const struct lineage *l, size_t count)
{
    const struct generation *g = &l->list[0];
    if (g->overrides != 0) {
        return "That host had taken over, and does not rejoin by itself. Run `tessera host reset` "
               "on it before it serves clients, and then `tessera cluster join TOKEN`. To copy its "
               "images first, start it only while it can reach this cluster. It then gives up the "
               "admin endpoint, unless other hosts have joined it. "
               "Remove it if it is gone for good.";
    }
    if (g->restored) {
        return NULL;
    }
    if (g->takeover) {
        return "After a takeover, start the other host while it can reach this cluster, and it "
               "rejoins automatically. Remove it if it is gone for good.";
    }
    if (count > 1) {
        return "First make sure that these hosts can reach this cluster, because together they may "
               "serve clients as a second one. Then start them one at a time, and wait until each "
               "has rejoined. One that has later changes shows GENERATION_SPLIT: settle that "
               "before you start the next. Remove hosts that are gone for good.";
    }
    return "After a takeover or a recovery, first make sure that the host can reach this cluster, "
           "and then start it. It rejoins automatically, unless it has later changes. If it has "
           "itself taken over or was recovered, keep clients away from it, and see "
           "docs/restore.md. Remove it if it is gone for good.";
}

/* Returns how many hosts are known to be left behind, and names the first ones. */
static size_t name_left_behind(const struct local_host *h, char *names, size_t size)
{
    hosts_auto_t *hosts = NULL;
    size_t count = 0;
    if (hosts_load(h->meta, &hosts) != 0) {
        return 0; /* the status warns that it cannot read them */
    }
    hosts_each(host, hosts) {
        size_t used = strlen(names);
        if (host->left_behind) {
            (void)snprintf(names + used, size - used, "%s%s", count++ > 0 ? ", " : "", host->name);
        }
    }
    return count;
}

void fork_warn(const struct local_host *h, json_t *warnings)
{
    const struct lineage *l = &h->files.lineage;
    char when[TIME_TEXT], hosts[COUNT_TEXT], names[120] = "", text[2 * ERR_MSG_SIZE];
    if (l->drill) {
        warn(warnings, WARNING_DRILL,
             "this cluster was restored from a backup as a drill: it leaves Keystone's catalog, "
             "webhooks, the endpoint hook and the virtual IP alone",
             NULL);
        return;
    }
    size_t count = l->count > 0 ? name_left_behind(h, names, sizeof(names)) : 0;
    /* A superseded host waits for nobody, and GENERATION_SPLIT has its advice. */
    if (count == 0 || (h->cluster != NULL && superseded_now(h->cluster))) {
        return;
    }
    names[utf8_valid(names, strlen(names)) ? strlen(names) : 0] = '\0';
    time_format_seconds(l->list[0].at_us, when);
    (void)snprintf(text, sizeof(text), "the cluster was %s at %s, and still waits for %s: %s",
                   l->list[0].restored   ? "restored from a backup"
                   : l->list[0].takeover ? "taken over by one host"
                   : l->list[0].rollback ? "found to have two histories"
                                         : "recovered",
                   when, str_count(hosts, (int64_t)count, "host"), names);
    warn(warnings, WARNING_NEW_GENERATION, text, advise_start(l, count));
}
