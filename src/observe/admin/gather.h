/* gather.h - ask many daemons over HTTP at once; the time and the size of each answer are bounded. */
#ifndef ROOST_ADMIN_GATHER_H
#define ROOST_ADMIN_GATHER_H

#include <jansson.h>

#include "bytes.h"

/* The question also has a frontend try the masters. */
#define GATHER_STATUS "/status.json?probe"

struct gather;

struct gather *gather_new(void);
/* Sets *G to NULL; NULL is allowed. */
void gather_free(struct gather **g);
/* GET PATH of each of a roster's DAEMONS (health.h) that has an address and is not "self", and give it "status" or
 * "silence", with "lacks_path" after a 404, or "unresolved" after a failed lookup. Blocks for up to 1.5 s for each
 * 128 of them, after the lookups (host_lookup.h). */
void gather_ask(struct gather *g, json_t *daemons, const char *path);
/* Return ROSTER(ARG), which may be NULL, with the status of its daemons. One that is listed as up but rejects the
 * question may be stopping, so all this is then repeated once after a short pause. */
json_t *gather_status(struct gather *g, json_t *(*roster)(void *arg), void *arg);
/* Have both return at once, also in future. Any thread. */
void gather_cancel(struct gather *g);
/* Give DAEMON its "status". False: ANSWER is no JSON object. */
bool gather_note(json_t *daemon, struct bytes answer);

#endif
