/* The choice of an archive's disk, without the checksums of tar and zip that no mutation would
 * pass. Input: for each file its name, 0xff, its bytes, 0xfe; a name with '>' is a link. What is
 * accepted has passed on one file or all its chunks in order, and a refusal is printable. */
#include "fuzz.h"
#include "archive/verdict.h"
#include "tessera/base/str.h"

static int take_file(struct contents *c, struct fuzz_in *in, struct err *err)
{
    struct fuzz_in name = fuzz_until(in, 0xff), bytes = fuzz_until(in, 0xfe);
    char *path = fuzz_text(name), *link = strchr(path, '>');
    if (link != NULL) {
        *link++ = 0;
        bytes.size = 0;
    }
    enum contents_use use = CONTENTS_SKIP;
    int rv = contents_begin(c, path, link, bytes.data, bytes.size, &use, err);
    if (rv == 0) {
        rv = contents_write(c, bytes.data, bytes.size, err);
    }
    if (rv == 0 && use == CONTENTS_PASS_ON) {
        contents_write_unpacked(c, bytes.data, bytes.size);
    }
    if (rv == 0) {
        rv = contents_end(c, err);
    }
    free(path);
    return rv;
}

static void check_accepted(const struct contents *c)
{
    const struct member *first = &c->members[c->disk.first];
    uint64_t size = 0;
    fuzz_check(c->disk.parts > 0 && first->chunk <= 0);
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        bool chunk = first->chunk == 0 && m->chunk >= 0 && m->whole.path == first->whole.path;
        size += m == first || chunk ? m->size : 0;
    }
    fuzz_check(size == c->disk.unpacked && size > 0);
    fuzz_check(c->disk.parts == 1 || c->ovf.descriptors > 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct err err = {0};
    struct contents *c = calloc(1, sizeof(*c));
    fuzz_check(c != NULL);
    int rv = 0;
    while (rv == 0 && in.size > 0) {
        rv = take_file(c, &in, &err);
    }
    if (rv == 0) {
        (void)verdict_all_listed(c);
        rv = verdict_final(c, &err);
    }
    if (rv == 0) {
        check_accepted(c);
    } else {
        fuzz_check(rv == TSR_EMEDIA && utf8_valid(err.msg, strlen(err.msg)));
    }
    contents_free(c);
    free(c);
    return 0;
}
