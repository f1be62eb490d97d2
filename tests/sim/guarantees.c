#include "guarantees.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/str.h"

static const char page[] = SIM_SOURCE_DIR "/docs/guarantees.md";

/* "| a | b |" */
static json_t *cells_of(const char *line)
{
    json_t *cells = json_array();
    for (const char *at = line + 1, *end; (end = strchr(at, '|')) != NULL; at = end + 1) {
        const char *from = at + strspn(at, " "), *to = end;
        while (to > from && to[-1] == ' ') {
            to--;
        }
        json_array_append_new(cells, json_stringn(from, (size_t)(to - from)));
    }
    return cells;
}

static const char *cell_at(const json_t *cells, size_t at)
{
    const char *text = json_string_value(json_array_get(cells, at));
    return text != NULL ? text : "";
}

/* A table may have one row for all faults of the first table that it does not list itself. */
static void spell_out_other_faults(json_t *table, json_t *faults)
{
    static const char others[] = "has any other fault of the first table";
    json_t *shared = json_object_get(table, others), *cells;
    const char *fault;
    json_object_foreach(faults, fault, cells)
    {
        if (shared != NULL && json_object_get(table, fault) == NULL) {
            json_object_set(table, fault, shared);
        }
    }
    json_object_del(table, others);
}

static json_t *read_tables(struct world *w)
{
    json_t *tables = json_object(), *table = NULL;
    json_auto_t *head = NULL;
    char *text = NULL;
    size_t size = 0;
    if (fs_read_file(fs_real(), page, 1 << 20, &text, &size) != 0) {
        world_fail(w, "%s cannot be read", page);
    }
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) != NULL;) {
        json_auto_t *cells = line[0] == '|' ? cells_of(line) : NULL;
        if (cells == NULL) {
            table = NULL;
        } else if (table == NULL) {
            json_decref(head);
            head = json_incref(cells);
            json_object_set_new(tables, cell_at(head, 0), table = json_object());
        } else if (!str_starts(cell_at(cells, 0), "---")) {
            json_t *row = json_object();
            for (size_t i = 1; i < json_array_size(head); i++) {
                json_set_str(row, cell_at(head, i), cell_at(cells, i));
            }
            json_object_set_new(table, cell_at(cells, 0), row);
        }
    }
    free(text);
    const char *corner;
    json_object_foreach(tables, corner, table)
    {
        spell_out_other_faults(table, json_object_get(tables, "uploads wait, if a host"));
    }
    return tables;
}

json_t *guarantees_table(struct world *w, const char *corner)
{
    static json_t *tables;
    tables = tables != NULL ? tables : read_tables(w);
    json_t *table = json_object_get(tables, corner);
    if (table == NULL) {
        world_fail(w, "guarantees.md has no table \"%s\"", corner);
    }
    return table;
}

const char *guarantees_cell(struct world *w, const char *corner, const char *row,
                            const char *column)
{
    const char *cell = json_str(json_obj(guarantees_table(w, corner), row), column);
    if (cell == NULL) {
        world_fail(w, "the table \"%s\" of guarantees.md has no cell for \"%s\" and \"%s\"", corner,
                   row, column);
    }
    return cell;
}
