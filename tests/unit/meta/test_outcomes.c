/* What a client gets that repeats a request: the first outcome, to the same request and asker only,
 * and of a long image what it is by now. And public images that are for one domain, and where the
 * last change by a user is. */
#include "fixture.h"

#include "meta/internal.h"
#include "meta/last_change.h"

static struct store s;

static void begin(void)
{
    store_open(&s);
    s.next_id = 100;
}

/* The code that a repeated request gets from the view, and its text in *out; else the error. */
static int repeated(const char *fp, char out[256])
{
    uint8_t id[COMMAND_ID_SIZE];
    struct meta_view *v = view(&s);
    json_t *result = NULL;
    int code = 12345;
    store_command_id(s.next_id, id);
    int rv = meta_result_get(v, id, fp, &code, &result);
    out[0] = '\0';
    if (rv == 0) {
        char *text = json_text(result, NULL);
        snprintf(out, 256, "%s", text);
        free(text);
        json_decref(result);
    }
    meta_view_close(v);
    return rv != 0 ? rv : code;
}

static void an_outcome_is_of_one_request(void **state)
{
    (void)state;
    static const struct {
        const char *said, *asked;
        int code;
    } rows[] = {
        {NULL, NULL, 0},
        {"a", "a", 0},
        {"a", "b", TSR_EUNPROCESSABLE},
        {"a", NULL, TSR_EUNPROCESSABLE},
        {NULL, "a", TSR_EUNPROCESSABLE},
        {"", NULL, TSR_EUNPROCESSABLE},
    };
    char text[256];
    begin();
    check_code(repeated(NULL, text), TSR_ENOENT);
    for (size_t i = 0; i < array_len(rows); i++) {
        char fp[32] = "";
        if (rows[i].said != NULL) {
            snprintf(fp, sizeof(fp), ",'fp':'%s'", rows[i].said);
        }
        check_ok(
            run(&s, "{'op':'dir.put','kind':'x','id':'y','value':{},'answer':{'n':%zu}%s}", i, fp));
        check_code(repeated(rows[i].asked, text), rows[i].code);
        if (rows[i].code == 0) {
            char want[64];
            snprintf(want, sizeof(want), "{\"answer\":{\"n\":%zu}}", i);
            check_str(text, want);
        }
    }
    check_code(run(&s, "{'op':'dir.delete','kind':'x','id':'none','fp':'a'}"), TSR_ENOENT);
    check_code(repeated("a", text), TSR_ENOENT); /* refusals are outcomes, too */
    check_str(text, "{\"msg\":\"No such entry.\"}");
    store_close(&s);
}

/* "by" is the asker's mark. It stays in what is stored, and goes where the command comes twice. */
static void an_outcome_knows_who_asked(void **state)
{
    (void)state;
    static const struct {
        const char *by, *stored;
    } rows[] = {
        {"0a", "{\"answer\":{\"n\":1},\"by\":\"0a\"}"},
        {"", "{\"answer\":{\"n\":1}}"},
        {"xy", "{\"answer\":{\"n\":1}}"}, /* no hex digits */
        {"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
         "{\"answer\":{\"n\":1},\"by\":"
         "\"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\"}"},
        {"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef0",
         "{\"answer\":{\"n\":1}}"},
    };
    char text[256], command[256];
    begin();
    for (size_t i = 0; i < array_len(rows); i++) {
        int code;
        snprintf(command, sizeof(command),
                 "{\"op\":\"dir.put\",\"kind\":\"x\",\"id\":\"y\",\"value\":{},\"answer\":{\"n\":1}"
                 ",\"by\":\"%s\"}",
                 rows[i].by);
        for (unsigned twice = 0; twice < 2; twice++) {
            check_ok(store_apply(&s, 1000 + i, command, &code));
            check_ok(code);
            check_int(s.duplicate, twice);
            char *told = json_text(s.result, NULL);
            check_str(told, "{\"answer\":{\"n\":1}}");
            free(told);
        }
        s.next_id = 1000 + i;
        check_ok(repeated(NULL, text));
        check_str(text, rows[i].stored);
    }
    s.next_id = 2000;
    check_ok(run(&s, "{'op':'dir.put','kind':'x','id':'y','value':{},'by':'0b'}"));
    check_ok(repeated(NULL, text));
    check_str(text, "{\"by\":\"0b\"}"); /* alone, without a comma before it */
    store_close(&s);
}

static void of_a_long_image_only_its_name_is_kept(void **state)
{
    (void)state;
    char text[256], tags[9000] = "'t'";
    begin();
    for (unsigned i = 0; i < 300; i++) {
        sprintf(tags + strlen(tags), ",'one-of-many-%u'", i);
    }
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','owner':'p1','tags':[%s]}}", uuid(1),
                 tags));
    uint64_t made = s.next_id;
    check_ok(run(&s, "{'op':'image.update','id':'%s','set':{'name':'later','tags':[]}}", uuid(1)));
    s.next_id = made;
    check_ok(repeated(NULL, text));
    check(strstr(text, uuid(1)) != NULL);
    uint8_t id[COMMAND_ID_SIZE];
    json_t *result = NULL;
    int code = 1;
    store_command_id(made, id);
    struct meta_view *v = view(&s);
    check_ok(meta_result_get(v, id, NULL, &code, &result));
    meta_view_close(v);
    check_ok(code);
    check_str(json_str(json_obj(result, "image"), "name"), "later");
    json_decref(result);
    s.next_id = 5000;
    check_ok(run(&s, "{'op':'image.delete','id':'%s'}", uuid(1)));
    s.next_id = made;
    check_code(repeated(NULL, text), TSR_EGONE);
    check_str(text, "{\"msg\":\"The image was deleted since.\"}");
    store_close(&s);
}

