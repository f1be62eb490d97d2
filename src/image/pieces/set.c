/* Combines the hosts' lists of pieces. If a piece was sent twice with different bytes, the newest
 * one is valid, and hosts with an older one count as not having it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/digest.h"
#include "tessera/base/need.h"

void piece_set_free(struct piece_set *set)
{
    free(set->found);
    set->found = NULL;
}

/* Its time is negative, so it replaces neither a whole piece nor one that lacks fewer chunks. */
void piece_mark_partial(struct chunk_piece *piece, uint32_t lacking)
{
    piece->at_us = -(int64_t)lacking;
}

bool piece_is_partial(const struct chunk_piece *piece)
{
    return piece->at_us < 0;
}

static bool newer(const struct chunk_piece *a, const struct chunk_piece *b)
{
    return a->at_us != b->at_us
               ? a->at_us > b->at_us
               : memcmp(a->manifest.bytes, b->manifest.bytes, sizeof(a->manifest.bytes)) > 0;
}

static void add(struct piece_set *set, const struct chunk_piece *piece, size_t host)
{
    if (piece->number < set->first || piece->number - set->first >= set->count ||
        piece->size == 0) {
        return;
    }
    struct piece_found *f = &set->found[piece->number - set->first];
    if (f->piece.size == 0 || newer(piece, &f->piece)) {
        *f = (struct piece_found){.piece = *piece};
    }
    if (!newer(&f->piece, piece)) {
        f->hosts |= UINT64_C(1) << host;
    }
}

int piece_set_add(struct piece_set *set, uint64_t id, struct peer_bytes head,
                  struct peer_bytes body)
{
    struct reader r = reader_of(head.data, head.size);
    uint64_t checked = read_u64(&r);
    if (r.failed || body.size % PIECE_ROW != 0 || set->host_count == CLUSTER_HOSTS_MAX) {
        return TSR_EPROTO;
    }
    size_t host = set->host_count++;
    set->hosts[host] = id;
    set->moving |= (uint64_t)(read_u8(&r) != 0) << host; /* 0 if the head ends before it */
    set->checked = checked > set->checked ? checked : set->checked;
    for (size_t at = 0; at < body.size; at += PIECE_ROW) {
        struct chunk_piece piece;
        piece_decode((const uint8_t *)body.data + at, &piece);
        add(set, &piece, host);
    }
    return 0;
}

void piece_set_digest(const struct piece_set *set, char out[PIECES_DIGEST_TEXT])
{
    uint8_t sum[DIGEST_MAX];
    struct digest *d = tsr_need(digest_new(DIGEST_SHA256));
    for (uint32_t i = 0; i < set->count; i++) {
        digest_update(d, set->found[i].piece.sha256, sizeof(set->found[i].piece.sha256));
    }
    digest_final(d, sum);
    digest_free(d);
    hex_encode(sum, digest_size(DIGEST_SHA256), out);
}

/* host -1: nobody has it. */
static bool in(const struct piece_set *set, uint32_t number, int host)
{
    uint64_t hosts = set->found[number].hosts;
    return host < 0 ? hosts == 0 : (hosts >> host & 1) != 0;
}

/* The next run of pieces from *at on. False: there are no more. */
static bool next_run(const struct piece_set *set, int host, uint32_t *at, uint32_t *first,
                     uint32_t *last)
{
    while (*at < set->count && !in(set, *at, host)) {
        ++*at;
    }
    *first = *at;
    while (*at < set->count && in(set, *at, host)) {
        ++*at;
    }
    *last = *at - 1;
    return *at > *first;
}

uint32_t piece_set_missing(const struct piece_set *set, char *text, size_t size)
{
    enum { RUNS_MAX = 5 };
    uint32_t at = 0, first, last, missing = 0, named = 0;
    size_t used = 0;
    text[0] = '\0';
    for (unsigned runs = 0; next_run(set, -1, &at, &first, &last); runs++) {
        missing += last - first + 1;
        if (runs >= RUNS_MAX) {
            continue;
        }
        named = missing;
        int n = first == last
                    ? snprintf(text + used, size - used, "%s%u", runs > 0 ? ", " : "", first)
                    : snprintf(text + used, size - used, "%s%u to %u", runs > 0 ? ", " : "", first,
                               last);
        used += n > 0 && (size_t)n < size - used ? (size_t)n : 0;
    }
    if (missing > named) {
        (void)snprintf(text + used, size - used, " and %u more", missing - named);
    }
    return missing;
}

json_t *piece_set_ranges(const struct piece_set *set, int host)
{
    json_t *ranges = json_array();
    uint32_t at = 0, first, last;
    while (next_run(set, host, &at, &first, &last)) {
        (void)json_array_append_new(ranges,
                                    json_pack("[I, I]", (json_int_t)first, (json_int_t)last));
    }
    return ranges;
}
