/* One of two hosts may store that it has not answered the other one since a certain moment
 * (cluster/members/survivor_record.c). A later process relies on that, so the record must be gone
 * before this host answers again. This file keeps the record, and does not know what its text
 * means.
 *
 *   none      there is no file, and messages pass
 *   stands    the file exists or is being written, and no message has arrived since
 *   erasing   a message has arrived; it waits with all later ones until the file is gone
 *
 * The messages wait instead of being dropped, because on a slow disk each election could otherwise
 * lose its votes to an erasure.
 *
 * Invariant: no message reaches the core while the file may exist. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consensus/host.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"

enum {
    PATH_SIZE = 4096,
    HELD_BYTES_MAX = 4 * 1024 * 1024, /* further messages are lost, and their sender repeats them */
    RETRY_MS = 1000,
};

struct held_message {
    struct list link;
    uint64_t from;
    size_t size;
    char data[];
};

static void record_path(const struct consensus *c, char out[PATH_SIZE])
{
    (void)snprintf(out, PATH_SIZE, "%s/survivor", c->dir);
}

/* A file that cannot be read has no text, but must be erased like any other. */
void apart_load(struct consensus *c)
{
    struct apart *a = &c->apart;
    char path[PATH_SIZE], *text = NULL;
    size_t size = 0;
    record_path(c, path);
    int rv = fs_read_file(c->options.fs, path, sizeof(a->text) - 1, &text, &size);
    a->on_disk = rv != TSR_ENOENT;
    a->stands = rv == 0;
    if (rv == 0) {
        (void)str_copy(a->text, sizeof(a->text), text);
        free(text);
    }
}

static void note_outcome(struct apart *a, const char *failure)
{
    if (a->job.rv != 0 && !a->failing) {
        log_warn("consensus", "%s: %s", failure, err_text(a->job.rv));
    }
    a->failing = a->job.rv != 0;
}

/* --- storing ---------------------------------------------------------------------------------- */

/* The text changes twice a second, for days. Only a process of the same boot relies on it, and that
 * one reads from the page cache. So only the first write is synced. */
static void store_run(struct job *job)
{
    struct apart *a = &job->c->apart;
    struct fs *fs = job->c->options.fs;
    struct fs_file *file = NULL;
    char path[PATH_SIZE];
    record_path(job->c, path);
    if (!a->created) {
        job->rv = fs_write_file(fs, path, a->writing, strlen(a->writing));
        return;
    }
    job->rv = fs_open(fs, path, FS_WRITE, &file);
    if (job->rv == 0) {
        job->rv = fs_pwrite(fs, file, a->writing, strlen(a->writing), 0);
        fs_close(fs, file);
    }
}

static void store_done(struct job *job)
{
    struct apart *a = &job->c->apart;
    a->created = job->rv == 0;
    note_outcome(a, "the survivor's record cannot be stored, so a restart would end its service");
}

void consensus_apart_store(struct consensus *c, const char *text)
{
    struct apart *a = &c->apart;
    if (c->closing || c->fatal || (a->on_disk && !a->stands)) {
        return;
    }
    /* Spaces give all texts one length, so that each overwrites the whole of the last. */
    (void)snprintf(a->text, sizeof(a->text), "%-*s\n", (int)sizeof(a->text) - 2, text);
    a->stands = a->on_disk = a->changed = true;
    apart_pump(c);
}

const char *consensus_apart_text(const struct consensus *c)
{
    return c->apart.stands ? c->apart.text : NULL;
}

/* --- erasing ---------------------------------------------------------------------------------- */

static void erase_run(struct job *job)
{
    struct fs *fs = job->c->options.fs;
    struct fs_stat stat;
    char path[PATH_SIZE];
    record_path(job->c, path);
    if (fs_stat(fs, path, &stat) == TSR_ENOENT) {
        return; /* a full or read-only disk has never taken it */
    }
    job->rv = fs_unlink(fs, path);
    if (job->rv == 0) {
        job->rv = fs_sync_dir(fs, job->c->dir);
    }
}

static void erase_done(struct job *job)
{
    struct consensus *c = job->c;
    struct apart *a = &c->apart;
    note_outcome(a, "the survivor's record cannot be erased, so the other host gets no answer");
    if (job->rv != 0) {
        a->retry_ms = host_now(c) + RETRY_MS;
        return;
    }
    a->on_disk = a->created = false;
    a->held_bytes = 0;
    for (struct list *node; (node = list_pop(&a->held)) != NULL;) {
        struct held_message *m = container_of(node, struct held_message, link);
        (void)consensus_receive(c, m->from, m->data, m->size);
        free(m);
    }
}

void consensus_apart_erase(struct consensus *c)
{
    c->apart.stands = false;
    if (!c->closing && !c->fatal) {
        apart_pump(c);
    }
}

bool apart_holds(struct consensus *c, uint64_t from, const void *data, size_t size)
{
    struct apart *a = &c->apart;
    a->message_ms = host_now(c);
    a->stands = false;
    if (!a->on_disk) {
        return false;
    }
    struct held_message *m =
        a->held_bytes + size <= HELD_BYTES_MAX ? malloc(sizeof(*m) + size) : NULL;
    if (m != NULL) {
        m->from = from;
        m->size = size;
        memcpy(m->data, data, size);
        list_push(&a->held, &m->link);
        a->held_bytes += size;
    }
    return true;
}

void apart_drop_held(struct consensus *c)
{
    for (struct list *node; (node = list_pop(&c->apart.held)) != NULL;) {
        free(container_of(node, struct held_message, link));
    }
    c->apart.held_bytes = 0;
}

void apart_pump(struct consensus *c)
{
    struct apart *a = &c->apart;
    if (a->job.busy) {
        return;
    }
    if (a->stands && a->changed) {
        a->changed = false;
        memcpy(a->writing, a->text, sizeof(a->writing));
        job_start(c, &a->job, c->options.log_pool, store_run, store_done);
    } else if (!a->stands && a->on_disk && host_now(c) >= a->retry_ms) {
        job_start(c, &a->job, c->options.log_pool, erase_run, erase_done);
    }
}
