/* What operators ask the metadata: where replicas are, where images came from, and whether a
 * migration would be refused. */
#include "site.h"

static char ids[3][40]; /* with data, without, and from elsewhere */

static void make_image(const char *name, bool data, char id[40])
{
    char text[900];
    snprintf(text, sizeof(text),
             "{'name':'%s','owner':'p','disk_format':'raw','container_format':'bare'}", name);
    struct answer *a = call("POST", "/v2/images", admin(), text);
    check_int(a->status, 201);
    snprintf(id, 40, "%s", json_str_or(a->body, "id", ""));
    if (data) {
        snprintf(text, sizeof(text),
                 "{'op':'image.saving','id':'%s','session':'s','host':1,'kind':'upload'}", id);
        store_now(text);
        snprintf(text, sizeof(text),
                 "{'op':'image.activate','id':'%s','session':'s','manifest':'%064d','size':5,"
                 "'virtual_size':null,'checksum':'%032d','os_hash_algo':'sha512',"
                 "'os_hash_value':'ab','replicas':[1],'placement':[%s],'write_replicas':1}",
                 id, 1, 2, strcmp(name, "lacking") == 0 ? "1,2" : "1");
        store_now(text);
    }
}

static int open_images(void **state)
{
    int rv = site_open(state);
    store_now("{'op':'host.add','name':'second','zone':'','roles':['image'],'api_url':'u',"
              "'peer_address':'h:2','raft_address':'h:3','version':'1'}");
    make_image("whole", true, ids[0]);
    make_image("empty", false, ids[1]);
    make_image("lacking", true, ids[2]);
    return rv;
}

static void replicas_are_listed_by_host_and_by_what_is_missing(void **state)
{
    (void)state;
    static const struct {
        const char *query;
        size_t count;
        const char *first;
    } rows[] = {{"", 2, NULL},
                {"?missing=true", 1, "lacking"},
                {"?missing=false", 2, NULL},
                {"?host=holder", 2, NULL},
                {"?host=second", 1, "lacking"},
                {"?host=holder&missing=true", 1, "lacking"}};
    for (size_t n = 0; n < array_len(rows); n++) {
        const json_t *images =
            json_arr(get(admin(), 200, "/v1/replicas%s", rows[n].query)->body, "images");
        check_int(json_array_size(images), rows[n].count);
        if (rows[n].first != NULL) {
            const json_t *image = json_array_get(images, 0), *r = json_arr(image, "replicas");
            check_str(json_str(image, "name"), rows[n].first);
            check_int(json_array_size(r), 2);
            check_str(json_str(json_array_get(r, 0), "host"), "holder");
            check_str(json_str(json_array_get(r, 0), "state"), "present");
            check_str(json_str(json_array_get(r, 1), "host"), "second");
            check_str(json_str(json_array_get(r, 1), "state"), "missing");
            check(json_bool(json_array_get(r, 1), "placed", false));
        }
    }
    (void)get(admin(), 404, "/v1/replicas?host=third");
    struct answer *a =
        get(admin(), 200, "/v1/replicas?marker=ffffffff-ffff-4fff-bfff-ffffffffffff");
    check_int(json_array_size(json_arr(a->body, "images")), 0);
    check(json_str(a->body, "next") == NULL);
}

/* Why the migration of that image would be refused; "" if it would not. */
static const char *refusal(const char *item)
{
    static char why[300];
    char text[600];
    snprintf(text, sizeof(text), "{'images':[%s]}", item);
    struct answer *a = call("POST", "/v1/images/check", admin(), text);
    check_int(a->status, 200);
    const json_t *one = json_array_get(json_arr(a->body, "refusals"), 0);
    snprintf(why, sizeof(why), "%s", json_is_string(one) ? json_string_value(one) : "");
    return why;
}

