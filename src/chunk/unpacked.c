#include "chunk/unpacked.h"

#include <stdlib.h>
#include <string.h>

void unpacked_init(struct unpacked *u)
{
    memset(u, 0, sizeof(*u));
    u->count = UNPACKED_MAX;
    (void)pthread_mutex_init(&u->lock, NULL);
}

void unpacked_limit(struct unpacked *u, size_t count)
{
    u->count = count < UNPACKED_MAX ? count : UNPACKED_MAX;
}

void unpacked_free(struct unpacked *u)
{
    unpacked_expire(u, UINT64_MAX);
    pthread_mutex_destroy(&u->lock);
}

static struct unpacked_entry *find(struct unpacked *u, const struct unpacked_key *key)
{
    for (struct unpacked_entry *e = u->entries; e < u->entries + UNPACKED_MAX; e++) {
        if (e->data != NULL && memcmp(&e->key, key, sizeof(*key)) == 0) {
            return e;
        }
    }
    return NULL;
}

static struct unpacked_entry *least_needed(struct unpacked *u)
{
    struct unpacked_entry *oldest = u->entries;
    for (struct unpacked_entry *e = u->entries; e < u->entries + u->count; e++) {
        if (e->data == NULL) {
            return e;
        }
        oldest = e->used_ms < oldest->used_ms ? e : oldest;
    }
    return oldest;
}

void unpacked_keep(struct unpacked *u, const struct unpacked_key *key, const void *data,
                   size_t size, uint64_t now_ms)
{
    char *copy = malloc(size);
    if (copy == NULL) {
        return;
    }
    memcpy(copy, data, size);
    pthread_mutex_lock(&u->lock);
    struct unpacked_entry *e = find(u, key);
    e = e != NULL ? e : least_needed(u);
    char *replaced = e->data;
    *e = (struct unpacked_entry){.key = *key, .data = copy, .size = size, .used_ms = now_ms};
    pthread_mutex_unlock(&u->lock);
    free(replaced);
}

size_t unpacked_read(struct unpacked *u, const struct unpacked_key *key, struct chunk_part part,
                     void *buffer, uint64_t now_ms)
{
    size_t size = 0;
    pthread_mutex_lock(&u->lock);
    struct unpacked_entry *e = find(u, key);
    if (e != NULL && part.offset + part.size <= e->size) {
        memcpy((char *)buffer + part.offset, e->data + part.offset, part.size);
        e->used_ms = now_ms;
        size = e->size;
    }
    pthread_mutex_unlock(&u->lock);
    return size;
}

void unpacked_expire(struct unpacked *u, uint64_t now_ms)
{
    pthread_mutex_lock(&u->lock);
    for (struct unpacked_entry *e = u->entries; e < u->entries + UNPACKED_MAX; e++) {
        if (now_ms >= e->used_ms + UNPACKED_IDLE_MS) {
            free(e->data);
            e->data = NULL;
        }
    }
    pthread_mutex_unlock(&u->lock);
}
