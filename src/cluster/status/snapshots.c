#include "cluster/status/snapshots.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_map.h"

enum { WORTH_SHARING = 3, SERVERS_MAX = 100000 };

/* The map's values point into this, so that they need no memory. */
static char counts[WORTH_SHARING];

void snapshots_begin(struct snapshots *s, struct meta *meta)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *value = NULL;
    (void)snapshots_end(s, NULL);
    s->counts_servers = meta_view_open(meta, &view) == 0 &&
                        meta_setting_get(view, SHARING_SETTING, &value) == TSR_ENOENT;
}

static void count_server(struct snapshots *s, const struct meta_text *record)
{
    static const char *const members[] = {"owner", "props", NULL};
    char key[256];
    if (memmem(record->text, record->size, IMAGE_FORM_SERVER, strlen(IMAGE_FORM_SERVER)) == NULL) {
        return;
    }
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    const char *server = json_str_or(json_obj(image, "props"), IMAGE_FORM_SERVER, "");
    (void)snprintf(key, sizeof(key), "%.100s %.100s", json_str_or(image, "owner", ""), server);
    const char *seen = map_get(&s->servers, key, strlen(key));
    size_t before = seen != NULL ? (size_t)(seen - counts) + 1 : 0;
    if (server[0] == '\0' || (seen == NULL && s->servers.count == SERVERS_MAX)) {
        return;
    }
    s->sums.could_share = before + 1 == WORTH_SHARING;
    s->counts_servers = !s->sums.could_share;
    (void)map_put(&s->servers, key, strlen(key), &counts[before]);
}

static void add_alone(struct snapshots *s, const struct image_data *image)
{
    s->sums.count++;
    s->sums.alone_bytes += image_data_space(image, SPACE_EITHER).measured.n;
}

void snapshots_add(struct snapshots *s, const struct meta_text *record,
                   const struct image_data *image)
{
    if (image->series[0] != '\0') {
        series_add(&s->series, image);
        add_alone(s, image);
    } else if (s->counts_servers && image->deleted_us == 0) {
        count_server(s, record);
    }
}

/* The plain image with which the series began belongs to it, too, as long as it exists. */
static void add_series(struct snapshots *s, struct meta_view *view, const char *id,
                       const struct series *series)
{
    struct meta_text record;
    struct image_data first;
    int64_t bytes = series_bytes(series);
    if (soft_delete_any_text(view, id, &record) == 0 && image_data_decode(&record, &first) == 0 &&
        first.has_manifest && first.series[0] == '\0') {
        int64_t alone = image_data_space(&first, SPACE_EITHER).measured.n;
        add_alone(s, &first);
        bytes = alone + series->added > bytes ? alone + series->added : bytes;
    }
    s->sums.bytes += bytes;
}

struct snapshot_sums snapshots_end(struct snapshots *s, struct meta *meta)
{
    meta_view_auto_t *view = NULL;
    const void *key;
    size_t size;
    void *series;
    bool reads = meta != NULL && s->series.by_id.count > 0 && meta_view_open(meta, &view) == 0;
    for (size_t at = 0; reads && map_next(&s->series.by_id, &at, &key, &size, &series);) {
        char id[64];
        (void)snprintf(id, sizeof(id), "%.*s", (int)size, (const char *)key);
        add_series(s, view, id, series);
    }
    struct snapshot_sums sums = reads ? s->sums : (struct snapshot_sums){0};
    sums.could_share = s->sums.could_share;
    series_clear(&s->series);
    map_free(&s->servers);
    *s = (struct snapshots){0};
    return sums;
}
