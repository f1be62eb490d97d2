#include "agents/ceph/rbd.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/run_report.h"
#include "tessera/sys/process.h"

enum {
    OUTPUT_MAX = 256 << 20,
    OPENED_IN_A_TIMEOUT = 1000,
    SAMPLE_BYTES = 64 << 10,
    POOL_ERASURE_CODED = 3,
    WORDS_MAX = 24,
    SPEC = 2 * CEPH_NAME + 8,
};
static const uint64_t no_deadline_ms = UINT64_MAX / 2;
static const int64_t removed_in_a_timeout = INT64_C(16) << 30;

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

int ceph_rbd_choose(struct ceph_rbd *r, const char *setting, struct err *err)
{
    if (strcspn(setting, "/") != UUID_TEXT || setting[UUID_TEXT] != '/' ||
        !str_copy(r->pool, sizeof(r->pool), setting + UUID_TEXT + 1)) {
        return err_set(err, TSR_EINVAL, "ceph_pool is not FSID/POOL");
    }
    (void)str_copy(r->fsid, sizeof(r->fsid), setting);
    return 0;
}

/* --- one call ------------------------------------------------------------------------------- */

static int code_of(int exit_code)
{
    switch (exit_code) {
    case ENOENT:
        return TSR_ENOENT;
    case EEXIST:
        return TSR_EEXIST;
    case EBUSY:
    case ENOTEMPTY:
        return TSR_EBUSY;
    case EPERM:
    case EACCES:
        return TSR_EFORBIDDEN;
    default:
        return TSR_EIO;
    }
}

/* Ceph's programs find their defaults in these. */
static void pass_variables(const char **out)
{
    for (size_t i = 0, count = 0; environ[i] != NULL && count < PROCESS_VARIABLES_MAX; i++) {
        if (str_starts(environ[i], "CEPH_")) {
            out[count++] = environ[i];
        }
    }
}

/* @o has what is special about this call. */
static int run(const struct ceph_rbd *r, const char *const *words, struct process_options o,
               struct err *err)
{
    const char *argv[WORDS_MAX] = {0}, *variables[PROCESS_VARIABLES_MAX + 1] = {0};
    char conf[USER_FILE_ROOM], keyring[USER_FILE_ROOM];
    const char *const options[][2] = {
        {"--id", r->user},
        {"--conf", r->conf != NULL ? run_report_path(r->conf, conf) : NULL},
        {"--keyring", r->keyring != NULL ? run_report_path(r->keyring, keyring) : NULL}};
    size_t count = 0;
    int exit_code = 0;
    for (; words[count] != NULL; count++) {
        argv[count] = words[count];
    }
    tsr_assert(count + 2 * array_len(options) + 2 < WORDS_MAX);
    for (size_t i = 0; i < array_len(options); i++) {
        if (options[i][1] != NULL) {
            argv[count++] = options[i][0];
            argv[count++] = options[i][1];
        }
    }
    argv[count++] = "--log-to-stderr=false"; /* its log would bury its one line about the cause */
    argv[count] = "--err-to-stderr=false";
    pass_variables(variables);
    o.argv = argv;
    o.environment = variables;
    o.dir = "/";
    o.trusted = o.network = o.urgent = true;
    o.code_out = &exit_code;
    o.output_max = OUTPUT_MAX;
    o.timeout_ms = o.timeout_ms != 0 ? o.timeout_ms : r->timeout_ms;
    o.stop = r->stop;
    o.arg = r->arg;
    int rv = process_run(&o, err);
    if (rv == TSR_ENOENT) {
        return err_set(err, TSR_ENOTSUP, "%s is not installed: install the package ceph-common",
                       words[0]);
    }
    if (rv == TSR_ETIMEOUT) {
        return err_set(err, rv, "Ceph has not answered `%s %s` within %llu s", words[0], words[1],
                       (unsigned long long)o.timeout_ms / 1000);
    }
    if (rv == TSR_EIO && err != NULL) {
        err->code = code_of(exit_code);
    }
    return rv == TSR_EIO ? code_of(exit_code) : rv;
}

static int command(const struct ceph_rbd *r, const char *const *words, struct err *err)
{
    return run(r, words, (struct process_options){0}, err);
}

