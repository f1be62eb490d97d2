#include "cli/image/unfinished.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/image/image_patch.h"
#include "cli/image/upload_run.h"
#include "client/transfer/abandoned.h"
#include "client/transfer/pieces.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_status.h"
#include "tessera/sys/clock.h"

enum {
    STEM_MAX = 240, /* the name of an image has at most 255 characters */
    LOOK_MS = 500,
    BEGIN_MS = 2000 /* a run that lives sends data so soon after it makes an image */
};

/* Returns the status, as connection_try. It waits for an election. */
static int call_image(struct cli *cli, const char *method, const char *id, const json_t *body,
                      json_t **out)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    return connection_try_with(&cli->conn, RETRY_UPLOAD_START, method, path, body, out);
}

/* --- the mark ------------------------------------------------------------------------------- */

void unfinished_key(const struct upload_options *o, const json_t *fields, const char *digest,
                    char key_out[UNFINISHED_KEY])
{
    uint8_t sum[DIGEST_MAX];
    char hex[SUM_TEXT];
    char_auto_t *wishes = tsr_need(json_dumps(fields, JSON_COMPACT | JSON_SORT_KEYS));
    const char *parts[] = {o->run->owner, wishes, o->name, o->disk, o->format, o->convert};
    struct digest *d = tsr_need(digest_new(DIGEST_SHA256));
    for (size_t n = 0; n < array_len(parts); n++) {
        const char *part = parts[n] != NULL ? parts[n] : "";
        digest_update(d, part, strlen(part) + 1);
    }
    digest_final(d, sum);
    digest_free(d);
    hex_encode(sum, SUM_BYTES, hex);
    (void)snprintf(key_out, UNFINISHED_KEY, "%.32s-%.48s", hex, digest);
}

/* The lock is the name of an abstract socket, on which nobody listens. Unlike a file, it needs no
 * folder that all users can write to, and a killed run leaves nothing behind. */
int unfinished_lock(const char *key)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    (void)snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "tessera-upload-%.90s", key);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    for (bool told = false; fd >= 0; told = true) {
        if (bind(fd, (const struct sockaddr *)&name, sizeof(name)) == 0) {
            return fd;
        }
        if (errno != EADDRINUSE) {
            break;
        }
        if (!told) {
            (void)fputs("tessera: waiting for another run on this machine, which uploads the same "
                        "export with the same options\n",
                        stderr);
        }
        retry_pause(LOOK_MS);
    }
    perror("tessera: warning: the upload cannot be locked against a second run");
    if (fd >= 0) {
        (void)close(fd);
    }
    return -1;
}

void unfinished_mark(json_t *fields, const char *key, size_t number)
{
    (void)json_object_set_new(fields, UNFINISHED_MARK,
                              tsr_need(json_sprintf("%s-%zu", key, number)));
}

void unfinished_unmark(struct cli *cli, const char *id)
{
    json_auto_t *changes = tsr_need(json_array()), *answer = NULL, *image = NULL;
    image_patch_add(changes, "remove", UNFINISHED_MARK, NULL);
    int status = call_image(cli, "PATCH", id, changes, &answer);
    /* A second run of the same command may have been faster. */
    if (status == 200 || (call_image(cli, "GET", id, NULL, &image) == 200 &&
                          json_str(image, UNFINISHED_MARK) == NULL)) {
        return;
    }
    (void)fprintf(stderr,
                  "tessera: warning: image %s keeps the property " UNFINISHED_MARK
                  ", so the same command would use it again: %s\n",
                  id, json_str_or(json_obj(answer, "error"), "message", "the service refused"));
}

bool unfinished_is_marked(struct cli *cli, const char *id)
{
    json_auto_t *image = NULL;
    return call_image(cli, "GET", id, NULL, &image) == 200 &&
           json_str(image, UNFINISHED_MARK) != NULL;
}

/* --- finding -------------------------------------------------------------------------------- */

