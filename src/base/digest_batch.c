/* Chooses between Intel's multi-buffer library and OpenSSL. */
#include "tessera/base/digest_batch.h"

#include <stdatomic.h>
#include <stdio.h>

#include "base/multi_buffer.h"
#include "base/processor.h"
#include "base/sha256_pair.h"
#include "tessera/base/fips.h"

static atomic_bool is_on;
static _Atomic uint64_t batched_bytes;

/* NULL if batches are the best way. */
static const char *why_not(void)
{
    if (fips_mode()) {
        return "FIPS mode is on";
    }
    if (processor_has(PROCESSOR_SHA)) {
        return "the processor has SHA instructions";
    }
    return multi_buffer_problem();
}

void digest_batch_setup(void)
{
    if (why_not() == NULL) {
        atomic_store(&is_on, true);
    }
}

bool digest_batch_force(bool on)
{
    atomic_store(&is_on, on && !fips_mode() && multi_buffer_problem() == NULL);
    return digest_batch_is_on();
}

bool digest_batch_is_on(void)
{
    return atomic_load(&is_on);
}

const char *digest_batch_describe(char out[DIGEST_METHOD_TEXT])
{
    const char *reason = why_not();
    size_t width = multi_buffer_width();
    if (reason != NULL) {
        (void)snprintf(out, DIGEST_METHOD_TEXT, "OpenSSL hashes one chunk at a time, because %s",
                       reason);
    } else {
        (void)snprintf(out, DIGEST_METHOD_TEXT,
                       "libipsec-mb hashes up to %zu chunks at once, with %s", width,
                       width > DIGEST_BATCH ? "AVX-512" : "AVX2");
    }
    return out;
}

uint64_t digest_batch_bytes(void)
{
    return atomic_load(&batched_bytes);
}

bool digest_parts_are_cheap(void)
{
    return sha256_pair_possible() && !fips_mode();
}

static void hash_one_batch(const struct digest_input *inputs, size_t count)
{
    bool done = count >= DIGEST_BATCH_MIN && multi_buffer_hash(inputs, count);
    for (const struct digest_input *input = inputs; input < inputs + count; input++) {
        if (done) {
            atomic_fetch_add(&batched_bytes, input->size);
        } else {
            digest_of(DIGEST_SHA256, input->data, input->size, input->out);
        }
    }
}

void digest_batch_of_all(const struct digest_input *inputs, size_t count)
{
    size_t width = digest_batch_is_on() ? multi_buffer_width() : 1;
    for (size_t at = 0; at < count; at += width) {
        hash_one_batch(inputs + at, count - at < width ? count - at : width);
    }
}
