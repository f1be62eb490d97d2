/* The release after this one deletes this file, because 1.1.0 may not run beside that. */
#include "tessera/cluster/previous_release.h"

#include "cluster/internal.h"
#include "tessera/base/assert.h"

void previous_release_complete_report(json_t *report)
{
    /* clang-format off */
    static const char *const flags[] = {
        "address_ranks", "address_reclaims", "caches", "certificates", "chunk_digests",
        "closed_keys", "confirms", "disk_formats", "fences_late", "formats", "hands_over",
        "id_chosen", "image_replicas", "import_stops", "installed_cert", "ledger", "links",
        "lists_transfers", "maps", "metadef_entries", "mirrors", "missing_chunks", "origins",
        "owner_messages", "packs", "provisional_formats", "reasons", "refusals", "requeue",
        "shares", "skips", "soft_delete", "staged_archives", "stored_settings", "streams",
        "survives", "survivor_record", "verified_drops"};
    /* clang-format on */
    for (size_t i = 0; i < array_len(flags); i++) {
        json_set_bool(report, flags[i], true);
    }
}

void previous_release_complete_cache_report(json_t *cache_report)
{
    json_set_bool(cache_report, "maps", true);
}

void previous_release_complete_join(json_t *request)
{
    json_set_bool(request, "generations", true);
    json_set_bool(request, "stored_settings", true);
}

void previous_release_rename_secret(json_t *message)
{
    static const char *const names[] = {"pass", "forked_secret"};
    for (size_t i = 0; i < array_len(names); i++) {
        if (json_str(message, names[i]) != NULL) {
            (void)json_object_set(message, "secret", json_object_get(message, names[i]));
        }
    }
}

void previous_release_op_check_links(struct cluster_op *op)
{
    op_done(op, 0, json_object(), NULL);
}
