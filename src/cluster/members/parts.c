#include "cluster/members/parts.h"

#include <stdlib.h>

#include "cluster/members/addresses.h"
#include "cluster/members/duplicate_process.h"
#include "cluster/members/host_ops.h"
#include "cluster/members/membership.h"
#include "cluster/members/missed.h"
#include "cluster/members/private.h"
#include "cluster/members/rejoin.h"
#include "tessera/base/need.h"
#include "tessera/cluster/last_answers.h"

struct members_parts *members_parts_new(void)
{
    struct members_parts *parts = tsr_need(calloc(1, sizeof(*parts)));
    parts->membership = membership_new();
    parts->addresses = addresses_new();
    parts->rejoin = rejoin_new();
    parts->missed = missed_new();
    parts->departures = departures_new();
    parts->processes = duplicate_process_new();
    parts->answers = last_answers_new();
    return parts;
}

void members_parts_free(struct members_parts *parts)
{
    host_memo_free(&parts->records);
    free(parts->membership);
    free(parts->addresses);
    free(parts->rejoin);
    free(parts->missed);
    free(parts->departures);
    free(parts->processes);
    free(parts->answers);
    free(parts);
}
