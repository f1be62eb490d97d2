/* Clients' uploads and downloads. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "copies.h"
#include "descriptors.h"

/* --- uploads -------------------------------------------------------------------------------- */

static void upload_more(struct run *r);

static void upload_finished(void *arg, int status, json_t *result, const struct err *err)
{
    struct run *r = arg;
    (void)result;
    r->upload = NULL;
    if (!run_end(r)) {
        return;
    }
    r->c->status = status;
    if (status == 0) {
        check_upload(r->h, client_image(r->c), r->began_ms);
        client_decided(r->c, OUTCOME_OK);
    } else if (status == TSR_EGONE || status == TSR_ENOENT || status == TSR_ENOSPC) {
        client_end(r->c, err_name(status));
    } else {
        world_note(r->c->w, "client %u upload: %s (%s)", r->c->n, err->msg, err_name(status));
        client_decided(r->c, OUTCOME_MAYBE);
    }
}

static void upload_failed(void *arg, int status, const struct err *err)
{
    struct run *r = arg;
    (void)err;
    r->upload = NULL;
    if (run_end(r)) {
        r->c->status = status;
        client_end(r->c, err_name(status));
    }
}

static void upload_more_task(struct task *task)
{
    upload_more(container_of(task, struct run, task));
}

static void upload_drain(void *arg)
{
    struct run *r = arg;
    if (!r->ended && r->upload != NULL) {
        upload_more(r);
    }
}

static void upload_done_sending(struct run *r)
{
    struct client *c = r->c;
    if (c->op != OP_abandon) {
        image_upload_finish(r->upload, upload_finished, r);
        return;
    }
    image_upload_abort(r->upload);
    r->upload = NULL;
    if (run_end(r)) {
        client_end(c, "given up");
    }
}

static void upload_more(struct run *r)
{
    struct client *c = r->c;
    if (r->ended || r->upload == NULL) {
        return;
    }
    size_t size = content_size(c->content);
    size_t end = c->op == OP_abandon ? size / 2 : size;
    if (r->at >= end) {
        upload_done_sending(r);
        return;
    }
    size_t n = 1 + (size_t)world_below(c->w, 9000);
    n = n < end - r->at ? n : end - r->at;
    size_t from = r->at;
    r->at += n;
    bool more = image_upload_write(r->upload, content_data(c->content) + from, n);
    if (more && r->upload != NULL && !r->ended) { /* the next piece comes from the network */
        r->task.run = upload_more_task;
        loop_post(r->h->worker, &r->task);
    }
}

static void upload_ready(void *arg, int status, json_t *result, const struct err *err)
{
    struct run *r = arg;
    (void)result;
    (void)err;
    if (r->ended) {
        return;
    }
    if (status == 0) {
        r->c->w->images[r->c->image].saving = r->c->content;
        upload_more(r);
        return;
    }
    r->upload = NULL;
    if (!run_end(r)) {
        return;
    }
    r->c->status = status;
    if (status == TSR_ENOENT && r->c->op != OP_abandon) {
        client_decided(r->c, OUTCOME_ABSENT);
    } else {
        client_end(r->c, err_name(status));
    }
}

void client_upload(struct run *r)
{
    int64_t size = (int64_t)content_size(r->c->content);
    struct image_upload_options options = {
        .caller = client_caller(r->c),
        .id = client_image(r->c),
        .content_length = world_below(r->c->w, 2) == 0 ? size : -1,
        .size_header = -1,
        .stage = r->c->op == OP_stage || (r->c->op == OP_abandon && r->c->value % 2 == 0),
        .on_ready = upload_ready,
        .on_drain = upload_drain,
        .on_fail = upload_failed,
        .arg = r,
    };
    r->began_ms = world_ms(r->c->w);
    struct sim_image *image = &r->c->w->images[r->c->image];
    if (options.stage && image->staged_ms == 0) {
        image->staged_ms = r->began_ms;
    }
    copies_offered(r->c->content);
    image_upload_start(r->h->image, &options, &r->upload);
}

/* --- downloads ------------------------------------------------------------------------------ */

static void download_end(struct run *r, int status)
{
    struct client *c = r->c;
    struct sim_event e = {
        .live = true, .fields = SEEN_CONTENT, .content = c->content, .off = c->off};
    image_download_close(r->download);
    r->download = NULL;
    if (!run_end(r)) {
        return;
    }
    if (status != 0) {
        client_end(c, err_name(status));
        return;
    }
    c->w->ops_ok[c->op]++;
    client_record(c, &e, OUTCOME_OK);
    client_end(c, "ok");
}

