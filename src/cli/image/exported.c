#include "cli/image/exported.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/transfer/pieces.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/image_status.h"

enum { RECORD_MAX = 4 * 1024 * 1024 };

static bool refuse(const char *path, const char *why)
{
    (void)fprintf(stderr, "tessera: %s: %s\n", path, why);
    return false;
}

/* A damaged record may still be JSON. Without its size the image would be imported without data,
 * without its checksum unchecked, and without its status usable although it was deactivated. */
static int check_record(struct exported *e, struct err *err)
{
    const char *status = json_str_or(e->record, "status", "");
    bool stored = image_status_in(e->record, IMAGE_COMPLETE);
    int rv = checksum_init(&e->sum, e->record, err);
    if (rv != 0) {
        return rv;
    }
    if (e->sum.size < 0 && (stored || e->sum.digest != NULL || access(e->path, F_OK) == 0)) {
        return err_set(err, TSR_EINVAL, "it does not say the size of the data");
    }
    if (stored && e->sum.digest == NULL) {
        return err_set(err, TSR_EINVAL, "it does not say the checksum of the data");
    }
    return !stored && e->sum.digest != NULL && status[0] != '\0'
               ? err_set(err, TSR_EINVAL, "its status is neither active nor deactivated")
               : 0;
}

bool exported_open(struct exported *e, const char *dir)
{
    char path[USER_FILE_ROOM];
    struct err err = {0};
    *e = (struct exported){.fd = -1};
    (void)snprintf(path, sizeof(path), "%.4000s/image.json", dir);
    (void)snprintf(e->path, sizeof(e->path), "%.4000s/data", dir);
    e->record = user_file_json(path, RECORD_MAX, &err);
    if (e->record == NULL && access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR)) {
        (void)refuse(path, err.msg);
        return refuse(dir, "this command takes only Tessera's own exports. For a disk, an OVA or "
                           "VMware's folder, run `tessera image upload PATH --unpack`");
    }
    if (json_str(e->record, "id") == NULL) {
        return refuse(path, e->record == NULL ? err.msg
                                              : "this was not written by `tessera image export`");
    }
    int rv = check_record(e, &err);
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s is damaged: %s\n", path, err.msg);
        return false;
    }
    if (e->sum.size < 0) {
        return true;
    }
    e->fd = open(e->path, O_RDONLY | O_CLOEXEC);
    if (e->fd < 0 || fstat(e->fd, &e->was) != 0) {
        return refuse(e->path, strerror(errno));
    }
    return e->was.st_size == e->sum.size || refuse(e->path, "it is not as long as the image is");
}

static void add_to_checksum(void *sum, const void *data, size_t size)
{
    checksum_add(sum, data, size);
}

bool exported_check(struct exported *e)
{
    char more;
    if (e->fd < 0 || e->sum.digest == NULL) {
        return true;
    }
    checksum_reset(&e->sum);
    piece_sums_free(&e->sums);
    int rv = pieces_read_for_checksum(FILE_VIEW_OF(e->fd), e->sum.size, add_to_checksum, &e->sum,
                                      &e->sums);
    if (rv == TSR_EEOF || (rv == 0 && pread(e->fd, &more, 1, (off_t)e->sum.size) > 0)) {
        return refuse(e->path, "it is not as long as the image is");
    }
    if (rv != 0) {
        return !interrupt_came() && refuse(e->path, err_text(rv));
    }
    return checksum_finish(&e->sum) == 0 ||
           refuse(e->path,
                  "its checksum differs from the one in image.json, so one of the two "
                  "files is damaged. Copy the export again, and run the same command. "
                  "If it was made with --salvage, upload this file as a new image instead");
}

struct piece_sums exported_take_sums(struct exported *e)
{
    struct piece_sums sums = e->sums;
    e->sums = (struct piece_sums){0};
    return sums;
}

void exported_close(struct exported *e)
{
    if (e->fd >= 0) {
        (void)close(e->fd);
    }
    checksum_free(&e->sum);
    piece_sums_free(&e->sums);
    json_decref(e->record);
}
