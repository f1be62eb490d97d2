/* Imports whose host names no server answers for. Look-ups are played: each keeps its thread until
 * the test lets it go. */
#include "web.h"

enum { THREADS = 8, SHARE = 6, MANY = 10 };

static struct work *looked_up[MANY + 2];
static size_t begun;

static void keep(struct pool *pool, struct work *work)
{
    (void)pool;
    check(begun < array_len(looked_up));
    looked_up[begun++] = work;
}

static size_t no_depth(struct pool *pool)
{
    (void)pool;
    return 0;
}

static const struct pool_ops kept_ops = {.submit = keep, .depth = no_depth};
static struct pool kept = {.ops = &kept_ops};

static void let_go(size_t n)
{
    looked_up[n]->run(looked_up[n]);
    looked_up[n]->done(looked_up[n]);
}

static void begin(const struct caller *caller, struct answer *a)
{
    static const char text[] =
        "{\"method\":{\"name\":\"web-download\",\"uri\":\"http://192.0.2.10/x\"}}";
    json_t *body = json_parse(text, sizeof(text) - 1);
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", id);
    struct image_import_options o = {.caller = caller,
                                     .id = id,
                                     .body = body,
                                     .store_id = "tessera",
                                     .request_id = "r",
                                     .task_type = "api_image_import",
                                     .cb = answer_cb,
                                     .arg = a};
    image_import_start(&w.ctx, &o);
    json_decref(body);
}

static int answer_of(struct answer *a)
{
    virtual_until(&w.c.v, &a->done);
    json_decref(a->result);
    return a->status;
}

static int open_kept(void **state)
{
    int rv = open_all(state);
    w.ctx.resolve_pool = &kept;
    w.ctx.lookups = shares_new((struct share_limits){.units = THREADS, .spare = SHARE_NO_LIMIT});
    return rv;
}

static int close_kept(void **state)
{
    struct shares *lookups = w.ctx.lookups;
    int rv = close_all(state);
    shares_free(lookups);
    return rv;
}

/* Administrators may import into all images, for their own project. */
static void one_project_leaves_lookups_to_others(void **state)
{
    (void)state;
    struct answer many[MANY] = {0}, one = {0};
    struct caller other = w.admin;
    snprintf(other.project_id, sizeof(other.project_id), "elsewhere");
    pages = (struct page[MANY + 1]){{.status = 404}};
    begun = 0;
    for (size_t i = 0; i < MANY; i++) {
        begin(&w.owner, &many[i]);
    }
    virtual_sleep(&w.c.v, 5000);
    check_int(begun, SHARE);
    begin(&other, &one);
    check_int(begun, SHARE + 1);
    let_go(SHARE);
    check_ok(answer_of(&one));
    for (size_t i = 0; i < MANY + 1; i++) {
        if (i != SHARE) {
            check(begun > i);
            let_go(i);
            virtual_sleep(&w.c.v, 2000);
        }
    }
    for (size_t i = 0; i < MANY; i++) {
        check_ok(answer_of(&many[i]));
    }
}

static void those_that_wait_are_answered_when_the_host_stops(void **state)
{
    (void)state;
    struct answer many[SHARE + 1] = {0};
    begun = 0;
    for (size_t i = 0; i < array_len(many); i++) {
        begin(&w.owner, &many[i]);
    }
    check_int(begun, SHARE);
    bool closed = false;
    image_importer_close(importer, set_true, &closed);
    for (size_t i = 0; i < SHARE; i++) {
        let_go(i);
    }
    virtual_until(&w.c.v, &closed);
    for (size_t i = 0; i < array_len(many); i++) {
        check_code(answer_of(&many[i]), TSR_ECANCELED);
    }
    check_int(begun, SHARE);
    image_importer_free(importer);
    check_ok(image_importer_new(&w.ctx, &importer));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_project_leaves_lookups_to_others),
        cmocka_unit_test(those_that_wait_are_answered_when_the_host_stops),
    };
    return cmocka_run_group_tests(tests, open_kept, close_kept);
}
