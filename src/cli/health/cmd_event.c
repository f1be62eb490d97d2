/* tessera event list: who changed what, and what the cluster did. With --follow it goes on until it
 * is interrupted: it asks for what came after the last event it has seen, so it misses nothing when
 * the host goes away, and any other host can answer the next time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/cli.h"
#include "cli/health/commands.h"
#include "cli/health/event_image.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/width.h"

enum {
    PAGE = 1000,
    WIDTH = 80,
    WHO_WIDTH = 12,
    TEXT_AT = 19 + 2 + WHO_WIDTH + 2, /* behind time and user */
    TEXT_LEAST = 20,                  /* columns behind a long name */
    ID_END = 8,
    WAIT_S = 20,
    PAUSE_S = 2,
};

struct listing {
    struct cli *cli;
    int64_t limit;
    char filter[160];         /* further parameters of the query */
    char image[CLI_IMAGE_ID]; /* "": any */
};

/* --- one event ------------------------------------------------------------------------------- */

/* What users wrote stays text: nothing of it moves the cursor. */
static void put_text(const char *text, size_t size)
{
    char_auto_t *part = tsr_need(strndup(text, size));
    (void)fputs(text_replace_controls(part, ' '), stdout);
}

/* The bytes of @text that fit into a line, up to the end of a word where there is one. */
static size_t line_of(const char *text, size_t width)
{
    size_t end = text_start(text, width), space = end;
    while (text[end] != '\0' && space > 0 && text[space] != ' ') {
        space--;
    }
    return space > 0 ? space : end;
}

/* The end of the id of the image that @object names, because all versions of an image have one
 * name. NULL: it is no image, or has no name, so that the text has the whole id. */
static const char *id_end(const json_t *object)
{
    const char *id = json_str_or(object, "id", "");
    bool named_image = strcmp(json_str_or(object, "type", ""), "image") == 0 &&
                       json_str_or(object, "name", "")[0] != '\0' && uuid_valid(id);
    return named_image ? id + strlen(id) - ID_END : NULL;
}

static void describe(const json_t *event, struct buf *out)
{
    const json_t *old = json_obj(event, "old");
    const char *end = id_end(json_obj(event, "object"));
    (void)buf_append_str(out, json_str_or(event, "text", ""));
    if (json_str(old, "owner") != NULL) {
        (void)buf_printf(out, " Its former owner was %s.",
                         json_str_or(old, "owner_name", json_str(old, "owner")));
    }
    if (json_object_get(old, "owner") != NULL && json_str(old, "name") != NULL) {
        (void)buf_printf(out, " Its former name was \"%s\".", json_str(old, "name"));
    }
    if (end != NULL) {
        (void)buf_printf(out, " [%s]", end);
    }
}

/* A long name is not cut, because its end may be all that tells two users apart. */
static void put_event(const json_t *event)
{
    buf_auto_t description = {0};
    describe(event, &description);
    const char *at = json_str_or(event, "at", "-"), *text = tsr_need(description.data);
    const char *who = json_str_or(event, "actor", "-");
    char_auto_t *safe = text_replace_controls(tsr_need(strdup(who)), ' ');
    size_t who_width = text_width(safe) > WHO_WIDTH ? text_width(safe) : WHO_WIDTH;
    size_t excess = who_width - WHO_WIDTH, room = WIDTH - TEXT_AT;
    size_t first_room = excess + TEXT_LEAST < room ? room - excess : TEXT_LEAST;
    (void)printf("%.10s %.8s  %s%*s  ", at, strlen(at) > 18 ? at + 11 : "", safe,
                 (int)(who_width - text_width(safe)), "");
    for (bool first = true; first || *text != '\0'; first = false) {
        size_t size = line_of(text, first ? first_room : room);
        (void)printf("%*s", first ? 0 : TEXT_AT, "");
        put_text(text, size);
        (void)putchar('\n');
        text += size;
        text += strspn(text, " ");
    }
}

/* --- the newest ------------------------------------------------------------------------------ */

/* Up to the limit, into @list, the oldest first. */
static int read_list(const struct listing *l, json_t *list)
{
    char path[256], marker[40] = "";
    int64_t next = 0;
    int rv = CLI_OK;
    do {
        json_auto_t *page = NULL;
        json_t *event;
        size_t i;
        int64_t left = l->limit - (int64_t)json_array_size(list);
        (void)snprintf(path, sizeof(path), "/v1/events?limit=%lld%s%s",
                       (long long)(left < PAGE ? left : PAGE), l->filter, marker);
        rv = cli_call(l->cli, "GET", path, NULL, &page);
        json_array_foreach(json_arr(page, "events"), i, event)
        {
            (void)json_array_insert(list, 0, event);
        }
        next = json_int(page, "next", 0);
        (void)snprintf(marker, sizeof(marker), "&marker=%lld", (long long)next);
    } while (rv == CLI_OK && next != 0 && (int64_t)json_array_size(list) < l->limit);
    return rv;
}

/* One a line where it is JSON, as a list that is followed never ends. */
static void put_events(const struct cli *cli, const json_t *list)
{
    size_t i;
    json_t *event;
    json_array_foreach((json_t *)(uintptr_t)list, i, event)
    {
        if (cli->json) {
            char_auto_t *line = print_safe_json(event, JSON_COMPACT);
            (void)puts(line);
        } else {
            put_event(event);
        }
    }
}

/* --- following ------------------------------------------------------------------------------- */

