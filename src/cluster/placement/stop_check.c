/* May these hosts stop now? The tolerance answers for votes and address, and the hosts that stay
 * are asked for the replicas. */
#include <stdlib.h>
#include <string.h>

#include "cluster/members/hosts.h"
#include "cluster/placement/guard.h"
#include "cluster/placement/orders.h"
#include "cluster/status/notices.h"
#include "cluster/status/outlook.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

enum { STOP_WAIT_MS = 6500 /* the host that passed the request on waits for 8 s */ };

struct stop_check {
    struct cluster_op *op;
    struct guard_hosts hosts;
};

/* Nobody here knows what the stop of such a host would cost. */
static uint64_t separate_hosts(struct cluster *c, const struct tolerance *t, uint64_t among)
{
    uint64_t set = 0;
    for (size_t i = 0; i < t->count; i++) {
        if ((among & host_set_of(i)) != 0 && notices_runs_separately(c, t->hosts[i].name)) {
            set |= host_set_of(i);
        }
    }
    return set;
}

static json_t *render(struct stop_check *s, const struct guard_result *result)
{
    const struct image_list *needed = &result->needed;
    struct outlook o;
    uint64_t stopped = 0;
    outlook_read(s->op->c, NULL, &o);
    for (size_t i = 0; i < s->hosts.count; i++) {
        stopped |= tolerance_host(&o.t, s->hosts.ids[i]);
    }
    struct loss_cost cost = tolerance_cost(&o.t, stopped, LOSS_STOP);
    cost.unavailable = needed->count; /* what the hosts have just said overrides the records */
    uint64_t separate = separate_hosts(s->op->c, &o.t, stopped);
    json_t *out = json_object();
    json_set_str(out, "host", json_str(s->op->args, "host"));
    json_object_set_new(out, "hosts", outlook_names(&o.t, stopped));
    json_set_bool(out, "ok", loss_is_harmless(&cost) && separate == 0);
    json_object_set_new(out, "separate_hosts", outlook_names(&o.t, separate));
    json_set_bool(out, "majority", cost.majority);
    json_set_bool(out, "address", cost.address);
    json_object_set_new(out, "not_counted_on", outlook_names(&o.t, cost.excused));
    json_set_int(out, "images", (int64_t)result->images);
    json_set_int(out, "images_unavailable", (int64_t)needed->count);
    json_set_int(out, "images_at_risk", (int64_t)result->at_risk);
    json_set_str(out, "unavailable_image", needed->count > 0 ? needed->ids[0] : NULL);
    json_object_set_new(out, "unavailable_images", image_list_json(needed));
    json_object_set_new(out, "unanswered_hosts", guard_silent_names(s->op->c, result));
    json_object_set_new(out, "failed_disks", guard_failed_disks(s->op->c, &s->hosts));
    json_object_set_new(out, "unseen_images", image_list_json(&result->unseen));
    guard_show_unrecorded(result, out);
    return out;
}

static void guarded(void *arg, int status, const struct guard_result *result, const struct err *err)
{
    struct stop_check *s = arg;
    op_done(s->op, status, status == 0 ? render(s, result) : NULL, status == 0 ? NULL : err);
    free(s);
}

static bool is_named(const json_t *names, const json_t *name)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        if (json_equal(json_array_get(names, i), name)) {
            return true;
        }
    }
    return false;
}

/* False: the request was answered. */
static bool find_hosts(struct cluster_op *op, json_t *records, const json_t *names,
                       struct guard_hosts *out)
{
    const char *zone = json_str(op->args, "zone");
    bool zone_exists = false;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (name == NULL || hosts_by_name(records, name) == NULL) {
            op_fail(op, TSR_ENOENT, "there is no host named %s", name != NULL ? name : "");
            return false;
        }
    }
    for (size_t i = 0; i < json_array_size(records) && out->count < CLUSTER_HOSTS_MAX; i++) {
        const json_t *host = json_array_get(records, i);
        bool in_zone = zone != NULL && strcmp(json_str_or(host, "zone", ""), zone) == 0;
        if (!hosts_left(host) && (in_zone || is_named(names, json_object_get(host, "name")))) {
            out->ids[out->count++] = (uint64_t)json_int(host, "id", 0);
            zone_exists = zone_exists || in_zone;
        }
    }
    if (zone != NULL && !zone_exists) {
        op_fail(op, TSR_ENOENT, "no host is in zone %s", zone);
        return false;
    }
    if (out->count == 0) {
        op_fail(op, TSR_EINVAL, "name at least one host, or a zone");
    }
    return out->count > 0;
}

/* Args: host (a name); or hosts (names), zone, or both. */
void stop_op_check(struct cluster_op *op)
{
    struct stop_check *s = tsr_need(calloc(1, sizeof(*s)));
    const char *one = json_str(op->args, "host");
    json_t *records = hosts_read(op->c);
    json_t *names = one != NULL ? json_pack("[s]", one) : json_incref(json_arr(op->args, "hosts"));
    s->op = op;
    if (find_hosts(op, records, names, &s->hosts)) {
        guard_ask_stop(op->c, &s->hosts, STOP_WAIT_MS, guarded, s);
    } else {
        free(s);
    }
    json_decref(names);
    json_decref(records);
}
