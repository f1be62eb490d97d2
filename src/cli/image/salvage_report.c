#include "cli/image/salvage_report.h"

#include "cli/cli.h"
#include "tessera/base/str.h"

int salvage_report_print(const struct extract *x)
{
    char lost[32], size[32], ranges[COUNT_TEXT];
    size_t count = json_array_size(x->lost);
    if (count == 0) {
        return CLI_OK;
    }
    (void)fflush(stdout);
    for (size_t i = 0; i < count; i++) {
        const json_t *range = json_array_get(x->lost, i);
        long long offset = json_int(range, "offset", 0), length = json_int(range, "length", 0);
        (void)fprintf(stderr, "lost: bytes %lld-%lld\n", offset, offset + length - 1);
    }
    format_bytes(x->lost_bytes, lost);
    format_bytes(json_int(x->image, "size", 0), size);
    (void)fprintf(stderr,
                  "tessera: %s of %s could not be read, so the output has zeros in %s: %s\n", lost,
                  size, str_count(ranges, (int64_t)count, "range"), x->cause.msg);
    if (x->all_lost) {
        (void)fputs(
            "tessera: without the image's manifest or map, none of its bytes can be found\n",
            stderr);
    }
    if (x->may_return) {
        (void)fputs(
            "tessera: a host or a disk that is away may have more of it, so keep the image, "
            "and try again when that is back\n",
            stderr);
    }
    return CLI_FAILED;
}

void salvage_report_add(const struct extract *x, json_t *result)
{
    (void)json_object_set_new(result, "lost",
                              x->lost != NULL ? json_incref(x->lost) : json_array());
    (void)json_set_int(result, "lost_bytes", x->lost_bytes);
}
