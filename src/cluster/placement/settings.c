/* Settings of the whole cluster. They are in the log, so that hosts cannot differ. Such a value
 * overrides the hosts' settings files. */
#include <string.h>

#include "cluster/abilities.h"
#include "cluster/members/hosts.h"
#include "cluster/placement/orders.h"
#include "cluster/placement/planner.h"
#include "tessera/base/assert.h"
#include "tessera/base/duration.h"
#include "tessera/base/log.h"
#include "tessera/meta.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/repair/scrubber.h"
#include "tessera/repair.h"

/* The settings that can be set. All are whole numbers. */
static const struct cluster_setting {
    const char *name;
    int64_t min, max;
} settings[] = {
    {"replicas", 1, REPLICA_HOSTS_MAX},
    /* how fast a host fetches data to make replicas; 0: no limit */
    {"repair_mib_per_second", 0, 1 << 20},
    /* within this time each host reads and verifies everything that it stores */
    {"scrub_days", 1, 365},
    /* for so many seconds a deleted image can be undeleted */
    {SOFT_DELETE_SETTING, 0, SOFT_DELETE_DELAY_MAX_S},
};

static const struct cluster_setting *find(const char *name)
{
    for (size_t i = 0; i < array_len(settings); i++) {
        if (strcmp(settings[i].name, name) == 0) {
            return &settings[i];
        }
    }
    return NULL;
}

/* What applies if the setting is not set: the settings file of the leader, no limit, or the default
 * of the scrubbers. */
static json_t *own_value(struct cluster *c, const char *name)
{
    return json_integer(strcmp(name, "replicas") == 0     ? c->o.replicas
                        : strcmp(name, "scrub_days") == 0 ? SCRUB_DAYS
                                                          : 0);
}

static json_t *set_value(struct cluster *c, const char *name)
{
    meta_view_auto_t *view = NULL;
    json_t *value = NULL;
    return meta_view_open(c->o.meta, &view) == 0 && meta_setting_get(view, name, &value) == 0
               ? value
               : NULL;
}

bool setting_is_set(struct cluster *c, const char *name)
{
    json_auto_t *value = set_value(c, name);
    return value != NULL;
}

void setting_use_rate(struct cluster *c)
{
    if (c->o.replicator != NULL && *c->o.replicator != NULL) {
        replicator_set_rate(*c->o.replicator, c->repair_rate);
    }
}

void setting_note(struct cluster *c)
{
    unsigned replicas = cluster_replicas(c->o.meta, c->o.replicas);
    if (replicas != c->replicas_logged && replicas != c->o.replicas) {
        log_info("cluster",
                 "replicas=%u of this host's settings is ignored: for the cluster it is set to %u",
                 c->o.replicas, replicas);
    }
    c->replicas_logged = replicas;
    json_auto_t *rate = set_value(c, "repair_mib_per_second");
    c->repair_rate = (uint64_t)(json_is_integer(rate) ? json_integer_value(rate) : 0) << 20;
    setting_use_rate(c);
}

void setting_op_list(struct cluster_op *op)
{
    json_t *list = json_array();
    for (size_t i = 0; i < array_len(settings); i++) {
        const char *name = settings[i].name;
        json_auto_t *own = own_value(op->c, name), *set = set_value(op->c, name);
        json_array_append_new(list, json_pack("{s:s,s:O,s:O,s:b}", "name", name, "value",
                                              set != NULL ? set : own, "file_value", own, "set",
                                              set != NULL));
    }
    op_done(op, 0, json_pack("{s:o}", "settings", list), NULL);
}

static void setting_set(struct cluster *c, void *arg, int status, json_t *result,
                        const struct err *err)
{
    planner_want(c);
    cluster_kick(c);
    op_done(arg, status, json_incref(result), err);
}

/* delete_delay also takes a time with a unit, such as "7d". -1: it is no such number. */
static int64_t number_of(const char *name, const json_t *value)
{
    int64_t ms = 0;
    if (strcmp(name, SOFT_DELETE_SETTING) == 0 && json_is_string(value)) {
        const char *text = json_string_value(value);
        bool has_unit = text[strspn(text, "0123456789 ")] != '\0';
        return has_unit && duration_parse(text, &ms) == 0 && ms % 1000 == 0 ? ms / 1000 : -1;
    }
    return json_is_integer(value) ? json_integer_value(value) : -1;
}

/* Args: name, value (null: the hosts' settings files count again). */
void setting_op_put(struct cluster_op *op)
{
    const char *name = json_str_or(op->args, "name", "");
    const struct cluster_setting *setting = find(name);
    json_t *value = json_object_get(op->args, "value");
    bool reset = value == NULL || json_is_null(value);
    int64_t number = number_of(name, value);
    bool delay = strcmp(name, SOFT_DELETE_SETTING) == 0;
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return;
    }
    unsigned least = planner_least(op->c), image_hosts = hosts_with_role(hosts, HOST_IMAGE);
    if (setting == NULL) {
        op_fail(op, TSR_ENOENT,
                "%.64s cannot be set for the whole cluster: set it in the hosts' files", name);
    } else if (!reset && delay && (number < setting->min || number > setting->max)) {
        op_fail(op, TSR_EINVAL, "%s must be a time of at most 365 days, such as 12h or 7d", name);
    } else if (!reset && (number < setting->min || number > setting->max)) {
        op_fail(op, TSR_EINVAL, "%s must be a whole number from %lld to %lld", name,
                (long long)setting->min, (long long)setting->max);
    } else if (!reset && strcmp(name, "replicas") == 0 && number < least && number < image_hosts) {
        op_fail(op, TSR_EINVAL, "%s cannot be less than write_replicas, which is %u", name, least);
    } else if (!delay || number <= 0 ||
               abilities_check(op, ABILITY_SOFT_DELETE, "cannot undelete images")) {
        log_info("cluster", "setting of the cluster name=%s value=%lld", name, (long long)number);
        cluster_submit_for(op,
                           json_pack("{s:s,s:s,s:o}", "op", "setting.put", "name", name, "value",
                                     reset ? json_null() : json_integer((json_int_t)number)),
                           setting_set, op);
    }
}
