#include "chunk/survey/survey.h"

#include <stdlib.h>

#include "chunk/disks/set.h"

/* --- listing the disks ---------------------------------------------------------------------- */

static int list_look(struct survey *s)
{
    struct chunks *c = s->req.chunks;
    /* A disk that comes after the start is scanned before it counts. */
    for (size_t found = 0; chunks_several(c) && c->surveyed == 0 && s->shard < SHARDS; s->shard++) {
        if (found >= SURVEY_LOOKS) {
            return SURVEY_MORE;
        }
        found += SURVEY_OPEN_LOOKS;
        int rv = disks_scan_shard(c->disks, s->shard, &found);
        if (rv != 0) {
            return rv;
        }
    }
    return c->index_waits ? TSR_ENOSPC : SURVEY_DONE;
}

/* --- manifests without a row ---------------------------------------------------------------- */

static int adopt_look(struct survey *s)
{
    struct chunks *c = s->req.chunks;
    manifest_free(&s->manifest);
    while (chunks_several(c) && (s->names.count > 0 || s->shard < SHARDS)) {
        if (!name_set_pop(&s->names, &s->id)) {
            int rv = chunks_names(c, CHUNK_MANIFEST, s->shard++, &s->names);
            if (rv != 0) {
                return rv;
            }
        } else if (!chunk_manifest_here(c, &s->id) && manifest_load(c, &s->id, &s->manifest) == 0) {
            return SURVEY_WRITE;
        }
    }
    return SURVEY_DONE;
}

static int adopt_write(struct survey *s, struct index *ix)
{
    struct chunks *c = s->req.chunks;
    struct manifest_row row;
    int rv = index_manifest_get(ix, &s->id, &row);
    if (rv != TSR_ENOENT || !disks_have(c->disks, CHUNK_MANIFEST, &s->id)) {
        return rv == TSR_ENOENT ? 0 : rv; /* it was sealed or dropped meanwhile */
    }
    for (uint32_t i = 0; i < s->manifest.count; i++) {
        if (map_get(&c->deleting, &s->manifest.chunks[i], sizeof(s->id)) != NULL) {
            s->req.status = TSR_EBUSY;
            return 0;
        }
    }
    sealed_note(c, &s->id);
    row = (struct manifest_row){.size = s->manifest.size, .count = s->manifest.count};
    rv = index_ref_all(ix, &s->manifest, true);
    return rv == 0 ? index_manifest_put(ix, &s->id, &row) : rv;
}

/* --- the phases ----------------------------------------------------------------------------- */

static int write_once(struct survey *s)
{
    return s->shard++ == 0 ? SURVEY_WRITE : SURVEY_DONE;
}

static const struct phase {
    int (*look)(struct survey *s);
    int (*write)(struct survey *s, struct index *ix);
    bool only_in_check;
    unsigned percent; /* roughly its part of a check's time */
} phases[] = {
    {.look = list_look, .percent = 30},
    {.look = adopt_look, .write = adopt_write},
    {.look = recount_sums_look, .write = recount_sums_write, .only_in_check = true, .percent = 30},
    {.look = recount_look, .write = recount_write, .only_in_check = true, .percent = 10},
    {.look = files_look, .write = files_write, .percent = 29},
    {.look = write_once, .write = check_end_write, .only_in_check = true},
};

static struct survey *survey_of(struct chunk_req *req)
{
    return container_of(req, struct survey, req);
}

static void survey_end(struct survey *s, int status)
{
    struct chunks *c = s->req.chunks;
    bool first = status == 0 && c->surveyed == 0;
    if (status == 0) {
        c->surveyed = s->epoch;
    }
    if (s->is_check) {
        check_ended(s, status);
    }
    name_set_free(&s->names);
    name_set_free(&s->lost_manifests);
    manifest_free(&s->manifest);
    buf_free(&s->sizes);
    recount_free(s->recount);
    free(s);
    c->surveying = false;
    if (first) {
        chunks_follow_disks(c); /* a drain has waited for the names */
    }
    chunks_release_turn(c);
}

static void look_run(struct work *work);

static int write_step(struct chunk_req *req, void *txn)
{
    struct survey *s = survey_of(req);
    struct index ix = index_of(req->chunks, txn);
    return phases[s->phase].write(s, &ix);
}

static void write_then(struct chunk_req *req)
{
    if (req->status != 0 || req->chunks->closing) {
        survey_end(survey_of(req), req->status != 0 ? req->status : TSR_ECANCELED);
        return;
    }
    disk_step(req, look_run);
}

static unsigned percent_done(const struct survey *s)
{
    unsigned percent = phases[s->phase].percent * s->shard / SHARDS;
    for (unsigned i = 0; i < s->phase; i++) {
        percent += phases[i].percent;
    }
    return percent;
}

static int look(struct survey *s)
{
    struct chunks *c = s->req.chunks;
    for (; s->phase < array_len(phases); s->phase++, s->shard = 0) {
        const struct phase *phase = &phases[s->phase];
        int next =
            c->closing || (phase->only_in_check && !s->is_check) ? SURVEY_DONE : phase->look(s);
        if (c->closing) {
            return TSR_ECANCELED; /* the pools may be gone soon */
        }
        c->check.percent = percent_done(s);
        if (next != SURVEY_DONE) {
            return next;
        }
    }
    return SURVEY_DONE;
}

static void look_run(struct work *work)
{
    struct survey *s = survey_of(req_of(work));
    int next = look(s);
    if (next == SURVEY_MORE) {
        disk_step(&s->req, look_run);
    } else if (next == SURVEY_WRITE) {
        index_step(&s->req, write_step, write_then);
    } else {
        survey_end(s, next == SURVEY_DONE ? 0 : next);
    }
}

bool survey_is_behind(const struct chunks *c)
{
    return chunks_checking(c) || (chunks_several(c) && c->surveyed != c->disks->epoch);
}

void survey_if_due(struct chunks *c)
{
    if ((!survey_is_behind(c) && !c->survey_wanted) || loop_now_ms(c->loop) < c->check.retry_ms ||
        atomic_exchange(&c->surveying, true)) {
        return;
    }
    struct survey *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        c->surveying = false;
        return;
    }
    c->survey_wanted = false;
    c->check.attempt_ms = loop_now_ms(c->loop);
    s->req.chunks = c;
    s->is_check = chunks_checking(c);
    s->epoch = chunks_several(c) ? c->disks->epoch : 0;
    c->holders += HOLD_TURN;
    disk_step(&s->req, look_run);
}
