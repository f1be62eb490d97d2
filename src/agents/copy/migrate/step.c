#include "agents/copy/migrate/step.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/checksum.h"

bool step_same_text(const json_t *a, const json_t *b, const char *key)
{
    return strcmp(json_str_or(a, key, ""), json_str_or(b, key, "")) == 0;
}

bool step_is_later(const json_t *copy, const json_t *original)
{
    /* The times are copied last. Until then, those of the copy say nothing about users' changes. */
    return step_same_text(copy, original, "created_at") &&
           strcmp(json_str_or(copy, "updated_at", ""), json_str_or(original, "updated_at", "")) > 0;
}

/* Version 0.2 made such copies of images whose size Glance did not know. */
static bool is_empty_copy(const json_t *original, const json_t *local)
{
    return json_int(local, "size", -1) == 0 && json_int(original, "size", -1) != 0 &&
           (step_same_text(original, local, "name") ||
            step_same_text(original, local, "created_at"));
}

static enum step step_of_data(const json_t *original, const json_t *local)
{
    if (image_status_in(original, IMAGE_RECEIVING)) {
        return STEP_BUSY;
    }
    bool has = metadata_has_data(original), there = metadata_has_data(local);
    if (!has && !image_status_in(original, IMAGE_QUEUED)) {
        return STEP_DEAD;
    }
    if (local == NULL) {
        return STEP_NEW;
    }
    if (there && has && checksum_same(original, local)) {
        return STEP_SAME;
    }
    if (there) {
        return has && is_empty_copy(original, local) ? STEP_DATA : STEP_CLASH;
    }
    return has ? STEP_DATA : STEP_SAME;
}

enum step step_decide(const json_t *original, const json_t *local, const json_t *projects)
{
    enum step step = step_of_data(original, local);
    if (step != STEP_SAME) {
        return step;
    }
    json_auto_t *from = metadata_of(local, NULL), *to = metadata_of(original, projects);
    bool same = json_equal(from, to) && step_same_text(original, local, "status");
    bool same_age = step_same_text(original, local, "created_at") &&
                    step_same_text(original, local, "updated_at");
    return same && same_age ? STEP_SAME : STEP_CHANGED;
}

int step_refuse(enum step step, struct err *err)
{
    switch (step) {
    case STEP_CLASH:
        return err_set(err, TSR_ECONFLICT, "Tessera has different data under this id");
    case STEP_BUSY:
        return err_set(err, TSR_ECONFLICT,
                       "its data is being uploaded to Glance: run this again later");
    case STEP_DEAD:
        return err_set(err, TSR_ECONFLICT, "it has no data in Glance");
    default:
        return 0;
    }
}

void step_mark(const json_t *image, const json_t *projects, uint8_t out[32])
{
    static const char *const more[] = {"status",     "size",         "checksum",     "created_at",
                                       "updated_at", "os_hash_algo", "os_hash_value"};
    json_auto_t *metadata = metadata_of(image, projects);
    size_t size = 0;
    for (size_t i = 0; i < array_len(more); i++) {
        (void)json_object_set(metadata, more[i], json_object_get(image, more[i]));
    }
    char_auto_t *text = tsr_need(json_text(metadata, &size));
    digest_of(DIGEST_SHA256, text, size, out);
}
