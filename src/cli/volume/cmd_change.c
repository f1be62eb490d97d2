/* tessera volume grow, retire and adopt. */
#include <string.h>
#include <unistd.h>

#include "agents/volume/connector.h"
#include "agents/volume/host.h"
#include "cli/change.h"
#include "cli/volume/commands.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"

static int begin(struct volume_host *h, struct cli *cli, const char *config, struct err *err)
{
    int rv = volumes_open(h, cli, config, true, err);
    if (rv != 0) {
        return rv;
    }
    volumes_note_result(cli, h);
    return host_need_daemon(h, err);
}

static int end(const struct cli *cli, struct volume_host *h, int rv, struct err *err)
{
    if (rv == 0) {
        volumes_print_result(cli, h);
    }
    host_close(h);
    return rv == 0 ? CLI_OK : volumes_fail(err);
}

/* @word is a mount point, an id or the beginning of an id. NULL: @err says why there is none. */
static struct volume *choose(const struct volume_host *h, const char *word, struct err *err)
{
    struct volume *found = NULL;
    int count = 0;
    for (struct volume *v = h->volumes; v != NULL && word[0] != '\0'; v = v->next) {
        if (str_starts(v->id, word) || strcmp(v->dir, word) == 0) {
            found = v;
            count++;
        }
    }
    if (count != 1) {
        (void)err_set(err, TSR_ENOENT,
                      "this host has %s volume %.80s; `tessera volume list` shows the ids",
                      count == 0 ? "no" : "more than one", word);
    }
    return count == 1 ? found : NULL;
}

/* --- grow ----------------------------------------------------------------------------------- */

/* Without a size, a repeated command would grow the volume by half once more. */
static int extend(struct volume_host *h, struct volume *v, int64_t gib, struct err *err)
{
    static char hint[ERR_MSG_SIZE];
    char unknown[160];
    (void)snprintf(
        unknown, sizeof(unknown),
        "it is unknown whether volume %s was extended: repeat this with the size %lldGiB", v->id,
        (long long)gib);
    (void)snprintf(hint, sizeof(hint), "\ntessera: interrupted: %s\n", unknown);
    interrupt_say(hint);
    int rv = volume_extend(h, v, gib, err);
    return rv != 0 && rv == h->cinder.down.code ? err_wrap(err, rv, unknown) : rv;
}

static int grow(struct volume_host *h, const char *word, const char *size, struct err *err)
{
    struct volume *v = choose(h, word, err);
    if (v == NULL) {
        return TSR_ENOENT;
    }
    int64_t before_gib = v->size_gib, gib = volume_next_size(h, v);
    int rv = size != NULL ? volume_settings_parse_size(size, &gib, err) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = reconcile_volume(h, v, err);
    bool resumed = v->size_gib > before_gib && v->size_gib >= gib; /* an earlier command's growth */
    if (rv != 0 || (size != NULL ? gib == v->size_gib : resumed)) {
        return rv;
    }
    if (!v->serves) {
        return err_set(err, TSR_ECONFLICT,
                       "volume %s takes no data at present; `tessera disk list` says why", v->id);
    }
    if (gib <= v->size_gib || gib > h->settings.size_max_gib) {
        return err_set(err, TSR_EINVAL,
                       "volume %s has %lld GiB, and can only grow, up to size_max (%lld GiB)",
                       v->id, (long long)v->size_gib, (long long)h->settings.size_max_gib);
    }
    return extend(h, v, gib, err);
}

static int add(struct volume_host *h, struct err *err)
{
    int64_t count = 0;
    int rv = volumes_discover(h, err);
    if (rv != 0) {
        return rv;
    }
    for (struct volume *v = h->volumes; v != NULL; v = v->next) {
        if (v->stage == VOLUME_NEW) { /* an earlier command was interrupted */
            rv = reconcile_volume(h, v, err);
            if (rv != 0 || !v->gone) {
                return rv;
            }
        }
        count += v->stage < VOLUME_DRAINING && volume_refresh(h, v, NULL) != TSR_EGONE;
    }
    if (count >= h->settings.count_max) {
        return err_set(err, TSR_ETOOBIG, "this host has as many volumes as count_max allows");
    }
    interrupt_say(
        "\ntessera: interrupted. If the volume was created, the next sync puts it to use\n");
    return volumes_add(h, err);
}

