/* Who may do what to an image. These are pure rules over caller, record and membership.
 *
 * They ask three questions in this order. Is the image visible? If not, it does not exist for this
 * caller. Is the action only for administrators or services? Does the caller's role on the owning
 * project allow it? Membership counts only while the image is shared.
 *
 * An operator's rule replaces the last two questions. tessera/model/rule_reach.h explains why that
 * is not enough where the caller would act in another project's place. */
#include "tessera/identity.h"

#include <stdio.h>
#include <string.h>

#include "identity/rule.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/model/rule_reach.h"

/* Who may do it besides administrators. */
enum rule {
    RULE_ADMIN,       /* nobody */
    RULE_SERVICE,     /* role service */
    RULE_READ,        /* everybody who sees the image */
    RULE_PROJECT,     /* any role on a project; no image is needed */
    RULE_DOWNLOAD,    /* role member, for everybody who sees the image */
    RULE_CREATE,      /* role member, for the caller's own project */
    RULE_OWNER,       /* role member on the owner's project */
    RULE_OWNER_READ,  /* any role on the owner's project */
    RULE_MEMBER_ONLY, /* role member on the project that the image is shared with */
    /* people who watch the hosts: readers of the system, or the role monitoring */
    RULE_MONITOR,
};

static const struct {
    const char *policy;
    enum rule rule;
} actions[] = {
    [ACT_LIST] = {"get_images", RULE_PROJECT},
    [ACT_SHOW] = {"get_image", RULE_READ},
    [ACT_DOWNLOAD] = {"download_image", RULE_DOWNLOAD},
    [ACT_CREATE] = {"add_image", RULE_CREATE},
    [ACT_UPLOAD] = {"upload_image", RULE_OWNER},
    [ACT_MODIFY] = {"modify_image", RULE_OWNER},
    [ACT_DELETE] = {"delete_image", RULE_OWNER},
    [ACT_PUBLICIZE] = {"publicize_image", RULE_ADMIN},
    [ACT_COMMUNITIZE] = {"communitize_image", RULE_OWNER},
    [ACT_DEACTIVATE] = {"deactivate", RULE_OWNER},
    [ACT_REACTIVATE] = {"reactivate", RULE_OWNER},
    [ACT_MEMBER_ADD] = {"add_member", RULE_OWNER},
    [ACT_MEMBER_REMOVE] = {"delete_member", RULE_OWNER},
    [ACT_MEMBER_STATUS] = {"modify_member", RULE_MEMBER_ONLY},
    [ACT_CHANGE_OWNER] = {"change_owner", RULE_ADMIN},
    [ACT_LOCATIONS_READ] = {"fetch_image_location", RULE_SERVICE},
    [ACT_LOCATIONS_ADD] = {"add_image_location", RULE_SERVICE},
    [ACT_LOCATIONS_SHOWN] = {"get_image_location", RULE_OWNER_READ},
    [ACT_LOCATIONS_PATCH] = {"set_image_location", RULE_OWNER},
    [ACT_STORES_DETAIL] = {"stores_info_detail", RULE_SERVICE},
    [ACT_TASKS] = {"tasks_api_access", RULE_ADMIN},
    [ACT_CACHE_LIST] = {"cache_list", RULE_ADMIN},
    [ACT_CACHE_IMAGE] = {"cache_image", RULE_ADMIN},
    [ACT_CACHE_DELETE] = {"cache_delete", RULE_ADMIN},
    [ACT_COPY] = {"copy_image", RULE_ADMIN},
    [ACT_STORE_DELETE] = {"delete_image_location", RULE_ADMIN},
    [ACT_MEMBER_GET] = {"get_member", RULE_READ},
    [ACT_MEMBER_LIST] = {"get_members", RULE_READ},
    [ACT_METADEF_READ] = {"get_metadef", RULE_PROJECT},
    [ACT_METADEF_WRITE] = {"modify_metadef", RULE_ADMIN},
    [ACT_METRICS] = {"get_metrics", RULE_MONITOR},
    [ACT_IMPORT_DETAIL] = {"import_info_detail", RULE_SERVICE},
};

