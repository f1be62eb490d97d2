/* Notifications on their way to a receiver, which is a server of this test. The thread that posts
 * them is played, so that time is virtual. */
#include "world.h"

#include <stdatomic.h>

#include "image/webhook/headers.h"
#include "image/webhook/download_meter.h"
#include "image/webhook/notice.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/http.h"
#include "tessera/image/webhook.h"
#include "tessera/meta/directory.h"
#include "tessera/sys/digest_pool.h"
#include "tessera/sys/loop.h"

/* --- the receiver ----------------------------------------------------------------------------- */

enum { GOT_MAX = 32 };

static struct {
    struct loop *loop;
    struct http_server *server;
    struct task stop;
    char url[64];
    struct {
        char event[64], signature[100], body[2000];
        size_t size;
    } got[GOT_MAX];
    atomic_uint count;
    atomic_int status;    /* what it answers */
    atomic_bool by_turns; /* it takes one, and fails at the next */
} hook;

static void received(struct http_req *req, int status, const char *data, size_t size)
{
    unsigned n = atomic_load(&hook.count);
    const char *event = http_header(req, "X-Tessera-Event"),
               *signature = http_header(req, "X-Tessera-Signature");
    check(status == 0 && n < GOT_MAX && size < sizeof(hook.got[0].body));
    (void)snprintf(hook.got[n].event, sizeof(hook.got[n].event), "%s", event != NULL ? event : "");
    (void)snprintf(hook.got[n].signature, sizeof(hook.got[n].signature), "%s",
                   signature != NULL ? signature : "");
    memcpy(hook.got[n].body, data, size);
    hook.got[n].size = size;
    atomic_store(&hook.count, n + 1);
    http_reply(req, atomic_load(&hook.by_turns) && n % 2 == 1 ? 503 : atomic_load(&hook.status),
               NULL, NULL, 0);
}

static void asked(void *arg, struct http_req *req)
{
    (void)arg;
    http_body_collect(req, 1 << 20, received);
}

static void hook_closed(void *arg)
{
    (void)arg;
    uv_loop_stop(hook.loop);
}

static void hook_stop(struct task *task)
{
    (void)task;
    http_server_close(hook.server, 0, hook_closed, NULL);
}

/* --- the thread that posts -------------------------------------------------------------------- */

static struct world w;

int thread_pool_new(const char *name, unsigned threads, struct pool **out)
{
    (void)name, (void)threads;
    *out = &w.c.v.pools[1].base;
    return 0;
}

/* The imports of image/ refer to these. */
int thread_pool_new_background(const char *name, unsigned threads, struct pool **out)
{
    return thread_pool_new(name, threads, out);
}

struct pool *thread_pool_lane(struct pool *pool, const char *name)
{
    (void)name;
    return pool;
}

struct pool *pool_lane_for_reads(struct pool *of, unsigned number)
{
    (void)number;
    return of;
}

unsigned pool_thread_count(struct pool *of)
{
    (void)of;
    return 1;
}

struct pool *pool_for_chunk_digests(struct pool *pool)
{
    return pool;
}

void thread_pool_free(struct pool *pool)
{
    check(pool == &w.c.v.pools[1].base);
}

/* --- the host --------------------------------------------------------------------------------- */

static struct webhook *webhook;
static struct webhook_options options;
static bool leading;

static bool leads(void *arg)
{
    return *(bool *)arg;
}

static size_t stored(void)
{
    struct meta_view *view;
    json_t *list = NULL;
    check_ok(meta_view_open(w.meta, &view));
    check_ok(meta_dir_list(view, DIR_NOTICE, "", "", 100, &list));
    meta_view_close(view);
    size_t count = json_array_size(list);
    json_decref(list);
    return count;
}

static void change(const char *name)
{
    char id[40], text[64];
    (void)snprintf(text, sizeof(text), "{\"name\":\"%s\"}", name);
    world_create(&w, text, id);
}

/* The n-th request is about the image of that name. */
static void is_about(unsigned n, const char *name)
{
    check(n < atomic_load(&hook.count));
    json_t *body = json_parse(hook.got[n].body, hook.got[n].size);
    check_str(json_str(json_obj(body, "payload"), "name"), name);
    check_str(json_str(body, "event_type"), "image.create");
    check_str(json_str(body, "publisher_id"), "h1");
    check_str(hook.got[n].event, "image.create");
    json_decref(body);
}

