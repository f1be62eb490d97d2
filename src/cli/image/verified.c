#include "cli/image/verified.h"

#include <stdlib.h>

#include "client/transfer/pieces.h"
#include "tessera/archive/ovf_folder.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"

enum { BLOCK = 1 << 20 };

/* The unpacking of one disk. */
struct lane {
    struct verified_disk *disk;
    struct unpack *unpack;
    size_t head_size; /* how many of the first bytes may be rewritten */
    int64_t size;     /* of the output so far */
    struct buf piece; /* output that is not hashed yet */
};

struct reading {
    struct source *source;
    const struct verified_options *o;
    struct lane *lanes;
    size_t count;
    size_t failed; /* the lane that has refused the export */
    char input[BLOCK], output[BLOCK];
};

/* --- one disk ------------------------------------------------------------------------------- */

static bool read_exactly(const struct file_view *view, uint8_t *data, size_t size, int64_t at)
{
    for (size_t done = 0; done < size;) {
        long n = file_view_read(view, data + done, size - done, at + (int64_t)done);
        if (n <= 0) {
            return false;
        }
        done += (size_t)n;
    }
    return true;
}

/* The footer of a VMDK is fetched ahead, and the unpacker confirms it when it gets there. */
static void plan_rewrite(struct lane *l)
{
    struct verified_disk *d = l->disk;
    uint8_t tail[VMDK_TAIL];
    d->rewrite.can_repeat = true;
    if (d->size < VMDK_HEADER + VMDK_TAIL ||
        !read_exactly(&d->view, d->rewrite.header, VMDK_HEADER, 0) ||
        !read_exactly(&d->view, tail, VMDK_TAIL, d->size - VMDK_TAIL)) {
        d->view.count = 0;
        return;
    }
    l->head_size = VMDK_HEADER + inspect_vmdk_descriptor_size(d->rewrite.header);
    if (inspect_vmdk_has_footer(d->rewrite.header)) {
        (void)inspect_vmdk_complete_header(d->rewrite.header, tail);
        d->rewrite.searched = true;
    }
}

static void begin_lane(struct reading *r, struct lane *l, struct verified_disk *disk)
{
    l->disk = disk;
    disk->sums = (struct piece_sums){.piece_bytes = PIECES_USUAL, .chunk_bytes = r->o->chunk_bytes};
    if (r->o->rewrites) {
        plan_rewrite(l);
    }
    if (unpack_new(UNPACK_TAR, &l->unpack) != 0 ||
        (r->o->rewrites && unpack_rewrite_vmdk(l->unpack, &disk->rewrite) != 0)) {
        tsr_out_of_memory();
    }
    unpack_demand_plain(l->unpack);
    unpack_choose(l->unpack, disk->choice);
    if (r->count > 1) {
        unpack_leave_siblings(l->unpack);
    }
}

static int take_output(struct reading *r, struct lane *l, size_t size)
{
    struct verified_disk *d = l->disk;
    size_t lacking = l->head_size - d->head.size;
    l->size += (int64_t)size;
    int rv = buf_append(&d->head, r->output, size < lacking ? size : lacking);
    if (rv != 0 || !r->o->hashes || d->view.count == 0) {
        return rv;
    }
    rv = buf_append(&l->piece, r->output, size);
    if (rv == 0 && (l->piece.size == PIECES_USUAL || l->size == d->size)) {
        rv = piece_sums_add(&d->sums, l->piece.data, l->piece.size, l->size == d->size);
        buf_clear(&l->piece);
    }
    if (l->size == d->size) {
        buf_free(&l->piece);
    }
    return rv;
}

/* Gives @size bytes of r->input to the lane. 0 bytes are the end. */
static int feed(struct reading *r, struct lane *l, size_t size, struct err *err)
{
    const void *next = r->input;
    bool last = size == 0;
    for (;;) {
        size_t room = PIECES_USUAL - l->piece.size, made = room < BLOCK ? room : BLOCK, had = size;
        int rv = unpack_step(l->unpack, &next, &size, last, r->output, &made, err);
        if (rv == 0 && made > 0) {
            rv = take_output(r, l, made);
        }
        if (rv != 0 || (had == 0 && made == 0 && !unpack_paused(l->unpack))) {
            return rv;
        }
    }
}

static void finish_lane(const struct reading *r, const struct lane *l)
{
    struct verified_disk *d = l->disk;
    d->properties = unpack_properties(l->unpack, r->o->given);
    d->view.head = d->head.data;
    d->view.head_size = d->head.size;
    if (l->size != d->size) { /* the ranges are not what the unpacker takes for the disk */
        d->view.count = 0;
    }
}

void verified_free(struct verified_disk *disk)
{
    piece_sums_free(&disk->sums);
    json_decref(disk->properties);
    buf_free(&disk->head);
}

/* --- all disks ------------------------------------------------------------------------------ */

static int read_all(struct reading *r, struct meter *meter)
{
    struct source *s = r->source;
    for (int64_t at = 0;;) {
        long n = s->folder != NULL ? ovf_folder_read(s->folder, r->input, BLOCK, &s->err)
                                   : file_view_read(&s->view, r->input, BLOCK, at);
        if (n < 0) {
            return (int)n;
        }
        if (s->sum.digest != NULL) {
            digest_update(s->sum.digest, r->input, (size_t)n);
        }
        for (size_t k = 0; k < r->count; k++) {
            int rv = feed(r, &r->lanes[k], (size_t)n, &s->err);
            if (rv != 0) {
                r->failed = k;
                return rv;
            }
        }
        if (n == 0) {
            return vendor_sum_end(&s->sum, &s->err);
        }
        at += n;
        meter_set(meter, at, s->size > 0 ? s->size : 0);
    }
}

static void finish(const struct reading *r, char digest_out[DIGEST_TEXT])
{
    uint8_t sum[DIGEST_MAX];
    struct digest *d = tsr_need(digest_new(DIGEST_SHA256));
    for (size_t n = 0; n < r->count; n++) {
        finish_lane(r, &r->lanes[n]);
        unpack_digest_files(r->lanes[n].unpack, d);
    }
    digest_final(d, sum);
    digest_free(d);
    hex_encode(sum, SUM_BYTES, digest_out);
}

static int report_failure(const struct reading *r, int code)
{
    if (r->source->err.code == 0) {
        (void)err_set(&r->source->err, code, "%s", err_text(code));
    }
    int rv = source_failed(r->source);
    if (r->failed > 0) {
        (void)fprintf(
            stderr,
            "tessera: disk %zu has failed, so no image was made. --disk takes a single one\n",
            r->failed + 1);
    }
    return rv;
}

int verified_read(struct source *s, const struct verified_options *o, struct verified_disk *disks,
                  size_t count, char digest_out[DIGEST_TEXT])
{
    struct meter meter;
    struct reading *r = tsr_need(calloc(1, sizeof(*r)));
    r->source = s;
    r->o = o;
    r->count = count;
    r->lanes = tsr_need(calloc(count, sizeof(*r->lanes)));
    for (size_t n = 0; n < count; n++) {
        begin_lane(r, &r->lanes[n], &disks[n]);
    }
    vendor_sum_begin(&s->sum);
    meter_start(&meter, "read", 0);
    int code = read_all(r, &meter);
    meter_end(&meter);
    if (code == 0) {
        finish(r, digest_out);
    }
    int rv = code == 0 ? CLI_OK : report_failure(r, code);
    for (size_t n = 0; n < count; n++) {
        unpack_free(r->lanes[n].unpack);
        buf_free(&r->lanes[n].piece);
    }
    free(r->lanes);
    free(r);
    return rv;
}
