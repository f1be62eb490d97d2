/* Pins: which replicas this host keeps whatever their placement says, and when each was last
 * read. A damaged row is no pin. It is removed when it is met, so that it does not hide others. */
#include <stdlib.h>
#include <string.h>

#include "chunk/chunks.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"

struct pin_note {
    struct pin_note *next;
    char name[CHUNK_PIN_NAME + 1];
    enum chunk_pin_event event;
    int64_t at_us;
};

static struct kv_val name_val(const char *name)
{
    return kv_val_of(name, strlen(name));
}

static int row_get(struct index *ix, const char *name, struct pin_row *row)
{
    return index_row_get(ix, DB_PIN, name_val(name), row, sizeof(*row));
}

static int row_put(struct index *ix, const char *name, const struct pin_row *row)
{
    return kv_put(ix->kv, ix->txn, DB_PIN, name_val(name), kv_val_of(row, sizeof(*row)));
}

/* --- add, remove ---------------------------------------------------------------------------- */

REQ_TYPE(pin_change)

static int add_step(struct chunk_req *req, void *txn)
{
    struct chunk_pin_change *change = pin_change_of(req);
    struct index ix = index_of(req->chunks, txn);
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < change->pin_count; i++) {
        const struct chunk_pin *pin = &change->pins[i];
        struct pin_row row;
        rv = row_get(&ix, pin->name, &row);
        if (rv == 0 && memcmp(row.manifest, pin->manifest.bytes, sizeof(row.manifest)) == 0) {
            continue;
        }
        if (rv == 0 || rv == TSR_ENOENT || rv == TSR_ECORRUPT) {
            row = (struct pin_row){.asked_us = pin->asked_us};
            memcpy(row.manifest, pin->manifest.bytes, sizeof(row.manifest));
            rv = row_put(&ix, pin->name, &row);
        }
    }
    req->chunks->sync_wanted = true;
    return rv;
}

static int remove_step(struct chunk_req *req, void *txn)
{
    struct chunk_pin_change *change = pin_change_of(req);
    struct chunks *c = req->chunks;
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < change->pin_count; i++) {
        rv = kv_del(c->index, txn, DB_PIN, name_val(change->pins[i].name));
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    c->sync_wanted = true;
    return rv;
}

static void changed_then(struct chunk_req *req)
{
    atomic_fetch_add(&req->chunks->pin_changes, 1);
    req_finish(req, req->status);
}

void chunk_pin_add(struct chunks *c, struct chunk_pin_change *req)
{
    if (pin_change_begin(c, req)) {
        index_step(&req->base, add_step, changed_then);
    }
}

void chunk_pin_remove(struct chunks *c, struct chunk_pin_change *req)
{
    if (pin_change_begin(c, req)) {
        index_step(&req->base, remove_step, changed_then);
    }
}

/* --- read ----------------------------------------------------------------------------------- */

struct pin_list {
    struct chunks *chunks;
    struct chunk_pin *items;
    size_t count, capacity;
};

static int list_one(void *arg, struct kv_val key, struct kv_val val)
{
    struct pin_list *list = arg;
    struct pin_row row;
    if (key.size > CHUNK_PIN_NAME) {
        return 0;
    }
    if (val.size != sizeof(row)) {
        char name[CHUNK_PIN_NAME + 1] = "";
        memcpy(name, key.data, key.size);
        chunk_pin_note(list->chunks, name, CHUNK_PIN_READ); /* this removes it */
        return 0;
    }
    if (list->count == list->capacity) {
        size_t more = list->capacity == 0 ? 16 : list->capacity * 2;
        struct chunk_pin *items = realloc(list->items, more * sizeof(*items));
        if (items == NULL) {
            return TSR_ENOMEM;
        }
        list->items = items;
        list->capacity = more;
    }
    memcpy(&row, val.data, sizeof(row));
    struct chunk_pin *pin = &list->items[list->count++];
    *pin = (struct chunk_pin){.asked_us = row.asked_us,
                              .here_us = row.here_us,
                              .read_us = row.read_us,
                              .reads = row.reads};
    memcpy(pin->name, key.data, key.size);
    memcpy(pin->manifest.bytes, row.manifest, sizeof(row.manifest));
    return 0;
}

