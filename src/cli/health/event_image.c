#include "cli/health/event_image.h"

#include <string.h>

#include "cli/image/images.h"
#include "cli/image/lookup.h"
#include "cli/terminal/table.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* A tenant's image must not hide a deleted one of the caller's project, or a public one. */
static int note_found(struct cli *cli, json_t *image, void *found)
{
    if (!lookup_reaches(cli, LOOKUP_TO_CHANGE, image)) {
        return CLI_OK;
    }
    *(bool *)found = true;
    return IMAGES_ENOUGH;
}

static int find_listed(struct cli *cli, const char *name, bool *found_out)
{
    char_auto_t *encoded = connection_encode(name);
    json_auto_t *path = tsr_need(json_sprintf("/v2/images?limit=1000&name=eq:%s", encoded));
    return images_walk(cli, json_string_value(path), "images", note_found, found_out);
}

static bool is_meant(const json_t *object, const char *word)
{
    const char *id = json_str_or(object, "id", "");
    size_t size = strlen(word);
    if (!uuid_valid(id)) {
        return false;
    }
    return (size > 0 && strcmp(json_str_or(object, "name", ""), word) == 0) ||
           (images_may_be_id_part(word) && size < UUID_TEXT &&
            (str_starts(id, word) || strcmp(id + UUID_TEXT - size, word) == 0));
}

/* Sets the newest event of each image that @word may mean in @found, under that image's id. */
static int search_events(struct cli *cli, const char *word, json_t *found)
{
    char path[96] = "/v1/events?about=images&limit=1000";
    for (;;) {
        json_auto_t *page = NULL;
        json_t *event;
        size_t i;
        int rv = cli_call(cli, "GET", path, NULL, &page);
        json_array_foreach(json_arr(page, "events"), i, event)
        {
            const json_t *object = json_obj(event, "object");
            if (is_meant(object, word) && json_object_get(found, json_str(object, "id")) == NULL) {
                (void)json_object_set(found, json_str(object, "id"), event);
            }
        }
        if (rv != CLI_OK || json_int(page, "next", 0) == 0) {
            return rv;
        }
        (void)snprintf(path, sizeof(path), "/v1/events?about=images&limit=1000&marker=%lld",
                       (long long)json_int(page, "next", 0));
    }
}

static void print_choice(const char *word, json_t *found)
{
    char_auto_t *safe_word = print_safe(word);
    const char *id;
    json_t *event;
    (void)fprintf(stderr, "tessera: \"%s\" can mean several images. Use the ID of one:\n",
                  safe_word);
    json_object_foreach(found, id, event)
    {
        char_auto_t *text = print_safe(json_str(event, "text"));
        (void)fprintf(stderr, "  %s  %.19s  %s\n", id, json_str_or(event, "at", "-"), text);
    }
}

/* No listed image of the caller has the name, so the user may expect another image than @id. */
static void tell_which(struct cli *cli, const char *id)
{
    json_auto_t *image = images_try(cli, id);
    if (image != NULL && !lookup_reaches(cli, LOOKUP_TO_CHANGE, image)) {
        char_auto_t *owner = print_safe(json_str(image, "owner"));
        (void)fprintf(stderr, "tessera: note that this is image %s of project %s\n", id, owner);
        return;
    }
    (void)fprintf(stderr,
                  "tessera: note that this is image %s, which is hidden, renamed or deleted\n", id);
}

int event_image_find(struct cli *cli, const char *word, char id_out[CLI_IMAGE_ID])
{
    json_auto_t *found = tsr_need(json_object());
    bool listed = false;
    if (uuid_valid(word)) {
        (void)str_copy(id_out, CLI_IMAGE_ID, word);
        return CLI_OK;
    }
    int rv = find_listed(cli, word, &listed);
    if (rv == CLI_OK && !listed) {
        rv = search_events(cli, word, found);
    }
    if (rv != CLI_OK) {
        return rv;
    }
    if (json_object_size(found) == 0) {
        return lookup_id(cli, listed ? LOOKUP_TO_CHANGE : LOOKUP_TO_READ, word, id_out);
    }
    if (json_object_size(found) > 1) {
        print_choice(word, found);
        return CLI_REFUSED;
    }
    (void)str_copy(id_out, CLI_IMAGE_ID, json_object_iter_key(json_object_iter(found)));
    if (strcmp(json_str_or(json_obj(json_obj(found, id_out), "object"), "name", ""), word) == 0) {
        tell_which(cli, id_out);
    }
    return CLI_OK;
}
