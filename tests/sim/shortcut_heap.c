/* Small blocks come from one list for each size, which needs neither locks nor merging. This takes
 * the place of tests/lib/heap.c, and spoils freed memory as that does. A sanitizer keeps its own
 * heap. */
#include <malloc.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "heap.h"
#include "shortcuts.h"

bool shortcuts_off;

void heap_pause(bool on)
{
    (void)on; /* no allocation is made to fail */
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)

enum { STEP = 16, SMALL_MAX = 512, SLAB_BYTES = 16 * 1024, SLABS = 32 * 1024, SPOILED = 0x5a };

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);
void __libc_free(void *memory);

struct block {
    struct block *next;
};

static _Alignas(STEP) char slabs[SLABS][SLAB_BYTES]; /* pages that are not touched cost nothing */
static uint16_t block_bytes[SLABS];
static size_t slab_count;
static struct block *unused[SMALL_MAX / STEP + 1];

/* 0: the block is one of libc. */
static size_t size_of(const void *memory)
{
    uintptr_t offset = (uintptr_t)memory - (uintptr_t)slabs;
    return offset < sizeof(slabs) ? block_bytes[offset / SLAB_BYTES] : 0;
}

static void keep(void *memory, size_t size)
{
    struct block *b = memory;
    b->next = unused[size / STEP];
    unused[size / STEP] = b;
}

/* NULL: libc must do it. */
static void *take(size_t size)
{
    if (size > SMALL_MAX || shortcuts_off) {
        return NULL;
    }
    size_t steps = size == 0 ? 1 : (size + STEP - 1) / STEP, bytes = steps * STEP;
    if (unused[steps] == NULL && slab_count < SLABS) {
        block_bytes[slab_count] = (uint16_t)bytes;
        for (size_t i = SLAB_BYTES / bytes; i-- > 0;) {
            keep(&slabs[slab_count][i * bytes], bytes);
        }
        slab_count++;
    }
    struct block *b = unused[steps];
    unused[steps] = b != NULL ? b->next : NULL;
    return b;
}

void *malloc(size_t size)
{
    void *memory = take(size);
    return memory != NULL ? memory : __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    void *memory = count <= SMALL_MAX && size <= SMALL_MAX ? take(count * size) : NULL;
    return memory != NULL ? memset(memory, 0, count * size) : __libc_calloc(count, size);
}

void free(void *memory)
{
    size_t size = size_of(memory);
    if (size != 0) {
        keep(memset(memory, SPOILED, size), size);
    } else if (memory != NULL) {
        size = malloc_usable_size(memory);
        __libc_free(memset(memory, SPOILED, size < SMALL_MAX ? size : SMALL_MAX));
    }
}

void *realloc(void *old, size_t size)
{
    size_t had = size_of(old);
    if (had == 0) {
        return __libc_realloc(old, size);
    }
    void *memory = size <= had ? old : malloc(size);
    if (memory != NULL && memory != old) {
        memcpy(memory, old, had);
        free(old);
    }
    return memory;
}

#endif
