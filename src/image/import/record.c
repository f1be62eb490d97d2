/* Records on the image which disk of which archive an import has (model/import_task.h). Each disk
 * of an export is an import of its own, and a URL may deliver another build each time. So clients
 * give the first disk's digest as the checksum of the others.
 *
 * What was asked for is written with import.start, so that a failed import can be repeated even
 * after its task has expired. The digest is written with import.finish, and the reason of a failure
 * before import.fail. The URL is never recorded, because all readers of the image see the record.
 */
#include <string.h>

#include "image/change.h"
#include "image/import/job.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/import_task.h"

enum { RUN_MAX = 64 };

int import_record_check(const json_t *method, struct err *err)
{
    struct checksum sum;
    if (json_object_get(method, "first_image") != NULL &&
        (!uuid_valid(json_str_or(method, "first_image", "")) || json_str(method, "disk") == NULL ||
         !checksum_parse(json_str_or(method, "checksum", ""), &sum) ||
         strcmp(sum.algo, "sha256") != 0)) {
        return err_set(err, TSR_EINVAL,
                       "'first_image' must be the id of an image, and needs 'disk' and a SHA-256 "
                       "as 'checksum'.");
    }
    const char *run = json_str(method, "run");
    if (json_object_get(method, "run") != NULL && (run == NULL || strlen(run) > RUN_MAX)) {
        return err_set(err, TSR_EINVAL, "'run' must be a string of at most %d bytes.", RUN_MAX);
    }
    return 0;
}

static json_t *as_text(const json_t *record)
{
    char_auto_t *text = tsr_need(json_text(record, &(size_t){0}));
    return json_string(text);
}

json_t *import_record_start(const char *id, const json_t *method, bool had_record, json_t *command)
{
    const char *disk = json_str(method, "disk"), *first = json_str(method, "first_image");
    if (disk == NULL && !had_record) {
        return command;
    }
    json_t *update = tsr_need(json_pack("{s:s, s:s, s:{}, s:{}, s:[]}", "op", "image.update", "id",
                                        id, "set", "props_set", "props_unset"));
    if (disk == NULL) {
        (void)json_array_append_new(json_arr(update, "props_unset"), json_string(IMPORT_RECORD));
        return change_batch(command, 0, update);
    }
    json_auto_t *record = tsr_need(json_pack(
        "{s:s, s:O*, s:s*, s:s*, s:s*}", "disk", disk, "all_disks",
        json_object_get(method, "all_disks"), "run", json_str(method, "run"), "first_image", first,
        "checksum", first != NULL ? json_str(method, "checksum") : NULL));
    (void)json_object_set_new(json_obj(update, "props_set"), IMPORT_RECORD, as_text(record));
    return change_batch(command, 0, update);
}

/* Takes @news. A host of the previous release may have begun the import, and recorded nothing. */
static json_t *with_news(const json_t *props, json_t *news)
{
    const char *text = json_str_or(props, IMPORT_RECORD, "{}");
    json_auto_t *begun = json_parse(text, strlen(text)), *ended = tsr_need(news);
    (void)json_object_update_missing(ended, begun);
    return as_text(ended);
}

json_t *import_record_failure(const struct import_job *job, enum reason reason)
{
    json_auto_t *image = NULL;
    bool about_a_disk = job->unpack.disk[0] != 0 || reason == REASON_DISK_CHOICE;
    if (reason == REASON_NONE || !about_a_disk || change_read(job->ctx, job->id, &image) != 0) {
        return NULL;
    }
    return with_news(json_obj(image, "props"), json_pack("{s:s}", "reason", reason_name(reason)));
}

void import_record_digest(struct import_job *job, const json_t *props)
{
    struct import_unpack *u = &job->unpack;
    if (u->disk[0] == 0) {
        return;
    }
    uint8_t sha256[32];
    char hex[2 * sizeof(sha256) + 1];
    digest_so_far(job->replay.digest, sha256);
    hex_encode(sha256, sizeof(sha256), hex);
    json_decref(u->record);
    u->record = with_news(props, json_pack("{s:s, s:s}", "disk", u->disk, "sha256", hex));
}