static void wait_for_host(const struct cli *cli, int status, const json_t *answer, bool first)
{
    if (first) {
        (void)fprintf(stderr, "tessera: %s; trying again\n",
                      status < 0 ? connection_trouble(&cli->conn, status, answer)
                                 : "the host cannot answer at the moment");
    }
    (void)nanosleep(&(struct timespec){.tv_sec = PAUSE_S}, NULL);
}

static int follow(const struct listing *l, int64_t after)
{
    int before = 200, rv = CLI_OK;
    while (rv == CLI_OK) {
        char path[256];
        json_auto_t *page = NULL;
        (void)snprintf(path, sizeof(path), "/v1/events?after=%lld&wait=%d%s", (long long)after,
                       WAIT_S, l->filter);
        int status = connection_try(&l->cli->conn, "GET", path, NULL, &page);
        if (status == 200) {
            put_events(l->cli, json_arr(page, "events"));
            after = json_int(page, "next", after);
            rv = fflush(stdout) == 0 ? CLI_OK : CLI_FAILED; /* nobody reads on */
        } else if (status < 0 || status >= 500) {
            wait_for_host(l->cli, status, page, before == 200);
        } else {
            rv = cli_fail(status, page);
        }
        before = status;
    }
    return rv;
}

/* --- the command ----------------------------------------------------------------------------- */

/* "30m", "12h", "7d", or a time. */
static int since_of(const char *text, char out[64])
{
    static const char units[] = "smhd";
    static const int64_t seconds[] = {1, 60, 3600, 86400};
    char number[24], at[TIME_TEXT];
    size_t size = strlen(text);
    int64_t count = 0, us = 0;
    const char *unit = size > 1 && size < sizeof(number) ? strchr(units, text[size - 1]) : NULL;
    if (unit != NULL) {
        (void)snprintf(number, sizeof(number), "%.*s", (int)size - 1, text);
        if (str_to_i64(number, 0, 100000, &count) != 0) {
            return TSR_EINVAL;
        }
        us = ((int64_t)time(NULL) - count * seconds[unit - units]) * 1000000;
    } else if (time_parse(text, &us) != 0) {
        return TSR_EINVAL;
    }
    time_format_seconds(us, at);
    (void)snprintf(out, 64, "&since=%s", at);
    return 0;
}

static int options_read(struct listing *l, bool of_image)
{
    const char *since = cli_option(l->cli, "--since"), *limit = cli_option(l->cli, "--limit");
    const char *about = cli_option(l->cli, "--about");
    char from[64] = "";
    l->limit = since != NULL || of_image ? 100000 : 30;
    if (since != NULL && since_of(since, from) != 0) {
        (void)fprintf(stderr, "tessera: --since takes 30m, 12h, 7d or 2026-01-31T12:00:00Z\n");
        return CLI_USAGE;
    }
    if (!cli_number("--limit", limit, 1, 100000, &l->limit)) {
        return CLI_USAGE;
    }
    if (about != NULL && strcmp(about, "images") != 0 && strcmp(about, "cluster") != 0) {
        (void)fprintf(stderr, "tessera: --about takes images or cluster\n");
        return CLI_USAGE;
    }
    (void)snprintf(l->filter, sizeof(l->filter), "%s%s%s", from, about != NULL ? "&about=" : "",
                   about != NULL ? about : "");
    return CLI_OK;
}

static int choose_image(struct listing *l, const char *word)
{
    size_t used = strlen(l->filter);
    int rv = event_image_find(l->cli, word, l->image);
    (void)snprintf(l->filter + used, sizeof(l->filter) - used, "&image=%.36s", l->image);
    return rv;
}

/* The id of the newest event of all. */
static int newest(struct cli *cli, int64_t *out)
{
    json_auto_t *page = NULL;
    int rv = cli_call(cli, "GET", "/v1/events?after=9000000000000000000", NULL, &page);
    *out = json_int(page, "next", 0);
    return rv;
}

int cmd_event_list(struct cli *cli)
{
    struct listing l = {.cli = cli};
    bool follows = cli_flag(cli, "--follow");
    int64_t after = 0;
    const char *image = cli_option(cli, "--image");
    int rv = options_read(&l, image != NULL);
    if (rv != CLI_OK || cli->argc != 0) {
        return CLI_USAGE;
    }
    rv = cli_connect(cli);
    if (rv == CLI_OK && image != NULL) {
        rv = choose_image(&l, image);
    }
    if (rv != CLI_OK) {
        return rv;
    }
    rv = follows ? newest(cli, &after) : CLI_OK;
    json_auto_t *list = json_array();
    if (rv != CLI_OK) {
        return rv;
    }
    rv = read_list(&l, list);
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->json && !follows) {
        print_json(list);
    } else {
        if (!cli->json) {
            (void)printf("%-19s  %-*s  %s\n", "TIME (UTC)", WHO_WIDTH, "WHO", "WHAT");
        }
        put_events(cli, list);
        (void)fflush(stdout);
    }
    if (!follows) {
        if (image != NULL && json_array_size(list) == 0) {
            (void)fputs("tessera: there is no such event that you may see. Only the image's owner "
                        "and administrators see its events, and old ones are not kept\n",
                        stderr);
        }
        return rv;
    }
    int64_t last = json_int(json_array_get(list, json_array_size(list) - 1), "id", 0);
    return follow(&l, last > after ? last : after);
}
