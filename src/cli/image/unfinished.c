#include "cli/image/unfinished.h"

#include <string.h>

#include "cli/image/image_patch.h"
#include "cli/image/upload_run.h"
#include "client/transfer/pieces.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/image_status.h"
#include "tessera/sys/clock.h"

enum {
    LOOK_MS = 500,
    BEGIN_MS = 2000 /* a run that lives sends data so soon after it makes an image */
};

/* Returns the status, as cli_try. It waits for an election. */
static int call_image(struct cli *cli, const char *method, const char *id, const json_t *body,
                      json_t **out)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    return cli_try_with(cli, RETRY_UPLOAD_START, method, path, body, out);
}

/* --- the mark ------------------------------------------------------------------------------- */

void unfinished_mark(json_t *fields, const struct upload_options *o, const char *digest)
{
    uint8_t sum[DIGEST_MAX];
    char hex[SUM_TEXT];
    char_auto_t *wishes = tsr_need(json_dumps(fields, JSON_COMPACT | JSON_SORT_KEYS));
    const char *parts[] = {digest, o->run->owner, wishes, o->name, o->disk, o->format, o->convert};
    struct digest *d = tsr_need(digest_new(DIGEST_SHA256));
    for (size_t n = 0; n < array_len(parts); n++) {
        const char *part = parts[n] != NULL ? parts[n] : "";
        digest_update(d, part, strlen(part) + 1);
    }
    digest_final(d, sum);
    digest_free(d);
    hex_encode(sum, SUM_BYTES, hex);
    (void)json_set_str(fields, UNFINISHED_MARK, hex);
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
static int list_named(struct cli *cli, const char *owner, const char *name, json_t *images)
{
    char_auto_t *encoded_name = cli_encode(name), *encoded_owner = cli_encode(owner);
    json_auto_t *page = NULL;
    json_auto_t *path =
        tsr_need(json_sprintf("/v2/images?visibility=all&limit=1000&name=eq:%s%s%s", encoded_name,
                              owner[0] != 0 ? "&owner=" : "", encoded_owner));
    int status = cli_try_with(cli, RETRY_UPLOAD_START, "GET", json_string_value(path), NULL, &page);
    if (status < 0 || status >= 500 || retry_is_busy(status)) {
        (void)fprintf(stderr, "tessera: the images of an earlier run cannot be looked up: %s\n",
                      cli_trouble(cli, status < 0 ? status : TSR_EUNAVAILABLE, page));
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

/* An active image comes first, and otherwise the newest. Borrowed; NULL: none fits. */
static json_t *best_of(const json_t *images, const json_t *fields)
{
    json_t *best = NULL;
    for (size_t n = 0; n < json_array_size(images); n++) {
        json_t *image = json_array_get(images, n);
        if (!pieces_image_has_fields(image, fields)) {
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

/* An image is `saving` while the hosts check its pieces, or until they notice that its sender has
 * gone. */
int unfinished_find(struct cli *cli, const struct upload_options *o, const json_t *fields,
                    json_t **image_out)
{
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
        retry_pause(LOOK_MS);
    }
}

void unfinished_discard(struct cli *cli, const char *id)
{
    json_auto_t *image = NULL;
    retry_pause(BEGIN_MS);
    if (call_image(cli, "GET", id, NULL, &image) == 200 && !cli->stale &&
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