/* With a webhook, its notice and the change are one batch. */
static void a_long_image_that_was_changed_in_a_batch_is_told_again(void **state)
{
    (void)state;
    static char command[100000];
    uint8_t id[COMMAND_ID_SIZE];
    json_t *result = NULL;
    int code = 1;
    begin();
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','owner':'p1'}}", uuid(1)));
    int n = sprintf(command,
                    "{'op':'batch','commands':[{'op':'dir.put','kind':'x','id':'y','value':{}},"
                    "{'op':'image.update','id':'%s','props_set':{'long':'",
                    uuid(1));
    memset(command + n, 'a', 70000);
    strcpy(command + n + 70000, "'}}]}");
    for (char *p = command; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
    check_ok(store_apply(&s, 500, command, &code));
    check_ok(code);
    store_command_id(500, id);
    struct meta_view *v = view(&s);
    check_ok(meta_result_get(v, id, NULL, &code, &result));
    meta_view_close(v);
    check_ok(code);
    check_str(json_str(json_obj(result, "image"), "id"), uuid(1));
    check_int(strlen(json_str(json_obj(json_obj(result, "image"), "props"), "long")), 70000);
    json_decref(result);
    store_close(&s);
}

/* --- domains ------------------------------------------------------------------------------------
 */

static unsigned listed(const char *project, const char *domain, bool admin)
{
    struct meta_image_query q = {
        .project = project, .public_domain = domain, .admin = admin, .limit = 100};
    struct meta_view *v = view(&s);
    json_t *page = NULL, *one;
    unsigned seen = 0;
    size_t i;
    bool more;
    check_ok(meta_image_list(v, &q, &page, &more));
    json_array_foreach(page, i, one)
    {
        seen |= 1u << (json_str(one, "id")[35] - '0');
    }
    json_decref(page);
    for (unsigned n = 1; n <= 5; n++) { /* a marker that is not seen is no marker */
        json_t *after = NULL;
        q.marker = uuid(n);
        int rv = meta_image_list(v, &q, &after, &more);
        check_code(rv, (seen >> n & 1) != 0 ? 0 : TSR_EINVAL);
        json_decref(after);
    }
    meta_view_close(v);
    return seen;
}

static void public_images_may_be_for_one_domain(void **state)
{
    (void)state;
    static const char *const owners[] = {"'p1'", "'p2'", "'unknown'", "null", "'p3'"};
    begin();
    check_ok(run(&s, "{'op':'dir.put','kind':'project','id':'p1','value':{'domain_id':'d1'}}"));
    check_ok(run(&s, "{'op':'dir.put','kind':'project','id':'p2','value':{'domain_id':'d2'}}"));
    check_ok(run(&s, "{'op':'dir.put','kind':'project','id':'p3','value':{}}")); /* default */
    for (unsigned n = 1; n <= 5; n++) {
        check_ok(run(&s,
                     "{'op':'image.create','image':{'id':'%s','owner':%s,'visibility':'public'}}",
                     uuid(n), owners[n - 1]));
    }
    check_int(listed("p1", NULL, false), 1 << 1 | 1 << 2 | 1 << 3 | 1 << 4 | 1 << 5);
    check_int(listed("p1", "d1", false), 1 << 1);
    check_int(listed("x", "d2", false), 1 << 2);
    check_int(listed("x", "default", false), 1 << 5);
    check_int(listed("x", "none", false), 0);
    check_int(listed(NULL, "d1", false), 1 << 1);
    struct meta_view *v = view(&s);
    static const struct {
        const char *project, *domain;
        bool in;
    } rows[] = {{"p1", "d1", true},       {"p1", "d2", false}, {"p3", "default", true},
                {"p3", "d1", false},      {NULL, "d1", false}, {"unknown", "default", false},
                {"unknown", "d1", false}, {"p2", "d2", true}};
    for (size_t i = 0; i < array_len(rows); i++) {
        check_int(meta_project_in(v, rows[i].project, rows[i].domain), rows[i].in);
    }
    meta_view_close(v);
    store_close(&s);
}

static uint64_t changed_at(void)
{
    struct last_change change = {0};
    check_ok(last_change_get(s.m, &change));
    check_int(change.through, s.index);
    return change.index;
}

static void routine_work(void)
{
    check_ok(run(&s, "{'op':'batch','commands':[]}"));
}

static void the_store_knows_the_last_change_by_a_user(void **state)
{
    (void)state;
    struct kv_txn *txn;
    begin();
    check_int(changed_at(), 0);
    create(&s, uuid(1));
    uint64_t created = s.index;
    routine_work();
    routine_work();
    check_int(changed_at(), created);

    /* An older release has applied the last entry, and has left the record as it was. */
    struct last_change outdated = {.index = created, .term = 1, .through = s.index - 1};
    check_ok(kv_begin(s.kv, true, &txn));
    check_ok(last_change_write(s.kv, txn, &outdated));
    check_ok(kv_commit(s.kv, txn));
    uint64_t unknown = s.index;
    check_int(changed_at(), unknown);
    routine_work();
    check_int(changed_at(), unknown);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(the_store_knows_the_last_change_by_a_user),
          cmocka_unit_test(an_outcome_is_of_one_request),
          cmocka_unit_test(an_outcome_knows_who_asked),
          cmocka_unit_test(of_a_long_image_only_its_name_is_kept),
          cmocka_unit_test(a_long_image_that_was_changed_in_a_batch_is_told_again),
          cmocka_unit_test(public_images_may_be_for_one_domain))
