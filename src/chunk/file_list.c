/* Each row is a sorted array, so that a change of a list with a million items moves only a few
 * thousand of them. */
#include "chunk/file_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk/chunk_file.h"
#include "tessera/base/str.h"

enum { HEX = 2 * sizeof(struct chunk_id), DIGITS_MAX = 18, BYTES_MAX = 1 << 30 };

/* --- names ---------------------------------------------------------------------------------- */

void file_list_name(enum file_list_type type, const struct file_list_item *item,
                    char out[FILE_LIST_NAME])
{
    const char *suffix = item->packed ? CHUNK_FILE_SUFFIX : "";
    hex_encode(item->id.bytes, sizeof(item->id.bytes), out);
    if (type == FILE_LIST_QUARANTINE) {
        snprintf(out + HEX, FILE_LIST_NAME - HEX, "%s.%lld", suffix, (long long)item->number);
        return;
    }
    snprintf(out + HEX, FILE_LIST_NAME - HEX, "%s.%c.%lld.%lld", suffix,
             item->kind == CHUNK_DATA ? 'c' : 'm', (long long)item->number, (long long)item->bytes);
}

/* Reads a dot and the digits behind it, as far as they are there. */
static int64_t parse_number(const char **text)
{
    int64_t n = 0;
    *text += **text == '.';
    for (unsigned i = 0; i < DIGITS_MAX && **text >= '0' && **text <= '9'; i++, (*text)++) {
        n = n * 10 + (**text - '0');
    }
    return n;
}

bool file_list_parse(enum file_list_type type, const char *name, struct file_list_item *out)
{
    char again[FILE_LIST_NAME];
    *out = (struct file_list_item){0};
    if (strlen(name) < HEX + 2 || hex_decode(name, HEX, out->id.bytes, HEX / 2) != 0) {
        return false;
    }
    const char *rest = name + HEX;
    out->packed = str_starts(rest, CHUNK_FILE_SUFFIX);
    rest += out->packed ? strlen(CHUNK_FILE_SUFFIX) : 0;
    if (type == FILE_LIST_TRASH && strlen(rest) >= 2) {
        out->kind = rest[1] == 'm' && !out->packed ? CHUNK_MANIFEST : CHUNK_DATA;
        rest += 2;
    }
    out->number = parse_number(&rest);
    out->bytes = type == FILE_LIST_TRASH ? parse_number(&rest) : 0;
    file_list_name(type, out, again);
    return out->bytes <= BYTES_MAX && strcmp(again, name) == 0;
}

/* --- order ---------------------------------------------------------------------------------- */

int file_list_entry_order(const struct chunk_trash_entry *a, const struct chunk_trash_entry *b)
{
    int order = memcmp(&a->id, &b->id, sizeof(a->id));
    return order != 0 ? order : (int)a->kind - (int)b->kind;
}

static struct chunk_trash_entry entry_of(const struct file_list_item *item)
{
    return (struct chunk_trash_entry){.kind = item->kind, .id = item->id};
}

static int object_order(const struct file_list_item *a, const struct file_list_item *b)
{
    struct chunk_trash_entry x = entry_of(a), y = entry_of(b);
    return file_list_entry_order(&x, &y);
}

static int item_order(const void *left, const void *right)
{
    const struct file_list_item *a = left, *b = right;
    int order = object_order(a, b);
    if (order != 0) {
        return order;
    }
    if (a->number != b->number) {
        return a->number < b->number ? -1 : 1;
    }
    if (a->packed != b->packed) {
        return a->packed ? 1 : -1;
    }
    return (a->bytes > b->bytes) - (a->bytes < b->bytes);
}

bool file_list_goes_before(const struct file_list_item *a, const struct file_list_item *b)
{
    if (a->needed != b->needed) {
        return b->needed;
    }
    return a->number != b->number ? a->number < b->number : a->kind < b->kind;
}

