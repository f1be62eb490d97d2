/* What others see of an image while a cache sends its data as a stream. */
#include "site.h"

#include "tessera/cluster.h"
#include "tessera/image/stream.h"

struct sender {
    char image[40];
    struct image_stream stream;
};

static int outcome(struct answer *a)
{
    int rv = world_wait(&s.w, a);
    json_decref(a->result);
    return rv;
}

static void begin(struct sender *sender)
{
    static const char grant[] = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
    const struct image_upload_options put = {
        .caller = &s.w.owner, .content_length = -1, .size_header = -1};
    struct answer a = {0};
    world_create(&s.w,
                 "{\"name\":\"streamed\",\"disk_format\":\"raw\",\"container_format\":\"bare\"}",
                 sender->image);
    cluster_load_streams_set(s.w.load, HOSTS_KNOW);
    check_ok(image_stream_init(&sender->stream, sender->image, grant, NULL));
    image_stream_begin(&s.ctx[2], &sender->stream, &put, answer_cb, &a);
    check_ok(outcome(&a));
}

/* "NAME:STATUS " for each image that passes the filters, which are NULL or those of the status. */
static const char *listed(const char *filter, const char *second)
{
    static char text[256];
    const struct image_param params[] = {
        {"sort", "name:asc"}, {"status", filter}, {"status", second}};
    size_t count = filter == NULL ? 1 : second == NULL ? 2 : 3, size = 0;
    struct meta_view *view;
    json_auto_t *page = NULL;
    struct err err = {0};
    check_ok(meta_view_open(s.w.meta, &view));
    check_ok(image_list(view, &s.w.owner, params, count, 25, 25, &page, &err));
    meta_view_close(view);
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(json_arr(page, "images")); i++) {
        const json_t *image = json_array_get(json_arr(page, "images"), i);
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%s:%s ",
                                 json_str_or(image, "name", "pieces"), json_str(image, "status"));
    }
    return text;
}

static void lists_show_and_filter_it_as_saving(void **state)
{
    (void)state;
    struct sender sender;
    struct upload_ids u = {0};
    struct answer a = {0};
    char other[40];
    world_create(&s.w, "{\"name\":\"empty\"}", other);
    start(&u, PIECE);
    begin(&sender);
    check_str(listed(NULL, NULL), "pieces:queued empty:queued streamed:saving ");
    check_str(listed("in:saving,queued", NULL), "pieces:queued empty:queued streamed:saving ");
    check_str(listed("saving", NULL), "streamed:saving ");
    check_str(listed("in:active,saving", NULL), "streamed:saving ");
    check_str(listed("queued", NULL), "pieces:queued empty:queued ");
    check_str(listed("queued", "saving"), "");
    check_str(listed("active", NULL), "");
    image_stream_end(&s.ctx[1], &sender.stream, false, answer_cb, &a);
    check_ok(outcome(&a));
    check_str(listed("queued", NULL), "pieces:queued empty:queued streamed:queued ");
    check_str(listed("saving", NULL), "");
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, site_open, site_close)

TEST_MAIN(CASE(lists_show_and_filter_it_as_saving))
