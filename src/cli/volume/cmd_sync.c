/* tessera volume sync: makes this host's volumes what volumes.conf says. One volume's failure does
 * not stop the work on the others. Each failure is printed, and becomes a warning in the status. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agents/volume/device.h"
#include "agents/volume/host.h"
#include "cli/volume/commands.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/warning_codes.h"

enum { WARNINGS_MAX = 8, TRIM_EVERY_S = 24 * 3600 };

struct sync {
    const struct cli *cli;
    struct volume_host host;
    json_t *warnings;
    int exit_code;
};

static void warn(struct sync *s, const char *code, struct err *err)
{
    int exit_code = volumes_fail(err);
    s->exit_code = s->exit_code != CLI_OK ? s->exit_code : exit_code;
    if (json_array_size(s->warnings) < WARNINGS_MAX) {
        (void)json_array_append_new(s->warnings,
                                    json_pack("{s:s,s:s}", "code", code, "message", err->msg));
    }
}

/* Returns whether the step worked. A service that is down is reported once, at the end. */
static bool note(struct sync *s, const struct volume *v, int rv, const struct err *err)
{
    struct err line = *err;
    volumes_note_result(s->cli, &s->host);
    if (rv != 0 && rv != s->host.cinder.down.code) {
        if (v != NULL) {
            (void)err_set(&line, rv, "volume %s: %s", v->id, err->msg);
        }
        warn(s, rv == TSR_EGONE ? WARNING_VOLUME_DELETED : WARNING_VOLUME_FAILED, &line);
    }
    return rv == 0;
}

/* A witness stores no images, and neither does a host that was removed. */
static int decide_wanted(struct volume_host *h, bool *wanted, struct err *err)
{
    json_auto_t *self = NULL;
    json_t *role;
    size_t i;
    int rv = host_member(h, h->id, &self, err);
    json_array_foreach(json_arr(self, "roles"), i, role)
    {
        if (json_is_string(role) && strcmp(json_string_value(role), "image") == 0) {
            *wanted = h->settings.count_max > 0 && !h->conn->removed;
        }
    }
    return rv != 0 || *wanted == json_bool(h->daemon, "volumes_wanted", false)
               ? rv
               : host_tell(h, "wanted", json_boolean(*wanted), err);
}

/* Gives free space back to a thin pool. Many back ends cannot take it, which is no failure. */
static void trim(struct volume *v)
{
    int64_t now = time(NULL);
    if (v->serves && llabs(now - v->trimmed_s) >= TRIM_EVERY_S) {
        v->trimmed_s = now;
        if (record_save(v, NULL) == 0) {
            (void)device_tool((const char *[]){"fstrim", v->dir, NULL}, NULL, NULL, NULL);
        }
    }
}

static void sync_volumes(struct sync *s)
{
    struct volume_host *h = &s->host;
    struct err err = {0};
    bool wanted = false, complete = false;
    if (h->daemon != NULL) {
        complete = note(s, NULL, decide_wanted(h, &wanted, &err), &err) &&
                   note(s, NULL, volumes_discover(h, &err), &err);
    }
    for (struct volume *v = h->volumes; v != NULL; v = v->next) {
        bool is_new = v->stage == VOLUME_NEW;
        if (!note(s, v, reconcile_volume(h, v, &err), &err) && is_new) {
            complete = false; /* another new one would fail in the same way */
        }
    }
    for (struct volume *v = h->volumes; v != NULL; v = v->next) {
        if (wanted && h->cinder.down.code == 0) {
            (void)note(s, v, volume_grow(h, v, &err), &err);
        }
    }
    if (wanted && complete && h->cinder.down.code == 0) {
        (void)note(s, NULL, volumes_make_room(h, &err), &err);
    }
    if (h->cinder.down.code != 0) {
        warn(s, WARNING_VOLUME_API_DOWN, &h->cinder.down);
    }
}

static void report(const struct cli *cli, struct sync *s)
{
    struct volume_host *h = &s->host;
    struct err err = h->silent;
    if (h->silent.code == TSR_EAGAIN) {
        if (!cli->quiet && !cli->json) {
            (void)puts("this host is not part of a cluster yet, so no volume is created");
        }
    } else if (h->daemon == NULL || host_tell(h, "warnings", json_incref(s->warnings), &err) != 0) {
        s->exit_code = volumes_fail(&err);
    }
    volumes_print_result(cli, h);
}

int cmd_volume_sync(struct cli *cli)
{
    const char *config = cli_option(cli, "--config");
    struct err err = {0};
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    struct sync s = {.cli = cli, .warnings = json_array()};
    if (volumes_open(&s.host, cli, config, true, &err) == 0) {
        volumes_note_result(cli, &s.host);
        interrupt_say(
            "\ntessera: interrupted, so a step may be unfinished. The next sync continues\n");
        sync_volumes(&s);
        report(cli, &s);
    } else {
        warn(&s, WARNING_VOLUME_FAILED, &err);
        if (s.host.daemon != NULL && err.code != TSR_ENOENT) { /* nobody reads the timer's output */
            (void)host_tell(&s.host, "warnings", json_incref(s.warnings), NULL);
        }
    }
    for (struct volume *v = s.host.volumes; v != NULL; v = v->next) {
        trim(v);
    }
    json_decref(s.warnings);
    host_close(&s.host);
    return s.exit_code;
}
