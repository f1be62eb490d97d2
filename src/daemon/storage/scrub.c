#include "daemon/storage/scrub.h"

#include "tessera/repair/scrubber.h"

#define SCRUB_MS (SCRUB_DAYS * 24ull * 3600 * 1000)

static struct scrubber *the_scrubber; /* on the control loop */

int scrub_open(struct daemon *d)
{
    return scrubber_new(d->control, d->chunks, d->meta, d->files.me.host_id, SCRUB_MS,
                        &the_scrubber);
}

struct scrubber *const *scrub_seen(void)
{
    return &the_scrubber;
}

void scrub_close(void (*cb)(void *arg), void *arg)
{
    struct scrubber *s = the_scrubber;
    the_scrubber = NULL;
    scrubber_close(s, cb, arg);
}
