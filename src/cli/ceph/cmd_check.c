/* tessera ceph check, and the same in tessera doctor: whether this host reaches the right Ceph, and
 * whether its key may do what it must and no more. */
#include <string.h>
#include <unistd.h>

#include "cli/ceph/catalog.h"
#include "cli/ceph/commands.h"
#include "cli/ceph/rbd.h"
#include "cli/health/doctor.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"
#include "tessera/client/clouds.h"
#include "tessera/sys/fs.h"

enum { DOCTOR_MS = 15000, OPTIONS_MAX = 32, FILE_MAX = 64 * 1024 };
static const char options_file[] = "/etc/default/tessera-ceph";
static const char options_name[] = "TESSERA_CEPH_OPTIONS";

/* The service may sweep the name away first. It also sweeps what a killed check leaves. */
static int check_writing(const struct ceph_rbd *r, const struct ceph_catalog *c, struct err *err)
{
    char name[CEPH_NAME];
    ceph_catalog_temporary(c, name, sizeof(name));
    int rv = ceph_rbd_create(r, name, err);
    if (rv != 0) {
        return err_wrap(err, rv, "the pool cannot be written");
    }
    rv = ceph_rbd_remove(r, name, &(struct ceph_info){.size = 0}, err);
    return rv == TSR_ENOENT || rv == TSR_EBUSY ? 0 : rv;
}

/* A pool that does not answer is unknown, and not closed. */
static int find_open_pools(const struct ceph_rbd *r, struct buf *open, struct err *err)
{
    json_auto_t *pools = NULL;
    const char *name;
    json_t *value;
    int rv = ceph_rbd_pools(r, &pools, err);
    json_object_foreach(pools, name, value)
    {
        struct ceph_rbd other = *r;
        json_auto_t *names = NULL;
        if (strcmp(name, r->pool) == 0 || !str_copy(other.pool, sizeof(other.pool), name)) {
            continue;
        }
        int answer = ceph_rbd_list(&other, &names, err);
        if (answer == 0) {
            (void)buf_printf(open, "%s%s", open->size > 0 ? ", " : "", name);
        } else if (answer != TSR_EFORBIDDEN && answer != TSR_ENOENT) {
            return err_wrap(err, answer, "the key's rights to other pools are unknown");
        }
    }
    return rv;
}

/* @open gets the names of the other pools that the key can read. A drill writes nothing. */
static int check(struct ceph_rbd *r, const struct ceph_catalog *c, struct buf *open,
                 struct err *err)
{
    json_auto_t *names = NULL;
    int rv = ceph_rbd_choose(r, json_str_or(c->service, "pool", ""), err);
    if (rv != 0) {
        return rv;
    }
    rv = ceph_rbd_verify(r, err);
    if (rv != 0) {
        return rv;
    }
    rv = ceph_rbd_list(r, &names, err);
    if (rv != 0) {
        return err_wrap(err, rv, "the pool cannot be read");
    }
    rv = json_bool(c->service, "drill", true) ? 0 : check_writing(r, c, err);
    return rv != 0 ? rv : find_open_pools(r, open, err);
}

static void print_outcome(const struct cli *cli, const struct ceph_catalog *c,
                          const struct ceph_rbd *r, const char *open, const char *error)
{
    const char *pool = json_str(c->service, "pool");
    if (error != NULL) {
        (void)fprintf(stderr, "tessera: %s\n", error);
    }
    if (open != NULL) {
        (void)fprintf(stderr,
                      "tessera: warning: the key of client.%s also opens other pools (%s); it "
                      "needs only `profile rbd pool=%s`\n",
                      r->user, open, r->pool);
    }
    if (cli->json) {
        json_auto_t *all = json_pack("{s:s,s:b,s:s?,s:s?}", "pool", pool, "good", error == NULL,
                                     "error", error, "other_pools", open);
        print_json(all);
    } else if (error == NULL && !cli->quiet) {
        (void)printf("client.%s can %s the pool %s\n", r->user,
                     json_bool(c->service, "drill", true) ? "read" : "read and write", pool);
    }
}

int cmd_ceph_check(struct cli *cli)
{
    struct ceph_catalog catalog = {0};
    struct ceph_rbd r;
    struct err err = {0};
    buf_auto_t open = {0};
    if (!ceph_rbd_options(cli, &r) || cli->argc != 0) {
        return CLI_USAGE;
    }
    int rv = ceph_catalog_open(cli, &catalog);
    if (rv == CLI_OK) {
        rv = check(&r, &catalog, &open, &err) == 0 ? CLI_OK : CLI_FAILED;
        print_outcome(cli, &catalog, &r, open.data, rv == CLI_OK ? NULL : err.msg);
    }
    ceph_catalog_free(&catalog);
    return rv;
}

/* --- the doctor ----------------------------------------------------------------------------- */

/* The options of the service, from the environment or else from its file. The caller frees them. */
static char *service_options(void)
{
    const char *found = clouds_getenv(options_name);
    char_auto_t *text = NULL;
    size_t size = 0, length = strlen(options_name);
    if (found == NULL && fs_read_file(fs_real(), options_file, FILE_MAX, &text, &size) == 0 &&
        text_clean(text, size, TEXT_LINES, NULL) == 0) {
        struct text_lines lines = {.next = text, .marks = "#;"};
        for (char *line; (line = text_next(&lines)) != NULL;) {
            if (str_starts(line, options_name) && line[length] == '=' &&
                text_value(line + length + 1, "#", NULL) == 0) {
                found = line + length + 1;
            }
        }
    }
    return tsr_need(strdup(found != NULL ? found : ""));
}

static void diagnose(struct doctor *d, struct ceph_rbd *r)
{
    struct ceph_catalog catalog = {0};
    struct err err = {0};
    buf_auto_t open = {0};
    if (ceph_catalog_ask(d->cli, &catalog, NULL) == 0 && check(r, &catalog, &open, &err) != 0) {
        doctor_find(d, "CEPH_UNUSABLE",
                    "Check ceph_pool, Ceph's health, and the files and the user in "
                    "/etc/default/tessera-ceph. `tessera ceph check` repeats this test.",
                    "%s", err.msg);
    }
    if (open.size > 0) {
        doctor_find(d, "CEPH_KEY_TOO_WIDE",
                    "Limit the key to `profile rbd pool=POOL` with `ceph auth caps`, so that this "
                    "host cannot read the disks of servers.",
                    "the key of client.%s also opens other pools: %s", r->user, open.data);
    }
    ceph_catalog_free(&catalog);
}

/* Besides the service's user, only root can read the keyring. */
void ceph_check_for_doctor(struct doctor *d)
{
    char_auto_t *options = service_options();
    char *words[OPTIONS_MAX], *rest = NULL;
    struct cli given = {.argv = words};
    struct ceph_rbd r;
    if (geteuid() != 0 && clouds_getenv(options_name) == NULL) {
        (void)fputs("tessera: only root can check the key for Ceph, so that is left out\n", stderr);
        return;
    }
    for (char *word = strtok_r(options, " \t", &rest); word != NULL && given.argc < OPTIONS_MAX;
         word = strtok_r(NULL, " \t", &rest)) {
        words[given.argc++] = word;
    }
    if (!ceph_rbd_options(&given, &r)) {
        doctor_find(d, "SETTINGS_WRONG", "Correct the settings file.", "%s has a wrong --timeout",
                    options_file);
        return;
    }
    r.timeout_ms = r.timeout_ms < DOCTOR_MS ? r.timeout_ms : DOCTOR_MS;
    diagnose(d, &r);
}
