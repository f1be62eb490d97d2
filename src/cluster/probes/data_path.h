/* Whether image data gets from one host to another (data_path.c). Private to cluster/; control
 * loop. */
#ifndef CLUSTER_PROBES_DATA_PATH_H
#define CLUSTER_PROBES_DATA_PATH_H

#include "cluster/internal.h"

struct data_paths *data_paths_new(void); /* release it with free() */
void data_path_probe(struct cluster *c); /* every host */
void data_path_report(struct cluster *c, json_t *report);
/* Whether this host's own probes of @to fail. */
bool data_path_fails(struct cluster *c, uint64_t to);
/* The same for any host of a status, by its report. A missed port counts too, unless the link
 * is only slow. */
bool data_path_works(struct cluster *c, const struct host *from, uint64_t to);
/* Whether @to has answered this host's last ping, which may have used an old connection. */
bool data_path_answers(struct cluster *c, uint64_t to);
/* Whether @from cannot send to @to at all, and not just slowly. */
bool data_path_is_closed(struct cluster *c, uint64_t from, uint64_t to);
/* Whether @from has got data through to @to, which it knows to be skipped. */
bool data_path_has_reopened(struct cluster *c, uint64_t from, uint64_t to);
/* Leader: whether the data of @host gets to another image host, and for how long a no must last
 * before it means something. */
bool data_path_reaches_any(struct cluster *c, const struct hosts *hosts, const struct host *host);
uint64_t data_path_patience_ms(struct cluster *c, const struct hosts *hosts,
                               const struct host *host);
void data_path_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);

#endif