/* Other people name images too, and a name that is not UTF-8 must not spoil the whole answer.
 * @gaps: the answer counts even if rbd ends with the error of an image that it could not open.
 * While Nova flattens a snapshot, for example, its parent is in a pool that is closed to this key.
 */
static int ask_allowing_gaps(const struct ceph_rbd *r, const char *const *words, bool gaps,
                             json_t **out, struct err *err)
{
    buf_auto_t text = {0};
    int rv = run(r, words,
                 (struct process_options){.output = &text, .output_despite_failure = gaps}, err);
    bool has_gaps = text.size > 0 && (rv == TSR_ENOENT || rv == TSR_EFORBIDDEN || rv == TSR_EIO);
    if (rv != 0 && !has_gaps) {
        return rv;
    }
    if (!utf8_valid(text.data, text.size)) {
        for (size_t i = 0; i < text.size; i++) {
            text.data[i] = (char)((unsigned char)text.data[i] < 0x80 ? text.data[i] : '?');
        }
    }
    *out = text.size > 0 ? json_parse(text.data, text.size) : NULL;
    if (*out != NULL) {
        return 0;
    }
    return rv != 0 ? rv : err_set(err, TSR_EIO, "`%s %s` printed no JSON", words[0], words[1]);
}

static int ask(const struct ceph_rbd *r, const char *const *words, json_t **out, struct err *err)
{
    return ask_allowing_gaps(r, words, false, out, err);
}

static const char *spec_of(const struct ceph_rbd *r, const char *name, bool snapshot,
                           char out[SPEC])
{
    (void)snprintf(out, SPEC, "%s/%.255s%s", r->pool, name, snapshot ? "@snap" : "");
    return out;
}

/* --- reading -------------------------------------------------------------------------------- */

int ceph_rbd_verify(const struct ceph_rbd *r, struct err *err)
{
    json_auto_t *answer = NULL;
    int rv = ask(r, WORDS("ceph", "fsid", "--format", "json"), &answer, err);
    const char *fsid = json_str_or(answer, "fsid", "none");
    if (rv == TSR_EFORBIDDEN || rv == TSR_EIO) {
        char hint[CEPH_NAME];
        (void)snprintf(hint, sizeof(hint), "check ceph.conf and the key of client.%.64s", r->user);
        return err_wrap(err, rv, hint);
    }
    if (rv == 0 && !str_ieq(fsid, r->fsid)) {
        return err_set(err, TSR_ECONFLICT,
                       "the Ceph that answers has the FSID %.40s, but ceph_pool names %s", fsid,
                       r->fsid);
    }
    return rv;
}

int ceph_rbd_list(const struct ceph_rbd *r, json_t **out, struct err *err)
{
    json_auto_t *list = NULL, *names = tsr_need(json_object());
    int rv = ask(r, WORDS("rbd", "ls", "--pool", r->pool, "--format", "json"), &list, err);
    if (rv != 0) {
        return rv;
    }
    bool good = json_is_array(list);
    for (size_t i = 0; good && i < json_array_size(list); i++) {
        good = json_object_set(names, json_string_value(json_array_get(list, i)), json_true()) == 0;
    }
    if (!good) {
        return err_set(err, TSR_EIO, "`rbd ls` printed no list of names");
    }
    *out = json_incref(names);
    return 0;
}

static bool is_protected(const json_t *snapshot)
{
    return strcmp(json_str_or(snapshot, "protected", ""), "true") == 0 ||
           json_bool(snapshot, "protected", false);
}

int ceph_rbd_list_protected(const struct ceph_rbd *r, size_t count, json_t **out, struct err *err)
{
    struct ceph_rbd slow = *r;
    json_auto_t *rows = NULL;
    slow.timeout_ms *= 1 + count / OPENED_IN_A_TIMEOUT;
    int rv = ask_allowing_gaps(&slow,
                               WORDS("rbd", "ls", "--long", "--pool", r->pool, "--format", "json"),
                               true, &rows, err);
    if (rv != 0) {
        return rv;
    }
    if (!json_is_array(rows)) {
        return err_set(err, TSR_EIO, "`rbd ls --long` printed no list");
    }
    *out = tsr_need(json_object());
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        if (strcmp(json_str_or(row, "snapshot", ""), "snap") == 0 && is_protected(row)) {
            (void)json_object_set(*out, json_str_or(row, "image", ""), row);
        }
    }
    return 0;
}

