#include "cli/image/faults.h"

#include <string.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

static const struct fault_words lost = {
    .mark = "data lost",
    .explanation = "The data of this image is lost: no host has all of it, so it cannot be "
                   "downloaded.\nAn administrator may be able to restore it from a backup.",
};
static const struct fault_words unavailable = {
    .mark = "unavailable",
    .explanation = "This image cannot be downloaded at present, because the hosts or disks with "
                   "its data\nare out of service. Keep it until an administrator has brought them "
                   "back.",
};

/* Returns {id: whether its data is lost} for the images of the reply that cannot be downloaded. */
static json_t *index_images(const json_t *reply)
{
    json_t *by_id = tsr_need(json_object());
    const json_t *away = json_arr(reply, "unavailable"), *images = json_arr(reply, "images");
    for (size_t i = 0; i < json_array_size(away); i++) {
        const char *id = json_string_value(json_array_get(away, i));
        (void)json_set_bool(by_id, id != NULL ? id : "?", false);
    }
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        if (strcmp(json_str_or(image, "fault", ""), "data_lost") == 0) {
            (void)json_set_bool(by_id, json_str_or(image, "id", "?"), true);
        }
    }
    return by_id;
}

json_t *faults_read(struct cli *cli, const char *id)
{
    char path[128];
    json_auto_t *reply = NULL;
    (void)snprintf(path, sizeof(path), "/v1/image-faults%s%.64s", id != NULL ? "?image=" : "",
                   id != NULL ? id : "");
    if (connection_try(&cli->conn, "GET", path, NULL, &reply) != 200) {
        return NULL;
    }
    bool more = json_bool(reply, "more_lost", false) || json_bool(reply, "more_unavailable", false);
    return json_pack("{s:o,s:b}", "by_id", index_images(reply), "more", more);
}

const struct fault_words *faults_find(const json_t *faults, const json_t *image)
{
    const json_t *is_lost =
        json_object_get(json_obj(faults, "by_id"), json_str_or(image, "id", ""));
    if (is_lost == NULL) {
        return NULL;
    }
    return json_is_true(is_lost) ? &lost : &unavailable;
}

bool faults_is_lost(struct cli *cli, const json_t *image)
{
    json_auto_t *faults = faults_read(cli, json_str_or(image, "id", ""));
    return faults_find(faults, image) == &lost;
}

void faults_mention_unnamed(const json_t *faults)
{
    if (json_bool(faults, "more", false)) {
        (void)fflush(stdout);
        (void)fputs("tessera: more images cannot be downloaded than the hosts can name, so one "
                    "that is shown as active may be among them\n",
                    stderr);
    }
}
