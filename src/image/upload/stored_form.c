/* An upload whose bytes are the stored form of a mapped image, as a mirror or the recovery of an
 * orphan sends it. Nothing about it is believed. After the seal it is read once through its map,
 * into a second pipeline without hosts, which inspects it and verifies its checksums and its
 * signature. The first pipeline then takes over what that one has found. */
#include <stdlib.h>
#include <string.h>

#include "image/upload/pipeline_private.h"
#include "tessera/base/str.h"
#include "tessera/model/image_map.h"
#include "tessera/replica/mapped.h"

struct stored_form {
    struct pipeline *p;
    struct image_stored_form claimed;
    struct pipeline_image image;
    char checksum[33];
    struct replica_reader *reader;
    struct pipeline *check;
};

int stored_form_new(struct pipeline *p, const struct image_stored_form *claimed)
{
    p->stored_form = calloc(1, sizeof(*p->stored_form));
    if (p->stored_form == NULL) {
        return TSR_ENOMEM;
    }
    p->stored_form->p = p;
    p->stored_form->claimed = *claimed;
    return 0;
}

void stored_form_of_image(struct stored_form *f, const struct pipeline_image *image)
{
    f->image = *image;
}

void stored_form_stop(struct stored_form *f)
{
    if (f == NULL) {
        return;
    }
    replica_reader_close(f->reader);
    f->reader = NULL;
    if (f->check != NULL) {
        f->p->holds++;
        pipeline_close(f->check, pipeline_release, f->p);
        f->check = NULL;
    }
}

static void on_fail(void *arg, int status, const struct err *err)
{
    struct stored_form *f = arg;
    pipeline_fail(f->p, status, err);
    stored_form_stop(f);
}

static void unreadable(struct stored_form *f, int status)
{
    struct err err = {0};
    if (status == TSR_ECORRUPT || status == TSR_ENOTSUP) {
        status = err_set(&err, TSR_EINVAL, "The data is not the stored form of this image.");
    } else {
        status = err_set(&err, TSR_EUNAVAILABLE, "The data cannot be read back for its check: %s.",
                         err_text(status));
    }
    on_fail(f, status, &err);
}

static void on_checked(void *arg)
{
    struct stored_form *f = arg;
    struct pipeline *p = f->p;
    struct replica_result *sealed = &p->result.sealed;
    if (p->state != PIPELINE_SEALING) {
        return;
    }
    p->result.inspection = f->check->result.inspection;
    f->check->result.inspection = (struct inspection){0};
    p->result.size = f->check->result.size;
    (void)str_copy(sealed->checksum, sizeof(sealed->checksum), f->checksum);
    (void)str_copy(sealed->sha512, sizeof(sealed->sha512), f->claimed.sha512);
    p->mapped = true;
    p->added = f->claimed.added;
    stored_form_stop(f);
    pipeline_sealed(p);
}

static void on_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct stored_form *f = arg;
    if (status != 0) {
        unreadable(f, status);
    } else if (piece->size == 0) {
        pipeline_finish(f->check);
    } else if (pipeline_write(f->check, piece->data, piece->size)) {
        replica_reader_next(f->reader, on_piece, f);
    }
}

static void on_drain(void *arg)
{
    struct stored_form *f = arg;
    replica_reader_next(f->reader, on_piece, f);
}

static int open_check(struct stored_form *f, struct err *err)
{
    struct pipeline *p = f->p;
    const struct image_map *map = replica_reader_map(f->reader);
    const struct pipeline_options o = {.data = PIPELINE_IMAGE,
                                       .image_id = p->id,
                                       .on_drain = on_drain,
                                       .on_sealed = on_checked,
                                       .on_fail = on_fail,
                                       .arg = f};
    struct expected_digests expected = {0};
    hex_encode(map->md5, sizeof(map->md5), f->checksum);
    int rv = verifier_digests_parse("sha512", f->claimed.sha512, f->checksum, &expected, err);
    if (rv != 0) {
        return rv;
    }
    f->check = pipeline_new(p->ctx, &o);
    return f->check != NULL ? pipeline_open(f->check, &f->image, &expected) : TSR_ENOMEM;
}

static void on_open(void *arg, int status, uint64_t size)
{
    struct stored_form *f = arg;
    struct err err = {0};
    if (status != 0 || size != (uint64_t)f->claimed.size) {
        unreadable(f, status != 0 ? status : TSR_ECORRUPT);
    } else if ((status = open_check(f, &err)) != 0) {
        on_fail(f, status, &err);
    } else {
        on_drain(f);
    }
}

void stored_form_check(struct stored_form *f)
{
    const struct replica_result *sealed = &f->p->result.sealed;
    int rv =
        replica_reader_open(f->p->ctx->replica, &sealed->manifest, 0, UINT64_MAX, sealed->sealed,
                            sealed->sealed_count, false, on_open, f, &f->reader);
    if (rv != 0) {
        unreadable(f, rv);
        return;
    }
    replica_reader_through_map(f->reader);
    replica_reader_in_memory(f->reader);
}
