/* The chunks of image 1 of replicas.h, and what can happen to their files. */
#ifndef TEST_REPAIR_DAMAGE_H
#define TEST_REPAIR_DAMAGE_H

#include "replicas.h"

enum { CHUNKS = 10, MINUTE = 60 * 1000 };

static inline struct chunk_id chunk_of(unsigned n)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id chunk;
    size_t size = n + 1 < CHUNKS ? sizeof(data) : IMAGE_SIZE % TEST_CHUNK;
    for (size_t i = 0; i < size; i++) {
        data[i] = image_byte(1, (uint64_t)n * TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, size, chunk.bytes);
    return chunk;
}

static inline void path_of_chunk(unsigned n, char path[128])
{
    char hex[65];
    struct chunk_id chunk = chunk_of(n);
    hex_encode(chunk.bytes, 32, hex);
    snprintf(path, 128, "/images/chunks/%.2s/%s", hex, hex);
}

static inline void damages(unsigned host, unsigned chunk)
{
    char path[128];
    path_of_chunk(chunk, path);
    check(sim_fs_flip(w.c.envs[host].fs, path, 7, 1));
}

static inline int reads_chunk(unsigned host, unsigned n)
{
    uint8_t got[TEST_CHUNK];
    struct chunk_get req = {.id = chunk_of(n), .buffer = got, .verify = true};
    return wait_call(&w.c.envs[host], chunk_get, &req);
}

#endif
