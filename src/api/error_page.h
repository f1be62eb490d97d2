/* Errors of the Image API in the form that the client takes. */
#ifndef API_ERROR_PAGE_H
#define API_ERROR_PAGE_H

#include "tessera/base/buf.h"

enum error_form { ERROR_JSON, ERROR_HTML, ERROR_PLAIN };

/* Choose as Glance does, from the request's headers Accept and User-Agent (NULL: not there). A
 * client that takes anything gets HTML: the `glance` command takes the number of the status from
 * that. Without one of the headers it is JSON. */
enum error_form error_page_form_of(const char *accept, const char *agent);

/* Whether the header Accept (NULL: not there) ranks JSON above HTML. */
bool error_page_prefers_json(const char *accept);

/* Write the page and give its content type. @form is not ERROR_JSON. */
const char *error_page(enum error_form form, int status, const char *title, const char *message,
                       struct buf *out);

#endif
