/* The two halves of the stage: comparer.c decides when an upload takes a step, and comparer_step.c
 * does the work of one. */
#ifndef IMAGE_COMPARE_COMPARER_PRIVATE_H
#define IMAGE_COMPARE_COMPARER_PRIVATE_H

#include "image/compare/backlog.h"
#include "image/compare/comparer.h"
#include "replica/loan.h"
#include "tessera/base/metric.h"

enum { COMPARER_DIGESTS = 2 };
enum comparer_state { COMPARER_OPENING, COMPARER_STEPPING, COMPARER_PASSING, COMPARER_ENDED };

struct digest_job {
    struct work work;
    struct comparer *s;
    struct digest *digest;
};

struct comparer {
    struct image_ctx *ctx;
    struct comparer_options o;
    enum comparer_state state;
    int status; /* a failure that is still to be reported */
    bool paused, writer_full, finishing, closed;
    void (*on_closed)(void *arg);
    struct timer soon, tick;

    struct step_buffers buffers;
    struct backlog backlog;
    bool served;         /* it has begun a window since it got its buffers */
    bool leaving;        /* it is putting its backlog away */
    bool awaits_writer;  /* it can do nothing until the hosts have stored one of its chunks */
    uint64_t stalled_ms; /* how long the comparison has kept the source in its present pause */
    uint64_t counted_ms; /* until when that is counted */
    uint64_t fed_ms;     /* when data last arrived or was asked for */
    uint64_t window_ms;  /* when the filling window got its buffer */

    struct source_set sources;
    struct stored_image base;
    bool has_base;
    bool counted;        /* in the metric of uncompared uploads */
    uint64_t windows;    /* that have begun their step */
    uint64_t suspension; /* for how many windows the comparison was last suspended */
    uint64_t resumes_at; /* and with which one that ends */
    struct loan *loan;
    const void *lent;
    uint64_t asked_ms; /* for the loan */

    struct comparison comparison;
    struct window working;
    uint8_t *out;               /* for the writer's next chunk */
    struct comparison_step run; /* the last one's result; TSR_EAGAIN while more follow */
    struct work work;
    bool running;
    bool ends; /* the step is that of the image's end */
    struct digest_job digests[COMPARER_DIGESTS];
    unsigned digesting;
    struct comparer_result result;
};

/* --- comparer.c ----------------------------------------------------------------------------- */
/* Does what comes next. It may free @s. */
void comparer_advance(struct comparer *s);
/* Not while the comparison runs: goes on without the base, and counts that under @cause. */
void comparer_give_up(struct comparer *s, enum metric cause, const char *why);
/* Returns a buffer of the step, or notes that the upload waits for its writer. */
uint8_t *comparer_take_buffer(struct comparer *s);

/* --- comparer_step.c ------------------------------------------------------------------------ */
/* These begin a step: for the window that has filled, for storing the unfinished chunk after the
 * base was given up, and for the end of the image. */
void comparer_step_window(struct comparer *s);
void comparer_step_stop(struct comparer *s);
void comparer_step_end(struct comparer *s);
/* Takes the present step as far as possible. */
void comparer_step_more(struct comparer *s);
bool comparer_step_is_over(const struct comparer *s);
void comparer_step_end_loan(struct comparer *s);

#endif