int cmd_volume_grow(struct cli *cli)
{
    const char *config = cli_option(cli, "--config");
    bool another = cli_flag(cli, "--add");
    struct volume_host h;
    struct err err = {0};
    if (another ? cli->argc != 0 : cli->argc < 1 || cli->argc > 2) {
        return CLI_USAGE;
    }
    int rv = begin(&h, cli, config, &err);
    interrupt_say("\ntessera: interrupted before the growth had begun\n");
    if (rv == 0) {
        rv = another ? add(&h, &err)
                     : grow(&h, cli->argv[0], cli->argc > 1 ? cli->argv[1] : NULL, &err);
    }
    return end(cli, &h, rv, &err);
}

/* --- retire --------------------------------------------------------------------------------- */

/* TSR_EAGAIN: the drain goes on. */
static int follow_retirement(struct volume_host *h, const char *id, struct err *err)
{
    struct volume *v = records_find(h->volumes, id);
    int rv = v != NULL ? volume_retire_step(h, v, err) : 0; /* the timer may have finished it */
    if (rv != 0 || v == NULL || v->gone) {
        return rv;
    }
    if (!host_disk_is(h, v, "draining")) {
        return err_set(err, TSR_ECONFLICT,
                       "volume %s stays, because its drain has stopped: the disk is %s", id,
                       json_str_or(host_disk(h, v), "state", "unknown"));
    }
    return TSR_EAGAIN;
}

/* The command keeps waiting, because the timer or the operator may make room. */
static void report_stall(const struct volume_host *h, const char *id, char output[ERR_MSG_SIZE])
{
    const char *cause = json_str(host_disk(h, records_find(h->volumes, id)), "cause");
    if (cause != NULL && strcmp(cause, output) != 0) {
        (void)fprintf(stderr, "tessera: the drain of volume %s is waiting: %s\n", id, cause);
        (void)str_copy(output, ERR_MSG_SIZE, cause);
    }
}

struct retirement {
    const char *config;
    bool accept_loss;
    char id[UUID_TEXT + 1];
};

/* What volume_retire would do now. The words follow the volume's name in the question. */
static const char *describe_retirement(struct volume_host *h, struct volume *v, bool accept_loss)
{
    if (volume_can_drain(h, v)) {
        return "is deleted after its data has moved to the other disks of this host";
    }
    int rv = volume_refresh(h, v, NULL);
    if (rv == TSR_EGONE || (rv == 0 && !volume_is_attached(v) && !host_owns(h, v->cloud))) {
        return "no longer belongs to this host. It is only forgotten here, and none of its data is "
               "moved";
    }
    return accept_loss ? "cannot be read, so none of its data is moved. It is deleted for good, "
                         "even if it has the only copy of an image"
                       : "cannot be read, so none of its data is moved. It is deleted, unless it "
                         "may have the only copy of an image";
}

/* The host is closed again before the question, so that its timer can go on meanwhile. */
static int select_volume(struct change *c)
{
    struct retirement *r = c->arg;
    struct volume_host h;
    struct err err = {0};
    struct volume *v =
        begin(&h, c->cli, r->config, &err) == 0 ? choose(&h, c->cli->argv[0], &err) : NULL;
    if (v == NULL) {
        return end(c->cli, &h, err.code, &err);
    }
    (void)str_copy(r->id, sizeof(r->id), v->id);
    const char *effect = describe_retirement(&h, v, r->accept_loss);
    change_add(c, v->id, NULL, json_string(effect), "volume %s", v->id);
    change_question(c, CHANGE_ASKS_PERSON, "Volume %s at %s of host %s %s.", v->id, v->dir,
                    json_str_or(h.daemon, "host", "?"), effect);
    host_close(&h);
    return CLI_OK;
}