bool policy_asks(const char *name)
{
    for (size_t i = 0; i < array_len(actions); i++) {
        if (strcmp(actions[i].policy, name) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_project_role(const struct caller *caller, unsigned role)
{
    return caller->scope == SCOPE_PROJECT && caller->project_id[0] != '\0' &&
           (caller->roles & role) != 0;
}

static bool is_admin(const struct caller *caller)
{
    return caller->local_admin || caller_is_admin(caller);
}

/* An image without an owner belongs to no project. Administrators see and change it. Others see it
 * only if it is for everybody. */
static bool is_owner(const struct caller *caller, const json_t *image)
{
    const char *owner = json_str(image, "owner");
    return owner != NULL && caller->project_id[0] != '\0' && !caller->rights_ended &&
           strcmp(owner, caller->project_id) == 0;
}

static bool is_shared_member(const json_t *image, bool is_member)
{
    return is_member && json_str(image, "owner") != NULL &&
           strcmp(json_str_or(image, "visibility", ""), "shared") == 0;
}

/* Whether, without an image, the action is about what the caller's own project has. The others
 * reach what belongs to all projects, so a rule for owners must let nobody in. */
static bool is_of_project(enum image_action action)
{
    enum rule rule = actions[action].rule;
    return action == ACT_PUBLICIZE || (rule != RULE_ADMIN && rule != RULE_SERVICE &&
                                       rule != RULE_MONITOR && rule != RULE_MEMBER_ONLY);
}

/* What the rules are asked about. To an image it adds the caller's project, if that is a member:
 * %(member_id)s. Returns a new reference, or NULL when out of memory. */
static json_t *target_of(const struct caller *caller, enum image_action action, const json_t *image,
                         bool is_member)
{
    json_t *same = (json_t *)(uintptr_t)image;
    bool adds = image != NULL ? is_member : is_of_project(action);
    if (!adds || caller->project_id[0] == '\0') {
        return image != NULL ? json_incref(same) : json_object();
    }
    json_t *target = image != NULL ? json_copy(same) : json_object();
    if (target != NULL &&
        json_set_str(target, image != NULL ? "member_id" : "owner", caller->project_id) != 0) {
        json_decref(target);
        target = NULL;
    }
    return target;
}

/* What the operator's rules say: 1, 0, or -1 if they say nothing. Roles on a domain do not count
 * for images, so `role:admin` excludes administrators of a domain. */
static int asked_rules(const struct caller *caller, enum image_action action, const json_t *image,
                       bool is_member)
{
    if (caller->rules == NULL || caller->local_admin ||
        (caller->scope != SCOPE_PROJECT && !is_admin(caller))) {
        return -1;
    }
    json_auto_t *target = target_of(caller, action, image, is_member);
    return policy_rules_ask(caller->rules, actions[action].policy, caller, target);
}

/* In older clouds, users have roles such as `_member_`, which do not imply `reader`. They read like
 * a reader of their project if the operator's get_image admits them. Without an @image, that rule
 * must admit them to some image, and a list then asks it about each one. */
static bool reads(const struct caller *caller, const json_t *image, bool is_member)
{
    if (has_project_role(caller, ROLE_READER)) {
        return true;
    }
    int asked = asked_rules(caller, ACT_SHOW, image, is_member);
    return asked == 1 ||
           (asked == 0 && image == NULL &&
            !policy_rules_certain(caller->rules, actions[ACT_SHOW].policy, false, caller, NULL));
}

bool policy_image_visible(const struct caller *caller, const json_t *image, bool is_member)
{
    if (is_admin(caller)) {
        return true;
    }
    if (!reads(caller, image, is_member)) {
        return false;
    }
    const char *visibility = json_str_or(image, "visibility", "private");
    if (caller->rights_ended) {
        return strcmp(visibility, "public") == 0;
    }
    return is_owner(caller, image) || strcmp(visibility, "public") == 0 ||
           strcmp(visibility, "community") == 0 || is_shared_member(image, is_member);
}

static int check_deactivated(const struct caller *caller, enum image_action action,
                             const json_t *image, struct err *err)
{
    if (action != ACT_DOWNLOAD || is_admin(caller) || image == NULL ||
        !image_status_in(image, IMAGE_DEACTIVATED)) {
        return 0;
    }
    return err_set(err, TSR_EFORBIDDEN,
                   "The requested image has been deactivated. Image data download is forbidden.");
}

/* Where this cluster keeps the data is its own business, so caching counts as no change. */
static bool leaves_unchanged(enum image_action action)
{
    return action == ACT_SHOW || action == ACT_DOWNLOAD || action == ACT_MEMBER_GET ||
           action == ACT_MEMBER_LIST || action == ACT_LOCATIONS_READ ||
           action == ACT_LOCATIONS_SHOWN || action == ACT_CACHE_LIST || action == ACT_CACHE_IMAGE ||
           action == ACT_CACHE_DELETE || action == ACT_METRICS || action == ACT_LIST ||
           action == ACT_METADEF_READ || action == ACT_STORES_DETAIL || action == ACT_TASKS ||
           action == ACT_IMPORT_DETAIL;
}

/* Only the mirror changes a mirrored image, and it changes no other, such as one that was promoted
 * while it ran. Users get the data once it has compared the checksums and copied the status. */
static int check_mirrored(const struct caller *caller, enum image_action action,
                          const json_t *image, struct err *err)
{
    const json_t *mirror = json_obj(image, "mirror");
    const char *from = json_str_or(mirror, "from", "");
    if (mirror != NULL && action == ACT_DOWNLOAD && !is_admin(caller) &&
        image_status_in(image, IMAGE_COMPLETE) && !json_bool(mirror, "whole", false)) {
        return err_set(err, TSR_EFORBIDDEN, "The image is still being mirrored from %s.", from);
    }
    /* A copy that the mirror has deleted can be undeleted or purged like any other image. */
    if (image == NULL || leaves_unchanged(action) || json_obj(image, "deleted") != NULL) {
        return 0;
    }
    if (is_admin(caller) && caller->mirror_of[0] != '\0') {
        return strcmp(caller->mirror_of, json_str_or(mirror, "cluster", "")) == 0
                   ? 0
                   : err_set(err, TSR_EFORBIDDEN, "The image is no mirror of that cluster.");
    }
    return mirror == NULL ? 0
                          : err_set(err, TSR_EFORBIDDEN,
                                    "The image is mirrored from %s, and is read-only here. Change "
                                    "it there.",
                                    from);
}

/* If @image is NULL, the rule is about the caller's own project. */
static bool allowed(const struct caller *caller, enum rule rule, const json_t *image,
                    bool is_member)
{
    switch (rule) {
    case RULE_ADMIN:
        return false;
    case RULE_SERVICE:
        return has_project_role(caller, ROLE_SERVICE);
    case RULE_READ:
    case RULE_PROJECT:
        return reads(caller, image, is_member);
    case RULE_DOWNLOAD:
        return has_project_role(caller, ROLE_MEMBER);
    case RULE_CREATE:
    case RULE_OWNER:
        return has_project_role(caller, ROLE_MEMBER) && (image == NULL || is_owner(caller, image));
    case RULE_OWNER_READ:
        return reads(caller, image, is_member) && (image == NULL || is_owner(caller, image));
    case RULE_MEMBER_ONLY:
        return has_project_role(caller, ROLE_MEMBER) && image != NULL && !is_owner(caller, image) &&
               is_shared_member(image, is_member);
    case RULE_MONITOR:
        return (caller->scope == SCOPE_SYSTEM && (caller->roles & ROLE_READER) != 0) ||
               (caller->scope == SCOPE_PROJECT && rule_role(caller, "monitoring"));
    }
    return false;
}

/* For these actions the image does not exist yet, so it cannot be invisible. */
static bool needs_no_visible_image(enum image_action action)
{
    return action == ACT_CREATE || action == ACT_LIST;
}

json_t *policy_rights(const struct caller *caller, const json_t *image, bool is_member)
{
    json_t *names = json_array();
    for (size_t i = 0; i < array_len(actions) && names != NULL; i++) {
        if (policy_image(caller, (enum image_action)i, image, is_member, NULL) == 0 &&
            json_array_append_new(names, json_string(actions[i].policy)) != 0) {
            json_decref(names);
            names = NULL;
        }
    }
    return names;
}

static int refuse(enum image_action action, struct err *err)
{
    return err_set(err, TSR_EFORBIDDEN, "You are not authorized to complete %s action.",
                   actions[action].policy);
}

int policy_new_image(const struct caller *caller, enum image_action action, const json_t *image,
                     struct err *err)
{
    int asked = asked_rules(caller, action, image, false);
    bool ok = asked >= 0 ? asked == 1
                         : is_admin(caller) || allowed(caller, actions[action].rule, NULL, false);
    return ok ? 0 : refuse(action, err);
}

static bool is_for_viewers(enum rule rule)
{
    return rule == RULE_READ || rule == RULE_DOWNLOAD;
}

static bool acts_for_another(const struct caller *caller, enum image_action action,
                             const json_t *image, bool is_member)
{
    if (image == NULL || is_admin(caller)) {
        return false;
    }
    switch (rule_reach_of(actions[action].policy)) {
    case RULE_REACH_NONE:
        return false;
    case RULE_REACH_CHANGE:
    case RULE_REACH_ADD_LOCATION:
        return !is_owner(caller, image);
    case RULE_REACH_MEMBER_STATUS:
        return !is_shared_member(image, is_member);
    case RULE_REACH_READ_LOCATIONS:
        return !is_owner(caller, image) && (!policy_image_visible(caller, image, is_member) ||
                                            asked_rules(caller, ACT_SHOW, image, is_member) == 0);
    }
    return true;
}

/* Whether the operator's rule also admits another user of another project in the caller's domains,
 * who has no service's token, and only the caller's ordinary roles. The role admin is an ordinary
 * one where context_is_admin excludes its holder. */
static bool admits_any_tenant(const struct caller *caller, enum image_action action,
                              const json_t *image, bool is_member)
{
    char roles[64] = "";
    struct caller tenant = *caller;
    for (size_t i = 0, used = 0; i < RULE_REACH_ORDINARY_ROLES; i++) {
        const char *role = rule_reach_ordinary_roles[i];
        if (rule_role(caller, role)) {
            used += (size_t)snprintf(roles + used, sizeof(roles) - used, "%s\n", role);
        }
    }
    tenant.other_roles = roles;
    tenant.roles &= ROLE_MEMBER | ROLE_READER | (caller->admin_excluded ? ROLE_ADMIN : 0);
    tenant.with_service = false;
    /* No real id has a line feed. */
    (void)snprintf(tenant.user_id, sizeof(tenant.user_id), "another\nuser");
    (void)snprintf(tenant.project_id, sizeof(tenant.project_id), "another\nproject");
    return asked_rules(&tenant, action, image, is_member) == 1;
}

/* Whether a rule that admits the caller decides alone. If not, the built-in one must agree. */
static bool rule_suffices(const struct caller *caller, enum image_action action,
                          const json_t *image, bool is_member)
{
    return !acts_for_another(caller, action, image, is_member) ||
           (has_project_role(caller, ROLE_READER) &&
            !admits_any_tenant(caller, action, image, is_member));
}

/* If the operator's rule for get_image refuses the caller, the image does not exist for that
 * caller, except for what another rule allows. */
int policy_image(const struct caller *caller, enum image_action action, const json_t *image,
                 bool is_member, struct err *err)
{
    tsr_assert((size_t)action < array_len(actions));
    enum rule rule = actions[action].rule;
    int asked = asked_rules(caller, action, image, is_member);
    bool built_in = is_admin(caller) || allowed(caller, rule, image, is_member);
    bool ok = asked < 0
                  ? built_in
                  : asked == 1 && (built_in || rule_suffices(caller, action, image, is_member));
    bool hidden = image != NULL &&
                  (!ok || (asked < 0 && is_for_viewers(rule) && !is_admin(caller))) &&
                  asked_rules(caller, ACT_SHOW, image, is_member) == 0;
    if (ok && rule == RULE_SERVICE) {
        /* services may read locations of images that their project cannot see */
        return check_mirrored(caller, action, image, err);
    }
    if (image != NULL && !needs_no_visible_image(action) &&
        (hidden || !policy_image_visible(caller, image, is_member))) {
        return err_set(err, TSR_ENOENT, "No image found with ID %s",
                       json_str_or(image, "id", "of this name"));
    }
    if (!ok) {
        return refuse(action, err);
    }
    int rv = check_deactivated(caller, action, image, err);
    return rv != 0 ? rv : check_mirrored(caller, action, image, err);
}

bool policy_image_certain(const struct caller *caller, enum image_action action,
                          const json_t *known)
{
    return policy_image(caller, action, known, false, NULL) == 0 &&
           (asked_rules(caller, action, known, false) < 0 ||
            policy_rules_certain(caller->rules, actions[action].policy, true, caller, known));
}
