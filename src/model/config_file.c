/* The settings file, line by line, and the sample that is printed from the table. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/model/config.h"
#include "tessera/base/err.h"
#include "tessera/base/text_file.h"

enum { NAMES_MAX = 256, TEXT_COLUMNS = 96, FILE_BYTES_MAX = 4 << 20 };

static const char comments[] = "#;";

struct load {
    struct config *cfg;
    int last;             /* place in the table of the setting that was read last, -1: none */
    bool seen[NAMES_MAX]; /* by place in the table */
};

/* --- one line --------------------------------------------------------------------------------- */

static int place_of(const char *name, size_t size)
{
    size_t count;
    const struct config_setting *table = config_settings(&count);
    tsr_assert(count <= NAMES_MAX);
    for (size_t i = 0; i < count; i++) {
        if (strlen(table[i].name) == size && memcmp(table[i].name, name, size) == 0) {
            return (int)i;
        }
    }
    return -1;
}

static const struct config_setting *setting_at(int place)
{
    size_t count;
    return &config_settings(&count)[place];
}

/* A list may go on, in further lines. */
static int extend(struct load *l, const char *name, const char *value, struct err *why)
{
    struct buf all = {0};
    int rv = config_get(l->cfg, name, &all);
    if (rv == 0) {
        size_t size = all.size; /* a comma may end the line before or start this one */
        rv = buf_printf(&all, "%s%s", size > 0 ? ", " : "", value);
    }
    if (rv == 0) {
        rv = config_set(l->cfg, name, all.data, why);
    }
    buf_free(&all);
    return rv;
}

static int read_value(struct load *l, int place, char *value, struct err *why)
{
    const struct config_setting *s = setting_at(place);
    bool list = s->type == CONFIG_LIST;
    if (l->seen[place] && !list) {
        return err_set(why, TSR_EINVAL, "%s: set twice", s->name);
    }
    int rv = list ? text_list(value, comments, why) : text_value(value, comments, why);
    if (rv != 0) {
        return err_wrap(why, rv, s->name);
    }
    size_t size = strlen(value);
    if (list && size > 0 && value[size - 1] == ',') { /* "more follows" */
        value[size - 1] = 0;
    }
    rv = l->seen[place] ? extend(l, s->name, value, why) : config_set(l->cfg, s->name, value, why);
    l->seen[place] = true;
    l->last = place;
    return rv;
}

/* The size of the name that @line begins with, when "=" or ":" follows it; 0: there is none. */
static size_t name_size(const char *line)
{
    size_t size = strspn(line, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.");
    size_t mark = size + strspn(line + size, " \t");
    return line[mark] == '=' || line[mark] == ':' ? size : 0;
}

static int refuse_name(const char *name, struct err *why)
{
    if (config_find_any(name) == NULL) {
        return err_set(why, TSR_EINVAL, "%.80s: no such setting", name);
    }
    return err_set(why, TSR_EINVAL,
                   "%s: only the cluster stores this setting. Remove the line, and run `tessera "
                   "config set %s VALUE`",
                   name, name);
}

/* "name = value". An indented line without a name goes on with the list above it. */
static int read_line(struct load *l, char *line, bool indented, struct err *why)
{
    size_t size = name_size(line);
    int place = place_of(line, size);
    bool names = place >= 0 || (size > 0 && line[size + strspn(line + size, " \t")] == '=');
    if (indented && !names && l->last >= 0 && setting_at(l->last)->type == CONFIG_LIST) {
        return read_value(l, l->last, line, why);
    }
    if (line[0] == '[') {
        return err_set(why, TSR_EINVAL, "sections are not used");
    }
    if (size == 0) {
        return err_set(why, TSR_EINVAL, "not of the form name = value");
    }
    if (place < 0) {
        line[size] = 0;
        return refuse_name(line, why);
    }
    char *value = line + size + strspn(line + size, " \t") + 1;
    return read_value(l, place, value + strspn(value, " \t"), why);
}

/* --- the file --------------------------------------------------------------------------------- */

static int read_whole(const char *path, struct buf *out, struct err *err)
{
    char part[4096];
    size_t n = sizeof(part);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        int rv = errno == ENOENT ? TSR_ENOENT : errno == ENOMEM ? TSR_ENOMEM : TSR_EIO;
        return err_set(err, rv, "%s cannot be opened: %s", path, strerror(errno));
    }
    int rv = 0;
    while (rv == 0 && n == sizeof(part)) { /* less is the end, or an error */
        n = fread(part, 1, sizeof(part), file);
        rv = out->size + n > FILE_BYTES_MAX
                 ? err_set(err, TSR_EINVAL, "%s is longer than 4 MiB: this is not a settings file",
                           path)
                 : buf_append(out, part, n);
    }
    if (rv == 0 && ferror(file)) {
        rv = err_set(err, TSR_EIO, "%s cannot be read", path);
    }
    fclose(file);
    return rv == TSR_ENOMEM ? err_set(err, rv, "out of memory") : rv;
}

static int read_lines(struct load *l, const char *path, char *text, struct err *err)
{
    struct text_lines lines = {.next = text, .marks = comments};
    struct err why = {0};
    int rv = 0;
    char *line;
    while (rv == 0 && (line = text_next(&lines)) != NULL) {
        rv = read_line(l, line, lines.indented, &why);
    }
    return rv == 0 ? 0 : err_set(err, rv, "%s line %u: %s", path, lines.number, why.msg);
}

