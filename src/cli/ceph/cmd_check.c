/* tessera ceph check, and the same in tessera doctor: whether this host reaches the right Ceph, and
 * whether its key may do what it must and no more. */
#include <string.h>
#include <unistd.h>

#include "agents/ceph/catalog.h"
#include "agents/ceph/copy.h"
#include "cli/ceph/access.h"
#include "cli/ceph/commands.h"
#include "cli/env_file.h"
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

struct findings {
    char data_pool[CEPH_NAME]; /* of new copies; "": none */
    struct buf open;           /* the other pools that the key can read, without data pools */
};

/* The probe's name is also its data. */
static int write_and_read(const struct ceph_rbd *r, const char *name, struct err *err)
{
    char hash[CEPH_HASH], expected[CEPH_HASH];
    uint8_t sum[DIGEST_MAX];
    int rv = ceph_rbd_create(r, name, name, err);
    if (rv == 0) {
        rv = ceph_rbd_snapshot(r, name, err);
    }
    if (rv != 0) {
        return err_wrap(err, rv, "the pool cannot be written");
    }
    rv = ceph_copy_hash(r, name, (int64_t)strlen(name), hash, err);
    if (rv != 0) {
        return err_wrap(err, rv, "the pool's data cannot be read");
    }
    digest_of(DIGEST_SHA512, name, strlen(name), sum);
    hex_encode(sum, digest_size(DIGEST_SHA512), expected);
    return strcmp(hash, expected) == 0
               ? 0
               : err_set(err, TSR_EIO, "the pool does not return the data that was written");
}

/* The service sweeps what a killed check leaves, or one without the right to the data pool. */
static int probe(const struct ceph_rbd *r, const struct ceph_catalog *c, struct err *err)
{
    char name[CEPH_NAME];
    struct ceph_info info;
    struct err why = {0};
    ceph_catalog_temporary(c, name, sizeof(name));
    int rv = write_and_read(r, name, err);
    if (rv == TSR_ETIMEOUT) {
        return rv;
    }
    int removed = ceph_rbd_info(r, name, false, &info, &why);
    if (removed == 0) {
        removed = ceph_rbd_remove(r, name, &info, &why);
    }
    if (rv != 0 || removed == 0 || removed == TSR_ENOENT || removed == TSR_EBUSY) {
        return rv;
    }
    return err_set(err, removed, "an RBD image cannot be removed: %s", why.msg);
}

static int check_data(const struct ceph_rbd *r, const struct ceph_catalog *c, struct err *err)
{
    struct retry retry = retry_begin(RETRY_CEPH_PROBE);
    int rv;
    do {
        rv = probe(r, c, err);
    } while (rv != TSR_EFORBIDDEN && rv != TSR_ETIMEOUT && retry_again(&retry, rv));
    return rv;
}

/* Nova's snapshots may have their data in any data pool, so no right to one counts as too much. */
static int is_excess(const struct ceph_rbd *other, bool *out, struct err *err)
{
    json_auto_t *names = NULL;
    bool holds_data = false;
    int rv = ceph_rbd_list(other, &names, err);
    if (rv == 0) {
        rv = ceph_rbd_is_data_pool(other, &holds_data, err);
    }
    *out = rv == 0 && !holds_data;
    return rv == TSR_EFORBIDDEN || rv == TSR_ENOENT ? 0 : rv;
}

/* A pool that does not answer is unknown, and not closed. */
static int find_open_pools(const struct ceph_rbd *r, const struct ceph_catalog *c,
                           struct findings *f, struct err *err)
{
    json_auto_t *pools = NULL;
    const char *name;
    json_t *value;
    int rv = ceph_rbd_pools(r, &pools, err);
    json_object_foreach(pools, name, value)
    {
        struct ceph_rbd other = *r;
        bool excess = false;
        if (strcmp(name, r->pool) == 0 || strcmp(name, f->data_pool) == 0 ||
            ceph_catalog_has_used(c, r->fsid, name) ||
            !str_copy(other.pool, sizeof(other.pool), name)) {
            continue;
        }
        rv = is_excess(&other, &excess, err);
        if (rv != 0) {
            return err_wrap(err, rv, "the key's rights to other pools are unknown");
        }
        if (excess) {
            (void)buf_printf(&f->open, "%s%s", f->open.size > 0 ? ", " : "", name);
        }
    }
    return rv;
}

