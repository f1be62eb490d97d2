#include "api/error_page.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tessera/base/assert.h"

/* --- what the client takes (RFC 9110, 12.5.1) ------------------------------------------------- */

/* How exactly a range such as "text/" and a star names @type; 0: not at all. */
static unsigned range_fits(const char *range, size_t size, const char *type)
{
    const char *slash = strchr(type, '/');
    size_t major = (size_t)(slash - type) + 1;
    if (size == strlen(type) && strncasecmp(range, type, size) == 0) {
        return 3;
    }
    if (size == major + 1 && strncasecmp(range, type, major) == 0 && range[major] == '*') {
        return 2;
    }
    return size == 3 && memcmp(range, "*/*", 3) == 0 ? 1 : 0;
}

/* "q=" among the parameters of @size bytes; 1 where there is none. */
static double quality_of(const char *parameters, size_t size)
{
    const char *end = parameters + size;
    while (parameters < end) {
        parameters += strspn(parameters, "; \t");
        if (strncasecmp(parameters, "q=", 2) == 0) {
            return strtod(parameters + 2, NULL);
        }
        parameters += strcspn(parameters, ";,");
    }
    return 1;
}

/* The most exact range of the header decides. */
static double accepted(const char *accept, const char *type)
{
    double quality = 0;
    unsigned best = 0;
    for (const char *at = accept; *at != '\0'; at += *at == ',') {
        at += strspn(at, " \t");
        size_t size = strcspn(at, ",");
        size_t range = strcspn(at, ";, \t");
        unsigned fits = range_fits(at, range, type);
        if (fits > best) {
            best = fits;
            quality = quality_of(at + range, size - range);
        }
        at += size;
    }
    return quality;
}

bool error_page_prefers_json(const char *accept)
{
    return accept != NULL && accepted(accept, "application/json") > accepted(accept, "text/html");
}

enum error_form error_page_form_of(const char *accept, const char *agent)
{
    if (accept == NULL || accept[strspn(accept, " \t")] == '\0' || agent == NULL) {
        return ERROR_JSON;
    }
    if (error_page_prefers_json(accept)) {
        return ERROR_JSON;
    }
    return accepted(accept, "text/html") > 0 ? ERROR_HTML : ERROR_PLAIN;
}

/* --- the page --------------------------------------------------------------------------------- */

/* A message holds what users wrote. */
static void text_add(struct buf *out, const char *text)
{
    static const char *const escapes[][2] = {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}};
    while (*text != '\0') {
        size_t plain = strcspn(text, "&<>");
        (void)buf_append(out, text, plain);
        text += plain;
        for (size_t n = 0; n < array_len(escapes) && *text != '\0'; n++) {
            if (*text == escapes[n][0][0]) {
                (void)buf_append_str(out, escapes[n][1]);
                text++;
                break;
            }
        }
    }
}

const char *error_page(enum error_form form, int status, const char *title, const char *message,
                       struct buf *out)
{
    char head[100];
    (void)snprintf(head, sizeof(head), "%d %s", status, title);
    if (form == ERROR_PLAIN) {
        (void)buf_append_str(out, head);
        (void)buf_append_str(out, "\n\n");
        (void)buf_append_str(out, message);
        (void)buf_append_str(out, "\n");
        return "text/plain; charset=utf-8";
    }
    /* The glance command joins the lines that differ: "404 Not Found: No image found ...". */
    (void)buf_append_str(out, "<!DOCTYPE html>\n<html>\n<head>\n<title>");
    (void)buf_append_str(out, head);
    (void)buf_append_str(out, "</title>\n</head>\n<body>\n<h1>");
    (void)buf_append_str(out, head);
    (void)buf_append_str(out, "</h1>\n<p>");
    text_add(out, message);
    (void)buf_append_str(out, "</p>\n</body>\n</html>\n");
    return "text/html; charset=utf-8";
}
