/* The downloads that this cache has served, until an image host has stored them for image.send. */
#include "cache/data/private.h"

#include "tessera/base/log.h"

void sent_note(struct cache *c, const char *image, const json_t *subject, int64_t bytes,
               bool complete)
{
    if (subject == NULL && c->sent.unwanted) {
        return;
    }
    json_t *anybody = subject == NULL ? json_pack("{ss}", "image_id", image) : NULL;
    readings_add(&c->sent.readings, subject != NULL ? subject : anybody, loop_wall_us(c->o.loop),
                 bytes, complete);
    json_decref(anybody);
    c->sent.news = true;
}

void sent_tick(struct cache *c)
{
    struct sent *s = &c->sent;
    if (s->readings.lost > 0) {
        log_warn("webhook", "%zu downloads are not reported, because too many reports wait",
                 s->readings.lost);
        s->readings.lost = 0;
    }
    if (s->news && c->o.report_soon != NULL) {
        c->o.report_soon(c->o.arg);
    }
    s->news = false;
}

size_t cache_sent_waiting(const struct cache *c)
{
    return readings_count(&c->sent.readings) + json_array_size(json_arr(c->sent.batch, "readings"));
}

json_t *cache_sent_batch(struct cache *c, int64_t hosts_now_us)
{
    struct sent *s = &c->sent;
    if (s->batch != NULL || readings_count(&s->readings) == 0) {
        return s->batch;
    }
    uint8_t random[16];
    char name[2 * sizeof random + 1];
    loop_random(c->o.loop, random, sizeof random);
    hex_encode(random, sizeof random, name);
    s->batch = json_pack("{ss s[]}", "name", name, "readings");
    int64_t behind_us = hosts_now_us - loop_wall_us(c->o.loop);
    for (int i = 0; s->batch != NULL && i < READINGS_BATCH_MAX && readings_count(&s->readings) > 0;
         i++) {
        json_t *reading = readings_take(&s->readings);
        (void)json_set_int(reading, "at", json_int(reading, "at", 0) + behind_us);
        s->readings.lost += json_array_append_new(json_arr(s->batch, "readings"), reading) != 0;
    }
    return s->batch;
}

bool cache_sent_answered(struct cache *c, const json_t *reply)
{
    struct sent *s = &c->sent;
    s->unwanted = !json_bool(reply, "metered", false);
    if (json_bool(reply, "sent_stored", false)) {
        json_decref(s->batch);
        s->batch = NULL;
        s->news = readings_count(&s->readings) > 0;
    }
    return s->batch == NULL;
}
