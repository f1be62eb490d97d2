#include "tessera/base/readings.h"

#include <stdlib.h>

#include "tessera/base/buf.h"

enum { SINGLE_MAX = 50 }; /* readings that wait, before further ones are added up */

/* The payload to which a download is added. NULL: there is no room. */
static json_t *sum_for(struct readings *r, const json_t *subject, int64_t now_us, bool complete)
{
    size_t count = readings_count(r);
    unsigned long long serial = count < SINGLE_MAX ? ++r->serial : 0;
    char *text = subject != NULL ? json_text(subject, NULL) : NULL;
    struct buf key = {0};
    json_t *payload = NULL;
    if (text != NULL && buf_printf(&key, "%llu %d %s", serial, complete, text) == 0) {
        if (count < r->max && json_object_get(r->all, key.data) == NULL) {
            (void)json_object_set_new(r->all, key.data,
                                      json_pack("{s:s, s:I, s:o, s:s*}", "type", "image.send", "at",
                                                (json_int_t)now_us, "payload",
                                                json_deep_copy(subject), "priority",
                                                complete ? NULL : "ERROR"));
        }
        payload = json_obj(json_object_get(r->all, key.data), "payload");
    }
    buf_free(&key);
    free(text);
    return payload;
}

void readings_add(struct readings *r, const json_t *subject, int64_t now_us, int64_t bytes,
                  bool complete)
{
    if (r->all == NULL) {
        r->all = json_object();
    }
    json_t *sum = sum_for(r, subject, now_us, complete);
    if (sum == NULL ||
        json_set_int(sum, "bytes_sent", json_int(sum, "bytes_sent", 0) + bytes) != 0 ||
        json_set_int(sum, "requests", json_int(sum, "requests", 0) + 1) != 0) {
        r->lost++;
    }
}

size_t readings_count(const struct readings *r)
{
    return json_object_size(r->all);
}

json_t *readings_take(struct readings *r)
{
    void *oldest = json_object_iter(r->all);
    if (oldest == NULL) {
        return NULL;
    }
    json_t *reading = json_incref(json_object_iter_value(oldest));
    (void)json_object_del(r->all, json_object_iter_key(oldest));
    return reading;
}

void readings_free(struct readings *r)
{
    json_decref(r->all);
    r->all = NULL;
}
