#include "api/ui/reason.h"

#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"

enum { WORD_MAX = 20, NUMBER_MAX = 3 };

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'";
static const char digits[] = "0123456789";

/* Whether the word is the host of @url. A short host name looks like any other word. */
static bool is_host(const char *url, const char *word, size_t size)
{
    const char *host = strstr(url, "://");
    return host != NULL && strcspn(host + 3, ":/?#") == size &&
           strncasecmp(host + 3, word, size) == 0;
}

/* Letters, perhaps followed by a small number: "refused", "404", "qcow2" or "sha256". */
static bool is_plain(const char *word, size_t size)
{
    size_t name = strspn(word, letters), number = strspn(word + name, digits);
    return name + number == size && size <= WORD_MAX && number <= NUMBER_MAX;
}

json_t *reason_without_source(const json_t *task)
{
    const json_t *input = json_obj(task, "input");
    const char *url = json_str_or(json_obj(json_obj(input, "import_req"), "method"), "uri",
                                  json_str_or(input, "import_from", ""));
    buf_auto_t out = {0};
    for (const char *at = json_str_or(task, "message", ""); *at != '\0';) {
        size_t before = strspn(at, " ("), size = strcspn(at + before, " ");
        const char *word = at + before;
        at = word + size;
        while (size > 0 && strchr(".,:;)", word[size - 1]) != NULL) {
            size--;
        }
        (void)buf_append(&out, word - before, before);
        if (is_plain(word, size) && (size == 0 || !is_host(url, word, size))) {
            (void)buf_append(&out, word, size);
        } else {
            (void)buf_append_str(&out, "[hidden]");
        }
        (void)buf_append(&out, word + size, (size_t)(at - word) - size);
    }
    return out.failed ? NULL : json_stringn(out.size > 0 ? out.data : "", out.size);
}
