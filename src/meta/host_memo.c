#include "tessera/meta/host_memo.h"

#include <string.h>

#include "meta/view.h"

static int read_texts(struct meta_view *v, struct buf *texts)
{
    struct kv_cursor *cursor;
    struct kv_val key = {0}, value;
    struct meta_text record;
    int rv = kv_cursor_open(v->meta->kv, v->txn, DB_HOST, &cursor);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_move(v->meta->kv, cursor, KV_FIRST, &key, &value);
    while (rv == 0) {
        rv = record_decode(key, value, &record.text, &record.size) != 0
                 ? meta_report_damage(v->meta, DB_HOST)
                 : buf_append(texts, record.text, record.size);
        if (rv == 0) {
            rv = kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value);
        }
    }
    kv_cursor_close(v->meta->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

static bool remembers(const struct host_memo *memo, const struct buf *texts)
{
    return memo->list != NULL && memo->texts.size == texts->size &&
           (texts->size == 0 || memcmp(memo->texts.data, texts->data, texts->size) == 0);
}

int host_memo_read(struct host_memo *memo, struct meta_view *view, json_t **out)
{
    struct host_memo fresh = {0};
    int rv = read_texts(view, &fresh.texts);
    if (rv == 0 && !remembers(memo, &fresh.texts)) {
        rv = meta_host_list(view, &fresh.list);
        if (rv == 0) {
            host_memo_free(memo);
            *memo = fresh;
            fresh = (struct host_memo){0};
        }
    }
    host_memo_free(&fresh);
    *out = rv == 0 ? json_incref(memo->list) : NULL;
    return rv;
}

void host_memo_free(struct host_memo *memo)
{
    buf_free(&memo->texts);
    json_decref(memo->list);
    memo->list = NULL;
}
