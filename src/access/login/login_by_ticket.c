/* login_by_ticket.c - logins with a ticket: of a frontend at a backend, and of the API's workers at a frontend.
 *
 * A ticket cannot be guessed, so a refusal is temporary and slows no address. */
#include <stdlib.h>
#include <string.h>

#include "backend_wall.h"
#include "login_private.h"
#include "login_ticket.h"
#include "policy.h"
#include "server_key.h"
#include "ticket_key.h"
#include "user_name.h"

bool login_has_ticket(const struct login *l, const struct sasl_question *q)
{
	const struct config *c = l->service->config;

	if (l->relayed == NULL)
		return strcmp(sasl_server_mechanism(l->sasl), SASL_TICKET) == 0;
	return bytes_starts(q->secret, BYTES_LIT(TICKET_PASSWORD_PREFIX)) && q->kind == SASL_PASSWORD &&
	       strcmp(l->class->protocol, "imap") == 0 &&
	       user_name_same(c, q->name, bytes_of(config_string(c, "proxy_authname")));
}

static struct permit *verify_ticket_of_worker(const struct config *c, const struct sasl_question *q, struct fault *why)
{
	struct permit *p = ticket_verify(c, bytes_from(q->secret, strlen(TICKET_PASSWORD_PREFIX)), TICKET_FOR_FRONTENDS,
	                                 q->name, why);

	if (p == NULL)
		return NULL;
	if (strcasecmp(p->id, config_string(c, "member")) != 0)
		(void)fault_set(why, FAULT_CLIENT, "the ticket is for another frontend");
	else if (p->secret != ticket_worker_proof(c) && backend_wall_is_up_here(c))
		(void)fault_set(why, FAULT_CLIENT, "the ticket was not made with this proxy_password");
	else
		return p;
	free(p);
	return NULL;
}

/* Every backend can make tickets, so one must follow the frontend's key for this server. */
static bool read_frontend_ticket(const struct login_service *s, const struct sasl_question *q, struct bytes *ticket_r,
                                 struct fault *why)
{
	const size_t key_size = bytes_starts(q->secret, BYTES_LIT(SERVER_KEY_PREFIX)) ? SERVER_KEY_LENGTH : 0;
	struct users_key line;

	*ticket_r = bytes_from(q->secret, key_size);
	if (!auth_needs_tickets(s->config, q->name))
		return fault_set(why, FAULT_OPERATOR, "only one of frontend_accounts can log in with a ticket");
	return (users_lookup(s->users, q->name, &line) &&
	        server_key_matches(&line, bytes_sub(q->secret, 0, key_size))) ||
	       !backend_wall_is_up_here(s->config) ||
	       fault_set(
		       why, FAULT_OPERATOR,
		       "restrict_backends is in force, and the frontend's key is missing or does not match users_file");
}

enum check_result login_check_ticket(struct login *l, const struct sasl_question *q, struct fault *why)
{
	const struct config *c = l->service->config;
	bool only_creates_inbox = false;
	struct permit *p = NULL;
	struct bytes ticket;

	if (l->relayed != NULL) {
		l->relayed->has_used_ticket = true;
		p = verify_ticket_of_worker(c, q, why);
	} else if (read_frontend_ticket(l->service, q, &ticket, why)) {
		p = ticket_verify(c, ticket, l->class->protocol, sasl_server_authzid(l->sasl), why);
		if (p == NULL && strcmp(l->class->protocol, "imap") == 0) {
			p = ticket_verify(c, ticket, "jmap dav", sasl_server_authzid(l->sasl), NULL);
			only_creates_inbox = true;
		}
	}
	l->proof = (struct login_proof){ .source = "ticket",
		                         .is_ticket = p != NULL,
		                         .withholds_role = permit_withholds_role(p),
		                         .only_creates_inbox = only_creates_inbox };
	free(p);
	if (l->proof.is_ticket)
		return CHECK_RIGHT;
	(void)fault_set_cause(why, CAUSE_TICKET);
	return CHECK_UNAVAILABLE;
}

bool login_admit_frontend(const struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why)
{
	if (!user_name_same(l->service->config, authcid, authzid))
		return l->proof.is_ticket ||
		       fault_set(why, FAULT_CLIENT, "it needs a ticket to act as %.*s", BYTES_FMT(authzid));
	return (l->class->daemons != LOGIN_NO_DAEMONS &&
	        bytes_has_word(BYTES_LIT("imap lmtp mupdate"), bytes_of(l->class->protocol))) ||
	       fault_set(why, FAULT_CLIENT, "one of frontend_accounts cannot use this service");
}
