#include "image/rollback.h"

#include "image/history.h"
#include "image/namesakes.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/cluster/data_faults.h"
#include "tessera/meta.h"
#include "tessera/model/image_status.h"

static bool is_hidden(const json_t *record)
{
    return json_bool(record, "os_hidden", false);
}

/* NULL: nothing keeps @version from being listed. */
static const char *why_unusable(struct meta_view *view, const struct data_faults *faults,
                                const json_t *version)
{
    struct meta_text text;
    char id[UUID_TEXT + 1];
    if (!image_status_in(version, IMAGE_ACTIVE)) {
        return "it is not active";
    }
    bool has_data = meta_image_text(view, json_str(version, "id"), &text) == 0 &&
                    data_faults_judge(faults, &text, id) == DATA_FAULT_NONE;
    return has_data ? NULL : "it cannot be downloaded";
}

/* Takes the last earlier version out of @versions. A new reference, or NULL if there is none. */
static json_t *take_last_earlier(json_t *versions)
{
    json_t *last = NULL;
    size_t at = SIZE_MAX;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        json_t *version = json_array_get(versions, i);
        if (history_is(version, VERSION_EARLIER) && history_time(version) > history_time(last)) {
            last = version;
            at = i;
        }
    }
    json_incref(last);
    (void)json_array_remove(versions, at);
    return last;
}

static int choose_earlier(struct meta_view *view, const struct data_faults *faults, json_t *others,
                          struct rollback *r, struct err *err)
{
    for (;;) {
        json_auto_t *version = take_last_earlier(others);
        if (version == NULL) {
            return err_set(err, TSR_ECONFLICT,
                           "The name has no earlier version that is active, can be downloaded and "
                           "differs from this one. Choose one from `tessera image versions %s`, "
                           "and give it with --to.",
                           json_str(r->bad, "id"));
        }
        const char *why = namesakes_are_twins(r->bad, version)
                              ? "it has the same data and properties as the bad one"
                              : why_unusable(view, faults, version);
        if (why == NULL) {
            r->target = json_incref(version);
            return 0;
        }
        json_t *skip = json_pack("{s:s, s:s}", "id", json_str(version, "id"), "reason", why);
        (void)json_array_append_new(r->skips, tsr_need(skip));
    }
}

static int choose_given(struct meta_view *view, const struct data_faults *faults,
                        const json_t *others, struct rollback *r, struct err *err)
{
    const char *why = "it is no other version of this name";
    for (size_t i = 0; i < json_array_size(others); i++) {
        json_t *version = json_array_get(others, i);
        if (str_ieq(json_str_or(version, "id", ""), r->to) &&
            (why = why_unusable(view, faults, version)) == NULL) {
            r->target = json_incref(version);
            return 0;
        }
    }
    return err_set(err, TSR_ECONFLICT, "The rollback cannot list image %s, because %s.", r->to,
                   why);
}

/* Users also type the id of the version that they want back. @listed may be NULL. */
static int refuse_unlisted(const json_t *bad, const json_t *listed, struct err *err)
{
    const char *id = json_str(bad, "id");
    if (listed == NULL) {
        return err_set(err, TSR_ECONFLICT,
                       "A rollback takes the bad version, and this one is hidden. To withdraw it, "
                       "add --force. To list it, run `tessera image set %s --replace`.",
                       id);
    }
    return err_set(err, TSR_ECONFLICT,
                   "A rollback takes the bad version, and this one is not listed. To withdraw it, "
                   "add --force. To go back to it, run `tessera image rollback %s --to %s`.",
                   json_str(listed, "id"), id);
}

int rollback_choose(struct meta_view *view, struct rollback *r, struct err *err)
{
    json_auto_t *others = NULL;
    int rv = namesakes_all(view, r->bad, &others);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *all = tsr_need(json_copy(others));
    (void)json_array_append(all, r->bad);
    json_t *last = image_version_last(all);
    bool has_listed = last != NULL && !is_hidden(last);
    bool was_withdrawn = is_hidden(r->bad) && history_is(r->bad, VERSION_WITHDRAWN);
    r->skips = tsr_need(json_array());
    r->is_done = has_listed && was_withdrawn;
    r->needs_force = is_hidden(r->bad) && !was_withdrawn &&
                     (history_is(r->bad, VERSION_EARLIER) || history_time(r->bad) == 0);
    if (r->needs_force && !r->force) {
        return refuse_unlisted(r->bad, has_listed ? last : NULL, err);
    }
    if (has_listed && (was_withdrawn || !namesakes_are_twins(r->bad, last))) {
        if (r->to != NULL && !str_ieq(json_str_or(last, "id", ""), r->to)) {
            return err_set(err, TSR_ECONFLICT,
                           "Version %s is listed, and is not the bad one. To replace it, run "
                           "`tessera image set %s --replace`.",
                           json_str(last, "id"), r->to);
        }
        r->target = json_incref(last);
        return 0;
    }
    struct data_faults faults;
    data_faults_read(&faults, r->faults);
    rv = r->to != NULL ? choose_given(view, &faults, others, r, err)
                       : choose_earlier(view, &faults, others, r, err);
    data_faults_free(&faults);
    return rv;
}

void rollback_free(struct rollback *r)
{
    json_decref(r->target);
    json_decref(r->skips);
}