/* A drill writes nothing. */
static int check(struct cli *cli, struct ceph_rbd *r, struct ceph_catalog *c, struct findings *f,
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
    if (rv == 0) {
        rv = ceph_rbd_data_pool(r, f->data_pool, err);
    }
    if (rv != 0) {
        return err_wrap(err, rv, "the pool cannot be read");
    }
    rv = json_bool(c->service, "drill", true) ? 0 : check_data(r, c, err);
    /* Without the entries, a right to a former pool would look needless. */
    if (rv != 0 || ceph_catalog_read(&cli->conn, c, NULL) != 0) {
        return rv;
    }
    return find_open_pools(r, c, f, err);
}

static void print_outcome(const struct cli *cli, const struct ceph_catalog *c,
                          const struct ceph_rbd *r, const struct findings *f, const char *error)
{
    const char *open = f->open.data, *data_pool = f->data_pool[0] != '\0' ? f->data_pool : NULL;
    const char *pool = json_str(c->service, "pool");
    if (error != NULL) {
        (void)fprintf(stderr, "tessera: %s\n", error);
    }
    if (open != NULL) {
        (void)fprintf(stderr,
                      "tessera: warning: the key of client.%s also opens other pools (%s), "
                      "which it needs only if Nova puts snapshots or their data there\n",
                      r->user, open);
    }
    if (cli->json) {
        json_auto_t *all =
            json_pack("{s:s,s:b,s:s?,s:s?,s:s?}", "pool", pool, "good", error == NULL, "error",
                      error, "other_pools", open, "data_pool", data_pool);
        print_json(all);
    } else if (error == NULL && !cli->quiet) {
        (void)printf("client.%s can %s the pool %s\n", r->user,
                     json_bool(c->service, "drill", true) ? "read" : "read and write", pool);
        if (data_pool != NULL) {
            (void)printf("The data of new copies goes to the pool %s\n", data_pool);
        }
    }
}

int cmd_ceph_check(struct cli *cli)
{
    struct ceph_catalog catalog = {0};
    struct ceph_rbd r;
    struct err err = {0};
    struct findings f = {0};
    if (!ceph_access_options(cli, &r) || cli->argc != 0) {
        return CLI_USAGE;
    }
    int rv = ceph_access_catalog(cli, &catalog);
    if (rv == CLI_OK) {
        rv = check(cli, &r, &catalog, &f, &err) == 0 ? CLI_OK : CLI_FAILED;
        print_outcome(cli, &catalog, &r, &f, rv == CLI_OK ? NULL : err.msg);
    }
    buf_free(&f.open);
    ceph_catalog_free(&catalog);
    return rv;
}

/* --- the doctor ----------------------------------------------------------------------------- */

/* The options of the service, from the environment or else from its file. The caller frees them. */
static char *service_options(void)
{
    const char *found = clouds_getenv(options_name);
    char_auto_t *text = NULL;
    size_t size = 0;
    if (found == NULL && fs_read_file(fs_real(), options_file, FILE_MAX, &text, &size) == 0 &&
        text_clean(text, size, TEXT_LINES, NULL) == 0) {
        return env_file_get(text, options_name, "");
    }
    return tsr_need(strdup(found != NULL ? found : ""));
}

static void diagnose(struct doctor *d, struct ceph_rbd *r)
{
    struct ceph_catalog catalog = {0};
    struct err err = {0};
    struct findings f = {0};
    if (ceph_catalog_ask(&d->cli->conn, &catalog, NULL) == 0 &&
        check(d->cli, r, &catalog, &f, &err) != 0) {
        doctor_find(d, "CEPH_UNUSABLE",
                    "Check ceph_pool, Ceph's health, and the files and the user in "
                    "/etc/default/tessera-ceph. `tessera ceph check` repeats this test.",
                    "%s", err.msg);
    }
    if (f.open.size > 0) {
        doctor_find(
            d, "CEPH_KEY_TOO_WIDE",
            "Unless Nova puts snapshots or their data into these pools, take them from the "
            "key with `ceph auth caps`, so that this host cannot read the disks of servers.",
            "the key of client.%s also opens other pools: %s", r->user, f.open.data);
    }
    buf_free(&f.open);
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
    if (!ceph_access_options(&given, &r)) {
        doctor_find(d, "SETTINGS_WRONG", "Correct the settings file.", "%s has a wrong --timeout",
                    options_file);
        return;
    }
    r.timeout_ms = r.timeout_ms < DOCTOR_MS ? r.timeout_ms : DOCTOR_MS;
    diagnose(d, &r);
}
