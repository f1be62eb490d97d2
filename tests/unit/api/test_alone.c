/* A host without a majority: what it still answers, and to whom. It cannot hear that a right was
 * taken away, so it relies on what it knows for a while, and then only on what is public. */
#include "heads.h"

enum { READS_MS = 3000000, RIGHTS_MS = 30000 }; /* how long old reads and old rights are good */
enum image { OWN, LENT, OPEN };

static struct cluster_health health;
static struct member owner;
static char images[3][40], limited[512];

void cluster_call(struct cluster *c, struct cluster_call *call)
{
    (void)c;
    fail_msg("nobody answers %s", call->method);
}

void cluster_health(struct cluster *c, struct cluster_health *out)
{
    (void)c;
    *out = health;
}

static void options(struct api_options *o)
{
    o->stale.reads.max_ms = READS_MS;
    o->stale.rights.max_ms = RIGHTS_MS;
}

static void lose_majority(void)
{
    meta_detach(s.meta);
}

static void make_image(enum image which, const char *token, const char *text)
{
    struct answer *a = call("POST", "/v2/images", token, text);
    check_int(a->status, 201);
    snprintf(images[which], sizeof(images[0]), "%s", json_str_or(a->body, "id", ""));
}

/* A token of an application credential that only lists images. */
static void make_limited(void)
{
    char path[100], text[300];
    snprintf(path, sizeof(path), "/v3/users/%s/application_credentials", owner.user);
    struct answer *a = call("POST", path, owner.token,
                            "{'application_credential':{'name':'c','secret':'s','access_rules':[{"
                            "'service':'image','method':'GET','path':'/v2/images'}]}}");
    check_int(a->status, 201);
    snprintf(text, sizeof(text),
             "{'auth':{'identity':{'methods':['application_credential'],"
             "'application_credential':{'id':'%s','secret':'s'}}}}",
             json_str_or(json_obj(a->body, "application_credential"), "id", ""));
    a = call("POST", "/v3/auth/tokens", NULL, text);
    check_int(a->status, 201);
    snprintf(limited, sizeof(limited), "%s", a->subject);
}

static int open_alone(void **state)
{
    static char service; /* nobody looks into it */
    char path[100], text[100];
    site_cluster = (struct cluster *)(void *)&service;
    site_options = options;
    health = (struct cluster_health){.ready = true, .met = true, .calm_ms = UINT64_MAX};
    int rv = site_open(state);
    make_member("owner", &owner);
    make_image(OWN, owner.token, "{'name':'own'}");
    make_image(LENT, admin(), "{'name':'lent','visibility':'shared'}");
    make_image(OPEN, admin(), "{'name':'open','visibility':'public'}");
    snprintf(path, sizeof(path), "/v2/images/%s/members", images[LENT]);
    snprintf(text, sizeof(text), "{'member':'%s'}", owner.project);
    check_int(call("POST", path, admin(), text)->status, 200);
    make_limited();
    on_loop(lose_majority);
    health.ready = false;
    return rv;
}

static int close_alone(void **state)
{
    http_client_reply_free(&last);
    return site_close(state);
}

/* The status of a read after so long without a majority. The path has the id of that image for
 * %s. */
static int ask(uint64_t stale_ms, const char *token, const char *template, enum image which)
{
    char path[200];
    health.stale_ms = stale_ms;
    snprintf(path, sizeof(path), template, images[which]);
    return send_it("GET", path, (struct sent){.token = token});
}

#define LONELY "The service has no quorum at present"
#define RIGHTS LONELY ": access rights cannot be checked any more."
#define UNSURE "This host cannot tell at present whether there is an image with ID "

static void what_it_knows_is_good_for_a_while(void **state)
{
    (void)state;
    static const struct {
        uint64_t stale_ms;
        const char *path;
        enum image image;
        int status;
        const char *says; /* an error, or the seconds in X-Tessera-Stale */
    } rows[] = {
        {RIGHTS_MS, "/v2/images", OWN, 200, "30"},
        {RIGHTS_MS, "/v2/images/%s", OWN, 200, "30"},
        {RIGHTS_MS, "/v2/images/%s", LENT, 200, "30"},
        {RIGHTS_MS, "/v2/images/%s/members", OWN, 200, "30"},
        {RIGHTS_MS, "/v2/images/%s0", OWN, 404, "No image found with ID "},
        {RIGHTS_MS, "/v2/images/00000000-0000-4000-8000-000000000000", OWN, 503, UNSURE},
        {RIGHTS_MS, "/v2/images/%s/members/none", OWN, 503, "This host cannot tell at present"},
        {RIGHTS_MS, "/v1/uploads/none", OWN, 404, ""},
        {RIGHTS_MS, "/v1/uploads/00000000-0000-4000-8000-000000000000", OWN, 503,
         "This host cannot tell at present"},
        {RIGHTS_MS, "/v2/images/%s/file", OWN, 503, "This host cannot tell at present whether the"},
        {RIGHTS_MS + 1, "/v2/images/%s", OWN, 503, UNSURE},
        {RIGHTS_MS + 1, "/v2/images/%s", LENT, 503, UNSURE},
        {RIGHTS_MS + 1, "/v2/images/%s", OPEN, 200, "30"},
        {RIGHTS_MS + 1, "/v2/images", OWN, 503, RIGHTS},
        {RIGHTS_MS + 1, "/v2/images?visibility=private", OWN, 503, RIGHTS},
        {RIGHTS_MS + 1, "/v2/images?visibility=public", OWN, 200, "30"},
        {RIGHTS_MS + 1, "/v2/images/%s/members", OWN, 503, RIGHTS},
        {RIGHTS_MS + 1, "/v2/schemas/image", OWN, 200, ""},
        {READS_MS, "/v2/images/%s", OPEN, 200, "3000"},
        {READS_MS + 1, "/v2/images/%s", OPEN, 503, LONELY "."},
    };
    for (size_t n = 0; n < array_len(rows); n++) {
        int status = ask(rows[n].stale_ms, owner.token, rows[n].path, rows[n].image);
        if (status != rows[n].status) {
            print_message("%llu ms, %s\n", (unsigned long long)rows[n].stale_ms, rows[n].path);
        }
        check_int(status, rows[n].status);
        if (rows[n].status == 200) {
            check_str(reply_header("X-Tessera-Stale"), rows[n].says);
        } else {
            check(reply_says(rows[n].says));
        }
        check_str(reply_header("Retry-After"), rows[n].status == 503 ? "1" : "");
    }
}