/* A host verifies a file when it opens it, and cannot know what happens to it afterwards. */
static bool damaged_while_open(const struct run *r, size_t from)
{
    const struct blob *b = content_chunk_at(r->c->content, from);
    return r->unread.file && b != NULL &&
           b->copies[r->h->n].damaged_ms >= descriptors_opened_ms(&r->unread);
}

/* Checks the bytes only now, because they must last as long as the client takes. False: their file
 * cannot be read. */
static bool take_unread(struct run *r)
{
    struct client *c = r->c;
    size_t from = (size_t)r->info.offset + r->at, size = r->unread.size;
    const void *data = descriptors_read(c->w, &r->unread);
    if (data == NULL) {
        return false;
    }
    if (from + size > content_size(c->content) ||
        (memcmp(data, content_data(c->content) + from, size) != 0 &&
         !world_excuse(c->w, EXCUSE_open_file, damaged_while_open(r, from)))) {
        world_fail(c->w, "download of image %u on host %u: wrong bytes at %zu", c->image, r->h->n,
                   from);
    }
    r->at += size;
    r->unread.size = 0;
    return true;
}

/* The host needs its memory. As in api/image/sender.c, what has not left yet is given again. */
static bool give_back(void *arg, size_t *again_out)
{
    struct run *r = arg;
    if (r->unread.size == 0 || r->unread.file) {
        return false;
    }
    *again_out = 1 + (size_t)world_below(r->c->w, r->unread.size);
    r->unread.size -= *again_out;
    r->gave_back = true;
    return take_unread(r);
}

static void download_piece(void *arg, int status, const struct replica_piece *piece);

static void download_goes_on(struct timer *timer)
{
    struct run *r = container_of(timer, struct run, timer);
    if (take_unread(r)) {
        image_download_next(r->download, download_piece, r);
    } else {
        download_end(r, TSR_EIO);
    }
}

static void download_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct run *r = arg;
    struct client *c = r->c;
    if (r->ended) {
        return;
    }
    if (status != 0) {
        download_end(r, status);
        return;
    }
    if (piece->size == 0) {
        if ((int64_t)r->at != r->info.length) {
            world_fail(c->w, "download of image %u on host %u ends well after %zu of %lld bytes",
                       c->image, r->h->n, r->at, (long long)r->info.length);
        }
        download_end(r, 0);
        return;
    }
    c->w->file_pieces += piece->file;
    c->w->moves_to_file += piece->file && r->gave_back;
    r->gave_back = false;
    r->unread = *piece;
    if (c->op == OP_slow_read && !c->w->closing) { /* meanwhile its replicas may move or go */
        timer_init(&r->timer, r->h->worker, download_goes_on);
        timer_start(&r->timer, world_below(c->w, world_below(c->w, 8) == 0 ? 4000 : 400));
    } else {
        download_goes_on(&r->timer);
    }
}

static void download_open(void *arg, int status, const struct image_download_info *info,
                          const struct err *err)
{
    struct run *r = arg;
    (void)err;
    if (r->ended) {
        return;
    }
    if (status != 0) {
        download_end(r, status);
        return;
    }
    if (info->empty != (r->c->content == 0)) {
        world_fail(r->c->w, "download of image %u: empty is %d, content %u", r->c->image,
                   info->empty, r->c->content);
    }
    if (info->empty) {
        download_end(r, 0);
        return;
    }
    r->info = *info;
    image_download_on_wanted(r->download, give_back, r);
    image_download_next(r->download, download_piece, r);
}

void client_download(struct run *r, struct meta_view *view)
{
    struct client *c = r->c;
    struct sim_event e = {0};
    struct err err = {0};
    json_t *image = NULL;
    char range[64];
    int rv = image_find(view, sim_caller(), client_image(c), ACT_DOWNLOAD, &image, &err);
    if (rv != 0) {
        if (run_end(r) && rv == TSR_ENOENT) {
            client_record(c, &e, OUTCOME_OK);
        }
        client_end(c, err_name(rv));
        return;
    }
    client_see_content(c->w, image, &e);
    c->content = e.content;
    c->off = e.off;
    bool without_tls = world_below(c->w, 4) == 0; /* such a connection prefers files */
    bool part = c->content != 0 && world_below(c->w, 3) == 0;
    if (part) {
        size_t size = content_size(c->content), from = (size_t)world_below(c->w, size);
        (void)snprintf(range, sizeof(range), "bytes=%zu-%zu", from,
                       from + (size_t)world_below(c->w, size - from));
    }
    rv = image_download_open(r->h->image, client_caller(r->c), image, part ? range : NULL,
                             without_tls, download_open, r, &r->download);
    json_decref(image);
    if (rv != 0 && run_end(r)) {
        client_end(c, err_name(rv));
    }
}
