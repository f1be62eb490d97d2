/* A stored chunk of a mapped image has blocks from all over the disk. A host serves no plain chunk
 * that lacks one of them, so the loss of one file can make most of the image unreadable. A salvage
 * follows the map itself, and loses only the blocks that were in that file. */
#include "tessera/client/extract.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/by_manifest.h"
#include "tessera/client/meter.h"
#include "tessera/client/sink.h"

/* --- stored chunks -------------------------------------------------------------------------- */

static struct by_manifest in_cluster(const struct extract *x)
{
    return (struct by_manifest){
        .link = x->link, .image = json_str_or(x->image, "id", ""), .for_backup = true};
}

/* A cluster answers with the same codes if the image was deleted, or if a proxy reaches no host. So
 * they mean a loss only while it shows the image. Otherwise this replaces @why. */
static bool cluster_lacks_data(const struct extract *x, struct err *why)
{
    char path[128];
    struct site_link patient = *x->link;
    if (why->code != TSR_ENOENT && why->code != TSR_EUNAVAILABLE && why->code != TSR_ECORRUPT) {
        return false;
    }
    patient.impatient = false;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", json_str_or(x->image, "id", ""));
    return site_call(&patient, "GET", path, NULL, NULL, why) == 200;
}

/* Notes a read that has failed either as a loss or as the end of the work, and returns its code. */
static int note_unread(struct extract *x, struct err *why)
{
    bool is_loss =
        x->salvages && (x->files != NULL ? why->code != TSR_ENOMEM : cluster_lacks_data(x, why));
    if (is_loss && x->files == NULL && why->code != TSR_ECORRUPT) {
        /* The cluster's own sentence is about the whole image. */
        (void)err_set(why, why->code, "no host %s an intact copy of those bytes",
                      why->code == TSR_ENOENT ? "has" : "can deliver");
    }
    struct err *first = is_loss ? &x->cause : &x->failure;
    if (first->code == 0) {
        *first = *why;
    }
    x->may_return = x->may_return || why->code == TSR_EUNAVAILABLE;
    return why->code;
}

/* While a host is away, waiting for each of its chunks would take hours. So only the first failure
 * gets the link's patience. Every chunk still has a second chance, once the cluster has answered.
 */
static int fetch_stored(struct extract *x, uint32_t n, void *out, struct err *why)
{
    const struct by_manifest from = in_cluster(x);
    int rv = by_manifest_read(&from, &x->stored, n, 1, out, NULL, why);
    if (rv == 0 || !cluster_lacks_data(x, why)) {
        return rv;
    }
    x->link->impatient = x->link->impatient || rv == TSR_EUNAVAILABLE;
    return by_manifest_read(&from, &x->stored, n, 1, out, NULL, why);
}

static int read_stored(struct extract *x, uint32_t n, void *out)
{
    struct err why = {0};
    if (chunk_id_is_zero(&x->stored.chunks[n])) {
        memset(out, 0, manifest_chunk_size(&x->stored, n));
        return 0;
    }
    int rv = x->files != NULL ? x->files->read_chunk(x->files->arg, &x->stored, n, out, &why)
                              : fetch_stored(x, n, out, &why);
    x->unreadable[n] = rv != 0;
    return rv != 0 ? note_unread(x, &why) : 0;
}

/* Neighbouring chunks mostly have the same sources, so the last few stay in memory. TSR_ENOENT: the
 * chunk cannot be read, for whatever reason. */
static int get_chunk(void *arg, uint32_t n, const void **data_out)
{
    struct extract *x = arg;
    struct extract_chunk *c = x->kept;
    if (x->unreadable[n] || x->failure.code != 0) {
        return TSR_ENOENT;
    }
    for (struct extract_chunk *other = x->kept; other < x->kept + EXTRACT_KEPT; other++) {
        if (other->used > 0 && other->n == n) {
            other->used = ++x->uses;
            *data_out = other->data;
            return 0;
        }
        c = other->used < c->used ? other : c;
    }
    c->data = c->data != NULL ? c->data : tsr_need(malloc(x->stored.chunk_bytes));
    int rv = read_stored(x, n, c->data);
    c->n = n;
    c->used = rv == 0 ? ++x->uses : 0;
    *data_out = c->data;
    return rv == 0 ? 0 : TSR_ENOENT;
}

/* @status is that of a function of the map. */
static void check_map(struct extract *x, int status)
{
    if (status != 0 && status != TSR_ENOENT) {
        (void)err_set(&x->failure, status, "the image's map cannot be used: %s",
                      status == TSR_ENOTSUP ? "a newer version has made it" : err_text(status));
    }
}

static int tell_failure(const struct extract *x, struct err *err)
{
    return x->failure.code != 0 ? err_set(err, x->failure.code, "%s", x->failure.msg) : 0;
}

/* --- opening -------------------------------------------------------------------------------- */

/* @why is the outcome of reading the stored manifest. */
static int open_map(struct extract *x, struct err *why, struct err *err)
{
    const struct map_store store = {&x->stored, get_chunk, x};
    int rv = why->code != 0 ? note_unread(x, why) : 0;
    x->lost = tsr_need(json_array());
    x->unreadable = tsr_need(calloc(x->stored.count + 1, sizeof(bool)));
    if (rv == 0 && x->mapped) {
        rv = image_map_read(&store, &x->map);
        check_map(x, rv);
    }
    x->all_lost = rv != 0;
    return tell_failure(x, err);
}

int extract_open_files(struct extract *x, const struct extract_files *files, struct err *err)
{
    struct err why = {0};
    x->files = files;
    x->mapped = files->mapped;
    (void)files->read_manifest(files->arg, &x->stored, &why);
    return open_map(x, &why, err);
}

