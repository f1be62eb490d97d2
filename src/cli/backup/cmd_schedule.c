/* tessera backup schedule. The schedule is nothing but backup.conf and the packaged timers, so the
 * command also shows and changes one that was set up by hand. */
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "agents/backup/backup_prune.h"
#include "cli/backup/commands.h"
#include "cli/backup/schedule_place.h"
#include "cli/env_file.h"
#include "cli/host/systemd.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/retry.h"
#include "tessera/model/duration.h"
#include "tessera/model/installed.h"
#include "tessera/sys/fs.h"

enum { SETTINGS_MAX = 1 << 20 };

static const char ansible_mark[] = "/etc/systemd/system/tessera-backup.timer.d/ansible.conf";
static const char timer[] = "tessera-backup.timer", service[] = "tessera-backup.service";
static const char secrets_option[] = "--with-secrets";
static const char verify_timer[] = "tessera-backup-verify.timer";

/* The fallbacks are those of tessera-backup.service. */
static const struct {
    const char *name, *fallback, *field;
} rules[] = {
    [KEEP_LAST] = {"KEEP", "14", "keep"},
    [KEEP_DAILY] = {"KEEP_DAILY", "0", "keep_daily"},
    [KEEP_WEEKLY] = {"KEEP_WEEKLY", "0", "keep_weekly"},
    [KEEP_MONTHLY] = {"KEEP_MONTHLY", "0", "keep_monthly"},
};

/* Returns "" for a missing file. NULL: the reason was printed. */
static char *read_settings(const char *path)
{
    char *text = NULL;
    size_t size = 0;
    int rv = fs_read_file(fs_real(), path, SETTINGS_MAX, &text, &size);
    if (rv == TSR_ENOENT) {
        return tsr_need(strdup(""));
    }
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, err_text(rv));
        return NULL;
    }
    if (strlen(text) != size || !utf8_valid(text, size)) {
        (void)fprintf(stderr, "tessera: %s is not UTF-8 text\n", path);
        free(text);
        return NULL;
    }
    return text;
}

static bool has_state(const char *unit, const char *state)
{
    char_auto_t *shown = systemd_property(unit, "ActiveState");
    return strcmp(shown, state) == 0;
}

/* --- showing -------------------------------------------------------------------------------- */

static json_t *next_run(const char *unit)
{
    char_auto_t *next = systemd_property(unit, "NextElapseUSecRealtime");
    return next[0] != '\0' && strcmp(next, "n/a") != 0 ? json_string(next) : json_null();
}

static json_t *describe(const char *settings)
{
    char_auto_t *dir = env_file_get(settings, "DIRECTORY", "");
    char_auto_t *options = env_file_get(settings, "OPTIONS", "");
    json_t *out = tsr_need(json_object());
    json_set_bool(out, "scheduled", dir[0] != '\0' && has_state(timer, "active"));
    json_set_bool(out, "running", has_state(service, "activating"));
    json_set_str(out, "directory", dir[0] != '\0' ? dir : NULL);
    json_set_str(out, "options", options);
    json_set_bool(out, "secrets", env_file_has_word(options, secrets_option));
    json_object_set_new(out, "next_backup", next_run(timer));
    json_object_set_new(out, "next_verification", next_run(verify_timer));
    for (size_t i = 0; i < array_len(rules); i++) {
        char_auto_t *count = env_file_get(settings, rules[i].name, rules[i].fallback);
        json_set_int(out, rules[i].field, strtoll(count, NULL, 10));
    }
    return out;
}

