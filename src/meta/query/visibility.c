/* Who sees which images, by id and in lists. */
#include <string.h>

#include "meta/query/query.h"
#include "tessera/meta/directory.h"

static bool is(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

unsigned visibility_bit(const char *visibility)
{
    return is(visibility, "public")      ? VISIBLE_PUBLIC
           : is(visibility, "private")   ? VISIBLE_PRIVATE
           : is(visibility, "shared")    ? VISIBLE_SHARED
           : is(visibility, "community") ? VISIBLE_COMMUNITY
           : is(visibility, "all")       ? VISIBLE_ALL
                                         : 0;
}

static int member_bits(const char *status, unsigned *out)
{
    *out = status == NULL || is(status, "accepted") ? MEMBER_ACCEPTED
           : is(status, "pending")                  ? MEMBER_PENDING
           : is(status, "rejected")                 ? MEMBER_REJECTED
           : is(status, "all") ? MEMBER_ACCEPTED | MEMBER_PENDING | MEMBER_REJECTED
                               : 0;
    return *out == 0 ? TSR_EINVAL : 0;
}

int visibility_scope_of(const struct meta_image_query *q, struct visibility_scope *out)
{
    unsigned asked = VISIBLE_ALL, members;
    bool def = q->visibility == NULL;
    *out = (struct visibility_scope){.project = q->project, .public_domain = q->public_domain};
    if (is(q->visibility, "offered")) { /* only what memberships show, also to administrators */
        int rv = member_bits(q->member_status, &members);
        out->members = q->project != NULL && !q->shares_ended ? members : 0;
        return rv;
    }
    if (!def && *q->visibility != 0 && (asked = visibility_bit(q->visibility)) == 0) {
        return TSR_EINVAL;
    }
    int rv = member_bits(q->member_status, &members);
    if (rv != 0 || (!def && *q->visibility == 0)) {
        return rv; /* "": nothing at all */
    }
    if (q->admin) {
        out->any = def ? VISIBLE_ALL & ~(unsigned)VISIBLE_COMMUNITY : asked;
        out->own = def ? VISIBLE_COMMUNITY : 0;
    } else if (q->project == NULL) {
        out->any = asked & VISIBLE_PUBLIC;
    } else {
        out->any = asked & (def ? VISIBLE_PUBLIC : VISIBLE_PUBLIC | VISIBLE_COMMUNITY);
        out->own = asked;
        out->members = (asked & VISIBLE_SHARED) != 0 && !q->shares_ended ? members : 0;
    }
    out->own &= ~out->any;
    return 0;
}

struct visibility_image visibility_image_of(const json_t *image)
{
    return (struct visibility_image){.id = json_str(image, "id"),
                                     .visibility = json_str(image, "visibility"),
                                     .owner = json_str(image, "owner")};
}

/* The status of @project's membership as a bit; 0 = it is no member. */
static int member_bit(struct meta_view *v, const struct visibility_image *image,
                      const char *project, unsigned *out)
{
    json_t *member = NULL;
    *out = 0;
    int rv = meta_member_get(v, image->id, project, &member);
    if (rv == 0) {
        const char *status = json_str(member, "status");
        *out = is(status, "accepted")  ? MEMBER_ACCEPTED
               : is(status, "pending") ? MEMBER_PENDING
                                       : MEMBER_REJECTED;
        json_decref(member);
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

/* 1: the project belongs to that domain; 0: it does not, as far as we know; or an error. */
static int project_in(struct meta_view *v, const char *project, const char *domain)
{
    json_t *record = NULL;
    int rv = project != NULL ? meta_dir_get(v, DIR_PROJECT, project, &record) : TSR_ENOENT;
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    int in = is(json_str_or(record, "domain_id", "default"), domain);
    json_decref(record);
    return in;
}

bool meta_project_in(struct meta_view *v, const char *project, const char *domain)
{
    return project_in(v, project, domain) == 1;
}

/* 0: the image is public, but only in another domain. Otherwise 1, or an error. */
static int is_public_in(struct meta_view *v, const char *domain,
                        const struct visibility_image *image)
{
    return domain != NULL && visibility_bit(image->visibility) == VISIBLE_PUBLIC
               ? project_in(v, image->owner, domain)
               : 1;
}

int visibility_listed(struct meta_view *v, const struct visibility_scope *scope,
                      const struct visibility_image *image)
{
    unsigned visibility = visibility_bit(image->visibility), status;
    if ((scope->any & visibility) != 0) {
        return is_public_in(v, scope->public_domain, image);
    }
    if (scope->project == NULL) {
        return 0;
    }
    if ((scope->own & visibility) != 0 && is(image->owner, scope->project)) {
        return 1;
    }
    if (scope->members == 0 || visibility != VISIBLE_SHARED || image->owner == NULL) {
        return 0;
    }
    int rv = member_bit(v, image, scope->project, &status);
    return rv != 0 ? rv : (status & scope->members) != 0;
}

int visibility_by_id(struct meta_view *v, const struct meta_image_query *q,
                     const struct visibility_image *image)
{
    unsigned visibility = visibility_bit(image->visibility), status;
    if (q->admin || visibility == VISIBLE_PUBLIC) {
        return q->admin ? 1 : is_public_in(v, q->public_domain, image);
    }
    if (q->project == NULL) {
        return 0;
    }
    if (visibility == VISIBLE_COMMUNITY || is(image->owner, q->project)) {
        return 1;
    }
    if (visibility != VISIBLE_SHARED || image->owner == NULL || q->shares_ended) {
        return 0;
    }
    int rv = member_bit(v, image, q->project, &status);
    return rv != 0 ? rv : status != 0;
}
