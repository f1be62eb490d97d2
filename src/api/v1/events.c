/* GET /v1/events: who changed what, and what the cluster did.
 *
 * Pages lead from the newest event to older ones. A client that follows events asks for those after
 * a certain event. It gets its answer when there is one, or after some seconds. Requests that end
 * soon work with every proxy, and the next one may go to another host. */
#include <stdlib.h>
#include <string.h>

#include "api/v1/cluster.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/id.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/image/visible.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/events.h"
#include "tessera/meta.h"

enum { LIMIT_DEFAULT = 100, LIMIT_MAX = 1000, WAIT_MAX_S = 25, STEP_EVENTS = 20 };

struct following {
    struct api_req *r;
    struct meta_watch watch;
    struct timer timer;
    struct meta_event_query query;
    uint64_t until_ms;
};

/* --- what is shown ---------------------------------------------------------------------------- */

static int is_seen(void *caller, struct meta_view *view, json_t *event)
{
    return image_event_visible(view, caller, event);
}

/* The text of an event of sharing names another project. Releases before 0.8.0 have stored no
 * second text without that name. */
static const char *text_for_owner(const json_t *event)
{
    static const char *const texts[][2] = {
        {"image.shared", "An image is shared with another project."},
        {"image.unshared", "An image is no longer shared with another project."},
        {"image.share_answered", "Another project has answered the offer of an image."},
    };
    for (size_t i = 0; i < array_len(texts); i++) {
        if (strcmp(json_str_or(event, "kind", ""), texts[i][0]) == 0) {
            return json_str_or(event, "owner_text", texts[i][1]);
        }
    }
    return json_str(event, "text");
}

/* Events that a host of the previous release has noted lack the domain, and so do those of tasks. A
 * user never moves to another domain. Returns a new reference, or NULL for the default domain. */
static json_t *domain_of_user(struct meta_view *view, const json_t *event)
{
    const char *id = json_str(event, "user_id");
    json_auto_t *user = NULL, *domain = NULL;
    if (json_str(event, "user_domain") != NULL) {
        return json_incref(json_object_get(event, "user_domain"));
    }
    if (id == NULL || meta_dir_get(view, DIR_USER, id, &user) != 0) {
        return NULL;
    }
    const char *domain_id = json_str_or(user, "domain_id", "default");
    if (strcmp(domain_id, "default") == 0) {
        return NULL;
    }
    (void)meta_dir_get(view, DIR_DOMAIN, domain_id, &domain);
    return json_string(json_str_or(domain, "name", domain_id));
}

/* Adds the words by which the command and the page say who acted. They come from what is @shown. */
static void put_actor(struct meta_view *view, const json_t *event, json_t *shown)
{
    const char *user = json_str_or(shown, "user", json_str(shown, "user_id"));
    json_auto_t *domain = user != NULL ? domain_of_user(view, event) : NULL;
    if (domain != NULL) {
        (void)json_object_set_new(shown, "actor",
                                  json_sprintf("%s@%s", user, json_string_value(domain)));
    } else {
        (void)json_set_str(shown, "actor", user != NULL ? user : json_str(shown, "host"));
    }
    (void)json_set_str(shown, "user_domain", json_string_value(domain));
}

/* A project sees the events of its own images. It sees who did it only if that is one of its own
 * users, and it sees no hosts, no former owner, and no name that a former owner has given. */
static json_t *event_shown(struct meta_view *view, const json_t *event, const char *project)
{
    static const char *const texts[] = {"user",       "user_id",    "project",
                                        "project_id", "request_id", "host"};
    static const char *const optional[] = {"changed", "old",  "new",    "version",
                                           "images",  "disk", "reason", "detail"};
    char at[TIME_TEXT];
    time_format_micros(json_int(event, "at", 0), at);
    bool own = project == NULL || strcmp(json_str_or(event, "project_id", ""), project) == 0;
    json_t *out =
        json_pack("{s:I,s:s,s:s?,s:s?,s:O?}", "id", (json_int_t)json_int(event, "event", 0), "at",
                  at, "kind", json_str(event, "kind"), "text", json_str(event, "text"), "object",
                  json_obj(event, "object"));
    if (project != NULL) {
        (void)json_set_str(out, "text", text_for_owner(event));
    }
    const char *original = json_str(event, "copy_of");
    if (original != NULL) {
        json_t *text =
            json_sprintf("%s It is a copy of image %s.", json_str_or(out, "text", ""), original);
        (void)json_object_set_new(out, "text", text);
        (void)json_set_str(out, "copy_of", original);
    }
    for (size_t i = 0; i < array_len(texts); i++) {
        bool hidden = !own || (project != NULL && strcmp(texts[i], "host") == 0);
        (void)json_set_str(out, texts[i], hidden ? NULL : json_str(event, texts[i]));
    }
    for (size_t i = 0; i < array_len(optional); i++) {
        json_t *value = json_object_get(event, optional[i]);
        if (value != NULL) {
            (void)json_object_set(out, optional[i], value);
        }
    }
    if (project != NULL && json_object_get(json_obj(out, "old"), "owner") != NULL) {
        (void)json_object_del(json_obj(out, "old"), "name");
        (void)json_object_del(json_obj(out, "old"), "owner");
        (void)json_object_del(json_obj(out, "old"), "owner_name");
    }
    put_actor(view, event, out);
    return redact_json(out); /* older versions stored passwords in texts */
}

