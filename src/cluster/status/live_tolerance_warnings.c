/* Warnings about what the operator has asked for and does not have: a host that serves each image,
 * its replicas, and zones that can fail. */
#include <stdio.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/internal.h"
#include "cluster/placement/plan_walk.h"
#include "cluster/placement/planner.h"
#include "cluster/status/image_name.h"
#include "cluster/fitness/live_tolerance.h"
#include "cluster/status/setup.h"
#include "cluster/fitness/roster.h"
#include "cluster/status/warning_hosts.h"
#include "cluster/status/warnings.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/repair/room.h"

struct lacking {
    uint64_t count;
    uint64_t incomplete; /* how many of these images have a whole replica nowhere */
    uint64_t partial;    /* the hosts whose replicas of those are damaged, or not fetched yet */
    uint64_t holders;    /* the hosts that have whole replicas of the others */
    uint64_t hiders;     /* the hosts that may have their data out of reach */
    uint64_t takers;     /* the hosts that could have one more */
    const char *ids[TOLERANCE_NAMED];
    size_t named;
    int64_t largest; /* the stored bytes of the largest one that is named */
};

/* Keeps the lowest ids, so that all hosts name the same images. */
static void name_image(struct lacking *l, const char *id)
{
    for (size_t i = 0; i < l->named; i++) {
        if (strcmp(id, l->ids[i]) < 0) {
            const char *later = l->ids[i];
            l->ids[i] = id;
            id = later;
        }
    }
    if (l->named < TOLERANCE_NAMED) {
        l->ids[l->named++] = id;
    }
}

static struct lacking find_lacking(const struct tolerance *t, enum image_lack lack)
{
    struct lacking l = {0};
    for (size_t i = 0; i < t->group_count; i++) {
        const struct image_group *group = &t->groups[i];
        if ((tolerance_lacks(t, group) & lack) == 0) {
            continue;
        }
        l.count += group->count;
        l.holders |= group->whole;
        if (group->whole == 0) {
            l.incomplete += group->count;
            l.partial |= group->awaited;
        }
        l.hiders |= tolerance_hiders(t, group);
        l.takers |= t->image_hosts & ~t->leaving & ~group->whole;
        for (size_t k = 0; k < TOLERANCE_NAMED && k < group->count; k++) {
            name_image(&l, group->ids[k]);
        }
    }
    return l;
}

/* Appends "@before HOST, HOST", unless the set is empty. */
static void add_hosts(struct buf *text, const char *before, const struct tolerance *t, uint64_t set)
{
    for (size_t i = 0; i < t->count; i++) {
        if ((set & host_set_of(i)) != 0) {
            (void)buf_printf(text, "%s%s", before, t->hosts[i].name);
            before = ", ";
        }
    }
}

static void add_images(struct cluster *c, struct lacking *l, json_t *parts)
{
    struct meta_view *view = NULL;
    (void)meta_view_open(c->o.meta, &view); /* without it, the images have no names */
    for (size_t i = 0; i < l->named; i++) {
        struct meta_text record;
        struct plan_record planned;
        char name[IMAGE_NAME_SHOWN] = "";
        if (view != NULL && soft_delete_any_text(view, l->ids[i], &record) == 0) {
            image_name_shown(&record, name);
            if (plan_record_read(&record, &planned) && planned.image.size > l->largest) {
                l->largest = planned.image.size;
            }
        }
        (void)json_array_append_new(parts, json_string(i == 0 ? ": " : ", "));
        (void)json_array_append_new(parts, warning_image_part(l->ids[i], name));
    }
    meta_view_close(view);
    if (l->count > l->named) {
        (void)json_array_append_new(
            parts, json_sprintf(" and %llu more", (unsigned long long)(l->count - l->named)));
    }
}

/* The hosts that have reported less room than @bytes before their near-full line. */
static uint64_t too_small(struct cluster *c, const struct tolerance *t, int64_t bytes)
{
    uint64_t set = 0;
    for (size_t i = 0; i < t->count; i++) {
        const struct host_report *report = health_report(c, t->hosts[i].id);
        int64_t room = room_before_line(planner_room(report->available_bytes), report->total_bytes);
        set |= room >= 0 && room < bytes ? host_set_of(i) : 0;
    }
    return set;
}

