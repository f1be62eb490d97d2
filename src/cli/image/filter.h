/* The options by which `image list`, `image delete` and `image purge` choose images. Calls that
 * return false or an exit code print the reason for a failure. */
#ifndef CLI_IMAGE_FILTER_H
#define CLI_IMAGE_FILTER_H

#include "cli/cli.h"
#include "cli/image/in_use.h"
#include "cli/image/order.h"

struct filter {
    const char *text, *status, *format, *kind, *age; /* NULL: any */
    json_t *fields;                                  /* as of fields_take */
    const char *member; /* only the images that are shared with this project's id, or NULL */
    bool all, pending, wrong, deleted, unused;
    struct in_use *use;
    bool impossible;   /* a property must have two values */
    bool failed;       /* of the queued images, only those whose import has failed */
    int64_t newest_ms; /* with an age: the latest time of day that matches */
    struct order order;
    int64_t limit;
    int64_t keep; /* so many versions of each image are spared; 0: none */
};

/* Takes the options out of the words. @fields and @use are empty, and must outlast @f. */
bool filter_take(struct cli *cli, json_t *fields, struct in_use *use, struct filter *f);
/* Whether images may be deleted by @f. It must have a condition, and no empty value, as a script's
 * unset variable gives. */
bool filter_check_narrow(const struct filter *f);

/* Appends the images that match. Then call filter_arrange. */
int filter_choose(struct cli *cli, const struct filter *f, json_t *images);
/* Appends the hidden and community images that match, and that @f skips only for lack of --all.
 * @chosen: from filter_choose. */
int filter_choose_skipped(struct cli *cli, const struct filter *f, const json_t *chosen,
                          json_t *skipped);
/* Puts them into the order in which the limit counts. @names: see order_sort. */
void filter_sort(const struct filter *f, const json_t *names, json_t *images);
/* The same, and it applies the limit. */
void filter_arrange(const struct filter *f, const json_t *names, json_t *images);
/* Appends those entries of deleted_read_all that match, up to the limit. Their age is that of the
 * deletion. */
int filter_choose_deleted(struct cli *cli, const struct filter *f, json_t *chosen);

#endif
