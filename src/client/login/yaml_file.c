#include "client/login/yaml_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"

/* An alias may refer to a node that contains it, and aliases of aliases multiply. */
enum { DEPTH_MAX = 32, NODES_MAX = 200000 };

struct yaml_reader {
    yaml_document_t doc;
    size_t nodes;
};

static json_t *node_json(struct yaml_reader *r, int index, int depth);

/* "<<: *other" and "<<: [*one, *other]" copy the pairs of other mappings. */
static void add_pair(struct yaml_reader *r, json_t *object, const yaml_node_pair_t *pair, int depth)
{
    const yaml_node_t *key = yaml_document_get_node(&r->doc, pair->key);
    json_auto_t *value = node_json(r, pair->value, depth + 1);
    const char *name =
        key != NULL && key->type == YAML_SCALAR_NODE ? (const char *)key->data.scalar.value : "";
    if (strcmp(name, "<<") != 0) {
        (void)json_object_set(object, name, value);
    } else if (json_is_array(value)) {
        for (size_t i = 0; i < json_array_size(value); i++) {
            (void)json_object_update_missing(object, json_array_get(value, i));
        }
    } else {
        (void)json_object_update_missing(object, value);
    }
}

static json_t *scalar_json(const yaml_node_t *node)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL"};
    const char *text = (const char *)node->data.scalar.value;
    for (size_t i = 0; i < array_len(nulls); i++) {
        if (node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && strcmp(text, nulls[i]) == 0) {
            return json_null();
        }
    }
    json_t *value = json_stringn(text, node->data.scalar.length);
    return value != NULL ? value : json_null();
}

static json_t *node_json(struct yaml_reader *r, int index, int depth)
{
    const yaml_node_t *node = yaml_document_get_node(&r->doc, index);
    if (++r->nodes > NODES_MAX || node == NULL || depth > DEPTH_MAX) {
        return json_null();
    }
    if (node->type == YAML_SCALAR_NODE) {
        return scalar_json(node);
    }
    if (node->type == YAML_SEQUENCE_NODE) {
        json_t *array = json_array();
        for (const yaml_node_item_t *i = node->data.sequence.items.start;
             i < node->data.sequence.items.top; i++) {
            (void)json_array_append_new(array, node_json(r, *i, depth + 1));
        }
        return array;
    }
    json_t *object = json_object();
    if (node->type == YAML_MAPPING_NODE) {
        for (const yaml_node_pair_t *p = node->data.mapping.pairs.start;
             p < node->data.mapping.pairs.top; p++) {
            add_pair(r, object, p, depth);
        }
    }
    return object;
}

/* The number of the line that holds the byte at @offset. */
static size_t line_of(FILE *f, size_t offset)
{
    size_t line = 1;
    int c = fseek(f, 0, SEEK_SET) == 0 ? 0 : EOF;
    for (size_t at = 0; c != EOF && at < offset && (c = getc(f)) != EOF; at++) {
        line += c == '\n';
    }
    return line;
}

/* Looks for what editors and web pages put into a file, in *@line and the line before it, because
 * the parser may stumble only later. Corrects *@line. NULL: there is nothing of that kind. */
static const char *find_slip(FILE *f, size_t *line)
{
    const char *why = NULL;
    char_auto_t *text = NULL;
    size_t room = 0;
    bool readable = fseek(f, 0, SEEK_SET) == 0;
    for (size_t n = 1; readable && n <= *line && getline(&text, &room, f) > 0; n++) {
        if (n == *line && text[strspn(text, " ")] == '\t') {
            why = "a tab indents this line: use spaces";
        } else if (n == *line && strncmp(text, "```", 3) == 0) {
            why = "this is a Markdown fence: remove the line";
        } else if (n + 1 >= *line && strstr(text, ":\xc2\xa0") != NULL) {
            why = "a no-break space follows the colon: use an ordinary space";
            *line = n;
        }
    }
    return why;
}

/* Says why the parser refused @f. Its own words for what editors do to a file help nobody. */
static void explain(FILE *f, const char *path, const yaml_parser_t *parser, struct err *err)
{
    const char *why = parser->problem != NULL ? parser->problem : "this is not YAML";
    size_t line = parser->problem_mark.line + 1;
    if (ferror(f)) {
        (void)err_set(err, TSR_EIO, "%.150s cannot be read: %s", path, strerror(errno));
        return;
    }
    if (parser->error == YAML_READER_ERROR) { /* it has no line then */
        line = line_of(f, parser->problem_offset);
        why = strstr(why, "UTF-8") != NULL ? "this is not UTF-8: save the file as UTF-8" : why;
    } else {
        const char *slip = find_slip(f, &line);
        why = slip != NULL ? slip : why;
    }
    (void)err_set(err, TSR_EINVAL, "%.150s, line %zu: %.60s", path, line, why);
}

json_t *yaml_file_parse(FILE *f, const char *path, struct err *err)
{
    yaml_parser_t parser;
    struct yaml_reader r = {0};
    json_t *out = NULL;
    if (yaml_parser_initialize(&parser) != 1) {
        tsr_out_of_memory();
    }
    yaml_parser_set_input_file(&parser, f);
    if (yaml_parser_load(&parser, &r.doc) == 1) {
        out = node_json(&r, 1, 0);
        yaml_document_delete(&r.doc);
    } else {
        explain(f, path, &parser, err);
    }
    yaml_parser_delete(&parser);
    if (r.nodes > NODES_MAX) {
        (void)err_set(err, TSR_ETOOBIG, "%.150s expands to more than %d values", path, NODES_MAX);
        json_decref(out);
        return NULL;
    }
    return out;
}

json_t *yaml_file_read(const char *path, struct err *err)
{
    FILE *f = fopen(path, "re");
    if (f == NULL) {
        (void)err_set(err, TSR_EIO, "%.150s cannot be read: %s", path, strerror(errno));
        return NULL;
    }
    json_t *out = yaml_file_parse(f, path, err);
    (void)fclose(f);
    return out;
}
