/* tessera job list | show | cancel | pause | resume: what takes long in the cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/change.h"
#include "cli/health/commands.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"

/* "/v1/jobs/ID"; the caller frees. */
static char *path_of(const char *id)
{
    char_auto_t *name = connection_encode(id);
    char *path = NULL;
    tsr_assert(asprintf(&path, "/v1/jobs/%s", name) >= 0);
    return path;
}

/* Imports have the long ids of their tasks, whose beginning is enough. */
static void short_id(const json_t *job, char out[40])
{
    bool import = strcmp(json_str_or(job, "kind", ""), "import") == 0;
    (void)snprintf(out, 40, "%.*s", import ? 8 : 39, json_str_or(job, "id", "?"));
}

static void percent_of(const json_t *job, char out[16])
{
    int64_t done = json_int(job, "bytes_done", -1), total = json_int(job, "bytes_total", -1);
    bool known = done >= 0 && total > 0;
    (void)snprintf(out, 16, known ? "%d %%" : "-",
                   known ? (int)(done >= total ? 100 : (double)done * 100 / (double)total) : 0);
}

static void time_left(const json_t *job, char out[32])
{
    int64_t seconds = json_int(job, "seconds_left", -1);
    if (seconds >= 0) {
        format_duration((uint64_t)seconds, out);
    } else {
        (void)snprintf(out, 32, "-");
    }
}

static void print_jobs(const json_t *jobs)
{
    static const char *const titles[] = {"ID",    "KIND", "SUBJECT", "HOST",
                                         "STATE", "DONE", "OF",      "LEFT"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const json_t *job = json_array_get(jobs, i);
        char id[40], done[16], size[32], left[32];
        short_id(job, id);
        percent_of(job, done);
        format_bytes(json_int(job, "bytes_total", -1), size);
        time_left(job, left);
        const char *cells[] = {id,
                               json_str(job, "kind"),
                               json_str(job, "subject"),
                               json_str(job, "host"),
                               json_str(job, "state"),
                               done,
                               size,
                               left};
        table_row(t, cells);
    }
    table_print(t);
}

/* Why jobs wait, for people: programs get a table of which every line is a job. */
static void print_reasons(const json_t *jobs)
{
    const char *before = "\n";
    for (size_t i = 0; i < json_array_size(jobs) && table_screen_width() > 0; i++) {
        const json_t *job = json_array_get(jobs, i);
        const char *why = json_str(job, "message");
        if (why != NULL && *why != '\0' && strcmp(json_str_or(job, "state", ""), "waiting") == 0) {
            char id[40];
            short_id(job, id);
            (void)printf("%s%s: ", before, id);
            print_text(why);
            (void)putchar('\n');
            before = "";
        }
    }
}

int cmd_job_list(struct cli *cli)
{
    bool all = cli_flag(cli, "--all");
    json_auto_t *answer = NULL;
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_call(cli, "GET", all ? "/v1/jobs?all=true" : "/v1/jobs", NULL, &answer);
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(json_arr(answer, "jobs"));
    } else {
        print_jobs(json_arr(answer, "jobs"));
        print_reasons(json_arr(answer, "jobs"));
    }
    return rv;
}

/* --- one job ---------------------------------------------------------------------------------- */

static void line(const char *name, const char *value)
{
    if (value != NULL && value[0] != '\0' && strcmp(value, "-") != 0) {
        (void)printf("%-8s  ", name);
        print_text(value);
        (void)putchar('\n');
    }
}

static void print_job(const json_t *job)
{
    static const char *const names[][2] = {
        {"id", "Id"},       {"kind", "Kind"},      {"subject", "Subject"},
        {"host", "Host"},   {"state", "State"},    {"message", "Message"},
        {"by", "Begun by"}, {"began_at", "Began"}, {"ended_at", "Ended"},
    };
    char done[32], size[32], rate[32], left[32], text[96];
    for (size_t i = 0; i < array_len(names); i++) {
        line(names[i][1], json_str(job, names[i][0]));
    }
    int64_t images = json_int(job, "images_left", -1), speed = json_int(job, "bytes_per_second", 0);
    format_bytes(json_int(job, "bytes_done", -1), done);
    format_bytes(json_int(job, "bytes_total", -1), size);
    format_bytes(speed, rate);
    time_left(job, left);
    (void)snprintf(text, sizeof(text), "%s of %s", done, size);
    line("Done", json_int(job, "bytes_total", -1) >= 0 ? text : done);
    (void)snprintf(text, sizeof(text), "%lld image%s", (long long)images, images == 1 ? "" : "s");
    line("Left", images > 0 ? text : NULL);
    (void)snprintf(text, sizeof(text), "%s/s", rate);
    line("Rate", speed > 0 ? text : NULL);
    line("Ends in", left);
}

int cmd_job_show(struct cli *cli)
{
    json_auto_t *job = NULL;
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    char_auto_t *path = path_of(cli->argv[0]);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_call(cli, "GET", path, NULL, &job);
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(job);
    } else {
        print_job(job);
    }
    return rv;
}

static int change(struct cli *cli, const char *done, const char *method, json_t *body)
{
    if (cli->argc != 1) {
        json_decref(body);
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    char_auto_t *path = path_of(cli->argv[0]);
    if (rv == CLI_OK) {
        rv = change_send_and_tell(
            cli, &(struct change_request){"job", cli->argv[0], done, method, path, body});
    }
    json_decref(body);
    return rv;
}

int cmd_job_cancel(struct cli *cli)
{
    return change(cli, "canceled", "DELETE", NULL);
}

int cmd_job_pause(struct cli *cli)
{
    return change(cli, "paused", "PATCH", json_pack("{s:b}", "paused", 1));
}

int cmd_job_resume(struct cli *cli)
{
    return change(cli, "resumed", "PATCH", json_pack("{s:b}", "paused", 0));
}
