/* Reads a policy file with libyaml. It uses the events and not the document loader, because the
 * loader turns a bare ! ("nobody") into an empty text ("everybody"). */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "identity/rules_yaml.h"
#include "tessera/base/json.h"
#include "tessera/base/scoped.h"
#include "tessera/base/text_file.h"

struct rules_reader {
    const struct rules_sink *sink;
    const char *file;
    json_t *anchors; /* name -> text */
    json_t *name;    /* of the rule whose text comes next, or NULL */
    size_t line;     /* where the present rule begins */
    bool in_mapping;
};

/* Names and rules alternate. */
static int take_text(struct rules_reader *r, json_t *text, struct err *err)
{
    if (r->name == NULL) {
        r->name = json_incref(text);
        return 0;
    }
    int rv = r->sink->add(r->sink->arg, json_string_value(r->name), json_string_value(text), err);
    json_decref(r->name);
    r->name = NULL;
    return rv;
}

/* To YAML, curly quotes are letters. A name in them would silently be the name of no action. */
static bool begins_curly(const char *text)
{
    const unsigned char *p = (const unsigned char *)text;
    return p[0] == 0xe2 && p[1] == 0x80 && p[2] >= 0x98 && p[2] <= 0x9f;
}

static char *trimmed(char *text)
{
    size_t size = strlen(text);
    while (size > 0 && isspace((unsigned char)text[size - 1])) {
        text[--size] = '\0';
    }
    return text + strspn(text, " \t\n");
}

/* To YAML, a ! in front of a text is a tag. Here it is the first word of the rule. */
static int take_scalar(struct rules_reader *r, const yaml_event_t *event, struct err *err)
{
    const char *value = (const char *)event->data.scalar.value;
    const char *anchor = (const char *)event->data.scalar.anchor;
    const char *tag = (const char *)event->data.scalar.tag;
    yaml_scalar_style_t style = event->data.scalar.style;
    bool quoted =
        style == YAML_SINGLE_QUOTED_SCALAR_STYLE || style == YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    bool plain = style == YAML_PLAIN_SCALAR_STYLE;
    bool nobody = tag != NULL && strcmp(tag, "!") == 0 && plain && r->name != NULL;
    if (tag != NULL && !nobody) {
        return err_set(err, TSR_EINVAL, "a rule that begins with ! needs quotes");
    }
    if (strlen(value) != event->data.scalar.length) {
        return err_set(err, TSR_EINVAL, "the text contains a zero byte");
    }
    if (!quoted && !plain && value[strspn(value, " \t\n")] == '\0') {
        return err_set(err, TSR_EINVAL, "the rule is missing; write \"@\" to allow everybody");
    }
    char_auto_t *copy = malloc(strlen(value) + sizeof("! "));
    if (copy == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    (void)stpcpy(stpcpy(copy, nobody ? "! " : ""), value);
    if (!quoted && begins_curly(copy) && (text_value(copy, "", NULL) != 0 || begins_curly(copy))) {
        return err_set(err, TSR_EINVAL, "use straight quotes instead of curly ones");
    }
    json_auto_t *text = json_string(trimmed(copy));
    return text == NULL || (anchor != NULL && json_object_set(r->anchors, anchor, text) != 0)
               ? err_set(err, TSR_ENOMEM, "out of memory")
               : take_text(r, text, err);
}

static int take_alias(struct rules_reader *r, const char *anchor, struct err *err)
{
    json_t *text = json_object_get(r->anchors, anchor);
    return text != NULL ? take_text(r, text, err)
                        : err_set(err, TSR_EINVAL, "there is no anchor &%.60s", anchor);
}

static int take_event(struct rules_reader *r, const yaml_event_t *event, struct err *err)
{
    yaml_event_type_t type = event->type;
    bool text = type == YAML_SCALAR_EVENT || type == YAML_ALIAS_EVENT;
    if (r->name == NULL) {
        r->line = event->start_mark.line + 1;
    }
    if (!r->in_mapping && type == YAML_SCALAR_EVENT && event->data.scalar.length == 0) {
        return 0; /* a document without rules, such as --- and comments */
    }
    if (type == YAML_SEQUENCE_START_EVENT ||
        (r->in_mapping ? type == YAML_MAPPING_START_EVENT : text)) {
        return err_set(
            err, TSR_EINVAL,
            r->name != NULL
                ? "a rule must be a text, not a list or a mapping; indent all names alike"
                : "name: rule is expected");
    }
    if (type == YAML_MAPPING_START_EVENT || type == YAML_MAPPING_END_EVENT) {
        r->in_mapping = type == YAML_MAPPING_START_EVENT;
    }
    if (type == YAML_ALIAS_EVENT) {
        return take_alias(r, (const char *)event->data.alias.anchor, err);
    }
    return text ? take_scalar(r, event, err) : 0;
}

static size_t line_at(const char *text, size_t offset)
{
    size_t line = 1;
    for (size_t i = 0; i < offset && text[i] != '\0'; i++) {
        line += text[i] == '\n';
    }
    return line;
}

/* The first byte of the character at @mark, whose column counts characters. */
static char character_at(const char *text, yaml_mark_t mark)
{
    for (size_t line = 0; line < mark.line && *text != '\0'; text++) {
        line += *text == '\n';
    }
    for (size_t column = 0; column < mark.column && *text != '\0'; text++) {
        column += (text[1] & 0xc0) != 0x80;
    }
    return *text;
}

/* What to do about the mistakes that people make most, or NULL. */
static const char *advice_for(const char *file, const yaml_parser_t *parser)
{
    if (parser->error == YAML_READER_ERROR) {
        return NULL;
    }
    char c = character_at(file, parser->problem_mark);
    return c == '@'    ? "write \"@\" in quotes"
           : c == '\t' ? "indent with spaces, not tabs"
           : c == ':' || parser->error == YAML_PARSER_ERROR
               ? "indent all names alike, and put a space after each name's colon"
               : NULL;
}

static int syntax_error(struct rules_reader *r, const yaml_parser_t *parser, struct err *err)
{
    if (parser->problem == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    /* The scanner's context is the start of a token, such as a quote that is never closed. */
    bool in_token = parser->error == YAML_SCANNER_ERROR && parser->context != NULL;
    r->line = parser->error == YAML_READER_ERROR
                  ? line_at(r->file, parser->problem_offset)
                  : (in_token ? parser->context_mark.line : parser->problem_mark.line) + 1;
    const char *advice = advice_for(r->file, parser);
    if (advice != NULL) {
        return err_set(err, TSR_EINVAL, "invalid YAML: %s; %s", parser->problem, advice);
    }
    return err_set(err, TSR_EINVAL, "invalid YAML: %s%s%s", parser->problem, in_token ? " " : "",
                   in_token ? parser->context : "");
}

int rules_yaml_read(const struct rules_sink *sink, const char *text, struct err *err)
{
    struct rules_reader r = {.sink = sink, .file = text, .anchors = json_object()};
    struct err why = {0};
    yaml_parser_t parser;
    int rv = 0;
    if (r.anchors == NULL || yaml_parser_initialize(&parser) == 0) {
        json_decref(r.anchors);
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));
    for (bool ended = false; rv == 0 && !ended;) {
        yaml_event_t event;
        if (yaml_parser_parse(&parser, &event) == 0) {
            rv = syntax_error(&r, &parser, &why);
            break;
        }
        ended = event.type == YAML_STREAM_END_EVENT;
        rv = take_event(&r, &event, &why);
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    json_decref(r.anchors);
    json_decref(r.name);
    return rv == 0 ? 0 : err_set(err, rv, "line %zu: %.220s", r.line, why.msg);
}
