#include "cluster/status/short_silence.h"

#include <string.h>

#include "cluster/members/hosts.h"
#include "cluster/probes/reach.h"
#include "cluster/status/warning_hosts.h"
#include "tessera/cluster/tolerance.h"
#include "tessera/model/silence.h"
#include "tessera/model/warning.h"

static void warn_of(json_t *list, const char *name, uint64_t ms)
{
    char text[SILENCE_TEXT];
    if (silence_too_short(name, (int64_t)ms, text)) {
        warning_add(list, (struct warning){.code = WARNING_TIMEOUT_TOO_SHORT, .reason = name}, "%s",
                    text);
    }
}

void short_silence_warn(struct cluster *c, json_t *list)
{
    warn_of(list, "down_ms", c->o.down_ms);
    warn_of(list, "suspect_ms", c->o.suspect_ms);
}

static bool has_code(const json_t *warning, const char *code)
{
    return strcmp(json_str_or(warning, "code", ""), code) == 0;
}

void short_silence_explain(struct cluster *c, const struct tolerance *t, const struct hosts *hosts,
                           json_t *list)
{
    uint64_t running = 0;
    hosts_each(host, hosts) {
        if (host->id == c->o.self || reach_api_answered(c, host->id)) {
            running |= tolerance_host(t, host->id);
        }
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (has_code(json_array_get(list, i), WARNING_TIMEOUT_TOO_SHORT)) {
            warning_hosts_set(json_array_get(list, i), t, running);
        }
    }
}
