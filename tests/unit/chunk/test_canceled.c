/* Sessions end while their puts and seals are under way, beside drops and collections of the same
 * data. The host may be killed after any step, so the index must always explain the files. What it
 * does not explain would be an orphan after the next start, although nobody needs it. */
#include "fixture.h"

#include "chunk/index.h"
#include "tessera/base/log.h"

enum { CONTENTS = 2, SESSIONS = 2, CALLS = 8, STEPS = 400, SEEDS = 90 };

struct call {
    struct waiting waiting;
    uint8_t data[TEST_CHUNK];
    char *manifest;
    struct chunk_put put;
    struct chunk_seal seal;
    struct chunk_session_end end;
    struct chunk_manifest_drop drop;
    struct chunk_collect collect;
};

static struct virtual v;
static struct host_env e;
static struct call calls[CALLS];
static struct chunk_id chunk_ids[CONTENTS], manifest_ids[CONTENTS]; /* each has that one chunk */
static unsigned sessions[SESSIONS], seed, seals_canceled;

static unsigned draw(unsigned limit)
{
    return (unsigned)(virtual_random(&v) >> 20) % limit;
}

static void forget(struct call *c)
{
    seals_canceled += c->manifest != NULL && c->waiting.status == TSR_ECANCELED;
    free(c->manifest);
    free(c->seal.missing);
    *c = (struct call){.waiting.done = true};
}

static void start_any(struct call *c)
{
    unsigned n = draw(CONTENTS), *session = &sessions[draw(SESSIONS)], what = draw(8);
    forget(c);
    c->waiting.done = false;
    if (what < 2) {
        c->put = (struct chunk_put){.data = c->data, .size = TEST_CHUNK};
        content(n, c->data, TEST_CHUNK, &c->put.id);
        session_id(*session, c->put.session);
        start_call(&e, chunk_put, &c->put, &c->waiting);
    } else if (what < 4) {
        manifest_of(&n, 1, &c->manifest, &c->seal.size, &c->seal.id);
        c->seal.data = c->manifest;
        session_id(*session, c->seal.session);
        start_call(&e, chunk_seal, &c->seal, &c->waiting);
    } else if (what < 6) {
        session_id(*session, c->end.session);
        *session += SESSIONS;
        start_call(&e, chunk_session_end, &c->end, &c->waiting);
    } else if (what < 7) {
        c->drop.id = manifest_ids[n];
        start_call(&e, chunk_manifest_drop, &c->drop, &c->waiting);
    } else {
        start_call(&e, chunk_collect, &c->collect, &c->waiting);
    }
}

/* A host has several disk threads, so later work overtakes one that is slow. */
static void swap_slow_work(struct work **slow)
{
    struct virtual_pool *disk = &v.pools[0];
    if (*slow != NULL) {
        pool_submit(&disk->base, *slow);
        *slow = NULL;
    } else if (disk->head != NULL) {
        *slow = disk->head;
        disk->head = disk->head->next;
        disk->depth--;
    }
}

static void expect(bool holds, const char *what)
{
    if (!holds) {
        fail_msg("seed %u: %s", seed, what);
    }
}

/* A put whose session has ended makes the row again as its last step (put.c). */
static bool is_being_put(unsigned n)
{
    for (const struct call *c = calls; c < calls + CALLS; c++) {
        if (!c->waiting.done && chunk_id_equal(&c->put.id, &chunk_ids[n])) {
            return true;
        }
    }
    return false;
}

static void check_explained(unsigned n)
{
    struct index ix = {.kv = e.kv};
    struct chunk_row row;
    struct chunk_claim *claims = NULL;
    size_t count = 0;
    check_ok(kv_begin(e.kv, false, &ix.txn));
    bool has_row = index_chunk_get(&ix, &chunk_ids[n], &row) == 0;
    kv_abort(e.kv, ix.txn);
    expect(has_row || is_being_put(n) || !env_has_file(&e, n), "a chunk has a file and no row");
    check_ok(claims_read(e.chunks, &manifest_ids[n], &claims, &count));
    free(claims);
    if (env_has_manifest_file(&e, &manifest_ids[n])) {
        expect(count > 0, "a manifest has a file and no claim");
    } else {
        expect(!chunk_manifest_here(e.chunks, &manifest_ids[n]),
               "a manifest has a row and no file");
    }
}

static void mix(void)
{
    struct work *slow = NULL;
    for (unsigned step = 0; step < STEPS; step++) {
        struct call *c = &calls[draw(CALLS)];
        if (c->waiting.done && draw(2) == 0) {
            start_any(c);
        }
        if (draw(slow != NULL ? 40 : 4) == 0) {
            swap_slow_work(&slow);
        }
        (void)virtual_ready_step(&v);
        for (unsigned n = 0; n < CONTENTS; n++) {
            check_explained(n);
        }
    }
    if (slow != NULL) {
        swap_slow_work(&slow);
    }
    while (virtual_ready_step(&v)) {
    }
    for (struct call *c = calls; c < calls + CALLS; c++) {
        expect(c->waiting.done, "a request never ends");
        forget(c);
    }
}

static void delete_all(void)
{
    for (unsigned i = 0; i < SESSIONS; i++) {
        check_ok(env_session_end(&e, sessions[i]));
    }
    env_close(&e); /* the next start finds the manifest of a seal that has lost its chunks */
    env_open(&e);
    virtual_sleep(&v, 5000);
    for (unsigned n = 0; n < CONTENTS; n++) {
        (void)env_manifest_drop(&e, &manifest_ids[n]);
        (void)env_collect(&e);
        expect(!env_has_manifest_file(&e, &manifest_ids[n]), "a manifest stays");
        expect(!env_has_file(&e, n), "a chunk stays");
    }
}

static void canceled_work_leaves_no_orphans(void **state)
{
    (void)state;
    log_set_level(LOG_ERROR);
    for (unsigned n = 0; n < CONTENTS; n++) {
        char *data;
        size_t size;
        chunk_ids[n] = content_id(n);
        manifest_of(&n, 1, &data, &size, &manifest_ids[n]);
        free(data);
    }
    for (struct call *c = calls; c < calls + CALLS; c++) {
        forget(c);
    }
    for (seed = 1; seed <= SEEDS; seed += test_stride()) {
        virtual_init(&v, seed);
        env_init(&e, &v, 1);
        env_open(&e);
        for (unsigned i = 0; i < SESSIONS; i++) {
            sessions[i] = 1 + i;
        }
        mix();
        delete_all();
        env_end(&e);
        timer_heap_free(&v.timers);
    }
    check(seals_canceled > 10);
}

TEST_MAIN(cmocka_unit_test(canceled_work_leaves_no_orphans))
