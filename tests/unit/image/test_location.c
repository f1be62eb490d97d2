/* What images tell of where their data is, and patches of /locations. */
#include "test.h"

#include <stdlib.h>

#include "image/patch.h"

#define ID "8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c11"
#define OWN "{\"metadata\":{\"store\":\"here\"},\"url\":\"tessera://cluster/" ID "\"}"
#define MD5 "0123456789abcdef0123456789abcdef"
#define HASH MD5 MD5 MD5 MD5
#define VALID "\"os_hash_algo\":\"sha512\",\"os_hash_value\":\"" HASH "\""

static const struct image_limits limits = {
    .property_quota = 3,
    .tag_quota = 3,
    .location_quota = 3,
    .shown = {.store_id = "here", .cluster_id = "cluster", .locations = true, .direct_url = true}};

enum { MEMBER = ROLE_MEMBER | ROLE_READER, ADMIN = ROLE_ADMIN | MEMBER };

static struct caller caller_of(const char *project, unsigned roles)
{
    struct caller c = {.scope = SCOPE_PROJECT, .roles = roles};
    (void)snprintf(c.project_id, sizeof(c.project_id), "%s", project);
    return c;
}

static json_t *parse(const char *text)
{
    json_t *value = json_parse(text, strlen(text));
    check(value != NULL);
    return value;
}

/* @locations: of the record, or NULL. One in `queued` has no hashes; "formless": nor a format. */
static json_t *record_of(const char *status, const char *locations)
{
    json_t *r = parse("{\"id\":\"" ID "\",\"name\":\"n\",\"visibility\":\"public\","
                      "\"owner\":\"p1\",\"disk_format\":\"raw\",\"container_format\":\"bare\","
                      "\"tags\":[],\"props\":{},\"version\":7,\"protected\":false,"
                      "\"os_hidden\":false,\"min_disk\":0,\"min_ram\":0,\"size\":null,"
                      "\"virtual_size\":null,\"checksum\":null,\"os_hash_algo\":null,"
                      "\"os_hash_value\":null,\"created_at\":0,\"updated_at\":0}");
    if (strcmp(status, "formless") == 0) {
        json_object_set_new(r, "disk_format", json_null());
        status = "queued";
    }
    if (strcmp(status, "queued") != 0) {
        check_ok(json_set_str(r, "os_hash_algo", "sha512"));
        check_ok(json_set_str(r, "os_hash_value", HASH));
        check_ok(json_set_str(r, "checksum", MD5));
    }
    if (locations != NULL) {
        json_object_set_new(r, "locations", parse(locations));
    }
    json_object_set_new(r, "status", json_string(status));
    return r;
}

struct row {
    const char *status, *locations, *patch;
    int code;
    const char *want; /* the new list, or the source */
};

static void check_row(const struct row *row, unsigned roles)
{
    struct err err = {0};
    struct caller caller = caller_of("p1", roles);
    json_t *body = parse(row->patch), *ops = NULL, *command = NULL, *source = NULL;
    json_t *record = record_of(row->status, row->locations), *before = json_deep_copy(record);
    int rv = image_patch_parse(body, false, &ops, &err);
    if (rv == 0) {
        rv = patch_evaluate(record, &caller, ops, false, &limits, &command, &source, &err);
    }
    if (rv != row->code) {
        print_error("%s, %s: %s (%s)\n", row->status, row->patch, err_name(rv), err.msg);
    }
    check_code(rv, row->code);
    check(rv == 0 || (command == NULL && source == NULL && err.msg[0] != '\0'));
    check(json_equal(before, record));
    const json_t *got =
        source != NULL ? source : json_object_get(json_obj(command, "set"), "locations");
    char *text = got != NULL ? json_text(got, NULL) : NULL;
    check_str(text, row->want);
    free(text);
    json_decref(source);
    json_decref(command);
    json_decref(before);
    json_decref(record);
    json_decref(ops);
    json_decref(body);
}

