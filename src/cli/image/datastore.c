#include "cli/image/datastore.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/archive/unpack.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"

enum { DESCRIPTOR_MAX = 1 << 20 };

/* The length of @path without .vmdk, and without the number of a part. 0: it is named otherwise. */
static size_t stem_of(const char *path)
{
    if (fnmatch("*-[sf][0-9][0-9][0-9].vmdk", path, 0) == 0) {
        return strlen(path) - strlen("-s001.vmdk");
    }
    return fnmatch("*.vmdk", path, 0) == 0 ? strlen(path) - strlen(".vmdk") : 0;
}

static char *with_ending(const char *stem, const char *ending)
{
    char *path;
    return tsr_need(asprintf(&path, "%s%s", stem, ending) >= 0 ? path : NULL);
}

static enum unpack_extents read_descriptor(const char *path, const char *flat)
{
    struct stat file;
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode) || file.st_size > DESCRIPTOR_MAX) {
        return UNPACK_EXTENTS_NONE;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return UNPACK_EXTENTS_NONE;
    }
    char_auto_t *text = tsr_need(malloc(DESCRIPTOR_MAX));
    ssize_t size = read(fd, text, DESCRIPTOR_MAX);
    (void)close(fd);
    return size > 0 ? unpack_extents_of(text, (size_t)size, flat) : UNPACK_EXTENTS_NONE;
}

/* Appends @words, and @value as one word of a shell, if there is a value. */
static void add(struct buf *line, const char *words, const char *value)
{
    if (value != NULL) {
        (void)buf_append_str(line, words);
        (void)quote_word(line, value);
    }
}

/* The arguments that upload @file as the user has asked. The caller frees them. */
static char *upload_words(const struct upload_options *o, const char *file, const char *format)
{
    buf_auto_t words = {0};
    add(&words, "", file);
    add(&words, " --disk-format ", format);
    add(&words, " --convert ", o->convert);
    add(&words, " --name ", o->name);
    return tsr_need(strdup(tsr_need(words.failed ? NULL : words.data)));
}

/* The result goes to the current folder, as a datastore is often mounted only for reading. */
static void advise_joining(const struct upload_options *o, const char *stem, const char *descriptor)
{
    char_auto_t *joined = with_ending(basename(stem), "-joined.qcow2");
    char_auto_t *words = upload_words(o, joined, NULL);
    buf_auto_t files = {0};
    add(&files, "", descriptor);
    add(&files, " ", joined);
    (void)fprintf(stderr,
                  "tessera: this VMDK consists of several files. To upload the whole disk, run "
                  "`qemu-img convert -f vmdk -O qcow2 %s && tessera image upload %s`\n",
                  (char *)tsr_need(files.failed ? NULL : files.data), words);
}

void datastore_advise(const struct upload_options *o)
{
    char_auto_t *stem = tsr_need(strndup(o->source, stem_of(o->source)));
    char_auto_t *descriptor = with_ending(stem, ".vmdk"), *flat = with_ending(stem, "-flat.vmdk");
    enum unpack_extents kind =
        stem[0] != 0 ? read_descriptor(descriptor, flat) : UNPACK_EXTENTS_NONE;
    if (kind == UNPACK_EXTENTS_FLAT) {
        char_auto_t *words = upload_words(o, flat, "raw");
        (void)fprintf(stderr,
                      "tessera: this VMDK has its data in a flat file. To upload the disk, run "
                      "`tessera image upload %s`\n",
                      words);
    } else if (kind == UNPACK_EXTENTS_OTHER) {
        advise_joining(o, stem, descriptor);
    }
}
