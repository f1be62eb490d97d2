/* Reads a policy file with libyaml. It uses the events and not the document loader, because the
 * loader turns a bare ! ("nobody") into an empty text ("everybody"). */
#include <ctype.h>
#include <string.h>
#include <yaml.h>

#include "identity/rules_file.h"
#include "tessera/base/json.h"

struct reader {
    const struct rules_sink *sink;
    json_t *anchors; /* name -> text */
    json_t *name;    /* of the rule whose text comes next, or NULL */
    size_t line;     /* where the present rule begins */
    bool in_mapping;
};

/* Names and rules alternate. */
static int take_text(struct reader *r, json_t *text, struct err *err)
{
    if (r->name == NULL) {
        const char *name = json_string_value(text);
        if (name[0] != '\0' &&
            (isspace((unsigned char)name[0]) || isspace((unsigned char)name[strlen(name) - 1]))) {
            return err_set(err, TSR_EINVAL, "the name begins or ends with a blank");
        }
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

static int take_scalar(struct reader *r, const yaml_event_t *event, struct err *err)
{
    const char *value = (const char *)event->data.scalar.value;
    const char *anchor = (const char *)event->data.scalar.anchor;
    bool quoted = event->data.scalar.style == YAML_SINGLE_QUOTED_SCALAR_STYLE ||
                  event->data.scalar.style == YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    if (event->data.scalar.tag != NULL) {
        return err_set(err, TSR_EINVAL, "a rule that begins with ! needs quotes");
    }
    if (strlen(value) != event->data.scalar.length) {
        return err_set(err, TSR_EINVAL, "the text contains a zero byte");
    }
    if (!quoted && begins_curly(value)) {
        return err_set(err, TSR_EINVAL, "use straight quotes instead of curly ones");
    }
    if (!quoted && strstr(value, "\\ ") != NULL) {
        return err_set(err, TSR_EINVAL, "a backslash joins lines only within double quotes");
    }
    if (!quoted && value[strspn(value, " \t\n")] == '\0') {
        return err_set(err, TSR_EINVAL, "the rule is missing; write \"@\" to allow everybody");
    }
    json_auto_t *text = json_string(value);
    return text == NULL || (anchor != NULL && json_object_set(r->anchors, anchor, text) != 0)
               ? err_set(err, TSR_ENOMEM, "out of memory")
               : take_text(r, text, err);
}

static int take_alias(struct reader *r, const char *anchor, struct err *err)
{
    json_t *text = json_object_get(r->anchors, anchor);
    return text != NULL ? take_text(r, text, err)
                        : err_set(err, TSR_EINVAL, "there is no anchor &%.60s", anchor);
}

static int take_event(struct reader *r, const yaml_event_t *event, struct err *err)
{
    yaml_event_type_t type = event->type;
    bool text = type == YAML_SCALAR_EVENT || type == YAML_ALIAS_EVENT;
    if (r->name == NULL) {
        r->line = event->start_mark.line + 1;
    }
    if (type == YAML_SEQUENCE_START_EVENT ||
        (r->in_mapping ? type == YAML_MAPPING_START_EVENT : text)) {
        return err_set(err, TSR_EINVAL,
                       r->name != NULL ? "a rule must be a text, not a list or a mapping"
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

static int syntax_error(struct reader *r, const yaml_parser_t *parser, struct err *err)
{
    if (parser->problem == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    /* The scanner's context is the start of a token, such as a quote that is never closed. */
    bool in_token = parser->error == YAML_SCANNER_ERROR && parser->context != NULL;
    r->line = (in_token ? parser->context_mark.line : parser->problem_mark.line) + 1;
    return err_set(err, TSR_EINVAL, "invalid YAML: %s%s%s", parser->problem, in_token ? " " : "",
                   in_token ? parser->context : "");
}

int rules_yaml_read(const struct rules_sink *sink, const char *text, struct err *err)
{
    struct reader r = {.sink = sink, .anchors = json_object()};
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
