/* login_stay.c - what the second event tells is copied, because the connection is gone by then. */
#include "login_stay.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "login.h"

struct login_stay {
	const char *protocol;
	char *user, *client;
	uint64_t conn, began_ns;
};

struct login_stay *login_stay_begin(const struct login *l)
{
	const struct identity *id = l->identity;
	struct login_stay *s;

	/* A frontend that logs in for a user has told of that user itself. */
	if (!log_is_wanted(LOG_DEBUG) || !l->class->has_mailboxes ||
	    (id->is_proxy && l->class->daemons != LOGIN_NO_DAEMONS))
		return NULL;
	s = must_alloc(sizeof(*s));
	*s = (struct login_stay){ .protocol = l->class->protocol,
		                  .user = must_strdup(id->user),
		                  .client = must_strdup(conn_peer(l->conn)),
		                  .conn = conn_id(l->conn),
		                  .began_ns = clock_mono_ns() };
	log_event(LOG_DEBUG, "login.session.began", LOG_STR("protocol", s->protocol), LOG_U64("conn", s->conn),
	          LOG_STR("client", s->client), LOG_STR("user", s->user),
	          LOG_STR("admin", strcmp(id->user, id->authcid) != 0 ? id->authcid : ""));
	return s;
}

void login_stay_end(struct login_stay **stay)
{
	struct login_stay *s = *stay;

	if (s == NULL)
		return;
	log_event(LOG_DEBUG, "login.session.ended", LOG_STR("protocol", s->protocol), LOG_U64("conn", s->conn),
	          LOG_STR("client", s->client), LOG_STR("user", s->user), LOG_NS("dur", clock_mono_ns() - s->began_ns));
	free(s->user);
	free(s->client);
	free(s);
	*stay = NULL;
}
