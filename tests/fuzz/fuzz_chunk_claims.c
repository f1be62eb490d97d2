/* The file claims/DIGEST on a disk: only whole lines with the claim of an image are accepted. */
#include "chunk/claim_files.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = {0}, claims = {0};
    fuzz_check(buf_append(&text, data, size) == 0 && buf_append(&text, "", 1) == 0);
    fuzz_check(claim_files_parse(text.data, &claims) == 0);
    for (size_t at = 0; at < claims.size; at += sizeof(struct chunk_claim)) {
        struct chunk_claim claim;
        memcpy(&claim, claims.data + at, sizeof(claim));
        fuzz_check(claim.kind == CLAIM_IMAGE || claim.kind == CLAIM_STAGED ||
                   claim.kind == CLAIM_UNDELETE);
        fuzz_check(uuid_valid(claim.name) && strstr(text.data, claim.name) != NULL);
    }
    buf_free(&text);
    buf_free(&claims);
    return 0;
}
