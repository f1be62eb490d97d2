/* Writes a sample in Prometheus' text format. It returns TSR_ENOMEM if this or an earlier append to
 * @out has failed, so it is enough to check the last call. Thread: any. */
#ifndef TESSERA_BASE_PROMETHEUS_H
#define TESSERA_BASE_PROMETHEUS_H

struct buf;

#define PROMETHEUS_CONTENT_TYPE "text/plain; version=0.0.4"

struct prometheus_label {
    const char *name, *value;
};

/* @labels is NULL, or ends with one that has no name. Their values may be any text. @fmt prints the
 * number. */
int prometheus_sample(struct buf *out, const char *name, const struct prometheus_label *labels,
                      const char *fmt, ...) __attribute__((format(printf, 4, 5)));

#endif