int cmd_volume_retire(struct cli *cli)
{
    const char *config = cli_option(cli, "--config");
    static const struct change_verb verb = {.done = "retired", .select = select_volume};
    struct retirement r = {.config = config, .accept_loss = cli_flag(cli, "--accept-data-loss")};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &r, .yes = cli_flag(cli, "--yes")};
    const char *id = r.id;
    char output[ERR_MSG_SIZE] = "";
    struct volume_host h;
    struct err err = {0};
    int code = cli->argc == 1 ? change_agree(&c) : CLI_USAGE;
    if (code != CLI_OK || change_count(&c) == 0) {
        return code != CLI_OK ? code : CLI_REFUSED;
    }
    struct volume *v = begin(&h, cli, config, &err) == 0 ? choose(&h, id, &err) : NULL;
    interrupt_say("\ntessera: interrupted: it is unknown whether the retirement has begun. Run the "
                  "same command again\n");
    if (v == NULL || volume_retire(&h, v, r.accept_loss, &err) != 0) {
        return end(cli, &h, err.code, &err);
    }
    volumes_note_result(cli, &h);
    interrupt_say(
        "\ntessera: interrupted, but the retirement goes on, and the timer finishes it\n");
    int rv = follow_retirement(&h, id, &err);
    if (rv == TSR_EAGAIN) {
        volume_say(v, "is being drained; `tessera disk list` shows what is left");
    }
    while (rv == TSR_EAGAIN) {
        report_stall(&h, id, output);
        host_close(&h); /* the timer must be able to grow the other volumes meanwhile */
        (void)sleep(1);
        rv = begin(&h, cli, config, &err);
        if (rv == 0) {
            rv = follow_retirement(&h, id, &err);
        }
    }
    if (rv == 0 && !cli->quiet && !cli->json) {
        (void)printf("volume %s is retired\n", id);
    }
    return end(cli, &h, rv, &err);
}

/* --- adopt ---------------------------------------------------------------------------------- */

/* Two machines that mount one file system destroy it. Deleting an attachment does not stop a
 * machine with every back end, and a removed host may still run, so the operator must confirm. */
static int check_adoption(struct volume_host *h, const struct volume *v, bool is_off,
                          struct err *err)
{
    const char *name = cinder_metadata(v->cloud, "tessera_host_name");
    json_auto_t *owner = NULL;
    if (strcmp(cinder_metadata(v->cloud, "tessera_cluster"), h->cluster) != 0) {
        return err_set(err, TSR_ECONFLICT, "volume %s does not belong to this cluster", v->id);
    }
    int rv = host_owns(h, v->cloud)
                 ? 0
                 : host_member(h, cinder_metadata(v->cloud, "tessera_host"), &owner, err);
    const char *state = json_str_or(owner, "state", "down");
    if (strcmp(state, "up") == 0) {
        rv = err_set(err, TSR_ECONFLICT, "volume %s belongs to host %s, which is up", v->id, name);
    } else if (strcmp(state, "down") != 0) { /* the daemon would refuse the disk afterwards */
        rv = err_set(err, TSR_ECONFLICT,
                     "volume %s belongs to host %s, which does not count as down yet: try again "
                     "when it does",
                     v->id, name);
    } else if (rv == 0 && !is_off && !volume_is_attached(v) &&
               (owner != NULL || !cinder_status_is(v->cloud, "available"))) {
        rv = err_set(err, TSR_ECONFLICT,
                     "host %s may still have volume %s mounted: switch that machine off, then add "
                     "--host-is-off",
                     name, v->id);
    }
    return rv;
}

static int adopt(struct volume_host *h, const char *id, bool is_off, struct err *err)
{
    if (!uuid_valid(id)) {
        return err_set(err, TSR_EINVAL,
                       "%.80s is not the id of a volume; `tessera volume list --all` shows the ids",
                       id);
    }
    struct volume *v = records_find(h->volumes, id);
    v = v != NULL ? v : records_add(&h->settings, &h->volumes, id, VOLUME_ADOPTED);
    int rv = cinder_volume(&h->cinder, id, &v->cloud, err);
    if (rv != 0) {
        return rv;
    }
    rv = check_adoption(h, v, is_off, err);
    if (rv != 0) {
        return rv;
    }
    rv = connector_check(&h->settings, NULL, err);
    if (rv != 0) {
        return rv;
    }
    rv = volume_recover_attachment(h, v, err);
    if (rv != 0) {
        return rv;
    }
    if (!record_is_unformatted(v->stage)) {
        /* The claim comes before the fence, or the former owner could attach the volume again. */
        v->stage = VOLUME_ADOPTED;
        rv = volume_claim(h, v, err);
        if (rv != 0) {
            return rv;
        }
        rv = record_save(v, err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = volume_clear(h, v, true, err);
    if (rv != 0) {
        return rv;
    }
    return reconcile_volume(h, v, err);
}

int cmd_volume_adopt(struct cli *cli)
{
    const char *config = cli_option(cli, "--config");
    bool is_off = cli_flag(cli, "--host-is-off");
    struct volume_host h;
    struct err err = {0};
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int rv = begin(&h, cli, config, &err);
    interrupt_say("\ntessera: interrupted. Run the same command again to continue\n");
    return end(cli, &h, rv != 0 ? rv : adopt(&h, cli->argv[0], is_off, &err), &err);
}