int ceph_rbd_pools(const struct ceph_rbd *r, json_t **out, struct err *err)
{
    json_auto_t *pools = NULL;
    int rv = ask(r, WORDS("ceph", "osd", "pool", "ls", "detail", "--format", "json"), &pools, err);
    if (rv != 0) {
        return rv;
    }
    if (!json_is_array(pools)) {
        return err_set(err, TSR_EIO, "`ceph osd pool ls` printed no list");
    }
    *out = tsr_need(json_object());
    for (size_t i = 0; i < json_array_size(pools); i++) {
        const json_t *pool = json_array_get(pools, i);
        if (json_int(pool, "type", 0) != POOL_ERASURE_CODED) {
            (void)json_object_set(*out, json_str(pool, "pool_name"), json_true());
        }
    }
    return 0;
}

/* The answer includes ceph.conf, the monitors' settings, and the pool's own. */
int ceph_rbd_data_pool(const struct ceph_rbd *r, char out[CEPH_NAME], struct err *err)
{
    json_auto_t *options = NULL;
    out[0] = '\0';
    int rv =
        ask(r, WORDS("rbd", "config", "pool", "list", r->pool, "--format", "json"), &options, err);
    for (size_t i = 0; i < json_array_size(options); i++) {
        const json_t *option = json_array_get(options, i);
        const char *value = json_str_or(option, "value", "");
        if (strcmp(json_str_or(option, "name", ""), "rbd_default_data_pool") == 0 &&
            strcmp(value, r->pool) != 0) {
            (void)str_copy(out, CEPH_NAME, value);
        }
    }
    return rv;
}

static bool has_sample(void *fd)
{
    return lseek(*(int *)fd, 0, SEEK_CUR) >= SAMPLE_BYTES;
}

/* Such objects are named rbd_data.POOL.IMAGE.NUMBER, and the others lack the part POOL. */
static bool names_foreign_data(char *listing)
{
    for (const char *name; (name = strtok_r(listing, "\n", &listing)) != NULL;) {
        size_t dots = 0;
        for (const char *at = name; *at != '\0'; at++) {
            dots += *at == '.';
        }
        if (str_starts(name, "rbd_data.") && dots == 3) {
            return true;
        }
    }
    return false;
}

/* A pool may have millions of objects, so the listing is ended early. */
int ceph_rbd_is_data_pool(const struct ceph_rbd *r, bool *out, struct err *err)
{
    char_auto_t *sample = tsr_need(calloc(1, SAMPLE_BYTES + 1));
    struct ceph_rbd brief = *r;
    int fd = memfd_create("objects", MFD_CLOEXEC);
    if (fd < 0) {
        return err_set(err, TSR_EIO, "there is no file for rados: %s", strerror(errno));
    }
    brief.stop = has_sample;
    brief.arg = &fd;
    int rv = run(&brief, WORDS("rados", "ls", "--pool", r->pool),
                 (struct process_options){.output_fd = fd}, err);
    *out = pread(fd, sample, SAMPLE_BYTES, 0) > 0 && names_foreign_data(sample);
    (void)close(fd);
    return rv == TSR_ECANCELED ? 0 : rv;
}

int ceph_rbd_info(const struct ceph_rbd *r, const char *name, bool snapshot, struct ceph_info *out,
                  struct err *err)
{
    char spec[SPEC];
    json_auto_t *info = NULL;
    int rv = ask(r, WORDS("rbd", "info", spec_of(r, name, snapshot, spec), "--format", "json"),
                 &info, err);
    if (rv != 0) {
        return rv;
    }
    *out = (struct ceph_info){.size = json_int(info, "size", -1),
                              .has_snapshots = json_int(info, "snapshot_count", 1) > 0,
                              .is_protected = is_protected(info)};
    (void)str_copy(out->data_pool, sizeof(out->data_pool), json_str_or(info, "data_pool", ""));
    if (!str_copy(out->id, sizeof(out->id), json_str_or(info, "id", "")) || out->id[0] == '\0' ||
        out->size < 0) {
        return err_set(err, TSR_EIO, "`rbd info` tells no id or size, as for RBD's old format 1");
    }
    return 0;
}