static void a_migration_learns_what_would_be_refused(void **state)
{
    (void)state;
    char path[200], text[200];
    check_str(refusal("{'image':{'name':'x'}}"), "");
    check_str(refusal("{'image':{'name':'x'},'size':1000,'members':128}"), "");
    check_str(refusal("{'image':{'name':'x'},'size':1001}"),
              "The image is larger than the limit of 1000 bytes.");
    check_str(refusal("{'image':{'name':'x'},'members':129}"),
              "The limit of 128 members of an image is exceeded.");
    check(strstr(refusal("{'image':{'name':1}}"), "Invalid value for 'name'") != NULL);
    make_image("gone", false, ids[1]);
    snprintf(path, sizeof(path), "/v2/images/%s", ids[1]);
    check_int(call("DELETE", path, admin(), NULL)->status, 204);
    snprintf(text, sizeof(text), "{'image':{'id':'%s'}}", ids[1]);
    check(strstr(refusal(text), "ids are not used again") != NULL);
    check_int(call("POST", "/v1/images/check", admin(), "{}")->status, 400);
    s.limits.replicas = 2;
    for (int strict = 0; strict < 2; strict++) {
        s.limits.raw_strict = strict != 0;
        struct answer *a = call("POST", "/v1/images/check", admin(), "{'images':[]}");
        check_int(json_bool(a->body, "raw_strict", strict == 0), strict);
        check_int(json_int(a->body, "replicas", 0), 2);
    }
    s.limits.replicas = 0;
    s.limits.raw_strict = false;
}

static void images_are_found_by_their_origin(void **state)
{
    (void)state;
    char text[300];
    snprintf(text, sizeof(text),
             "{'op':'image.origin','id':'%s','from':'old','created_at':1,'updated_at':1}", ids[0]);
    store_now(text);
    struct answer *a = get(admin(), 200, "/v1/origins?from=old");
    check_int(json_array_size(json_arr(a->body, "images")), 1);
    check_str(json_str(json_array_get(json_arr(a->body, "images"), 0), "id"), ids[0]);
    check(json_str(a->body, "next") == NULL);
    a = get(admin(), 200, "/v1/origins?from=ol");
    check_int(json_array_size(json_arr(a->body, "images")), 0);
    a = get(admin(), 200, "/v1/origins");
    check_int(json_array_size(json_arr(a->body, "images")), 0);
    a = get(admin(), 200, "/v1/origins?from=old&marker=%s", ids[0]);
    check_int(json_array_size(json_arr(a->body, "images")), 0);
}

static void rights_are_told_for_the_images_that_the_caller_sees(void **state)
{
    (void)state;
    struct member m;
    make_member("asker", &m);
    struct answer *a = get(m.token, 200, "/v1/rights?images=%s,%s", ids[0], ids[2]);
    check_int(json_object_size(json_obj(a->body, "images")), 0); /* they are another project's */
    a = get(admin(), 200, "/v1/rights?images=%s,%s", ids[0], ids[2]);
    check_int(json_object_size(json_obj(a->body, "images")), 2);
    check(json_array_size(json_arr(a->body, "rights")) > 0);
    (void)get(admin(), 400, "/v1/rights?images=%.35s", ids[0]);
    (void)get(admin(), 400, "/v1/rights?images=%s0", ids[0]);
}

static void values_that_nova_rejects_are_named(void **state)
{
    (void)state;
    struct answer *a =
        call("POST", "/v1/properties/check", admin(),
             "{\"properties\": {\"hw_disk_bus\": \"floppy\", \"os_type\": \"linux\", "
             "\"own\": \"any\", \"hw_vif_model\": 7}}");
    const json_t *rejected = json_arr(a->body, "rejected");
    check_int(json_array_size(rejected), 1);
    check_str(json_str(json_array_get(rejected, 0), "property"), "hw_disk_bus");
    check(strstr(json_str(json_array_get(rejected, 0), "accepted"), "virtio") != NULL);
    check_int(call("POST", "/v1/properties/check", admin(), "{\"properties\": []}")->status, 400);
    check_int(call("POST", "/v1/properties/check", admin(), "[]")->status, 400);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_are_listed_by_host_and_by_what_is_missing),
        cmocka_unit_test(a_migration_learns_what_would_be_refused),
        cmocka_unit_test(images_are_found_by_their_origin),
        cmocka_unit_test(rights_are_told_for_the_images_that_the_caller_sees),
        cmocka_unit_test(values_that_nova_rejects_are_named),
    };
    return cmocka_run_group_tests(tests, open_images, site_close);
}
