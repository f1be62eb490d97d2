/* Can the data of this image be downloaded? The owner gets the answer from here, through
 * GET /v1/image-faults.
 *
 * Call the cluster service's method "data.faults", give its result to data_faults_read, ask about
 * images, and call data_faults_free. These functions are pure, and run on any thread. */
#ifndef TESSERA_CLUSTER_DATA_FAULTS_H
#define TESSERA_CLUSTER_DATA_FAULTS_H

#include "tessera/cluster/tolerance.h"

enum data_fault {
    DATA_FAULT_NONE,
    DATA_FAULT_UNAVAILABLE, /* it is, or may be, only on hosts or disks that are out of service */
    DATA_FAULT_LOST,        /* its hosts have answered that they lack a part of it */
};

struct data_faults {
    struct tolerance hosts;
    json_t *damage;
    json_t *lost;          /* {manifest: whether a running host reports it as lost} */
    bool more_lost;        /* the hosts have lost more than their reports can name */
    bool some_unavailable; /* false: no image is unavailable */
};

void data_faults_read(struct data_faults *out, const json_t *result);
void data_faults_free(struct data_faults *faults);
/* Judges the image with that record. @id_out gets its id if it has a fault. */
enum data_fault data_faults_judge(const struct data_faults *faults, const struct meta_text *record,
                                  char id_out[UUID_TEXT + 1]);

#endif
