#include "agents/ceph/job.h"

#include <string.h>

#include "agents/ceph/catalog.h"
#include "agents/ceph/copy.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

static const char *field(const struct ceph_job *j, const char *key)
{
    return json_str(j->entry, key);
}

static bool is_posted(const struct ceph_job *j)
{
    return strcmp(json_str_or(j->entry, "state", ""), "posted") == 0;
}

static json_t *pool_of(const struct ceph_job *j)
{
    return json_sprintf("%s/%s", j->rbd.fsid, j->rbd.pool);
}

/* Whether the entry is about the pool of this job. */
static bool is_here(const struct ceph_job *j)
{
    json_auto_t *pool = pool_of(j);
    return json_equal(json_object_get(j->entry, "pool"), pool);
}

static bool is_own(const struct ceph_job *j, const struct ceph_info *info)
{
    return field(j, "rbd_id") != NULL ? strcmp(field(j, "rbd_id"), info->id) == 0 : is_posted(j);
}

/* The setting may change during a job, and the daemon then refuses what was done in the old pool.
 */
static json_t *for_this_setting(const struct ceph_job *j, json_t *fields)
{
    (void)json_object_set_new(fields, "setting", j->former ? json_null() : pool_of(j));
    return fields;
}

static int put(struct ceph_job *j, json_t *fields)
{
    return ceph_catalog_put(&j->conn, j->name, &j->entry, for_this_setting(j, fields), &j->err);
}

static int put_ready(struct ceph_job *j, const char *rbd_id, const char *hash)
{
    return put(j, json_pack("{s:s,s:s,s:s}", "state", "ready", "rbd_id", rbd_id, "sha512", hash));
}

static int fail_for_good(struct ceph_job *j, int code, const char *text)
{
    j->lasting = true;
    return err_set(&j->err, code, "%s", text);
}

/* The name does not have what it should. Only a posted entry records that. */
static int fail_as_missing(struct ceph_job *j, int code, const char *text)
{
    j->missing = true;
    return fail_for_good(j, code, text);
}

static int fail_as_taken(struct ceph_job *j)
{
    return fail_for_good(j, TSR_EEXIST,
                         "the pool has an RBD image of this name that is not the cluster's copy; "
                         "`tessera ceph sync --adopt` takes it over if it has the same data");
}

/* Data of another size is not even read. */
static int compare(struct ceph_job *j, const struct ceph_info *info, char hash[CEPH_HASH])
{
    hash[0] = '\0';
    if (info->size == json_int(j->image, "size", -1)) {
        int rv = ceph_copy_hash(&j->rbd, j->name, info->size, hash, &j->err);
        if (rv != 0) {
            return rv;
        }
    }
    if (strcmp(hash, json_str_or(j->image, "sha512", "none")) != 0) {
        return fail_for_good(j, TSR_EEXIST, "the RBD image of this name has other data");
    }
    return 0;
}

/* --- into the pool -------------------------------------------------------------------------- */

/* The image answers to both names. If the old one is still listed, the rename was cut off. */
static int repeat_rename(struct ceph_job *j)
{
    json_auto_t *names = NULL;
    int rv = ceph_rbd_list(&j->rbd, &names, &j->err);
    if (rv != 0 || json_object_get(names, field(j, "temp")) == NULL) {
        return rv;
    }
    rv = ceph_rbd_unlink(&j->rbd, j->name, &j->err);
    if (rv != 0) {
        return rv;
    }
    return ceph_rbd_rename(&j->rbd, field(j, "temp"), j->name, &j->err);
}

/* Somebody has removed or unprotected the snapshot of our copy, and may have changed its data. */
static int repair_snapshot(struct ceph_job *j, bool absent)
{
    struct ceph_info info;
    char hash[CEPH_HASH];
    int rv = absent ? ceph_rbd_snapshot(&j->rbd, j->name, &j->err) : 0;
    if (rv != 0 && rv != TSR_EEXIST) {
        return rv;
    }
    rv = ceph_rbd_info(&j->rbd, j->name, true, &info, &j->err);
    if (rv != 0) {
        return rv;
    }
    rv = compare(j, &info, hash);
    return rv != 0 ? rv : ceph_rbd_protect(&j->rbd, j->name, &j->err);
}

/* Returns 0 if the image's name has the entry's copy already. */
static int recognize(struct ceph_job *j, bool rename_refused)
{
    struct ceph_info info;
    int rv = ceph_rbd_info(&j->rbd, j->name, false, &info, &j->err);
    if (rv != 0) {
        return rv;
    }
    if (!is_own(j, &info)) {
        return fail_as_taken(j);
    }
    rv = ceph_rbd_info(&j->rbd, j->name, true, &info, &j->err);
    if (rv == TSR_ENOENT ||
        (rv == 0 && (!info.is_protected || info.size != json_int(j->image, "size", -1)))) {
        rv = repair_snapshot(j, rv == TSR_ENOENT);
    }
    return rv == 0 && rename_refused ? repeat_rename(j) : rv;
}