static int open_hook(void **state)
{
    struct err err = {0};
    unsigned port = 0;
    (void)state;
    check_ok(uv_loop_create("hook", &hook.loop));
    check_ok(http_server_new(hook.loop, NULL, asked, NULL, &hook.server));
    check_ok(http_server_listen(hook.server, "127.0.0.1:0", NULL, &port, &err));
    check_ok(uv_loop_start_thread(hook.loop));
    (void)snprintf(hook.url, sizeof(hook.url), "http://127.0.0.1:%u/hook", port);
    return 0;
}

static int close_hook(void **state)
{
    (void)state;
    hook.stop.run = hook_stop;
    loop_post(hook.loop, &hook.stop);
    uv_loop_join(hook.loop);
    uv_loop_free(hook.loop);
    return 0;
}

static int begin(void **state)
{
    (void)state;
    world_open(&w);
    leading = true;
    atomic_store(&hook.count, 0);
    atomic_store(&hook.status, 204);
    atomic_store(&hook.by_turns, false);
    options = (struct webhook_options){.loop = &w.c.v.loop,
                                       .meta = w.meta,
                                       .url = hook.url,
                                       .secret_file = "",
                                       .token_file = "",
                                       .ca_file = "",
                                       .publisher = "h1",
                                       .keep_ms = 3600 * 1000,
                                       .leads = leads,
                                       .arg = &leading};
    return webhook_new(&options, &webhook);
}

static int begin_fast(void **state)
{
    world_fast = true;
    int rv = begin(state);
    world_fast = false;
    return rv;
}

static void set_true(void *arg)
{
    *(bool *)arg = true;
}

static void stop(void)
{
    bool closed = false;
    webhook_close(webhook, set_true, &closed);
    check(!closed);
    virtual_until(&w.c.v, &closed);
}

static int end(void **state)
{
    (void)state;
    stop();
    world_close(&w);
    return 0;
}

/* --- the tests -------------------------------------------------------------------------------- */

static void each_change_is_told_once_and_in_order(void **state)
{
    (void)state;
    change("a");
    change("b");
    virtual_sleep(&w.c.v, 1100);
    change("c");
    virtual_sleep(&w.c.v, 10000);
    check_int(atomic_load(&hook.count), 3);
    is_about(0, "a");
    is_about(1, "b");
    is_about(2, "c");
    check_int(stored(), 0);
    check_str(hook.got[0].signature, "");
}

static void what_is_refused_keeps_its_place(void **state)
{
    (void)state;
    atomic_store(&hook.status, 500);
    change("a");
    change("b");
    virtual_sleep(&w.c.v, 20000); /* tried after 1, 1, 2, 4 and 8 seconds */
    check_int(atomic_load(&hook.count), 5);
    for (unsigned n = 0; n < 5; n++) {
        is_about(n, "a");
    }
    check_int(stored(), 2);
    atomic_store(&hook.status, 200);
    virtual_sleep(&w.c.v, 16000);
    check_int(atomic_load(&hook.count), 7);
    is_about(5, "a");
    is_about(6, "b");
    check_int(stored(), 0);
    atomic_store(&hook.status, 300); /* the next trouble begins with a second again */
    change("c");
    virtual_sleep(&w.c.v, 2500);
    check_int(atomic_load(&hook.count), 9);
}

/* Each pause is that after a first failure, as something was taken in between. */
static void a_receiver_that_fails_now_and_then_gets_all_of_it_soon(void **state)
{
    (void)state;
    atomic_store(&hook.by_turns, true);
    for (unsigned n = 0; n < 8; n++) {
        change("a");
    }
    virtual_sleep(&w.c.v, 12000);
    check_int(stored(), 0);
    check_int(atomic_load(&hook.count), 15);
}

static void a_receiver_that_fails_for_a_minute_is_reported(void **state)
{
    (void)state;
    char text[300];
    change("a");
    virtual_sleep(&w.c.v, 100000);
    check(!webhook_trouble(webhook, text, sizeof(text)));
    atomic_store(&hook.status, 302);
    change("b");
    change("c");
    virtual_sleep(&w.c.v, 59000);
    check(!webhook_trouble(webhook, text, sizeof(text)));
    virtual_sleep(&w.c.v, 3000);
    check(webhook_trouble(webhook, text, sizeof(text)));
    check_str(text, "webhook_url accepts no messages: the receiver answers HTTP 302. Waiting: 2");
    leading = false; /* the next leader finds out by itself */
    virtual_sleep(&w.c.v, 1100);
    check(!webhook_trouble(webhook, text, sizeof(text)));
    leading = true;
    virtual_sleep(&w.c.v, 100000);
    check(webhook_trouble(webhook, text, sizeof(text)));
    atomic_store(&hook.status, 200);
    virtual_sleep(&w.c.v, 130000);
    check(!webhook_trouble(webhook, text, sizeof(text)));
    check_int(stored(), 0);
}