#define OP(op, path) "[{\"op\":\"" op "\",\"path\":\"" path "\"}]"
#define OPV(op, path, value) "[{\"op\":\"" op "\",\"path\":\"" path "\",\"value\":" value "}]"
#define ADD(value) OPV("add", "/locations/-", value)
#define REPLACE(value) OPV("replace", "/locations", value)
#define U1 "{\"metadata\":{},\"url\":\"http://h/1\"}"
#define U2 "{\"metadata\":{\"a\":1},\"url\":\"http://h/2\"}"
#define CHECKED(data) "{\"metadata\":{},\"url\":\"http://h/1\",\"validation_data\":" data "}"

static void an_image_without_data_gets_that_of_one_location(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"queued", NULL, ADD(U1), 0, U1},
        {"queued", NULL, OPV("add", "/locations/0", U1), 0, U1},
        {"queued", NULL, REPLACE("[" U2 "]"), 0, U2},
        {"queued", NULL, ADD(CHECKED("{" VALID "}")), 0, CHECKED("{" VALID "}")},
        {"formless", NULL, ADD(U1), TSR_EINVAL, NULL},
        {"queued", NULL, OPV("add", "/locations/x", U1), TSR_EINVAL, NULL},
        {"queued", NULL, ADD("{\"metadata\":{},\"url\":\"\"}"), TSR_EINVAL, NULL},
        {"queued", NULL, REPLACE("[]"), TSR_EFORBIDDEN, NULL},
        {"queued", NULL, REPLACE("[" U1 "," U2 "]"), TSR_EINVAL, NULL},
        {"queued", NULL, OP("remove", "/locations/0"), TSR_ECONFLICT, NULL},
        /* all or nothing: the data may not come */
        {"queued", NULL,
         "[{\"op\":\"add\",\"path\":\"/locations/-\",\"value\":" U1
         "},{\"op\":\"replace\",\"path\":\"/name\",\"value\":\"m\"}]",
         TSR_EINVAL, NULL},
        {"queued", NULL,
         "[{\"op\":\"add\",\"path\":\"/locations/-\",\"value\":" U1
         "},{\"op\":\"add\",\"path\":\"/locations/-\",\"value\":" U2 "}]",
         TSR_EINVAL, NULL},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        check_row(&rows[i], ADMIN);
    }
}

static void an_image_with_data_takes_notes_for_its_hashes_only(void **state)
{
    (void)state;
    static const char one[] = "[" U1 "]";
    static const struct row rows[] = {
        {"active", NULL, ADD(U1), TSR_EINVAL, NULL},
        {"active", NULL, ADD(CHECKED("{" VALID "}")), 0, "[" OWN "," U1 "]"},
        {"active", NULL, OPV("add", "/locations/0", CHECKED("{" VALID "}")), 0, "[" U1 "," OWN "]"},
        {"active", NULL, OPV("add", "/locations/7", CHECKED("{" VALID "}")), 0, "[" OWN "," U1 "]"},
        {"active", NULL, OPV("add", "/locations/first", CHECKED("{" VALID "}")), TSR_EINVAL, NULL},
        {"active", one, ADD(CHECKED("{" VALID "}")), TSR_EINVAL, NULL}, /* it is there */
        {"active", one, ADD(OWN), 0, "[" U1 "," OWN "]"},
        {"active", one, ADD("{\"metadata\":{},\"url\":\"http://h/1#x\"}"), 0,
         "[" U1 ",{\"metadata\":{},\"url\":\"http://h/1#x\"}]"},
        {"active", one, ADD("{\"metadata\":{},\"url\":\"http://h/12\"}"), TSR_EINVAL, NULL},
        {"active", one, ADD(U2), TSR_EINVAL, NULL}, /* it is as long as the one that is listed */
        {"active", "[" U1 "," U2 "," OWN "]", ADD("{\"metadata\":{},\"url\":\"http://h/1#x\"}"),
         TSR_ETOOBIG, NULL},
        {"active", NULL,
         ADD("{\"metadata\":{},\"url\":\"rbd://f/p/i/s\",\"validation_data\":{" VALID "}}"),
         TSR_EINVAL, NULL},
        {"active", NULL,
         ADD("{\"metadata\":{},\"url\":\"http://u:p@h/1\",\"validation_data\":{" VALID "}}"),
         TSR_EINVAL, NULL},
        {"deactivated", NULL, ADD(CHECKED("{" VALID "}")), TSR_ECONFLICT, NULL},
        {"saving", NULL, ADD(U1), TSR_ECONFLICT, NULL},
        {"importing", NULL, REPLACE("[" U1 "]"), TSR_ECONFLICT, NULL},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        check_row(&rows[i], MEMBER);
    }
}