/* The index of the first item that follows @item. */
static size_t behind(const struct file_list_row *row, const struct file_list_item *item)
{
    size_t low = 0, high = row->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (item_order(&row->items[middle], item) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct file_list_item *find(const struct file_list_row *row,
                                   const struct file_list_item *item)
{
    size_t at = behind(row, item);
    return at > 0 && item_order(&row->items[at - 1], item) == 0 ? &row->items[at - 1] : NULL;
}

/* --- changes -------------------------------------------------------------------------------- */

void file_list_init(struct file_list *s)
{
    memset(s, 0, sizeof(*s));
    (void)pthread_mutex_init(&s->lock, NULL);
}

void file_list_free(struct file_list *s)
{
    for (unsigned n = 0; n < FILE_LIST_ROWS; n++) {
        free(s->rows[n].items);
    }
    pthread_mutex_destroy(&s->lock);
}

static bool insert(struct file_list_row *row, size_t at, const struct file_list_item *item)
{
    if (row->items == NULL || row->count == row->capacity) {
        size_t capacity = row->capacity + row->capacity / 2 + 4;
        struct file_list_item *items = realloc(row->items, capacity * sizeof(*item));
        if (items == NULL) {
            return false;
        }
        row->items = items;
        row->capacity = capacity;
    }
    memmove(&row->items[at + 1], &row->items[at], (row->count - at) * sizeof(*item));
    row->items[at] = *item;
    row->count++;
    row->first = 0;
    return true;
}

void file_list_add(struct file_list *s, const struct file_list_item *item)
{
    struct file_list_row *row = &s->rows[item->id.bytes[0]];
    pthread_mutex_lock(&s->lock);
    if (find(row, item) == NULL && insert(row, behind(row, item), item)) {
        s->bytes += item->bytes;
        s->count++;
    }
    pthread_mutex_unlock(&s->lock);
}

void file_list_remove(struct file_list *s, const struct file_list_item *item)
{
    struct file_list_row *row = &s->rows[item->id.bytes[0]];
    pthread_mutex_lock(&s->lock);
    struct file_list_item *found = find(row, item);
    if (found != NULL) {
        row->count--;
        memmove(found, found + 1, (size_t)(row->items + row->count - found) * sizeof(*item));
        row->first = 0;
        s->bytes -= item->bytes;
        s->count--;
    }
    pthread_mutex_unlock(&s->lock);
}

bool file_list_replace(struct file_list *s, struct buf *items)
{
    struct file_list_item *all = (void *)items->data;
    size_t count = items->size / sizeof(*all), at = 0, kept = 0;
    int64_t bytes = 0;
    if (count > 0) {
        qsort(all, count, sizeof(*all), item_order);
    }
    for (unsigned n = 0; n < FILE_LIST_ROWS; n++) {
        struct file_list_row row = {0};
        pthread_mutex_lock(&s->lock);
        for (; at < count && all[at].id.bytes[0] == n; at++) {
            const struct file_list_item *old = find(&s->rows[n], &all[at]);
            all[at].needed = old != NULL && old->needed;
            bytes += insert(&row, row.count, &all[at]) ? all[at].bytes : 0;
        }
        kept += row.count;
        free(s->rows[n].items);
        s->rows[n] = row;
        pthread_mutex_unlock(&s->lock);
    }
    s->bytes = bytes;
    s->count = kept;
    return kept == count;
}

void file_list_mark(struct file_list *s, const struct chunk_trash_entry *entry, bool needed)
{
    struct file_list_row *row = &s->rows[entry->id.bytes[0]];
    const struct file_list_item start = {.id = entry->id, .kind = entry->kind, .number = -1};
    pthread_mutex_lock(&s->lock);
    for (size_t i = behind(row, &start);
         i < row->count && object_order(&row->items[i], &start) == 0; i++) {
        row->items[i].needed = needed;
        row->first = 0;
    }
    pthread_mutex_unlock(&s->lock);
}

/* --- lookups -------------------------------------------------------------------------------- */

bool file_list_next(struct file_list *s, struct file_list_item *at)
{
    const struct file_list_row *row = &s->rows[at->id.bytes[0]];
    pthread_mutex_lock(&s->lock);
    size_t i = behind(row, at);
    bool found = i < row->count && object_order(&row->items[i], at) == 0;
    if (found) {
        *at = row->items[i];
    }
    pthread_mutex_unlock(&s->lock);
    return found;
}

static const struct file_list_item *first_of(struct file_list_row *row)
{
    if (row->first == 0) {
        size_t best = 0;
        for (size_t i = 1; i < row->count; i++) {
            best = file_list_goes_before(&row->items[i], &row->items[best]) ? i : best;
        }
        row->first = best + 1;
    }
    return &row->items[row->first - 1];
}

bool file_list_first(struct file_list *s, struct file_list_item *out)
{
    bool any = false;
    pthread_mutex_lock(&s->lock);
    for (unsigned n = 0; n < FILE_LIST_ROWS; n++) {
        if (s->rows[n].count > 0 && (!any || file_list_goes_before(first_of(&s->rows[n]), out))) {
            *out = *first_of(&s->rows[n]);
            any = true;
        }
    }
    pthread_mutex_unlock(&s->lock);
    return any;
}

void file_list_due(struct file_list *s, const struct chunk_trash_entry *after,
                   struct trash_time time, size_t max, struct buf *out)
{
    struct chunk_trash_entry last = *after;
    for (unsigned n = after->id.bytes[0]; n < FILE_LIST_ROWS && max > 0; n++) {
        const struct file_list_row *row = &s->rows[n];
        pthread_mutex_lock(&s->lock);
        for (size_t i = 0; i < row->count && max > 0; i++) {
            struct chunk_trash_entry entry = entry_of(&row->items[i]);
            if (file_list_is_due(&row->items[i], time) &&
                file_list_entry_order(&entry, &last) > 0) {
                (void)buf_append(out, &entry, sizeof(entry));
                last = entry;
                max--;
            }
        }
        pthread_mutex_unlock(&s->lock);
    }
}

bool file_list_has_unneeded(struct file_list *s, int64_t now_s)
{
    struct file_list_item first;
    return file_list_first(s, &first) && !first.needed && first.number <= now_s;
}
