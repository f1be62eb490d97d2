/* Who may see and change which image, over real HTTP: each route asks for the right that it needs.
 */
#include "site.h"

enum { READER, MEMBER, GUEST, OTHER, ADMIN, SERVICE, CALLERS };
enum { PRIVATE, SHARED, COMMUNITY, PUBLIC, KINDS };
static const char *const kinds[] = {"private", "shared", "community", "public"};

/* The images belong to the project of READER and MEMBER. The shared ones are shared with GUEST's.
 */
static struct {
    struct member owner, guest, other;
    char reader[512], service[512];
    const char *tokens[CALLERS];
    char image[KINDS][40];
} w;

static void make_world(void)
{
    char user[33], scope[100], where[100];
    make_member("owner", &w.owner);
    make_member("guest", &w.guest);
    make_member("other", &w.other);
    make_user("reader", "default", user);
    snprintf(where, sizeof(where), "projects/%s", w.owner.project);
    snprintf(scope, sizeof(scope), "'project':{'id':'%s'}", w.owner.project);
    give(where, user, "reader");
    token_for(user, scope, w.reader);
    make_user("robot", "default", user);
    snprintf(where, sizeof(where), "projects/%s", w.other.project);
    snprintf(scope, sizeof(scope), "'project':{'id':'%s'}", w.other.project);
    give(where, user, "service");
    token_for(user, scope, w.service);
    w.tokens[READER] = w.reader;
    w.tokens[MEMBER] = w.owner.token;
    w.tokens[GUEST] = w.guest.token;
    w.tokens[OTHER] = w.other.token;
    w.tokens[ADMIN] = admin();
    w.tokens[SERVICE] = w.service;
}

static int open_world(void **state)
{
    int rv = site_open(state);
    make_world();
    return rv;
}

static void make_image(int kind, const char *more)
{
    char text[400], path[200];
    snprintf(text, sizeof(text), "{'name':'%s','visibility':'%s','owner':'%s','tags':['t']%s}",
             kinds[kind], kinds[kind], w.owner.project, more);
    struct answer *a = call("POST", "/v2/images", admin(), text);
    check_int(a->status, 201);
    snprintf(w.image[kind], sizeof(w.image[kind]), "%s", json_str_or(a->body, "id", ""));
    if (kind == SHARED) {
        snprintf(path, sizeof(path), "/v2/images/%s/members", w.image[kind]);
        snprintf(text, sizeof(text), "{'member':'%s'}", w.guest.project);
        check_int(call("POST", path, admin(), text)->status, 200);
    }
}

/* The image has data, as far as its record tells. */
static void activate(int kind)
{
    char text[900];
    snprintf(text, sizeof(text),
             "{'op':'image.saving','id':'%s','session':'s','host':1,'kind':'upload'}",
             w.image[kind]);
    store_now(text);
    snprintf(text, sizeof(text),
             "{'op':'image.activate','id':'%s','session':'s','manifest':'%064d','size':5,"
             "'virtual_size':null,'checksum':'%032d','os_hash_algo':'sha512','os_hash_value':'ab',"
             "'replicas':[1],'placement':[1],'write_replicas':1}",
             w.image[kind], 1, 2);
    store_now(text);
}

/* y: done; b: bad request; f: forbidden; n: there is no such thing; c: not in this state. */
static char letter(int status)
{
    return (char)(status / 100 == 2 ? 'y'
                  : status == 400   ? 'b'
                  : status == 403   ? 'f'
                  : status == 404   ? 'n'
                  : status == 409   ? 'c'
                                    : '?');
}

struct row {
    const char *method, *path, *body; /* {i}: the image; {g}: the project that it is shared with */
    const char *want[KINDS];          /* a letter for each caller */
};

static void fill(const char *template, const char *image, char *out, size_t size)
{
    size_t n = 0;
    for (const char *t = template; *t != '\0' && n < size; t++) {
        bool id = strncmp(t, "{i}", 3) == 0, guest = strncmp(t, "{g}", 3) == 0;
        if (id || guest) {
            n += (size_t)snprintf(out + n, size - n, "%s", id ? image : w.guest.project);
            t += 2;
        } else {
            out[n++] = *t;
        }
    }
    check(n < size);
    out[n] = '\0';
}

/* Each caller in turn asks for each kind of image. What was changed is made anew. */
static void check_rows(const struct row *rows, size_t count, void (*make)(int kind))
{
    for (size_t i = 0; i < count; i++) {
        for (int kind = 0; kind < KINDS; kind++) {
            char got[CALLERS + 1] = "", path[200], body[200];
            make(kind);
            for (int k = 0; k < CALLERS; k++) {
                fill(rows[i].path, w.image[kind], path, sizeof(path));
                fill(rows[i].body != NULL ? rows[i].body : "", w.image[kind], body, sizeof(body));
                media_type = strcmp(rows[i].method, "PATCH") == 0
                                 ? "application/openstack-images-v2.1-json-patch"
                             : strstr(path, "/file") != NULL ? "application/octet-stream"
                                                             : "application/json";
                struct answer *a =
                    call(rows[i].method, path, w.tokens[k], rows[i].body != NULL ? body : NULL);
                got[k] = letter(a->status);
                media_type = "application/json";
                if (got[k] == 'y' && strcmp(rows[i].method, "GET") != 0) {
                    make(kind);
                }
            }
            if (strcmp(got, rows[i].want[kind]) != 0) {
                print_message("%s %s %s, %s\n", rows[i].method, rows[i].path,
                              rows[i].body != NULL ? rows[i].body : "", kinds[kind]);
            }
            check_str(got, rows[i].want[kind]);
        }
    }
}

