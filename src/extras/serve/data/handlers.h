/* The resources of data sets and of queries on them. */
#ifndef CAIRN_SERVE_DATA_HANDLERS_H
#define CAIRN_SERVE_DATA_HANDLERS_H

#include "extras/serve/http/route.h"

serve_handler serve_datasets_get, serve_dataset_get;                   /* dataset.c */
serve_handler serve_rows_get;                                          /* rows.c */
serve_handler serve_queries_post, serve_query_get, serve_query_delete; /* queries.c */

/* Responds with the operation "query-ID". */
void serve_query_operation(serve_request *r, const char *id);

/* The query parameters of GET rows: `format`, and then those that become options of scan. */
extern const serve_parameter serve_rows_parameters[];
#define SERVE_SCAN_PARAMETERS (&serve_rows_parameters[1])

#endif