/* A host that is away may have a whole replica, or only a damaged one. The return of the second
 * kind of host need not bring the image back, so the status must not say that the data is there. */
static bool is_doubtful(const struct tolerance *t, const struct lacking *l)
{
    return (l->partial & ~t->serving) != 0;
}

static void add_whereabouts(struct cluster *c, const struct tolerance *t, const struct lacking *l,
                            struct buf *text)
{
    json_auto_t *hosts = roster_read(c), *places = tolerance_hiding_places(t, hosts, l->hiders);
    char subject[64] = "; the data is on ";
    bool doubtful = is_doubtful(t, l);
    if (l->incomplete > 0) {
        (void)snprintf(subject, sizeof(subject), "; the data of %llu of them is on ",
                       (unsigned long long)(l->count - l->incomplete));
    }
    add_hosts(text, subject, t, l->holders & ~t->serving);
    if (doubtful) {
        (void)buf_printf(text, "; no host is known to have a whole replica%s",
                         l->incomplete < l->count ? " of the rest" : "");
    }
    if (places != NULL) {
        (void)buf_printf(text, "; %s while %s",
                         doubtful ? "what is missing cannot be looked for" : "it is unavailable",
                         json_string_value(places));
    }
}

/* Returns the hosts that are in the way. */
static uint64_t add_cause(struct cluster *c, const struct tolerance *t, enum image_lack lack,
                          const struct lacking *l, struct buf *text)
{
    if (lack == LACK_HOST) {
        add_whereabouts(c, t, l, text);
        return ((l->holders | l->partial) & ~t->serving) | l->hiders;
    }
    uint64_t away = l->takers & (t->in_maintenance | ~t->up | ~t->serving);
    add_hosts(text, "; down or in maintenance: ", t, away);
    uint64_t full = t->full | ~t->writable | too_small(c, t, l->largest);
    if (lack == LACK_REPLICA) {
        add_hosts(text, "; not copied yet to: ", t, l->takers & ~away & ~full);
        add_hosts(text, "; no room: ", t, l->takers & ~away & full);
        (void)buf_printf(text, "%s", l->takers == 0 ? "; there are too few image hosts" : "");
    }
    return away | (l->takers & full);
}

