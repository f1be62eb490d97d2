/* tessera backup schedule. The schedule is nothing but backup.conf and the packaged timers, so the
 * command also shows and changes one that was set up by hand. */
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "agents/backup/backup_order.h"
#include "agents/backup/backup_prune.h"
#include "cli/backup/commands.h"
#include "cli/backup/schedule_place.h"
#include "cli/change.h"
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
static const char secrets_option[] = "--with-secrets", yearly_option[] = "--keep-yearly";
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

/* Runs are known by their path, which another host may use since the schedule has moved there. */
static bool is_scheduled_elsewhere(const json_t *status, const char *dir)
{
    const json_t *runs = json_arr(status, "runs");
    int64_t own = json_int(schedule_place_host(status), "id", 0);
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        if (strcmp(json_str_or(run, "subject", ""), dir) == 0 &&
            json_int(json_obj(run, "facts"), "host_id", own) != own) {
            return true;
        }
    }
    return false;
}

/* Otherwise the runs in @dir would become overdue. */
static int forget_runs(struct cli *cli, const json_t *status, const char *dir)
{
    const json_t *runs = is_scheduled_elsewhere(status, dir) ? NULL : json_arr(status, "runs");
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

struct schedule {
    struct cli *cli;
    bool off, yes;
    bool with_secrets, without_secrets; /* neither: it stays */
    const char *dir;                    /* NULL: it stays */
    char at[8];                         /* "": it stays */
    struct backup_prune prune;
    json_t *status;
    char *settings;               /* the text of backup.conf */
    char old_dir[USER_FILE_ROOM]; /* "": there was none */
    char new_dir[USER_FILE_ROOM];
};

static void set(struct schedule *s, const char *name, const char *value)
{
    char *changed = env_file_set(s->settings, name, value);
    free(s->settings);
    s->settings = changed;
}

static bool write_time(struct schedule *s)
{
    char text[128];
    (void)snprintf(text, sizeof(text), "[Timer]\nOnCalendar=\nOnCalendar=%s\n", s->at);
    set(s, "EVERY", "24h");
    /* It sorts after the operator's override.conf, because this is the later wish. */
    return systemd_drop_in(timer, "schedule.conf", text);
}

static bool changes_secrets(const struct schedule *s)
{
    char_auto_t *options = env_file_get(s->settings, "OPTIONS", "");
    return env_file_has_word(options, secrets_option) ? s->without_secrets : s->with_secrets;
}

static bool write_settings(struct schedule *s, const char *dir)
{
    if (s->settings[0] == '\0') {
        free(s->settings);
        s->settings = read_settings(
            installed_path(INSTALLED_BACKUP_SAMPLE)); /* its comments explain the other settings */
    }
    if (s->settings == NULL) {
        return false;
    }
    set(s, "DIRECTORY", dir);
    if (changes_secrets(s)) {
        char_auto_t *old = env_file_get(s->settings, "OPTIONS", "");
        char_auto_t *options = env_file_with_word(old, secrets_option, s->with_secrets);
        set(s, "OPTIONS", options);
    }
    for (size_t i = 0; i < array_len(rules); i++) {
        char count[24];
        (void)snprintf(count, sizeof(count), "%zu", s->prune.retention.keep[i]);
        if (s->prune.given[i]) {
            set(s, rules[i].name, count);
        }
    }
    return (s->at[0] == '\0' || write_time(s)) &&
           systemd_write_file(installed_unit_path(INSTALLED_BACKUP_SETTINGS), s->settings);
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

static void tell_what_stays(const struct schedule *s, bool moves, bool had_secrets)
{
    if (moves && s->old_dir[0] != '\0') {
        (void)fprintf(
            stderr,
            "tessera: note that the backups in %s stay, and are no longer verified or pruned\n",
            s->old_dir);
    }
    if (had_secrets && s->without_secrets) {
        (void)fputs("tessera: note that the earlier backups still have the secrets\n", stderr);
    }
}

static int turn_on(struct schedule *s, const char *dir)
{
    bool moves = strcmp(dir, s->old_dir) != 0, secrets_change = changes_secrets(s);
    bool proven = !moves && !secrets_change && has_state(timer, "active") &&
                  !has_state(service, "failed") && backup_dir_is(dir);
    /* Only an operator who names the directory may start an empty one, as with --init. */
    if (s->dir == NULL && !backup_dir_is(dir)) {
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
    if (!schedule_place_prepare(s->cli, s->status, dir) || !write_settings(s, dir) ||
        !systemd_do(SYSTEMD_WORDS("daemon-reload")) ||
        !systemd_do(SYSTEMD_WORDS("enable", timer)) ||
        !systemd_do(SYSTEMD_WORDS("restart", timer))) {
        return CLI_FAILED;
    }
    tell_what_stays(s, moves, secrets_change);
    char_auto_t *every = env_file_get(s->settings, "EVERY", "24h");
    char_auto_t *verify_every = env_file_get(s->settings, "VERIFY_EVERY", "7d");
    expect(s->cli, "backup", dir, every);
    if (has_state(verify_timer, "active")) { /* the operator may have masked it */
        expect(s->cli, "verify", dir, verify_every);
    }
    int rv = moves ? forget_runs(s->cli, s->status, s->old_dir) : CLI_OK;
    if (!proven && !make_first_backup(s->cli)) {
        return CLI_FAILED;
    }
    wait_until_reported(s->cli);
    return rv;
}

static int turn_off(struct schedule *s)
{
    if (!systemd_do(SYSTEMD_WORDS("disable", "--now", timer))) {
        return CLI_FAILED;
    }
    if (has_state(service, "activating")) {
        (void)fputs("tessera: note that the backup that is running goes on\n", stderr);
    }
    return forget_runs(s->cli, s->status, s->old_dir);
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

/* The names of the backups that the rules would not keep even before another one is made. This
 * takes no lock, which a running backup may hold for hours. */
static json_t *find_surplus(const struct schedule *s)
{
    struct backup_prune prune = {.dry_run = true, .deleted = tsr_need(json_array())};
    json_auto_t *backups = NULL;
    char newest[2 * USER_FILE_ROOM];
    for (size_t i = 0; i < array_len(rules); i++) {
        char_auto_t *count = env_file_get(s->settings, rules[i].name, rules[i].fallback);
        prune.retention.keep[i] =
            s->prune.given[i] ? s->prune.retention.keep[i] : strtoul(count, NULL, 10);
    }
    char_auto_t *options = env_file_get(s->settings, "OPTIONS", "");
    const char *yearly = strstr(options, yearly_option);
    if (yearly != NULL) {
        yearly += strlen(yearly_option);
        prune.retention.keep[KEEP_YEARLY] = strtoul(yearly + strspn(yearly, "= "), NULL, 10);
    }
    if (backup_dir_is(s->new_dir) &&
        backup_order_list(s->new_dir, &backups, &(struct err){0}) == 0 &&
        json_array_size(backups) > 0) {
        (void)snprintf(newest, sizeof(newest), "%s/%s", s->new_dir,
                       json_str_or(json_array_get(backups, 0), "file", ""));
        (void)backup_prune_run(&prune, s->new_dir, newest, NULL);
    }
    return prune.deleted;
}

static int read_schedule(struct schedule *s)
{
    json_decref(s->status);
    free(s->settings);
    s->status = NULL;
    s->settings = NULL;
    int rv = cli_call(s->cli, "GET", "/v1/status", NULL, &s->status);
    if (rv != CLI_OK || (s->settings = read_former_settings()) == NULL) {
        return rv != CLI_OK ? rv : CLI_FAILED;
    }
    char_auto_t *old = env_file_get(s->settings, "DIRECTORY", "");
    if (old[0] != '\0') {
        (void)run_report_path(old, s->old_dir);
    } else if (s->dir == NULL && !s->off) {
        (void)fputs("tessera: this host has no schedule yet, so name a directory\n", stderr);
        return CLI_USAGE;
    }
    (void)run_report_path(s->dir != NULL ? s->dir : old, s->new_dir);
    return CLI_OK;
}

/* The directory may have backups from cron, or from rules that kept more. The first backup follows
 * at once, and would delete them before anybody has seen the rules. */
static int select_schedule(struct change *c)
{
    struct schedule *s = c->arg;
    char count[COUNT_TEXT];
    int rv = read_schedule(s);
    if (rv != CLI_OK) {
        return rv;
    }
    json_t *surplus = s->off ? tsr_need(json_array()) : find_surplus(s);
    if (!s->off && s->dir == NULL && !has_state(timer, "active")) {
        change_question(c, CHANGE_ASKS_PERSON, "The schedule is off, and this turns it on again.");
    }
    if (json_array_size(surplus) > 0) {
        change_question(c, CHANGE_ASKS_PERSON,
                        "The schedule's rules do not keep %s in %s, which its next backup deletes "
                        "for good. To keep more, use --keep and its relatives.",
                        str_count(count, (int64_t)json_array_size(surplus), "backup"), s->new_dir);
    }
    for (size_t i = 0; i < json_array_size(surplus); i++) {
        change_question(c, CHANGE_ASKS_PERSON, "  %s",
                        json_string_value(json_array_get(surplus, i)));
    }
    change_add(c, "", NULL, tsr_need(json_pack("[s,o]", s->settings, surplus)), "the schedule");
    return CLI_OK;
}

static void tell_script(struct change *c)
{
    if (c->question.size > 0 && !change_has_person(c)) {
        (void)fputs(c->question.data, stderr);
    }
}

static int change_schedule(struct schedule *s)
{
    static const struct change_verb verb = {
        .done = "changed", .select = select_schedule, .show = tell_script};
    change_auto_t c = {.cli = s->cli, .verb = &verb, .arg = s, .yes = s->yes};
    int rv = change_agree(&c);
    if (rv == CLI_OK) {
        rv = change_count(&c) == 0 ? c.refused : s->off ? turn_off(s) : turn_on(s, s->new_dir);
    }
    json_decref(s->status);
    free(s->settings);
    if (rv == CLI_OK && access(ansible_mark, F_OK) == 0) {
        (void)fputs("tessera: warning: the Ansible role manages this schedule. Change its "
                    "variables too, or its next run undoes this\n",
                    stderr);
    }
    return rv;
}

static bool take_time(struct schedule *s)
{
    struct tm time = {0};
    const char *text = cli_option(s->cli, "--at");
    if (text == NULL) {
        return true;
    }
    const char *end = strptime(text, "%H:%M", &time);
    if (end == NULL || *end != '\0') {
        (void)fputs("tessera: --at needs a time of day, such as 22:00\n", stderr);
        return false;
    }
    return strftime(s->at, sizeof(s->at), "%H:%M", &time) > 0;
}

int cmd_backup_schedule(struct cli *cli)
{
    struct schedule s = {.cli = cli,
                         .off = cli_flag(cli, "--off"),
                         .yes = cli_flag(cli, "--yes"),
                         .with_secrets = cli_flag(cli, "--with-secrets"),
                         .without_secrets = cli_flag(cli, "--without-secrets")};
    if (cli_excludes(s.with_secrets && s.without_secrets, "--with-secrets", "--without-secrets") ||
        !take_time(&s) || !cmd_backup_take_rules(cli, &s.prune) || cli->argc > 1) {
        return CLI_USAGE;
    }
    s.dir = cli->argc == 1 ? cli->argv[0] : NULL;
    bool sets = s.dir != NULL || s.at[0] != '\0' || s.with_secrets || s.without_secrets;
    for (size_t i = 0; i < array_len(rules); i++) {
        sets = sets || s.prune.given[i];
    }
    if (cli_excludes(sets && s.off, "--off", "a change of the schedule") ||
        (s.dir != NULL && s.dir[0] == '\0')) {
        return CLI_USAGE;
    }
    if (s.dir != NULL && !utf8_valid(s.dir, strlen(s.dir))) {
        (void)fputs("tessera: systemd needs the directory's name in UTF-8\n", stderr);
        return CLI_USAGE;
    }
    int rv = check_host(cli, sets || s.off);
    if (rv == CLI_OK && (sets || s.off)) {
        rv = change_schedule(&s);
    }
    return rv == CLI_OK ? show(cli) : rv;
}