static void print_schedule(const json_t *s)
{
    if (!json_bool(s, "scheduled", false)) {
        (void)puts("This host has no scheduled backup.");
        return;
    }
    (void)printf("Directory          %s\n", json_str_or(s, "directory", ""));
    (void)printf("Next backup        %s\n", json_bool(s, "running", false)
                                                ? "one is running"
                                                : json_str_or(s, "next_backup", "none"));
    (void)printf("Next verification  %s\n", json_str_or(s, "next_verification", "none"));
    (void)printf("Keeps              the newest %lld, then %lld daily, %lld weekly, %lld monthly\n",
                 (long long)json_int(s, "keep", 0), (long long)json_int(s, "keep_daily", 0),
                 (long long)json_int(s, "keep_weekly", 0),
                 (long long)json_int(s, "keep_monthly", 0));
    if (json_bool(s, "secrets", false)) {
        (void)puts("Secrets            included, so protect the backups like the hosts");
    } else {
        (void)puts("Secrets            left out, so after a restore all users need new passwords, "
                   "and all\n"
                   "                   clients the new CA. To include them, add --with-secrets.");
    }
    if (json_str_or(s, "options", "")[0] != '\0') {
        (void)printf("Further options    %s\n", json_str(s, "options"));
    }
}

static int show(const struct cli *cli)
{
    char_auto_t *settings = read_settings(installed_unit_path(INSTALLED_BACKUP_SETTINGS));
    if (settings == NULL) {
        return CLI_FAILED;
    }
    json_auto_t *schedule = describe(settings);
    if (cli->json) {
        print_json(schedule);
    } else if (!cli->quiet) {
        print_schedule(schedule);
    }
    return CLI_OK;
}

/* --- what the status expects ---------------------------------------------------------------- */

static void expect(struct cli *cli, const char *kind, const char *dir, const char *every)
{
    struct run_report run = {.kind = kind, .subject = dir};
    if (duration_parse(every, &run.every_ms) == 0) {
        run_report_begin(&cli->conn, &run);
    }
}

/* The host looks for the timer now and then. Until it has, the checklist would call it lost. */
static void wait_until_reported(struct cli *cli)
{
    enum { WAIT_MS = 5000, LOOK_MS = 100 };
    for (unsigned ms = 0; ms < WAIT_MS; ms += LOOK_MS) {
        json_auto_t *status = NULL;
        if (connection_try(&cli->conn, "GET", "/v1/status", NULL, &status) != 200 ||
            json_bool(json_obj(schedule_place_host(status), "report"), "backup_timer", true)) {
            return;
        }
        retry_pause(LOOK_MS);
    }
}

/* Otherwise the runs in @dir would become overdue. */
static int forget_runs(struct cli *cli, const json_t *status, const char *dir)
{
    const json_t *runs = json_arr(status, "runs");
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        const char *kind = json_str_or(run, "kind", "");
        char path[128];
        if (strcmp(json_str_or(run, "subject", ""), dir) != 0 ||
            (strcmp(kind, "backup") != 0 && strcmp(kind, "verify") != 0)) {
            continue;
        }
        (void)snprintf(path, sizeof(path), "/v1/runs/%.64s", json_str_or(run, "id", ""));
        int rv = cli_call(cli, "DELETE", path, NULL, NULL);
        if (rv != CLI_OK) {
            return rv;
        }
    }
    return CLI_OK;
}

/* --- changing ------------------------------------------------------------------------------- */

struct change {
    struct cli *cli;
    bool off;
    bool with_secrets, without_secrets; /* neither: it stays */
    const char *dir;                    /* NULL: it stays */
    char at[8];                         /* "": it stays */
    struct backup_prune prune;
    json_t *status;
    char *settings;               /* the text of backup.conf */
    char old_dir[USER_FILE_ROOM]; /* "": there was none */
};

static void set(struct change *c, const char *name, const char *value)
{
    char *changed = env_file_set(c->settings, name, value);
    free(c->settings);
    c->settings = changed;
}

static bool write_time(struct change *c)
{
    char text[128];
    (void)snprintf(text, sizeof(text), "[Timer]\nOnCalendar=\nOnCalendar=%s\n", c->at);
    set(c, "EVERY", "24h");
    /* It sorts after the operator's override.conf, because this is the later wish. */
    return systemd_drop_in(timer, "schedule.conf", text);
}

static bool changes_secrets(const struct change *c)
{
    char_auto_t *options = env_file_get(c->settings, "OPTIONS", "");
    return env_file_has_word(options, secrets_option) ? c->without_secrets : c->with_secrets;
}

