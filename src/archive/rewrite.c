/* vSphere, Cloud Director and VirtualBox write a VMDK as a stream. They know where its grain
 * directory is only at the end, so the header says "see the footer". The inspectors of Cinder and
 * of older Nova read only the beginning of a file, and refuse such a disk. They accept it once the
 * header has the footer's offset, and the footer then does no harm.
 *
 * The header must leave first, but the footer arrives last. So all of such a disk is withheld while
 * the footer is searched for. Afterwards it is played back from a temporary file, or the caller
 * unpacks the archive a second time, and the header is then replaced as it goes by.
 *
 *   HEADER --> PASSING                 any other data, or the second reading
 *          --> SEARCHING --> PLAYING   a temporary file has the disk
 *                        --> REPEAT    there is none, or its file system has filled up
 *
 * The inspectors also refuse a descriptor that is not ASCII, as that of a machine named "büro" is.
 * Such bytes occur only in names and comments, which no reader of a single file needs, so they are
 * replaced. Neither change moves a byte, or alters what a guest sees. */
#include "archive/rewrite.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/sys/scratch.h"

enum stage { STAGE_HEADER, STAGE_PASSING, STAGE_SEARCHING, STAGE_PLAYING, STAGE_REPEAT };

struct rewrite {
    struct unpack_rewrite *plan;
    enum stage stage;
    uint64_t size_max;
    uint64_t taken, given; /* bytes of the disk */
    uint64_t text_end;     /* the descriptor's text reaches at most to here; 0: there is none */
    bool has_footer, text_changed;
    int scratch; /* has the disk without its header, or is -1 */
    uint8_t original[VMDK_HEADER], header[VMDK_HEADER]; /* as it came, and as it leaves */
    uint8_t tail[VMDK_TAIL];                            /* the newest bytes */
};

struct rewrite *rewrite_new(struct unpack_rewrite *plan, uint64_t size_max)
{
    tsr_assert(plan->can_repeat || plan->scratch_dir != NULL);
    struct rewrite *r = malloc(sizeof(*r));
    if (r != NULL) {
        *r = (struct rewrite){.plan = plan, .size_max = size_max, .scratch = -1};
    }
    return r;
}

static void close_scratch(struct rewrite *r)
{
    if (r->scratch >= 0) {
        (void)close(r->scratch);
        r->scratch = -1;
    }
}

void rewrite_free(struct rewrite *r)
{
    if (r != NULL) {
        close_scratch(r);
        free(r);
    }
}

/* --- taking --------------------------------------------------------------------------------- */

/* The search goes on without the file, if a second reading can take its place. */
static int scratch_failed(struct rewrite *r, int code, struct err *err)
{
    close_scratch(r);
    return r->plan->can_repeat ? 0 : scratch_explain(err, code, r->plan->scratch_dir);
}

static int begin_body(struct rewrite *r, bool from_archive, struct err *err)
{
    const struct unpack_rewrite *plan = r->plan;
    r->has_footer = from_archive && inspect_vmdk_has_footer(r->original);
    r->text_end = from_archive ? VMDK_HEADER + inspect_vmdk_descriptor_size(r->original) : 0;
    memcpy(r->header, r->has_footer && plan->searched ? plan->header : r->original, VMDK_HEADER);
    r->stage = r->has_footer && !plan->searched ? STAGE_SEARCHING : STAGE_PASSING;
    if (r->stage == STAGE_PASSING || plan->scratch_dir == NULL) {
        return 0;
    }
    r->scratch = scratch_open(plan->scratch_dir);
    return r->scratch >= 0 ? 0 : scratch_failed(r, r->scratch, err);
}

static void make_text_ascii(struct rewrite *r, uint8_t *data, size_t size)
{
    for (size_t n = 0; n < size && r->taken + n < r->text_end; n++) {
        if (data[n] == 0) {
            r->text_end = 0;
        } else if (data[n] >= 0x80) {
            data[n] = '_';
            r->text_changed = true;
        }
    }
}

static void keep_tail(struct rewrite *r, const uint8_t *data, size_t size)
{
    size_t n = size < VMDK_TAIL ? size : VMDK_TAIL;
    memmove(r->tail, r->tail + n, VMDK_TAIL - n);
    memcpy(r->tail + VMDK_TAIL - n, data + size - n, n);
}

