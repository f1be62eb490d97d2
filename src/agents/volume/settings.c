#include "agents/volume/settings.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"
#include "tessera/sys/fs.h"

enum { FILE_BYTES_MAX = 1 << 20 };

static const char comments[] = "#;";

static const struct volume_settings defaults = {
    .mount_dir = "/var/lib/tessera-volumes",
    .connector = "auto",
    .size_gib = 100,
    .size_max_gib = 4096,
    .count_max = 4,
    .grow_at_percent = 80,
};

static const struct key {
    const char *name;
    enum { KEY_TEXT, KEY_SIZE, KEY_NUMBER, KEY_FLAG } kind;
    size_t offset;
    int max;
} keys[] = {
    {"cloud", KEY_TEXT, offsetof(struct volume_settings, cloud), 0},
    {"type", KEY_TEXT, offsetof(struct volume_settings, type), 0},
    {"zone", KEY_TEXT, offsetof(struct volume_settings, zone), 0},
    {"mount_dir", KEY_TEXT, offsetof(struct volume_settings, mount_dir), 0},
    {"connector", KEY_TEXT, offsetof(struct volume_settings, connector), 0},
    {"lock_path", KEY_TEXT, offsetof(struct volume_settings, lock_path), 0},
    {"size", KEY_SIZE, offsetof(struct volume_settings, size_gib), 0},
    {"size_max", KEY_SIZE, offsetof(struct volume_settings, size_max_gib), 0},
    {"count_max", KEY_NUMBER, offsetof(struct volume_settings, count_max), VOLUME_COUNT_MAX},
    {"grow_at_percent", KEY_NUMBER, offsetof(struct volume_settings, grow_at_percent), 99},
    {"multipath", KEY_FLAG, offsetof(struct volume_settings, multipath), 0},
};

int volume_settings_parse_size(const char *text, int64_t *gib_out, struct err *err)
{
    int64_t bytes;
    if (str_to_size(text, &bytes) != 0 || bytes <= 0 || bytes % (1 << GIB_SHIFT) != 0 ||
        bytes >> GIB_SHIFT > INT32_MAX) {
        return err_set(err, TSR_EINVAL, "write a size in whole GiB, such as 100GiB or 2TiB");
    }
    *gib_out = bytes >> GIB_SHIFT;
    return 0;
}

static int read_flag(const char *text, bool *out, struct err *err)
{
    static const char *const words[] = {"no", "yes", "false", "true", "off", "on", "0", "1"};
    for (size_t i = 0; i < array_len(words); i++) {
        if (str_ieq(text, words[i])) {
            *out = i % 2 == 1;
            return 0;
        }
    }
    return err_set(err, TSR_EINVAL, "write yes or no");
}

static int read_value(const struct key *key, char *value, void *field, struct err *err)
{
    int rv = text_value(value, comments, err);
    if (rv != 0 || value[0] == '\0') {
        return rv;
    }
    switch (key->kind) {
    case KEY_TEXT:
        return str_copy(field, VOLUME_TEXT, value) ? 0 : err_set(err, TSR_EINVAL, "it is too long");
    case KEY_SIZE:
        return volume_settings_parse_size(value, field, err);
    case KEY_NUMBER:
        return str_to_i64(value, 0, key->max, field) == 0
                   ? 0
                   : err_set(err, TSR_EINVAL, "write a number from 0 to %d", key->max);
    default:
        return read_flag(value, field, err);
    }
}

static int read_line(char *line, struct volume_settings *s, bool *seen, struct err *err)
{
    size_t size = strcspn(line, " \t=:");
    char *mark = line + size + strspn(line + size, " \t");
    if (size == 0 || (*mark != '=' && *mark != ':')) {
        return err_set(err, TSR_EINVAL, "not of the form name = value");
    }
    char *value = mark + 1 + strspn(mark + 1, " \t");
    line[size] = '\0';
    for (size_t i = 0; i < array_len(keys); i++) {
        if (strcmp(line, keys[i].name) == 0) {
            int rv = seen[i] ? err_set(err, TSR_EINVAL, "set twice")
                             : read_value(&keys[i], value, (char *)s + keys[i].offset, err);
            seen[i] = true;
            return rv == 0 ? 0 : err_wrap(err, rv, line);
        }
    }
    return err_set(err, TSR_EINVAL, "%.80s: no such setting", line);
}

static int check(const struct volume_settings *s, struct err *err)
{
    if (s->cloud[0] == '\0') {
        return err_set(err, TSR_EINVAL, "cloud must name an entry of clouds.yaml");
    }
    if (s->size_gib > s->size_max_gib) {
        return err_set(err, TSR_EINVAL, "size is greater than size_max");
    }
    if (s->mount_dir[0] != '/' || s->mount_dir[strspn(s->mount_dir, "/")] == '\0') {
        return err_set(err, TSR_EINVAL, "mount_dir must be an absolute path below /");
    }
    if (s->lock_path[0] != '\0' && s->lock_path[0] != '/') {
        return err_set(err, TSR_EINVAL, "lock_path must be an absolute path");
    }
    if (s->connector[0] != '/' && strcmp(s->connector, "auto") != 0 &&
        strcmp(s->connector, "os-brick") != 0) {
        return err_set(err, TSR_EINVAL,
                       "connector must be auto, os-brick or the absolute path of a program");
    }
    return 0;
}

int volume_settings_parse(char *text, size_t size, struct volume_settings *out, struct err *err)
{
    struct text_lines lines = {.next = text, .marks = comments};
    bool seen[array_len(keys)] = {false};
    struct err why = {0};
    int rv = text_clean(text, size, TEXT_LINES, err);
    if (rv != 0) {
        return rv;
    }
    *out = defaults;
    for (char *line = text_next(&lines); line != NULL; line = text_next(&lines)) {
        if (read_line(line, out, seen, &why) != 0) {
            return err_set(err, TSR_EINVAL, "line %u: %s", lines.number, why.msg);
        }
    }
    return check(out, err);
}

int volume_settings_load(const char *path, struct volume_settings *out, struct err *err)
{
    struct stat st;
    char_auto_t *text = NULL;
    size_t size;
    if (stat(path, &st) != 0) {
        return err_set(err, TSR_ENOENT, "%s cannot be read: %s", path, strerror(errno));
    }
    if (!S_ISREG(st.st_mode) || st.st_uid != 0 || (st.st_mode & (S_IWGRP | S_IWOTH)) != 0) {
        return err_set(err, TSR_EFORBIDDEN, "%s must be a file that only root can change", path);
    }
    int rv = fs_read_file(fs_real(), path, FILE_BYTES_MAX, &text, &size);
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
    }
    rv = volume_settings_parse(text, size, out, err);
    return rv == 0 ? 0 : err_wrap(err, rv, path);
}
