/* GET /v1/images/{}/links. Each link is judged as a download by it would be (links.c).
 *
 * With an external Keystone, that takes a look-up for each maker. They are made one after the
 * other, so that a long list does not fill the queue in which other users' tokens wait. Links must
 * be listed and revoked during an outage too, so those without an answer say that it is unknown. */
#include <stdlib.h>

#include "api/stale.h"
#include "api/v1/links.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/identity/grant.h"
#include "tessera/image/link.h"
#include "tessera/meta.h"

enum { ASKING_MS = 5000 }; /* no look-up begins later, because clients wait only so long */

struct listing {
    struct link_inquiry inquiry;
    struct link_page page;
    json_t *verdicts; /* {key_of a link: whether it works} */
    size_t judged;    /* so many links of the page were looked at */
    uint64_t asking_until_ms;
};

static void listing_free(struct listing *l)
{
    link_page_free(&l->page);
    json_decref(l->verdicts);
    free(l);
}

/* Links with the same key get the same verdict. The time of a login counts only for links that have
 * ended, and the page has none of those. The caller frees it. */
static char *key_of(const json_t *link)
{
    json_auto_t *maker = tsr_need(json_copy(json_obj(link, "maker")));
    (void)json_object_del(maker, "issued_at");
    return tsr_need(json_text(maker, NULL));
}

/* @status is that of the maker's check. */
static void note_verdict(struct api_req *r, struct listing *l, const json_t *link, int status,
                         struct caller *maker)
{
    json_auto_t *image = NULL;
    char_auto_t *key = key_of(link);
    status = status == 0 ? links_find_image(r, link, maker, &image) : status;
    if (status == 0 || links_is_refusal(status)) {
        (void)json_set_bool(l->verdicts, key, status == 0);
    } else {
        (void)json_object_set_new(l->verdicts, key, json_null());
    }
}

static void judge_here(struct api_req *r, struct listing *l, const json_t *link)
{
    struct caller maker;
    struct meta_view *view = NULL;
    int rv = meta_view_open(r->o->meta, &view);
    if (rv == 0) {
        rv = grant_check(view, json_obj(link, "maker"), loop_wall_us(r->o->loop), &maker);
        meta_view_close(view);
    }
    note_verdict(r, l, link, rv, &maker);
}

static void reply(struct api_req *r, const struct listing *l)
{
    json_t *shown = json_array(), *link;
    size_t i;
    json_array_foreach(l->page.links, i, link)
    {
        char_auto_t *key = key_of(link);
        json_t *item = link_render(link, &r->caller), *works = json_object_get(l->verdicts, key);
        (void)json_object_set(item, "works", works != NULL ? works : json_null());
        (void)json_array_append_new(shown, item);
    }
    buf_auto_t next = {0};
    if (l->page.marker != NULL) {
        (void)buf_printf(&next, "/v1/images/%s/links?marker=", r->args[0]);
        (void)percent_encode(&next, l->page.marker, false);
    }
    if (next.failed) {
        tsr_out_of_memory();
    }
    api_json(r, 200, json_pack("{s:o,s:s*}", "links", shown, "next", next.data));
}

static void take_answer(struct api_req *r, struct listing *l, int status)
{
    const json_t *link = json_array_get(l->page.links, l->judged - 1);
    note_verdict(r, l, link, status, &l->inquiry.check.caller);
    link_inquiry_end(&l->inquiry);
}

static void keystone_answered(struct keystone_check *check, int status);

static void judge_rest(struct api_req *r, struct listing *l)
{
    bool can_tell = !r->caller.shares_ended; /* otherwise a download gets 503 here */
    while (can_tell && l->judged < json_array_size(l->page.links)) {
        const json_t *link = json_array_get(l->page.links, l->judged++);
        char_auto_t *key = key_of(link);
        if (json_object_get(l->verdicts, key) != NULL) {
            continue;
        }
        if (!links_need_keystone(r, link)) {
            judge_here(r, l, link);
        } else if (loop_now_ms(r->o->loop) < l->asking_until_ms) {
            int status = link_inquiry_begin(&l->inquiry, r, link, keystone_answered, l);
            if (status == TSR_EAGAIN) {
                api_hold(r);
                return;
            }
            take_answer(r, l, status);
        }
    }
    reply(r, l);
    listing_free(l);
}

static void keystone_answered(struct keystone_check *check, int status)
{
    struct listing *l = check->arg;
    struct api_req *r = l->inquiry.r;
    if (api_release(r)) {
        link_inquiry_end(&l->inquiry);
        listing_free(l);
        return;
    }
    take_answer(r, l, status);
    judge_rest(r, l);
}

void links_list(struct api_req *r)
{
    const char *marker = api_param(r, "marker");
    struct link_query query = {.image = r->args[0],
                               .marker = marker != NULL ? marker : "",
                               .now_us = loop_wall_us(r->o->loop),
                               .own_identity = r->o->keystone == NULL};
    struct err err = {0};
    struct link_page page = {0};
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = link_list(view, &r->caller, &query, &page, &err);
    meta_view_close(view);
    if (rv == TSR_ENOENT && api_stale_doubts_image(r, r->args[0])) {
        api_errorf(r, TSR_ENOQUORUM, "This host cannot tell at present whether the image exists.");
    } else if (rv != 0) {
        api_error(r, rv, &err);
    } else {
        struct listing *l = tsr_need(calloc(1, sizeof(*l)));
        l->page = page;
        l->verdicts = json_object();
        l->asking_until_ms = loop_now_ms(r->o->loop) + ASKING_MS;
        judge_rest(r, l);
    }
}