/* --- changing ------------------------------------------------------------------------------- */

static int import(const struct ceph_rbd *r, const char *name, struct process_options o,
                  struct err *err)
{
    char spec[SPEC], data_pool[CEPH_NAME];
    int rv =
        run(r, WORDS("rbd", "import", "-", spec_of(r, name, false, spec), "--no-progress"), o, err);
    if (rv != TSR_EFORBIDDEN || ceph_rbd_data_pool(r, data_pool, NULL) != 0 ||
        data_pool[0] == '\0') {
        return rv;
    }
    return err_set(err, rv,
                   "Ceph does not permit it: the key of client.%.32s needs `profile rbd "
                   "pool=%.64s`, and `profile rbd pool=%.64s` for the data pool",
                   r->user, r->pool, data_pool);
}

int ceph_rbd_create(const struct ceph_rbd *r, const char *name, const char *text, struct err *err)
{
    return import(r, name, (struct process_options){.input = text}, err);
}

int ceph_rbd_snapshot(const struct ceph_rbd *r, const char *name, struct err *err)
{
    char spec[SPEC];
    return command(r, WORDS("rbd", "snap", "create", spec_of(r, name, true, spec)), err);
}

int ceph_rbd_protect(const struct ceph_rbd *r, const char *name, struct err *err)
{
    char spec[SPEC];
    int rv = command(r, WORDS("rbd", "snap", "protect", spec_of(r, name, true, spec)), err);
    return rv == TSR_EBUSY ? 0 : rv;
}

int ceph_rbd_rename(const struct ceph_rbd *r, const char *from, const char *to, struct err *err)
{
    char old[SPEC], new[SPEC];
    return command(
        r, WORDS("rbd", "rename", spec_of(r, from, false, old), spec_of(r, to, false, new)), err);
}

int ceph_rbd_unlink(const struct ceph_rbd *r, const char *name, struct err *err)
{
    char object[SPEC];
    (void)snprintf(object, sizeof(object), "rbd_id.%.255s", name);
    return command(r, WORDS("rados", "rm", object, "--pool", r->pool), err);
}

/* Clones of format 1 keep the snapshot protected. Those of format 2 let it be purged, and keep the
 * image. A snapshot that is absent or not protected makes the first call fail too. */
static int remove_snapshots(const struct ceph_rbd *r, const char *id, struct process_options slow,
                            struct err *err)
{
    int rv = command(
        r, WORDS("rbd", "snap", "unprotect", "--pool", r->pool, "--image-id", id, "--snap", "snap"),
        err);
    if (rv != 0 && rv != TSR_ENOENT && rv != TSR_EIO) {
        return rv;
    }
    return run(r,
               WORDS("rbd", "snap", "purge", "--pool", r->pool, "--image-id", id, "--no-progress"),
               slow, err);
}

int ceph_rbd_remove(const struct ceph_rbd *r, const char *name, const struct ceph_info *info,
                    struct err *err)
{
    enum { TIMEOUTS_MAX = 1000, TIMEOUTS_UNKNOWN_SIZE = 60 };
    char spec[SPEC];
    int64_t more = info != NULL ? info->size / removed_in_a_timeout : TIMEOUTS_UNKNOWN_SIZE;
    struct process_options slow = {
        .timeout_ms = r->timeout_ms * (uint64_t)(1 + (more < TIMEOUTS_MAX ? more : TIMEOUTS_MAX))};
    int rv = info != NULL && info->has_snapshots ? remove_snapshots(r, info->id, slow, err) : 0;
    if (rv != 0) {
        return rv;
    }
    return run(r, WORDS("rbd", "rm", spec_of(r, name, false, spec), "--no-progress"), slow, err);
}

int ceph_rbd_import(const struct ceph_rbd *r, const char *name, int fd, struct err *err)
{
    return import(r, name, (struct process_options){.input_fd = fd, .timeout_ms = no_deadline_ms},
                  err);
}

int ceph_rbd_export(const struct ceph_rbd *r, const char *name, int fd, struct err *err)
{
    char spec[SPEC];
    return run(r, WORDS("rbd", "export", spec_of(r, name, true, spec), "-", "--no-progress"),
               (struct process_options){.output_fd = fd, .timeout_ms = no_deadline_ms}, err);
}
