/* tessera orphans: data that the hosts store although no image has it, as after a restore. The
 * command counts it, makes images of it (--recover), or lets the hosts delete it (--remove). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/change.h"
#include "cli/cli.h"
#include "cli/replica/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/hosts.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum {
    RECOVER_MS = 24 * 3600 * 1000, /* the answer comes when all of the data was read twice */
};

struct survey {
    struct cli *cli;
    json_t *rows;      /* {host, count, bytes, ...} of each image host; -1: it did not answer */
    json_t *unknown;   /* {host, reason} of the hosts whose orphans are not all known */
    json_t *orphans;   /* manifest -> {size, hosts}; NULL: only count them */
    json_t *listings;  /* host -> the digest of what it has listed */
    struct buf absent; /* the ids of the hosts that listed nothing, with commas */
    bool recovers;
};

static const char *reason_of(struct cli *cli, int status, const json_t *answer)
{
    return status < 0 ? connection_trouble(&cli->conn, status, answer)
                      : json_str_or(json_obj(answer, "error"), "message", "the service refused");
}

/* --- asking the hosts ----------------------------------------------------------------------- */

/* Notes a page of a host's orphans, and moves @after behind it. False: it was the last one. */
static bool note_page(struct survey *s, const char *host, const json_t *page, char after[65])
{
    bool more = false;
    for (size_t i = 0; i < json_array_size(page); i++) {
        const json_t *item = json_array_get(page, i);
        const char *manifest = json_str_or(item, "manifest", "");
        if (strlen(manifest) != 64 || strcmp(manifest, after) <= 0) {
            continue;
        }
        if (json_obj(s->orphans, manifest) == NULL) {
            (void)json_object_set_new(s->orphans, manifest,
                                      json_pack("{s:s,s:I,s:[]}", "manifest", manifest, "size",
                                                (json_int_t)json_int(item, "size", -1), "hosts"));
        }
        (void)json_array_append_new(json_arr(json_obj(s->orphans, manifest), "hosts"),
                                    json_string(host));
        more = str_copy(after, 65, manifest);
    }
    return more;
}

static void note_unknown(struct survey *s, const char *host, const char *reason)
{
    (void)fprintf(stderr, "tessera: the orphans of host %s are not known: %s\n", host, reason);
    (void)json_array_append_new(s->unknown, json_pack("{s:s,s:s}", "host", host, "reason", reason));
}

static void note_row(struct survey *s, const char *host, const json_t *answer)
{
    static const char *const figures[] = {"count", "bytes", "pieces", "chunks", "fragment_bytes"};
    const json_t *unseen = json_arr(answer, "unseen");
    json_t *row = json_pack("{s:s,s:O*}", "host", host, "unseen", unseen);
    for (size_t i = 0; i < array_len(figures); i++) {
        (void)json_set_int(row, figures[i], json_int(answer, figures[i], -1));
    }
    (void)json_array_append_new(s->rows, row);
    for (size_t i = 0; i < json_array_size(unseen); i++) {
        char reason[700];
        (void)snprintf(reason, sizeof(reason), "its disk %.512s has failed or is not mounted",
                       json_string_value(json_array_get(unseen, i)));
        note_unknown(s, host, reason);
    }
}

static void ask_host(struct survey *s, const char *host, int64_t id)
{
    char path[900], after[65] = "";
    char_auto_t *name = connection_encode(host);
    json_t *answer = NULL;
    const char *trouble = NULL;
    do {
        json_decref(answer);
        (void)snprintf(path, sizeof(path), "/v1/hosts/%.765s/orphans%s%s", name,
                       s->orphans != NULL ? "?after=" : "", after);
        int status = connection_try(&s->cli->conn, "GET", path, NULL, &answer);
        if (status != 200) {
            trouble = reason_of(s->cli, status, answer);
        } else if (json_bool(answer, "stale", false)) {
            trouble = "it is behind, or has no quorum";
        } else if (after[0] == '\0' && json_str(answer, "listing") != NULL) {
            (void)json_set_str(s->listings, host, json_str(answer, "listing"));
        }
    } while (trouble == NULL && s->orphans != NULL &&
             note_page(s, host, json_arr(answer, "manifests"), after));
    if (trouble != NULL) {
        note_unknown(s, host, trouble);
        (void)json_object_del(s->listings, host);
        (void)buf_printf(&s->absent, "%s%lld", s->absent.size > 0 ? "," : "", (long long)id);
    }
    note_row(s, host, answer);
    json_decref(answer);
}

