/* A host reports data as lost only after all its holders have answered that they lack a part of it
 * (repair/lost.c). That stays true when one of them stops afterwards. */
#include "tessera/cluster/data_faults.h"

#include "cluster/members/hosts.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/repair/image_data.h"

static void add_lost(json_t *lost, const json_t *names, bool running)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *manifest = json_string_value(json_array_get(names, i));
        if (manifest != NULL && !json_bool(lost, manifest, false)) {
            (void)json_set_bool(lost, manifest, running);
        }
    }
}

void data_faults_read(struct data_faults *out, const json_t *result)
{
    const json_t *shown = json_arr(result, "hosts");
    hosts_auto_t *hosts = hosts_decode(shown);
    const struct tolerance *t = &out->hosts;
    int64_t most = 0;
    tolerance_read(&out->hosts, shown, 0, 0);
    out->damage = tolerance_damage(shown);
    out->lost = tsr_need(json_object());
    hosts_each(host, hosts) {
        bool running = (tolerance_host(t, host->id) & (t->up | t->serving)) != 0;
        add_lost(out->lost, host->report.data_lost_names, running);
        if (running && host->report.data_lost > most) {
            most = host->report.data_lost;
        }
    }
    out->more_lost = t->hiding == 0 && most > (int64_t)json_object_size(out->lost);
    out->some_unavailable = json_bool(result, "some_unavailable", true) ||
                            (t->hiding != 0 && json_object_size(out->lost) > 0);
}

void data_faults_free(struct data_faults *faults)
{
    json_decref(faults->damage);
    json_decref(faults->lost);
}

/* The last report of a host that is down gets old: the data may have been brought back since. So it
 * counts only while no host has a whole replica. */
static bool is_reported_lost(const struct data_faults *faults, const struct meta_text *record,
                             const struct image_group *group)
{
    struct image_data image;
    if (json_object_size(faults->lost) == 0 || image_data_decode(record, &image) != 0) {
        return false;
    }
    const json_t *by_running_host = json_object_get(faults->lost, image.manifest_hex);
    return by_running_host != NULL && (json_is_true(by_running_host) || group->whole == 0);
}

enum data_fault data_faults_judge(const struct data_faults *faults, const struct meta_text *record,
                                  char id_out[UUID_TEXT + 1])
{
    const struct tolerance *t = &faults->hosts;
    struct image_group group;
    if (!tolerance_group(t, record, faults->damage, &group, id_out)) {
        return DATA_FAULT_NONE;
    }
    if (is_reported_lost(faults, record, &group)) {
        /* The missing part may be on a disk whose failure was noticed only after that report. */
        return t->hiding != 0 ? DATA_FAULT_UNAVAILABLE : DATA_FAULT_LOST;
    }
    return (tolerance_lacks(t, &group) & LACK_HOST) != 0 ? DATA_FAULT_UNAVAILABLE : DATA_FAULT_NONE;
}