static bool write_settings(struct change *c, const char *dir)
{
    if (c->settings[0] == '\0') {
        free(c->settings);
        c->settings = read_settings(
            installed_path(INSTALLED_BACKUP_SAMPLE)); /* its comments explain the other settings */
    }
    if (c->settings == NULL) {
        return false;
    }
    set(c, "DIRECTORY", dir);
    if (changes_secrets(c)) {
        char_auto_t *old = env_file_get(c->settings, "OPTIONS", "");
        char_auto_t *options = env_file_with_word(old, secrets_option, c->with_secrets);
        set(c, "OPTIONS", options);
    }
    for (size_t i = 0; i < array_len(rules); i++) {
        char count[24];
        (void)snprintf(count, sizeof(count), "%zu", c->prune.retention.keep[i]);
        if (c->prune.given[i]) {
            set(c, rules[i].name, count);
        }
    }
    return (c->at[0] == '\0' || write_time(c)) &&
           systemd_write_file(installed_unit_path(INSTALLED_BACKUP_SETTINGS), c->settings);
}

/* The unit itself makes it, which shows that the nightly runs will work. */
static bool make_first_backup(const struct cli *cli)
{
    if (!cli->quiet) {
        (void)fputs("tessera: making the first backup, which continues if you press Ctrl-C\n",
                    stderr);
    }
    if (systemd_do(SYSTEMD_WORDS("start", service))) {
        return true;
    }
    (void)fputs("tessera: the schedule is set, but its first backup has failed. `tessera status` "
                "has the cause\n",
                stderr);
    return false;
}

static int turn_on(struct change *c, const char *dir)
{
    bool moves = strcmp(dir, c->old_dir) != 0;
    bool proven = !moves && !changes_secrets(c) && has_state(timer, "active") &&
                  !has_state(service, "failed") && backup_dir_is(dir);
    /* Only an operator who names the directory may start an empty one, as with --init. */
    if (c->dir == NULL && !backup_dir_is(dir)) {
        (void)fprintf(stderr,
                      backup_dir_has_backups(dir)
                          ? "tessera: the backups in %s have no image data. To begin such backups "
                            "there, name the directory\n"
                          : "tessera: %s holds no backups. Is its disk mounted?\n",
                      dir);
        return CLI_FAILED;
    }
    if (moves && has_state(service, "activating")) {
        (void)fputs("tessera: a backup is running, so try again when it has ended\n", stderr);
        return CLI_REFUSED;
    }
    if (!schedule_place_prepare(c->cli, c->status, dir) || !write_settings(c, dir) ||
        !systemd_do(SYSTEMD_WORDS("daemon-reload")) ||
        !systemd_do(SYSTEMD_WORDS("enable", timer)) ||
        !systemd_do(SYSTEMD_WORDS("restart", timer))) {
        return CLI_FAILED;
    }
    char_auto_t *every = env_file_get(c->settings, "EVERY", "24h");
    char_auto_t *verify_every = env_file_get(c->settings, "VERIFY_EVERY", "7d");
    expect(c->cli, "backup", dir, every);
    if (has_state(verify_timer, "active")) { /* the operator may have masked it */
        expect(c->cli, "verify", dir, verify_every);
    }
    int rv = moves ? forget_runs(c->cli, c->status, c->old_dir) : CLI_OK;
    if (!proven && !make_first_backup(c->cli)) {
        return CLI_FAILED;
    }
    wait_until_reported(c->cli);
    return rv;
}

static int apply(struct change *c)
{
    char dir[USER_FILE_ROOM];
    char_auto_t *old = env_file_get(c->settings, "DIRECTORY", "");
    if (old[0] != '\0') {
        (void)run_report_path(old, c->old_dir);
    }
    if (c->off) {
        return systemd_do(SYSTEMD_WORDS("disable", "--now", timer))
                   ? forget_runs(c->cli, c->status, c->old_dir)
                   : CLI_FAILED;
    }
    if (c->dir == NULL && old[0] == '\0') {
        (void)fputs("tessera: this host has no schedule yet, so name a directory\n", stderr);
        return CLI_USAGE;
    }
    return turn_on(c, run_report_path(c->dir != NULL ? c->dir : old, dir));
}