/* The caller's limits see no output meanwhile, so the size is checked here. */
static int withhold(struct rewrite *r, const uint8_t *data, size_t size, struct err *err)
{
    if (r->taken > r->size_max) {
        return err_blame(err, "image_size_cap",
                         err_set(err, TSR_ETOOBIG,
                                 "The disk in the archive is larger than the limit of %llu bytes.",
                                 (unsigned long long)r->size_max));
    }
    int rv = r->scratch >= 0 ? scratch_append(r->scratch, data, size, r->plan->keep_free) : 0;
    return rv == 0 ? 0 : scratch_failed(r, rv, err);
}

size_t rewrite_room(const struct rewrite *r, size_t room)
{
    size_t lacking = r->stage == STAGE_HEADER ? VMDK_HEADER - (size_t)r->taken : room;
    return lacking < room ? lacking : room;
}

int rewrite_take(struct rewrite *r, uint8_t *data, size_t *size, bool from_archive, struct err *err)
{
    size_t n = *size;
    tsr_assert(!rewrite_has_output(r) && n == rewrite_room(r, n));
    if (r->stage == STAGE_HEADER) {
        memcpy(r->original + r->taken, data, n);
        r->taken += n;
        *size = 0;
        return r->taken == VMDK_HEADER ? begin_body(r, from_archive, err) : 0;
    }
    make_text_ascii(r, data, n);
    keep_tail(r, data, n);
    r->taken += n;
    if (r->stage == STAGE_PASSING) {
        r->given += n;
        return 0;
    }
    *size = 0;
    return withhold(r, data, n, err);
}

int rewrite_end(struct rewrite *r, struct err *err)
{
    if (r->stage == STAGE_HEADER) { /* it is too short for a VMDK */
        return begin_body(r, false, err);
    }
    if (!r->has_footer) {
        return 0;
    }
    /* Without a good footer the header stays, and the inspection says what is wrong. */
    uint8_t complete[VMDK_HEADER];
    memcpy(complete, r->original, VMDK_HEADER);
    (void)inspect_vmdk_complete_header(complete, r->tail);
    if (r->stage == STAGE_PASSING) {
        return memcmp(complete, r->header, VMDK_HEADER) == 0
                   ? 0
                   : err_set(err, TSR_EIO, "The archive changed while it was read.");
    }
    memcpy(r->header, complete, VMDK_HEADER);
    memcpy(r->plan->header, complete, VMDK_HEADER);
    r->plan->searched = true;
    r->stage = r->scratch >= 0 ? STAGE_PLAYING : STAGE_REPEAT;
    return 0;
}

/* --- giving --------------------------------------------------------------------------------- */

bool rewrite_has_output(const struct rewrite *r)
{
    return (r->stage == STAGE_PASSING || r->stage == STAGE_PLAYING) && r->given < r->taken;
}

int rewrite_give(struct rewrite *r, uint8_t *out, size_t *size, struct err *err)
{
    uint64_t end = r->given < VMDK_HEADER && r->taken > VMDK_HEADER ? VMDK_HEADER : r->taken;
    *size = end - r->given < *size ? (size_t)(end - r->given) : *size;
    if (r->given < VMDK_HEADER) {
        memcpy(out, r->header + r->given, *size);
    } else {
        long n = scratch_consume(r->scratch, out, *size, r->given - VMDK_HEADER);
        if (n <= 0) {
            return err_set(err, TSR_EIO, "The temporary copy of the disk cannot be read.");
        }
        *size = (size_t)n;
    }
    r->given += *size;
    return 0;
}

uint64_t rewrite_withheld(const struct rewrite *r)
{
    return r->taken - r->given;
}

bool rewrite_must_repeat(const struct rewrite *r)
{
    return r->stage == STAGE_REPEAT;
}

void rewrite_describe(const struct rewrite *r, json_t *properties)
{
    if (r->has_footer && !inspect_vmdk_has_footer(r->header)) {
        unpack_add_note(properties,
                        "Changed: the VMDK's header now names the directory that only its footer "
                        "named, as Cinder and Nova demand. The guest sees the same disk, but the "
                        "image has another checksum than the exported file.");
    }
    if (r->text_changed) {
        unpack_add_note(properties,
                        "Changed: the VMDK's descriptor now has _ in place of characters other "
                        "than ASCII, as Cinder and Nova demand. The guest sees the same disk, but "
                        "the image has another checksum than the exported file.");
    }
}
