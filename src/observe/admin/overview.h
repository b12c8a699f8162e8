/* overview.h - the judgement of the complete murder, for this daemon's HTTP side. No function but overview_stop()
 * blocks. For admin/ only. */
#ifndef ROOST_ADMIN_OVERVIEW_H
#define ROOST_ADMIN_OVERVIEW_H

#include <microhttpd.h>
#include <pthread.h>

#include "admin.h"

enum overview_form { OVERVIEW_PAGE, OVERVIEW_JSON, OVERVIEW_TEXT, OVERVIEW_METRICS, OVERVIEW_FORMS };

struct overview;

/* SOURCE is asked under SOURCE_LOCK. Both are lent until overview_free(). */
struct overview *overview_new(const struct admin_source *source, pthread_mutex_t *source_lock);
/* True: there is no fresh judgement, and CONN is suspended until there is one. From CONN's handler. */
bool overview_await(struct overview *o, struct MHD_Connection *conn);
/* Append the last judgement. False: there is no recent one. */
bool overview_read(struct overview *o, enum overview_form form, struct buffer *to);
/* Append the metrics of problems, by what is known without waiting. Under SOURCE_LOCK. */
void overview_metrics(struct overview *o, struct buffer *to);
/* Stop: no connection is suspended afterwards. Free: when no handler runs any more. NULL is allowed. */
void overview_stop(struct overview *o);
void overview_free(struct overview **o);

#endif
