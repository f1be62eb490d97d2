/* What changes of images tell a webhook: each message describes the record that its change left,
 * and the client gets the answer that it would get without a webhook. Requests that begin in the
 * same turn of the loop all read the same record, as those of several hosts do. */
#include "world.h"

#include "image/webhook/notice.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/amend.h"
#include "tessera/meta/directory.h"

static struct world w;
static char id[40];

static json_t *stored_notices(void)
{
    meta_view_auto_t *view = NULL;
    json_t *list = NULL;
    check_ok(meta_view_open(w.meta, &view));
    check_ok(meta_dir_list(view, DIR_NOTICE, "", "", SIZE_MAX, &list));
    return list;
}

/* Returns the stored notices in the order of their delivery, and deletes them. */
static json_t *take_notices(void)
{
    json_t *list = stored_notices();
    for (size_t i = 0; i < json_array_size(list); i++) {
        char text[120];
        (void)snprintf(text, sizeof(text),
                       "{\"op\":\"dir.delete\",\"kind\":\"notice\",\"id\":\"%s\"}",
                       json_str(json_array_get(list, i), "id"));
        world_submit(&w, text);
    }
    return list;
}

static int begin(void **state)
{
    (void)state;
    world_open(&w);
    w.limits.tag_quota = 1000;
    world_create(&w, "{\"name\":\"n\",\"disk_format\":\"raw\",\"container_format\":\"bare\"}", id);
    meta_amend_with(w.meta, notice_with);
    return 0;
}

static int end(void **state)
{
    (void)state;
    world_close(&w);
    return 0;
}

struct request {
    struct meta_submit submit;
    struct answer answer;
};

static void answered(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    (void)result;
    answer_cb(req->arg, status, NULL, err);
}

/* @members: those of a command for the image, with ' for ". */
static json_t *command_of(const char *members)
{
    char text[800];
    (void)snprintf(text, sizeof(text), "{'id':'%s',%s}", id, members);
    for (char *p = strchr(text, '\''); p != NULL; p = strchr(p, '\'')) {
        *p = '"';
    }
    json_t *command = json_parse(text, strlen(text));
    check(command != NULL);
    return command;
}

/* @command_id may be NULL. */
static void start(struct request *r, json_t *command, const uint8_t *command_id)
{
    *r = (struct request){
        .submit = {.loop = w.ctx.loop, .command = command, .cb = answered, .arg = &r->answer}};
    if (command_id != NULL) {
        memcpy(r->submit.id, command_id, COMMAND_ID_SIZE);
    }
    meta_submit(w.meta, &r->submit);
}

static int outcome(struct request *r)
{
    virtual_until(&w.c.v, &r->answer.done);
    return r->answer.status;
}

static int change(const char *members)
{
    struct request r;
    start(&r, command_of(members), NULL);
    return outcome(&r);
}

/* Checks the types of the new notices, and one member of their payloads. */
static void check_notices(const char *types, const char *key, const char *want)
{
    json_auto_t *notices = take_notices();
    char got[200] = "";
    for (size_t i = 0; i < json_array_size(notices); i++) {
        const json_t *notice = json_array_get(notices, i);
        (void)snprintf(got + strlen(got), sizeof(got) - strlen(got), "%s ",
                       json_str(notice, "type"));
        char_auto_t *shown = json_dumps(json_object_get(json_obj(notice, "payload"), key),
                                        JSON_ENCODE_ANY | JSON_COMPACT);
        check_str(shown, want);
    }
    check_str(got, types);
}

#define BEGIN_UPLOAD "'op':'image.saving','session':'s','host':1,'kind':'upload'"
#define ACTIVATE                                                                              \
    "'op':'image.activate','session':'s','size':5,'replicas':[1],'placement':[1],'manifest':" \
    "'0123456789012345678901234567890123456789012345678901234567890123'"

