/* The cluster service of host 1, whole, over a real store and a virtual clock. All around it is
 * played (played.h): a test says what the others tell, and sees what the service does. */
#ifndef TEST_CLUSTER_SERVICE_H
#define TEST_CLUSTER_SERVICE_H

#include "played.h"
#include "cluster/status/warnings.h"

/* --- time ----------------------------------------------------------------------------------- */

/* @ms pass, in which all hosts that are not silent report. */
void passes(uint64_t ms);

/* --- what it is asked ----------------------------------------------------------------------- */

struct asked {
    struct cluster_call call;
    bool done;
    int status;
    json_t *result;
    char why[ERR_MSG_SIZE];
};

void asked_cb(struct cluster_call *call, int status, json_t *result, const struct err *err);

extern struct asked last;

/* Sends a request; `last` has its answer when it comes. */
__attribute__((format(printf, 2, 3))) void ask(const char *method, const char *fmt, ...);

/* The same, with the answer; its code. */
int answered(uint64_t within_ms);

/* How often that operation was applied. */
unsigned applied(const char *op);

/* The last command with that operation, or NULL. */
const json_t *command(const char *op);

/* An image of @mib whose data is on these hosts. */
void image_on(unsigned n, unsigned mib, const char *replicas);

/* From now on, @host reports that it has found no room for the @mib of image @n. */
void refuses(unsigned host, unsigned n, unsigned mib);

/* --- life ----------------------------------------------------------------------------------- */

void leads(bool lead);

/* Changes w.o before the service begins; NULL: nothing. */
extern void (*service_prepare)(void);

/* @hosts of them, all up; the first @voters vote. Host 1 leads, and holds the admin endpoint. */
void service_open(unsigned hosts, unsigned voters);
void service_closed(void *arg);

/* What became of a transfer that was asked for. */
void handed_over_as(int status);
void service_close(void);

#endif
