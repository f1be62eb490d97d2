/* The tables of docs/guarantees.md. A table is named by its first cell. The run fails if the page
 * lacks what is asked for. */
#ifndef TESSERA_TESTS_SIM_GUARANTEES_H
#define TESSERA_TESTS_SIM_GUARANTEES_H

#include "world.h"

/* {row: {column: cell}}, which lasts as long as the process. */
json_t *guarantees_table(struct world *w, const char *corner);
const char *guarantees_cell(struct world *w, const char *corner, const char *row,
                            const char *column);

#endif
