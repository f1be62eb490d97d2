#include "tessera/base/metric_family.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/metric.h"
#include "tessera/base/request_time.h"
#include "tessera/base/str.h"

#define TYPE_GAUGE "gauge"
#define TYPE_COUNTER "counter"
#define TYPE_MILLISECONDS "counter"

#define KIND(kind) " kind=" #kind
#define PLAIN(name, kind, help) {"tessera_" #name, TYPE_##kind, "", help},
#define LABELED(name, label, value, help) \
    {"tessera_" #name "_total", TYPE_COUNTER, #label "=" #value, help},

/* First come the metrics that are computed for each scrape, and then the counters of metric.h. */
static const struct family {
    const char *name, *type;
    const char *labels; /* their names, or NAME=VALUE for each of a few fixed values */
    const char *help;   /* NULL: the row only adds labels to the one before it */
} families[] = {
    {"tessera_service", TYPE_GAUGE, "action=login action=download action=upload action=address",
     "Whether clients can do this: 1 yes, 0.5 partly, 0 no"},
    {"tessera_warnings", TYPE_GAUGE, "code severity",
     "Warnings of the cluster, as this host sees it"},
    {"tessera_survives_host_loss", TYPE_GAUGE, "", "1 if any one host can fail now without harm"},
    {"tessera_survives_zone_loss", TYPE_GAUGE, "", "1 if any one zone can fail now without harm"},
    {"tessera_images_unavailable", TYPE_GAUGE, "", "Images that no host serves"},
    {"tessera_images_few_replicas", TYPE_GAUGE, "",
     "Images that lack replicas which no host can make"},
    {"tessera_images_few_zones", TYPE_GAUGE, "", "Images in too few zones"},
    {"tessera_capacity_bytes", TYPE_GAUGE, "",
     "The size of the images that the disks can hold with their replicas"},
    {"tessera_capacity_free_bytes", TYPE_GAUGE, "", "The part of the capacity that is left"},
    {"tessera_deleted_images", TYPE_GAUGE, "", "Deleted images that can still be undeleted"},
    {"tessera_deleted_images_bytes", TYPE_GAUGE, "",
     "The size of the deleted images that can still be undeleted"},
    {"tessera_disk_usable", TYPE_GAUGE, "path", "1 if the disk can be read and written"},
    {"tessera_disk_draining", TYPE_GAUGE, "path", "1 if the disk is being drained, or is drained"},
    {"tessera_disk_size_bytes", TYPE_GAUGE, "path", "Size of the disk's file system"},
    {"tessera_disk_free_bytes", TYPE_GAUGE, "path", "Free space of the disk's file system"},
    {"tessera_disk_trash_bytes", TYPE_GAUGE, "path", "Trash on the disk, which counts as free"},
    {"tessera_disk_chunks", TYPE_GAUGE, "path", "Chunks on the disk"},
    {"tessera_disk_errors_total", TYPE_COUNTER, "path", "Operations that failed on the disk"},
    {"tessera_disk_scrub_percent", TYPE_GAUGE, "path", "Progress of the present scrub"},
    {"tessera_run_age_seconds", TYPE_GAUGE, "kind run subject",
     "Time since the last good run began"},
    {"tessera_run_failed", TYPE_GAUGE, "kind run subject", "1 if the last run has failed"},
    {"tessera_run_overdue", TYPE_GAUGE, "kind run subject", "1 if no run has ended in time"},
    {"tessera_run_fact", TYPE_GAUGE, "kind run subject fact",
     "Numbers that the last run has reported"},
    {"tessera_run_unprotected_images", TYPE_GAUGE, "kind run subject reason",
     "Images that have no current copy"},
    {"tessera_cache_ready", TYPE_GAUGE, "", "1 while an image host takes this cache's reports"},
    {"tessera_cache_troubles", TYPE_GAUGE, "", "Troubles that this cache has"},
    {"tessera_request_duration_seconds", "histogram", REQUEST_KINDS(KIND),
     "Time from the head of a request to the end of its answer"},
    TSR_METRICS(PLAIN) TSR_LABELED_METRICS(LABELED)};

int metric_family_begin(struct buf *out, const char *name)
{
    const struct family *f = families;
    while (strcmp(f->name, name) != 0) {
        f++;
        tsr_assert(f < families + array_len(families));
    }
    (void)buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, f->help, name, f->type);
    return out->failed ? TSR_ENOMEM : 0;
}

/* The metrics of hosts are left out, because their alerts would take a cache for a host. */
bool metric_family_on_caches(const char *text)
{
    static const char *const prefixes[] = {"tessera_cache_",    "tessera_downloads_",
                                           "tessera_requests_", "tessera_connections",
                                           "tessera_client_",   "tessera_peer_"};
    for (size_t i = 0; i < array_len(prefixes); i++) {
        if (str_starts(text, prefixes[i])) {
            return true;
        }
    }
    return false;
}

static const char *served_by(const char *name)
{
    if (!metric_family_on_caches(name)) {
        return "hosts";
    }
    return str_starts(name, "tessera_cache_") ? "caches" : "hosts and caches";
}

int metric_family_list(struct buf *out)
{
    for (size_t i = 0; i < array_len(families); i++) {
        const struct family *f = &families[i];
        if (f->help == NULL) {
            continue;
        }
        (void)buf_printf(out, "%s\t%s\t%s\t%s", f->name, f->type, served_by(f->name), f->labels);
        for (size_t k = i + 1; k < array_len(families) && families[k].help == NULL; k++) {
            (void)buf_printf(out, " %s", families[k].labels);
        }
        (void)buf_printf(out, "\t%s\n", f->help);
    }
    return out->failed ? TSR_ENOMEM : 0;
}
