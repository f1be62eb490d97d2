/* How the hosts are: the leader judges each host by its reports (report.c), and records in the log
 * which hosts are up and which are down. */
#include <string.h>

#include "cluster/disks/disks.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair.h"
#include "cluster/internal.h"
#include "cluster/leading.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/base/hosts.h"

struct host_seen *health_seen(struct cluster *c, uint64_t id)
{
    for (size_t i = 0; i < c->seen_count; i++) {
        if (c->seen[i].id == id) {
            return &c->seen[i];
        }
    }
    if (id == 0 || c->seen_count == CLUSTER_HOSTS_MAX) {
        return NULL;
    }
    struct host_seen *s = &c->seen[c->seen_count++];
    *s = (struct host_seen){.id = id, .first_ms = cluster_now(c)};
    return s;
}

bool health_fresh(struct cluster *c, uint64_t id)
{
    if (id == c->o.self) {
        return true;
    }
    struct host_seen *s = health_seen(c, id);
    return s != NULL && s->report_ms != 0 && cluster_now(c) - s->report_ms < c->o.suspect_ms;
}

bool health_stops(struct cluster *c, uint64_t id)
{
    const struct host_seen *s = health_seen(c, id);
    return id == c->o.self ? c->stopping : s != NULL && json_bool(s->report, "draining", false);
}

/* A leader that is new, or was paused, has no recent reports. Until they must have come, the record
 * counts. Otherwise an upload in these moments would see no host to store on but this one. */
static bool not_heard_yet(struct cluster *c, const struct host_seen *s)
{
    return s != NULL && !health_fresh(c, s->id) && leading_silence_ms(c, s) < c->o.suspect_ms;
}

bool health_awaited(struct cluster *c, uint64_t id)
{
    return id != c->o.self && not_heard_yet(c, health_seen(c, id));
}

size_t health_hosts(struct cluster *c, struct placement_host out[CLUSTER_HOSTS_MAX])
{
    struct meta_view *view = NULL;
    json_t *list = NULL;
    size_t n = 0;
    if (meta_view_open(c->o.meta, &view) != 0) {
        return 0;
    }
    (void)meta_host_list(view, &list); /* without a list there are no hosts to go through */
    meta_view_close(view);
    size_t i;
    json_t *h;
    json_array_foreach(list, i, h)
    {
        const char *state = json_str_or(h, "state", "down");
        if (n == CLUSTER_HOSTS_MAX || hosts_left(h)) {
            continue;
        }
        struct placement_host *p = &out[n++];
        memset(p, 0, sizeof(*p));
        p->id = (uint64_t)json_int(h, "id", 0);
        (void)str_copy(p->zone, sizeof(p->zone), json_str_or(h, "zone", ""));
        p->image_role = hosts_have_role(h, "image");
        p->weight = (unsigned)json_int(h, "weight", 100);
        if (p->weight > 0 && (hosts_leaving(h) || hosts_paused(h) || hosts_resting(h))) {
            p->weight = PLACEMENT_LAST_CHOICE;
        }
        p->available_bytes = p->total_bytes = -1;
        p->up = strcmp(state, "up") == 0;
        if (c->leader) { /* reports are with the leader */
            struct host_seen *s = health_seen(c, p->id);
            p->lost = s != NULL && !p->up && p->id != c->o.self &&
                      leading_silence_ms(c, s) > c->o.repair_after_ms;
            p->up = p->up && (health_fresh(c, p->id) || not_heard_yet(c, s));
            if (s != NULL && s->report != NULL) {
                p->available_bytes = json_int(s->report, "available_bytes", -1);
                p->total_bytes = json_int(s->report, "total_bytes", -1);
                p->up = p->up && !json_bool(s->report, "draining", false);
                if (disks_all_failed(s->report)) { /* it stores nothing at present */
                    p->weight = 0;
                }
                /* As after the loss of a host: its disk may well come back. */
                p->lost = p->lost ||
                          json_int(s->report, "disk_bad_ms", 0) > (int64_t)c->o.repair_after_ms;
            }
        }
    }
    json_decref(list);
    return n;
}

static void set_state(struct cluster *c, struct host_seen *s, json_t *host, const char *state)
{
    uint64_t now = cluster_now(c);
    if (s->up_again_ms != 0 && now - s->up_again_ms < 1000) {
        return; /* the last command is still on its way */
    }
    s->up_again_ms = now;
    log_info("cluster", "host %s is %s", json_str_or(host, "name", "?"), state);
    cluster_submit_verdict(
        c, json_pack("{s:s,s:I,s:s}", "op", "host.state", "id", (json_int_t)s->id, "state", state),
        NULL, NULL);
    planner_want(c);
}

/* Whether it is gone, and with it what it was receiving. */
static bool assess(struct cluster *c, json_t *host)
{
    if (hosts_left(host)) {
        return true; /* it may have been removed with an upload on its way */
    }
    uint64_t id = (uint64_t)json_int(host, "id", 0);
    struct host_seen *s = health_seen(c, id);
    if (s == NULL) {
        return false;
    }
    bool silent = id != c->o.self && leading_silence_ms(c, s) > c->o.down_ms;
    bool up = strcmp(json_str_or(host, "state", "down"), "up") == 0;
    bool leaves = pair_host_leaves(c, id);
    if (up && (silent || leaves)) {
        set_state(c, s, host, "down");
    } else if (!up && !leaves && health_fresh(c, id)) {
        set_state(c, s, host, "up");
    }
    if (health_fresh(c, id)) {
        addresses_update(c, s, host);
    }
    return !up && silent;
}

void health_duty(struct cluster *c)
{
    struct meta_view *view = NULL;
    json_t *list = NULL;
    if (meta_view_open(c->o.meta, &view) != 0) {
        return;
    }
    (void)meta_host_list(view, &list); /* without a list nobody is judged */
    meta_view_close(view);
    size_t i;
    json_t *host, *gone = json_array();
    json_array_foreach(list, i, host)
    {
        if (assess(c, host)) {
            json_array_append(gone, host);
        }
    }
    if (json_array_size(gone) > 0) {
        upload_sessions_hosts_gone(c, gone);
    }
    json_decref(gone);
    json_decref(list);
}
