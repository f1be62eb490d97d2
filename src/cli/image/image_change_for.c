#include "cli/image/commands.h"
#include "cli/image/image_change.h"

struct one {
    struct change_verb verb; /* first, so that the selection finds the purpose */
    enum lookup_purpose purpose;
};

static int select_first(struct change *c)
{
    json_auto_t *image = NULL;
    int rv = lookup_record(c->cli, ((const struct one *)c->verb)->purpose, c->cli->argv[0], &image);
    if (rv == CLI_OK) {
        image_change_add(c, image);
    }
    return rv;
}

int image_change_for(struct cli *cli, enum lookup_purpose purpose, const char *done,
                     int (*act)(struct change *c, json_t *image), void *arg)
{
    const struct one one = {{.done = done, .select = select_first, .act = act}, purpose};
    change_auto_t c = {.cli = cli, .verb = &one.verb, .arg = arg};
    return change_run(&c);
}
