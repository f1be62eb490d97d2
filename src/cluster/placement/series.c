#include "cluster/placement/series.h"

#include <stdlib.h>
#include <string.h>

void series_clear(struct series_table *table)
{
    const void *key;
    size_t size;
    void *series;
    for (size_t at = 0; map_next(&table->by_id, &at, &key, &size, &series);) {
        free(series);
    }
    map_free(&table->by_id);
    map_init(&table->by_id);
}

struct series *series_find(const struct series_table *table, const char *id, const char *series)
{
    const char *name = series[0] != '\0' ? series : id;
    return table->by_id.count > 0 ? map_get(&table->by_id, name, strlen(name)) : NULL;
}

void series_add(struct series_table *table, const struct image_data *image)
{
    if (image->series[0] == '\0' || !image->has_manifest) {
        return;
    }
    struct series *s = series_find(table, image->id, image->series);
    if (s == NULL && ((s = calloc(1, sizeof(*s))) == NULL ||
                      map_put(&table->by_id, image->series, strlen(image->series), s) != 0)) {
        free(s);
        return;
    }
    struct space_data data = image_data_space(image, SPACE_EITHER);
    int64_t added = image->added < data.measured.n ? image->added : data.measured.n;
    s->first_old = s->count == 0 ? data.measured.n - added : s->first_old;
    s->largest = s->count == 0 || data.measured.n > s->largest.measured.n ? data : s->largest;
    s->added += added;
    s->count++;
}

int64_t series_bytes(const struct series *s)
{
    int64_t sum = s->first_old + s->added;
    return sum > s->largest.measured.n ? sum : s->largest.measured.n;
}

static int64_t scaled(int64_t bytes, double factor)
{
    return bytes > 0 ? (int64_t)((double)bytes * factor) : bytes;
}

struct space_data series_data(const struct series *s, int64_t bytes)
{
    struct space_data data = s->largest;
    double factor = data.measured.n > 0 ? (double)bytes / (double)data.measured.n : 0;
    data.length.n = scaled(data.length.n, factor);
    data.distinct.n = scaled(data.distinct.n, factor);
    data.measured.n = scaled(data.measured.n, factor);
    return data;
}

struct series_host *series_on(struct series *s, int host)
{
    for (unsigned i = 0; s != NULL && i < s->host_count; i++) {
        if (s->hosts[i].host == host) {
            return &s->hosts[i];
        }
    }
    return NULL;
}

struct series_host *series_stays(struct series *s, int host)
{
    struct series_host *on = series_on(s, host);
    if (on == NULL && s->host_count < SERIES_HOSTS_MAX) {
        on = &s->hosts[s->host_count++];
        *on = (struct series_host){.host = host};
    }
    if (on != NULL) {
        on->images++;
    }
    return on;
}
