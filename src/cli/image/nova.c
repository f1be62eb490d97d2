#include "cli/image/nova.h"

#include <string.h>
#include <unistd.h>

#include "cli/image/nova_reply.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/login.h"
#include "tessera/sys/clock.h"

enum {
    LOOKUPS_MS = 10000, /* for all single servers together */
    SERVICES_MS = 20000,
    PAGE_MS = 120000,
    PAGE_BYTES_MAX = 256 * 1024 * 1024, /* a thousand servers, each with its user data */
    PROGRESS_SERVERS = 2000,            /* between two lines of progress in a log */
    LOOKUPS = 8,                        /* at a time, in each region */
};

/* --- regions -------------------------------------------------------------------------------- */

/* The URL for the login's interface in the region of @endpoint, or else the public one, or any. */
static const char *url_in_region(const json_t *cloud, json_t *service, const json_t *endpoint)
{
    json_auto_t *same = json_array(), *settings = json_deep_copy(cloud);
    json_t *other;
    size_t i;
    json_array_foreach(json_arr(service, "endpoints"), i, other)
    {
        if (strcmp(login_region(other), login_region(endpoint)) == 0) {
            (void)json_array_append(same, other);
        }
    }
    json_auto_t *token =
        json_pack("{s:[{s:s,s:O}]}", "catalog", "type", "compute", "endpoints", same);
    (void)json_set_str(settings, "compute_region_name", login_region(endpoint));
    const json_t *unused, *found = login_endpoint(settings, token, "compute", &unused);
    if (found == NULL) {
        found = login_endpoint(NULL, token, "compute", &unused);
    }
    return json_str_or(found != NULL ? found : json_array_get(same, 0), "url", "");
}

static void add_region(json_t *regions, const char *address, const char *name)
{
    char url[LOGIN_URL];
    (void)login_full_url(address, url, sizeof(url));
    for (size_t n = strlen(url); n > 0 && url[n - 1] == '/'; n--) {
        url[n - 1] = '\0';
    }
    (void)json_object_set_new(regions, url,
                              json_sprintf("Nova%s%s", name[0] != '\0' ? " in " : "", name));
}

/* Fills @regions with {URL: its name in messages}. Several regions may boot from one library, so
 * the login's region only says which of them compute_endpoint_override replaces. */
static int find_regions(const struct connection *conn, json_t *regions, struct err *err)
{
    if (conn->token == NULL) {
        return err_set(err, TSR_EFORBIDDEN,
                       "Nova was not asked, because that needs an administrator's login instead of "
                       "the local socket");
    }
    const char *override = login_override(conn->cloud, "compute");
    const json_t *unused, *own = login_endpoint(conn->cloud, conn->login, "compute", &unused);
    json_t *catalog = json_arr(conn->login, "catalog"), *service, *endpoint;
    size_t i, k;
    if (override != NULL) {
        add_region(regions, override, login_region(own));
    }
    json_array_foreach(catalog, i, service)
    {
        bool is_nova = strcmp(json_str_or(service, "type", ""), "compute") == 0;
        json_array_foreach(is_nova ? json_arr(service, "endpoints") : NULL, k, endpoint)
        {
            if (override == NULL || strcmp(login_region(endpoint), login_region(own)) != 0) {
                add_region(regions, url_in_region(conn->cloud, service, endpoint),
                           login_region(endpoint));
            }
        }
    }
    if (json_object_size(regions) > 0) {
        return 0;
    }
    return json_array_size(catalog) > 0
               ? err_set(err, TSR_ENOENT,
                         "Nova was not asked, because the catalog has no compute service")
               : err_set(err, TSR_EFORBIDDEN,
                         "Nova was not asked, because this login has no catalog");
}

bool nova_is_absent(const struct cli *cli)
{
    json_auto_t *regions = tsr_need(json_object());
    return find_regions(&cli->conn, regions, &(struct err){0}) == TSR_ENOENT;
}

/* --- calls ---------------------------------------------------------------------------------- */

/* One thread's way to the Nova of one region. */
struct caller {
    const struct connection *conn;
    struct http_client_session *session;
    const char *url, *name;
    uint64_t until_ms; /* 0: no limit */
    int status;        /* of the last reply, or 0 */
};