static int finish(struct ceph_job *j)
{
    int rv = TSR_ENOENT;
    if (j->temp_listed) {
        rv = ceph_rbd_rename(&j->rbd, field(j, "temp"), j->name, &j->err);
    }
    if (rv == TSR_ENOENT || rv == TSR_EEXIST) {
        rv = recognize(j, rv == TSR_EEXIST);
    }
    return rv != 0 ? rv : put_ready(j, field(j, "rbd_id"), field(j, "sha512"));
}

static int write_copy(struct ceph_job *j, struct ceph_info *info)
{
    int rv = ceph_copy_in(&j->conn, &j->rbd, j->image, j->temp, &j->err);
    if (rv != 0) {
        return rv;
    }
    rv = ceph_rbd_snapshot(&j->rbd, j->temp, &j->err);
    if (rv != 0) {
        return rv;
    }
    rv = ceph_rbd_protect(&j->rbd, j->temp, &j->err);
    if (rv != 0) {
        return rv;
    }
    rv = ceph_rbd_info(&j->rbd, j->temp, true, info, &j->err);
    if (rv == 0 && (info->size != json_int(j->image, "size", -1) || !info->is_protected)) {
        return err_set(&j->err, TSR_EIO, "the new RBD image has another size, or is not protected");
    }
    return rv;
}

/* An earlier error stays during the copy, so that its warning does not come and go. */
static int fill(struct ceph_job *j)
{
    struct ceph_info info;
    int rv = put(j, json_pack("{s:s,s:s,s:s*}", "state", "writing", "temp", j->temp, "error",
                              is_here(j) ? field(j, "error") : NULL));
    if (rv != 0) {
        return rv;
    }
    rv = write_copy(j, &info);
    if (rv != 0) {
        return rv;
    }
    rv = put(j, json_pack("{s:s,s:s,s:s,s:s}", "state", "writing", "temp", j->temp, "rbd_id",
                          info.id, "sha512", json_str(j->image, "sha512")));
    j->temp_listed = true;
    return rv != 0 ? rv : finish(j);
}

/* --- copies that others have made ----------------------------------------------------------- */

/* Ceph also answers ENOENT for a pool that is gone. */
static int find_snapshot(struct ceph_job *j, struct ceph_info *info)
{
    int rv = ceph_rbd_info(&j->rbd, j->name, true, info, &j->err);
    if (rv != TSR_ENOENT) {
        return rv;
    }
    rv = ceph_rbd_info(&j->rbd, j->name, false, info, &j->err);
    return rv != 0 ? rv
                   : fail_as_missing(j, TSR_ENOENT,
                                     "its RBD image has no snapshot `snap`; if its data is "
                                     "unchanged, make one with `rbd snap create`");
}

/* @hash is of what was read under the name, so that must still be the image of @before. */
static int accept_copy(struct ceph_job *j, const struct ceph_info *before, const char *hash)
{
    struct ceph_info now;
    int rv = ceph_rbd_info(&j->rbd, j->name, true, &now, &j->err);
    if (rv != 0) {
        return rv;
    }
    if (strcmp(now.id, before->id) != 0) {
        return err_set(&j->err, TSR_EIO, "its RBD image was replaced while it was read");
    }
    rv = now.is_protected ? 0 : ceph_rbd_protect(&j->rbd, j->name, &j->err);
    return rv != 0 ? rv : put_ready(j, now.id, hash);
}

static int put_back(struct ceph_job *j)
{
    struct ceph_info info;
    int rv = find_snapshot(j, &info);
    if (rv != 0) {
        return rv;
    }
    rv = info.is_protected ? 0 : ceph_rbd_protect(&j->rbd, j->name, &j->err);
    if (rv != 0) {
        return rv;
    }
    return put(j, json_pack("{s:s,s:s,s:b}", "state", "posted", "rbd_id", info.id, "moved", true));
}

static int adopt(struct ceph_job *j)
{
    struct ceph_info info;
    char hash[CEPH_HASH];
    int rv = find_snapshot(j, &info);
    if (rv != 0) {
        return rv;
    }
    rv = compare(j, &info, hash);
    return rv != 0 ? rv : accept_copy(j, &info, hash);
}

