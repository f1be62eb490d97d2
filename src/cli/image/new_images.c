#include "cli/image/new_images.h"

#include <stdio.h>
#include <string.h>

/* The local socket has no project, so what is uploaded there has no owner. */
static void warn_unseen(const json_t *image)
{
    const char *id = json_str_or(image, "id", ""), *seen = json_str_or(image, "visibility", "");
    if (json_str(image, "owner") == NULL && strcmp(seen, "public") != 0 &&
        strcmp(seen, "community") != 0) {
        (void)fprintf(stderr,
                      "tessera: warning: the image belongs to no project, so only administrators "
                      "see it. `tessera image set --public %s` shows it to all projects, and "
                      "--owner PROJECT in place of --public gives it to one\n",
                      id);
    }
}

void new_images_print(const struct cli *cli, json_t *images)
{
    for (size_t n = 0; n < json_array_size(images); n++) {
        warn_unseen(json_array_get(images, n));
    }
    if (cli->json) {
        print_json(json_array_size(images) == 1 ? json_array_get(images, 0) : images);
        return;
    }
    for (size_t n = 0; n < json_array_size(images); n++) {
        (void)printf("%s\n", json_str_or(json_array_get(images, n), "id", ""));
    }
}
