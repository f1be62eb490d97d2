#include "cli/health/status_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/health/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/cache_troubles.h"
#include "tessera/model/warning_codes.h"

/* The exit codes that monitoring systems expect. A host that answers but is in no cluster counts as
 * an error. */
enum { CHECK_OK, CHECK_WARNING, CHECK_ERROR, CHECK_UNKNOWN };
enum { CHECK_TIMEOUT_MS = 8000 /* monitoring gives up after ten seconds */ };

static const char *const host_codes[] = {
#define X(code, ...) #code,
    WARNING_CODES(X)
#undef X
};

static bool is_among(const char *word, const char *const *codes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(codes[i], word) == 0) {
            return true;
        }
    }
    return false;
}

bool status_check_add_codes(json_t *ignored, const char *list)
{
    char_auto_t *copy = tsr_need(strdup(list));
    for (char *rest = copy, *word; (word = strsep(&rest, ",")) != NULL;) {
        if (!is_among(word, host_codes, array_len(host_codes)) &&
            !is_among(word, cache_troubles, array_len(cache_troubles))) {
            (void)fprintf(stderr,
                          "tessera: --ignore needs the code of a warning, such as EVEN_VOTERS, and "
                          "\"%s\" is none\n",
                          word);
            return false;
        }
        (void)json_set_bool(ignored, word, true);
    }
    return true;
}

/* Prints a part of the single line. A line break would end it, and monitoring systems read what
 * follows a '|' as figures. */
static void put_text(const char *text)
{
    char_auto_t *line = text_replace_controls(tsr_need(strdup(text)), ' ');
    for (const char *p = line; *p != '\0'; p++) {
        (void)putchar(*p == '|' ? ' ' : *p);
    }
}

static void begin_line(int code)
{
    static const char *const names[] = {"OK", "WARNING", "ERROR", "UNKNOWN"};
    (void)printf("%s: ", names[code]);
}

static int say(int code, const char *text)
{
    begin_line(code);
    put_text(text);
    (void)putchar('\n');
    return code;
}

static bool is_error(const json_t *warning)
{
    return strcmp(json_str_or(warning, "severity", ""), "error") == 0;
}

static void put_warnings(const json_t *warnings)
{
    const char *between = "";
    for (int errors = 1; errors >= 0; errors--) { /* they come first: lines are cut */
        size_t i;
        json_t *w;
        json_array_foreach(warnings, i, w)
        {
            if (is_error(w) == (errors == 1)) {
                (void)printf("%s%s ", between, json_str_or(w, "code", "?"));
                put_text(json_str_or(w, "text", ""));
                between = "; ";
            }
        }
    }
}

static void put_service(const json_t *service)
{
    for (size_t i = 0; i < STATUS_ACTIONS && service != NULL; i++) {
        const json_t *one = json_obj(service, status_actions[i].key);
        const char *answer = json_str_or(one, "answer", "?");
        (void)printf("%s%s ", i == 0 ? "; " : ", ", status_actions[i].key);
        put_text(answer);
        if (strcmp(answer, "yes") != 0) {
            put_text(" (");
            put_text(json_str_or(one, "reason", "?"));
            put_text(")");
        }
    }
}

static json_t *heeded_warnings(const json_t *s, const json_t *ignored)
{
    json_t *heeded = tsr_need(json_array()), *warning;
    size_t i;
    json_array_foreach(json_arr(s, "warnings"), i, warning)
    {
        if (!json_bool(ignored, json_str_or(warning, "code", ""), false) &&
            json_array_append(heeded, warning) != 0) {
            tsr_out_of_memory();
        }
    }
    return heeded;
}

static int worse(int code, int other)
{
    return code > other ? code : other;
}

/* The host derives its health from the warnings, and from what clients get. If a warning is
 * ignored, this does the same with the @heeded ones. So clients that fail always count, whatever
 * the cause.
 */
static int health_code(const json_t *s, const json_t *heeded)
{
    const char *health = json_str_or(s, "health", "?");
    int told = strcmp(health, "OK") == 0        ? CHECK_OK
               : strcmp(health, "WARNING") == 0 ? CHECK_WARNING
                                                : CHECK_ERROR;
    if (json_array_size(heeded) == json_array_size(json_arr(s, "warnings"))) {
        return told;
    }
    int code = CHECK_OK;
    for (size_t i = 0; i < json_array_size(heeded); i++) {
        code = worse(code, is_error(json_array_get(heeded, i)) ? CHECK_ERROR : CHECK_WARNING);
    }
    for (size_t i = 0; i < STATUS_ACTIONS; i++) {
        const json_t *action = json_obj(json_obj(s, "service"), status_actions[i].key);
        const char *answer = json_str_or(action, "answer", "yes");
        if (strcmp(answer, "yes") != 0) {
            code = worse(code, strcmp(answer, "no") == 0 ? CHECK_ERROR : CHECK_WARNING);
        }
    }
    return code < told ? code : told; /* a host that has just started calls a no only a warning */
}

static int say_health(const json_t *s, const json_t *warnings)
{
    char hosts[COUNT_TEXT];
    if (json_array_size(warnings) == 0 && cmd_status_is_cache(s)) {
        return json_bool(s, "ready", false) ? say(CHECK_OK, "this cache reaches the image hosts")
                                            : say(CHECK_UNKNOWN, "this cache has just started");
    }
    begin_line(health_code(s, warnings));
    put_warnings(warnings);
    if (json_array_size(warnings) == 0) {
        (void)printf("%s, ",
                     str_count(hosts, (int64_t)json_array_size(json_arr(s, "hosts")), "host"));
        put_text(json_str_or(s, "leader", "nobody"));
        put_text(" leads");
    }
    put_service(json_obj(s, "service"));
    (void)putchar('\n');
    return health_code(s, warnings);
}

int status_check(struct cli *cli, const json_t *ignored)
{
    json_auto_t *s = NULL;
    cli->own_codes = true;
    cli->conn.timeout_ms = CHECK_TIMEOUT_MS;
    if (cli_connect(cli) != CLI_OK) {
        return say(CHECK_UNKNOWN, "no host could be asked: the reason is on standard error");
    }
    int status = connection_try(&cli->conn, "GET", "/v1/status", NULL, &s), code;
    json_auto_t *warnings = heeded_warnings(s, ignored);
    if (status < 0) {
        code = say(CHECK_UNKNOWN, connection_trouble(&cli->conn, status, s));
    } else if (status >= 300) {
        code = say(status < 500 ? CHECK_UNKNOWN : CHECK_ERROR,
                   json_str_or(json_obj(s, "error"), "message", "the service refused"));
    } else if (cli->json) {
        print_json(s);
        code = health_code(s, warnings);
    } else {
        code = say_health(s, warnings);
    }
    return code;
}