static int refused(const struct caller *c, json_t *answer, struct err *err)
{
    if (c->status == 403) {
        return err_set(
            err, TSR_EFORBIDDEN,
            "%s has refused (HTTP 403): only an administrator may see the servers of all projects",
            c->name);
    }
    /* The only member is named after the kind of the error. */
    const json_t *fault = json_object_iter_value(json_object_iter(answer));
    return err_set(err, c->status == 401 ? TSR_EFORBIDDEN : TSR_EUNAVAILABLE,
                   "the request to %s has failed%s: %s", c->name,
                   site_status_note(c->status, answer).text,
                   json_str_or(fault, "message", "no reason given"));
}

static int get(struct caller *c, const char *path, uint64_t limit_ms, json_t **out, struct err *err)
{
    /* From this version on, Nova shows that a cell is down. */
    static const char *const headers[] = {"OpenStack-API-Version: compute 2.69"};
    uint64_t now = clock_now_ms();
    c->status = 0;
    if (c->until_ms != 0 && now >= c->until_ms) {
        return err_set(err, TSR_ETIMEOUT, "%s has not answered in time", c->name);
    }
    buf_auto_t url = {0};
    (void)buf_printf(&url, "%s%s", c->url, path);
    const struct http_client_request request = {.session = c->session,
                                                .method = "GET",
                                                .url = tsr_need(url.data),
                                                .headers = headers,
                                                .header_count = array_len(headers),
                                                .timeout_ms =
                                                    c->until_ms != 0 ? c->until_ms - now : limit_ms,
                                                .reply_max = PAGE_BYTES_MAX};
    struct http_client_reply reply = {0};
    struct err why = {0};
    int rv = connection_transfer(c->conn, &request, &reply, &why);
    if (rv != 0) {
        return err_set(err, rv == TSR_ETIMEOUT ? rv : TSR_EUNAVAILABLE, "%s does not answer: %s",
                       c->name, why.msg);
    }
    c->status = reply.status;
    *out = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    http_client_reply_free(&reply);
    return c->status == 200 ? 0 : refused(c, *out, err);
}

/* --- all servers ---------------------------------------------------------------------------- */

struct listing {
    struct caller caller;
    nova_visit *visit;
    void *arg;
    bool quiet, terminal;
    json_t *seen; /* its keys are ids, because a server can be in several lists */
    size_t logged;
};

static void show_progress(struct listing *l)
{
    size_t count = json_object_size(l->seen);
    if (!l->quiet && (l->terminal || count >= l->logged + PROGRESS_SERVERS)) {
        (void)fprintf(stderr, "%stessera: asking Nova: %zu servers so far%s",
                      l->terminal ? "\r\033[K" : "", count, l->terminal ? "" : "\n");
        l->logged = count;
    }
}

/* A list of several pages silently lacks the servers of a dead cell. Only its services show it. */
static int check_cells(struct caller *c, struct err *err)
{
    json_auto_t *answer = NULL;
    int rv = get(c, "/os-services?binary=nova-compute", SERVICES_MS, &answer, err);
    return rv == 0 ? nova_reply_services(answer, c->name, err) : rv;
}

static void visit_page(struct listing *l, const json_t *servers)
{
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        l->visit(l->arg, server);
        (void)json_set_bool(l->seen, json_str(server, "id"), true);
    }
    show_progress(l);
}

static int read_page(struct listing *l, const char *list, const char *marker, json_t **out,
                     struct err *err)
{
    buf_auto_t path = {0};
    (void)buf_append_str(&path, list);
    if (marker != NULL) {
        (void)buf_append_str(&path, "&marker=");
        (void)percent_encode(&path, marker, false);
    }
    int rv = get(&l->caller, tsr_need(path.failed ? NULL : path.data), PAGE_MS, out, err);
    return rv == 0 ? nova_reply_page(*out, l->caller.name, err) : rv;
}

static const json_t *last_server(const json_t *page)
{
    const json_t *servers = json_arr(page, "servers");
    return json_array_get(servers, json_array_size(servers) - 1);
}

/* The id of the latest server of @page before its last one, or NULL. One that is being built will
 * not do as a marker, because Nova may have it at two places of the list. */
