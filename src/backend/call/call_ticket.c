/* call_ticket.c - checks the ticket of a call from one of `frontend_accounts`. */
#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "backend_private.h"
#include "call.h"
#include "log.h"
#include "login_ticket.h"
#include "registry.h"

static bool is_id_of_user(const struct config *config, const char *id, struct bytes user)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool is = account_by_name(t, config, user, &a) && strcmp(a.id, id) == 0;

	registry_end(&t);
	return is;
}

/* Handlers find records by the user's id, and in the user's own account also by the account's id. */
static bool has_ids_of_ticket(const struct call *c, const struct permit *p)
{
	const struct call_head *h = &c->head;
	const char *id = p->user.name != NULL ? p->user.account : p->holder.account;

	if (c->is_owner && h->account_id[0] != '\0' && strcmp(h->account_id, h->user_id) != 0)
		return false;
	return id[0] != '\0' ? strcmp(id, h->user_id) == 0
	                     : is_id_of_user(c->backend->cfg, h->user_id, bytes_of(h->user));
}

/* The frontend repeats the call, by which time it may have renewed the ticket. */
static bool refuse_call_ticket(struct call *c, const struct fault *why)
{
	struct mail_error e = { .code = MAIL_INDEXING, .why = *why };

	/* Otherwise it is revoked, or not this user's, which another member would find too. */
	if (fault_cause(why) != CAUSE_TICKET)
		(void)fault_set_cause(&e.why, CAUSE_CONFLICT);
	log_event(LOG_WARNING, "jmap.ticket.refused", LOG_STR("user", c->head.user), LOG_STR("method", c->head.method),
	          LOG_FAULT(why));
	return call_fail_with(c, &e);
}

bool call_check_ticket(struct call *c)
{
	struct call_head *h = &c->head;
	const bool is_dav = (c->handler->flags & CALL_DAV_TICKET) != 0;
	struct fault why;
	struct permit *p;
	bool ok;

	if ((c->handler->flags & CALL_NO_TICKET) != 0)
		return true;
	p = ticket_verify(c->backend->cfg, h->ticket, is_dav ? "dav" : "jmap", bytes_of(h->user), &why);
	if (p == NULL)
		return refuse_call_ticket(c, &why);
	ok = has_ids_of_ticket(c, p) || fault_set(&why, FAULT_CLIENT, "the ticket is for another account");
	if (p->kind == CREDENTIAL_APP_PASSWORD)
		h->credential = arena_printf(&c->task.arena, CALL_APP_CREDENTIAL "%s", p->id);
	else
		h->credential = p->kind == CREDENTIAL_OAUTH_TOKEN ? "token" : "";
	free(p);
	return ok || refuse_call_ticket(c, &why);
}