static void each_change_has_the_names_that_glance_gives_it(void **state)
{
    (void)state;
    static const struct {
        const char *change, *types, *key, *want;
    } life[] = {
        {"'op':'image.update','set':{'name':'m'}", "image.update ", "name", "\"m\""},
        {"'op':'image.update','set':{'name':'m'}", "", "", ""},
        {"'op':'image.update','set':{'os_hidden':true}", "image.update ", "os_hidden", "true"},
        {"'op':'image.update','props_set':{'q':'2'}", "image.update ", "properties",
         "{\"q\":\"2\"}"},
        {"'op':'image.tag','tag':'t','add':true", "image.update ", "tags", "[\"t\"]"},
        {"'op':'image.tag','tag':'t','add':true", "", "", ""},
        {"'op':'image.tag','tag':'a','add':true", "image.update ", "tags", "[\"a\",\"t\"]"},
        {"'op':'image.saving','session':'s','host':1,'kind':'stage'", "", "", ""},
        {"'op':'image.abort','session':'s'", "image.update ", "status", "\"queued\""},
        {"'op':'import.start','session':'s','host':1,'method':'web-download','store':'x',"
         "'task':{'id':'00000000-0000-4000-8000-000000000001','type':'api_image_import',"
         "'input':{}}",
         "image.prepare ", "status", "\"importing\""},
        {"'op':'import.fail','session':'s','message':'404'", "task.failure ", "message", "\"404\""},
        {"'op':'import.fail','session':'s','message':'it was over'", "", "", ""},
        {BEGIN_UPLOAD, "image.prepare ", "status", "\"saving\""},
        {"'op':'image.abort','session':'s'", "image.update ", "status", "\"queued\""},
        {"'op':'image.abort','session':'s'", "", "", ""},
        {BEGIN_UPLOAD, "image.prepare ", "status", "\"saving\""},
        {ACTIVATE, "image.upload image.activate ", "size", "5"},
        {"'op':'image.place','placement':[1,2]", "", "", ""},
        {"'op':'image.status','to':'active'", "", "", ""},
        {"'op':'image.status','to':'deactivated'", "image.update ", "status", "\"deactivated\""},
        {"'op':'image.format','disk_format':'qcow2','virtual_size':9", "image.update ",
         "disk_format", "\"qcow2\""},
        {"'op':'member.add','member':'p'", "image.member.create ", "status", "\"pending\""},
        {"'op':'member.status','member':'p','status':'rejected'", "image.member.update ", "status",
         "\"rejected\""},
        {"'op':'member.status','member':'p','status':'rejected'", "", "", ""},
        {"'op':'member.remove','member':'p'", "image.member.delete ", "deleted", "true"},
        {"'op':'member.add','member':'p'", "image.member.create ", "deleted_at", "null"},
        {"'op':'image.delete'", "image.delete ", "status", "\"deleted\""},
    };
    for (size_t i = 0; i < array_len(life); i++) {
        print_message("%s\n", life[i].change);
        check_ok(change(life[i].change));
        check_notices(life[i].types, life[i].key, life[i].want);
    }
}

static void a_refusal_is_that_of_the_change_itself(void **state)
{
    (void)state;
    struct request activation, deletion;
    check_int(change("'op':'image.tag','tag':'t','add':false"), TSR_ENOENT);
    check_int(change("'op':'image.update','version':99"), TSR_EVERSION);
    check_notices("", "", "");
    check_ok(change(BEGIN_UPLOAD));
    start(&deletion, command_of("'op':'image.delete'"), NULL);
    start(&activation, command_of(ACTIVATE), NULL);
    check_ok(outcome(&deletion));
    check_int(outcome(&activation), TSR_EGONE);
    check_notices("image.prepare image.delete ", "name", "\"n\"");
}

/* The removal would be refused on the record that its host has read. */
static void a_change_that_only_another_one_makes_possible_is_told(void **state)
{
    (void)state;
    struct request addition, removal;
    start(&addition, command_of("'op':'image.tag','tag':'t','add':true"), NULL);
    start(&removal, command_of("'op':'image.tag','tag':'t','add':false"), NULL);
    check_ok(outcome(&addition));
    check_ok(outcome(&removal));
    check_notices("image.update image.update ", "name", "\"n\"");
}