/* Some clients repeat an upload by themselves after a 503, and then send only the rest. */
static void an_upload_is_refused_so_that_nobody_sends_the_rest(void **state)
{
    (void)state;
    static const struct {
        const char *agent;
        int status;
    } rows[] = {{"User-Agent: curl/8", 503},
                {"User-Agent: python-glanceclient", 502},
                {"User-Agent: openstacksdk/1.0 keystoneauth1/5", 502},
                {"User-Agent: x keystoneauth1/5", 502}};
    char path[100];
    snprintf(path, sizeof(path), "/v2/images/%s/file", images[OWN]);
    health.stale_ms = 1000;
    for (size_t i = 0; i < array_len(rows); i++) {
        struct sent sent = {.token = owner.token,
                            .headers = {rows[i].agent},
                            .type = "application/octet-stream",
                            .body = "data",
                            .size = 4};
        check_int(send_it("PUT", path, sent), rows[i].status);
        check_str(reply_header("Retry-After"), rows[i].status == 503 ? "1" : "");
    }
}

static void nothing_changes_and_nobody_logs_in(void **state)
{
    (void)state;
    char path[100];
    health.stale_ms = 10001;
    struct answer *a = login("owner", "pw", NULL);
    check_int(a->status, 503);
    check_str(message(a), LONELY ": nobody can log in.");
    snprintf(path, sizeof(path), "/v2/images/%s", images[OWN]);
    a = call("DELETE", path, owner.token, NULL);
    check_int(a->status, 503);
    check_str(message(a), LONELY ". Nothing was changed.");
    check_int(ask(0, owner.token, "/v2/images/%s", OWN), 200);
}

#define REMOVED "This host was removed from the cluster: use another one."

/* Nobody has to wait for a majority to learn that. */
static void a_host_that_was_removed_says_so(void **state)
{
    (void)state;
    static const struct {
        const char *method, *path, *type, *body;
    } changes[] = {{"POST", "/v2/images", "application/json", "{}"},
                   {"DELETE", "/v2/images/%s", NULL, NULL},
                   {"PUT", "/v2/images/%s/file", "application/octet-stream", "data"},
                   {"POST", "/v1/uploads", "application/json", "{}"},
                   {"POST", "/v1/join-tokens", "application/json", "{}"},
                   {"PATCH", "/v1/hosts/host2", "application/json", "{}"},
                   {"POST", "/identity/v3/auth/tokens", "application/json", "{}"}};
    char path[200];
    check_int(ask(READS_MS, owner.token, "/v2/images/%s", OPEN), 200);
    check_str(reply_header("X-Tessera-Removed"), "");
    health.removed = true;
    check_int(ask(READS_MS, owner.token, "/v2/images/%s", OPEN), 503);
    check_str(reply_header("X-Tessera-Removed"), "true");
    check_int(ask(0, owner.token, "/v2/images/%s", OWN), 503);
    check_int(ask(READS_MS, owner.token, "/v2/images", OWN), 503);
    check(reply_says(REMOVED));
    for (size_t i = 0; i < array_len(changes); i++) {
        snprintf(path, sizeof(path), changes[i].path, images[OWN]);
        struct sent sent = {.token = owner.token,
                            .type = changes[i].type,
                            .body = changes[i].body,
                            .size = changes[i].body != NULL ? strlen(changes[i].body) : 0};
        check_int(send_it(changes[i].method, path, sent), 503);
        check(reply_says(REMOVED));
    }
    health.removed = false;
}

/* Nobody can get a new one. It counts if it was valid when the majority was lost. */
static void a_token_that_has_ended_since_reads_what_is_public(void **state)
{
    (void)state;
    char token[512];
    end_token(owner.token, 1000, token);
    check_int(ask(900 * 1000, token, "/v2/images/%s", OPEN), 401);
    check_int(ask(READS_MS, token, "/v2/images/%s", OPEN), 200);
    check_int(ask(READS_MS, token, "/v2/images?visibility=public", OPEN), 200);
    check_int(ask(READS_MS, token, "/v2/images/%s", OWN), 503);
    check_int(ask(READS_MS, token, "/v2/images", OWN), 401);
    check_int(ask(READS_MS, "tsr1.x", "/v2/images/%s", OPEN), 401);
    end_token(limited, 1000, token); /* its rules are not known any more */
    check_int(ask(READS_MS, token, "/v2/images/%s", OPEN), 401);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_it_knows_is_good_for_a_while),
        cmocka_unit_test(an_upload_is_refused_so_that_nobody_sends_the_rest),
        cmocka_unit_test(nothing_changes_and_nobody_logs_in),
        cmocka_unit_test(a_host_that_was_removed_says_so),
        cmocka_unit_test(a_token_that_has_ended_since_reads_what_is_public),
    };
    return cmocka_run_group_tests(tests, open_alone, close_alone);
}
