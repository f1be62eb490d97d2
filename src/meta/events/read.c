/* Reads events from the store, which has four rings of rows and a head.
 *
 * The head is {index, next, images, cluster, busy_images, busy_cluster, memory, version}: up to
 * which log entry events are stored, the id of the next event, and how many rows each ring ever
 * had. The row at place n has the id n modulo EVENT_ROWS. In each ring, the ids of events grow with
 * their places, so a page can begin anywhere. */
#include <stdio.h>
#include <string.h>

#include "meta/events/events.h"
#include "meta/view.h"
#include "tessera/base/assert.h"
#include "tessera/meta/directory.h"

enum {
    LOOKED_AT = 4000,  /* rows read for a page, which takes a few milliseconds */
    REFUSED_ROWS = 32, /* an event that the query's function leaves out costs as much as so many */
};

const char *const event_counts[STORED_RINGS] = {"images", "cluster", "busy_images", "busy_cluster"};

void event_row_id(unsigned ring, uint64_t place, char out[16])
{
    static const char *const prefixes[STORED_RINGS] = {"i", "c", "bi", "bc"};
    (void)snprintf(out, 16, "%s%05u", prefixes[ring], (unsigned)(place % EVENT_ROWS));
}

int event_head(struct meta_view *v, json_t **out)
{
    return meta_dir_get(v, DIR_EVENT, "head", out);
}

json_t *meta_events_memory(struct meta_view *v)
{
    json_t *head = NULL;
    int rv = event_head(v, &head);
    json_t *memory = json_incref(json_obj(head, "memory"));
    json_decref(head);
    return memory != NULL ? memory : rv == 0 || rv == TSR_ENOENT ? json_object() : NULL;
}

uint64_t meta_events_newest(struct meta_view *v)
{
    json_t *head = NULL;
    uint64_t next = event_head(v, &head) == 0 ? (uint64_t)json_int(head, "next", 1) : 1;
    json_decref(head);
    return next - 1;
}

/* --- pages ----------------------------------------------------------------------------------- */

struct cursor {
    uint64_t first, end; /* the places that are left, without end */
    uint64_t event;      /* the id of the event that is next; 0: not read yet */
    struct meta_text row;
};

struct page {
    struct meta_view *v;
    const struct meta_event_query *q;
    struct cursor rings[STORED_RINGS];
    json_t *list;
    size_t looked;
    int status;
};

/* Returns the id of the event at @place. 0: there is none, as after the restore of a damaged
 * store. */
static uint64_t row_read(struct page *p, unsigned ring, uint64_t place, struct meta_text *row)
{
    struct key key;
    struct kv_val value;
    char id[16];
    struct json_member m;
    size_t at = 0;
    int64_t event = 0;
    event_row_id(ring, place, id);
    key_of_dir(&key, dir_kind_name(DIR_EVENT), id);
    if (kv_get(p->v->meta->kv, p->v->txn, DB_DIR, key_val(&key), &value) != 0 ||
        record_decode(key_val(&key), value, &row->text, &row->size) != 0) {
        return 0;
    }
    while (json_member_next(row->text, row->size, &at, &m)) {
        if (json_member_is(&m, "event", 5)) {
            return json_member_int(&m, &event) && event > 0 ? (uint64_t)event : 0;
        }
    }
    return 0;
}