static void a_repetition_finds_the_outcome_behind_a_guards_refusal(void **state)
{
    (void)state;
    static const uint8_t key[COMMAND_ID_SIZE] = {1, 2, 3, [COMMAND_ID_SIZE - 2] = 255};
    struct request tag, deletion;
    start(&tag, command_of("'op':'image.tag','tag':'t','add':true"), NULL);
    start(&deletion, command_of("'op':'image.delete'"), key);
    check_ok(outcome(&tag));
    check_ok(outcome(&deletion));
    check_notices("image.update image.delete ", "tags", "[\"t\"]");
    start(&deletion, command_of("'op':'image.delete'"), key);
    check_ok(outcome(&deletion));
    check_notices("", "", "");

    meta_view_auto_t *view = NULL;
    json_auto_t *result = NULL;
    int code = -1;
    check_ok(meta_view_open(w.meta, &view));
    check_ok(meta_result_get(view, key, NULL, &code, &result));
    check_ok(code);
}

static unsigned rival_changes;

/* Another host changes the image each time after this one has read it. */
static json_t *amend_and_lose(struct meta *meta, struct loop *loop, json_t *command)
{
    char text[160];
    json_t *batch = notice_with(meta, loop, command);
    (void)snprintf(text, sizeof(text),
                   "{\"op\":\"image.update\",\"id\":\"%s\",\"set\":{\"min_ram\":%u}}", id,
                   ++rival_changes);
    world_submit(&w, text);
    return batch;
}

static void a_request_that_always_comes_second_succeeds(void **state)
{
    (void)state;
    meta_amend_with(w.meta, amend_and_lose);
    check_ok(change("'op':'image.tag','tag':'t','add':true"));
    check(rival_changes > 1);
    check_notices("image.update ", "tags", "[\"t\"]");
}

static void a_notice_follows_those_of_a_host_whose_clock_is_ahead(void **state)
{
    (void)state;
    json_auto_t *put = notice_put_named(json_pack("{s:s, s:I, s:{s:s}}", "type", "earlier", "at",
                                                  (json_int_t)loop_wall_us(w.ctx.loop) + 5000000,
                                                  "payload", "name", "n"),
                                        1);
    char_auto_t *text = json_text(put, NULL);
    world_submit(&w, text);
    check_ok(change("'op':'image.tag','tag':'t','add':true"));
    check_notices("earlier image.update ", "name", "\"n\"");
}

static void the_batch_keeps_the_marks_of_its_command(void **state)
{
    (void)state;
    check_ok(change(BEGIN_UPLOAD));
    json_auto_t *given = command_of("'op':'image.abort','session':'s','fp':'f','message':'why'");
    json_auto_t *batch = notice_with(w.meta, w.ctx.loop, json_incref(given));
    check_str(json_str(given, "fp"), "f"); /* its maker may send it again */
    check_str(json_str(batch, "fp"), "f");
    check_str(json_str(batch, "message"), "why");
    check(meta_is_routine(batch));
    check(meta_is_guard(json_array_get(json_arr(batch, "commands"), 0)));
    json_auto_t *upkeep = notice_with(w.meta, w.ctx.loop, command_of("'op':'image.place'"));
    check_str(json_str(upkeep, "op"), "image.place");
}

static void huge_properties_are_left_out(void **state)
{
    (void)state;
    static char value[60001];
    memset(value, 'v', sizeof(value) - 1);
    for (unsigned count = 1; count <= 3; count++) { /* the most is 128 KiB */
        struct request r;
        char name[] = {(char)('a' + count), '\0'};
        start(&r,
              json_pack("{s:s, s:s, s:{s:s}}", "op", "image.update", "id", id, "props_set", name,
                        value),
              NULL);
        check_ok(outcome(&r));
        json_auto_t *notices = take_notices();
        const json_t *payload = json_obj(json_array_get(notices, 0), "payload");
        check_int(json_object_size(json_obj(payload, "properties")), count < 3 ? count : 0);
    }
}

/* --- changes at once -------------------------------------------------------------------------- */

static unsigned draw(unsigned count)
{
    unsigned n;
    loop_random(w.ctx.loop, &n, sizeof(n));
    return n % count;
}

static json_t *drawn_change(void)
{
    switch (draw(4)) {
    case 0:
        return command_of(draw(2) == 0 ? "'op':'image.status','to':'active'"
                                       : "'op':'image.status','to':'deactivated'");
    case 1:
        return json_pack("{s:s, s:s, s:{s:i}}", "op", "image.update", "id", id, "set", "min_ram",
                         (int)draw(3));
    default:
        return json_pack("{s:s, s:s, s:o, s:b}", "op", "image.tag", "id", id, "tag",
                         json_sprintf("t%u", draw(4)), "add", draw(2) == 0);
    }
}

