/* overview.h - the judgement of the complete murder, for this daemon's HTTP side. Only overview_gather() and
 * overview_stop() block. */
#ifndef ROOST_ADMIN_OVERVIEW_H
#define ROOST_ADMIN_OVERVIEW_H

#include <pthread.h>

#include "admin.h"
#include "gather.h"
#include "loop.h"

enum overview_form { OVERVIEW_PAGE, OVERVIEW_JSON, OVERVIEW_TEXT, OVERVIEW_METRICS, OVERVIEW_FORMS };

struct overview;

/* SOURCE is asked under SOURCE_LOCK. Both are lent until overview_free(). */
struct overview *overview_new(const struct admin_source *source, pthread_mutex_t *source_lock);
/* True: there is no fresh judgement. FN(ARG) is then posted to the caller's loop when there is one, or by
 * overview_stop(). */
bool overview_await(struct overview *o, loop_fn *fn, void *arg);
/* Append the last judgement. False: there is no recent one. */
bool overview_read(struct overview *o, enum overview_form form, struct buffer *to);
/* Append the metrics of problems, by what is known without waiting. Under SOURCE_LOCK. */
void overview_metrics(struct overview *o, struct buffer *to);
/* The facts of health.h, before and after asking all daemons with G. The caller owns the result. Any thread. */
json_t *overview_roster(struct overview *o);
json_t *overview_gather(struct overview *o, struct gather *g);
/* Stop: nobody waits afterwards. Free: when no handler runs any more. NULL is allowed. */
void overview_stop(struct overview *o);
void overview_free(struct overview **o);

#endif
