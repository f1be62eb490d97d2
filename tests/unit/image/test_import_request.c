/* The request of an import: what is refused with which sentence, and in which order. */
#include "json_text.h"

#include "image/import/job.h"

#define UUID "8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c11"
#define REMOTE "'name':'glance-download','glance_region':'two','glance_image_id':'" UUID "'"

static const struct config_list methods = {.items = (char *[]){"glance-direct", "web-download",
                                                               "copy-image", "glance-download"},
                                           .count = 4},
                                regions = {.items = (char *[]){"one=https://a", "two=https://b"},
                                           .count = 2};
static const struct import_rules rules = {.methods = &methods, .regions = &regions};

/* Text with ' for ". */
static json_t *quoted(const char *text)
{
    char copy[600];
    (void)snprintf(copy, sizeof(copy), "%s", text);
    for (char *p = copy; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
    return parse(copy);
}

static void a_request_of_wrong_form_is_refused(void **state)
{
    (void)state;
    static const struct {
        const char *body, *store, *message;
    } rows[] = {
        {"[]", NULL, "The body of an import must be an object."},
        {"{'method':{'name':'glance-direct','checksum_uri':'x'}}", NULL,
         "A member with 'checksum' in its name would not be verified. Use 'checksum' or "
         "'checksum_url' inside 'method'."},
        {"{'method':{'name':'glance-direct'},'SHA256':'x'}", NULL,
         "A member with 'sha2' in its name would not be verified. Use 'checksum' or 'checksum_url' "
         "inside 'method'."},
        {"{}", NULL, "Input does not contain 'method' with a 'name'."},
        {"{'method':{'name':'other'}}", NULL, "Unknown import method name 'other'."},
        {"{'method':{'name':'web-download'}}", NULL, "web-download needs 'uri'."},
        {"{'method':{'name':'glance-download','glance_region':'two'}}", NULL,
         "glance-download needs 'glance_region' and 'glance_image_id'."},
        {"{'method':{'name':'glance-download','glance_image_id':'" UUID "'}}", NULL,
         "glance-download needs 'glance_region' and 'glance_image_id'."},
        {"{'method':{'name':'glance-direct'},'all_stores':1,'all_stores_must_succeed':1}", NULL,
         "The value of 'all_stores' must be true or false."},
        {"{'method':{'name':'glance-direct'},'all_stores_must_succeed':1,'stores':1}", NULL,
         "The value of 'all_stores_must_succeed' must be true or false."},
        {"{'method':{'name':'glance-direct'},'stores':'here'}", NULL,
         "'stores' must be a list of names."},
        {"{'method':{'name':'glance-direct'},'stores':[1]}", NULL,
         "'stores' must be a list of names."},
        {"{'method':{'name':'glance-direct'},'all_stores':true,'stores':[]}", "here",
         "All_stores parameter can't be used with 'stores'."},
        {"{'method':{'name':'glance-direct'},'all_stores':true}", "here",
         "All_stores parameter can't be used with the x-image-meta-store header."},
        {"{'method':{'name':'glance-direct'},'stores':['here']}", "here",
         "Stores parameter and x-image-meta-store header can't be both specified."},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct import_request q;
        struct err err = {0};
        json_t *body = quoted(rows[i].body);
        check_code(import_request_parse(&rules, body, rows[i].store, "here", &q, &err), TSR_EINVAL);
        check_str(err.msg, rows[i].message);
        json_decref(body);
    }
}

static void a_request_tells_what_is_imported_and_from_where(void **state)
{
    (void)state;
    static const struct {
        const char *body, *store;
        enum import_kind kind;
        const char *uri, *unknown_store, *wrong;
        bool all_stores;
    } rows[] = {
        {"{'method':{'name':'glance-direct','shared':1}}", NULL, IMPORT_DIRECT, NULL, NULL, NULL,
         false},
        {"{'method':{'name':'glance-direct'}}", NULL, IMPORT_DIRECT, NULL, NULL, NULL, false},
        {"{'method':{'name':'glance-direct'}}", "here", IMPORT_DIRECT, NULL, NULL, NULL, false},
        {"{'method':{'name':'glance-direct'}}", "x", IMPORT_DIRECT, NULL, "x", NULL, false},
        {"{'method':{'name':'web-download','uri':'http://a'},'stores':['here','y']}", NULL,
         IMPORT_WEB, "http://a", "y", NULL, false},
        {"{'method':{'name':'copy-image'},'all_stores':true}", NULL, IMPORT_COPY, NULL, NULL, NULL,
         true},
        {"{'method':{" REMOTE "}}", NULL, IMPORT_REMOTE, NULL, NULL, NULL, false},
        {"{'method':{" REMOTE ",'glance_service_interface':'public'}}", NULL, IMPORT_REMOTE, NULL,
         NULL, NULL, false},
        {"{'method':{" REMOTE ",'glance_service_interface':'internal'}}", NULL, IMPORT_REMOTE, NULL,
         NULL, NULL, false},
        {"{'method':{" REMOTE ",'glance_service_interface':'admin'}}", NULL, IMPORT_REMOTE, NULL,
         NULL, NULL, false},
        {"{'method':{" REMOTE ",'glance_service_interface':'x'}}", NULL, IMPORT_REMOTE, NULL, NULL,
         "'glance_service_interface' must be public, internal or admin.", false},
        {"{'method':{'name':'glance-download','glance_region':'tw','glance_image_id':'" UUID "'}}",
         NULL, IMPORT_REMOTE, NULL, NULL, "The region that is named is not known here.", false},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct import_request q;
        struct err err = {0};
        json_t *body = quoted(rows[i].body);
        check_ok(import_request_parse(&rules, body, rows[i].store, "here", &q, &err));
        check_int(q.kind, rows[i].kind);
        check_str(q.uri, rows[i].uri);
        check_str(q.unknown_store, rows[i].unknown_store);
        check_str(q.remote_error, rows[i].wrong);
        check_int(q.all_stores, rows[i].all_stores);
        check_str(q.remote_id, q.kind == IMPORT_REMOTE ? UUID : NULL);
        json_decref(body);
    }
}

static void the_image_must_be_ready_for_the_method(void **state)
{
    (void)state;
    static const char formats[] = "'container_format':'bare','disk_format':'raw'";
    static const struct {
        enum import_kind kind;
        const char *image, *store, *message; /* NULL: it is */
    } rows[] = {
        {IMPORT_DIRECT, "'status':'uploading','staged':{},", NULL, NULL},
        {IMPORT_WEB, "'status':'queued',", NULL, NULL},
        {IMPORT_COPY, "'status':'active',", NULL, NULL},
        {IMPORT_REMOTE, "'status':'queued',", NULL, NULL},
        {IMPORT_WEB, "'status':'importing',", NULL, "Another import of this image is running."},
        {IMPORT_WEB, "'status':'active',", NULL,
         "Image needs to be in 'queued' state to use m method, it is 'active'."},
        {IMPORT_DIRECT, "'status':'uploading',", NULL,
         "The data of the image is still being staged."},
        {IMPORT_WEB, "'status':'queued',", "x",
         "A store that is named does not exist, or is read-only."},
    };
    struct err err = {0};
    for (size_t i = 0; i < array_len(rows); i++) {
        const struct import_request q = {
            .kind = rows[i].kind, .method = "m", .unknown_store = rows[i].store};
        char text[200];
        (void)snprintf(text, sizeof(text), "{%s%s}", rows[i].image, formats);
        json_t *image = quoted(text);
        check_code(import_request_check(&q, image, &err),
                   rows[i].message != NULL ? TSR_ECONFLICT : 0);
        check_str(rows[i].message != NULL ? err.msg : NULL, rows[i].message);
        json_decref(image);
    }
    static const char *const lacks[][2] = {{"{'status':'queued','disk_format':'raw'}",
                                            "'container_format' needs to be set before import"},
                                           {"{'status':'queued','container_format':'bare'}",
                                            "'disk_format' needs to be set before import"}};
    for (size_t i = 0; i < array_len(lacks); i++) {
        const struct import_request q = {.kind = IMPORT_WEB, .method = "m"};
        json_t *image = quoted(lacks[i][0]);
        check_code(import_request_check(&q, image, &err), TSR_ECONFLICT);
        check_str(err.msg, lacks[i][1]);
        json_decref(image);
    }
}

static void a_host_uses_the_proxy_unless_it_is_excepted(void **state)
{
    (void)state;
    const struct config_list except = {
        .items = (char *[]){"plain", "*.near", "10.0.0.0/8", "fd00::/8"}, .count = 4};
    static const char proxy[] = "http://p:1";
    static const struct {
        const char *host;
        bool direct;
    } rows[] = {{"far", false},    {"plain", true},    {"PLAIN", true},    {"x.near", true},
                {"near", false},   {"xnear", false},   {"10.9.9.9", true}, {"11.0.0.1", false},
                {"fd00::1", true}, {"2a00::1", false}, {"10.x", false}};
    struct import_rules r = {.proxy = proxy, .proxy_except = &except};
    for (size_t i = 0; i < array_len(rows); i++) {
        check_str(import_rules_proxy(&r, rows[i].host), rows[i].direct ? NULL : proxy);
    }
    r.proxy = "";
    check_str(import_rules_proxy(&r, "far"), NULL);
    r.proxy = NULL;
    check_str(import_rules_proxy(&r, "far"), NULL);
    check_str(import_rules_region(&rules, "two"), "https://b");
    check_str(import_rules_region(&rules, "three"), NULL);
    check_str(import_rules_region(&r, "two"), NULL);
}

TEST_MAIN(cmocka_unit_test(a_request_of_wrong_form_is_refused),
          cmocka_unit_test(a_request_tells_what_is_imported_and_from_where),
          cmocka_unit_test(the_image_must_be_ready_for_the_method),
          cmocka_unit_test(a_host_uses_the_proxy_unless_it_is_excepted))
