/* Many changes of one image at once. All begin in the same turn of the loop, and so all read the
 * same record. The played consensus makes one entry of the log for each attempt, where the real one
 * packs several into one. */
#include "world.h"

#include "image/webhook/notice.h"
#include "tessera/meta/directory.h"

enum { FEW = 25, MANY = 4 * FEW };

static struct world w;
static char id[40];

static int begin(void **state)
{
    (void)state;
    world_open(&w);
    w.limits.tag_quota = w.limits.member_quota = w.limits.property_quota = 1000;
    world_create(&w, "{\"name\":\"n\"}", id);
    return 0;
}

static int end(void **state)
{
    (void)state;
    world_close(&w);
    return 0;
}

static int outcome(struct answer *a)
{
    virtual_until(&w.c.v, &a->done);
    json_decref(a->result);
    a->result = NULL;
    return a->status;
}

static void start_patch(const struct caller *caller, const char *op, const char *name,
                        struct answer *a)
{
    json_auto_t *operations =
        json_pack("[{s:s, s:o, s:s}]", "op", op, "path", json_sprintf("/%s", name), "value", "v");
    image_patch(&w.ctx, caller, id, operations, false, "", answer_cb, a);
}

enum kind { TAG, PATCH, EXPECTING_TAG, MEMBER, KINDS, MIXED = KINDS };

static void start(enum kind kind, unsigned number, struct answer *a)
{
    char name[16];
    struct caller caller = w.owner;
    json_auto_t *condition = json_pack("{s:s}", "name", "n");
    (void)snprintf(name, sizeof(name), "c%u", number);
    kind = kind == MIXED ? (enum kind)(number % KINDS) : kind;
    caller.expected = kind == EXPECTING_TAG ? condition : NULL;
    if (kind == PATCH) {
        start_patch(&caller, "add", name, a);
    } else if (kind == MEMBER) {
        json_auto_t *body = json_pack("{s:s}", "member", name);
        image_member_add(&w.ctx, &caller, id, body, answer_cb, a);
    } else {
        image_tag(&w.ctx, &caller, id, name, true, answer_cb, a);
    }
}

static size_t additions_in(const json_t *image, const char *properties)
{
    return json_array_size(json_arr(image, "tags")) + json_object_size(json_obj(image, properties));
}

/* Each message about the image has one addition more than the one before it. Returns how many
 * messages tell of the image or of its members. */
static size_t check_messages(void)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *notices = NULL, *record = world_record(&w, id);
    size_t additions = 0, members = 0;
    check_ok(meta_view_open(w.meta, &view));
    check_ok(meta_dir_list(view, DIR_NOTICE, "", "", SIZE_MAX, &notices));
    for (size_t i = 0; i < json_array_size(notices); i++) {
        const json_t *payload = json_obj(json_array_get(notices, i), "payload");
        if (strcmp(json_str_or(payload, "id", ""), id) == 0) {
            check_int(additions_in(payload, "properties"), ++additions);
        }
        members += strcmp(json_str_or(payload, "image_id", ""), id) == 0;
    }
    check_int(additions, additions_in(record, "props"));
    return additions + members;
}

/* The entries of the log that @count changes of a new image take. */
static uint64_t entries_for(enum kind kind, unsigned count, bool webhook)
{
    static struct answer answers[MANY];
    memset(answers, 0, sizeof(answers));
    meta_amend_with(w.meta, NULL);
    world_create(&w, "{\"name\":\"n\"}", id);
    meta_amend_with(w.meta, webhook ? notice_with : NULL);
    uint64_t before = fake.index;
    for (unsigned i = 0; i < count; i++) {
        start(kind, i, &answers[i]);
    }
    for (unsigned i = 0; i < count; i++) {
        check_ok(outcome(&answers[i]));
    }
    if (webhook) {
        check_int(check_messages(), count);
    }
    return fake.index - before;
}

static void each_change_takes_two_entries_at_most(void **state)
{
    (void)state;
    for (unsigned webhook = 0; webhook < 2; webhook++) {
        for (enum kind kind = 0; kind <= MIXED; kind++) {
            uint64_t few = entries_for(kind, FEW, webhook), many = entries_for(kind, MANY, webhook);
            print_message("kind %d, webhook %u: %d and %d entries\n", kind, webhook, (int)few,
                          (int)many);
            check(few <= 2 * FEW);
            check(many <= 2 * MANY);
        }
    }
}

/* Both lose their first attempt. When the second has its turn, the property is gone. */
static void a_repetition_that_waits_gets_the_outcome_of_the_original(void **state)
{
    (void)state;
    for (unsigned webhook = 0; webhook < 2; webhook++) {
        struct answer added = {0}, rival = {0}, original = {0}, repetition = {0};
        struct caller keyed = w.owner;
        keyed.keyed = true;
        keyed.key_id[0] = (uint8_t)(1 + webhook);
        keyed.key_fp[0] = 'f';
        meta_amend_with(w.meta, webhook ? notice_with : NULL);
        start_patch(&w.owner, "add", "p", &added);
        check_ok(outcome(&added));
        start(TAG, webhook, &rival);
        start_patch(&keyed, "remove", "p", &original);
        start_patch(&keyed, "remove", "p", &repetition);
        virtual_until(&w.c.v, &original.done);
        virtual_until(&w.c.v, &repetition.done);
        check(original.result != NULL && json_equal(original.result, repetition.result));
        check_ok(outcome(&rival));
        check_ok(outcome(&original));
        check_ok(outcome(&repetition));
    }
}

/* No timer runs, so each change that ends must have passed its turn on. */
static void check_all_end_at_once(void (*trouble)(void), int status)
{
    struct answer answers[FEW] = {0};
    uint64_t began_ms = loop_now_ms(w.ctx.loop);
    unsigned submits = fake.submits;
    meta_amend_with(w.meta, notice_with);
    for (unsigned i = 0; i < FEW; i++) {
        start(MIXED, i, &answers[i]);
    }
    while (fake.submits < submits + FEW) {
        check(virtual_ready_step(&w.c.v));
    }
    trouble();
    check_ok(outcome(&answers[0]));
    for (unsigned i = 1; i < FEW; i++) {
        check_int(outcome(&answers[i]), status);
    }
    check_int(loop_now_ms(w.ctx.loop), began_ms);
}

static void lose_quorum(void)
{
    fake.match = id;
    fake.refuse = FEW;
}

static void stop_host(void)
{
    meta_detach(w.meta);
}

static void delete_image(void)
{
    char text[100];
    (void)snprintf(text, sizeof(text), "{\"op\":\"image.delete\",\"id\":\"%s\"}", id);
    world_submit(&w, text);
}

static void all_learn_that_the_quorum_is_lost(void **state)
{
    (void)state;
    check_all_end_at_once(lose_quorum, TSR_ENOQUORUM);
}

static void all_learn_that_the_host_stops(void **state)
{
    (void)state;
    check_all_end_at_once(stop_host, TSR_ECANCELED);
}

static void all_learn_that_the_image_is_deleted(void **state)
{
    (void)state;
    check_all_end_at_once(delete_image, TSR_ENOENT);
}

#define with(f) cmocka_unit_test_setup_teardown(f, begin, end)

TEST_MAIN(with(each_change_takes_two_entries_at_most),
          with(a_repetition_that_waits_gets_the_outcome_of_the_original),
          with(all_learn_that_the_quorum_is_lost), with(all_learn_that_the_host_stops),
          with(all_learn_that_the_image_is_deleted))
