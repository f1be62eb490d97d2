#include "tessera/base/checksum.h"

#include <ctype.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest_names.h"
#include "tessera/base/str.h"

static const char hex_digits[] = "0123456789abcdefABCDEF";

static bool is_called(const struct digest_name *algo, const char *tag)
{
    for (size_t i = 0; i < array_len(algo->spellings) && algo->spellings[i] != NULL; i++) {
        if (str_ieq(tag, algo->spellings[i])) {
            return true;
        }
    }
    return str_ieq(tag, algo->name);
}

/* @tag: the algorithm that is named, or NULL. */
static bool take_hex(const char *tag, const char *hex, size_t digits, struct checksum *out)
{
    if (strspn(hex, hex_digits) != digits) {
        return false;
    }
    for (const struct digest_name *algo = digest_names; algo->name != NULL; algo++) {
        if (algo->is_checksum && digits == 2 * digest_size(algo->kind) &&
            (tag == NULL || is_called(algo, tag))) {
            *out = (struct checksum){.algo = algo->name};
            for (size_t k = 0; k < digits; k++) {
                out->hex[k] = (char)tolower((unsigned char)hex[k]);
            }
            return true;
        }
    }
    return false;
}

static char *trim(char *text)
{
    size_t size = strlen(text);
    while (size > 0 && isspace((unsigned char)text[size - 1])) {
        text[--size] = 0;
    }
    return text + strspn(text, " \t");
}

bool checksum_parse(const char *text, struct checksum *out)
{
    char copy[4 * DIGEST_MAX];
    if (!str_copy(copy, sizeof(copy), text)) {
        return false;
    }
    char *colon = strchr(copy, ':'), *hex = trim(colon != NULL ? colon + 1 : copy);
    if (colon != NULL) {
        *colon = 0;
    }
    return take_hex(colon != NULL ? trim(copy) : NULL, hex, strlen(hex), out);
}

char *checksum_parse_line(char *line, struct checksum *out)
{
    line = trim(line);
    line += line[0] == '\\'; /* GNU tools mark names with escapes so */
    size_t word = strcspn(line, " \t");
    if (take_hex(NULL, line, word, out)) {
        char *name = trim(line + word);
        return name + (name[0] == '*');
    }
    char *open = strchr(line, '('), *close = strrchr(line, ')'), *equals = strrchr(line, '=');
    if (open == NULL || close == NULL || equals == NULL || close < open || equals < close) {
        return NULL;
    }
    *open = *close = 0;
    char *hex = trim(equals + 1);
    return take_hex(trim(line), hex, strlen(hex), out) ? open + 1 : NULL;
}
