/* Whatever a cluster says that it lacks, no chunk is chosen twice, and none of zeros. */
#include "fuzz.h"
#include "tessera/client/missing_chunks.h"

enum { COUNT = 12, NAMES = 5 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct chunk_id ids[COUNT] = {0};
    const struct manifest m = {CHUNK_BYTES_MIN, (uint64_t)COUNT * CHUNK_BYTES_MIN, COUNT, ids};
    bool chosen[COUNT], taken[NAMES] = {true}; /* the first name is that of zeros */
    for (unsigned n = 0; n < COUNT; n++) {
        ids[n].bytes[0] = (uint8_t)(n % NAMES);
    }
    json_auto_t *answer = json_parse((const char *)data, size);
    int64_t had = missing_chunks_choose(&m, answer, chosen);
    if (had == TSR_EPROTO) {
        return 0;
    }
    fuzz_check(json_arr(answer, "missing") != NULL);
    fuzz_check(had >= 0 && had < (int64_t)m.size);
    for (unsigned n = 0; n < COUNT; n++) {
        fuzz_check(!chosen[n] || !taken[n % NAMES]);
        taken[n % NAMES] = taken[n % NAMES] || chosen[n];
    }
    return 0;
}