static void warn_images(struct cluster *c, const struct tolerance *t, json_t *list)
{
    static const struct {
        enum image_lack lack;
        const char *code, *one, *many;
    } rows[] = {
        {LACK_HOST, WARNING_IMAGES_UNAVAILABLE, "cannot be downloaded", "cannot be downloaded"},
        {LACK_REPLICA, WARNING_REPLICAS_LOW, "has too few replicas", "have too few replicas"},
        {LACK_ZONE, WARNING_FEW_ZONES, "is in too few zones", "are in too few zones"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct lacking l = find_lacking(t, rows[i].lack);
        buf_auto_t cause = {0};
        char images[COUNT_TEXT];
        if (l.count == 0) {
            continue;
        }
        json_t *parts = json_pack("[s++]", str_count(images, (int64_t)l.count, "image"), " ",
                                  l.count == 1 ? rows[i].one : rows[i].many);
        add_images(c, &l, parts);
        uint64_t hosts = add_cause(c, t, rows[i].lack, &l, &cause);
        (void)json_array_append_new(parts, json_string(cause.data != NULL ? cause.data : ""));
        json_t *warning = warning_add_parts(list, (struct warning){.code = rows[i].code}, parts);
        (void)json_set_int(warning, "count", (int64_t)l.count);
        warning_hosts_set(warning, t, hosts);
        if (rows[i].lack == LACK_HOST && is_doubtful(t, &l)) {
            json_set_str(warning, "remedy",
                         "Bring back the hosts or disks that the text names, and keep the images "
                         "until then. Their return may not be enough, so also look for a backup to "
                         "fill the data in from: see docs/restore.md. `tessera replica list "
                         "--missing` lists the images.");
        }
    }
}

static void warn_service(const struct tolerance *t, json_t *list)
{
    buf_auto_t names = {0};
    if (t->serving == 0 || (t->serving & ~t->in_maintenance) != 0) {
        return;
    }
    add_hosts(&names, "", t, t->serving);
    json_t *warning = warning_add(list, (struct warning){.code = WARNING_NO_HOST_IN_SERVICE},
                                  "every running image host is in maintenance: %s",
                                  names.data != NULL ? names.data : "");
    warning_hosts_set(warning, t, t->image_hosts);
}

static void warn_two_voters(struct cluster *c, const struct tolerance *t, json_t *list)
{
    for (size_t i = 0; i < t->count; i++) {
        const char *error = health_report(c, t->hosts[i].id)->fence_error;
        if (error != NULL && t->count == 2) {
            warning_add(
                list,
                (struct warning){
                    .code = WARNING_EVEN_VOTERS, .host = t->hosts[i].name, .detail = error},
                "2 voters: host %s cannot take over automatically until its fence_hook works: %s",
                t->hosts[i].name, error);
            return;
        }
    }
    status_warn(list, WARNING_EVEN_VOTERS, "2 voters: %s",
                (t->voters & ~t->hands_over) == 0 ? "changes stop if one of them crashes"
                                                  : "changes need both hosts");
}

static uint64_t all_hosts(const struct tolerance *t)
{
    return t->count < 64 ? host_set_of(t->count) - 1 : UINT64_MAX;
}

/* Four hosts vote for a moment whenever a vote is added or moved. */
static void warn_voters(struct cluster *c, const struct tolerance *t, json_t *list)
{
    unsigned voters = host_set_size(t->voters);
    bool fenced = (t->voters & ~t->fences) == 0;
    bool passing = host_set_size(t->up) == t->count && t->joining != 0;
    if (voters == 2 && t->count > 2 && !passing) {
        json_t *warning = warning_add(
            list, (struct warning){.code = WARNING_EVEN_VOTERS},
            "2 voters: changes need both of them until a third host has a vote; bring the "
            "other hosts back, or remove those that are gone for good");
        warning_hosts_set(warning, t, all_hosts(t) & ~t->voters);
    } else if (voters == 2 && !fenced) {
        warn_two_voters(c, t, list);
    } else if (voters > 2 && voters % 2 == 0 && !passing) {
        status_warn(list, WARNING_EVEN_VOTERS,
                    "%u voters: an odd number tolerates as many failures with one host fewer",
                    voters);
    }
    uint64_t zone = t->joining == 0 ? tolerance_decisive_zone(t) : 0;
    if (zone != 0) {
        json_t *warning = warning_add(
            list, (struct warning){.code = WARNING_ZONE_HAS_MAJORITY},
            "zone %s has %u of the %u votes, so changes are refused if it fails",
            t->hosts[__builtin_ctzll(zone)].zone, host_set_size(zone & t->voters), voters);
        warning_hosts_set(warning, t, all_hosts(t) & ~zone & ~t->voters & ~t->up);
    }
}

static void warn_settings(struct cluster *c, const struct tolerance *t, json_t *list)
{
    unsigned hosts = host_set_size(t->image_hosts & ~t->leaving);
    char text[COUNT_TEXT];
    (void)str_count(text, hosts, "image host");
    if (hosts < t->replicas && !setup_is_complete_pair(c, t)) {
        status_warn(list, WARNING_FEW_IMAGE_HOSTS, "%s for %u wanted replicas%s", text, t->replicas,
                    t->leaving != 0 ? ", without those that are drained" : "");
    } else if (t->replicas == 1 && hosts > 1 && c->o.write_replicas > 1 && c->o.replicas > 1) {
        status_warn(list, WARNING_ONE_REPLICA,
                    "images get one replica, as was set for a single host, but there are %s now",
                    text);
    }
}

void live_tolerance_warnings(struct cluster *c, const struct live_tolerance *o, bool known,
                             json_t *list)
{
    if (known) {
        warn_images(c, &o->t, list);
        warn_service(&o->t, list);
    }
    warn_voters(c, &o->t, list);
    warn_settings(c, &o->t, list);
}
