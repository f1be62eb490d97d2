#include "tessera/identity/backup.h"

#include "identity/internal.h"
#include "tessera/base/id.h"
#include "tessera/base/version.h"
#include "tessera/meta/backup.h"
#include "tessera/meta/settings.h"

static json_t *file_settings(struct meta *meta, const struct config *cfg)
{
    json_t *summary = settings_summary(cfg), *value;
    const char *name;
    void *next;
    json_object_foreach_safe(summary, next, name, value)
    {
        if (settings_is_stored(meta, name)) {
            (void)json_object_del(summary, name);
        }
    }
    return summary;
}

int identity_backup(struct identity *id, const struct config *cfg, struct backup_making making,
                    struct fs *fs, struct fs_file *file, int64_t *size_out)
{
    char key[65];
    json_auto_t *header =
        json_pack("{s:I,s:s,s:b,s:b}", "made_at", (json_int_t)making.made_at_us, "version",
                  tsr_version, "secrets", making.secrets, "stale", making.stale);
    if (header == NULL) {
        return TSR_ENOMEM;
    }
    if (cfg != NULL) {
        (void)json_object_set_new(header, "file_settings", file_settings(id->meta, cfg));
    }
    if (making.time_in_doubt) {
        (void)json_set_bool(header, "time_in_doubt", true);
    }
    if (making.secrets) {
        hex_encode(id->cluster_key, sizeof(id->cluster_key), key);
        (void)json_set_str(header, "cluster_key", key);
    }
    return meta_backup_write(id->meta, header, making.secrets, fs, file, size_out);
}