/* The units back up tesserad.service, so a command for another daemon must leave them alone. */
static int check_host(struct cli *cli, bool changes)
{
    int rv = cli_connect_locally(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    pid_t pid = systemd_process_at(cli->conn.socket);
    if (pid == 0 && (rv = cli_call(cli, "GET", "/v1/status", NULL, NULL)) != CLI_OK) {
        return rv;
    }
    if (!systemd_runs(pid)) {
        (void)fputs("tessera: this host is not tesserad.service of systemd, so let cron make its "
                    "backups: see docs/backup.md\n",
                    stderr);
        return CLI_REFUSED;
    }
    if (changes && geteuid() != 0) {
        (void)fputs("tessera: only root can change the schedule\n", stderr);
        return CLI_REFUSED;
    }
    return CLI_OK;
}

/* Under another prefix, an earlier release wrote its file where the timer does not look. */
static char *read_former_settings(void)
{
    const char *path = installed_unit_path(INSTALLED_BACKUP_SETTINGS);
    return read_settings(access(path, F_OK) == 0 ? path
                                                 : installed_path(INSTALLED_BACKUP_SETTINGS));
}

static int change(struct change *c)
{
    json_auto_t *status = NULL;
    int rv = cli_call(c->cli, "GET", "/v1/status", NULL, &status);
    if (rv != CLI_OK) {
        return rv;
    }
    c->status = status;
    c->settings = read_former_settings();
    if (c->settings == NULL) {
        return CLI_FAILED;
    }
    rv = apply(c);
    free(c->settings);
    if (rv == CLI_OK && access(ansible_mark, F_OK) == 0) {
        (void)fputs("tessera: warning: the Ansible role manages this schedule. Change its "
                    "variables too, or its next run undoes this\n",
                    stderr);
    }
    return rv;
}

static bool take_time(struct change *c)
{
    struct tm time = {0};
    const char *text = cli_option(c->cli, "--at");
    if (text == NULL) {
        return true;
    }
    const char *end = strptime(text, "%H:%M", &time);
    if (end == NULL || *end != '\0') {
        (void)fputs("tessera: --at needs a time of day, such as 22:00\n", stderr);
        return false;
    }
    return strftime(c->at, sizeof(c->at), "%H:%M", &time) > 0;
}

int cmd_backup_schedule(struct cli *cli)
{
    struct change c = {.cli = cli,
                       .off = cli_flag(cli, "--off"),
                       .with_secrets = cli_flag(cli, "--with-secrets"),
                       .without_secrets = cli_flag(cli, "--without-secrets")};
    if (cli_excludes(c.with_secrets && c.without_secrets, "--with-secrets", "--without-secrets") ||
        !take_time(&c) || !cmd_backup_take_rules(cli, &c.prune) || cli->argc > 1) {
        return CLI_USAGE;
    }
    c.dir = cli->argc == 1 ? cli->argv[0] : NULL;
    bool sets = c.dir != NULL || c.at[0] != '\0' || c.with_secrets || c.without_secrets;
    for (size_t i = 0; i < array_len(rules); i++) {
        sets = sets || c.prune.given[i];
    }
    if (cli_excludes(sets && c.off, "--off", "a change of the schedule") ||
        (c.dir != NULL && c.dir[0] == '\0')) {
        return CLI_USAGE;
    }
    if (c.dir != NULL && !utf8_valid(c.dir, strlen(c.dir))) {
        (void)fputs("tessera: systemd needs the directory's name in UTF-8\n", stderr);
        return CLI_USAGE;
    }
    int rv = check_host(cli, sets || c.off);
    if (rv == CLI_OK && (sets || c.off)) {
        rv = change(&c);
    }
    return rv == CLI_OK ? show(cli) : rv;
}