static void only_the_leader_sends(void **state)
{
    (void)state;
    leading = false;
    change("a");
    virtual_sleep(&w.c.v, 10000);
    check_int(atomic_load(&hook.count), 0);
    leading = true;
    virtual_sleep(&w.c.v, 1100);
    check_int(atomic_load(&hook.count), 1);
}

/* The pauses grow to five minutes, and are those of one time of leading. */
static void who_leads_again_tries_at_once(void **state)
{
    (void)state;
    atomic_store(&hook.status, 500);
    change("a");
    virtual_sleep(&w.c.v, 1000 * 1000);
    leading = false;
    virtual_sleep(&w.c.v, 1100);
    atomic_store(&hook.status, 200);
    leading = true;
    virtual_sleep(&w.c.v, 1100);
    check_int(stored(), 0);
}

static void what_nobody_takes_is_given_up_after_its_time(void **state)
{
    (void)state;
    atomic_store(&hook.status, 500);
    change("a");
    virtual_sleep(&w.c.v, 3500 * 1000);
    check_int(stored(), 1);
    char text[300];
    check(webhook_trouble(webhook, text, sizeof(text)));
    virtual_sleep(&w.c.v, 500 * 1000);
    check_int(stored(), 0);
    check(!webhook_trouble(webhook, text, sizeof(text)));
}

/* The cluster was off for long, or the clock jumped: the receiver is not to blame. */
static void what_was_never_offered_is_not_given_up(void **state)
{
    (void)state;
    leading = false;
    change("a");
    virtual_sleep(&w.c.v, 5000 * 1000);
    leading = true;
    virtual_sleep(&w.c.v, 2000);
    check_int(atomic_load(&hook.count), 1);
    is_about(0, "a");
}

static size_t stored_in_all(void)
{
    struct meta_view *view;
    size_t count = 0;
    check_ok(meta_view_open(w.meta, &view));
    check_ok(meta_dir_count(view, DIR_NOTICE, SIZE_MAX, &count));
    meta_view_close(view);
    return count;
}

static void store_notices(unsigned from, unsigned count)
{
    json_t *commands = json_array();
    for (unsigned n = from; n < from + count; n++) {
        char id[40];
        (void)snprintf(id, sizeof(id), "%016u", n);
        json_array_append_new(commands,
                              json_pack("{s:s, s:s, s:s, s:{s:s, s:I, s:{}}}", "op", "dir.put",
                                        "kind", "notice", "id", id, "value", "type", "t", "at",
                                        (json_int_t)loop_wall_us(w.ctx.loop), "payload"));
    }
    json_t *batch = json_pack("{s:s, s:o}", "op", "batch", "commands", commands);
    char *text = json_text(batch, NULL);
    world_submit(&w, text);
    free(text);
    json_decref(batch);
}

/* While nobody takes them, the oldest go when there are more than 100,000. */
static void no_more_than_a_hundred_thousand_are_kept(void **state)
{
    (void)state;
    enum { MOST = 100000, STEP = 2000 };
    if (test_stride() > 1) {
        skip(); /* so many take too long with a sanitizer */
    }
    atomic_store(&hook.status, 500);
    for (unsigned n = 0; n < MOST; n += STEP) {
        store_notices(n, STEP);
    }
    virtual_sleep(&w.c.v, 200 * 1000);
    check_int(stored_in_all(), MOST);
    store_notices(MOST, 120);
    virtual_sleep(&w.c.v, 300 * 1000);
    check_int(stored_in_all(), MOST);
}

static void a_secret_signs_the_body(void **state)
{
    (void)state;
    static const char secret[] = "s3cret";
    const char *path = test_path(test_dir(), "secret");
    char want[100] = "sha256=";
    uint8_t sum[32];
    FILE *file = fopen(path, "w");
    check(file != NULL && fprintf(file, "%s\n", secret) > 0 && fclose(file) == 0);
    stop();
    options.secret_file = path;
    check_ok(webhook_new(&options, &webhook));
    change("a");
    virtual_sleep(&w.c.v, 1100);
    check_int(atomic_load(&hook.count), 1);
    hmac_sha256(secret, strlen(secret), hook.got[0].body, hook.got[0].size, sum);
    hex_encode(sum, sizeof(sum), want + strlen(want));
    check_str(hook.got[0].signature, want);
    check(remove(path) == 0); /* without it nothing is sent */
    change("b");
    virtual_sleep(&w.c.v, 5000);
    check_int(atomic_load(&hook.count), 1);
    check_int(stored(), 1);
}