/* The API does not show a record's map, but a stored form never has the size of its image. */
int extract_open_cluster(struct extract *x, struct site_link *link, struct err *err)
{
    struct err why = {0};
    struct chunk_id name;
    x->link = link;
    const struct by_manifest from = in_cluster(x);
    (void)by_manifest_fetch(&from, &x->stored, &name, &why);
    x->mapped = x->stored.size != (uint64_t)json_int(x->image, "size", 0);
    return open_map(x, &why, err);
}

void extract_close(struct extract *x)
{
    json_decref(x->lost);
    manifest_free(&x->stored);
    image_map_free(&x->map);
    free(x->unreadable);
    for (size_t i = 0; i < EXTRACT_KEPT; i++) {
        free(x->kept[i].data);
    }
}

/* --- the image's chunks --------------------------------------------------------------------- */

/* Losses come in the order of their offsets. */
static void note_lost(struct extract *x, int64_t offset, int64_t length)
{
    json_t *last = json_array_get(x->lost, json_array_size(x->lost) - 1);
    int64_t last_length = json_int(last, "length", 0);
    x->lost_bytes += length;
    if (last != NULL && json_int(last, "offset", 0) + last_length == offset) {
        (void)json_set_int(last, "length", last_length + length);
        return;
    }
    json_t *range =
        json_pack("{s:I,s:I}", "offset", (json_int_t)offset, "length", (json_int_t)length);
    (void)json_array_append_new(x->lost, tsr_need(range));
}

static int compare_extents(const void *a, const void *b)
{
    const struct map_extent *one = a, *other = b;
    return (one->at > other->at) - (one->at < other->at);
}

/* Copies the extents whose sources can be read. It fails if the chunk's page cannot. */
static int assemble_rest(struct extract *x, uint32_t n, void *out)
{
    const void *chunk = NULL;
    struct map_page page;
    int rv = get_chunk(x, x->map.places[n].chunk, &chunk);
    if (rv != 0 || (rv = image_map_page(&x->map, &x->stored, n, chunk, &page)) != 0) {
        return rv;
    }
    struct map_extent *lost = tsr_need(calloc(page.extent_count + 1, sizeof(*lost)));
    size_t lost_count = 0;
    memset(out, 0, manifest_chunk_size(&x->map.plain, n));
    for (uint32_t i = 0; i < page.group_count; i++) {
        const struct map_group *group = &page.groups[i];
        if (get_chunk(x, x->map.sources[group->source].chunk, &chunk) == 0) {
            image_map_copy(&page, i, chunk, out);
        } else {
            memcpy(lost + lost_count, page.extents + group->first, group->count * sizeof(*lost));
            lost_count += group->count;
        }
    }
    qsort(lost, lost_count, sizeof(*lost), compare_extents);
    for (size_t i = 0; i < lost_count; i++) {
        note_lost(x, (int64_t)n * x->map.plain.chunk_bytes + lost[i].at, lost[i].length);
    }
    free(lost);
    image_map_page_free(&page);
    return 0;
}

/* False: nothing of it can be read. */
static bool read_plain(struct extract *x, uint32_t n, void *out)
{
    const struct map_store store = {&x->stored, get_chunk, x};
    if (!x->mapped) {
        return read_stored(x, n, out) == 0;
    }
    int rv = image_map_assemble(&store, &x->map, n, out);
    if (rv == TSR_ENOENT) {
        rv = assemble_rest(x, n, out);
    }
    check_map(x, rv);
    return rv == 0;
}

/* Returns 0, or the errno of a write. */
static int write_chunks(struct extract *x, int fd, bool is_stream, struct checksum_state *sum)
{
    const struct manifest *plain = x->mapped ? &x->map.plain : &x->stored;
    int64_t size = x->all_lost ? json_int(x->image, "size", 0) : (int64_t)plain->size;
    int64_t step = x->all_lost ? CHUNK_BYTES_MAX : plain->chunk_bytes;
    char_auto_t *chunk = tsr_need(malloc((size_t)step));
    struct sink *sink = tsr_need(sink_open(fd, is_stream ? SINK_STREAM : 0, sum));
    struct meter meter;
    meter_start(&meter, NULL, 0);
    for (int64_t at = 0; at < size; at += step) {
        int64_t length = size - at < step ? size - at : step;
        if (x->all_lost || !read_plain(x, (uint32_t)(at / step), chunk)) {
            memset(chunk, 0, (size_t)length);
            note_lost(x, at, length);
        }
        if (x->failure.code != 0 || sink_add(sink, chunk, (size_t)length) != 0) {
            break;
        }
        meter_set(&meter, at, size);
    }
    int error = sink_close(sink);
    meter_end(&meter);
    if (error == 0 && !is_stream && ftruncate(fd, size) != 0) { /* it may end with a hole */
        return errno;
    }
    return error;
}

int extract_write(struct extract *x, const struct output *to, int fd, struct err *err)
{
    struct checksum_state sum __attribute__((cleanup(checksum_free)));
    int rv = checksum_init(&sum, x->image, err);
    if (rv != 0) {
        return rv;
    }
    int error = write_chunks(x, fd, to->direct, &sum);
    if (error != 0) {
        return err_set(err, TSR_EIO, "the image cannot be written to %.100s: %s", to->path,
                       strerror(error));
    }
    if (x->failure.code == 0 && x->lost_bytes == 0 && checksum_finish(&sum) != 0) {
        return err_set(err, TSR_ECORRUPT, "the data does not have the image's size and checksum");
    }
    return tell_failure(x, err);
}