/* Returns the first place whose event has an id of at least @event. */
static uint64_t place_of(struct page *p, unsigned ring, uint64_t event)
{
    uint64_t low = p->rings[ring].first, high = p->rings[ring].end;
    struct meta_text row;
    while (low < high) {
        uint64_t mid = low + (high - low) / 2;
        if (row_read(p, ring, mid, &row) < event) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

static void cursor_start(struct page *p, unsigned ring, const json_t *head)
{
    struct cursor *c = &p->rings[ring];
    const struct meta_event_query *q = p->q;
    c->end = q->rings[ring % EVENT_RINGS] ? (uint64_t)json_int(head, event_counts[ring], 0) : 0;
    c->first = c->end > EVENT_ROWS ? c->end - EVENT_ROWS : 0;
    if (q->forward) {
        c->first = place_of(p, ring, q->after + 1);
    } else if (q->before != 0) {
        c->end = place_of(p, ring, q->before);
    }
}

/* Returns the ring that has the next event in order. STORED_RINGS: no event is left. */
static unsigned next_ring(struct page *p)
{
    unsigned best = STORED_RINGS;
    for (unsigned i = 0; i < STORED_RINGS; i++) {
        struct cursor *c = &p->rings[i];
        while (c->event == 0 && c->first < c->end) {
            c->event = row_read(p, i, p->q->forward ? c->first : c->end - 1, &c->row);
            if (c->event == 0) { /* a row is missing */
                c->first += p->q->forward;
                c->end -= !p->q->forward;
            }
        }
        if (c->event != 0 &&
            (best == STORED_RINGS || (c->event < p->rings[best].event) == p->q->forward)) {
            best = i;
        }
    }
    return best;
}

static bool lacks(const struct meta_text *row, const char *text)
{
    return text != NULL && memmem(row->text, row->size, text, strlen(text)) == NULL;
}

/* An event of a warning lists the images that its text names, and that of a copy has its original.
 */
static bool names_image(const json_t *event, const char *id)
{
    const json_t *object = json_obj(event, "object"), *images = json_arr(event, "images");
    for (size_t i = 0; i < json_array_size(images); i++) {
        const char *named = json_string_value(json_array_get(images, i));
        if (named != NULL && strcmp(named, id) == 0) {
            return true;
        }
    }
    return strcmp(json_str_or(object, "type", ""), "image") == 0 &&
           (strcmp(json_str_or(object, "id", ""), id) == 0 ||
            strcmp(json_str_or(event, "copy_of", ""), id) == 0);
}

/* Adds the row if the query asks for it. False: all further rows are too old. */
static bool row_add(struct page *p, const struct meta_text *row)
{
    const struct meta_event_query *q = p->q;
    if (lacks(row, q->project) || lacks(row, q->image)) {
        return true;
    }
    json_t *event = json_parse(row->text, row->size);
    bool old = json_int(event, "at", 0) < q->since_us;
    bool seen = q->project == NULL || strcmp(json_str_or(event, "owner", ""), q->project) == 0;
    int kept = event != NULL && !old && seen;
    if (kept == 1 && q->also != NULL) {
        kept = q->also(q->also_arg, p->v, event);
        p->looked += kept == 0 ? REFUSED_ROWS : 0;
        p->status = kept < 0 ? kept : 0;
    }
    /* This comes last, because the query's function may have hidden the image. */
    if (kept == 1 && (q->image == NULL || names_image(event, q->image))) {
        (void)json_object_del(event, "id"); /* of the row */
        (void)json_array_append(p->list, event);
    }
    json_decref(event);
    return !old || q->forward;
}

int meta_events_read(struct meta_view *v, const struct meta_event_query *q, json_t **array_out,
                     uint64_t *next_out)
{
    json_t *head = NULL;
    struct page p = {.v = v, .q = q, .list = json_array()};
    int rv = p.list == NULL ? TSR_ENOMEM : event_head(v, &head);
    uint64_t last = 0;
    bool more = true;
    unsigned ring;
    *next_out = 0;
    if (rv != 0 && rv != TSR_ENOENT) {
        json_decref(p.list);
        return rv;
    }
    for (unsigned i = 0; i < STORED_RINGS; i++) {
        cursor_start(&p, i, head);
    }
    json_decref(head);
    while (more && p.status == 0 && (ring = next_ring(&p)) != STORED_RINGS) {
        struct cursor *c = &p.rings[ring];
        if (json_array_size(p.list) == q->limit || p.looked >= LOOKED_AT) {
            *next_out = last;
            break;
        }
        more = row_add(&p, &c->row);
        last = c->event;
        c->event = 0;
        c->first += q->forward;
        c->end -= !q->forward;
        p.looked++;
    }
    if (p.status != 0) {
        json_decref(p.list);
        return p.status;
    }
    *array_out = p.list;
    return 0;
}
