/* login_outcome.c - times attempts by their address, because a guesser can claim any number of names. */
#include "login_outcome.h"

#include <stdlib.h>

#include "alloc.h"
#include "login_private.h"
#include "map.h"
#include "net_address.h"

struct timed_login {
	struct timed_request request;
	const struct login *login;
};

void login_service_count_in(struct login_service *s, struct shared_outcomes *outcomes)
{
	s->outcomes = outcomes;
}

/* The limits on guessing delay attempts on purpose, and only the process that applies them knows which. */
static enum request_wait login_waits_for(const struct timed_request *r)
{
	const struct login *l = ((const struct timed_login *)r)->login;

	if (l->phase == LOGIN_EXCHANGE || (l->phase == LOGIN_HELD && l->turn != NULL))
		return REQUEST_EXCUSED;
	return l->forward != NULL ? REQUEST_DELEGATED : REQUEST_WAITS;
}

void login_outcome_begin(struct login *l)
{
	if (l->timed != NULL || l->service->outcomes == NULL || !l->class->has_mailboxes)
		return;
	l->timed = must_alloc(sizeof(*l->timed));
	*l->timed = (struct timed_login){ .request.waits_for = login_waits_for, .login = l };
	timed_request_begin(&l->timed->request, l->service->outcomes,
	                    (struct outcome_event){ .user = map_hash(net_address_host(bytes_of(login_peer(l)))) }, 0);
}

void login_outcome_note(struct login *l, const char *failure)
{
	if (l->timed != NULL)
		timed_request_end(&l->timed->request, failure == NULL ? OUTCOME_SERVED : OUTCOME_FAILED,
		                  bytes_of(failure));
}

void login_outcome_free(struct login *l)
{
	if (l->timed != NULL)
		timed_request_abandon(&l->timed->request);
	free(l->timed);
	l->timed = NULL;
}
