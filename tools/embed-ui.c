/* Writes the files of the web UI as C (src/api/ui/files.h): each as it is, and gzipped.
 *
 * usage: embed-ui OUT FILE...
 *
 * A browser opens a connection for each module that a page begins with. So the modules that
 * index.html marks with data-join become the beginning of app.js. They share its scope, so their
 * imports of each other are left out, and the build fails if two of them use one name at their top
 * level. Other modules get what they import from there.
 *
 * Where a script has @WARNINGS@, it gets a line "code|title|command" for each warning. Where it
 * has @UNSET@, it gets the lines with which every login begins.
 *
 * The version is a digest of all files; where a file has @VERSION@, it gets it. So the page names
 * its parts by their content, and browsers may keep them for good. */
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "tessera/model/login_variables.h"
#include "tessera/model/warning_codes.h"

enum { FILES_MAX = 128, NAMES_MAX = 1024, NAME_SIZE = 64, GZIP = 16 + MAX_WBITS };
static const char joined_name[] = "app.js";

struct text {
    char *data; /* ends with a NUL, which is not counted */
    size_t size;
};

struct file {
    const char *name;
    struct text text;
    bool joined;
};

static void fail(const char *what, const char *path)
{
    (void)fprintf(stderr, "embed-ui: %s: %s\n", path, what);
    exit(1);
}

static void *need(void *memory)
{
    if (memory == NULL) {
        fail("out of memory", "-");
    }
    return memory;
}

static void text_append(struct text *t, const char *data, size_t size)
{
    t->data = need(realloc(t->data, t->size + size + 1));
    memcpy(t->data + t->size, data, size);
    t->size += size;
    t->data[t->size] = '\0';
}

static struct text text_empty(void)
{
    struct text t = {0};
    text_append(&t, "", 0);
    return t;
}

static struct text text_read(const char *path)
{
    FILE *f = fopen(path, "rb");
    struct text t = {0};
    char part[16384];
    size_t got;
    if (f == NULL) {
        fail("cannot be read", path);
    }
    do {
        got = fread(part, 1, sizeof(part), f);
        text_append(&t, part, got);
    } while (got > 0);
    if (ferror(f)) {
        fail("cannot be read", path);
    }
    (void)fclose(f);
    return t;
}

static void text_replace(struct text *t, const char *from, const char *to)
{
    struct text out = {0};
    const char *at = t->data, *next;
    while ((next = strstr(at, from)) != NULL) {
        text_append(&out, at, (size_t)(next - at));
        text_append(&out, to, strlen(to));
        at = next + strlen(from);
    }
    text_append(&out, at, strlen(at));
    free(t->data);
    *t = out;
}

/* FNV-1a: the same files give the same version everywhere. */
static uint64_t hash_add(uint64_t hash, const struct text *t)
{
    for (size_t i = 0; i < t->size; i++) {
        hash = (hash ^ (unsigned char)t->data[i]) * UINT64_C(0x100000001b3);
    }
    return hash;
}

static void insert_warnings(struct text *script)
{
    static const char *const cells[] = {
#define X(code, severity, meaning, remedy, title, command) #code, title, command,
        WARNING_CODES(X)
#undef X
    };
    enum { COLUMNS = 3 };
    struct text rows = text_empty();
    for (size_t i = 0; i < sizeof(cells) / sizeof(cells[0]); i++) {
        if (strpbrk(cells[i], "|`$\\\n") != NULL) {
            fail("a warning's title or command cannot have | ` $ \\ or a line end", cells[i]);
        }
        if (i > 0) {
            text_append(&rows, i % COLUMNS == 0 ? "\n" : "|", 1);
        }
        text_append(&rows, cells[i], strlen(cells[i]));
    }
    text_replace(script, "@WARNINGS@", rows.data);
    free(rows.data);
}

/* --- joining -------------------------------------------------------------------------------- */

static struct file *file_find(struct file *files, const char *name, size_t size)
{
    while (files->name != NULL &&
           (strlen(files->name) != size || memcmp(files->name, name, size) != 0)) {
        files++;
    }
    return files->name != NULL ? files : NULL;
}

/* The file whose name stands between @before and @after in @size bytes of @text, or NULL. */
static struct file *file_named(struct file *files, const char *text, size_t size,
                               const char *before, const char *after)
{
    const char *name = strstr(text, before), *end = name;
    if (name != NULL) {
        name += strlen(before);
        end = strstr(name, after);
    }
    return end != NULL && end < text + size ? file_find(files, name, (size_t)(end - name)) : NULL;
}

/* Fails if the text declares a name twice, which browsers refuse. */
static void check_names(const struct text *t)
{
    static const char *const words[] = {"export ", "async ",    "const ",
                                        "let ",    "function ", "class "};
    static char names[NAMES_MAX][NAME_SIZE];
    size_t count = 0;
    for (const char *line = t->data; line != NULL; line = strchr(line, '\n')) {
        const char *name = line += *line == '\n';
        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
            name += strncmp(name, words[i], strlen(words[i])) == 0 ? strlen(words[i]) : 0;
        }
        size_t size = strcspn(name, " (;={[,\n");
        if (name == line || size == 0) {
            continue;
        }
        if (count == NAMES_MAX || size >= NAME_SIZE) {
            fail("has too many or too long names", joined_name);
        }
        memcpy(names[count], name, size);
        for (size_t i = 0; i < count; i++) {
            if (strcmp(names[i], names[count]) == 0) {
                fail("is a name in two modules that are joined (data-join in index.html)",
                     names[i]);
            }
        }
        count++;
    }
}

