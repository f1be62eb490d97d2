/* The control thread may not wait for a disk. So a host uses a new certificate at once, and stores
 * it in the background. After a crash in between, it has the old files, and renews them again. The
 * replacement of the authority relies only on what hosts have stored, because cert_report.c reports
 * nothing else.
 *
 * Invariant: there is one write at a time, and it works on copies that nothing else changes. */
#include "daemon/certs/cert_store.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"

enum { AGAIN_MS = 15 * 1000 };

struct cert_store {
    struct daemon *d;
    struct host_files stored, writing; /* only their three PEM texts */
    struct work work;
    bool busy, failing;
    int rv;
    uint64_t next_ms; /* after a failure */
    struct cluster_renewal *waiting;
};

static struct host_files copy_in_use(const struct daemon *d)
{
    return (struct host_files){.ca_pem = tsr_need(strdup(d->host.files.ca_pem)),
                               .cert_pem = tsr_need(strdup(d->host.files.cert_pem)),
                               .key_pem = tsr_need(strdup(d->host.files.key_pem))};
}

void cert_store_open(struct daemon *d)
{
    d->cert_store = tsr_need(calloc(1, sizeof(*d->cert_store)));
    d->cert_store->d = d;
    d->cert_store->stored = copy_in_use(d);
}

void cert_store_close(struct daemon *d)
{
    tsr_assert(!d->cert_store->busy);
    host_files_free(&d->cert_store->stored);
    free(d->cert_store);
    d->cert_store = NULL;
}

bool cert_store_is_current(const struct daemon *d)
{
    const struct host_files *stored = &d->cert_store->stored;
    return !d->cert_store->busy && strcmp(stored->ca_pem, d->host.files.ca_pem) == 0 &&
           strcmp(stored->cert_pem, d->host.files.cert_pem) == 0 &&
           strcmp(stored->key_pem, d->host.files.key_pem) == 0;
}

static void write_run(struct work *work)
{
    struct cert_store *s = container_of(work, struct cert_store, work);
    s->rv = host_files_replace(s->d->cfg.data_dir, &s->stored, &s->writing);
}

static void note_result(struct cert_store *s)
{
    if (s->rv == 0) {
        host_files_free(&s->stored);
        s->stored = s->writing;
    } else {
        host_files_free(&s->writing);
    }
    if (s->rv != 0 && !s->failing) {
        log_warn("daemon", "this host cannot store its certificate and its trusted authorities: %s",
                 err_text(s->rv));
    }
    s->failing = s->rv != 0;
    s->next_ms = s->failing ? loop_now_ms(s->d->control) + AGAIN_MS : 0;
}

int cert_store_now(struct daemon *d)
{
    struct cert_store *s = d->cert_store;
    tsr_assert(!s->busy);
    s->writing = copy_in_use(d);
    write_run(&s->work);
    note_result(s);
    return s->rv;
}

static void end_renewals(struct cert_store *s)
{
    struct err err = {0};
    if (s->rv != 0) {
        (void)err_set(&err, s->rv, "a new one is in use, but cannot be stored: %s",
                      err_text(s->rv));
    }
    while (s->waiting != NULL) {
        struct cluster_renewal *renewal = s->waiting;
        s->waiting = renewal->next;
        renewal->done(renewal, s->rv, &err);
    }
}

static void write_done(struct work *work)
{
    struct cert_store *s = container_of(work, struct cert_store, work);
    s->busy = false;
    note_result(s);
    cert_store_soon(s->d); /* something may have been replaced again meanwhile */
    if (!s->busy) {
        end_renewals(s);
    }
}

static void write_begin(struct cert_store *s)
{
    s->busy = true;
    s->writing = copy_in_use(s->d);
    s->work = (struct work){.loop = s->d->control, .run = write_run, .done = write_done};
    pool_submit(s->d->host.env.pools.files, &s->work);
}

void cert_store_soon(struct daemon *d)
{
    struct cert_store *s = d->cert_store;
    if (!s->busy && !cert_store_is_current(d) && loop_now_ms(d->control) >= s->next_ms) {
        write_begin(s);
    }
}

void cert_store_for(struct daemon *d, struct cluster_renewal *renewal)
{
    struct cert_store *s = d->cert_store;
    renewal->next = s->waiting;
    s->waiting = renewal;
    if (!s->busy) {
        write_begin(s);
    }
}
