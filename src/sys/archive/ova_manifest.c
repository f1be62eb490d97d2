#include "sys/archive/ova_manifest.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/checksum.h"
#include "tessera/base/id.h"

static void add(struct ova_manifest *m, struct name name, const struct checksum *sum)
{
    if (name.path == m->own_name.path) { /* as after `sha256sum * >SHA256SUMS` */
        return;
    }
    if (m->count == MANIFEST_LINES_MAX) {
        m->trouble = "its manifest is too long";
        return;
    }
    if (m->count == m->capacity) {
        struct ova_manifest_line *more = realloc(m->lines, (2 * m->count + 8) * sizeof(*more));
        if (more == NULL) {
            m->trouble = "there is no memory for its manifest";
            return;
        }
        m->lines = more;
        m->capacity = 2 * m->count + 8;
    }
    struct ova_manifest_line *line = &m->lines[m->count++];
    *line = (struct ova_manifest_line){.name = name, .algo = SUM_ALGOS, .required = m->required};
    if (sum != NULL &&
        hex_decode(sum->hex, strlen(sum->hex), line->value, strlen(sum->hex) / 2) == 0) {
        line->algo = sums_algo(sum->algo);
    }
}

/* The file that @line is about, if it has the form of a checksum: "WORD(NAME)= ..." or "HEX NAME".
 * Comments, signatures and the manifests of Java have neither. */
static struct name subject_of(const struct ova_manifest *m, const char *line)
{
    enum { SHORTEST_SUM = 16 };
    line += strspn(line, " \t\\");
    const char *open = line + strcspn(line, " \t(#:"), *close = strrchr(line, ')');
    open += strspn(open, " \t");
    if (*open == '(' && close != NULL && close > open && strchr(close, '=') != NULL) {
        return name_of(m->path, open + 1, (size_t)(close - open - 1));
    }
    const char *after = line + strspn(line, "0123456789abcdefABCDEF");
    if (after - line < SHORTEST_SUM || (*after != ' ' && *after != '\t')) {
        return (struct name){0};
    }
    after += strspn(after, " \t*");
    return name_of(m->path, after, strlen(after));
}

static void end_line(struct ova_manifest *m)
{
    struct checksum sum;
    size_t size = m->line_size;
    m->line[size] = 0;
    m->line_size = 0;
    if (size == 0 || m->line[0] == '#') {
        return;
    }
    struct name subject = subject_of(m, m->line);
    const char *path = checksum_parse_line(m->line, &sum), *dot = strrchr(name_base(m->path), '.');
    if (path != NULL && path[0] != 0 && strcmp(path, "-") != 0) {
        add(m, name_of(m->path, path, strlen(path)), &sum);
    } else if (path != NULL && dot != NULL) { /* disk.img.sha256 need not name disk.img */
        add(m, name_of("", m->path, (size_t)(dot - m->path)), &sum);
    } else if (subject.path != 0) {
        add(m, subject, NULL);
    }
}

static void take(void *arg, char c)
{
    struct ova_manifest *m = arg;
    if (c == '\n' || c == '\r') {
        end_line(m);
    } else if (m->line_size < sizeof(m->line) - 1) {
        m->line[m->line_size++] = c;
    } else {
        m->trouble = "its manifest is too long";
    }
}

void ova_manifest_begin(struct ova_manifest *m, const char *path, bool required)
{
    m->path = path;
    m->own_name = name_of("", path, strlen(path));
    m->required = required;
    m->input = (struct text){.take = take, .arg = m};
}

void ova_manifest_write(struct ova_manifest *m, const void *data, size_t size)
{
    text_write(&m->input, data, size);
}

void ova_manifest_end(struct ova_manifest *m)
{
    text_end(&m->input);
    end_line(m);
}

unsigned ova_manifest_algos(const struct ova_manifest *m, const struct name *name)
{
    unsigned algos = 0;
    for (size_t n = 0; n < m->count; n++) {
        algos |= name_likeness(&m->lines[n].name, name) != LIKE_NOT ? 1u << m->lines[n].algo : 0;
    }
    return algos & SUMS_ALL;
}

void ova_manifest_free(struct ova_manifest *m)
{
    free(m->lines);
}