/* Appends a module without its imports of others that are joined. */
static void module_append(struct text *out, struct file *files, const struct text *module)
{
    const char *line = module->data;
    while (*line != '\0') {
        bool import = strncmp(line, "import ", 7) == 0;
        size_t size = strcspn(line, import ? ";" : "\n");
        size += strcspn(line + size, "\n");
        size += line[size] == '\n';
        const struct file *from = import ? file_named(files, line, size, "from './", "'") : NULL;
        if (from == NULL || !from->joined) {
            text_append(out, line, size);
        }
        line += size;
    }
}

static void join(struct file *files)
{
    struct file *page = file_find(files, "index.html", strlen("index.html"));
    struct file *app = file_find(files, joined_name, strlen(joined_name));
    struct file *order[FILES_MAX];
    struct text kept = text_empty(), all = text_empty();
    size_t count = 0;
    if (page == NULL || app == NULL) {
        fail("index.html or its script is missing", "-");
    }
    for (const char *line = page->text.data; *line != '\0';) {
        size_t size = strcspn(line, "\n") + 1;
        const char *mark = strstr(line, " data-join>");
        if (mark == NULL || mark > line + size) {
            text_append(&kept, line, size);
        } else {
            order[count] = file_named(files, line, size, "@VERSION@/", "\"");
            if (order[count] == NULL) {
                fail("names a module that is missing", "index.html");
            }
            order[count++]->joined = true;
        }
        line += size;
    }
    order[count++] = app;
    for (size_t i = 0; i < count; i++) {
        module_append(&all, files, &order[i]->text);
    }
    check_names(&all);
    free(page->text.data);
    free(app->text.data);
    page->text = kept;
    app->text = all;
    for (struct file *f = files; f->name != NULL; f++) {
        for (size_t i = 0; i + 1 < count && !f->joined; i++) {
            char from[NAME_SIZE], to[NAME_SIZE];
            (void)snprintf(from, sizeof(from), "'./%s'", order[i]->name);
            (void)snprintf(to, sizeof(to), "'./%s'", joined_name);
            text_replace(&f->text, from, to);
        }
    }
}

/* --- writing -------------------------------------------------------------------------------- */

static struct text text_gzip(const struct text *t)
{
    z_stream z = {0};
    if (deflateInit2(&z, Z_BEST_COMPRESSION, Z_DEFLATED, GZIP, 9, Z_DEFAULT_STRATEGY) != Z_OK) {
        fail("zlib does not start", "-");
    }
    struct text out = {0};
    size_t room = deflateBound(&z, (uLong)t->size);
    out.data = need(malloc(room));
    z.next_in = (unsigned char *)t->data;
    z.avail_in = (uInt)t->size;
    z.next_out = (unsigned char *)out.data;
    z.avail_out = (uInt)room;
    if (deflate(&z, Z_FINISH) != Z_STREAM_END) {
        fail("cannot be packed", "-");
    }
    out.size = room - z.avail_out;
    (void)deflateEnd(&z);
    return out;
}

static void write_bytes(FILE *out, const char *name, size_t n, const struct text *t)
{
    (void)fprintf(out, "static const unsigned char %s%zu[] = {", name, n);
    for (size_t i = 0; i < t->size; i++) {
        (void)fprintf(out, "%s%u,", i % 24 == 0 ? "\n" : "", (unsigned char)t->data[i]);
    }
    (void)fprintf(out, "\n};\n");
}

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

int main(int argc, char **argv)
{
    struct file files[FILES_MAX + 1] = {0};
    size_t count = argc > 2 ? (size_t)argc - 2 : 0;
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    char version[17];
    if (count == 0 || count > FILES_MAX) {
        (void)fprintf(stderr, "usage: embed-ui OUT FILE...   (%d files at most)\n", FILES_MAX);
        return 2;
    }
    for (size_t i = 0; i < count; i++) {
        files[i] = (struct file){base_name(argv[i + 2]), text_read(argv[i + 2]), false};
    }
    join(files);
    for (size_t i = 0; i < count; i++) {
        insert_warnings(&files[i].text);
        text_replace(&files[i].text, "@UNSET@", login_variables_unset);
        hash = hash_add(hash, &files[i].text);
    }
    (void)snprintf(version, sizeof(version), "%08x%08x", (unsigned)(hash >> 32), (unsigned)hash);
    FILE *out = fopen(argv[1], "wb");
    if (out == NULL) {
        fail("cannot be written", argv[1]);
    }
    (void)fprintf(out, "#include \"api/ui/files.h\"\n");
    for (size_t i = 0; i < count; i++) {
        if (!files[i].joined) {
            text_replace(&files[i].text, "@VERSION@", version);
            struct text packed = text_gzip(&files[i].text);
            write_bytes(out, "plain", i, &files[i].text);
            write_bytes(out, "packed", i, &packed);
            free(packed.data);
        }
        free(files[i].text.data);
    }
    (void)fprintf(out, "const char ui_version[] = \"%s\";\nconst struct ui_file ui_files[] = {\n",
                  version);
    for (size_t i = 0; i < count; i++) {
        if (!files[i].joined) {
            (void)fprintf(out,
                          "{\"%s\", plain%zu, sizeof(plain%zu), packed%zu, sizeof(packed%zu)},\n",
                          files[i].name, i, i, i, i);
        }
    }
    (void)fprintf(out, "{0},\n};\n");
    if (fclose(out) != 0) {
        fail("cannot be written", argv[1]);
    }
    return 0;
}
