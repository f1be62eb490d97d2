#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/width.h"

enum {
    COLUMNS_MAX = 12,
    GAP = 2, /* between columns */
    USUAL_WIDTH = 80,
    TEXT_MIN = 6, /* no column gets narrower */
};

struct table {
    size_t columns, rows;
    char **cells; /* rows x columns, the titles first */
};

static void add(struct table *t, const char *const *cells)
{
    char **more = tsr_need(realloc(t->cells, (t->rows + 1) * t->columns * sizeof(*more)));
    t->cells = more;
    for (size_t i = 0; i < t->columns; i++) {
        t->cells[t->rows * t->columns + i] = print_safe(cells[i]);
    }
    t->rows++;
}

struct table *table_new(const char *const *titles, size_t columns)
{
    struct table *t = tsr_need(calloc(1, sizeof(*t)));
    tsr_assert(columns <= COLUMNS_MAX);
    t->columns = columns;
    add(t, titles);
    return t;
}

void table_row(struct table *t, const char *const *cells)
{
    add(t, cells);
}

/* --- fitting -------------------------------------------------------------------------------- */

size_t table_screen_width(void)
{
    struct winsize screen = {0};
    const char *columns = getenv("COLUMNS");
    int64_t width = 0;
    if (isatty(STDOUT_FILENO) == 1) {
        return ioctl(STDOUT_FILENO, TIOCGWINSZ, &screen) == 0 && screen.ws_col > 0 ? screen.ws_col
                                                                                   : USUAL_WIDTH;
    }
    return columns != NULL && str_to_i64(columns, 1, 10000, &width) == 0 ? (size_t)width : 0;
}

static size_t sum_of(const struct table *t, const size_t *width)
{
    size_t all = 0;
    for (size_t i = 0; i < t->columns; i++) {
        all += width[i] > 0 ? width[i] + GAP : 0;
    }
    return all > 0 ? all - GAP : 0;
}

/* Whether the title of the column ends with @mark (table.h). */
static bool has_mark(const struct table *t, size_t column, char mark)
{
    size_t size = strlen(t->cells[column]);
    return size > 0 && t->cells[column][size - 1] == mark;
}

/* How many question marks the title of the column ends with (table.h). */
static size_t question_marks(const struct table *t, size_t column)
{
    return strlen(t->cells[column]) - strcspn(t->cells[column], "?");
}

/* Leaves out the columns that matter least, from the last one on, if there is no room for them. A
 * program gets all of them. */
static void drop_columns(const struct table *t, size_t *width, size_t screen)
{
    for (size_t marks = 2; marks > 0; marks--) {
        for (size_t i = t->columns; i-- > 0;) {
            if (question_marks(t, i) == marks) {
                bool fits = screen == 0 || sum_of(t, width) <= screen;
                width[i] = fits ? width[i] : 0;
                t->cells[i][strlen(t->cells[i]) - marks] = '\0';
            }
        }
    }
}

/* Ids and the names of settings and limits are copied from the screen, so they stay whole. So does
 * the time of creation, which alone tells a server's nights apart. */
static bool may_be_cut(const struct table *t, size_t column)
{
    const char *title = t->cells[column];
    return strcmp(title, "ID") != 0 && strcmp(title, "SETTING") != 0 &&
           strcmp(title, "LIMIT") != 0 && strcmp(title, "CREATED") != 0;
}

/* Cuts the widest texts until a row has one line. */
static void cut_texts(struct table *t, size_t *width, size_t screen)
{
    while (screen > 0 && sum_of(t, width) > screen) {
        size_t widest = t->columns;
        for (size_t i = 0; i < t->columns; i++) {
            if (may_be_cut(t, i) && width[i] > TEXT_MIN &&
                (widest == t->columns || width[i] > width[widest])) {
                widest = i;
            }
        }
        if (widest == t->columns) {
            return;
        }
        width[widest]--;
    }
}

/* --- printing ------------------------------------------------------------------------------- */

static void measure(const struct table *t, size_t *width)
{
    for (size_t i = 0; i < t->rows * t->columns; i++) {
        size_t marks = i < t->columns ? question_marks(t, i) + has_mark(t, i, '!') : 0;
        size_t n = text_width(t->cells[i]) - marks;
        width[i % t->columns] = n > width[i % t->columns] ? n : width[i % t->columns];
    }
}

static void print_row(const struct table *t, size_t row, const size_t *width)
{
    bool first = true;
    size_t gap = 0; /* is printed only if something follows */
    for (size_t i = 0; i < t->columns; i++) {
        char *text = t->cells[row * t->columns + i];
        if (width[i] > 0) {
            text_cut(text, width[i]);
            (void)printf("%*s%s", first ? 0 : (int)gap, "", text);
            gap = width[i] - text_width(text) + GAP;
            first = false;
        }
    }
}

/* Text that is not cut. It gets a line of its own if it fits there, but not behind the others. */
static void print_whole(const char *text, size_t before, size_t screen)
{
    enum { INDENT = 4 };
    size_t width = text_width(text);
    bool below = screen > 0 && before + GAP + width > screen && INDENT + width <= screen;
    (void)printf(below ? "\n%*s%s" : "%*s%s", below ? INDENT : GAP, "", text);
}

void table_print(struct table *t)
{
    size_t width[COLUMNS_MAX] = {0}, screen = table_screen_width(), end = t->columns - 1;
    tsr_assert(t->columns > 0);
    bool whole = has_mark(t, end, '!');
    measure(t, width);
    if (whole) {
        t->cells[end][strlen(t->cells[end]) - 1] = '\0';
        width[end] = 0;
    }
    drop_columns(t, width, screen);
    cut_texts(t, width, screen);
    size_t before = sum_of(t, width);
    for (size_t row = 0; row < t->rows; row++) {
        print_row(t, row, width);
        if (whole) {
            const char *others = t->cells[row * t->columns + end - 1];
            (void)printf("%*s", (int)(width[end - 1] - text_width(others)), "");
            print_whole(t->cells[row * t->columns + end], before, screen);
        }
        (void)putchar('\n');
    }
    for (size_t i = 0; i < t->rows * t->columns; i++) {
        free(t->cells[i]);
    }
    free(t->cells);
    free(t);
}
