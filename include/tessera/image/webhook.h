/* Notifications of images for billing and audit: image.create, image.upload, image.delete and so
 * on, with the fields that Glance's notifications have, sent to one URL.
 *
 * Each is a directory entry of kind "notice" that is stored in the same step of the log as the
 * change that it tells of, so that none is lost and none is untrue. The host that leads sends them
 * in order, and deletes what was taken. A receiver may get one twice, with the same message_id. */
#ifndef TESSERA_IMAGE_WEBHOOK_H
#define TESSERA_IMAGE_WEBHOOK_H

#include "tessera/meta.h"

struct download_meter;
struct webhook;
struct webhook_options {
    struct loop *loop;
    struct meta *meta;
    const char *url;         /* "": no notices are made, and stored ones wait for keep_ms */
    const char *secret_file; /* signs each body; "": none does */
    const char *token_file;  /* has a bearer token; "": none is sent */
    const char *ca_file;     /* "": the system's */
    const char *publisher;   /* the name of this host */
    uint64_t keep_ms;        /* what nobody takes for so long is given up */
    bool (*leads)(void *arg);
    void *arg;
};
/* From now on the changes that this host proposes get notices. Texts are borrowed for its life.
 * TSR_ENOMEM. */
int webhook_new(const struct webhook_options *options, struct webhook **out);
/* Messages that wait go to the new URL. One that is being posted may reach both. On the loop. */
void webhook_reconfigure(struct webhook *w, const struct webhook_options *options);
/* What counts downloads for it. NULL if @w is NULL. */
struct download_meter *webhook_meter(const struct webhook *w);
/* Whether the receiver has taken nothing for a minute; @text says why, and how many wait. On the
 * loop. */
bool webhook_trouble(const struct webhook *w, char *text, size_t size);
/* Ends with @cb; it is gone then. A call that is under way ends within about a second. */
void webhook_close(struct webhook *w, void (*cb)(void *arg), void *arg);

#endif
