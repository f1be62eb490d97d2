#include "agents/copy/mirror/decide.h"

static bool awaits_data(const struct facts *f)
{
    return f->step == STEP_BUSY || f->step == STEP_DEAD;
}

/* Users choose ids, so a user of the source must not take over an image here by using its id. */
static enum action for_foreign(const struct facts *f)
{
    bool wanted = f->there == THERE_PRESENT && f->selected;
    if (wanted && f->half_copied) {
        return ACTION_LEAVE_WHOLE;
    }
    if (wanted && f->merged && !f->adopt) {
        return ACTION_LEAVE_MERGED;
    }
    if (wanted && f->adopt) {
        return f->step == STEP_CLASH ? ACTION_KEEP_CLASH
               : awaits_data(f)      ? ACTION_AWAIT_DATA
                                     : ACTION_ADOPT;
    }
    if (f->here == HERE_OTHER && f->same_url) {
        return ACTION_KEEP_REPLACED;
    }
    /* The record has only the id, and does not prove that the source had this image. */
    if (f->adopt && f->here != HERE_OTHER && f->there >= THERE_PENDING) {
        return ACTION_LEAVE_OWN;
    }
    if (!wanted) {
        return ACTION_IGNORE;
    }
    return f->here == HERE_PROMOTED ? ACTION_LEAVE_PROMOTED : ACTION_KEEP_OWN;
}

/* A copy follows its original even without the tag, so that it is deactivated with it. Other data
 * does not replace its own, because that would be a deletion without a record. */
static enum action for_present(const struct facts *f)
{
    if (f->step == STEP_CLASH) {
        return ACTION_KEEP_CLASH;
    }
    if (awaits_data(f)) {
        return ACTION_AWAIT_DATA;
    }
    return f->step == STEP_DATA ? ACTION_FILL : ACTION_ALIGN;
}

static enum action for_absent(const struct facts *f)
{
    if (!f->same_history) {
        return ACTION_KEEP_RESTORED;
    }
    if (f->there == THERE_UNKNOWN) {
        return ACTION_KEEP_UNPROVEN;
    }
    if (f->served || f->noted != f->there) {
        return ACTION_WITHDRAW;
    }
    if (f->there == THERE_PENDING) {
        return ACTION_AWAIT_PURGE;
    }
    return f->noted_ms >= f->delay_ms ? ACTION_DELETE : ACTION_AWAIT_DELAY;
}

enum action decide_action(const struct facts *f)
{
    if (f->here == HERE_COPY) {
        return f->there == THERE_PRESENT ? for_present(f) : for_absent(f);
    }
    if (f->here != HERE_NOTHING) {
        return for_foreign(f);
    }
    if (f->there != THERE_PRESENT || !f->selected) {
        return ACTION_IGNORE;
    }
    if (f->gone_here >= THERE_PENDING) {
        return f->gone_here == THERE_PENDING ? ACTION_LEAVE_UNDELETABLE : ACTION_LEAVE_DELETED;
    }
    return awaits_data(f) ? ACTION_AWAIT_DATA : ACTION_CREATE;
}
