#include "cli/image/earlier_image.h"

#include <stdio.h>

#include "cli/image/unfinished.h"
#include "tessera/client/checksum.h"

/* Reads all of @s. Returns 1 if @image has these bytes, 0 if nothing shows that, or an error. */
static long has_same_data(struct source *s, const json_t *image)
{
    char block[1 << 16];
    struct checksum_state sum;
    long n = 0;
    bool known = checksum_init(&sum, image, &(struct err){0}) == 0 && sum.digest != NULL;
    meter_start(&s->meter, "compared", 0);
    while (known && (n = source_read_body(s, block, sizeof(block))) > 0) {
        checksum_add(&sum, block, (size_t)n);
        meter_set(&s->meter, sum.got, sum.size);
    }
    meter_end(&s->meter);
    bool same = known && checksum_finish(&sum) == 0;
    checksum_free(&sum);
    return n < 0 ? n : same;
}

int earlier_image_adopt(struct cli *cli, struct upload_run *run, struct source *s,
                        const json_t *image)
{
    const char *id = json_str_or(image, "id", "");
    long same = has_same_data(s, image);
    run->inherited = run->continuable = true;
    if (same < 0) {
        if (s->err.code == 0) {
            (void)err_set(&s->err, (int)same, "%s", err_text((int)same));
        }
        return source_failed(s);
    }
    if (same == 0) {
        (void)fprintf(stderr,
                      "tessera: image %s of an earlier run does not have the data of this disk. It "
                      "stays, and the same command now makes another one\n",
                      id);
        unfinished_unmark(cli, id);
        return CLI_FAILED;
    }
    if (!cli->quiet) {
        (void)fprintf(stderr, "tessera: image %s of an earlier run has this disk already\n", id);
    }
    return CLI_OK;
}
