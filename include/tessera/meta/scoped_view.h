/* A view that closes when its block ends (see base/scoped.h). The block must end before anything
 * is submitted, and before a callback runs that may close the store. */
#ifndef TESSERA_META_SCOPED_VIEW_H
#define TESSERA_META_SCOPED_VIEW_H

#include "tessera/meta.h"

static inline void scoped_view_close(struct meta_view **view)
{
    meta_view_close(*view);
}

/* `meta_view_auto_t *view = NULL;` */
#define meta_view_auto_t struct meta_view __attribute__((cleanup(scoped_view_close)))

#endif
