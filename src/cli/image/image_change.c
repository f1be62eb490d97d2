#include "cli/image/image_change.h"

#include "cli/image/deleted.h"
#include "cli/image/images.h"
#include "cli/image/versions.h"
#include "tessera/base/need.h"
#include "tessera/model/image_facts.h"

void image_change_add(struct change *c, json_t *image)
{
    const char *id = json_str_or(image, "id", "");
    change_add(c, id, image, image_facts_of(image), "image \"%s\" (%s)",
               json_str_or(image, "name", ""), id);
    change_expect(c, id, image_facts_condition(image));
}

static int select_shown(struct change *c)
{
    for (void *at = json_object_iter(c->shown); at != NULL;
         at = json_object_iter_next(c->shown, at)) {
        char path[128];
        json_auto_t *image = NULL;
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s", json_object_iter_key(at));
        int status = connection_try_checked(&c->cli->conn, "GET", path, NULL, &image);
        if (status == 200) {
            image_change_add(c, image);
        } else if (status != 404) {
            return outcome_tell_failure(c->cli, NULL, status, image);
        }
    }
    return CLI_OK;
}

/* Nothing was shown, so the user relies only on the @word still meaning @image. Expecting more
 * would let jobs that change one image at the same time refuse each other. */
static json_t *condition_of_word(const char *word, const json_t *image)
{
    if (!versions_by_name(word, image)) {
        return NULL;
    }
    return tsr_need(json_pack("{s:s?, s:s?, s:b}", "name", json_str(image, "name"), "owner",
                              json_str(image, "owner"), "os_hidden",
                              json_bool(image, "os_hidden", false)));
}

static int select_named(struct change *c, enum lookup_purpose purpose, const char *word)
{
    json_auto_t *image = NULL;
    int rv = lookup_record(c->cli, purpose, word, &image);
    if (rv == CLI_OK) {
        image_change_add(c, image);
        change_expect(c, json_str_or(image, "id", ""), condition_of_word(word, image));
    }
    return rv;
}

int image_change_select(struct change *c, enum lookup_purpose purpose)
{
    if (c->shown != NULL) {
        return select_shown(c);
    }
    int rv = CLI_OK;
    for (int i = 0; i < c->cli->argc && rv == CLI_OK; i++) {
        rv = select_named(c, purpose, c->cli->argv[i]);
    }
    return rv;
}

int image_change_select_first(struct change *c, enum lookup_purpose purpose)
{
    return c->shown != NULL ? select_shown(c) : select_named(c, purpose, c->cli->argv[0]);
}

int image_change_select_deleted(struct change *c, enum lookup_purpose purpose)
{
    json_auto_t *entries = tsr_need(json_array());
    int rv = deleted_read_all(c->cli, entries);
    for (size_t n = 0; c->shown != NULL && n < json_array_size(entries); n++) {
        image_change_add(c, json_obj(json_array_get(entries, n), "image"));
    }
    for (int i = 0; c->shown == NULL && i < c->cli->argc && rv == CLI_OK; i++) {
        json_t *image = deleted_find(c->cli, purpose, entries, c->cli->argv[i]);
        if (image == NULL) {
            return CLI_REFUSED;
        }
        image_change_add(c, image);
    }
    return rv;
}

struct one {
    struct change_verb verb; /* first, so that the selection finds the purpose */
    enum lookup_purpose purpose;
};

static int select_first(struct change *c)
{
    return image_change_select_first(c, ((const struct one *)c->verb)->purpose);
}

int image_change_for(struct cli *cli, enum lookup_purpose purpose, const char *done,
                     int (*act)(struct change *c, json_t *image), void *arg)
{
    const struct one one = {{.done = done, .select = select_first, .act = act}, purpose};
    change_auto_t c = {.cli = cli, .verb = &one.verb, .arg = arg};
    return change_run(&c);
}

int image_change_one(struct cli *cli, const char *done, int (*act)(struct change *c, json_t *image),
                     void *arg)
{
    return image_change_for(cli, LOOKUP_TO_CHANGE, done, act, arg);
}

void image_change_print_done(struct change *c)
{
    if (!c->cli->json) {
        return;
    }
    json_auto_t *selected = c->dry_run ? change_records(c) : NULL, *out = images_values(selected);
    for (size_t n = 0; n < json_array_size(c->done); n++) {
        const json_t *image = json_array_get(c->done, n);
        (void)json_array_append_new(out, json_pack("{s:s?,s:s?}", "id", json_str(image, "id"),
                                                   "name", json_str(image, "name")));
    }
    print_json(out);
}
