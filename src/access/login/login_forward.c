/* login_forward.c - a frontend's side of an attempt that its login process decides (login_relay.c).
 *
 * The frontend ends sessions by its own copy of the registry, which may be older or newer than that of the login
 * process. A login therefore succeeds only when its permit is valid here too. */
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "login_fetch.h"
#include "login_outcome.h"
#include "login_private.h"
#include "login_relay.h"
#include "permit.h"
#include "policy.h"
#include "registry.h"
#include "registry_position.h"
#include "sources.h"
#include "ticket_store.h"

#define COPY_POLL_MS 5
#define COPY_PATIENCE_MS 3000
/* For this time, an HTTP connection can repeat a password that Roost stores without another question. */
#define REPEATED_LOGIN_MS 60000
/* A longer name or password is wrong in any case, and must not exceed the limit of a message. */
#define MAX_FORWARDED_TEXT (LOGIN_WIRE_MAX_REQUEST / 4)

struct login_forward {
	struct login_call call;
	bool is_open;                /* the login process has the attempt */
	struct buffer success;       /* its last answer, if that was LOGIN_OK */
	struct login_message answer; /* borrows from SUCCESS */
	struct permit *permit;       /* of that answer; may be NULL */
	uint64_t answered_ms;
};

static void forget_forwarded_success(struct login_forward *f)
{
	login_wipe(&f->success);
	free(f->permit);
	f->permit = NULL;
	f->answer = (struct login_message){ 0 };
}

void login_forward_end(struct login *l, bool is_final)
{
	struct login_forward *f = l->forward;

	if (f == NULL)
		return;
	if (f->is_open)
		login_channel_notify(&(struct login_message){ .kind = WIRE_ABANDON, .id = f->call.id });
	login_call_cancel(&f->call);
	f->is_open = false;
	f->call.id = 0;
	if (is_final || l->accepted == 0) {
		forget_forwarded_success(f);
		free(f);
		l->forward = NULL;
	}
}

struct bytes login_forward_name(const struct login *l)
{
	return l->forward != NULL ? l->forward->answer.name : BYTES_NONE;
}

static enum login_result fail_forwarded(struct login *l, const char *reason)
{
	struct fault why;

	(void)fault_set(&why, FAULT_TRANSIENT, "%s", reason);
	l->accepted = 0;
	return login_unavailable(l, &why);
}

/* Administrators and daemons do not depend on the registry, and can log in while it cannot be read. */
static bool is_forwarded_permit_valid(const struct login *l, struct permit *p)
{
	struct permit_context c = { registry_read(), l->service->config, l->service->users };
	const enum permit_state state = permit_judge(&c, p).state;

	registry_end(&c.registry);
	return state == PERMIT_VALID || (state == PERMIT_UNKNOWN && p->holder.account[0] == '\0');
}

static enum login_result adopt_forwarded_identity(struct login *l)
{
	const struct login_forward *f = l->forward;
	const struct login_message *m = &f->answer;

	identity_fini(l->identity);
	*l->identity = (struct identity){ .user = bytes_to_str(m->user),
		                          .authcid = bytes_to_str(m->name),
		                          .account = m->account.n > 0 ? bytes_to_str(m->account) : NULL,
		                          .is_admin = auth_is_admin(l->service->config, m->user),
		                          .is_proxy = auth_is_proxy(l->service->config, m->name),
		                          .lacks_role = permit_withholds_role(f->permit),
		                          .suits_jmap = (m->flags & WIRE_SUITS_JMAP) != 0,
		                          .permit = f->permit != NULL ? permit_copy(f->permit) : NULL };
	ticket_store_hold(&l->ticket, f->permit != NULL ? f->permit->stored_ticket : 0);
	return login_begin_session(l);
}

static void await_agreeing_copy(void *arg)
{
	struct login *l = arg;
	const struct login_forward *f = l->forward;
	struct fault why;
	const enum canonical_result fetched = login_fetch_users(l, f->answer.name, f->answer.user, &why);

	if (fetched == CANONICAL_WAITS) {
		login_wait(l, LOGIN_LOOKING_UP, await_agreeing_copy, l->fetch.delay_ms);
	} else if (fetched != CANONICAL_DONE) {
		login_report(l, fail_forwarded(l, why.what));
	} else if (f->permit == NULL || is_forwarded_permit_valid(l, f->permit)) {
		login_report(l, adopt_forwarded_identity(l));
	} else if (clock_mono_ms() < f->answered_ms + COPY_PATIENCE_MS) {
		users_check_now(l->service->users);
		login_wait(l, LOGIN_LOOKING_UP, await_agreeing_copy, COPY_POLL_MS);
	} else {
		login_report(l, fail_forwarded(l, "this frontend and its login process disagree about the account"));
	}
}