static void hashes_that_are_given_are_those_of_the_image(void **state)
{
    (void)state;
    static const struct {
        const char *status, *data;
        int code;
    } cases[] = {
        {"active", "{" VALID ",\"checksum\":\"" MD5 "\"}", 0},
        {"active", "{" VALID ",\"checksum\":\"" HASH "\"}", TSR_EINVAL},
        {"active", "{" VALID ",\"checksum\":null}", TSR_EINVAL},
        {"active", "{" VALID ",\"size\":\"1\"}", TSR_EINVAL},
        {"active", "{\"os_hash_algo\":\"sha512\"}", TSR_EINVAL},
        {"active", "null", TSR_EINVAL},
        {"active", "{" VALID ",\"checksum\":\"1123456789abcdef0123456789abcdef\"}", TSR_ECONFLICT},
        {"active", "{\"os_hash_algo\":\"sha256\",\"os_hash_value\":\"" HASH "\"}", TSR_ECONFLICT},
        {"active", "{\"os_hash_algo\":\"sha512\",\"os_hash_value\":\"" MD5 "\"}", TSR_ECONFLICT},
        {"queued", "{" VALID ",\"checksum\":\"" MD5 "\"}", 0},
        {"queued", "{" VALID ",\"checksum\":\"x123456789abcdef0123456789abcdef\"}", TSR_ECONFLICT},
        {"queued", "{\"os_hash_algo\":\"sha256\",\"os_hash_value\":\"" HASH "\"}", TSR_ECONFLICT},
        {"queued", "{\"os_hash_algo\":\"sha512\",\"os_hash_value\":\"" MD5 "\"}", TSR_ECONFLICT},
        {"queued", "{\"os_hash_value\":\"" HASH "\"}", TSR_EINVAL},
    };
    for (size_t i = 0; i < array_len(cases); i++) {
        char patch[1024], want[1024];
        bool queued = strcmp(cases[i].status, "queued") == 0;
        (void)snprintf(patch, sizeof(patch), ADD(CHECKED("%s")), cases[i].data);
        (void)snprintf(want, sizeof(want), CHECKED("{\"checksum\":\"" MD5 "\"," VALID "}"));
        struct row row = {cases[i].status, NULL, patch, cases[i].code,
                          cases[i].code != 0 ? NULL
                          : queued           ? want
                                             : "[" OWN "," U1 "]"};
        check_row(&row, MEMBER);
    }
}

static void only_metadata_can_be_replaced(void **state)
{
    (void)state;
    static const char two[] = "[" U1 "," U2 "]";
    static const struct row rows[] = {
        {"active", two, REPLACE("[" U1 "," U2 "]"), 0, NULL},
        {"active", two, REPLACE("[" U2 ",{\"url\":\"http://h/1\",\"metadata\":{\"b\":\"c\"}}]"), 0,
         "[" U2 ",{\"metadata\":{\"b\":\"c\"},\"url\":\"http://h/1\"}]"},
        {"active", two, REPLACE("[" U1 "]"), TSR_EINVAL, NULL},
        {"active", two, REPLACE("[" U1 "," U1 "]"), TSR_EINVAL, NULL},
        {"active", two, REPLACE("[" U1 "," U2 "," U1 "]"), TSR_EINVAL, NULL},
        {"active", two, REPLACE("[]"), TSR_EFORBIDDEN, NULL},
        /* the store is sent back as it was read */
        {"active", two, OPV("replace", "/stores", "\"here\""), 0, NULL},
        {"active", two, OPV("replace", "/stores", "\"there\""), TSR_EFORBIDDEN, NULL},
        {"active", two, OPV("replace", "/status", "\"here\""), TSR_EFORBIDDEN, NULL},
        {"active", two, OP("remove", "/stores"), TSR_EFORBIDDEN, NULL},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        check_row(&rows[i], MEMBER);
    }
}

