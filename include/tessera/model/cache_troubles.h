/* The codes of the warnings in a cache's own status. docs/hypervisors.md explains them. */
#ifndef TESSERA_MODEL_CACHE_TROUBLES_H
#define TESSERA_MODEL_CACHE_TROUBLES_H

#define TROUBLE_CACHE_CERTIFICATE_EXPIRED "cache_certificate_expired"
#define TROUBLE_CACHE_CERTIFICATE_FILE "cache_certificate_file"
#define TROUBLE_CACHE_CLOCK_WRONG "cache_clock_wrong"
#define TROUBLE_CACHE_DISK_FAILED "cache_disk_failed"
#define TROUBLE_CACHE_DISK_FULL "cache_disk_full"
#define TROUBLE_CACHE_HOSTS_UNKNOWN "cache_hosts_unknown"
#define TROUBLE_CACHE_NAME_CHANGED "cache_name_changed"
#define TROUBLE_CACHE_RELOAD_REFUSED "cache_reload_refused"
#define TROUBLE_CACHE_REMOVED "cache_removed"

static const char *const cache_troubles[] = {
    TROUBLE_CACHE_CERTIFICATE_EXPIRED, TROUBLE_CACHE_CERTIFICATE_FILE, TROUBLE_CACHE_CLOCK_WRONG,
    TROUBLE_CACHE_DISK_FAILED,         TROUBLE_CACHE_DISK_FULL,        TROUBLE_CACHE_HOSTS_UNKNOWN,
    TROUBLE_CACHE_NAME_CHANGED,        TROUBLE_CACHE_RELOAD_REFUSED,   TROUBLE_CACHE_REMOVED};

#endif