static const char *marker_before_last(const json_t *page)
{
    const json_t *servers = json_arr(page, "servers");
    for (size_t n = json_array_size(servers); n >= 2; n--) {
        const json_t *server = json_array_get(servers, n - 2);
        if (strcmp(json_str_or(server, "status", ""), "BUILD") != 0) {
            return json_str(server, "id");
        }
    }
    return NULL;
}

/* The page @before had a link to a next one, which was empty. That is right if the last page was
 * just full. But Nova gives the same answer when a cell has failed or timed out, so this asks
 * again, and replaces *page. If that is empty too, the list must show its end: a page that begins
 * a little earlier has to end with the same server as @before. */
static int confirm_empty_page(struct listing *l, const char *list, const json_t *before,
                              json_t **page, struct err *err)
{
    const char *last = json_str(last_server(before), "id"), *earlier = marker_before_last(before);
    json_decref(*page);
    *page = NULL;
    int rv = read_page(l, list, last, page, err);
    if (rv != 0 || last_server(*page) != NULL || earlier == NULL) {
        return rv;
    }
    json_auto_t *end = NULL;
    rv = read_page(l, list, earlier, &end, err);
    if (rv == 0 && strcmp(json_str_or(last_server(end), "id", ""), last) != 0) {
        return err_set(err, TSR_EUNAVAILABLE,
                       "%s leaves servers out of its list, so a cell may have timed out: try again",
                       l->caller.name);
    }
    return rv;
}

/* For a moment of each boot, Nova has the server twice: as a request, and in its cell. It drops one
 * of them from the page, which is then short and has no link to the next one. So only an empty page
 * ends the list, or one that ends with the second copy of the server at which it began. */
static int read_list(struct listing *l, const char *list, struct err *err)
{
    json_auto_t *markers = tsr_need(json_object()), *before = NULL;
    for (const json_t *marker = NULL;;) {
        json_auto_t *page = NULL;
        int rv = read_page(l, list, json_str(marker, "id"), &page, err);
        if (rv == 0 && last_server(page) == NULL && nova_reply_has_next(before)) {
            rv = confirm_empty_page(l, list, before, &page, err);
        }
        if (rv != 0) {
            return rv;
        }
        json_t *servers = json_arr(page, "servers");
        visit_page(l, servers);
        json_t *last = json_array_get(servers, json_array_size(servers) - 1);
        const json_t *earlier = json_obj(markers, json_str_or(last, "id", ""));
        bool second_copy =
            earlier == marker && strcmp(json_str_or(marker, "status", ""), "BUILD") == 0;
        if ((last == NULL || second_copy) && !nova_reply_has_next(page)) {
            return 0;
        }
        if (last == NULL || earlier != NULL) {
            return err_set(err, TSR_EUNAVAILABLE, "%s repeats a page of its servers",
                           l->caller.name);
        }
        if (json_object_set(markers, json_str(last, "id"), last) != 0) {
            tsr_out_of_memory();
        }
        marker = last;
        json_decref(before);
        before = json_incref(page);
    }
}

static int read_region(struct listing *l, struct err *err)
{
    /* The usual list lacks soft-deleted servers. Theirs is read before and after it, because one
     * may be restored or deleted meanwhile. The usual one is read twice too: when a cell times out,
     * a page lacks its servers without any sign, and the next page begins after them. */
    static const char deleted[] = "/servers/detail?all_tenants=1&deleted=true&status=SOFT_DELETED";
    static const char usual[] = "/servers/detail?all_tenants=1";
    static const char *const lists[] = {deleted, usual, deleted, usual};
    show_progress(l);
    int rv = check_cells(&l->caller, err);
    for (size_t i = 0; i < array_len(lists) && rv == 0; i++) {
        rv = read_list(l, lists[i], err);
    }
    if (rv == 0) {
        rv = check_cells(&l->caller, err);
    }
    if (l->terminal && !l->quiet) {
        (void)fputs("\r\033[K", stderr);
    }
    return rv;
}