/* Nova can clone a posted snapshot, so it must be the one that was posted, and protected. */
static int check_posted(struct ceph_job *j, struct ceph_info *info)
{
    int rv = find_snapshot(j, info);
    if (rv != 0) {
        return rv;
    }
    if (!is_own(j, info)) {
        return fail_as_missing(j, TSR_EEXIST,
                               "the RBD image that was posted has been replaced; if you have put "
                               "it back, sync with --adopt");
    }
    return info->is_protected ? 0 : ceph_rbd_protect(&j->rbd, j->name, &j->err);
}

/* The entry's new version ends the audit's suspicion. */
static int check(struct ceph_job *j)
{
    struct ceph_info info;
    int rv = check_posted(j, &info);
    return rv != 0 ? rv : put(j, json_deep_copy(j->entry));
}

/* Today's pool gets a copy next. A snapshot that has clones stays where it is, like all other
 * copies in a former pool. */
static int leave_former_pool(struct ceph_job *j, const struct ceph_info *info)
{
    if (info != NULL && ceph_catalog_check_not_split(&j->conn, NULL) == 0) {
        (void)ceph_rbd_remove(&j->rbd, j->name, info, NULL);
    }
    return put(j, json_pack("{s:s}", "state", "writing"));
}

static int explain_refusal(struct ceph_job *j, const char *pool, const char *what)
{
    j->lasting = true;
    return err_set(&j->err, TSR_EFORBIDDEN,
                   "the snapshot %s, so the key of client.%.32s needs `profile rbd pool=%.80s`",
                   what, j->rbd.user, pool);
}

static int read_back(struct ceph_job *j)
{
    struct ceph_info info;
    char hash[CEPH_HASH];
    if (j->former && json_str(j->image, "sha512") != NULL) {
        bool same = check_posted(j, &info) == 0 && compare(j, &info, hash) == 0;
        return leave_former_pool(j, same ? &info : NULL);
    }
    int rv = check_posted(j, &info);
    if (rv == TSR_EFORBIDDEN && j->former) {
        return explain_refusal(j, j->rbd.pool, "is in a former pool");
    }
    if (rv != 0) {
        return rv;
    }
    if (field(j, "rbd_id") == NULL || json_bool(j->entry, "missing", false)) {
        rv = put(j, json_pack("{s:s,s:s}", "state", "posted", "rbd_id", info.id));
        if (rv != 0) {
            return rv;
        }
    }
    if (json_str(j->image, "sha512") != NULL) {
        rv = compare(j, &info, hash);
    } else {
        rv = ceph_copy_back(&j->conn, &j->rbd, j->name, info.size, hash, &j->err);
        j->lasting = rv == TSR_EUNPROCESSABLE;
    }
    if (rv == TSR_EFORBIDDEN && info.data_pool[0] != '\0') {
        return explain_refusal(j, info.data_pool, "has its data in a data pool");
    }
    if (rv != 0) {
        return rv;
    }
    return j->former ? leave_former_pool(j, &info) : accept_copy(j, &info, hash);
}

/* --- out of the pool ------------------------------------------------------------------------ */

/* A killed rbd leaves names that cannot be opened, but removed. TSR_EEXIST: the name is another's.
 */
static int remove_name(struct ceph_job *j, const char *name)
{
    struct ceph_info info;
    int rv = ceph_rbd_info(&j->rbd, name, false, &info, &j->err);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    if (rv == 0 && j->action != CEPH_SWEEP && !is_own(j, &info)) {
        return err_set(&j->err, TSR_EEXIST, "the name belongs to another RBD image");
    }
    rv = ceph_rbd_remove(&j->rbd, name, rv == 0 ? &info : NULL, &j->err);
    if (rv == TSR_ENOENT) { /* the next listing tells whether another command was faster */
        j->err.code = rv = TSR_ECONFLICT;
    }
    return rv;
}

/* The entry stays until a listing shows that the names are gone. The temporary name comes first,
 * because a rename may be on its way. */
static int remove_copy(struct ceph_job *j)
{
    tsr_assert(strcmp(json_str_or(j->entry, "image", ""), "deleted") == 0);
    tsr_assert(!ceph_plan_is_unproven(j->entry));
    int rv = ceph_catalog_check_not_split(&j->conn, &j->err);
    if (rv != 0) {
        j->lasting = rv == TSR_EAGAIN;
        return rv;
    }
    rv = j->temp_listed ? remove_name(j, field(j, "temp")) : 0;
    if (rv != 0 && rv != TSR_EEXIST) {
        return rv;
    }
    rv = remove_name(j, j->name);
    if (rv == TSR_EEXIST) {
        j->action = CEPH_FORGET;
        return ceph_catalog_delete(&j->conn, j->name, j->entry, &j->err);
    }
    return rv == TSR_ECONFLICT && !j->listed ? 0 : rv;
}

