/* conn_budget.c - a connection's buffers count against the daemon's memory budget. */
#include "conn_private.h"

/* Buffers are counted in these units, so that short commands and answers touch no shared counter. */
#define COUNTING_UNIT 4096
/* A command before the login is never refused up to this size, which leaves room for a token. */
#define SMALL_INPUT_BEFORE_LOGIN (20 * 1024)

static void set_counted(struct conn_budget *b, size_t n)
{
	if (n != b->counted)
		inflight_count_buffers(b->inflight, b->user, b->counted, n);
	b->counted = n;
}

void conn_count_buffers(struct conn *c)
{
	struct conn_budget *b = &c->budget;
	size_t n;

	if (b->inflight == NULL)
		return;
	if (c->in.n - c->in_at < b->input.bytes)
		(void)conn_charge(c, &b->input, 0);
	n = c->in.n - (size_t)b->input.bytes + conn_pending(c) + (c->stage != NULL ? c->stage->packed.n : 0);
	set_counted(b, n - n % COUNTING_UNIT);
}

void conn_leave_budget(struct conn *c)
{
	conn_release_input(c);
	set_counted(&c->budget, 0);
	inflight_user_release(c->budget.inflight, &c->budget.user);
}

void conn_set_user(struct conn *c, const char *user)
{
	conn_leave_budget(c);
	if (c->budget.inflight != NULL && user != NULL)
		c->budget.user = inflight_user_get(c->budget.inflight, user);
	c->budget.is_anonymous = user != NULL && user[0] == '\0';
	conn_count_buffers(c);
}

void conn_serve_client(struct conn *c, struct inflight *inflight)
{
	c->budget.is_client = true;
	conn_join_budget(c, inflight, CONN_NO_LOGIN);
}

void conn_join_budget(struct conn *c, struct inflight *inflight, const char *user)
{
	c->budget.inflight = inflight;
	conn_set_user(c, user);
}

bool conn_charge(struct conn *c, struct inflight_share *share, uint64_t n)
{
	return inflight_charge(c->budget.inflight, c->budget.user, share, n);
}

bool conn_is_short_of_memory(const struct conn *c)
{
	return c->budget.inflight != NULL && inflight_is_exhausted(c->budget.inflight, c->budget.user);
}

const char *conn_admit_input(struct conn *c)
{
	const size_t n = conn_input(c).n;

	if (!c->budget.is_client || c->budget.inflight == NULL)
		return NULL;
	if (n <= (c->budget.is_anonymous ? SMALL_INPUT_BEFORE_LOGIN : CONN_SMALL_INPUT))
		return NULL;
	set_counted(&c->budget, 0); /* or the input would count twice; conn_deliver() counts again */
	return conn_charge(c, &c->budget.input, n) ? NULL : c->budget.input.refusal;
}

void conn_release_input(struct conn *c)
{
	(void)conn_charge(c, &c->budget.input, 0);
}