static const char *file_with(const char *text)
{
    const char *path = test_path(test_dir(), "text");
    FILE *file = fopen(path, "w");
    check(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
    return path;
}

/* @want NULL: the files of the options are refused. */
static void check_last_header(const char *want)
{
    static const struct webhook_message message = {.id = "msg_p5jXN8AQM9LWM0D4loKWxJek",
                                                   .type = "t",
                                                   .body = "{\"test\": 2432232314}",
                                                   .sent_s = 1614265330};
    struct webhook_headers headers = {0};
    struct err err = {0};
    int rv = webhook_headers_make(&options, &message, &headers, &err);
    check_str(rv == 0 ? headers.lines[headers.count - 1] : NULL, want);
    check(rv == 0 || err.msg[0] != '\0');
    webhook_headers_free(&headers);
}

static void the_signature_is_that_of_the_standards_example(void **state)
{
    (void)state;
    options.secret_file = file_with("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\n");
    check_last_header("webhook-signature: v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
}

static void a_token_is_one_word(void **state)
{
    (void)state;
    static const char *const good[] = {"t0=", " t0=\t\r\n", "\xef\xbb\xbft0=\nmore"};
    static const char *const bad[] = {"", "\nt0", "Bearer t0", "t\xc3\xb6", "\xff\xfet"};
    for (size_t i = 0; i < array_len(good); i++) {
        options.token_file = file_with(good[i]);
        check_last_header("Authorization: Bearer t0=");
    }
    for (size_t i = 0; i < array_len(bad); i++) {
        options.token_file = file_with(bad[i]);
        check_last_header(NULL);
    }
}

static void a_failure_that_came_too_late_is_not_told(void **state)
{
    (void)state;
    world_submit(&w, "{\"op\":\"dir.put\",\"kind\":\"task\",\"id\":\"t\",\"value\":{\"status\":"
                     "\"success\",\"message\":\"\"}}");
    world_submit(&w, "{\"op\":\"dir.put\",\"kind\":\"notice\",\"id\":\"0\",\"value\":{\"type\":"
                     "\"task.failure\",\"payload\":{\"id\":\"t\",\"message\":\"canceled\"}}}");
    change("a");
    virtual_sleep(&w.c.v, 3000);
    check_int(atomic_load(&hook.count), 1);
    is_about(0, "a");
    check_int(stored(), 0);
}

static void downloads_count_exactly_in_few_notices(void **state)
{
    (void)state;
    enum { ROUNDS = 10, IMAGES = 4 };
    int64_t bytes[IMAGES] = {0};
    struct meta_view *view;
    json_t *list = NULL;
    leading = false;
    for (unsigned n = 1; n <= ROUNDS * 500; n++) {
        uint16_t random[3];
        loop_random(w.ctx.loop, random, sizeof(random));
        json_t *subject = json_pack("{s:i}", "image_id", random[0] % IMAGES);
        download_meter_add(webhook_meter(webhook), subject, random[1], random[2] % 2 == 0);
        bytes[random[0] % IMAGES] += random[1];
        json_decref(subject);
        if (n % 500 == 100) {
            virtual_sleep(&w.c.v, random[2] % 1000);
        }
    }
    stop();
    check_ok(webhook_new(&options, &webhook));
    check_ok(meta_view_open(w.meta, &view));
    check_ok(meta_dir_list(view, DIR_NOTICE, "", "", 1000, &list));
    meta_view_close(view);
    check(json_array_size(list) <= (ROUNDS + 1) * (50 + 2 * IMAGES));
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *payload = json_obj(json_array_get(list, i), "payload");
        bytes[json_int(payload, "image_id", 0)] -= json_int(payload, "bytes_sent", 0);
    }
    for (size_t i = 0; i < IMAGES; i++) {
        check_int(bytes[i], 0);
    }
    json_decref(list);
}

#define with(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        with(each_change_is_told_once_and_in_order),
        cmocka_unit_test_setup_teardown(each_change_is_told_once_and_in_order, begin_fast, end),
        with(what_is_refused_keeps_its_place),
        with(a_receiver_that_fails_now_and_then_gets_all_of_it_soon),
        with(a_receiver_that_fails_for_a_minute_is_reported),
        with(only_the_leader_sends),
        with(who_leads_again_tries_at_once),
        with(what_nobody_takes_is_given_up_after_its_time),
        with(what_was_never_offered_is_not_given_up),
        with(no_more_than_a_hundred_thousand_are_kept),
        with(a_secret_signs_the_body),
        with(the_signature_is_that_of_the_standards_example),
        with(a_token_is_one_word),
        with(a_failure_that_came_too_late_is_not_told),
        with(downloads_count_exactly_in_few_notices),
    };
    return cmocka_run_group_tests(tests, open_hook, close_hook);
}