int nova_each_server(const struct cli *cli, nova_visit *visit, void *arg, struct err *err)
{
    json_auto_t *regions = tsr_need(json_object());
    int rv = find_regions(&cli->conn, regions, err);
    json_auto_t *seen = tsr_need(json_object());
    struct listing l = {.seen = seen,
                        .visit = visit,
                        .arg = arg,
                        .quiet = cli->quiet,
                        .terminal = isatty(STDERR_FILENO) == 1};
    l.caller = (struct caller){.conn = &cli->conn, .session = http_client_session_new()};
    json_t *name;
    json_object_foreach(regions, l.caller.url, name)
    {
        l.caller.name = json_string_value(name);
        if ((rv = read_region(&l, err)) != 0) {
            break;
        }
    }
    http_client_session_free(l.caller.session);
    return rv;
}

/* --- single servers ------------------------------------------------------------------------- */

struct wanted_server {
    const char *id;
    atomic_bool shelved;
};

/* Nova needs some tenths of a second for a server, so several threads share the work. Each region
 * has its own, so that one which hangs does not use up the time of the others. */
struct lookup {
    struct caller caller;
    struct wanted_server *servers;
    size_t count;
    atomic_size_t *next, next_in_region; /* the first thread of a region has the counter */
    pthread_t thread;
    bool started;
    struct err err; /* the last failure */
};

static void *look_up(void *arg)
{
    struct lookup *l = arg;
    l->caller.session = http_client_session_new();
    for (size_t i = (*l->next)++; i < l->count; i = (*l->next)++) {
        char path[64];
        struct err err = {0};
        json_auto_t *answer = NULL;
        (void)snprintf(path, sizeof(path), "/servers/%s", l->servers[i].id);
        int rv = get(&l->caller, path, LOOKUPS_MS, &answer, &err);
        /* Any other 404 comes from a wrong address, and says nothing about the server. */
        if (l->caller.status == 404 && json_obj(answer, "itemNotFound") != NULL) {
            continue;
        }
        if (rv != 0 || nova_reply_server(answer, l->caller.name, &err) != 0) {
            l->err = err;
        } else if (nova_reply_is_shelved(json_obj(answer, "server"))) {
            l->servers[i].shelved = true;
        }
    }
    http_client_session_free(l->caller.session);
    return NULL;
}

static int look_up_everywhere(const struct cli *cli, json_t *regions, struct wanted_server *servers,
                              size_t count, struct err *err)
{
    struct lookup *all = tsr_need(calloc(json_object_size(regions) * LOOKUPS, sizeof(*all))),
                  *end = all;
    struct caller caller = {.conn = &cli->conn, .until_ms = clock_now_ms() + LOOKUPS_MS};
    json_t *name;
    json_object_foreach(regions, caller.url, name)
    {
        atomic_size_t *next = &end->next_in_region;
        caller.name = json_string_value(name);
        for (size_t i = 0; i < LOOKUPS && i < count; i++, end++) {
            *end =
                (struct lookup){.caller = caller, .servers = servers, .count = count, .next = next};
            end->started = pthread_create(&end->thread, NULL, look_up, end) == 0;
        }
    }
    int rv = 0;
    for (struct lookup *l = all; l < end; l++) {
        if (l->started) {
            (void)pthread_join(l->thread, NULL);
        } else {
            (void)look_up(l);
        }
        if (l->err.code != 0) {
            *err = l->err;
            rv = err->code;
        }
    }
    free(all);
    return rv;
}

int nova_find_shelved(const struct cli *cli, json_t *servers, struct err *err)
{
    json_auto_t *regions = tsr_need(json_object());
    int rv = find_regions(&cli->conn, regions, err);
    if (rv != 0) {
        return rv;
    }
    struct wanted_server *wanted = tsr_need(calloc(json_object_size(servers) + 1, sizeof(*wanted)));
    size_t count = 0;
    for (void *at = json_object_iter(servers); at != NULL;
         at = json_object_iter_next(servers, at)) {
        wanted[count++].id = json_object_iter_key(at);
    }
    rv = look_up_everywhere(cli, regions, wanted, count, err);
    for (size_t i = 0; i < count; i++) {
        if (wanted[i].shelved) {
            (void)json_set_bool(servers, wanted[i].id, true);
        }
    }
    free(wanted);
    return rv;
}