/* Whether a host's answer, or its row, counts any orphan or fragment. */
static bool counts_any(const json_t *figures)
{
    return json_int(figures, "count", 0) > 0 || json_int(figures, "pieces", 0) > 0 ||
           json_int(figures, "chunks", 0) > 0;
}

/* A restore can make a witness of a host that has image data. */
static bool witness_has_orphans(struct cli *cli, const char *host)
{
    char path[900];
    char_auto_t *name = connection_encode(host);
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/hosts/%.765s/orphans", name);
    return connection_try(&cli->conn, "GET", path, NULL, &answer) == 200 && counts_any(answer);
}

static int ask_hosts(struct survey *s)
{
    json_auto_t *answer = NULL;
    json_t *host;
    size_t i;
    int rv = cli_call(s->cli, "GET", "/v1/hosts", NULL, &answer);
    json_array_foreach(json_arr(rv == CLI_OK ? answer : NULL, "hosts"), i, host)
    {
        const char *name = json_str_or(host, "name", "?");
        if (cmd_scrub_host_has_images(host) ||
            (!hosts_down_or_left(host) && witness_has_orphans(s->cli, name))) {
            ask_host(s, name, json_int(host, "id", 0));
        }
    }
    return rv;
}

static void print_rows(const json_t *rows)
{
    static const char *const titles[] = {"HOST", "DATA OF IMAGES", "SIZE", "FRAGMENTS"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        char count[24] = "?", bytes[32] = "-", fragments[32] = "-";
        if (json_int(row, "count", -1) >= 0) {
            (void)snprintf(count, sizeof(count), "%lld", (long long)json_int(row, "count", 0));
            format_bytes(json_int(row, "bytes", 0), bytes);
        }
        if (json_int(row, "fragment_bytes", 0) > 0) {
            format_bytes(json_int(row, "fragment_bytes", 0), fragments);
        }
        const char *cells[] = {json_str(row, "host"), count, bytes, fragments};
        table_row(t, cells);
    }
    table_print(t);
}

bool cmd_orphans_print_sole(const json_t *answer)
{
    char images[COUNT_TEXT], bytes[32];
    int64_t count = json_int(answer, "orphans", 0);
    format_bytes(json_int(answer, "orphan_bytes", 0), bytes);
    if (count > 0) {
        (void)printf(
            "  No other host has the data of %s (%s) that the cluster does not know.\n"
            "  Before you give up that disk, keep the data with `tessera orphans --recover`,\n"
            "  or delete it with `tessera orphans --remove`.\n",
            str_count(images, count, "image"), bytes);
    }
    if (json_bool(answer, "orphans_unknown", false)) {
        (void)puts("  A host did not list its orphans, and may have the only copy of some.");
    }
    return count > 0;
}

/* --- removing ------------------------------------------------------------------------------- */

static bool has_listed_any(const struct survey *s, const char *host)
{
    json_t *row;
    size_t i;
    json_array_foreach(s->rows, i, row)
    {
        if (strcmp(json_str_or(row, "host", ""), host) == 0) {
            return counts_any(row);
        }
    }
    return false;
}

