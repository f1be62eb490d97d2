/* Pending commands are in this host's log, but it cannot tell whether they are committed. The other
 * of two hosts may have acknowledged them before it failed. They are never applied, and give nobody
 * a right, but whatever one of them would revoke is denied (docs/adr/0012-two-hosts.md).
 *
 * The control loop collects and publishes them. A view keeps those that were published when it was
 * opened. Only the functions below look at them, so they are never a reason to delete data. */
#ifndef TESSERA_META_PENDING_H
#define TESSERA_META_PENDING_H

#include "tessera/meta.h"
#include "tessera/meta/kinds.h"

/* --- on the control loop ---------------------------------------------------------------------- */

/* Adds a command of the log to @pending, which began as an empty object. False: this release cannot
 * tell what the command revokes. */
bool pending_add(json_t *pending, const char *data, size_t size);
/* Takes over the reference; NULL: nothing is pending. */
void pending_publish(struct meta *m, json_t *pending);
/* @cb runs when a read barrier has ended, before its request goes on. NULL removes it. */
void pending_on_barrier(struct meta *m, void (*cb)(void *arg, int status), void *arg);

/* --- on any thread ---------------------------------------------------------------------------- */

bool pending_any(const struct meta_view *v);
bool pending_puts(const struct meta_view *v, enum dir_kind kind, const char *id);
bool pending_puts_name(const struct meta_view *v, enum dir_kind kind, const char *name);
bool pending_deletes(const struct meta_view *v, enum dir_kind kind, const char *id);
/* Whether a command deletes the stored @entry, or gives its @field another value. */
bool pending_changes(const struct meta_view *v, enum dir_kind kind, const json_t *entry,
                     const char *field);

/* Whether a command may change who gets this image. */
bool pending_names_image(const struct meta_view *v, const char *id);
bool pending_removes_member(const struct meta_view *v, const char *id, const char *project);
/* A new array of the records that @image may have become, with @image itself first. They differ
 * only in what the built-in policy reads, unless @all_fields. NULL: the image may be gone, or there
 * are too many. */
json_t *pending_image_outcomes(const struct meta_view *v, json_t *image, bool all_fields);

#endif