/* --- the page --------------------------------------------------------------------------------- */

struct page {
    struct api_steps steps;
    struct meta_event_query query; /* for what is left of the page */
    struct buf text;
    uint64_t next;
};

static int page_step(struct api_steps *steps)
{
    struct page *p = container_of(steps, struct page, steps);
    struct meta_event_query *q = &p->query, part = *q;
    json_auto_t *list = NULL;
    json_t *event;
    size_t i;
    part.limit = q->limit < STEP_EVENTS ? q->limit : STEP_EVENTS;
    int rv = meta_events_read(steps->view, &part, &list, &p->next);
    json_array_foreach(list, i, event)
    {
        json_auto_t *shown = event_shown(steps->view, event, q->project);
        char_auto_t *text = shown != NULL ? json_text(shown, NULL) : NULL;
        rv = text != NULL ? rv : TSR_ENOMEM;
        (void)buf_append_str(&p->text, p->text.size == 0 ? "{\"events\":[" : ",");
        (void)buf_append_str(&p->text, text != NULL ? text : "");
        q->limit--;
    }
    *(q->forward ? &q->after : &q->before) = p->next;
    if (rv == 0 && p->next != 0 && q->limit > 0) {
        return TSR_EAGAIN;
    }
    if (q->forward && p->next == 0) {
        p->next = meta_events_newest(steps->view);
    }
    return rv;
}

static void page_end(struct api_steps *steps, struct api_req *r, int status)
{
    struct page *p = container_of(steps, struct page, steps);
    struct buf *text = &p->text;
    if (r != NULL && status == 0) {
        (void)buf_append_str(text, text->size == 0 ? "{\"events\":[],\"next\":" : "],\"next\":");
        (void)(p->next != 0 || p->query.forward
                   ? buf_printf(text, "%llu}", (unsigned long long)p->next)
                   : buf_append_str(text, "null}"));
        status = text->failed ? TSR_ENOMEM : 0;
    }
    if (r != NULL && status != 0) {
        api_error(r, status, NULL);
    } else if (r != NULL) {
        api_json_text(r, 200, text->data, text->size);
    }
    buf_free(text);
    free(p);
}

static void page_start(struct api_req *r, const struct meta_event_query *q)
{
    struct meta_view *view = api_view(r);
    struct page *p = view != NULL ? calloc(1, sizeof(*p)) : NULL;
    if (p == NULL) {
        meta_view_close(view);
        if (view != NULL) {
            api_error(r, TSR_ENOMEM, NULL);
        }
        return;
    }
    p->steps = (struct api_steps){.r = r, .view = view, .step = page_step, .end = page_end};
    p->query = *q; /* its texts exist as long as the request */
    api_steps_start(&p->steps);
}

/* --- following ------------------------------------------------------------------------------- */

static void following_end(struct following *f)
{
    struct api_req *r = f->r;
    timer_stop(&f->timer);
    meta_watch_remove(r->o->meta, &f->watch);
    r->state = NULL;
    r->on_dead = NULL;
    free(f);
}

static void following_dead(struct api_req *r)
{
    following_end(r->state);
}

/* Whether there is something to tell: an event, or a part of the ring that has none for the
 * caller. */