/* Each host refuses if its orphans are no longer those that it has listed. */
static int remove_listed(struct survey *s)
{
    const char *host;
    json_t *listing;
    json_object_foreach(s->listings, host, listing)
    {
        char path[1000];
        char_auto_t *name = connection_encode(host);
        json_auto_t *answer = NULL;
        (void)snprintf(path, sizeof(path), "/v1/hosts/%.765s/orphans?listing=%.64s", name,
                       json_string_value(listing));
        int status = connection_try(&s->cli->conn, "DELETE", path, NULL, &answer);
        if (status != 204) {
            (void)fprintf(stderr, "tessera: the orphans of host %s %s removed: %s\n", host,
                          status < 0 ? "may or may not have been" : "were not",
                          reason_of(s->cli, status, answer));
            return status < 0 || status == 503 ? CLI_UNAVAILABLE : CLI_FAILED;
        }
        if (!s->cli->json && !s->cli->quiet) {
            (void)printf(has_listed_any(s, host) ? "The orphans of host %s were removed.\n"
                                                 : "Host %s has listed no orphans.\n",
                         host);
            (void)fflush(stdout);
        }
    }
    return CLI_OK;
}

static void print_removed(const struct survey *s)
{
    const char *manifest;
    json_t *orphan;
    if (s->cli->json || s->cli->quiet || json_object_size(s->orphans) == 0) {
        return;
    }
    json_object_foreach(s->orphans, manifest, orphan)
    {
        char size[32];
        format_bytes(json_int(orphan, "size", -1), size);
        (void)printf("removed %s (%s)\n", manifest, size);
    }
    (void)puts("While such data is in the trash, `tessera orphans --recover DIGEST` brings it "
               "back.");
}

/* A host that is away follows the order when it is back, and deletes data that nobody has seen. */
static int remove_all(struct survey *s, bool force, bool yes)
{
    char path[900];
    if (json_array_size(s->unknown) > 0 && !force) {
        (void)fputs("tessera: nothing was deleted. Bring these hosts and disks back first, or add "
                    "--force. Hosts then delete their orphans when they return, but a disk that "
                    "returns keeps them\n",
                    stderr);
        return CLI_UNAVAILABLE;
    }
    /* Each host removes only what its listing has, so a later orphan stays. */
    char orphans[COUNT_TEXT];
    change_auto_t c = {.cli = s->cli, .yes = yes};
    if (change_has_person(&c) && !s->cli->json) {
        print_rows(s->rows);
    }
    change_question(&c, CHANGE_ASKS_PERSON,
                    "All hosts delete the image data to which no image refers, including %s. "
                    "`tessera orphans --recover` would make images of it instead.",
                    str_count(orphans, (int64_t)json_object_size(s->orphans), "orphan"));
    int rv = change_ask(&c);
    if (rv != CLI_OK || (rv = remove_listed(s)) != CLI_OK) {
        return rv;
    }
    print_removed(s);
    (void)snprintf(path, sizeof(path), "/v1/orphans?hosts=%s",
                   s->absent.size > 0 ? s->absent.data : "");
    return change_send(
        s->cli,
        &(struct change_request){"the rest of the data", NULL, "removed", "DELETE", path, NULL},
        NULL);
}

/* --- recovering ----------------------------------------------------------------------------- */

/* Adds the host's answer to @orphan, or the outcome "failed" and its reason. Returns the status. */
static int recover_one(struct cli *cli, json_t *orphan)
{
    char path[128];
    json_t *answer = NULL;
    json_auto_t *body = json_pack("{s:O}", "hosts", json_arr(orphan, "hosts"));
    (void)snprintf(path, sizeof(path), "/v1/orphans/%s/recover", json_str(orphan, "manifest"));
    int status = connection_try_with(&cli->conn, RETRY_ORPHAN, "POST", path, body, &answer);
    if (status == 200) {
        (void)json_object_update(orphan, answer);
    } else {
        (void)json_set_str(orphan, "outcome", "failed");
        (void)json_set_str(orphan, "reason", reason_of(cli, status, answer));
    }
    json_decref(answer);
    return status;
}

