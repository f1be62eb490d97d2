/* Lines of mountinfo: an accepted one has an absolute mount point, and reads the same after it was
 * written with the kernel's escapes. */
#include "fuzz.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/mounts.h"

static void append_word(struct buf *line, const char *before, const char *word)
{
    fuzz_check(buf_printf(line, "%s", before) == 0);
    for (; *word != '\0'; word++) {
        bool escaped = strchr(" \t\n\\-", *word) != NULL;
        fuzz_check(buf_printf(line, escaped ? "\\%03o" : "%c", *word) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char_auto_t *text = fuzz_text((struct fuzz_in){data, size});
    struct mount m, again;
    if (!mounts_parse(text, &m)) {
        return 0;
    }
    /* The sanitizer does not see an overrun from one member into the next. */
    fuzz_check(strnlen(m.path, sizeof(m.path)) < sizeof(m.path));
    fuzz_check(strnlen(m.root, sizeof(m.root)) < sizeof(m.root));
    fuzz_check(strnlen(m.device, sizeof(m.device)) < sizeof(m.device));
    fuzz_check(strnlen(m.type, sizeof(m.type)) < sizeof(m.type));
    fuzz_check(mounts_below(m.path, "/") && mounts_below(m.path, m.path));
    fuzz_check(m.pool == 0 || strcmp(m.type, "zfs") == 0 || strcmp(m.type, "btrfs") == 0);

    buf_auto_t line = {0};
    append_word(&line, "36 35 ", m.device);
    append_word(&line, " ", m.root);
    append_word(&line, " ", m.path);
    append_word(&line, " rw - ", m.type);
    fuzz_check(mounts_parse(line.data, &again));
    fuzz_check(strcmp(again.device, m.device) == 0 && strcmp(again.type, m.type) == 0);
    fuzz_check(strcmp(again.root, m.root) == 0 && strcmp(again.path, m.path) == 0);
    return 0;
}