static void keep_forwarded_success(struct login *l, const struct login_message *m)
{
	struct login_forward *f = l->forward;

	f->answered_ms = clock_mono_ms();
	login_message_write(m, &f->success);
	(void)login_message_read(buffer_bytes(&f->success), &f->answer);
	buffer_add(&l->success, m->data);
	f->permit = permit_read(m->detail);
	if (f->permit == NULL)
		return;
	f->permit->is_masked = true;
	if (m->ticket.n > 0)
		f->permit->stored_ticket = ticket_store_add(f->permit, l->class->protocol, m->ticket, true);
}

static void on_forwarded_answer(void *arg, const struct login_message *m)
{
	struct login *l = arg;

	l->forward->is_open = m != NULL && m->code == LOGIN_CONTINUE;
	if (m == NULL || m->code >= LOGIN_WAITS) {
		login_report(l, fail_forwarded(l, LOGIN_CHANNEL_SILENT));
		return;
	}
	if (m->count > l->failures) {
		atomic_fetch_add(&l->service->refused[REASON_CREDENTIALS], 1); /* for the graphs */
		l->failures = (unsigned)m->count;
		l->accepted = 0;
	}
	l->is_spent |= (m->flags & WIRE_IS_SPENT) != 0;
	if (m->code == LOGIN_OK) {
		keep_forwarded_success(l, m);
		await_agreeing_copy(l);
		return;
	}
	/* An attempt that the limits on guessing turn away is spent. */
	if (m->code == LOGIN_UNAVAILABLE && !l->is_spent)
		login_outcome_note(l,
		                   "the login process cannot check it, and logs the reason as login.check.unavailable");
	if (m->code == LOGIN_CONTINUE) {
		l->phase = LOGIN_EXCHANGE;
		buffer_clear(&l->challenge);
		buffer_add(&l->challenge, m->data);
	} else {
		login_end_attempt(l);
	}
	login_report(l, (enum login_result)m->code);
}

static bool can_repeat_success(const struct login *l)
{
	struct permit *p = l->forward->permit;

	return login_is_repeated(l) && l->forward->answer.given == l->given && p != NULL &&
	       clock_mono_ms() < l->forward->answered_ms + REPEATED_LOGIN_MS &&
	       (p->kind == CREDENTIAL_PASSWORD || p->kind == CREDENTIAL_FILE_PASSWORD ||
	        (p->kind == CREDENTIAL_APP_PASSWORD && !sources_are_used())) &&
	       !ticket_store_is_void(p->stored_ticket) && is_forwarded_permit_valid(l, p);
}

enum login_result login_forward(struct login *l, struct login_message step)
{
	const struct conn_client client = conn_client_of(l->conn);
	struct login_forward *f = l->forward;

	if (f == NULL) {
		f = l->forward = must_calloc(1, sizeof(*f));
		f->call = (struct login_call){ .answered = on_forwarded_answer, .arg = l };
	}
	l->is_counted = false;
	if (can_repeat_success(l))
		return adopt_forwarded_identity(l);
	forget_forwarded_success(f);
	login_message_set_client(&step, &client);
	step.flags |= (conn_ends_tls(l->conn) ? WIRE_ENDS_TLS : 0u) | (l->is_from_webmail ? WIRE_IS_FORWARDED : 0u) |
	              (login_is_repeated(l) ? WIRE_IS_REPEATED : 0u);
	step.service = bytes_of(login_relay_service(l->class));
	step.connection = conn_id(l->conn);
	step.position = registry_required_position();
	step.count = l->failures;
	step.given = l->given;
	step.name = bytes_sub(step.name, 0, MAX_FORWARDED_TEXT);
	step.data = bytes_sub(step.data, 0, MAX_FORWARDED_TEXT);
	for (size_t i = 0; step.kind == WIRE_MECHANISM && i < TLS_FACTS; i++)
		step.tls[i] = buffer_bytes(&l->tls_facts[i]);
	login_outcome_begin(l);
	f->is_open = true;
	l->phase = LOGIN_CHECKING;
	login_call_send(&f->call, step);
	return LOGIN_WAITS;
}