/* Appends the newest images of @owner with this name to @images. A caller who may not list images
 * has none. Returns an exit code. */
static int read_named(struct cli *cli, const char *owner, const char *name, bool hidden,
                      json_t *images)
{
    char_auto_t *encoded_name = connection_encode(name), *encoded_owner = connection_encode(owner);
    json_auto_t *page = NULL;
    json_auto_t *path = tsr_need(json_sprintf(
        "/v2/images?visibility=all&limit=1000&name=eq:%s%s%s%s", encoded_name,
        hidden ? "&os_hidden=true" : "", owner[0] != 0 ? "&owner=" : "", encoded_owner));
    int status = connection_try_with(&cli->conn, RETRY_UPLOAD_START, "GET", json_string_value(path),
                                     NULL, &page);
    if (status < 0 || status >= 500 || retry_is_busy(status)) {
        (void)fprintf(stderr, "tessera: the images of an earlier run cannot be looked up: %s\n",
                      connection_trouble(&cli->conn, status < 0 ? status : TSR_EUNAVAILABLE, page));
        return CLI_UNAVAILABLE;
    }
    const json_t *listed = json_arr(page, "images");
    for (size_t n = 0; n < json_array_size(listed); n++) {
        json_t *image = json_array_get(listed, n);
        if (strcmp(json_str_or(image, "owner", ""), owner) == 0) {
            (void)json_array_append(images, image);
        }
    }
    return CLI_OK;
}

/* The image of a run with --replace is hidden. */
static int list_named(struct cli *cli, const char *owner, const char *name, json_t *images)
{
    int rv = read_named(cli, owner, name, false, images);
    return rv == CLI_OK ? read_named(cli, owner, name, true, images) : rv;
}

void unfinished_disk_name(const char *first, size_t number, char name_out[UNFINISHED_NAME])
{
    size_t stem = strnlen(first, STEM_MAX);
    while (!utf8_valid(first, stem)) {
        stem--;
    }
    (void)snprintf(name_out, UNFINISHED_NAME, "%.*s-disk%zu", (int)stem, first, number);
}

/* Whether one of @images was begun with the @key. Appends the other marked ones to @others. */
static bool has_begun(const json_t *images, const char *key, json_t *others)
{
    bool begun = false;
    for (size_t n = 0; n < json_array_size(images); n++) {
        json_t *image = json_array_get(images, n);
        const char *mark = json_str(image, UNFINISHED_MARK);
        if (mark != NULL && str_starts(mark, key) &&
            image_status_in(image, IMAGE_ACTIVE | IMAGE_QUEUED | IMAGE_SAVING)) {
            begun = true;
        } else if (mark != NULL) {
            (void)json_array_append(others, image);
        }
    }
    return begun;
}

int unfinished_survey(struct cli *cli, const struct upload_options *o, const char *key,
                      const json_t *sizes, json_t *missing, json_t *others)
{
    bool found = false; /* another export may have had more disks */
    for (size_t n = 0; n < json_array_size(sizes) || found; n++) {
        char name[UNFINISHED_NAME];
        json_auto_t *images = tsr_need(json_array());
        size_t before = json_array_size(others);
        unfinished_disk_name(o->name, n + 1, name);
        int rv = list_named(cli, o->run->owner, n == 0 ? o->name : name, images);
        if (rv != CLI_OK) {
            return rv;
        }
        if (!has_begun(images, key, others) && n < json_array_size(sizes)) {
            (void)json_array_append(missing, json_array_get(sizes, n));
        }
        found = json_array_size(others) > before;
    }
    return CLI_OK;
}

void unfinished_print_others(const json_t *others)
{
    for (size_t n = 0; n < json_array_size(others); n++) {
        const json_t *image = json_array_get(others, n);
        (void)fprintf(stderr,
                      "tessera: warning: image %s (%s) belongs to an unfinished export with other "
                      "data or options, and stays. Delete it if nobody continues that upload\n",
                      json_str_or(image, "name", ""), json_str_or(image, "id", ""));
    }
}