static unsigned differences(const json_t *a, const json_t *b)
{
    static const char *const fields[] = {"status", "min_ram", "tags"};
    unsigned count = 0;
    for (size_t i = 0; i < array_len(fields); i++) {
        count += !json_equal(json_object_get(a, fields[i]), json_object_get(b, fields[i]));
    }
    return count;
}

/* Each change sets one field, so each message differs in one field from the one before it. */
static void messages_lead_from_record_to_record_while_changes_race(void **state)
{
    (void)state;
    enum { ROUNDS = 150, AT_ONCE = 8 };
    check_ok(change(BEGIN_UPLOAD));
    check_ok(change(ACTIVATE));
    json_decref(take_notices());
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct request requests[AT_ONCE];
        json_auto_t *before = world_record(&w, id);
        for (size_t i = 0; i < AT_ONCE; i++) {
            start(&requests[i], drawn_change(), NULL);
        }
        for (size_t i = 0; i < AT_ONCE; i++) {
            int status = outcome(&requests[i]);
            check(status == 0 || strstr(requests[i].answer.err.msg, "does not have tag") != NULL);
        }
        json_auto_t *notices = take_notices(), *after = world_record(&w, id);
        const json_t *known = before;
        for (size_t i = 0; i < json_array_size(notices); i++) {
            const json_t *told = json_obj(json_array_get(notices, i), "payload");
            check_int(differences(known, told), 1);
            known = told;
        }
        check_int(differences(known, after), 0);
        check_int(json_array_size(notices),
                  json_int(after, "version", 0) - json_int(before, "version", 0));
    }
}

static void the_last_message_of_a_member_has_its_answer_while_answers_race(void **state)
{
    (void)state;
    enum { ROUNDS = 60, AT_ONCE = 3 };
    static const char *const answers[] = {"pending", "accepted", "rejected"};
    char told[16] = "pending";
    check_ok(change("'op':'image.replicas','count':1"));
    check_ok(change("'op':'member.add','member':'p'"));
    json_decref(take_notices());
    json_auto_t *before = world_record(&w, id);
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct request requests[AT_ONCE];
        for (size_t i = 0; i < AT_ONCE; i++) {
            start(&requests[i],
                  json_pack("{s:s, s:s, s:s, s:s}", "op", "member.status", "id", id, "member", "p",
                            "status", answers[draw(array_len(answers))]),
                  NULL);
        }
        for (size_t i = 0; i < AT_ONCE; i++) {
            check_ok(outcome(&requests[i]));
        }
        json_auto_t *notices = take_notices(), *member = NULL;
        for (size_t i = 0; i < json_array_size(notices); i++) {
            const char *status =
                json_str(json_obj(json_array_get(notices, i), "payload"), "status");
            check(strcmp(status, told) != 0);
            check(str_copy(told, sizeof(told), status));
        }
        meta_view_auto_t *view = NULL;
        check_ok(meta_view_open(w.meta, &view));
        check_ok(meta_member_get(view, id, "p", &member));
        check_str(told, json_str(member, "status"));
    }
    json_auto_t *after = world_record(&w, id);
    check_ok(json_object_set(after, "version", json_object_get(before, "version")));
    check(json_equal(before, after));
}

#define with(f) cmocka_unit_test_setup_teardown(f, begin, end)

TEST_MAIN(with(each_change_has_the_names_that_glance_gives_it),
          with(a_refusal_is_that_of_the_change_itself),
          with(a_change_that_only_another_one_makes_possible_is_told),
          with(a_repetition_finds_the_outcome_behind_a_guards_refusal),
          with(a_request_that_always_comes_second_succeeds),
          with(a_notice_follows_those_of_a_host_whose_clock_is_ahead),
          with(the_batch_keeps_the_marks_of_its_command), with(huge_properties_are_left_out),
          with(messages_lead_from_record_to_record_while_changes_race),
          with(the_last_message_of_a_member_has_its_answer_while_answers_race))
