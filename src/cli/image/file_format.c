#include "cli/image/file_format.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/wrong_format.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum { PIECE = 1 << 16 };

int file_format_inspect(const struct file_view *file, uint64_t size, struct inspect *i,
                        struct err *err)
{
    static unsigned char piece[PIECE];
    int rv = 0;
    for (uint64_t at; rv == 0 && (at = inspect_wants(i, size)) < size;) {
        inspect_skip(i, at);
        size_t want = size - at < PIECE ? (size_t)(size - at) : PIECE;
        long n = file_view_read(file, piece, want, (int64_t)at);
        rv = n > 0 ? inspect_write(i, piece, (size_t)n, err)
                   : err_set(err, TSR_EIO, "the file cannot be read");
    }
    return rv;
}

bool file_format_begins_as_disk(int fd)
{
    static const struct {
        size_t at, size;
        const char *mark;
    } marks[] = {{510, 2, "\x55\xaa"}, {512, 8, "EFI PART"}, {1080, 2, "\x53\xef"},
                 {0, 4, "XFSB"},       {0, 4, "LUKS"},       {536, 8, "LABELONE"}};
    char head[2048] = {0};
    bool found = pread(fd, head, sizeof(head), 0) < 0; /* that is reported elsewhere */
    for (size_t i = 0; i < array_len(marks); i++) {
        found = found || memcmp(head + marks[i].at, marks[i].mark, marks[i].size) == 0;
    }
    return found;
}

void file_format_doubt(int fd, uint64_t size, struct data_type other, char out[DOUBT_TEXT])
{
    char advice[160];
    out[0] = '\0';
    if (size == 0) {
        (void)str_copy(out, DOUBT_TEXT, "it is empty: no guest can boot it");
    } else if (other.kind != DATA_UNREMARKABLE) {
        wrong_format_advice(other, "", NULL, advice);
        (void)snprintf(out, DOUBT_TEXT, "it is %s: no guest can boot it. To fix it: %s", other.name,
                       advice);
    } else if (!file_format_begins_as_disk(fd)) {
        (void)str_copy(out, DOUBT_TEXT, "nothing in it shows that it is a disk");
    }
}

const char *file_format_of_head(const void *data, size_t size)
{
    struct err err = {0};
    struct inspect *i = inspect_new("", "bare");
    if (i == NULL) {
        return "raw";
    }
    (void)inspect_write(i, data, size, &err); /* the service explains why it refuses the data */
    const char *format = inspect_disk_format(i);
    inspect_free(i);
    return format;
}

const char *file_format(const struct file_view *file, uint64_t size, int64_t *virtual_size_out)
{
    struct err err = {0};
    *virtual_size_out = -1;
    struct inspect *i = inspect_new("", "bare");
    if (i == NULL) {
        return "raw";
    }
    /* An unsafe file is declared in its real format, too. The service then explains why it refuses
     * it. */
    if (file_format_inspect(file, size, i, &err) == 0) {
        (void)inspect_finish(i, size, virtual_size_out, &err);
    }
    const char *format = inspect_disk_format(i);
    inspect_free(i);
    return format;
}