static void make_queued(int kind)
{
    make_image(kind, "");
}

static void every_route_of_an_image_asks_for_its_right(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"GET", "/v2/images/{i}", NULL, {"yynnyn", "yyynyn", "yyyyyn", "yyyyyn"}},
        {"GET", "/v2/images/{i}/file", NULL, {"fynnyn", "fyynyn", "fyyyyn", "fyyyyn"}},
        {"GET", "/v2/images/{i}/tasks", NULL, {"yynnyn", "yyynyn", "yyyyyn", "yyyyyn"}},
        {"GET", "/v2/images/{i}/members", NULL, {"ffnnfn", "yyynyn", "fffffn", "fffffn"}},
        {"GET", "/v2/images/{i}/members/{g}", NULL, {"nnnnnn", "yyynyn", "nnnnnn", "nnnnnn"}},
        {"GET", "/v2/images/{i}/locations", NULL, {"ffnnyy", "fffnyy", "ffffyy", "ffffyy"}},
        {"PATCH",
         "/v2/images/{i}",
         "[{'op':'replace','path':'/name','value':'x'}]",
         {"fynnyn", "fyfnyn", "fyffyn", "fyffyn"}},
        {"PATCH",
         "/v2/images/{i}",
         "[{'op':'replace','path':'/visibility','value':'public'}]",
         {"ffnnyn", "fffnyn", "ffffyn", "ffffyn"}},
        {"PATCH",
         "/v2/images/{i}",
         "[{'op':'replace','path':'/owner','value':'{g}'}]",
         {"ffnnyn", "fffnyn", "ffffyn", "ffffyn"}},
        {"DELETE", "/v2/images/{i}", NULL, {"fynnyn", "fyfnyn", "fyffyn", "fyffyn"}},
        {"PUT", "/v2/images/{i}/tags/a/b", NULL, {"fynnyn", "fyfnyn", "fyffyn", "fyffyn"}},
        {"DELETE", "/v2/images/{i}/tags/t", NULL, {"fynnyn", "fyfnyn", "fyffyn", "fyffyn"}},
        {"POST",
         "/v2/images/{i}/members",
         "{'member':'x'}",
         {"ffnnfn", "fyfnyn", "fffffn", "fffffn"}},
        {"PUT",
         "/v2/images/{i}/members/{g}",
         "{'status':'accepted'}",
         {"nnnnnn", "ffynyn", "nnnnnn", "nnnnnn"}},
        {"DELETE", "/v2/images/{i}/members/{g}", NULL, {"fnnnnn", "fyfnyn", "fnffnn", "fnffnn"}},
        /* data is refused because the image has no formats */
        {"PUT", "/v2/images/{i}/file", "data", {"fbnnbn", "fbfnbn", "fbffbn", "fbffbn"}},
        {"DELETE", "/v2/stores/tessera/{i}", NULL, {"ffffcf", "ffffcf", "ffffcf", "ffffcf"}},
    };
    check_rows(rows, array_len(rows), make_queued);
}

static void make_active(int kind)
{
    make_image(kind, ",'disk_format':'raw','container_format':'bare'");
    activate(kind);
}

static void make_deactivated(int kind)
{
    char path[200];
    make_active(kind);
    snprintf(path, sizeof(path), "/v2/images/%s/actions/deactivate", w.image[kind]);
    check_int(call("POST", path, admin(), NULL)->status, 204);
}

static void owners_switch_their_images_off_and_on(void **state)
{
    (void)state;
    static const char *const want[KINDS] = {"fynnyn", "fyfnyn", "fyffyn", "fyffyn"};
    struct row off = {"POST", "/v2/images/{i}/actions/deactivate", NULL, {NULL}};
    struct row on = {"POST", "/v2/images/{i}/actions/reactivate", NULL, {NULL}};
    memcpy(off.want, want, sizeof(want));
    memcpy(on.want, want, sizeof(want));
    check_rows(&off, 1, make_active);
    check_rows(&on, 1, make_deactivated);
}

static void the_data_of_a_deactivated_image_is_for_administrators(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"HEAD", "/v2/images/{i}/file", NULL, {"ffnnyn", "fffnyn", "ffffyn", "ffffyn"}},
    };
    check_rows(rows, array_len(rows), make_deactivated);
}

/* --- without an image ----------------------------------------------------------------------- */