static void administrators_remove_all_but_the_last(void **state)
{
    (void)state;
    static const char two[] = "[" U1 "," U2 "]";
    static const struct row rows[] = {
        {"active", two, OP("remove", "/locations/0"), 0, "[" U2 "]"},
        {"active", two, OP("remove", "/locations/-"), 0, "[" U1 "]"},
        {"active", two, OP("remove", "/locations/2"), TSR_EINVAL, NULL},
        {"active", two, OP("remove", "/locations/x"), TSR_EINVAL, NULL},
        {"active", NULL, OP("remove", "/locations/0"), TSR_EFORBIDDEN, NULL},
        {"active", two,
         "[{\"op\":\"remove\",\"path\":\"/locations/1\"},"
         "{\"op\":\"remove\",\"path\":\"/locations/0\"}]",
         TSR_EFORBIDDEN, NULL},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        check_row(&rows[i], ADMIN);
    }
    struct row by_member = rows[0];
    by_member.code = TSR_EFORBIDDEN;
    by_member.want = NULL;
    check_row(&by_member, MEMBER);
}

/* @want: "<locations> <direct_url>", - for what is not there. */
static void check_shown(const char *status, const char *locations, const struct image_shown *shown,
                        struct caller caller, const char *want)
{
    char got[1024];
    json_t *record = record_of(status, locations), *image = image_render(record);
    image_show(shown, &caller, image);
    const json_t *list = json_object_get(image, "locations");
    char *text = list != NULL ? json_text(list, NULL) : NULL;
    (void)snprintf(got, sizeof(got), "%s %s", text != NULL ? text : "-",
                   json_str_or(image, "direct_url", "-"));
    check_str(got, want);
    struct buf out = {0}; /* from its stored text */
    struct meta_text stored;
    char *whole = json_text(record, &stored.size);
    stored.text = whole;
    check_ok(image_render_seen(shown, &caller, &stored, "\"here\"", &out));
    json_t *seen = json_parse(out.data, out.size);
    check(json_equal(image, seen));
    json_decref(seen);
    buf_free(&out);
    free(whole);
    free(text);
    json_decref(image);
    json_decref(record);
}

static void the_owners_project_is_shown_where_data_is(void **state)
{
    (void)state;
    struct caller reader = caller_of("p1", ROLE_READER), other = caller_of("p2", MEMBER);
    struct image_shown off = limits.shown, url = limits.shown;
    off.locations = off.direct_url = url.locations = false;
    check_shown("active", NULL, &limits.shown, reader, "[" OWN "] tessera://cluster/" ID);
    check_shown("deactivated", "[" U2 "," U1 "]", &limits.shown, reader,
                "[" U2 "," U1 "] http://h/2");
    check_shown("queued", NULL, &limits.shown, reader, "[] -");
    check_shown("importing", NULL, &limits.shown, reader, "[] -");
    check_shown("active", "[" U1 "]", &limits.shown, other, "[] -");
    check_shown("active", "[" U1 "]", &limits.shown, caller_of("p2", ADMIN), "[" U1 "] http://h/1");
    check_shown("active", "[" U1 "]", &url, reader, "- http://h/1");
    check_shown("active", "[" U1 "]", &url, other, "- -");
    check_shown("active", "[" U1 "]", &off, reader, "- -");
}

TEST_MAIN(cmocka_unit_test(an_image_without_data_gets_that_of_one_location),
          cmocka_unit_test(an_image_with_data_takes_notes_for_its_hashes_only),
          cmocka_unit_test(hashes_that_are_given_are_those_of_the_image),
          cmocka_unit_test(only_metadata_can_be_replaced),
          cmocka_unit_test(administrators_remove_all_but_the_last),
          cmocka_unit_test(the_owners_project_is_shown_where_data_is))
