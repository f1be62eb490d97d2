/* What a host's store says about images and hosts. The simulator reads it from outside, so a call
 * of the store that was ordered to fail is left for the host itself. */
#include <stdio.h>
#include <string.h>

#include "clocks.h"
#include "tessera/model/image_form.h"

enum records { RECORDS_IMAGES, RECORDS_IMAGE, RECORDS_HOSTS };

static json_t *records_read(struct sim_host *h, enum records which, const char *id)
{
    struct meta_view *view = NULL;
    json_t *out = NULL;
    char after[64] = "";
    if (h == NULL) {
        return NULL;
    }
    unsigned failing = kv_mem_fail_after(h->meta_kv, 0);
    int rv = meta_view_open(h->meta, &view);
    if (rv == 0) {
        rv = which == RECORDS_IMAGES  ? meta_image_walk(view, after, 100000, &out)
             : which == RECORDS_IMAGE ? meta_image_get(view, id, &out)
                                      : meta_host_list(view, &out);
        meta_view_close(view);
    }
    (void)kv_mem_fail_after(h->meta_kv, failing);
    return rv == 0 ? out : NULL;
}

static bool is_night(const json_t *image)
{
    return strcmp(json_str_or(image, "name", ""), RECORDS_NIGHT) == 0;
}

json_t *records_images(struct sim_host *h)
{
    json_t *images = records_read(h, RECORDS_IMAGES, NULL);
    for (size_t i = json_array_size(images); i-- > 0;) {
        if (is_night(json_array_get(images, i))) {
            json_array_remove(images, i);
        }
    }
    for (size_t i = 0; i < json_array_size(images); i++) {
        if (strcmp(record_id(json_array_get(images, i)), clocks_deleted_image) == 0) {
            json_array_remove(images, i); /* it is no client's */
            break;
        }
    }
    return images;
}

json_t *records_image(struct sim_host *h, const char *id)
{
    return records_read(h, RECORDS_IMAGE, id);
}

json_t *records_hosts(struct sim_host *h)
{
    return records_read(h, RECORDS_HOSTS, NULL);
}

const char *record_id(const json_t *image)
{
    return json_str_or(image, "id", "?");
}

bool record_has_data(const json_t *image)
{
    const char *status = json_str_or(image, "status", "");
    return strcmp(status, "active") == 0 || strcmp(status, "deactivated") == 0 ||
           json_obj(image, "staged") != NULL;
}

uint32_t record_content(const json_t *image)
{
    const json_t *staged = json_obj(image, "staged");
    uint32_t content = content_of_md5(json_str(staged != NULL ? staged : image, "checksum"));
    tsr_assert(content != 0 && content != UINT32_MAX);
    return staged == NULL && image_form_is_mapped(image)
               ? content_mapped(content, json_str(image, "manifest"))
               : content;
}

bool record_is_compared(const json_t *image)
{
    return json_str(json_obj(image, "props"), IMAGE_FORM_SERVER) != NULL &&
           json_obj(image, "session") != NULL;
}

uint32_t records_form(struct sim_host *h, const char *id, uint32_t plain)
{
    struct world *w = h->w;
    for (unsigned i = 0; i < w->host_count; i++) {
        struct sim_host *asked = &w->hosts[1 + (h->n - 1 + i) % w->host_count];
        json_auto_t *image = asked->up ? records_image(asked, id) : NULL;
        if (content_of_md5(json_str(image, "checksum")) == plain && record_has_data(image)) {
            return record_content(image);
        }
    }
    return 0;
}

bool record_placed(const json_t *image, unsigned host)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_arr(image, "placement"), i, v)
    {
        if (json_integer_value(v) == (json_int_t)host) {
            return true;
        }
    }
    return false;
}

bool record_present(const json_t *image, unsigned host)
{
    char key[12];
    (void)snprintf(key, sizeof(key), "%u", host);
    return strcmp(json_str_or(json_obj(image, "replicas"), key, ""), "present") == 0;
}