static bool has_tag(const json_t *image, const json_t *tag)
{
    const json_t *tags = json_arr(image, "tags");
    for (size_t i = 0; i < json_array_size(tags); i++) {
        if (json_equal(json_array_get(tags, i), tag)) {
            return true;
        }
    }
    return false;
}

/* The mark among the @fields stands for all options, but users can have changed the image since. */
static bool has_fields(const json_t *image, const json_t *fields)
{
    const char *key, *visibility = json_str_or(image, "visibility", "");
    json_t *value;
    size_t i;
    bool same = json_str(fields, "visibility") != NULL ||
                (strcmp(visibility, "public") != 0 && strcmp(visibility, "community") != 0);
    same = same && json_bool(image, "os_hidden", false) == json_bool(fields, "os_hidden", false);
    json_object_foreach((json_t *)(uintptr_t)fields, key, value)
    {
        same = same && (json_is_array(value) || json_equal(json_object_get(image, key), value));
    }
    json_array_foreach(json_arr(fields, "tags"), i, value)
    {
        same = same && has_tag(image, value);
    }
    return same;
}

/* An active image comes first, and otherwise the newest. Borrowed; NULL: none fits. */
static json_t *best_of(const json_t *images, const json_t *fields)
{
    json_t *best = NULL;
    for (size_t n = 0; n < json_array_size(images); n++) {
        json_t *image = json_array_get(images, n);
        if (!has_fields(image, fields)) {
            continue;
        }
        if (image_status_in(image, IMAGE_ACTIVE)) {
            return image;
        }
        if (best == NULL && image_status_in(image, IMAGE_QUEUED | IMAGE_SAVING)) {
            best = image;
        }
    }
    return best;
}

/* An image is `saving` while the hosts check its pieces, or until somebody notices that its sender
 * has gone. */
int unfinished_find(struct cli *cli, const struct upload_options *o, const json_t *fields,
                    json_t **image_out)
{
    json_auto_t *named = tsr_need(json_copy((json_t *)(uintptr_t)fields));
    (void)json_set_str(named, "name", o->name);
    uint64_t until_ms = clock_now_ms() + o->stall.hosts_ms;
    for (bool told = cli->quiet;; told = true) {
        json_auto_t *images = tsr_need(json_array());
        int rv = list_named(cli, o->run->owner, o->name, images);
        json_t *image = best_of(images, fields);
        if (!image_status_in(image, IMAGE_SAVING) || clock_now_ms() >= until_ms) {
            *image_out = json_incref(image);
            return rv;
        }
        if (!told) {
            (void)fprintf(stderr,
                          "tessera: waiting for image %s of an earlier run, which is being saved\n",
                          json_str_or(image, "id", ""));
        }
        if (!abandoned_cancel(&cli->conn, named, NULL)) {
            retry_pause(LOOK_MS);
        }
    }
}

void unfinished_discard(struct cli *cli, const char *id)
{
    json_auto_t *image = NULL;
    retry_pause(BEGIN_MS);
    if (call_image(cli, "GET", id, NULL, &image) == 200 && !cli->conn.stale &&
        image_status_in(image, IMAGE_QUEUED)) {
        cli_discard_image(cli, id);
    }
}

bool unfinished_may_exist(struct cli *cli, const char *owner, const char *name)
{
    json_auto_t *images = tsr_need(json_array());
    bool found = list_named(cli, owner, name, images) != CLI_OK;
    for (size_t n = 0; n < json_array_size(images) && !found; n++) {
        const json_t *image = json_array_get(images, n);
        found = json_str(image, UNFINISHED_MARK) != NULL ||
                image_status_in(image, IMAGE_QUEUED | IMAGE_SAVING);
    }
    return found;
}
