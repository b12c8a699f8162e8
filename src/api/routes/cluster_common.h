/* cluster_common.h - what the routes for servers, moves and deleted mail share. */
#ifndef ROOST_API_CLUSTER_COMMON_H
#define ROOST_API_CLUSTER_COMMON_H

#include "api.h"

/* An api_resolve_fn for a server that the directory knows; otherwise 404. */
const char *known_server(struct api_call *call, const char *text);
/* These refuse a move before its job starts. PARTITION may be NULL. Only the job can judge the partition of a Cyrus
 * server, or of one that has a single partition. */
bool check_target_partition(struct api_call *call, const char *server, const char *partition);
bool check_target_not_drained(struct api_call *call, const char *server);

/* clang-format off */
#define SERVER_INPUT(passed_as) \
	{ .name = "server", .help = "The name of the server.", .flags = API_REQUIRED, .resolve = known_server, \
	  .as = (passed_as) }
#define AT_ONCE_INPUT \
	{ .name = "at_once", .type = "integer", .help = "The number of concurrent moves, from 1 to 100. The default is 2.", \
	  .as = "--at-once", .max = 100 }
/* clang-format on */

/* Return RESULT. If it is NULL because a command has refused, answer with STATUS instead of 422. This is for commands
 * whose input is known to be valid. */
json_t *refusal_as(struct api_call *call, unsigned status, json_t *result);
/* A handler: api_run_route(), with 409 for a refusal. */
json_t *run_or_conflict(struct api_call *call);

/* Release RESULT, which may be NULL, and return its member KEY. */
json_t *take_member(json_t *result, const char *key);
/* Rename the member FROM of OBJECT, if it has one. */
void rename_member(json_t *object, const char *from, const char *to);
/* Add the members `server` and `partition` for the member `location` of each object in ITEMS. Returns ITEMS. */
json_t *split_locations(json_t *items);
/* Replace the text KEY of OBJECT by an array of its words. */
void split_words(json_t *object, const char *key);
/* The next two release ITEMS, and return NULL if that is NULL. The first returns an object with the member "items". The
 * second returns the items whose member KEY is a name in DOMAIN (route_is_in_domain()). */
json_t *as_items(json_t *items);
json_t *items_in_domain(const struct api_call *call, json_t *items, const char *key, const char *domain);
/* Returns a command's RESULT. If it failed after printing the member KEY, ignore the failure and return its output. */
json_t *result_or_partial(struct api_call *call, json_t *result, const char *key);

/* The requested page of ITEMS, in descending order of their string members FIRST_KEY and SECOND_KEY. The input `q` is
 * searched in the member SEARCH_KEY. It releases ITEMS, and returns NULL if they are NULL. */
json_t *newest_first_page(struct api_call *call, json_t *items, const char *first_key, const char *second_key,
                          const char *search_key);

#endif