bool config_is_cache(const struct config *cfg)
{
    return strcmp(cfg->role, "cache") == 0;
}

static bool is_set(const struct load *l, const char *name)
{
    int place = place_of(name, strlen(name));
    return place >= 0 && l->seen[place];
}

/* A cache serves its own machine only, and shares the disk with VMs. */
static int set_cache_defaults(const struct load *l, struct err *err)
{
    if (!is_set(l, "cache_bytes_max")) {
        l->cfg->cache_bytes_max = CONFIG_SHARE_OF_DISK;
    }
    if (!is_set(l, "cache_free_min")) {
        l->cfg->cache_free_min = CONFIG_SHARE_OF_DISK;
    }
    return is_set(l, "api_listen") ? 0 : config_set(l->cfg, "api_listen", "127.0.0.1:9292", err);
}

int config_load(struct config *cfg, const char *path, struct err *err)
{
    struct load l = {.cfg = cfg, .last = -1};
    struct buf text = {0};
    struct err why = {0};
    int rv = read_whole(path, &text, err);
    if (rv == 0 && buf_append(&text, "", 1) != 0) { /* room for the 0 behind it */
        rv = err_set(err, TSR_ENOMEM, "out of memory");
    }
    if (rv == 0 && text_clean(text.data, text.size - 1, TEXT_LINES, &why) != 0) {
        rv = err_set(err, TSR_EINVAL, "%s: %s", path, why.msg);
    }
    if (rv == 0) {
        rv = read_lines(&l, path, text.data, err);
    }
    buf_free(&text);
    if (rv == 0 && config_is_cache(cfg)) {
        rv = set_cache_defaults(&l, err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = config_check(cfg, err);
    return rv == 0 ? 0 : err_wrap(err, rv, path);
}

/* --- the sample ----------------------------------------------------------------------------- */

/* @text in comment lines of bounded width. */
static int print_comment(struct buf *out, const char *text)
{
    int rv = 0;
    while (rv == 0 && *text != 0) {
        size_t n = strlen(text);
        if (n > TEXT_COLUMNS) {
            for (n = TEXT_COLUMNS; n > 1 && text[n] != ' '; n--) {
            }
        }
        rv = buf_printf(out, "# %.*s\n", (int)n, text);
        text += n;
        text += strspn(text, " ");
    }
    return rv;
}

static int print_bounds(struct buf *out, const struct config_setting *s)
{
    struct config low;
    struct buf text = {0};
    int rv = 0;
    if (s->type == CONFIG_CHOICE) {
        return buf_printf(out, "One of %s. ", s->unit);
    }
    if (s->type != CONFIG_INT && s->type != CONFIG_SIZE && s->type != CONFIG_DURATION) {
        return s->unit[0] == 0 ? 0 : buf_printf(out, "List of %s, with commas. ", s->unit);
    }
    memset(&low, 0, sizeof(low)); /* a place to print numbers from */
    int64_t *at = (int64_t *)(void *)((char *)&low + s->offset);
    *at = s->min;
    rv = config_get(&low, s->name, &text);
    if (rv == 0) {
        rv = buf_append_str(&text, " to ");
    }
    *at = s->max;
    if (rv == 0) {
        rv = config_get(&low, s->name, &text);
    }
    if (rv == 0) {
        rv = buf_printf(out, "%s%s%s. ", text.data, s->type == CONFIG_INT ? " " : "",
                        s->type == CONFIG_INT ? s->unit : "");
    }
    buf_free(&text);
    return rv;
}

static const char *scope_text(const struct config_setting *s)
{
    if (config_needs_socket(s)) {
        return "The cluster can store it, over the local socket;";
    }
    if (config_is_storable(s)) {
        return "The cluster can store it;";
    }
    return s->scope == CONFIG_FILES ? "The same on every host;" : "This host's own;";
}

static int print_setting(struct buf *out, const struct config_setting *s)
{
    struct buf facts = {0};
    int rv = print_comment(out, s->help);
    if (rv == 0) {
        rv = print_bounds(&facts, s);
    }
    if (rv == 0) {
        rv = buf_printf(&facts, "%s %s.", scope_text(s),
                        s->reload == CONFIG_LIVE ? "a reload is enough" : "needs a restart");
    }
    if (rv == 0) {
        rv = print_comment(out, facts.data);
    }
    if (rv == 0) {
        rv = buf_printf(out, "#%s =%s%s\n\n", s->name, s->fallback[0] == 0 ? "" : " ", s->fallback);
    }
    buf_free(&facts);
    return rv;
}

/* It has no line to uncomment, because files may not have it. */
static int print_stored_setting(struct buf *out, const struct config_setting *s)
{
    int rv = print_comment(out, s->help);
    if (rv != 0) {
        return rv;
    }
    return buf_printf(out, "# Only the cluster stores it: tessera config set %s %s\n\n", s->name,
                      s->fallback);
}

int config_print_sample(struct buf *out)
{
    size_t count;
    const struct config_setting *table = config_all_settings(&count);
    int rv = buf_append_str(out, "# Settings of tesserad: all of them, with their defaults.\n\n");
    for (const struct config_setting *s = table; rv == 0 && s < table + count; s++) {
        rv = config_find(s->name) != NULL ? print_setting(out, s) : print_stored_setting(out, s);
    }
    return rv;
}
