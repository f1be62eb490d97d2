/* Tells the address sanitizer which bytes of a pool nobody may touch.
 *
 * To the sanitizer, all memory of a pool is in use. It would see neither a use after release, nor
 * an overrun into the rest of a buffer. In other builds, poisoning does nothing. Thread: any. */
#ifndef TESSERA_BASE_POISON_H
#define TESSERA_BASE_POISON_H

#include <stddef.h>

#if defined(__SANITIZE_ADDRESS__) /* GCC */
#define POISON_WORKS 1
#elif defined(__has_feature) /* Clang */
#define POISON_WORKS __has_feature(address_sanitizer)
#else
#define POISON_WORKS 0
#endif

#if POISON_WORKS
/* The sanitizer's header has const pointers, so GCC would warn that fresh memory is read. */
void __asan_poison_memory_region(void *memory, size_t size);
void __asan_unpoison_memory_region(void *memory, size_t size);
#define poison(memory, size) __asan_poison_memory_region(memory, size)
#define unpoison(memory, size) __asan_unpoison_memory_region(memory, size)
#else
#define poison(memory, size) ((void)(memory), (void)(size))
#define unpoison(memory, size) ((void)(memory), (void)(size))
#endif

/* Leaves only the first @used bytes of @buffer accessible, and returns it. It may be NULL. */
static inline void *poison_rest(void *buffer, size_t used, size_t capacity)
{
    if (buffer != NULL) {
        poison((char *)buffer + used, capacity - used);
    }
    return buffer;
}

/* A stack of free buffers of @size bytes, which are linked through their first bytes. */
static inline void poison_push(void **top, void *buffer, size_t size)
{
    *(void **)buffer = *top;
    *top = buffer;
    poison(buffer, size);
}

/* NULL: the stack is empty. */
static inline void *poison_pop(void **top, size_t size)
{
    void *buffer = *top;
    if (buffer != NULL) {
        unpoison(buffer, size);
        *top = *(void **)buffer;
    }
    return buffer;
}

#endif