/* --- all of it ------------------------------------------------------------------------------ */

/* A verified copy that comes back under its name is known by its id again. */
static int withdraw(struct ceph_job *j)
{
    const char *hash = field(j, "sha512");
    return put(j, json_pack("{s:s,s:s*,s:s*}", "state", "writing", "sha512", hash, "rbd_id",
                            hash != NULL ? field(j, "rbd_id") : NULL));
}

static int act(struct ceph_job *j)
{
    switch (j->action) {
    case CEPH_WITHDRAW:
        return withdraw(j);
    case CEPH_REFRESH:
        return put(j, json_deep_copy(j->entry));
    case CEPH_FORGET:
        return ceph_catalog_delete(&j->conn, j->name, j->entry, &j->err);
    case CEPH_TAKEN:
        return fail_as_taken(j);
    case CEPH_MISS:
        if (ceph_plan_is_unproven(j->entry)) {
            return fail_as_missing(j, TSR_ENOENT,
                                   "a client chose its id, so the RBD image of that name may be "
                                   "somebody else's, and is left alone");
        }
        return fail_as_missing(j, TSR_ENOENT, "the RBD image that was posted is not in the pool");
    case CEPH_CHECK:
        return check(j);
    case CEPH_PUT_BACK:
        return put_back(j);
    case CEPH_READ_BACK:
        return read_back(j);
    case CEPH_FINISH:
        return finish(j);
    case CEPH_FILL:
        return fill(j);
    case CEPH_ADOPT:
        return adopt(j);
    case CEPH_REMOVE:
        return remove_copy(j);
    case CEPH_SWEEP:
        return remove_name(j, j->name);
    case CEPH_NOTHING:
        break;
    }
    return 0;
}

/* The daemon takes one line of UTF-8, and a long message may have been cut within a character. */
static void tidy(char *text)
{
    bool valid = utf8_valid(text, strlen(text));
    size_t size = 0;
    for (const char *at = text; *at != '\0'; at++) {
        unsigned char c = (unsigned char)*at;
        bool blank = c <= ' ' || c == 0x7f;
        if (!blank || (size > 0 && text[size - 1] != ' ')) {
            text[size++] = (char)(blank ? ' ' : c > 0x7f && !valid ? '?' : *at);
        }
    }
    text[size > 0 && text[size - 1] == ' ' ? size - 1 : size] = '\0';
}

/* A verified copy stays with its entry, unless its name is taken. Half a copy becomes garbage. */
static json_t *failed_entry(const struct ceph_job *j, int rv)
{
    if (is_posted(j) && is_here(j)) {
        return json_pack("{s:s,s:s*,s:s,s:b,s:b}", "state", "posted", "rbd_id", field(j, "rbd_id"),
                         "error", j->err.msg, "refused", rv == TSR_EUNPROCESSABLE, "missing",
                         j->missing || json_bool(j->entry, "missing", false));
    }
    bool taken = rv == TSR_EEXIST && (j->action == CEPH_FINISH || j->action == CEPH_FILL);
    const json_t *kept = is_here(j) && field(j, "rbd_id") != NULL && !taken ? j->entry : NULL;
    return json_pack("{s:s,s:s,s:s*,s:s*,s:s*}", "state", "failed", "error", j->err.msg, "rbd_id",
                     json_str(kept, "rbd_id"), "sha512", json_str(kept, "sha512"), "temp",
                     json_str(kept, "temp"));
}

/* If this fails too, the next try repeats it. */
static void record_failure(struct ceph_job *j, int rv)
{
    json_auto_t *entry = failed_entry(j, rv);
    bool known = json_equal(json_object_get(entry, "error"), json_object_get(j->entry, "error")) &&
                 json_equal(json_object_get(entry, "state"), json_object_get(j->entry, "state"));
    if (!known || !is_here(j)) {
        (void)ceph_catalog_put(&j->conn, j->name, &j->entry,
                               for_this_setting(j, json_incref(entry)), NULL);
    }
}

int ceph_job_run(struct ceph_job *j)
{
    int rv = act(j);
    if (rv == 0) {
        return 0;
    }
    tidy(j->err.msg);
    bool about_copy = (j->missing && is_posted(j)) ||
                      (j->action != CEPH_WITHDRAW && j->action != CEPH_REFRESH &&
                       (json_bool(j->image, "wanted", false) || is_posted(j)) && j->image != NULL);
    if (about_copy && j->action != CEPH_PUT_BACK && rv != TSR_ECONFLICT && rv != TSR_ECANCELED &&
        (j->lasting || j->last_try || field(j, "error") != NULL)) {
        record_failure(j, rv);
    }
    return rv;
}
