#include "agents/ceph/plan.h"

#include <string.h>

#include "tessera/base/id.h"
#include "tessera/base/str.h"

static bool has(const json_t *object, const char *key, const char *value)
{
    return strcmp(json_str_or(object, key, ""), value) == 0;
}

const json_t *ceph_plan_entry(const struct ceph_case *c)
{
    return has(c->entry, "pool", c->pool) ? c->entry : NULL;
}

bool ceph_plan_is_unproven(const json_t *entry)
{
    return !json_bool(entry, "proven", true);
}

bool ceph_plan_is_in_former_pool(const struct ceph_case *c)
{
    return has(c->entry, "state", "posted") && ceph_plan_entry(c) == NULL &&
           strncmp(json_str_or(c->entry, "pool", ""), c->pool, UUID_TEXT + 1) == 0;
}

static bool claims_name(const json_t *entry)
{
    return json_str(entry, "rbd_id") != NULL ||
           (has(entry, "state", "posted") && !ceph_plan_is_unproven(entry));
}

static bool has_data(const struct ceph_case *c)
{
    return json_str(c->image, "sha512") != NULL;
}

static bool is_present(const struct ceph_case *c)
{
    return c->image != NULL && !has(c->entry, "image", "kept");
}

static bool is_verified(const struct ceph_case *c, const json_t *entry)
{
    return has_data(c) && claims_name(entry) && has(entry, "sha512", json_str(c->image, "sha512"));
}

static enum ceph_action for_deleted(const struct ceph_case *c, const json_t *entry)
{
    bool removes = claims_name(entry) && !json_bool(entry, "inherited", false);
    return removes && (c->listed || c->temp_listed) ? CEPH_REMOVE : CEPH_FORGET;
}

/* The image is there, and the pool has no copy that is offered. */
static enum ceph_action for_lacking(const struct ceph_case *c, const json_t *entry)
{
    bool wanted = json_bool(c->image, "wanted", false);
    if (is_verified(c, entry) && (c->listed || c->temp_listed)) {
        return CEPH_FINISH;
    }
    if (c->listed && c->adopt && has_data(c)) {
        return CEPH_ADOPT;
    }
    if (!wanted) {
        return entry != NULL && c->temp_listed ? CEPH_WITHDRAW : CEPH_NOTHING;
    }
    if (c->listed) {
        return has(entry, "state", "failed") ? CEPH_NOTHING : CEPH_TAKEN;
    }
    return CEPH_FILL;
}

static enum ceph_action for_posted(const struct ceph_case *c, const json_t *entry)
{
    bool missing = json_bool(entry, "missing", false);
    /* An upload has taken the place of a missing snapshot. */
    if (missing && has_data(c)) {
        return CEPH_WITHDRAW;
    }
    if (!c->listed || ceph_plan_is_unproven(entry)) {
        if (has_data(c)) {
            return CEPH_WITHDRAW;
        }
        return missing ? CEPH_NOTHING : CEPH_MISS;
    }
    if (c->damaged && !missing) {
        return CEPH_CHECK;
    }
    return is_present(c) ? CEPH_READ_BACK : CEPH_NOTHING;
}

/* No hash is known that could prove the data, so this takes the operator's word. */
static bool is_put_back(const struct ceph_case *c)
{
    bool lost = ceph_plan_entry(c) == NULL || json_bool(c->entry, "missing", false);
    return c->adopt && c->listed && !c->former && lost && has(c->entry, "state", "posted") &&
           !ceph_plan_is_unproven(c->entry) && is_present(c) && !has_data(c);
}

enum ceph_action ceph_plan_decide(const struct ceph_case *c)
{
    const json_t *entry = ceph_plan_entry(c);
    if (has(c->entry, "image", "deleted")) {
        return for_deleted(c, entry);
    }
    if (c->entry != NULL && !has(c->entry, "image", "present") && !has(c->entry, "image", "kept")) {
        return CEPH_NOTHING;
    }
    /* The backup may be older than an undeletion, so this entry never gets to remove its copy. */
    if (has(c->entry, "image", "kept") && json_bool(entry, "inherited", false)) {
        return CEPH_NOTHING;
    }
    if (has(entry, "state", "ready") && (!c->listed || c->damaged)) {
        return CEPH_WITHDRAW;
    }
    if (json_bool(entry, "inherited", false)) {
        return CEPH_REFRESH;
    }
    if (is_put_back(c)) {
        return CEPH_PUT_BACK;
    }
    if (has(entry, "state", "posted")) {
        return for_posted(c, entry);
    }
    if (!is_present(c)) {
        return c->temp_listed && entry != NULL && !claims_name(entry) ? CEPH_WITHDRAW
                                                                      : CEPH_NOTHING;
    }
    return has(entry, "state", "ready") && is_verified(c, entry) ? CEPH_NOTHING
                                                                 : for_lacking(c, entry);
}

enum ceph_state ceph_plan_state(const struct ceph_case *c)
{
    const json_t *entry = ceph_plan_entry(c);
    if (c->image == NULL) {
        return has(c->entry, "image", "deleted") ? CEPH_REMOVING : CEPH_KEPT;
    }
    if (has(entry, "state", "ready") && is_verified(c, entry)) {
        return CEPH_READY;
    }
    if (has(c->entry, "state", "posted") && !has_data(c)) {
        bool within_reach = entry != NULL || ceph_plan_is_in_former_pool(c);
        return within_reach && !json_bool(c->entry, "missing", false) ? CEPH_POSTED : CEPH_MISSING;
    }
    if (!json_bool(c->image, "wanted", false)) {
        return CEPH_UNSUITABLE;
    }
    if (json_str(entry, "error") != NULL) {
        return CEPH_FAILED;
    }
    return json_str(entry, "temp") != NULL || has(entry, "state", "posted") ? CEPH_WRITING
                                                                            : CEPH_WAITING;
}

/* Nova makes a snapshot in the pool before it posts the location. */
bool ceph_plan_expects(const struct ceph_case *c)
{
    return claims_name(ceph_plan_entry(c)) || (c->image != NULL && !has_data(c));
}

bool ceph_plan_is_temporary(const char *name, const char *prefix)
{
    if (prefix[0] == '\0' || !str_starts(name, prefix)) {
        return false;
    }
    const char *rest = name + strlen(prefix);
    return rest[0] != '\0' && rest[strspn(rest, "0123456789abcdef")] == '\0';
}