static int has_news(struct meta *meta, const struct meta_event_query *q, bool *out)
{
    struct meta_event_query one = *q;
    meta_view_auto_t *view = NULL;
    json_auto_t *list = NULL;
    uint64_t next = 0;
    one.limit = 1;
    int rv = meta_view_open(meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_events_read(view, &one, &list, &next);
    if (rv != 0) {
        return rv;
    }
    uint64_t newest = meta_events_newest(view);
    *out = json_array_size(list) > 0 || (next != 0 && next != newest) || q->after > newest;
    return 0;
}

static void following_look(struct following *f, bool ends)
{
    struct api_req *r = f->r;
    struct meta_event_query query = f->query;
    bool news = false;
    int rv = has_news(r->o->meta, &query, &news);
    if (rv == 0 && !news && !ends) {
        return;
    }
    following_end(f);
    if (rv != 0) {
        api_error(r, rv, NULL);
    } else {
        page_start(r, &query);
    }
}

static void on_events(struct meta_watch *watch, unsigned kinds)
{
    if ((kinds & META_EVENTS) != 0) {
        following_look(watch->arg, false);
    }
}

/* Runs once a second, so that nobody has to wait for a host that stops. */
static void on_second(struct timer *timer)
{
    struct following *f = container_of(timer, struct following, timer);
    const struct api_options *o = f->r->o;
    bool stops = o->draining != NULL && atomic_load(o->draining);
    if (stops || loop_now_ms(o->loop) >= f->until_ms) {
        following_look(f, true);
    } else {
        timer_start(timer, 1000);
    }
}

static void follow(struct api_req *r, const struct meta_event_query *q, int64_t wait_s)
{
    struct following *f = calloc(1, sizeof(*f));
    if (f == NULL) {
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    f->r = r;
    f->query = *q; /* its texts exist as long as the request */
    f->until_ms = loop_now_ms(r->o->loop) + (uint64_t)wait_s * 1000;
    f->watch = (struct meta_watch){.loop = r->o->loop, .cb = on_events, .arg = f};
    r->state = f;
    r->on_dead = following_dead;
    meta_watch_add(r->o->meta, &f->watch);
    timer_init(&f->timer, r->o->loop, on_second);
    timer_start(&f->timer, 1000);
    following_look(f, false); /* events that arrived in between */
}

/* --- the request ----------------------------------------------------------------------------- */

/* Reads the number in a parameter. False: it is not a number, and the request was answered. */
static bool number_of(struct api_req *r, const char *name, int64_t least, int64_t most,
                      int64_t *out)
{
    const char *text = api_param(r, name);
    if (text != NULL && str_to_i64(text, least, most, out) != 0) {
        api_errorf(r, TSR_EINVAL, "%s must be a whole number from %lld to %lld.", name,
                   (long long)least, (long long)most);
        return false;
    }
    return true;
}

static bool query_rings(struct api_req *r, struct meta_event_query *q)
{
    const char *about = api_param(r, "about");
    q->rings[EVENTS_IMAGES] = about == NULL || strcmp(about, "images") == 0;
    q->rings[EVENTS_CLUSTER] = about == NULL || strcmp(about, "cluster") == 0;
    if (!q->rings[EVENTS_IMAGES] && !q->rings[EVENTS_CLUSTER]) {
        api_errorf(r, TSR_EINVAL, "about must be images or cluster.");
        return false;
    }
    q->rings[EVENTS_CLUSTER] = q->rings[EVENTS_CLUSTER] && q->project == NULL;
    return true;
}

static bool query_read(struct api_req *r, struct meta_event_query *q, int64_t *wait_out)
{
    int64_t limit = LIMIT_DEFAULT, marker = 0, after = 0;
    const char *since = api_param(r, "since");
    if (!number_of(r, "limit", 1, LIMIT_MAX, &limit) ||
        !number_of(r, "marker", 1, INT64_MAX, &marker) ||
        !number_of(r, "after", 0, INT64_MAX - 1, &after) ||
        !number_of(r, "wait", 0, WAIT_MAX_S, wait_out) || !query_rings(r, q)) {
        return false;
    }
    if (since != NULL && time_parse(since, &q->since_us) != 0) {
        api_errorf(r, TSR_EINVAL, "since must be a time like 2026-01-31T12:00:00Z.");
        return false;
    }
    q->image = api_param(r, "image");
    if (q->image != NULL && !uuid_valid(q->image)) {
        api_errorf(r, TSR_EINVAL, "image must be the whole ID of an image.");
        return false;
    }
    q->limit = (size_t)limit;
    q->before = (uint64_t)marker;
    q->after = (uint64_t)after;
    q->forward = api_param(r, "after") != NULL;
    if (!q->forward && *wait_out > 0) {
        api_errorf(r, TSR_EINVAL,
                   "wait requires after, the id of the last event that you have seen.");
        return false;
    }
    return true;
}

void api_events(struct api_req *r)
{
    struct meta_event_query q = {0};
    int64_t wait_s = 0;
    bool admin = r->caller.local_admin || caller_is_admin(&r->caller);
    if (!admin && r->caller.project_id[0] == '\0') {
        api_errorf(r, TSR_EFORBIDDEN, "This needs a token of a project, or the role admin.");
        return;
    }
    q.project = admin ? NULL : r->caller.project_id;
    q.also = is_seen;
    q.also_arg = &r->caller;
    if (!query_read(r, &q, &wait_s)) {
        return;
    }
    if (wait_s > 0) {
        follow(r, &q, wait_s);
    } else {
        page_start(r, &q);
    }
}