static void print_outcome(const struct cli *cli, const json_t *orphan)
{
    const char *outcome = json_str_or(orphan, "outcome", ""), *id = json_str(orphan, "image_id");
    const char *manifest = json_str(orphan, "manifest");
    char size[32];
    format_bytes(json_int(orphan, "size", -1), size);
    if (id == NULL) {
        (void)fprintf(stderr, "tessera: orphan %.12s (%s) was not recovered: %s\n", manifest, size,
                      json_str_or(orphan, "reason", "the host names no image"));
    } else if (cli->json || cli->quiet) {
        return;
    } else if (strcmp(outcome, "recovered") == 0) {
        (void)printf("%s  %s  %s  %s\n", id, json_str_or(orphan, "name", "-"),
                     json_str_or(orphan, "disk_format", "-"), size);
    } else {
        (void)printf("orphan %.12s belongs to image %s already\n", manifest, id);
    }
    (void)fflush(stdout);
}

static int recover_all(struct survey *s)
{
    struct cli *cli = s->cli;
    json_t *orphan, *list = json_array();
    const char *manifest;
    int64_t recovered = 0, failed = 0;
    int status = 0;
    cli->conn.timeout_ms = RECOVER_MS;
    json_object_foreach(s->orphans, manifest, orphan)
    {
        status = recover_one(cli, orphan);
        print_outcome(cli, orphan);
        recovered += strcmp(json_str_or(orphan, "outcome", ""), "recovered") == 0;
        failed += status != 200;
        (void)json_array_append(list, orphan);
        if (status < 0 || status == 401) {
            (void)fputs("tessera: run the same command again to continue\n", stderr);
            break;
        }
    }
    json_auto_t *out = json_pack("{s:o,s:O}", "orphans", list, "unknown_hosts", s->unknown);
    char count[COUNT_TEXT];
    if (cli->json) {
        print_json(out);
    } else if (!cli->quiet) {
        (void)printf("%s recovered, %lld failed\n", str_count(count, recovered, "image"),
                     (long long)failed);
    }
    return status < 0 || json_array_size(s->unknown) > 0 ? CLI_UNAVAILABLE
           : failed > 0                                  ? CLI_FAILED
                                                         : CLI_OK;
}

/* The operator names the data, which may be in the trash and so in no list. */
static int take_named(struct survey *s)
{
    for (int i = 0; i < s->cli->argc; i++) {
        const char *manifest = s->cli->argv[i];
        if (strlen(manifest) != 64 || strspn(manifest, "0123456789abcdef") != 64) {
            (void)fprintf(stderr, "tessera: %s is not a digest of 64 hexadecimal digits\n",
                          manifest);
            return CLI_USAGE;
        }
        (void)json_object_set_new(
            s->orphans, manifest,
            json_pack("{s:s,s:i,s:[]}", "manifest", manifest, "size", -1, "hosts"));
    }
    return cli_connect(s->cli);
}

static int find_orphans(struct survey *s)
{
    if (s->cli->argc > 0) {
        return take_named(s);
    }
    int rv = cli_connect(s->cli);
    return rv == CLI_OK ? ask_hosts(s) : rv;
}

static int handle_orphans(struct survey *s, bool removes, bool force, bool yes)
{
    int rv = find_orphans(s);
    if (rv != CLI_OK) {
        return rv;
    }
    if (s->recovers) {
        return recover_all(s);
    }
    if (removes) {
        return remove_all(s, force, yes);
    }
    if (s->cli->json) {
        print_json(s->rows);
    } else {
        print_rows(s->rows);
    }
    return CLI_OK;
}

int cmd_orphans(struct cli *cli)
{
    bool recovers = cli_flag(cli, "--recover"), removes = cli_flag(cli, "--remove");
    bool force = cli_flag(cli, "--force"), yes = cli_flag(cli, "--yes");
    if ((cli->argc != 0 && !recovers) ||
        cli_excludes(recovers && removes, "--recover", "--remove") ||
        cli_needs(force && !removes, "--force", "--remove")) {
        return CLI_USAGE;
    }
    struct survey s = {.cli = cli,
                       .rows = json_array(),
                       .unknown = json_array(),
                       .orphans = recovers || removes ? json_object() : NULL,
                       .listings = json_object(),
                       .recovers = recovers};
    int rv = handle_orphans(&s, removes, force, yes);
    json_decref(s.rows);
    json_decref(s.unknown);
    json_decref(s.orphans);
    json_decref(s.listings);
    buf_free(&s.absent);
    return rv;
}
