/* The timers of an idle host need the records of all hosts dozens of times a second, and parsing
 * them each time would be a third of its work. A memo keeps the parsed records while their text
 * stays the same. The store is still read and checked at each call, so damage shows as it does
 * without one. */
#ifndef TESSERA_META_HOST_MEMO_H
#define TESSERA_META_HOST_MEMO_H

#include "tessera/base/buf.h"
#include "tessera/base/json.h"

struct meta_view;

/* All zeros is an empty memo. It belongs to one thread. */
struct host_memo {
    struct buf texts; /* of the records in `list`, one after the other */
    json_t *list;
};

/* As meta_host_list, but callers share *@out, and must not change it. A new reference. */
int host_memo_read(struct host_memo *memo, struct meta_view *view, json_t **out);
void host_memo_free(struct host_memo *memo);

#endif