static void routes_without_an_image_ask_for_their_rights(void **state)
{
    (void)state;
    static const struct {
        const char *method, *path, *body, *want;
    } rows[] = {
        {"GET", "/v2/images", NULL, "yyyyyf"},
        {"POST", "/v2/images", "{'name':'x'}", "fyyyyf"},
        {"POST", "/v2/images", "{'visibility':'community'}", "fyyyyf"},
        {"POST", "/v2/images", "{'visibility':'public'}", "ffffyf"},
        {"POST", "/v2/images", "{'owner':'{g}'}", "ffyfyf"},
        {"GET", "/v2/info/stores", NULL, "yyyyyy"},
        {"GET", "/v2/info/import", NULL, "yyyyyy"},
        {"GET", "/v2/info/usage", NULL, "yyyyyy"},
        {"GET", "/v2/info/import/detail", NULL, "ffffyy"},
        {"GET", "/v2/info/stores/detail", NULL, "ffffyy"},
        {"GET", "/v2/tasks", NULL, "ffffyf"},
        {"GET", "/v2/tasks/none", NULL, "ffffnf"},
        {"POST", "/v2/tasks", "{}", "ffffbf"},
        {"GET", "/v2/cache", NULL, "ffffnf"}, /* this host has no store */
        {"DELETE", "/v2/cache", NULL, "ffffnf"},
        {"PUT", "/v2/cache/none", NULL, "ffffnf"},
        {"DELETE", "/v2/cache/none", NULL, "ffffnf"},
        {"DELETE", "/v2/stores/other/none", NULL, "ffffcf"},
        {"DELETE", "/v2/stores/tessera/none", NULL, "ffffnf"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        char got[CALLERS + 1] = "", body[200];
        for (int k = 0; k < CALLERS; k++) {
            fill(rows[i].body != NULL ? rows[i].body : "", "", body, sizeof(body));
            got[k] = letter(
                call(rows[i].method, rows[i].path, w.tokens[k], rows[i].body != NULL ? body : NULL)
                    ->status);
        }
        if (strcmp(got, rows[i].want) != 0) {
            print_message("%s %s\n", rows[i].method, rows[i].path);
        }
        check_str(got, rows[i].want);
        check_int(
            call(rows[i].method, rows[i].path, NULL, rows[i].body != NULL ? "{}" : NULL)->status,
            401);
    }
}

/* --- lists ---------------------------------------------------------------------------------- */

/* The first letters of the images that a caller sees on the page of a query. */
static void listed(int caller, const char *query, char out[8])
{
    static const char names[] = "pscu"; /* private, shared, community, public */
    size_t i, n = 0;
    json_t *image;
    const json_t *images = json_arr(
        get(w.tokens[caller], 200, "/v2/images?name=in:private,shared,community,public&%s", query)
            ->body,
        "images");
    bool seen[KINDS] = {false};
    json_array_foreach(images, i, image)
    {
        for (int kind = 0; kind < KINDS; kind++) {
            seen[kind] = seen[kind] || strcmp(json_str_or(image, "id", ""), w.image[kind]) == 0;
        }
    }
    for (int kind = 0; kind < KINDS; kind++) {
        out[n] = names[kind];
        n += seen[kind];
    }
    out[n] = '\0';
}

static void lists_have_what_the_caller_may_see(void **state)
{
    (void)state;
    static const struct {
        const char *query, *want[SERVICE];
    } rows[] = {
        {"limit=1000", {"pscu", "pscu", "u", "u", "psu"}},
        {"limit=1000&visibility=all", {"pscu", "pscu", "cu", "cu", "pscu"}},
        {"limit=1000&visibility=public", {"u", "u", "u", "u", "u"}},
        {"limit=1000&visibility=community", {"c", "c", "c", "c", "c"}},
        {"limit=1000&visibility=private", {"p", "p", "", "", "p"}},
        {"limit=1000&visibility=shared", {"s", "s", "", "", "s"}},
        {"limit=1000&member_status=pending", {"pscu", "pscu", "su", "u", "psu"}},
        {"limit=1000&member_status=all&visibility=shared", {"s", "s", "s", "", "s"}},
        {"limit=1000&member_status=pending&visibility=offered", {"", "", "s", "", ""}},
        {"limit=1000&visibility=offered", {"", "", "", "", ""}},
    };
    for (int kind = 0; kind < KINDS; kind++) {
        make_queued(kind);
    }
    for (size_t i = 0; i < array_len(rows); i++) {
        for (int k = 0; k < SERVICE; k++) {
            char got[8];
            listed(k, rows[i].query, got);
            if (strcmp(got, rows[i].want[k]) != 0) {
                print_message("%s, caller %d\n", rows[i].query, k);
            }
            check_str(got, rows[i].want[k]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_route_of_an_image_asks_for_its_right),
        cmocka_unit_test(owners_switch_their_images_off_and_on),
        cmocka_unit_test(the_data_of_a_deactivated_image_is_for_administrators),
        cmocka_unit_test(routes_without_an_image_ask_for_their_rights),
        cmocka_unit_test(lists_have_what_the_caller_may_see),
    };
    return cmocka_run_group_tests(tests, open_world, site_close);
}