int chunk_pins(struct chunks *c, struct chunk_pin **pins_out, size_t *count_out)
{
    struct pin_list list = {.chunks = c};
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv == 0) {
        struct index ix = index_of(c, txn);
        rv = index_walk(&ix, DB_PIN, list_one, &list);
        kv_abort(c->index, txn);
    }
    if (rv != 0) {
        free(list.items);
        list = (struct pin_list){0};
    }
    *pins_out = list.items;
    *count_out = list.count;
    return rv;
}

bool chunk_pin_exists(struct chunks *c, const char *name)
{
    struct kv_txn *txn;
    struct pin_row row;
    if (kv_begin(c->index, false, &txn) != 0) {
        return false;
    }
    struct index ix = index_of(c, txn);
    int rv = row_get(&ix, name, &row);
    kv_abort(c->index, txn);
    return rv == 0;
}

unsigned chunk_pin_changes(struct chunks *c)
{
    return atomic_load(&c->pin_changes);
}

/* --- notes: gathered in a lock-free list, written by a request of the service's own ----------- */

static void free_notes(struct pin_note *notes)
{
    while (notes != NULL) {
        struct pin_note *next = notes->next;
        free(notes);
        notes = next;
    }
}

static int apply_note(struct chunks *c, struct index *ix, const struct pin_note *n)
{
    struct pin_row row;
    int rv = row_get(ix, n->name, &row);
    if (rv == TSR_ECORRUPT) {
        log_warn("chunk",
                 "the note that image %s is cached here was damaged, and is removed: ask for "
                 "the image again (glance cache-queue)",
                 n->name);
        rv = kv_del(ix->kv, ix->txn, DB_PIN, name_val(n->name));
        atomic_fetch_add(&c->pin_changes, 1);
        return rv;
    }
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    if (n->event == CHUNK_PIN_READ) {
        row.reads++;
        row.read_us = n->at_us > row.read_us ? n->at_us : row.read_us;
    } else if (row.here_us == 0) {
        row.here_us = n->at_us;
    }
    return row_put(ix, n->name, &row);
}

/* May run more than once for the same notes, because it removes none of them. */
static int note_step(struct chunk_req *req, void *txn)
{
    struct index ix = index_of(req->chunks, txn);
    for (const struct pin_note *n = req->chunks->pin_noting; n != NULL; n = n->next) {
        int rv = apply_note(req->chunks, &ix, n);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static void start_noting(struct chunks *c);

static void noted_then(struct chunk_req *req)
{
    struct chunks *c = req->chunks;
    if (req->status != 0) {
        log_warn("chunk", "use of cached images was not noted error=%s", err_name(req->status));
    }
    free_notes(c->pin_noting);
    c->pin_noting = NULL;
    atomic_store(&c->pin_note_busy, false);
    if (!atomic_load(&c->closing)) {
        start_noting(c);
    }
    chunks_release_holder(c);
}

static void start_noting(struct chunks *c)
{
    if (atomic_load(&c->pin_notes) == NULL || atomic_exchange(&c->pin_note_busy, true)) {
        return; /* the request under way will look again */
    }
    atomic_fetch_add(&c->holders, 1);
    c->pin_noting = atomic_exchange(&c->pin_notes, NULL);
    c->pin_note_req.chunks = c;
    index_step(&c->pin_note_req, note_step, noted_then);
}

void chunk_pin_note(struct chunks *c, const char *name, enum chunk_pin_event event)
{
    struct pin_note *n = atomic_load(&c->closing) ? NULL : calloc(1, sizeof(*n));
    if (n == NULL || !str_copy(n->name, sizeof(n->name), name)) {
        free(n);
        return;
    }
    n->event = event;
    n->at_us = loop_wall_us(c->loop);
    n->next = atomic_load(&c->pin_notes);
    while (!atomic_compare_exchange_weak(&c->pin_notes, &n->next, n)) {
    }
    start_noting(c);
}

void pins_free(struct chunks *c)
{
    free_notes(atomic_exchange(&c->pin_notes, NULL));
    free_notes(c->pin_noting);
}
