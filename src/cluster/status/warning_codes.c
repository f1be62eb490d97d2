#include "cluster/status/warning_codes.h"

#include <string.h>

#include "tessera/base/assert.h"

static const struct {
    const char *code;
    enum warning_severity severity;
    const char *remedy;
} codes[] = {
#define X(code, severity, meaning, remedy) {#code, SEVERITY_##severity, remedy},
    WARNING_CODES(X)
#undef X
};

enum warning_severity warning_explain(json_t *warnings)
{
    static const char *const names[] = {"ok", "warning", "error"};
    enum warning_severity worst = SEVERITY_OK;
    size_t i;
    json_t *w;
    json_array_foreach(warnings, i, w)
    {
        const char *code = json_str_or(w, "code", "");
        enum warning_severity severity = SEVERITY_WARNING;
        for (size_t k = 0; k < array_len(codes); k++) {
            if (strcmp(codes[k].code, code) == 0) {
                severity = codes[k].severity;
                if (json_str(w, "remedy") == NULL) { /* a special case may have its own */
                    json_set_str(w, "remedy", codes[k].remedy);
                }
            }
        }
        json_set_str(w, "severity", names[severity]);
        worst = severity > worst ? severity : worst;
    }
    return worst;
}
